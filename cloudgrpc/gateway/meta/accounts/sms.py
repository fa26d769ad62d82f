"""Queue the notifications that are also sent by SMS, and limit the number of SMS in any 24 hours.

The limit uses a sliding window log. Each SMS job refers to a notification in its account's list. Every attempt counts
against the limits, because an attempt that gets no response may still cost money.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import fn

from cloudgrpc.core.accounts import notifications
from cloudgrpc.core.accounts.rate_limit import per_day
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.jobs import EXPIRED, SMS
from cloudgrpc.gateway.meta import named_locks
from cloudgrpc.gateway.meta.accounts import locales, rate_limits
from cloudgrpc.gateway.meta.accounts.models import ListedNotice, SentSms
from cloudgrpc.gateway.meta.clock import uptime
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now, earliest_now
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.payments.models import Payment

if TYPE_CHECKING:
    from datetime import tzinfo

    from cloudgrpc.core.accounts.locales import Locale

MAX_PER_ACCOUNT_PER_DAY = 2
GIVE_UP_US = 2 * DAY_US


@dataclass(frozen=True)
class OutgoingSms:
    """An SMS that is ready to send."""

    account_id: str
    sealed_phone: str
    locale: Locale
    notice: notifications.Notification
    attempt: queue.JobAttempt


def make_job_subject(account_id: str, number: int) -> str:
    """Return the job subject for the SMS of the listed notification with this number."""
    return f"{account_id} {number}"


def add(account_id: str, number: int) -> None:
    queue.add(SMS, make_job_subject(account_id, number), account_id=account_id)


def cancel(account_id: str, number: int) -> None:
    queue.remove(SMS, make_job_subject(account_id, number))


def is_any_due() -> bool:
    return queue.is_any_due(SMS)


def take_next(limit_per_day: int, default_zone: tzinfo, after_account_id: str = "") -> OutgoingSms | None:
    """Start an attempt to send the next account's SMS. Return None if it was postponed or dropped instead.

    `limit_per_day` is the budget for all accounts combined. `after_account_id` is the account that was served last, so
    that accounts take turns. An SMS is only sent to the phone number of a completed payment, and is dropped once its
    notification has been read.
    """
    named_locks.lock("sms")
    due = queue.find_next_due(SMS, after_account_id)
    attempt = queue.claim(SMS, due.subject) if due else None
    if attempt is None:
        return None
    account_id, _, number = attempt.subject.partition(" ")
    listed = ListedNotice.get_or_none(ListedNotice.account == account_id, ListedNotice.number == int(number))
    sealed_phone = get_paid_phone(account_id)
    if listed is None or listed.kind not in notifications.NOTIFICATION_TYPES:
        queue.remove(SMS, attempt.subject)
        return None
    if listed.is_read or not sealed_phone or not listed.account.wants_sms:
        queue.remove(SMS, attempt.subject)
        return None
    if listed.created_at < confirmed_now() - GIVE_UP_US:
        # Don't warn the admin if the SMS expired while the server was off, because nothing is broken.
        reason = EXPIRED if uptime.measure_since(listed.created_at) >= GIVE_UP_US else ""
        queue.give_up(SMS, attempt.subject, reason)
        return None
    if wait_us := _count_against_limits(account_id, limit_per_day):
        queue.postpone(attempt, wait_us)
        return None
    locale = locales.for_account(listed.account, default_zone)
    return OutgoingSms(account_id, sealed_phone, locale, notifications.from_stored(listed.kind, listed.facts), attempt)


def mark_sent(sms: OutgoingSms) -> None:
    queue.remove(SMS, sms.attempt.subject)


def get_longest_wait_us() -> int:
    """Return the age of the oldest notification whose SMS hasn't been sent yet, or 0 if there is none."""
    subject = ListedNotice.account.concat(" ").concat(ListedNotice.number.cast("TEXT"))
    is_matching_notification = (ListedNotice.account == Job.account_id) & (subject == Job.subject)
    query = Job.select(fn.MIN(ListedNotice.created_at)).join(ListedNotice, on=is_matching_notification)
    oldest_at = query.where(Job.kind == SMS.name, Job.due_at.is_null(False)).scalar()
    return uptime.measure_since(oldest_at) if oldest_at else 0


def get_paid_phone(account_id: str) -> str:
    """Return the encrypted phone number of the last completed payment, or "".

    Only completed payments count, because anyone can start a payment with someone else's number.
    """
    is_paid = (Payment.account_id == account_id) & Payment.completed_at.is_null(False) & (Payment.sealed_phone != "")
    newest_first = Payment.select(Payment.sealed_phone).where(is_paid).order_by(Payment.created_at.desc())
    return str(newest_first.scalar() or "")


def _count_against_limits(account_id: str, limit_per_day: int) -> int:
    """Count an SMS against the account and server limits and return 0, or return the microseconds to wait."""
    account_limit = [per_day(f"sms to {account_id}", MAX_PER_ACCOUNT_PER_DAY)]
    wait_us = max(rate_limits.get_wait_us(account_limit), _get_budget_wait_us(limit_per_day))
    if not wait_us:
        rate_limits.take(account_limit)
        SentSms.create(sms_id=new_id(), sent_at=now())
    return wait_us


def _get_budget_wait_us(limit_per_day: int) -> int:
    """Return the time until the number of SMS sent in the last 24 hours drops below the limit."""
    if not limit_per_day:
        return DAY_US
    SentSms.delete().where(SentSms.sent_at <= earliest_now() - DAY_US).execute()
    newest_first = SentSms.select(SentSms.sent_at).order_by(SentSms.sent_at.desc())
    blocking_at = newest_first.offset(limit_per_day - 1).limit(1).scalar()
    if blocking_at is None:
        return 0
    return max(0, int(blocking_at) + DAY_US - now())
