"""Find the disks on this machine that can host a node, and choose which to use.

Linux lists mounted file systems in /proc, and the physical devices behind each one in /sys. File systems that share a
device fail together, so they count as one disk.
"""

from __future__ import annotations

import os
import re
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.system.fstab_check import FSTAB
from cloudgrpc.config import GIB, MIB
from cloudgrpc.core.accounts.shared_quotas import FREE_SPACE_FRACTION, SYSTEM_DISK_FRACTION
from cloudgrpc.host.setup import machine
from cloudgrpc.host.setup.service_user import HOME

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

MOUNTS = Path("/proc/self/mountinfo")
SYS = Path("/sys")
ROOT = Path("/")

# Local file systems that support file ownership.
USABLE_TYPES = frozenset({"ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "bcachefs"})
# File systems that new disks often come with. A node can't keep its chunks private on these.
NON_LINUX_TYPES = frozenset({"vfat", "exfat", "ntfs", "ntfs3", "fuseblk", "hfsplus"})
MEMORY_TYPES = frozenset({"tmpfs", "ramfs", "devtmpfs"})
# Mounts under these folders belong to the system or other programs. The admin can still choose one explicitly.
RESERVED_FOLDERS = tuple(map(Path, ("/boot", "/efi", "/etc", "/opt", "/run", "/snap", "/usr", "/var")))

# A node keeps 256 MB free, so a disk with less than this could store almost nothing.
MIN_FREE_BYTES = 512 * MIB


@dataclass(frozen=True)
class MountedFileSystem:
    """A mounted file system. `number` is the device's MAJOR:MINOR, and `source` is a path like /dev/sdb1."""

    point: Path
    kind: str
    source: str
    number: str
    is_writable: bool


@dataclass(frozen=True)
class CandidateDisk:
    """A disk that can host a node. `folder` is `ROOT` for the system disk, where the node uses the data folder.

    `devices` are the underlying physical devices, such as "sdb". `has_data_folder` means that the gateway also needs
    space on this disk.
    """

    folder: Path
    devices: frozenset[str]
    free_bytes: int
    has_data_folder: bool = False

    @property
    def is_system(self) -> bool:
        return self.folder == ROOT

    @property
    def capacity_bytes(self) -> int:
        return int(self.free_bytes * (SYSTEM_DISK_FRACTION if self.has_data_folder else FREE_SPACE_FRACTION))

    @property
    def capacity_gb(self) -> str:
        """The capacity in the format that a node's service expects."""
        return f"{max(0.1, self.capacity_bytes / GIB):.1f}"


def read_mounts() -> list[MountedFileSystem]:
    return parse_mounts(MOUNTS.read_text(encoding="utf-8", errors="replace"))


def parse_mounts(text: str) -> list[MountedFileSystem]:
    """Parse /proc/self/mountinfo. If several mounts share a mount point, only the last is visible."""
    by_point = {}
    for line in text.splitlines():
        before, _, after = line.partition(" - ")
        _, _, number, _, point, options, *_ = before.split(" ")
        kind, source, shared_options = after.split(" ")[:3]
        is_writable = "ro" not in [*options.split(","), *shared_options.split(",")]
        by_point[point] = MountedFileSystem(Path(unescape(point)), kind, unescape(source), number, is_writable)
    return list(by_point.values())


def find_mount(folder: Path) -> MountedFileSystem:
    """Return the file system that contains a folder, or would if the folder existed."""
    containing = [mount for mount in read_mounts() if folder.is_relative_to(mount.point)]
    return max(containing, key=lambda mount: len(mount.point.parts))


def find_disk(folder: Path, home: Path = HOME) -> CandidateDisk:
    """Return the disk that a folder is on. `ROOT` means the disk of `home`, which contains the data folder."""
    mount = find_mount(home if folder == ROOT else folder)
    free_bytes = shutil.disk_usage(mount.point).free
    return CandidateDisk(
        folder, find_physical_devices(mount), free_bytes, has_data_folder=mount.number == find_mount(home).number
    )


def list_candidate_mounts() -> list[MountedFileSystem]:
    """Return the local file systems that might be intended for storage, excluding the data folder's."""
    system = find_mount(HOME)
    local = [mount for mount in read_mounts() if mount.kind in USABLE_TYPES | NON_LINUX_TYPES]
    others = [mount for mount in local if mount.point not in {ROOT, system.point} and mount.number != system.number]
    return [mount for mount in others if not any(map(mount.point.is_relative_to, RESERVED_FOLDERS))]


def is_on_system_disk(mount: MountedFileSystem) -> bool:
    """Return whether a file system shares a physical disk with the system, as /home often does."""
    return not find_physical_devices(mount).isdisjoint(find_physical_devices(find_mount(ROOT)))


def find_physical_devices(mount: MountedFileSystem, sys: Path = SYS) -> frozenset[str]:
    """Return a file system's underlying physical devices, or a unique placeholder if it has none."""
    if mount.kind == "zfs":
        return frozenset({f"pool {mount.source.partition('/')[0]}"})
    # Btrfs reports a synthetic device number, so use the device name instead. It may also span several devices.
    name = Path(os.path.realpath(mount.source)).name
    members = [member for entry in sys.glob(f"fs/btrfs/*/devices/{name or '-'}") for member in entry.parent.iterdir()]
    blocks = [block for block in (sys / "dev/block" / mount.number, *members) if block.exists()]
    return frozenset(device for block in blocks for device in _find_underlying_devices(block)) or frozenset(
        {mount.number}
    )


def _find_underlying_devices(block: Path) -> list[str]:
    """Resolve a partition to its disk, and an LVM, encrypted or RAID device to its underlying disks."""
    block = block.resolve()
    if (block / "partition").exists():
        return _find_underlying_devices(block.parent)
    return [device for part in block.glob("slaves/*") for device in _find_underlying_devices(part)] or [block.name]


def list_unmounted_devices() -> list[str]:
    """Return the physical disks that aren't mounted or otherwise in use."""
    used = {device for mount in read_mounts() for device in find_physical_devices(mount)}
    physical = [block for block in SYS.glob("block/*") if (block / "device").exists()]
    # Skip empty card readers (size 0) and CD drives (such as sr0).
    present = [block for block in physical if machine.read(block / "size").strip() != "0" and block.name[:2] != "sr"]
    has_pool = any(mount.kind == "zfs" for mount in read_mounts())
    return [] if has_pool else sorted(block.name for block in present if block.name not in used)


def pick_independent(disks: Iterable[CandidateDisk], taken: Iterable[CandidateDisk] = ()) -> list[CandidateDisk]:
    """Return the largest file system on each physical disk that isn't `taken`, largest first."""
    used = {device for disk in taken for device in disk.devices}
    chosen = []
    for disk in sorted(disks, key=lambda disk: (-disk.capacity_bytes, disk.folder)):
        if disk.free_bytes >= MIN_FREE_BYTES and used.isdisjoint(disk.devices):
            chosen.append(disk)
            used |= disk.devices
    return chosen


def propose(disks: Sequence[CandidateDisk], taken: Sequence[CandidateDisk] = ()) -> list[CandidateDisk]:
    """Return which of these separate disks should get a node. The disks in `taken` already have one.

    The system disk only gets a node if it's needed for a second copy and has at least half the capacity of the other
    disk. This keeps nodes off a Raspberry Pi's memory card.
    """
    others = [disk for disk in disks if not disk.is_system]
    if len(others) + len(taken) >= 2:
        return others
    needed_bytes = sum(disk.capacity_bytes for disk in (*others, *taken)) / 2
    return [disk for disk in disks if not disk.is_system or disk.capacity_bytes >= needed_bytes]


def parse_fstab_mount_points(fstab: str) -> set[Path]:
    """Return the mount points listed in the given /etc/fstab text."""
    rows = [line.split() for line in fstab.splitlines() if not line.lstrip().startswith("#")]
    return {Path(unescape(row[1])) for row in rows if len(row) > 1 and row[1].startswith("/")}


def find_missing_mount(folder: Path) -> Path | None:
    """Return the mount point above a folder that's listed in /etc/fstab but isn't mounted, if any."""
    absent = parse_fstab_mount_points(machine.read(FSTAB)) - {mount.point for mount in read_mounts()}
    return next((point for point in absent if folder.is_relative_to(point)), None)


def is_mounted_at_boot(mount: MountedFileSystem) -> bool:
    """Return whether this file system will be mounted again after a reboot."""
    has_unit = (machine.UNITS / mount_unit(mount.point)).exists()
    return (
        mount.point == ROOT
        or mount.kind == "zfs"
        or has_unit
        or mount.point in parse_fstab_mount_points(machine.read(FSTAB))
    )


def mount_unit(point: Path) -> str:
    return f"{escape_unit_path(point)}.mount"


def escape_unit_path(path: Path) -> str:
    """Escape a path for a systemd unit name, like `systemd-escape --path`."""
    escaped = re.sub(rb"[^\w/.:]", lambda found: b"\\x%02x" % found[0][0], os.fsencode(path).strip(b"/"))
    return escaped.decode().replace("/", "-")


def unescape(text: str) -> str:
    """Decode the octal escapes that /proc and /etc/fstab use for spaces."""
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), text)
