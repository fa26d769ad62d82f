"""Measure ages in server uptime, so that switching the machine off doesn't trigger alerts."""

from __future__ import annotations

from peewee import ModelSelect, fn

from cloudgrpc.core.clock import MINUTE_US, TOLERANCE_US, ClockReading
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.clock.models import Downtime
from cloudgrpc.gateway.meta.db import now

# A shorter pause, such as a restart, counts as uptime.
MIN_DOWNTIME_US = 10 * MINUTE_US

# Enough downtime periods to cover a year for a machine that is switched off every night.
MAX_PERIODS = 400


def record_downtime(seen_at: int, reading: ClockReading) -> None:
    """Record any downtime since the last clock check, which was at `seen_at`."""
    if reading.now < seen_at - TOLERANCE_US:
        Downtime.delete().where(Downtime.ended_at > reading.now).execute()
    # A running gateway knows how much time has really elapsed. The rest was skipped by the clock.
    began_at = seen_at + (reading.elapsed_us or 0)
    if reading.now - began_at >= MIN_DOWNTIME_US:
        Downtime.insert(began_at=began_at, ended_at=reading.now).on_conflict_ignore().execute()
        kept = Downtime.select(Downtime.ended_at).order_by(Downtime.ended_at.desc()).limit(MAX_PERIODS)
        Downtime.delete().where(Downtime.ended_at.not_in(kept)).execute()


def measure_since(moment: int) -> int:
    """Return the server's uptime since `moment`, in microseconds."""
    downtime_us = sum(ended_at - max(began_at, moment) for began_at, ended_at in _list_downtime_after(moment))
    return now() - moment - downtime_us


def compute_time_before(moment: int, span_us: int) -> int:
    """Return the time that is `span_us` of uptime before `moment`."""
    earlier_at = moment - span_us
    for began_at, ended_at in _list_downtime_after(0):
        if earlier_at < ended_at <= moment:
            earlier_at -= ended_at - began_at
    return earlier_at


@prepared.number
def get_resumed_at() -> ModelSelect[Downtime]:
    """Return when the last downtime ended, or 0."""
    return Downtime.select(fn.COALESCE(fn.MAX(Downtime.ended_at), 0))


@prepared.rows(tuple[int, int])
def _list_downtime_after(moment: int) -> ModelSelect[Downtime]:
    query = Downtime.select(Downtime.began_at, Downtime.ended_at).where(Downtime.ended_at > moment)
    return query.order_by(Downtime.ended_at.desc())
