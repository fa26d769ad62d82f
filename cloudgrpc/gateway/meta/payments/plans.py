"""Keep an account's quota in sync with its active time-limited purchases. See `core.payments.plans`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import ModelInsert, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import PlanExpiredNotification, PlanExpiring, PlanShrinking, PlanShrunk
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import plans
from cloudgrpc.core.payments.paid_storage import QuotaParts, compute_paid_storage
from cloudgrpc.core.payments.plans import ClaimedRenewal, PlanForecast, PlanPeriod, PlanPurchase
from cloudgrpc.core.payments.transfers import GRACE_PERIOD_US
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments import paid_storage
from cloudgrpc.gateway.meta.payments.models import Payment, Plan, StorageGrant, Voucher

if TYPE_CHECKING:
    from cloudgrpc.core.payments.offers import StorageOffer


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


@dataclass(frozen=True)
class PlanOutlook:
    """What follows the storage that is expiring or has expired."""

    is_renewal_paid: bool
    next_quota_bytes: int


def get_timeline(account_id: str) -> list[PlanPeriod]:
    """Return the storage periods from an account's time-limited purchases, excluding refunded ones."""
    return compute_paid_storage(paid_storage.list_purchases(account_id), [], now()).timeline


def forecast(account_id: str, terms: StorageOffer | Voucher) -> PlanForecast:
    """Return the effect of paying for a time-limited offer, or redeeming a time-limited voucher, right now."""
    timeline = get_timeline(account_id)
    is_free = not terms.amount_xaf
    purchase = PlanPurchase(
        "",
        terms.storage_bytes,
        terms.days,
        terms.price_xaf,
        compute_next_change_at(account_id),
        is_gift=is_free,
        currency=terms.currency,
        converts_before=plans.compute_converts_before(timeline, terms.storage_bytes, now(), is_gift=is_free),
    )
    return plans.forecast_purchase(timeline, purchase)


def get_outlook(account_id: str) -> PlanOutlook:
    plan = get_plan(account_id)
    is_past_expiry = plan.ended_at and not (plan.storage_bytes and plan.reminders)
    expires_at = plan.ended_at if is_past_expiry else plan.until_at
    is_paid = plans.is_renewal_paid(get_timeline(account_id), expires_at or 0)
    quota = paid_storage.get_quota_parts(Account.get_by_id(account_id))
    return PlanOutlook(is_paid, _compute_quota_bytes_at(account_id, quota, plan.until_at))


def _compute_quota_bytes_at(account_id: str, current: QuotaParts, at: int) -> int:
    """Return the quota at a future time if nothing more is bought."""
    later = compute_paid_storage(paid_storage.list_purchases(account_id), [], at)
    return current.with_paid(later.total_bytes).total_bytes


def get_plan(account_id: str) -> Plan:
    """Return the account's plan, or an empty, unsaved plan if it has none."""
    plan: Plan | None = Plan.get_or_none(Plan.account == account_id)
    return plan or Plan(account=account_id)


def remember_payer(account_id: str, provider: str, sealed_phone: str) -> None:
    _create(account_id)
    Plan.update(provider=provider, sealed_phone=sealed_phone).where(Plan.account == account_id).execute()


def compute_next_change_at(account_id: str) -> int:
    """Return a timestamp for a purchase or refund that follows all earlier ones, even if the clock went back."""
    query = StorageGrant.select(fn.MAX(StorageGrant.granted_at), fn.MAX(StorageGrant.taken_back_at)).join(Payment)
    latest_times = rows(query.where(Payment.account_id == account_id, Payment.days > 0))[0]
    latest_at = max(at or 0 for at in latest_times)
    return int(max(now(), latest_at + 1, get_plan(account_id).settled_at))


def list_due(limit: int) -> list[str]:
    """Return the accounts whose plans are due to be settled, or none while the time is unconfirmed."""
    return _select_due(confirmed_now(), limit)


def settle(account_id: str) -> list[PlanPeriod]:
    """Update the quota, queue any emails that are due, and return the account's periods.

    While the time is unconfirmed, the plan's clock is frozen: purchases still count, but nothing expires.
    """
    account = paid_storage.lock_account(account_id)
    if account is None:
        Plan.delete().where(Plan.account == account_id).execute()
        return []
    _create(account_id)
    plan = get_plan(account_id)
    at = confirmed_now() or plan.settled_at
    paid = paid_storage.get(account_id, at)
    # During an extension there's no period, so the row keeps the past expiry date.
    period = paid.period
    storage_bytes = paid.plan_bytes
    former_quota = paid_storage.split_quota(account, paid.permanent_bytes + plan.storage_bytes)
    quota = former_quota.with_paid(paid.total_bytes)
    paid_storage.save_quota(account, quota)
    # Storage that shrinks before its expiry date, such as after a refund, hasn't expired and triggers no email.
    if storage_bytes < plan.storage_bytes and plan.until_at <= at:
        plan.ended_at = plan.until_at
        _notify_expired(account, plan.storage_bytes, plan.until_at, quota.total_bytes)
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
        # Reminding a customer whose renewal is awaiting admin review would lead them to pay twice. The owner of
        # a removed account can't renew at all.
        if (
            due_count > reminded
            and not account.is_removal_pending
            and not paid_storage.list_claimed_renewals(account_id)
        ):
            _remind(account, period, _compute_quota_bytes_at(account_id, quota, period.until_at))
        plan.reminders = due_count
        plan.until_at = period.until_at
        plan.check_at = min(*reminder_times[due_count:], period.until_at, plan.check_at)
    if paid.extension:
        plan.check_at = min(plan.check_at, paid.extension.until_at)
    plan.save()
    return paid.timeline


def list_sources(account_id: str) -> list[QuotaSource]:
    """Return the parts of an account's quota, followed by paid periods that haven't started yet."""
    paid = paid_storage.get(account_id)
    names = dict(rows(Payment.select(Payment.payment_id, Payment.tier_name).where(Payment.account_id == account_id)))
    permanent = [QuotaSource(item.storage_bytes, names[item.payment_id], item.payment_id) for item in paid.permanent]
    timed = []
    for period in paid.unexpired_periods:
        payment_id = period.purchase.payment_id
        timed.append(QuotaSource(period.storage_bytes, names[payment_id], payment_id, period.from_at, period.until_at))

    # A plan that's extended for a claimed renewal has no active period, so use the purchase being renewed instead.
    if paid.extension and not paid.period and (renewed := plans.find_period_to_renew(paid.timeline)):
        payment_id = renewed.purchase.payment_id
        until_at = paid.extension.until_at
        timed.insert(
            0, QuotaSource(paid.plan_bytes, names[payment_id], payment_id, until_at - GRACE_PERIOD_US, until_at)
        )

    # The rest of the quota is free storage or was granted by an admin.
    unpaid_bytes = Account.get_by_id(account_id).quota_bytes - paid.total_bytes
    unpaid = [QuotaSource(unpaid_bytes)] if unpaid_bytes > 0 else []
    return unpaid + permanent + timed


def find_purchase_to_renew(account_id: str) -> Payment | None:
    """Return the purchase that a renewal would repeat."""
    period = plans.find_period_to_renew(get_timeline(account_id))
    return Payment.get_by_id(period.purchase.payment_id) if period else None


def qualifies_for_extension(payment: Payment) -> bool:
    """Return whether a payment is a renewal, claimed in time, whose extension would be active now."""
    if not payment.claimed_at or not payment.days or payment.is_gift:
        return False
    renewal = ClaimedRenewal(payment.storage_bytes, payment.claimed_at)
    return plans.find_extension(get_timeline(payment.account_id), [renewal], now()) is not None


@prepared.change
def _create(account_id: str) -> ModelInsert:
    return Plan.insert(account=account_id).on_conflict_ignore()


def _get_renewal_name(account_id: str) -> str:
    purchase = find_purchase_to_renew(account_id)
    return purchase.tier_name if purchase else ""


def _remind(account: Account, period: PlanPeriod, next_quota_bytes: int) -> None:
    size_bytes, until_at = period.storage_bytes, period.until_at
    if plans.is_renewal_paid(get_timeline(account.account_id), until_at):
        notifications.add(
            account.email, PlanShrinking(bytes=size_bytes, until_at=until_at, quota_bytes=next_quota_bytes)
        )
    else:
        renewal_name = _get_renewal_name(account.account_id)
        notifications.add(account.email, PlanExpiring(bytes=size_bytes, until_at=until_at, renewal_name=renewal_name))


def _notify_expired(account: Account, storage_bytes: int, until_at: int, quota_bytes: int) -> None:
    if plans.is_renewal_paid(get_timeline(account.account_id), until_at):
        notifications.add(account.email, PlanShrunk(bytes=storage_bytes, until_at=until_at, quota_bytes=quota_bytes))
    else:
        renewal_name = _get_renewal_name(account.account_id)
        expired = PlanExpiredNotification(bytes=storage_bytes, until_at=until_at, renewal_name=renewal_name)
        notifications.add(account.email, expired)
    events.record(kinds.PlanExpired(bytes=storage_bytes), account_id=account.account_id, by="")
