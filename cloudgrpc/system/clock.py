"""Provide the time to all code of the servers, so that a test can move it.

The process has one source of time, which is the machine's clocks unless a test injects others at the start. Only code
can do that. No setting, environment variable or request changes the clocks.
"""

from __future__ import annotations

from datetime import UTC, datetime

from cloudgrpc.system.machine_clocks import MachineClocks

_clocks = MachineClocks()


def use(clocks: MachineClocks) -> None:
    """Replace the clocks of this process. The caller must let them drive the timers of the event loop, too."""
    global _clocks  # noqa: PLW0603 - one for each process, like the event loop's time, with which it must agree
    _clocks = clocks


def source() -> MachineClocks:
    """Return the clocks that this process uses."""
    return _clocks


def monotonic() -> float:
    """Return seconds that never go back, for durations and deadlines."""
    return _clocks.running_s()


def monotonic_us() -> int:
    return int(monotonic() * 1_000_000)


def wall_us() -> int:
    """Return the microseconds since 1970 by this machine's clock. For a time that is stored, use the database's."""
    return _clocks.wall()


def wall_s() -> float:
    return wall_us() / 1_000_000


def utc_now() -> datetime:
    return datetime.fromtimestamp(wall_s(), UTC)
