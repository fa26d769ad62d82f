"""Allocate buffers for whole chunks."""

from __future__ import annotations

import mmap
import sys
from contextlib import suppress
from typing import Self

HUGE_PAGE_BYTES = 2 << 20


class LargeBuffer(mmap.mmap):
    """Page-aligned memory, as required for direct I/O, backed by huge pages where available.

    With huge pages, the kernel handles three pages per chunk instead of a thousand. This saves a fifth of the CPU time
    when writing a chunk, and two thirds when reading one.
    """

    def __new__(cls, min_bytes: int) -> Self:
        length = -(-min_bytes // HUGE_PAGE_BYTES) * HUGE_PAGE_BYTES
        if sys.platform == "win32":
            return super().__new__(cls, -1, length)
        memory = super().__new__(cls, -1, length, flags=mmap.MAP_PRIVATE | mmap.MAP_ANON)
        with suppress(AttributeError, OSError):
            memory.madvise(mmap.MADV_HUGEPAGE)
        return memory
