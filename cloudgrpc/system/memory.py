"""Find out how much memory this process may use.

A container or systemd service may be limited to less memory than the machine has. Linux enforces this with control
groups (cgroups). These form a tree, and a process is subject to the limit of every group above it.
"""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path


def read_usable_bytes(root: Path = Path("/")) -> int:
    """Return the machine's total memory or this process's lowest cgroup limit, whichever is smaller."""
    limits = [os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")]
    for file in _list_limit_files(root):
        # If a cgroup has no limit, the file is missing or contains "max".
        with suppress(OSError, ValueError):
            limits.append(int(file.read_bytes()))
    return min(limits)


def _list_limit_files(root: Path) -> list[Path]:
    """Return the files that may contain a memory limit for this process's cgroups and their ancestors."""
    try:
        memberships = (root / "proc/self/cgroup").read_text(encoding="utf-8").splitlines()
    except OSError:
        return []
    files = []
    for membership in memberships:
        # Each line has the form "ID:CONTROLLERS:PATH". Only cgroups v1 lists controllers.
        _, controllers, path = membership.split(":", 2)
        file_name = "memory.limit_in_bytes" if controllers else "memory.max"
        hierarchy = root / "sys/fs/cgroup" / controllers
        group = Path(path.lstrip("/"))
        files += [hierarchy / folder / file_name for folder in (group, *group.parents)]
    return files
