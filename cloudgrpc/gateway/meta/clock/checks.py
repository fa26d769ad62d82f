"""Record clock checks, jumps and confirmations."""

from __future__ import annotations

from dataclasses import asdict, replace
from typing import TYPE_CHECKING

from peewee import Select, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.clock import MINUTE_US, TOLERANCE_US, ClockReading, ClockState, ClockVerdict, evaluate_reading
from cloudgrpc.core.units import format_minute
from cloudgrpc.errors import ClockDiffers
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.clock import confirmed_time, liveness, uptime
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import locked, now, read_clock
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.nodes.models import Node

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.clock.timestamp_repair import TimestampRepair

# How long an admin has to confirm the displayed time.
CONFIRMATION_WINDOW_US = 10 * MINUTE_US


@prepared.exists
def _lock_clock() -> Select:
    return locked(Clock.select(Clock.name))


def check(read: Callable[[int], ClockReading], repair: TimestampRepair) -> tuple[ClockReading, ClockVerdict]:
    """Check the clock, and correct stored timestamps.

    `read` is called with the database's time and reads the other clocks. A jump marks the time as unconfirmed, which
    suspends time-based deletions. `repair` corrects the timestamps that an incorrect clock wrote to other tables.
    """
    before = _lock()
    reading = read(read_clock())
    verdict = evaluate_reading(before, reading)
    is_uneventful = not verdict.finding and not verdict.confirmed_by
    if is_uneventful and confirmed_time.defer_check(reading.now):
        repair.limit(reading.now, is_confirmed=before.is_confirmed)
        return reading, verdict

    liveness.save()
    if reading.now < before.seen_at:
        liveness.discard()
    uptime.record_downtime(before.seen_at, reading)
    if verdict.finding:
        events.record(kinds.ClockJumped(finding=str(verdict.finding), seconds=verdict.jump_us // 1_000_000))
    if verdict.confirmed_by:
        events.record(kinds.ClockConfirmed(witness=verdict.confirmed_by))
    if verdict.jump_us > 0:
        _adjust_for_jump(before, reading, verdict.jump_us, repair)
    _store(verdict.state, repair)
    return reading, verdict


def confirm(shown_at: int, operator: str, repair: TimestampRepair) -> None:
    """Accept an admin's confirmation that the time `shown_at` was correct.

    Raises: ClockDiffers if the clock shows a different time.
    """
    state = _lock()
    if abs(state.seen_at - shown_at) > CONFIRMATION_WINDOW_US:
        raise ClockDiffers(cluster=format_minute(state.seen_at), other=format_minute(shown_at))
    if not state.is_confirmed:
        events.record(kinds.ClockConfirmed(witness="an admin"), operator=operator)
        _store(state.as_confirmed(), repair)


def _lock() -> ClockState:
    if not _lock_clock():
        # For a database from an earlier version, use the heartbeats to tell when it was last in use.
        seen_at = Node.select(fn.MAX(Node.last_heartbeat_at)).scalar() or now()
        Clock.insert(name=confirmed_time.ROW_NAME, **asdict(ClockState(seen_at))).on_conflict_ignore().execute()
        _lock_clock()
    return confirmed_time.get_state()


def _adjust_for_jump(before: ClockState, reading: ClockReading, jump_us: int, repair: TimestampRepair) -> None:
    """Adjust stored timestamps after the clock has jumped forward by `jump_us`.

    If the clock was behind, the jump is a correction. Lifetimes that started while it was behind, such as those of
    sessions, are extended so that they don't expire early. `reading.elapsed_us` is None on a gateway's first check.
    """
    # Move the heartbeats forward with the clock, because the nodes weren't actually silent during the skipped time.
    if reading.elapsed_us is not None:
        heard_before = Node.is_online & (Node.last_heartbeat_at <= reading.now - jump_us + TOLERANCE_US)
        Node.update(last_heartbeat_at=Node.last_heartbeat_at + jump_us).where(heard_before).execute()
    if before.ahead_us < 0:
        # Allow a margin, because each jump happened at an unknown time between two checks.
        margin_us = TOLERANCE_US + (reading.elapsed_us or 0)
        repair.postpone(before.lowest_at - margin_us, before.seen_at + margin_us, min(jump_us, -before.ahead_us))


def _store(state: ClockState, repair: TimestampRepair) -> None:
    """Store the clock's state, and clamp stored timestamps that are too far in the future.

    Dates that users have already been given are only corrected once the clock is confirmed to have been ahead.
    """
    repair.limit(state.seen_at, is_confirmed=state.is_confirmed)
    if state.is_confirmed and state.highest_at > state.seen_at + TOLERANCE_US:
        repair.clamp_promised(state.seen_at)
        state = replace(state, highest_at=state.seen_at)
    prepared.update_row(Clock.name, confirmed_time.ROW_NAME, **asdict(state))
