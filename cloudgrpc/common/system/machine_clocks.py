"""Read this machine's clocks. Integer times are in microseconds."""

from __future__ import annotations

import ctypes
import functools
import hashlib
import os
import signal
import sys
import time
from pathlib import Path

# The state that adjtimex(2) returns if the clock isn't synchronised.
TIME_ERROR = 5

# An option defined in prctl(2).
PR_SET_DUMPABLE = 4

PROBE_TIMEOUT_S = 10


class _Timex(ctypes.Structure):
    """Linux's `struct timex`. Only the time is needed, and each preceding field occupies the space of a long."""

    _fields_ = (("before", ctypes.c_long * 9), ("seconds", ctypes.c_long), ("after", ctypes.c_char * 256))


class MachineClocks:
    """This machine's clocks, with one method per clock so that tests can substitute their own."""

    def wall(self) -> int:
        return time.time_ns() // 1000

    def monotonic(self) -> int:
        """Return the time on a clock that can't be set and keeps running while the machine is asleep."""
        return time.clock_gettime_ns(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)) // 1000

    def running_s(self) -> float:
        """Return the event loop's time in seconds. This clock may pause while the machine is asleep."""
        return time.monotonic()

    def synchronized(self) -> int | None:
        """Return the kernel's time if it is synchronised with a time server, otherwise None.

        Setting the clock clears the synchronised state.
        """
        state, time_us = kernel_clock()
        return None if state in (None, TIME_ERROR) else time_us


def kernel_clock() -> tuple[int | None, int]:
    """Return the clock state reported by Linux (None if unknown) and the kernel's time."""
    if sys.platform != "linux" or not can_call_adjtimex():
        return None, 0
    return _adjtimex()


@functools.cache
def can_call_adjtimex() -> bool:
    """Return whether calling adjtimex is safe. This may fork, so call it before starting any threads.

    A systemd system call filter may allow the call, reject it, or kill the caller. The only way to find out is to try
    it in a child process.
    """
    if not _has_syscall_filter():
        return True
    try:
        child = os.fork()
    except OSError:
        return False
    if not child:
        try:
            signal.alarm(PROBE_TIMEOUT_S)
            ctypes.CDLL(None).prctl(PR_SET_DUMPABLE, 0, 0, 0, 0)
            _adjtimex()
        finally:
            os._exit(0)
    return os.waitpid(child, 0)[1] == 0


def _adjtimex() -> tuple[int | None, int]:
    # With a zeroed struct, the call is read-only.
    timex = _Timex()
    state = int(ctypes.CDLL(None).adjtimex(ctypes.byref(timex)))
    return (state if state >= 0 else None), timex.seconds * 1_000_000


def _has_syscall_filter() -> bool:
    try:
        return "INVOCATION_ID" in os.environ and b"Seccomp:\t2" in Path("/proc/self/status").read_bytes()
    except OSError:
        return sys.platform == "linux"


@functools.cache
def read_clock_id() -> str:
    """Return an ID shared by all processes that use the same clock, even in different containers."""
    try:
        name = Path("/proc/sys/kernel/random/boot_id").read_bytes()
    except OSError:
        name = os.uname().nodename.encode()
    return hashlib.sha256(name).hexdigest()[:16]
