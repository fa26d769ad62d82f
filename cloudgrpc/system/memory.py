"""Find out how much memory this process may use.

A container or a systemd service may get less than the machine has. Linux enforces that through control groups
(cgroups), which form a tree, and the limit of every group above the process applies to it.
"""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path


def usable_bytes(root: Path = Path("/")) -> int:
    """Return the machine's memory, or the lowest limit of the control groups that contain this process."""
    limits = [os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")]
    for file in _limit_files(root):
        # A group without a limit has no such file, or the word "max" in it.
        with suppress(OSError, ValueError):
            limits.append(int(file.read_bytes()))
    return min(limits)


def _limit_files(root: Path) -> list[Path]:
    """Return the files that may hold a memory limit, for the groups of this process and for all groups above them."""
    try:
        memberships = (root / "proc/self/cgroup").read_text(encoding="utf-8").splitlines()
    except OSError:
        return []
    files = []
    for membership in memberships:
        # A line is "ID:CONTROLLERS:PATH". Only version 1 of cgroups names controllers.
        _, controllers, path = membership.split(":", 2)
        file_name = "memory.limit_in_bytes" if controllers else "memory.max"
        hierarchy = root / "sys/fs/cgroup" / controllers
        group = Path(path.lstrip("/"))
        files += [hierarchy / folder / file_name for folder in (group, *group.parents)]
    return files
