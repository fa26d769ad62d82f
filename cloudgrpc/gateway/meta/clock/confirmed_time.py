"""Provide the current time to transactions that mustn't be misled by an incorrect clock."""

from __future__ import annotations

from dataclasses import fields, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import ClockState
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.clock import liveness
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import now

if TYPE_CHECKING:
    from peewee import ModelSelect

ROW_NAME = "database"
COLUMNS = [field.name for field in fields(ClockState)]


@prepared.row(ClockState)
def _read_state() -> ModelSelect[Clock]:
    return Clock.select(*(getattr(Clock, name) for name in COLUMNS))


def get_state() -> ClockState:
    """Return the clock's known state. A gateway checks the clock before doing anything else."""
    stored = _read_state()
    if stored is None:
        return ClockState(now())
    return replace(stored, seen_at=liveness.CLOCK_CHECK.get_latest(ROW_NAME, stored.seen_at))


def defer_check(moment: int) -> bool:
    """Record an uneventful clock check in memory. Return False if the caller must store it instead."""
    stored = _read_state() if liveness.is_deferring() else None
    return stored is not None and liveness.CLOCK_CHECK.defer(ROW_NAME, stored.seen_at, moment)


def is_confirmed() -> bool:
    return bool(get_state().is_confirmed)


def confirmed_now() -> int:
    """Return the time to use when deciding whether data can be deleted.

    While the time is unconfirmed, return 0 so that nothing is due. A jump that no gateway has noticed yet is also
    ignored.
    """
    known = get_state()
    return known.trusted_time(now()) if known.is_confirmed else 0


def earliest_now() -> int:
    """Return the time, excluding unconfirmed forward jumps. It keeps advancing while the time is unconfirmed."""
    known = get_state()
    return known.trusted_time(now()) - max(0, known.ahead_us)
