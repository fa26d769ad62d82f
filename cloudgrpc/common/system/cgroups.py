"""Find this process's control groups (cgroups), with which Linux limits a container or a systemd service.

They form a tree, and a process is subject to the limits of every group above it.
"""

from __future__ import annotations

from pathlib import Path


def list_folders(root: Path) -> list[tuple[Path, bool]]:
    """Return the folders of this process's cgroups and their ancestors, and whether each uses cgroups v1."""
    try:
        memberships = (root / "proc/self/cgroup").read_text(encoding="utf-8").splitlines()
    except OSError:
        return []
    folders = []
    for membership in memberships:
        # Each line has the form "ID:CONTROLLERS:PATH". Only cgroups v1 lists controllers.
        _, controllers, path = membership.split(":", 2)
        hierarchy = root / "sys/fs/cgroup" / controllers
        group = Path(path.lstrip("/"))
        folders += [(hierarchy / folder, bool(controllers)) for folder in (group, *group.parents)]
    return folders
