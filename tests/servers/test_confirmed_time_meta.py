"""Test the time that decides whether data may be deleted after a clock jump."""

from __future__ import annotations

from dataclasses import asdict

import pytest

from cloudgrpc.core.clock import ClockState
from cloudgrpc.meta.clock import confirmed_time
from cloudgrpc.meta.clock.models import Clock

pytestmark = pytest.mark.quick

# The last check was so long ago that the current time looks like a jump that no gateway has detected yet.
CHECKED_AT = 1000


@pytest.mark.parametrize(("ahead_us", "confirmed_at", "earliest_at"), [(0, 1000, 1000), (300, 0, 700), (-300, 0, 1000)])
def test_undetected_or_unconfirmed_clock_jump_does_not_expire_anything(database, ahead_us, confirmed_at, earliest_at):
    state = ClockState(CHECKED_AT, ahead_us, is_confirmed=not ahead_us)
    database.run(Clock.create, name=confirmed_time.ROW_NAME, **asdict(state))
    assert database.run(confirmed_time.confirmed_now) == confirmed_at
    assert database.run(confirmed_time.earliest_now) == earliest_at
