"""Keep each account's latest notices for the page and the sync apps, and queue the costly ones as SMS."""

from __future__ import annotations

import secrets
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypedDict

from peewee import fn

from cloudgrpc.core.accounts import notices
from cloudgrpc.core.accounts.rate_limit import per_day
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta import named_locks, prepared
from cloudgrpc.meta.accounts import locales, mail_budget, rate_limits
from cloudgrpc.meta.accounts.models import Account, ListedNotice
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.payments.models import Countdown, Payment

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

    from cloudgrpc.core.accounts.locales import Locale

KEPT_OF_KIND = 10  # so that no kind pushes another out
SMS_OF_ACCOUNT = 2  # a day
SMS_RETRY_US = DAY_US // 12
SMS_GIVE_UP_US = 2 * DAY_US


@dataclass(frozen=True)
class Sms:
    account_id: str
    number: int
    sealed_phone: str
    locale: Locale
    notice: notices.Notice


@prepared.row(Account)
def reader(email: str) -> Any:
    return Account.select().where(Account.email == email)


def add(email: str, notice: notices.Notice) -> int:
    """List a notice for the account of an address. Return how many of its kind the last 24 hours have brought."""
    if (account := reader(email)) is None:
        return 0
    prepared.insert_row(
        ListedNotice,
        account=account.account_id,
        number=_new_number(),
        kind=notice.code,
        facts=notice.coded()["facts"],
        created_at=now(),
        sms_due_at=now() if notice.is_costly and account.wants_sms else None,
    )
    found = _of_kind(account.account_id, notice.code)
    for number, _ in found[KEPT_OF_KIND:]:
        ListedNotice.delete().where(_is(account.account_id, [number])).execute()
    return sum(created_at > now() - DAY_US for _, created_at in found)


def add_for_all(accounts: Any, notice: notices.Notice) -> None:
    """List a notice for a query's accounts. Its kind always goes to all, so their lists have the same times."""
    row = {"account": Account.account_id, "number": _new_number(), "created_at": now(), "is_read": False}
    row |= {"kind": notice.code, "facts": notice.coded()["facts"]}
    ListedNotice.insert_from(accounts.select(*row.values()), list(row)).execute()
    is_of_kind = ListedNotice.kind == notice.code
    at = ListedNotice.created_at
    kept = ListedNotice.select(at).where(is_of_kind).distinct().order_by(at.desc()).limit(KEPT_OF_KIND)
    ListedNotice.delete().where(is_of_kind, at.not_in(kept)).execute()


@prepared.rows(ListedNotice)
def of(account_id: str) -> Any:
    return ListedNotice.select().where(ListedNotice.account == account_id).order_by(ListedNotice.created_at.desc())


def mark_read(account_id: str, numbers: Sequence[int]) -> None:
    """Record that the owner has seen these notices. A warning among them has now reached her."""
    unread = _is(account_id, numbers) & ~ListedNotice.is_read
    kinds = ListedNotice.select(ListedNotice.kind).where(unread)
    counting = (Countdown.account == account_id) & (Countdown.warnings > 0) & Countdown.seen_at.is_null()
    Countdown.update(seen_at=now()).where(counting, Countdown.kind.in_(kinds)).execute()
    ListedNotice.update(is_read=True).where(unread).execute()


def unwarned() -> list[int]:
    """Return the excess in bytes of each account whose owner was warned of its deletion, but has read no warning."""
    query = Account.select(Account.used_bytes - Account.quota_bytes).join(Countdown).where(Countdown.seen_at.is_null())
    return [excess for (excess,) in rows(query.where(Countdown.kind == notices.OVER_QUOTA, Countdown.warnings > 0))]


class Choices(TypedDict, total=False):
    """The columns of an account that say how its owner wants notices."""

    language: str
    time_zone: str
    wants_sms: bool


def choose(account_id: str, choices: Choices) -> None:
    """Set some of `language`, `time_zone` and `wants_sms`."""
    Account.update(**choices).where(Account.account_id == account_id).execute()


def paid_phone(account_id: str) -> str:
    """Return the sealed number of the last completed payment, or "". Anybody can begin one with a stranger's number."""
    paid = (Payment.account_id == account_id) & Payment.completed_at.is_null(False) & (Payment.sealed_phone != "")
    return str(Payment.select(Payment.sealed_phone).where(paid).order_by(Payment.created_at.desc()).scalar() or "")


def is_sms_due() -> bool:
    return _due_sms(now()) is not None


def take_sms(limit: int, default_zone: tzinfo) -> Sms | None:
    """Return the next SMS, or None if it has to wait. Each attempt counts, as one without an answer may cost money."""
    named_locks.lock("sms")
    if (due := _due_sms(now())) is None:
        return None
    account = Account.get_by_id(due.account_id)
    phone = paid_phone(due.account_id)
    own = [per_day(f"sms to {due.account_id}", SMS_OF_ACCOUNT)]
    if due.is_read or not (phone and account.wants_sms) or due.created_at < now() - SMS_GIVE_UP_US:
        set_sms_due(due.account_id, due.number, None)
        return None
    wait_us = rate_limits.wait(own) or mail_budget.take_for_sms(limit, new_id()) or rate_limits.take(own)
    set_sms_due(due.account_id, due.number, now() + (wait_us or SMS_RETRY_US))
    notice = notices.stored(due.kind, due.facts)
    return None if wait_us else Sms(due.account_id, due.number, phone, locales.of(account, default_zone), notice)


def set_sms_due(account_id: str, number: int, due_at: int | None) -> None:
    ListedNotice.update(sms_due_at=due_at).where(_is(account_id, [number])).execute()


def sms_wait_us() -> int:
    """Return the age of the oldest SMS that has not left."""
    oldest_at = ListedNotice.select(fn.MIN(ListedNotice.created_at)).where(ListedNotice.sms_due_at > 0).scalar()
    return now() - oldest_at if oldest_at else 0


def _new_number() -> int:
    return 1 + secrets.randbelow((1 << 31) - 1)


def _is(account_id: str, numbers: Sequence[int]) -> Any:
    return (ListedNotice.account == account_id) & ListedNotice.number.in_(numbers)


@prepared.rows(tuple[int, int])
def _of_kind(account_id: str, kind: str) -> Any:
    query = ListedNotice.select(ListedNotice.number, ListedNotice.created_at).order_by(ListedNotice.created_at.desc())
    return query.where(ListedNotice.account == account_id, ListedNotice.kind == kind)


@prepared.row(ListedNotice)
def _due_sms(moment: int) -> Any:
    return ListedNotice.select().where(ListedNotice.sms_due_at <= moment).order_by(ListedNotice.sms_due_at).limit(1)
