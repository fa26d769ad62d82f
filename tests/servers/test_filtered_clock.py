"""Test that the kernel clock is read under a system call filter, unless the filter would kill the process."""

from __future__ import annotations

import os
import platform
import subprocess
import sys

import pytest

pytestmark = [pytest.mark.quick, pytest.mark.linux]

# The system call numbers of adjtimex and clock_adjtime.
SYSCALL_NUMBERS = {"x86_64": (159, 305), "aarch64": (171, 266)}
ALLOW, REJECT, KILL = 0x7FFF0000, 0x00050001, 0x80000000
FILTERED_SCRIPT = """
import ctypes, struct, sys
from cloudgrpc.common.system.machine_clocks import kernel_clock

first, second, action = map(int, sys.argv[1:])
steps = [(0x20, 0, 0, 0), (0x15, 2, 0, first), (0x15, 1, 0, second), (0x06, 0, 0, 0x7FFF0000), (0x06, 0, 0, action)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
libc, word = ctypes.CDLL(None), ctypes.c_ulong
assert not libc.prctl(38, word(1), word(0), word(0), word(0))  # no new privileges
assert not libc.prctl(22, word(2), struct.pack("HP", len(steps), ctypes.addressof(code)))  # install the filter
print(kernel_clock()[0] is not None)
"""


@pytest.mark.parametrize(("action", "is_read"), [(ALLOW, True), (REJECT, False), (KILL, False)])
def test_service_reads_kernel_clock_only_if_seccomp_filter_allows_it(action: int, is_read: bool) -> None:
    if platform.machine() not in SYSCALL_NUMBERS:
        pytest.skip("the numbers of this machine's system calls are not listed")
    command = [sys.executable, "-c", FILTERED_SCRIPT, *map(str, (*SYSCALL_NUMBERS[platform.machine()], action))]
    result = subprocess.run(
        command, env={**os.environ, "INVOCATION_ID": "1"}, capture_output=True, text=True, check=False
    )
    assert (result.returncode, result.stdout) == (0, f"{is_read}\n"), result.stderr
