"""Read the clocks of this machine. Whole numbers are microseconds."""

from __future__ import annotations

import ctypes
import functools
import hashlib
import os
import signal
import sys
import time
from pathlib import Path

# adjtimex(2) returns this state if the clock is not synchronized.
TIME_ERROR = 5

# prctl(2) defines this option.
PR_SET_DUMPABLE = 4

TRIAL_S = 10


class _Timex(ctypes.Structure):
    """Linux's `struct timex`, of which only the time is needed. Each field before it takes the space of a long."""

    _fields_ = (("before", ctypes.c_long * 9), ("seconds", ctypes.c_long), ("after", ctypes.c_char * 256))


class MachineClocks:
    """The clocks of this machine, one method each, so that tests can hand in others."""

    def wall(self) -> int:
        return time.time_ns() // 1000

    def monotonic(self) -> int:
        """Return the time of a clock that nobody can set, and that keeps running while the machine sleeps."""
        return time.clock_gettime_ns(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)) // 1000

    def running_s(self) -> float:
        """Return the seconds by which the event loop's timers run. They may stand still while the machine sleeps."""
        return time.monotonic()

    def synchronized(self) -> int | None:
        """Return the kernel's time if it follows a time server, otherwise None. Setting the clock ends that state."""
        state, at = kernel_clock()
        return None if state in (None, TIME_ERROR) else at


def kernel_clock() -> tuple[int | None, int]:
    """Return the state of the clock according to Linux, or None if it is unknown, and the kernel's time."""
    if sys.platform != "linux" or not may_ask_kernel():
        return None, 0
    return _adjtimex()


@functools.cache
def may_ask_kernel() -> bool:
    """Return whether this process survives adjtimex. Call it before any thread starts, because it may fork.

    A filter of systemd may allow the call, refuse it, or kill the caller. Only a trial in a child process tells which.
    """
    if not _is_filtered():
        return True
    try:
        child = os.fork()
    except OSError:
        return False
    if not child:
        try:
            signal.alarm(TRIAL_S)
            ctypes.CDLL(None).prctl(PR_SET_DUMPABLE, 0, 0, 0, 0)
            _adjtimex()
        finally:
            os._exit(0)
    return os.waitpid(child, 0)[1] == 0


def _adjtimex() -> tuple[int | None, int]:
    # With a structure of zeros, the call only reads.
    timex = _Timex()
    state = int(ctypes.CDLL(None).adjtimex(ctypes.byref(timex)))
    return (state if state >= 0 else None), timex.seconds * 1_000_000


def _is_filtered() -> bool:
    try:
        return "INVOCATION_ID" in os.environ and b"Seccomp:\t2" in Path("/proc/self/status").read_bytes()
    except OSError:
        return sys.platform == "linux"


@functools.cache
def clock_id() -> str:
    """Return a name that is equal for all processes with the same clock, also in different containers."""
    try:
        name = Path("/proc/sys/kernel/random/boot_id").read_bytes()
    except OSError:
        name = os.uname().nodename.encode()
    return hashlib.sha256(name).hexdigest()[:16]
