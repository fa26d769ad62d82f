"""Limit the codes that are mailed within any 24 hours, with a reserve for existing accounts.

Each mail has a row, because a rate limit with bursts would let twice the budget pass on the first day.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from cloudgrpc.core.accounts.rate_limit import per_hour
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta.accounts import rate_limits
from cloudgrpc.meta.clock.confirmed import earliest_now
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import Account, MailedCode

RESERVE_EACH = 5  # otherwise anybody who knows one address could use up the reserve


@dataclass(frozen=True)
class MailBudget:
    per_day: int
    reserve_percent: int

    @property
    def for_anybody(self) -> int:
        return self.per_day - self.per_day * self.reserve_percent // 100


def take(budget: MailBudget, mail_id: str, email: str) -> int:
    """Count a mail and return 0, or return the microseconds until one can be sent to this address."""
    rate_limits.lock("mail budget")
    MailedCode.delete().where(MailedCode.sent_at <= earliest_now() - DAY_US).execute()
    account_id = ""
    if wait_us := _wait_us(budget.for_anybody):
        account_id = Account.select(Account.account_id).where(Account.email == email).scalar()
        if not account_id:
            return wait_us
        if reserve_us := max(_wait_us(budget.per_day), _wait_us(RESERVE_EACH, MailedCode.reserve_for == account_id)):
            return min(wait_us, reserve_us)
    MailedCode.create(mail_id=mail_id, sent_at=now(), reserve_for=account_id)
    sent = _recent().count()
    if sent in (budget.for_anybody, budget.per_day) and not rate_limits.take([per_hour(f"mail warning {sent}", 1)]):
        events.record("mail.limited", warning(budget), sent=sent)
    return 0


def take_spare(budget: MailBudget, mail_id: str) -> int:
    """Do as `take` for a mail that can wait. Such mails leave half of anybody's part and all the reserve to codes."""
    rate_limits.lock("mail budget")
    if not (wait_us := _wait_us(budget.for_anybody // 2)):
        MailedCode.create(mail_id=mail_id, sent_at=now(), reserve_for="")
    return wait_us


def give_back(mail_id: str) -> None:
    MailedCode.delete().where(MailedCode.mail_id == mail_id).execute()


def warning(budget: MailBudget) -> str:
    """Return a warning for operators while somebody can get no code, otherwise ""."""
    sent = _recent().count()
    if sent < max(1, budget.for_anybody):
        return ""
    effect = "nobody can sign in" if sent >= budget.per_day else "only existing accounts get more"
    return f"{sent} of {budget.per_day} codes were mailed in 24 hours, so {effect}. See [limits] codes_per_day."


def _recent() -> Any:
    return MailedCode.select(MailedCode.sent_at).where(MailedCode.sent_at > now() - DAY_US)


def _wait_us(most: int, mails: Any = True) -> int:
    """Return how long it takes until fewer than `most` of these mails are younger than a day."""
    if not most:
        return DAY_US
    sent_at = _recent().where(mails).order_by(MailedCode.sent_at.desc()).limit(1).offset(most - 1).scalar()
    return 0 if sent_at is None else max(1, min(DAY_US, int(sent_at) + DAY_US - now()))
