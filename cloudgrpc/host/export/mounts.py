"""Reject a target whose disk isn't mounted, because the unencrypted copy would fill the system disk instead.

Some disks are listed in /etc/fstab. To cover disks that are mounted manually, each export remembers its mount point.
"""

from __future__ import annotations

import json
import os
from contextlib import suppress
from pathlib import Path

from cloudgrpc.common.language import tr
from cloudgrpc.common.system.files import config_folder
from cloudgrpc.common.trust import private_files
from cloudgrpc.errors import ExportFailed, LocalFile
from cloudgrpc.host.setup import disks

MOUNT_POINTS_FILE = "export-disks.json"

# Disks and network shares of these types will be read by Windows, even though Linux may allow more file names on them.
WINDOWS_TYPES = disks.NON_LINUX_TYPES | {"cifs", "smb3"}


def check_mounted(folder: Path) -> None:
    """Raise ExportFailed if the folder's disk isn't mounted or its parent folder doesn't exist."""
    unmounted = [point for point in _load_mount_points() if folder.is_relative_to(point) and not os.path.ismount(point)]
    expected = disks.find_missing_mount(folder) if disks.MOUNTS.exists() else None
    if point := next(iter(unmounted), expected):
        raise ExportFailed(
            reason=tr("no disk is mounted at {mount_point}; mount it, or choose a different folder", mount_point=point)
        )
    if not folder.parent.is_dir():
        raise ExportFailed(
            reason=tr("{folder} doesn't exist; mount its disk, or create the folder", folder=folder.parent)
        )


def remember(folder: Path) -> None:
    """Record the folder's mount point, if the user has a writable home directory."""
    point = next(path for path in (folder, *folder.parents) if os.path.ismount(path))
    points = _load_mount_points()
    if point != Path(folder.anchor) and str(point) not in points:
        with suppress(OSError, LocalFile):
            config_folder().mkdir(mode=0o700, parents=True, exist_ok=True)
            private_files.write(config_folder() / MOUNT_POINTS_FILE, json.dumps([*points, str(point)]).encode())


def describe_disk(folder: Path) -> list[str]:
    """Return a line describing which disk the folder is on, if the system provides that information."""
    if not disks.MOUNTS.exists():
        return []
    if is_on_system_disk(folder):
        return [tr("Warning: {folder} is on the system disk. To use another disk, mount it first.", folder=folder)]
    mount = disks.find_mount(folder)
    return [
        tr("The export will be saved to disk {device}, mounted at {folder}.", device=mount.source, folder=mount.point)
    ]


def is_on_system_disk(folder: Path) -> bool:
    return disks.MOUNTS.exists() and disks.is_on_system_disk(disks.find_mount(folder))


def is_for_windows(folder: Path) -> bool:
    return disks.MOUNTS.exists() and disks.find_mount(folder).kind in WINDOWS_TYPES


def _load_mount_points() -> list[str]:
    try:
        return [str(point) for point in json.loads((config_folder() / MOUNT_POINTS_FILE).read_bytes())]
    except OSError, ValueError, TypeError:
        return []
