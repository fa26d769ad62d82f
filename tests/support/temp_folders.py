"""Choose where the tests keep their files. Clusters create and flush thousands, which costs far less in memory."""

from __future__ import annotations

import os
import tempfile
from contextlib import suppress

import psutil

MEMORY, DISK = "/dev/shm", "/var/tmp"  # some systems keep /tmp in memory, too
MIN_BYTES = 6 << 30


def prefer_memory() -> None:
    """Move the temporary folder of this process and its children, unless TMPDIR names one or memory is short."""
    with suppress(FileNotFoundError):
        state = os.statvfs(MEMORY)
        free_bytes = min(state.f_bavail * state.f_frsize, psutil.virtual_memory().available)
        if free_bytes >= MIN_BYTES and not state.f_flag & (os.ST_NOEXEC | os.ST_RDONLY):
            os.environ.setdefault("TMPDIR", MEMORY)
            tempfile.tempdir = None
