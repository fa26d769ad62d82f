"""Let admins refund and close payments. Each change also records an event."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from peewee import SQL, Case

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import GiftRefunded, PurchaseRefunded
from cloudgrpc.core.payments import payment_states as states
from cloudgrpc.core.payments import reasons
from cloudgrpc.core.payments.paid_storage import compute_paid_storage
from cloudgrpc.core.payments.payment_ids import SHORT_ID_DIGITS
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import NotClosable, NotRefundable, RefundNeedsGiftPurchase
from cloudgrpc.gateway.meta.accounts import notifications, overcommit
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments import paid_storage, plans
from cloudgrpc.gateway.meta.payments.models import IS_OWED, Payment, StorageGrant
from cloudgrpc.gateway.meta.payments.payment_changes import change, record
from cloudgrpc.gateway.meta.payments.payments import get_payment, state_unless_cancelled

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo


@dataclass(frozen=True)
class RefundPreview:
    """What a refund would leave the account that has the storage, which for a gift is its recipient."""

    email: str = ""
    quota_bytes: int = 0
    # When the account's last paid period would end, and when it ends without the refund.
    until_at: int | None = None
    former_until_at: int | None = None
    # Set instead of the other fields if the payment redeemed a gift, whose purchase must be refunded.
    gift_purchase_id: str = ""


def preview_refund(payment_id: str) -> RefundPreview | None:
    """Return the effect of a refund, or None if it wouldn't change any account. Raises: PaymentUnknown."""
    payment = get_payment(payment_id)
    if payment.state != PaymentState.COMPLETED:
        return None
    if purchase_id := _find_gift_purchase_id(payment):
        return RefundPreview(gift_purchase_id=purchase_id)
    granted = get_payment(payment.redemption_id) if payment.redemption_id else payment
    holder = Account.get_or_none(Account.account_id == granted.account_id, Account.root_id != "")
    if holder is None or granted.is_gift:
        return None
    at = plans.compute_next_change_at(holder.account_id)
    purchases = [
        replace(purchase, refunded_at=purchase.refunded_at or at)
        if purchase.payment_id == granted.payment_id
        else purchase
        for purchase in paid_storage.list_purchases(holder.account_id)
    ]
    paid = compute_paid_storage(purchases, paid_storage.list_claimed_renewals(holder.account_id), at)
    quota = paid_storage.get_quota_parts(holder).with_paid(paid.total_bytes)
    return RefundPreview(
        holder.email, quota.total_bytes, paid.until_at, paid_storage.get(holder.account_id, at).until_at
    )


def refund(payment_id: str, reason: str, peer: PeerInfo, operator: str) -> tuple[Payment, int, int]:
    """Mark a payment as refunded, remove its storage from the account, and tell the customer what is left.

    Return the payment and the account's quota and usage in bytes (both 0 if the account was deleted). For a redeemed
    gift, the storage is removed from the recipient's account. An unredeemed gift can no longer be redeemed. This only
    records the refund; it doesn't send any money.

    Raises: PaymentUnknown, NotRefundable, RefundNeedsGiftPurchase.
    """
    # Holding this lock stops gifts from being redeemed.
    overcommit.lock_quotas()
    payment = get_payment(payment_id)
    if payment.state == PaymentState.COMPLETED and (purchase_id := _find_gift_purchase_id(payment)):
        raise RefundNeedsGiftPurchase(purchase_id=purchase_id[:SHORT_ID_DIGITS])
    redemption = get_payment(payment.redemption_id) if payment.redemption_id else None
    # To avoid a deadlock, lock the account that has the storage before the payment, as `payments.complete` does.
    holder = paid_storage.lock_account((redemption or payment).account_id)
    if not _mark_refunded(payment, reason, peer, operator):
        raise NotRefundable(status_=get_payment(payment_id).state)
    # The reason is meant for the customer who bought the gift, so don't show it to the recipient.
    if redemption and _mark_refunded(redemption, "", peer, operator) and holder:
        until_at = paid_storage.get(holder.account_id).until_at or 0
        removed = GiftRefunded(tier_name=redemption.tier_name, bytes=redemption.storage_bytes, until_at=until_at)
        notifications.add(holder.email, removed)
    account = Account.get_or_none(Account.account_id == payment.account_id)
    if account and account.root_id:
        refunded = PurchaseRefunded(
            tier_name=payment.tier_name,
            bytes=payment.storage_bytes,
            quota_bytes=account.quota_bytes,
            until_at=paid_storage.get(account.account_id).until_at or 0,
        )
        notifications.add(account.email, refunded)
    return get_payment(payment_id), account.quota_bytes if account else 0, account.used_bytes if account else 0


def _find_gift_purchase_id(payment: Payment) -> str:
    """Return the ID of the purchase whose gift this payment redeemed, or ""."""
    # The literal condition lets SQLite use the partial index.
    is_purchase = SQL("redemption_id <> ''") & (Payment.redemption_id == payment.payment_id)
    return str(Payment.select(Payment.payment_id).where(is_purchase).scalar() or "")


def _mark_refunded(payment: Payment, reason: str, peer: PeerInfo, operator: str) -> bool:
    """Mark a payment as refunded and remove the storage it added. Return False if it isn't completed."""
    payment_id = payment.payment_id
    if not change(
        payment_id,
        Payment.state == PaymentState.COMPLETED,
        kinds.PaymentRefunded,
        peer=peer,
        operator=operator,
        state=PaymentState.REFUNDED,
        refunded_at=now(),
        refund_reason=reason,
    ):
        return False
    if payment.is_gift:
        return True
    taken_back_at = plans.compute_next_change_at(payment.account_id)
    StorageGrant.update(taken_back_at=taken_back_at).where(StorageGrant.payment == payment_id).execute()
    if payment.days:
        plans.settle(payment.account_id)
    else:
        paid_storage.apply_permanent_change(payment.account_id, -payment.storage_bytes)
    return True


def close(payment_id: str, reason: str, peer: PeerInfo, operator: str) -> Payment:
    """Close a payment whose money is no longer expected.

    If the money arrives later, the storage will still be added.

    Raises: PaymentUnknown, NotClosable.
    """
    is_waiting = (Payment.state == PaymentState.PROCESSING) | (Payment.attention != "")
    if not change(
        payment_id,
        Payment.state.in_(states.CREDITABLE) & is_waiting,
        kinds.PaymentClosed,
        peer=peer,
        operator=operator,
        state=state_unless_cancelled(PaymentState.FAILED),
        is_unclear=False,
        reason=reasons.ClosedByAdmin(reason=reason),
        attention="",
        # The admin has resolved a rebuilt payment manually, so it must not also be credited automatically.
        look_at=Case(None, [(Payment.account_id == "", None)], Payment.look_at),
    ):
        raise NotClosable(status_=get_payment(payment_id).state)
    return get_payment(payment_id)


def mark_money_returned(payment_id: str, peer: PeerInfo, operator: str) -> Payment:
    """Record that the admin has sent back what they owed on a payment, if anything. Raises: PaymentUnknown."""
    change(payment_id, IS_OWED, kinds.PaymentMoneyReturned, peer=peer, operator=operator, is_money_returned=True)
    return get_payment(payment_id)


def record_reconciliation(payment_id: str, peer: PeerInfo, operator: str) -> None:
    """Record that an admin checked a payment with Campay. Raises: PaymentUnknown."""
    record(get_payment(payment_id), kinds.PaymentReconciled, peer=peer, operator=operator)
