"""Wrappers for Windows API calls that Python lacks, for use within this package only. These functions raise OSError."""

from __future__ import annotations

import ctypes
import errno
import functools
import os
import sys
import time
from contextlib import contextmanager, suppress
from ctypes import wintypes
from typing import TYPE_CHECKING

if sys.platform != "win32":
    raise ImportError("this module is only available on Windows")

import msvcrt

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

# Constants from winnt.h, winbase.h and winerror.h.
READ = 0x8000_0000
WRITE = 0x4000_0000
DELETE = 0x1_0000
READ_ATTRIBUTES = 0x80
SHARE_READ = 1
SHARE_WRITE = 2
SHARE_DELETE = 4
SHARE_ALL = SHARE_READ | SHARE_WRITE | SHARE_DELETE
CREATE_NEW = 1
OPEN_EXISTING = 3
OPEN_ALWAYS = 4
ALLOW_FOLDERS = 0x200_0000
NO_FOLLOW = 0x20_0000
SHARING_VIOLATION = 32
LOCK_VIOLATION = 33
END_OF_FILE = 38

# ENABLE_VIRTUAL_TERMINAL_PROCESSING in the Windows API.
ESCAPE_SEQUENCES = 4

TICK_NS = 100

# The number of ticks between the Windows epoch (1601) and the Unix epoch (1970).
EPOCH_TICKS = 116_444_736_000_000_000

# Delays between rename attempts. Virus scanners and the search indexer briefly open new files.
RENAME_RETRY_DELAYS_S = (0.01, 0.03, 0.1, 0.3)

_kernel = ctypes.WinDLL("kernel32", use_last_error=True)
_kernel.CreateFileW.restype = wintypes.HANDLE


class _Overlapped(ctypes.Structure):
    _fields_ = (("internal", ctypes.c_void_p * 2), ("offset", ctypes.c_uint64), ("event", wintypes.HANDLE))


class _BasicInfo(ctypes.Structure):
    _fields_ = (("other_times", ctypes.c_int64 * 3), ("changed", ctypes.c_int64), ("attributes", wintypes.DWORD))


def open_file(path: str | Path, access: int, share: int, creation: int = OPEN_EXISTING, flags: int = 0) -> int:
    """Return a binary-mode descriptor. Unlike `os.open`, this can let others rename or delete the file."""
    if "\0" in (name := os.fspath(path)):
        raise ValueError("embedded null character")
    handle = _kernel.CreateFileW(name, wintypes.DWORD(access), share, None, creation, flags, None)
    if handle == wintypes.HANDLE(-1).value:
        raise _build_last_error(name)
    return msvcrt.open_osfhandle(handle, os.O_NOINHERIT)


def read_at(descriptor: int, buffer: memoryview, offset: int) -> int:
    count = wintypes.DWORD()
    memory = (ctypes.c_char * len(buffer)).from_buffer(buffer)
    overlapped = ctypes.byref(_Overlapped(offset=offset))
    is_read = _kernel.ReadFile(_handle(descriptor), memory, len(buffer), ctypes.byref(count), overlapped)
    if not is_read and ctypes.get_last_error() != END_OF_FILE:
        raise _build_last_error()
    return count.value


def set_time(what: Path | int, modified_ns: int) -> None:
    ticks = ctypes.c_int64(modified_ns // TICK_NS + EPOCH_TICKS)
    if not isinstance(what, int):
        os.utime(what, ns=(what.stat().st_atime_ns, modified_ns))
    elif not _kernel.SetFileTime(_handle(what), None, None, ctypes.byref(ticks)):
        raise _build_last_error()


def get_changed_ns(path: Path) -> int:
    info = _BasicInfo()
    with _open_temporarily(path, READ_ATTRIBUTES) as descriptor:
        if not _kernel.GetFileInformationByHandleEx(_handle(descriptor), 0, ctypes.byref(info), ctypes.sizeof(info)):
            raise _build_last_error(os.fspath(path))
    return int(info.changed - EPOCH_TICKS) * TICK_NS


def replace(source: str | Path, target: Path) -> None:
    """Rename a file over another, retrying briefly while a virus scanner or the search indexer has it open."""
    for pause_s in (*RENAME_RETRY_DELAYS_S, 0):
        try:
            os.replace(source, target)  # noqa: PTH105 - may be text
        except PermissionError:
            if not pause_s:
                # Windows reports "access is denied" if the target is open. Opening it ourselves raises the real error.
                with suppress(FileNotFoundError), _open_temporarily(target, DELETE, share=0):
                    pass
                raise
            time.sleep(pause_s)
        else:
            return


def is_short_name(path: Path) -> bool:
    """Return whether the name is a short name, such as PROGRA~1, for a file or folder with a different name."""
    if "~" not in path.name:
        return False
    long_path = ctypes.create_unicode_buffer(1 << 15)
    is_found = _kernel.GetLongPathNameW(os.fspath(path), long_path, len(long_path))
    return bool(is_found) and os.path.basename(long_path.value).upper() != path.name.upper()  # noqa: PTH119 - text


@functools.cache
def has_long_paths() -> bool:
    # This function was added in Windows 10 version 1607.
    is_enabled = getattr(ctypes.WinDLL("ntdll"), "RtlAreLongPathsEnabled", None)
    return is_enabled is not None and bool(is_enabled() & 0xFF)


def is_console(descriptor: int) -> bool:
    """Return whether this is a console. `os.isatty` is also true for NUL."""
    return bool(_kernel.GetConsoleMode(_handle(descriptor), ctypes.byref(wintypes.DWORD())))


def allow_escape_sequences(descriptor: int) -> None:
    mode = wintypes.DWORD()
    if _kernel.GetConsoleMode(_handle(descriptor), ctypes.byref(mode)):
        _kernel.SetConsoleMode(_handle(descriptor), mode.value | ESCAPE_SEQUENCES)


@contextmanager
def _open_temporarily(path: Path, access: int, share: int = SHARE_ALL) -> Iterator[int]:
    descriptor = open_file(path, access, share, flags=ALLOW_FOLDERS | NO_FOLLOW)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _handle(descriptor: int) -> wintypes.HANDLE:
    return wintypes.HANDLE(msvcrt.get_osfhandle(descriptor))


def _build_last_error(name: str | None = None) -> OSError:
    code = ctypes.get_last_error()
    # Python replaces the errno with the one that corresponds to the Windows error code.
    return OSError(errno.EIO, ctypes.FormatError(code).rstrip("."), name, code)
