"""Find out what a local disk can store. FAT and exFAT have no modes or symlinks, and round modification times."""

from __future__ import annotations

import os
import stat
import sys
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cloudgrpc.common.system import files

FAT_TYPES = {"vfat", "msdos", "exfat"}
# For these file system types, it depends on the driver and the mount options. "" is an unknown type.
VARYING_TYPES = {"", "fuseblk", "ntfs", "ntfs3", "cifs", "smb3", "9p", "drvfs"}

# The precision of modification times on FAT, on HFS+ and SFTP, on exFAT, and on NTFS and SMB.
TIME_STEPS_NS = (2_000_000_000, 1_000_000_000, 10_000_000, 100)

# Device numbers are reused when disks are swapped, so a result is only trusted for this long.
CACHE_S = 10.0


@dataclass(frozen=True)
class DiskFeatures:
    has_modes: bool
    has_links: bool


NATIVE = DiskFeatures(files.HAS_MODES, files.HAS_LINKS)
LIKE_FAT = DiskFeatures(has_modes=False, has_links=False)

# The expiry time and the features, by device number.
_cache: dict[int, tuple[float, DiskFeatures]] = {}


def get_features(path: Path, state: os.stat_result) -> DiskFeatures:
    """Return the features of the disk that stores `path`. `state` is the path's stat result."""
    if sys.platform == "win32" or _has_exact_times(state):
        return NATIVE
    expires_s, features = _cache.get(state.st_dev, (0.0, NATIVE))
    if time.monotonic() >= expires_s:
        features = _detect(path if stat.S_ISDIR(state.st_mode) else path.parent, state.st_dev)
        _cache[state.st_dev] = time.monotonic() + CACHE_S, features
    return features


def get_folder_features(folder: Path) -> DiskFeatures:
    """Return the features of the disk that stores a folder, or that would if the folder existed."""
    existing = find_existing(folder)
    with suppress(OSError):
        return get_features(existing, existing.stat())
    return NATIVE


def get_time_step_ns(state: os.stat_result) -> int:
    """Return by how much the disk may have rounded a file's modification time, or 1 if it's exact."""
    if _has_exact_times(state):
        return 1
    return next((step_ns for step_ns in TIME_STEPS_NS if not state.st_mtime_ns % step_ns), 1)


def find_existing(path: Path) -> Path:
    """Return `path`, or else its nearest ancestor that exists."""
    return next((candidate for candidate in (path, *path.parents) if os.path.exists(candidate)), path)  # noqa: PTH110 - Path raises without permission


def _has_exact_times(state: os.stat_result) -> bool:
    """Return whether the change time, which no program can set, is finer than FAT and NTFS can store."""
    return bool(state.st_ctime_ns % TIME_STEPS_NS[-1])


def _detect(folder: Path, device: int) -> DiskFeatures:
    kind = _read_file_system_type(device)
    if kind in FAT_TYPES:
        return LIKE_FAT
    if kind not in VARYING_TYPES:
        return NATIVE
    try:
        return _probe(folder)
    except OSError:
        return LIKE_FAT if kind else NATIVE


def _read_file_system_type(device: int) -> str:
    """Return the type that Linux reports for a device, or "" if it's unknown."""
    if sys.platform == "linux":
        number = f"{os.major(device)}:{os.minor(device)}"
        with suppress(OSError):
            for line in Path("/proc/self/mountinfo").read_text("utf-8", errors="replace").splitlines():
                if line.split()[2] == number:
                    return line.partition(" - ")[2].split()[0]
            # A Btrfs subvolume has a device number of its own.
            return "unlisted"
    return ""


def _probe(folder: Path) -> DiskFeatures:
    """Try a mode and a symlink in a folder, and restore its modification time. Raises: OSError if it's read-only."""
    before = folder.stat()
    # Uploads skip files with names like this.
    probe = folder / f".mode.{os.urandom(4).hex()}.part"
    has_modes = has_links = False
    probe.touch(0o600, exist_ok=False)
    try:
        with suppress(OSError):
            # No mount option would give every file this mode.
            probe.chmod(0o614)
            has_modes = stat.S_IMODE(probe.stat().st_mode) == 0o614
        probe.unlink()
        with suppress(OSError):
            probe.symlink_to("probe")
            has_links = True
    finally:
        probe.unlink(missing_ok=True)
        with suppress(OSError):
            os.utime(folder, ns=(before.st_atime_ns, before.st_mtime_ns))
    return DiskFeatures(has_modes, has_links)
