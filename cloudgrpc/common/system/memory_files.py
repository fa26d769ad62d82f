"""Create anonymous files in memory, on Linux."""

from __future__ import annotations

import ctypes
import os
import sys

IS_SUPPORTED = sys.platform == "linux"

MFD_CLOEXEC = 1


def create(name: str) -> int:
    """Return the descriptor of a new, empty file. `name` only appears in /proc. Raises: OSError."""
    # A Python that was built for old systems, such as conda-forge's, has no `os.memfd_create`.
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(name.encode(), MFD_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor
