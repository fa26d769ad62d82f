"""Queue all mails but codes. A notice is added in the transaction of its cause, and deleted once it was mailed."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from peewee import SQL, fn

from cloudgrpc.core import event_kinds
from cloudgrpc.core.accounts import notices
from cloudgrpc.core.accounts.mail_order import Rank
from cloudgrpc.core.accounts.mailboxes import mailbox_digest
from cloudgrpc.core.accounts.rate_limit import RateLimit
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta import named_locks, prepared
from cloudgrpc.meta.accounts import locales, mail_budget, notice_lists, rate_limits
from cloudgrpc.meta.accounts.models import Account, MutedMailbox, Notice
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.payments.models import Countdown

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

    from cloudgrpc.core.accounts.locales import Locale
    from cloudgrpc.core.accounts.mail_order import MailBudget

FIRST_RETRY_US = 60_000_000
LINES_AT_ONCE = 10_000
USUAL_PER_DAY = 5  # of one kind; further ones can wait, or one account could hold up the receipts of all


@dataclass(frozen=True)
class Digest:
    """The notices of one mail, by their IDs."""

    mail_id: str
    email: str
    kind: str
    locale: Locale
    notices: dict[str, notices.Notice]


def add(email: str, notice: notices.Notice, rank: Rank | None = None) -> None:
    """Tell a person in every way. `rank`: instead of the notice's own."""
    if email.endswith(".invalid"):  # RFC 2606; `upgrade` checks the drive with such an account
        return
    earned = mail_budget.seniority(email)
    rank = rank or notice.rank or (earned.notices if earned else Rank.NEWS)
    if earned and notice_lists.add(email, notice) > USUAL_PER_DAY:
        rank = max(rank, Rank.NEWS)
    prepared.insert_row(Notice, notice_id=new_id(), email=email, **_content(notice, rank))


def announce(english: str, french: str, operator: str) -> int:
    """Tell all accounts, also closed and disabled ones, and return their number. Other writes wait meanwhile."""
    notice = notices.Announced(text_en=english, text_fr=french)
    everybody = Account.select().where(Account.root_id != "", ~Account.email.endswith(".invalid"))
    notice_lists.add_for_all(everybody, notice)
    row = {"notice_id": Account.account_id.concat(new_id()), "email": Account.email, "has_failed": False}
    row |= _content(notice, Rank.NEWS)
    Notice.insert_from(everybody.select(*row.values()), list(row)).execute()
    events.record(event_kinds.Announced(count=(count := everybody.count()), text=english or french), operator=operator)
    return int(count)


def _content(notice: notices.Notice, rank: Rank) -> dict[str, Any]:
    content = {"kind": notice.code, "line": str(notice), "facts": notice.coded()["facts"], "rank": int(rank)}
    return content | {"created_at": now(), "due_at": now()}


def is_any_due() -> bool:
    return _is_due(now())


def take(every_us: int, budget: MailBudget | None, default_zone: tzinfo) -> Digest | None:
    """Return the next mail to send, or None if it has to wait. Unless `done` follows, it is returned again later.

    `every_us`: the shortest time between two mails of one kind to one address.
    """
    named_locks.lock("notices")
    if (due := _first(now())) is None:
        return None
    email, kind, rank = due
    is_unwanted = kind in notices.ABOUT_SHARES and is_muted(mailbox_digest(email))
    oldest_at = now() + DAY_US if is_unwanted else confirmed_now() - notices.NOTICES[kind].give_up_days * DAY_US
    if _give_up(email, kind, oldest_at):
        # Nothing may be deleted after a warning that never left, so its countdown begins again.
        owner = Account.select(Account.account_id).where(Account.email == email)
        Countdown.delete().where(Countdown.account.in_(owner), Countdown.kind == kind).execute()
        return None
    mail_id = new_id()
    pace = [RateLimit(f"notice {kind} {email}", every_us, 1)]
    if wait_us := rate_limits.wait(pace):
        _postpone(email, kind, now() + min(wait_us, DAY_US))
        return None
    if budget and kind == notices.Announced.code:  # it may take weeks, and leaves a quarter to the others of its rank
        budget = replace(budget, per_day=budget.per_day - budget.per_day // 4)
    wait_us = mail_budget.take_for_notice(budget, mail_id, Rank(rank)) if budget else 0
    if wait_us:
        _hold(rank, now(), now() + wait_us)
        return None
    rate_limits.take(pace)
    found = _waiting(email, kind)
    retry_us = max(min(FIRST_RETRY_US, every_us), now() - found[0][3])  # doubles with each failure
    _postpone(email, kind, now() + min(retry_us, DAY_US))
    lines = {notice_id: notices.stored(kind, facts, line) for notice_id, facts, line, _ in found}
    return Digest(mail_id, email, kind, locales.of(notice_lists.reader(email), default_zone), lines)


def done(digest: Digest) -> None:
    _delete(list(digest.notices))


def failed(digest: Digest) -> None:
    mail_budget.give_back(digest.mail_id)
    Notice.update(has_failed=True).where(Notice.email == digest.email, Notice.kind == digest.kind).execute()


def waiting() -> tuple[int, int]:
    """Return how many mails wait for their turn, and for how many microseconds the oldest one has.

    Strangers' shares do not count, nor do mails that failed: a mistyped address needs no operator.
    """
    query = Notice.select(fn.COUNT(SQL("*")), fn.MIN(Notice.created_at))
    count, oldest_at = query.where(~Notice.has_failed, Notice.rank < Rank.STRANGER).scalar(as_tuple=True)
    return count, now() - oldest_at if count else 0


def is_muted(digest: str) -> bool:
    return MutedMailbox.select().where(MutedMailbox.digest == digest).exists()


def set_muted(digest: str, *, is_on: bool) -> None:
    """Stop the mails about shares to a mailbox, or allow them again."""
    if is_on:
        MutedMailbox.insert(digest=digest).on_conflict_ignore().execute()
    else:
        MutedMailbox.delete().where(MutedMailbox.digest == digest).execute()


@prepared.exists
def _is_due(moment: int) -> Any:
    return Notice.select(Notice.due_at).where(Notice.due_at <= moment)


@prepared.row(tuple[str, str, int])
def _first(moment: int) -> Any:
    query = Notice.select(Notice.email, Notice.kind, Notice.rank).where(Notice.due_at <= moment)
    return query.order_by(Notice.rank, Notice.kind == notices.Announced.code, Notice.created_at).limit(1)


@prepared.rows(tuple[str, str, str, int])
def _waiting(email: str, kind: str) -> Any:
    query = Notice.select(Notice.notice_id, Notice.facts, Notice.line, Notice.created_at)
    return query.where(Notice.email == email, Notice.kind == kind).order_by(Notice.created_at).limit(LINES_AT_ONCE)


@prepared.change
def _give_up(email: str, kind: str, oldest_at: int) -> Any:
    return Notice.delete().where(Notice.email == email, Notice.kind == kind, Notice.created_at < oldest_at)


@prepared.change
def _postpone(email: str, kind: str, due_at: int) -> Any:
    return Notice.update(due_at=due_at).where(Notice.email == email, Notice.kind == kind)


@prepared.change
def _hold(rank: int, moment: int, due_at: int) -> Any:
    return Notice.update(due_at=due_at).where(Notice.rank == rank, Notice.due_at <= moment)


@prepared.change
def _delete(notice_ids: Sequence[str]) -> Any:
    return Notice.delete().where(Notice.notice_id.in_(notice_ids))
