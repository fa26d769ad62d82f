"""Find out how much memory this process may use, which a container or systemd service may limit."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from cloudgrpc.common.system.cgroups import list_folders


def read_usable_bytes(root: Path = Path("/")) -> int:
    """Return the machine's total memory or this process's lowest cgroup limit, whichever is smaller."""
    limits = [os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")]
    for folder, is_v1 in list_folders(root):
        # If a cgroup has no limit, the file is missing or contains "max".
        with suppress(OSError, ValueError):
            limits.append(int((folder / ("memory.limit_in_bytes" if is_v1 else "memory.max")).read_bytes()))
    return min(limits)
