"""Test the time that decides whether data may be deleted after a clock jump."""

from __future__ import annotations

from dataclasses import asdict

import pytest

from cloudgrpc.core.clock import DAY_US, MINUTE_US, ClockReading, ClockState, evaluate_reading
from cloudgrpc.gateway.meta.clock import confirmed_time
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, holds, trash, undo_log

pytestmark = pytest.mark.quick

# The last check was so long ago that the current time looks like a jump that no gateway has detected yet.
CHECKED_AT = 1000


@pytest.mark.parametrize(("ahead_us", "confirmed_at", "earliest_at"), [(0, 1000, 1000), (300, 0, 700), (-300, 0, 1000)])
def test_undetected_or_unconfirmed_clock_jump_does_not_expire_anything(database, ahead_us, confirmed_at, earliest_at):
    state = ClockState(CHECKED_AT, ahead_us, is_confirmed=not ahead_us)
    database.run(Clock.create, name=confirmed_time.ROW_NAME, **asdict(state))
    assert database.run(confirmed_time.confirmed_now) == confirmed_at
    assert database.run(confirmed_time.earliest_now) == earliest_at


def test_unconfirmed_clock_keeps_rewind_history_holds_and_listed_trash(database, alice):
    file_id = database.put(alice, "file", 1)
    database.run(changes.trash, alice, file_id)
    database.age("former_state", "ended_at", 365 * DAY_US)
    database.age("entry", "trashed_at", 365 * DAY_US)
    database.run(holds.add_for_rewind, alice.account_id, 1, 2)

    def count_expired():
        database.run(holds.release_expired)
        return (
            1 - len(database.read(holds.list_timestamps, alice.account_id)),
            database.run(undo_log.sweep, 10),
            database.run(trash.purge_expired, [(file_id, alice.account_id)], DAY_US),
        )

    state = ClockState(database.run(now), is_confirmed=False)
    database.run(Clock.create, name=confirmed_time.ROW_NAME, **asdict(state))
    assert count_expired() == (0, 0, 0)
    database.sql("UPDATE clock SET is_confirmed = TRUE")
    assert count_expired() == (1, 1, 1)


@pytest.mark.parametrize(
    ("jumps_us", "witness_offsets_us", "is_confirmed"),
    [
        ([MINUTE_US // 2], [], True),
        ([2 * MINUTE_US], [], False),
        ([-2 * MINUTE_US], [], False),
        ([DAY_US, 0], [], False),
        ([DAY_US, -DAY_US], [], True),
        ([DAY_US, -DAY_US // 2], [], False),
        ([365 * DAY_US, -360 * DAY_US], [], False),
        ([DAY_US], [0, 0, -DAY_US], True),
        ([DAY_US], [0, -DAY_US], False),
        ([DAY_US], [-2 * MINUTE_US], False),
        ([DAY_US], [2 * MINUTE_US], False),
    ],
)
def test_clock_jump_is_confirmed_only_by_its_reversal_or_a_majority(jumps_us, witness_offsets_us, is_confirmed):
    state = ClockState(20_000 * DAY_US)
    for jump_us in jumps_us:
        read_at = state.seen_at + jump_us
        witnesses = {f"node{number}": read_at + offset_us for number, offset_us in enumerate(witness_offsets_us)}
        reading = ClockReading(read_at, elapsed_us=0, gateway_off_us=0, was_gateway_off=False, witnesses=witnesses)
        state = evaluate_reading(state, reading).state
    assert state.is_confirmed is is_confirmed
