"""Let admins refund and close payments. Each change also records an event."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import Case

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import GiftRefunded
from cloudgrpc.core.payments import payment_states as states
from cloudgrpc.core.payments import reasons
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import NotClosable, NotRefundable
from cloudgrpc.meta.accounts import notifications, overcommit
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.payments import plans
from cloudgrpc.meta.payments.models import Payment, StorageGrant
from cloudgrpc.meta.payments.payment_changes import change, record
from cloudgrpc.meta.payments.payments import get_payment, state_unless_cancelled

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo


def refund(payment_id: str, reason: str, peer: PeerInfo, operator: str) -> tuple[Payment, int, int]:
    """Mark a payment as refunded and remove its storage from the account.

    Return the payment and the account's quota and usage in bytes (both 0 if the account was deleted). For a redeemed
    gift, the storage is removed from the recipient's account. An unredeemed gift can no longer be redeemed. This only
    records the refund; it doesn't send any money.

    Raises: PaymentUnknown, NotRefundable.
    """
    # Holding this lock stops gifts from being redeemed.
    overcommit.lock_quotas()
    payment = get_payment(payment_id)
    redemption = get_payment(payment.redemption_id) if payment.redemption_id else None
    # To avoid a deadlock, lock the account that has the storage before the payment, as `payments.complete` does.
    holder_id = (redemption or payment).account_id
    holder = locked(Account.select().where(Account.account_id == holder_id, Account.root_id != "")).first()
    if not _mark_refunded(payment, reason, peer, operator):
        raise NotRefundable(status_=get_payment(payment_id).state)
    # The reason is meant for the customer who bought the gift, so don't show it to the recipient.
    if redemption and _mark_refunded(redemption, "", peer, operator) and holder:
        notifications.add(holder.email, GiftRefunded(tier_name=redemption.tier_name, bytes=redemption.storage_bytes))
    account = Account.get_or_none(Account.account_id == payment.account_id)
    return get_payment(payment_id), account.quota_bytes if account else 0, account.used_bytes if account else 0


def _mark_refunded(payment: Payment, reason: str, peer: PeerInfo, operator: str) -> bool:
    """Mark a payment as refunded and remove the storage it added. Return False if it isn't completed."""
    payment_id = payment.payment_id
    refunded_at = now()
    if not change(
        payment_id,
        Payment.state == PaymentState.COMPLETED,
        kinds.PaymentRefunded,
        peer=peer,
        operator=operator,
        state=PaymentState.REFUNDED,
        refunded_at=refunded_at,
        refund_reason=reason,
    ):
        return False
    if payment.is_gift:
        return True
    StorageGrant.update(taken_back_at=refunded_at).where(StorageGrant.payment == payment_id).execute()
    if payment.days:
        plans.settle(payment.account_id)
    else:
        plans.add_quota(payment.account_id, -payment.storage_bytes)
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


def record_reconciliation(payment_id: str, peer: PeerInfo, operator: str) -> None:
    """Record that an admin checked a payment with Campay. Raises: PaymentUnknown."""
    record(get_payment(payment_id), kinds.PaymentReconciled, peer=peer, operator=operator)
