"""Complete a payment: add its storage, set its period, and issue and email its receipt.

This happens exactly once, in a single transaction.
"""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import GiftReceipt, PaymentReceipt
from cloudgrpc.core.payments import payment_states as states
from cloudgrpc.core.payments.offers import REAL_MODES
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.payments.plans import compute_converts_before
from cloudgrpc.gateway.meta.accounts import notifications, overcommit, sms
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments import paid_storage, paying_number, plans, receipt_numbers
from cloudgrpc.gateway.meta.payments.models import Countdown, Payment, Plan, RejectedSale, StorageGrant
from cloudgrpc.gateway.meta.payments.payment_changes import change


def complete(payment_id: str, account_id: str) -> bool:
    """Mark a payment as completed, add its storage to the account, and queue the receipt.

    Return False if the storage has already been added or the account has been deleted. A payment with `days` adds
    storage through the account's plan; any other payment raises the quota permanently. A payment with no amount gets no
    receipt. A gift purchase gets a receipt, but adds no storage until its voucher is redeemed.
    """
    # Assigning the receipt number requires this lock.
    overcommit.lock_quotas()
    # Lock the account so that it can't be removed between the payment update and the quota update.
    account = paid_storage.lock_account(account_id)
    former_phone = sms.get_paid_phone(account_id)
    if account is None or not change(
        payment_id,
        Payment.state.in_(states.CREDITABLE),
        kinds.PaymentCompleted,
        state=PaymentState.COMPLETED,
        is_unclear=False,
        reason="",
        # Clear the admin review flag and stop polling Campay.
        attention="",
        look_at=None,
        completed_at=now(),
    ):
        return False
    payment = Payment.get_by_id(payment_id)
    paying_number.turn_off_sms_if_changed(account_id, former_phone)
    RejectedSale.delete().where(RejectedSale.account == account_id).execute()
    if not payment.is_gift:
        _grant_storage(payment, account)
    # Test payments (sandbox and demo) don't use up a receipt number.
    if payment.amount_xaf and payment.mode in REAL_MODES:
        payment.receipt_number = receipt_numbers.get_highest() + 1
    payment.save(only=[Payment.from_at, Payment.until_at, Payment.receipt_number])
    if payment.amount_xaf:
        notifications.add(account.email, _build_gift_receipt(payment) if payment.is_gift else _build_receipt(payment))
    return True


def _grant_storage(payment: Payment, account: Account) -> None:
    """Add a payment's storage to a locked account and set the period on `payment`, which the caller saves."""
    payment_id = payment.payment_id
    account_id = account.account_id
    paid_storage.end_cut(account_id)
    # On a grant, this means storage from a free voucher. It's unrelated to `Payment.is_gift`.
    is_gift = not payment.amount_xaf
    granted_at, converts_before = payment.completed_at, 0
    if payment.days:
        # Time-limited purchases must stay in order, even if the clock went back.
        granted_at = plans.compute_next_change_at(account_id)
        ordered_at = min(payment.created_at, granted_at)
        timeline = plans.get_timeline(account_id)
        converts_before = compute_converts_before(timeline, payment.storage_bytes, ordered_at, is_gift=is_gift)
    StorageGrant.create(
        payment=payment_id,
        account_id=account_id,
        storage_bytes=payment.storage_bytes,
        granted_at=granted_at,
        is_timed=bool(payment.days),
        is_gift=is_gift,
        converts_before=converts_before,
    )
    if payment.days:
        # Recalculate the plan and quota, to find out when this purchase starts and ends.
        periods = plans.settle(account_id)
        period = next(candidate for candidate in periods if candidate.purchase.payment_id == payment_id)
        payment.from_at = period.from_at
        payment.until_at = period.until_at
    else:
        paid_storage.apply_permanent_change(account_id, payment.storage_bytes)
        # If permanent storage brings the account back under its quota, it replaces any expired plan, so forget that
        # expiry.
        if Account.get_by_id(account_id).quota_bytes > account.used_bytes:
            Plan.update(ended_at=None).where(Plan.account == account_id).execute()
    # A purchase cancels any deletion countdowns. They start again if their condition still applies.
    Countdown.delete().where(Countdown.account == account_id).execute()


def _build_receipt(payment: Payment) -> PaymentReceipt:
    # 0 stands for a missing value: a test payment has no number, and permanent storage has no period.
    return PaymentReceipt(
        number=payment.receipt_number or 0,
        paid_at=payment.completed_at or 0,
        tier_name=payment.tier_name,
        bytes=payment.storage_bytes,
        from_at=payment.from_at or 0,
        until_at=payment.until_at or 0,
        amount_xaf=payment.amount_xaf,
        currency=payment.currency,
        seller=_format_seller(payment),
    )


def _build_gift_receipt(payment: Payment) -> GiftReceipt:
    return GiftReceipt(
        # A test payment has no receipt number.
        number=payment.receipt_number or 0,
        paid_at=payment.completed_at or 0,
        tier_name=payment.tier_name,
        bytes=payment.storage_bytes,
        days=payment.days,
        amount=payment.amount_xaf,
        currency=payment.currency,
        seller=_format_seller(payment),
    )


def _format_seller(payment: Payment) -> str:
    return " · ".join(filter(None, payment.seller.splitlines()))
