"""Find out how many cores this process may use, which a container or systemd service may limit."""

from __future__ import annotations

import math
import os
import sys
from contextlib import suppress
from pathlib import Path

from cloudgrpc.common.system.cgroups import list_folders


def count_usable(root: Path = Path("/")) -> int:
    """Return the number of cores that this process can run on, or its lowest cgroup quota if that is smaller."""
    limits = [len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1]
    for folder, is_v1 in list_folders(root):
        names = ("cpu.cfs_quota_us", "cpu.cfs_period_us") if is_v1 else ("cpu.max",)
        # Without a quota, the files are missing, or start with "max" or -1.
        with suppress(OSError, ValueError):
            quota_us, period_us = map(int, b" ".join((folder / name).read_bytes() for name in names).split())
            if quota_us > 0:
                limits.append(math.ceil(quota_us / period_us))
    return min(limits)
