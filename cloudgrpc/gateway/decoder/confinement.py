"""Sandbox this process and its descendants, leaving only the privileges needed for decoding.

The decoder runs as the gateway's user, so with resource limits alone it could still read the key files and the
database. On Linux, Landlock hides all files except programs and libraries, and a seccomp filter blocks sockets and any
access to other processes.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import platform
import resource
import struct
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.system.memory import read_usable_bytes

if TYPE_CHECKING:
    from collections.abc import Iterable

MIN_MEMORY_MIB = 320
MAX_MEMORY_MIB = 768
NICENESS = 10
LOWEST_NICENESS = 19
READABLE_PATHS = [
    *(f"{root}/{name}" for root in ("", "/usr", "/usr/local") for name in ("bin", "lib", "lib64", "share/fonts")),
    *("/etc/ld.so.cache", "/etc/fonts", "/nix/store", "/dev/urandom", "/sys/devices/system/cpu"),
]

# From linux/landlock.h and linux/prctl.h.
_CREATE_RULESET = 444
_ADD_RULE = 445
_RESTRICT_SELF = 446
_EXECUTE = 1
_WRITE_FILE = 2
_READ_FILE = 4
_READ_DIR = 8
_MAKE_FILE = 1 << 8
_TRUNCATE = 1 << 14
_NO_NEW_PRIVILEGES = 38
_SECCOMP = 22
_FILTER = 2
# The numbers of the blocked system calls on x86-64 and ARM64. Landlock doesn't cover calls that change a file's mode.
_MACHINES = {"x86_64": (0, 0xC000003E), "aarch64": (1, 0xC00000B7)}
_BLOCKED_SYSCALLS = {
    "socket": (41, 198),
    "socketpair": (53, 199),
    "io_uring_setup": (425, 425),
    "ptrace": (101, 117),
    "process_vm_readv": (310, 270),
    "process_vm_writev": (311, 271),
    "pidfd_open": (434, 434),
    "pidfd_send_signal": (424, 424),
    "kill": (62, 129),
    "tkill": (200, 130),
    "tgkill": (234, 131),
    "rt_sigqueueinfo": (129, 138),
    "rt_tgsigqueueinfo": (297, 240),
    # setsid and setpgid would let a process leave the child's process group and survive when the group is killed.
    "setsid": (112, 157),
    "setpgid": (109, 154),
    "unshare": (272, 97),
    "keyctl": (250, 219),
    "truncate": (76, 45),
    "chmod": (90, None),
    "fchmodat": (268, 53),
    "fchmodat2": (452, 452),
}


def can_hide_files() -> bool:
    """Return whether this system can hide files from a process."""
    return _get_landlock_version() > 0


def get_memory_limit_bytes() -> int:
    """Return the memory limit for one decoder, based on a third of the machine's or container's memory."""
    return min(max(read_usable_bytes() // 3 >> 20, MIN_MEMORY_MIB), MAX_MEMORY_MIB) << 20


def confine(readable: Iterable[str], writable: str) -> None:
    """Permanently confine this process: lower its priority, limit memory, disable core dumps and sandbox it.

    Apart from the system's programs and libraries, the process can only read the paths in `readable`, and can only
    write inside the `writable` folder. Protections this system doesn't support are skipped. Raises: OSError.
    """
    os.nice(NICENESS)
    _set_rlimit(resource.RLIMIT_DATA, get_memory_limit_bytes())
    _set_rlimit(resource.RLIMIT_CORE, 0)
    if sys.platform != "linux":
        return
    with contextlib.suppress(OSError):
        # Make this process the OOM killer's first choice.
        Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")
    _call_libc("prctl", _NO_NEW_PRIVILEGES, 1, 0, 0, 0)
    if can_hide_files():
        _hide_files([*READABLE_PATHS, *readable], writable)
    if platform.machine() in _MACHINES and sys.maxsize > 1 << 32:
        _block_syscalls(*_MACHINES[platform.machine()])


def limit_cpu_time(cpu_s: int, *, is_urgent: bool) -> None:
    """Limit the CPU time of this process and of each process it starts."""
    _set_rlimit(resource.RLIMIT_CPU, cpu_s)
    if not is_urgent:
        os.nice(LOWEST_NICENESS)


def lower_session_priority(*, is_urgent: bool) -> None:
    """Let other programs go first on a system with autogroups (see sched(7)). Call this before `confine`.

    There, `nice` only counts within a session, and each worker has its own. It keeps about a tenth of a busy core, so
    that it doesn't time out.
    """
    if is_urgent:
        return
    with contextlib.suppress(OSError):
        Path("/proc/self/autogroup").write_text(str(NICENESS), encoding="ascii")


def limit_file_size(size_bytes: int) -> None:
    _set_rlimit(resource.RLIMIT_FSIZE, size_bytes)


def _set_rlimit(which: int, limit: int) -> None:
    # The limit may already be lower, and macOS doesn't accept every limit.
    with contextlib.suppress(ValueError):
        resource.setrlimit(which, (limit, limit))


def _get_landlock_version() -> int:
    try:
        return _call_libc("syscall", _CREATE_RULESET, 0, 0, 1) if sys.platform == "linux" else 0
    except OSError:
        return 0


def _hide_files(readable: Iterable[str], writable: str) -> None:
    """Use Landlock to deny all file access except reading and executing `readable` and writing to `writable`.

    Missing paths are skipped. Landlock rejects the directory listing right on a regular file, so that right is only
    granted on folders.
    """
    # A bitmask of all the access rights this Landlock version can restrict.
    handled = (1 << {1: 13, 2: 14}.get(_get_landlock_version(), 15)) - 1
    ruleset = _call_libc("syscall", _CREATE_RULESET, struct.pack("=Q", handled), 8, 0)
    rules = dict.fromkeys(readable, _EXECUTE | _READ_FILE | _READ_DIR)
    rules[os.devnull] = _READ_FILE | _WRITE_FILE
    rules[writable] = _READ_FILE | _READ_DIR | _WRITE_FILE | _MAKE_FILE | _TRUNCATE
    for path, rights in rules.items():
        with contextlib.suppress(FileNotFoundError, PermissionError, NotADirectoryError):
            path_fd = os.open(path, os.O_PATH)
            allowed = rights & handled & (handled if Path(path).is_dir() else ~_READ_DIR)
            _call_libc("syscall", _ADD_RULE, ruleset, 1, struct.pack("=Qi", allowed, path_fd), 0)
            os.close(path_fd)
    _call_libc("syscall", _RESTRICT_SELF, ruleset, 0)
    os.close(ruleset)


def _block_syscalls(column: int, architecture: int) -> None:
    """Install a seccomp filter that blocks the system calls in `_BLOCKED_SYSCALLS` and allows all others.

    `column` selects this CPU's call numbers from that table, and `architecture` is its AUDIT_ARCH value. Calls made
    under any other architecture are all blocked, because the same numbers would mean different calls. In the filter's
    input, the architecture is at offset 4 and the call number at offset 0.
    """
    # Classic BPF opcodes.
    load = 0x20
    if_equal = 0x15
    if_not_below = 0x35
    ret = 0x06
    # Blocked calls fail with EPERM.
    deny = (ret, 0, 0, 0x50001)
    allow = (ret, 0, 0, 0x7FFF0000)
    program = [(load, 0, 0, 4), (if_equal, 1, 0, architecture), deny, (load, 0, 0, 0)]
    # The x32 ABI exposes the same calls under higher numbers, so block that whole range.
    program += [(if_not_below, 0, 1, 1 << 30), deny]
    for numbers in _BLOCKED_SYSCALLS.values():
        if (number := numbers[column]) is not None:
            program += [(if_equal, 0, 1, number), deny]
    code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *line) for line in [*program, allow]))
    _call_libc("prctl", _SECCOMP, _FILTER, struct.pack("HP", len(program) + 1, ctypes.addressof(code)), 0, 0)


def _call_libc(function: str, *arguments: int | bytes) -> int:
    c_args = (ctypes.c_long(arg) if isinstance(arg, int) else arg for arg in arguments)
    result = int(getattr(ctypes.CDLL(None, use_errno=True), function)(*c_args))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
