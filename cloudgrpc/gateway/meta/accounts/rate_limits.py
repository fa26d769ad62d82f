"""Rate limits that are shared by all gateways and survive restarts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import ModelDelete, ModelInsert, ModelSelect, ModelUpdate, fn

from cloudgrpc.core.accounts.rate_limit import try_acquire
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Pace
from cloudgrpc.gateway.meta.db import now

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit


def take(rules: Sequence[RateLimit]) -> int:
    """Count a request against all of these limits, or against none of them if any is exceeded.

    Return the time to wait in microseconds, or 0 if the request was allowed and counted.
    """
    due_times = {}
    wait_us = 0
    # Always lock the limits in the same order to avoid deadlocks.
    for rule in sorted(rules, key=lambda rule: rule.name):
        _lock(rule.name)
        last_due_at = _get_due_at(rule.name)
        # Read the time only after acquiring the lock.
        due_times[rule.name], rule_wait_us = try_acquire(rule, last_due_at, now())
        wait_us = max(wait_us, rule_wait_us)
    if not wait_us:
        for name, due_at in due_times.items():
            prepared.update_row(Pace.name, name, due_at=due_at)
    return wait_us


def get_wait_us(rules: Sequence[RateLimit]) -> int:
    """Return how many microseconds a request would have to wait, without counting it."""
    due_times = {rule.name: _get_due_at(rule.name) for rule in rules}
    moment = now()
    return max((try_acquire(rule, due_times[rule.name], moment)[1] for rule in rules), default=0)


@prepared.change
def _lock(name: str) -> ModelInsert:
    """Lock a limit's row until the end of the transaction, creating the row if necessary.

    An existing row is locked by updating it to its current value. If the insert ignored the conflict instead, `sweep`
    could delete the row before it is read.
    """
    return Pace.insert(name=name, due_at=0).on_conflict(conflict_target=[Pace.name], update={Pace.due_at: Pace.due_at})


def refund(rules: Sequence[RateLimit]) -> None:
    """Refund one request that was counted by `take`."""
    for rule in sorted(rules, key=lambda rule: rule.name):
        _refund(rule.name, rule.cost * rule.every_us)


@prepared.change
def reset(name: str) -> ModelDelete:
    """Reset a limit so that the next request is allowed immediately."""
    return Pace.delete().where(Pace.name == name)


def sweep() -> None:
    """Delete the rows of limits that no longer delay any requests."""
    _sweep(now())


@prepared.number
def _get_due_at(name: str) -> ModelSelect[Pace]:
    return Pace.select(fn.MAX(Pace.due_at)).where(Pace.name == name)


@prepared.change
def _refund(name: str, every_us: int) -> ModelUpdate:
    return Pace.update(due_at=Pace.due_at - every_us).where(Pace.name == name)


@prepared.change
def _sweep(moment: int) -> ModelDelete:
    return Pace.delete().where(Pace.due_at < moment)
