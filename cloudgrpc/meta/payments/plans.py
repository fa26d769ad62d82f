"""Keep an account's quota in sync with its active time-limited purchases. See `core.payments.plans`."""

from __future__ import annotations

from dataclasses import dataclass

from peewee import Case, ModelInsert, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import PlanExpiredNotification, PlanExpiring
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import plans
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.payments.plans import ClaimedRenewal, PlanPeriod, PlanPurchase
from cloudgrpc.core.payments.transfers import GRACE_PERIOD_US
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import notifications
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.meta.db import locked, now, rows
from cloudgrpc.meta.events import events
from cloudgrpc.meta.payments.models import Payment, Plan, StorageGrant


@prepared.rows(str)
def _select_due(moment: int, limit: int) -> ModelSelect[Plan]:
    return Plan.select(Plan.account).where(Plan.check_at <= moment).limit(limit)


@dataclass(frozen=True)
class QuotaSource:
    """One part of an account's storage.

    `tier_name` is "" for storage that wasn't purchased. `until_at` is None for permanent storage.
    """

    storage_bytes: int
    tier_name: str = ""
    payment_id: str = ""
    from_at: int | None = None
    until_at: int | None = None


def get_timeline(account_id: str, *planned: PlanPurchase) -> list[PlanPeriod]:
    """Return the storage periods from an account's time-limited purchases, excluding refunded ones.

    `planned` adds purchases that haven't been saved, for a preview.
    """
    query = (
        StorageGrant.select(
            Payment.payment_id,
            Payment.storage_bytes,
            Payment.days,
            Payment.price_xaf,
            StorageGrant.granted_at,
            StorageGrant.is_gift,
            Payment.currency,
        )
        .join(Payment)
        .where(Payment.account_id == account_id, Payment.days > 0, StorageGrant.taken_back_at.is_null())
    )
    return plans.build_timeline([*(PlanPurchase(*row) for row in rows(query)), *planned])


def get_plan(account_id: str) -> Plan:
    """Return the account's plan, or an empty, unsaved plan if it has none."""
    plan: Plan | None = Plan.get_or_none(Plan.account == account_id)
    return plan or Plan(account=account_id)


def remember_payer(account_id: str, provider: str, sealed_phone: str) -> None:
    _create(account_id)
    Plan.update(provider=provider, sealed_phone=sealed_phone).where(Plan.account == account_id).execute()


def compute_next_granted_at(account_id: str) -> int:
    """Return a timestamp for a new purchase that follows all earlier ones, even if the clock went back."""
    query = StorageGrant.select(fn.MAX(StorageGrant.granted_at)).join(Payment).where(Payment.account_id == account_id)
    return int(max(now(), (query.where(Payment.days > 0).scalar() or 0) + 1, get_plan(account_id).settled_at))


def list_due(limit: int) -> list[str]:
    """Return the accounts whose plans are due to be settled, or none while the time is unconfirmed."""
    return _select_due(confirmed_now(), limit)


def settle(account_id: str) -> list[PlanPeriod]:
    """Update the quota, queue any emails that are due, and return the account's periods.

    While the time is unconfirmed, the plan's clock is frozen: purchases still count, but nothing expires.
    """
    account = locked(Account.select().where(Account.account_id == account_id, Account.root_id != "")).first()
    if account is None:
        Plan.delete().where(Plan.account == account_id).execute()
        return []
    _create(account_id)
    plan = get_plan(account_id)
    periods = get_timeline(account_id)
    at = confirmed_now() or plan.settled_at
    period = plans.find_current_period(periods, at)
    renewals = list_claimed_renewals(account_id)
    extension = plans.find_extension(periods, renewals, at)
    storage_bytes = period.storage_bytes if period else 0
    if extension and extension.storage_bytes > storage_bytes:
        # Keep the past expiry date in the row until the admin decides or the extension is over.
        storage_bytes = extension.storage_bytes
        period = None
    add_quota(account_id, storage_bytes - plan.storage_bytes)
    # Storage that shrinks before its expiry date, such as after a refund, hasn't expired and triggers no email.
    if storage_bytes < plan.storage_bytes and plan.until_at <= at:
        plan.ended_at = plan.until_at
        _notify_expired(account, plan.storage_bytes, plan.until_at)
    elif storage_bytes > plan.storage_bytes:
        plan.ended_at = None
    plan.storage_bytes = storage_bytes
    plan.settled_at = at
    # Check the plan daily even after it expires, because a wrong clock may have caused the expiry.
    plan.check_at = now() + DAY_US
    if period:
        reminder_times = plans.list_reminder_times(period)
        due_count = sum(remind_at <= at for remind_at in reminder_times)
        # Send one reminder whenever more are due than before. The count resets if the expiry date has moved by a day or
        # more.
        reminded = plan.reminders if abs(plan.until_at - period.until_at) < DAY_US else 0
        # Reminding a customer whose renewal is awaiting admin review would lead them to pay twice.
        if due_count > reminded and not renewals:
            notifications.add(account.email, PlanExpiring(bytes=storage_bytes, until_at=period.until_at))
        plan.reminders = due_count
        plan.until_at = period.until_at
        plan.check_at = min(*reminder_times[due_count:], period.until_at, plan.check_at)
    if extension:
        plan.check_at = min(plan.check_at, extension.until_at)
    plan.save()
    return periods


def add_quota(account_id: str, size_bytes: int) -> None:
    """Adjust a quota, stopping at 0: an admin may have lowered it below the amount being removed."""
    if size_bytes:
        new_quota = Account.quota_bytes + size_bytes
        Account.update(quota_bytes=Case(None, [(new_quota > 0, new_quota)], 0)).where(
            Account.account_id == account_id
        ).execute()


def list_sources(account_id: str) -> list[QuotaSource]:
    """Return the parts of an account's quota, followed by paid periods that haven't started yet."""
    query = (
        Payment.select()
        .join(StorageGrant)
        .where(Payment.account_id == account_id, StorageGrant.taken_back_at.is_null())
    )
    payments = {payment.payment_id: payment for payment in query.order_by(Payment.completed_at)}

    # A purchase without a duration is permanent.
    permanent = []
    for payment in payments.values():
        if not payment.days:
            permanent.append(QuotaSource(payment.storage_bytes, payment.tier_name, payment.payment_id))

    plan = get_plan(account_id)
    timed = []
    for period in get_timeline(account_id):
        if period.until_at > plan.settled_at:
            payment = payments[period.purchase.payment_id]
            timed.append(
                QuotaSource(
                    period.storage_bytes, payment.tier_name, payment.payment_id, period.from_at, period.until_at
                )
            )

    # A plan that's extended for a claimed renewal has no active period, so use its last purchase instead.
    renewal = find_purchase_to_renew(account_id) if plan.is_extended else None
    if renewal:
        until_at = plan.until_at + GRACE_PERIOD_US
        timed.insert(0, QuotaSource(plan.storage_bytes, renewal.tier_name, renewal.payment_id, plan.until_at, until_at))

    # The rest of the quota is free storage or was granted by an admin.
    bought_bytes = plan.storage_bytes + sum(source.storage_bytes for source in permanent)
    unpaid_bytes = Account.get_by_id(account_id).quota_bytes - bought_bytes
    unpaid = [QuotaSource(unpaid_bytes)] if unpaid_bytes > 0 else []
    return unpaid + permanent + timed


def find_purchase_to_renew(account_id: str) -> Payment | None:
    """Return the purchase that a renewal would repeat."""
    periods = get_timeline(account_id)
    return Payment.get_by_id(periods[-1].purchase.payment_id) if periods else None


def list_claimed_renewals(account_id: str) -> list[ClaimedRenewal]:
    """Return the account's transfers for time-limited storage that are awaiting admin review."""
    is_open_claim = (Payment.mode == TRANSFER) & (Payment.state == PaymentState.PROCESSING)
    query = Payment.select(Payment.storage_bytes, Payment.claimed_at)
    query = query.where(Payment.account_id == account_id, Payment.days > 0, ~Payment.is_gift, is_open_claim)
    return [ClaimedRenewal(storage_bytes, claimed_at) for storage_bytes, claimed_at in rows(query)]


def qualifies_for_extension(payment: Payment) -> bool:
    """Return whether a payment is a renewal, claimed in time, whose extension would be active now."""
    if not payment.claimed_at or not payment.days or payment.is_gift:
        return False
    renewal = ClaimedRenewal(payment.storage_bytes, payment.claimed_at)
    return plans.find_extension(get_timeline(payment.account_id), [renewal], now()) is not None


@prepared.change
def _create(account_id: str) -> ModelInsert:
    return Plan.insert(account=account_id).on_conflict_ignore()


def _notify_expired(account: Account, storage_bytes: int, until_at: int) -> None:
    notifications.add(account.email, PlanExpiredNotification(bytes=storage_bytes, until_at=until_at))
    events.record(kinds.PlanExpired(bytes=storage_bytes), account_id=account.account_id, by="")
