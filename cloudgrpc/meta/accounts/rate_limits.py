"""Apply rate limits that all gateways share and that survive restarts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.core.accounts.rate_limit import take_turn
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Pace
from cloudgrpc.meta.db import now

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit


def take(rules: Sequence[RateLimit]) -> int:
    """Count a call against all these limits, or against none of them if one is exceeded.

    Return the microseconds to wait, or 0 if the call is allowed and was counted.
    """
    dues = {}
    wait = 0
    # The limits are always locked in the same order, to avoid deadlocks.
    for rule in sorted(rules, key=lambda rule: rule.name):
        _lock(rule.name)
        last_due_at = _due_at(rule.name)
        # The time is read after the wait for the lock.
        dues[rule.name], rule_wait = take_turn(rule, last_due_at, now())
        wait = max(wait, rule_wait)
    if not wait:
        for name, due_at in dues.items():
            prepared.update_row(Pace.name, name, due_at=due_at)
    return wait


def wait(rules: Sequence[RateLimit]) -> int:
    """Return how many microseconds a call would have to wait now. No call is counted."""
    due_times = {rule.name: _due_at(rule.name) for rule in rules}
    moment = now()
    return max((take_turn(rule, due_times[rule.name], moment)[1] for rule in rules), default=0)


@prepared.change
def _lock(name: str) -> Any:
    """Lock the row of a limit until the transaction ends. Create the row if it does not exist.

    An existing row is updated with its own value, which locks it. If the insert ignored the existing row instead,
    `sweep` could delete the row before it is read.
    """
    return Pace.insert(name=name, due_at=0).on_conflict(conflict_target=[Pace.name], update={Pace.due_at: Pace.due_at})


def refund(rules: Sequence[RateLimit]) -> None:
    """Take back one call that `take` has counted."""
    for rule in sorted(rules, key=lambda rule: rule.name):
        _refund(rule.name, rule.every_us)


@prepared.change
def give_back(name: str) -> Any:
    """Reset a limit, so that the next call is allowed at once."""
    return Pace.delete().where(Pace.name == name)


def sweep() -> None:
    """Delete the state of limits that no longer delay any call."""
    _sweep(now())


@prepared.number
def _due_at(name: str) -> Any:
    return Pace.select(fn.MAX(Pace.due_at)).where(Pace.name == name)


@prepared.change
def _refund(name: str, every_us: int) -> Any:
    return Pace.update(due_at=Pace.due_at - every_us).where(Pace.name == name)


@prepared.change
def _sweep(moment: int) -> Any:
    return Pace.delete().where(Pace.due_at < moment)
