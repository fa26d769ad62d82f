"""Stop a node from starting on the system disk when its own disk isn't mounted.

Otherwise it would register with an empty folder, its copies would be treated as lost, and repair would fill up the
system disk. To detect this, the node's mount point is recorded in a file on a different disk.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import logging
import os
from pathlib import Path

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.durable_io import DiskOperations, NewFile, write_durably

log = logging.getLogger(__name__)

RETRY_S = 1.0
REMINDER_INTERVAL_S = 600.0


def remember(folder: Path) -> None:
    """Record the mount point of a node's folder, now that the folder is in use."""
    mount_point = _find_mount_point(folder)
    paths = _record_paths(folder)
    # The record must be on a different disk from the folder, or it would disappear along with that disk. A folder on
    # the system disk doesn't need a record.
    record = next((candidate for candidate in paths if _find_mount_point(candidate.parent) != mount_point), None)
    for path in paths:
        if path != record or mount_point == Path("/"):
            with contextlib.suppress(OSError):
                path.unlink()
    if record is None or mount_point == Path("/") or _read_record(record) == mount_point:
        return
    temp_path = record.with_name(f"{record.name}.new")
    try:
        record.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        temp_path.unlink(missing_ok=True)
        write_durably(DiskOperations(), NewFile(temp_path, record, [os.fsencode(mount_point)]))
    except OSError as error:
        log.warning(
            "this node won't be able to detect when %s isn't mounted: can't write %s: %s", mount_point, record, error
        )


def forget(folder: Path) -> None:
    """Delete the record of a node's mount point, because the admin has accepted a different disk."""
    for path in _record_paths(folder):
        with contextlib.suppress(OSError):
            path.unlink()


async def wait_mounted(folder: Path) -> None:
    """Wait until the folder's disk (or a replacement) is mounted, or the admin deletes the record."""
    warned_at = None
    while missing := _find_missing_mount(folder):
        if warned_at is None or clock.monotonic() - warned_at >= REMINDER_INTERVAL_S:
            warned_at = clock.monotonic()
            log.warning(
                "waiting for the disk that stores %s: nothing is mounted at %s. Mount that disk or a new one there. "
                "To use the system disk instead and lose this node's copies, delete %s",
                folder,
                *missing,
            )
        await asyncio.sleep(RETRY_S)


def find_unmounted(data_folder: Path) -> dict[Path, Path]:
    """Return the mount points that this data folder's nodes would wait for, mapped to their record files."""
    directories = [record.parent for record in _record_paths(data_folder / "node_storage_")]
    names = {
        record.name.replace("disk", "storage", 1)
        for directory in directories
        for record in directory.glob("node_disk_*")
    }
    # Also try each name without its digest suffix.
    names |= {name.rpartition("_")[0] for name in names}
    return dict(filter(None, (_find_missing_mount(data_folder / name) for name in sorted(names))))


def _find_missing_mount(folder: Path) -> tuple[Path, Path] | None:
    """Return the missing mount point and its record, if the folder would start empty on a parent file system."""
    if os.path.exists(folder / "identity.json"):  # noqa: PTH110 - Path.exists raises on a failing disk
        return None
    for record in _record_paths(folder):
        mount_point = _read_record(record)
        if mount_point and _find_mount_point(folder) in mount_point.parents:
            return mount_point, record
    return None


def _record_paths(folder: Path) -> list[Path]:
    """Return the possible record paths.

    The first is next to the folder. The second is in the user's home, for when the first is on the same disk as the
    folder.
    """
    home = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")  # noqa: PTH111 - never raises
    digest = hashlib.sha256(os.fsencode(folder.absolute())).hexdigest()[:8]
    name = folder.name.replace("storage", "disk", 1)
    return [folder.with_name(name), Path(home, "cloudgrpc", f"{name}_{digest}")]


def _read_record(record: Path) -> Path | None:
    try:
        return Path(os.fsdecode(record.read_bytes()))
    except OSError:
        return None


def _find_mount_point(path: Path) -> Path:
    real = Path(os.path.realpath(path))
    return next(
        candidate for candidate in (real, *real.parents) if os.path.ismount(candidate) or candidate == candidate.parent
    )
