"""The source of time for all server code, which tests can replace.

Each process has a single time source: the machine's clocks, unless a test injects its own at startup. The clocks can
only be replaced from code, never by a setting, environment variable or request.
"""

from __future__ import annotations

from datetime import UTC, datetime

from cloudgrpc.common.system.machine_clocks import MachineClocks

_clocks = MachineClocks()


def set_source(clocks: MachineClocks) -> None:
    """Replace this process's clocks. The caller must also make them drive the event loop's timers."""
    global _clocks  # noqa: PLW0603 - one for each process, like the event loop's time, with which it must agree
    _clocks = clocks


def get_source() -> MachineClocks:
    """Return the clocks that this process uses."""
    return _clocks


def monotonic() -> float:
    """Return monotonic time in seconds, for durations and deadlines."""
    return _clocks.running_s()


def monotonic_us() -> int:
    return int(monotonic() * 1_000_000)


def wall_us() -> int:
    """Return this machine's Unix time in microseconds. Use the database's clock for stored timestamps."""
    return _clocks.wall()


def wall_s() -> float:
    return wall_us() / 1_000_000


def utc_now() -> datetime:
    return datetime.fromtimestamp(wall_s(), UTC)
