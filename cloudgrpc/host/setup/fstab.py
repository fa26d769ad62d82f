"""Manage the /etc/fstab entries that mount the data disks and the export disk at boot."""

from __future__ import annotations

import os
import re
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.base.old_formats import fstab_lines
from cloudgrpc.common.language import tr
from cloudgrpc.common.system.fstab_check import FSTAB
from cloudgrpc.host.setup import disks, machine

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from cloudgrpc.host.setup.disks import MountedFileSystem

# Let the machine boot without the disk, and mount the disk whenever it appears.
OPTIONS = "defaults,nofail,x-systemd.device-timeout=0"
# exFAT and NTFS have no owners or permissions, so this denies access to everyone except the `uid=` user.
PRIVATE_UMASK = "umask=077"


def plan_mount(plan: machine.SetupPlan, mount: MountedFileSystem, owner: tuple[int, int] | None = None) -> bool:
    """Plan to mount this disk at boot, replacing any other disk at its mount point.

    Return whether the disk will be mounted at boot. For exFAT or NTFS, `owner` is the user and group that may access
    the disk.
    """
    text = fstab_lines.repair(machine.read(FSTAB))
    is_listed = mount.point in disks.parse_fstab_mount_points(text)
    if mount.point == disks.ROOT or (not is_listed and disks.is_mounted_at_boot(mount)):
        return True
    uuid = _read_uuid(mount)
    if not uuid:
        return is_listed
    if not is_listed or _is_other_disk(_find_source(text, mount.point), mount, uuid):
        line = format_line(mount, uuid, owner)
        description = tr("add to {fstab}: {line}", fstab=FSTAB, line=line)
        plan.add(description, partial(_edit, partial(with_line, new_line=line)))
        plan.announce(tr("mount {folder} automatically at boot", folder=mount.point))
    return True


def plan_changed_uuid(plan: machine.SetupPlan, mount: MountedFileSystem) -> None:
    """Call `plan_mount`, but only if the disk's entry uses a UUID, which changes when the disk is cloned."""
    if _find_source(machine.read(FSTAB), mount.point).startswith("UUID="):
        plan_mount(plan, mount)


def plan_repair(plan: machine.SetupPlan) -> None:
    """Plan to repair any of our entries that would prevent booting."""
    text = machine.read(FSTAB)
    repaired = fstab_lines.repair(text)
    if repaired != text:
        description = tr("repair a line in {fstab} that would prevent this machine from booting", fstab=FSTAB)
        new_lines = [line for line in repaired.splitlines() if line not in text.splitlines()]
        plan.add("\n    ".join([description, *new_lines]), partial(_edit, fstab_lines.repair))
        plan.announce(description, tr("A line in {fstab} was repaired.", fstab=FSTAB))


def plan_owner(plan: machine.SetupPlan, point: Path, owner: tuple[int, int]) -> None:
    """Plan to give `owner` access to an exFAT or NTFS disk, if our entry currently assigns it to root."""
    text = fstab_lines.repair(machine.read(FSTAB))
    change = partial(with_owner, point=point, owner=owner)
    if change(text) != text:
        plan.add(tr("set the owner of {folder} in {fstab}", folder=point, fstab=FSTAB), partial(_edit, change))


def format_line(mount: MountedFileSystem, uuid: str, owner: tuple[int, int] | None = None) -> str:
    point = _escape(mount.point)
    if mount.kind not in disks.NON_LINUX_TYPES:
        return f"UUID={uuid} {point} {mount.kind} {OPTIONS} 0 2"
    # Use "auto", because "fuseblk" isn't a driver name.
    line = f"UUID={uuid} {point} auto {OPTIONS},{PRIVATE_UMASK} 0 0"
    return with_owner(line, mount.point, owner) if owner else line


def with_owner(text: str, point: Path, owner: tuple[int, int]) -> str:
    user_id, group_id = owner
    entry = f" {_escape(point)} auto {OPTIONS},{PRIVATE_UMASK}"
    return text.replace(f"{entry} ", f"{entry},uid={user_id},gid={group_id} ")


def with_line(text: str, new_line: str) -> str:
    """Return the text with `new_line` added, unless the disk already has an entry for that mount point.

    If a different disk has an entry for the mount point, it's commented out.
    """
    new_source, new_point, *_ = new_line.split()
    lines = text.splitlines()
    for index, line in enumerate(lines):
        row = line.replace('"', "").split()
        if _is_entry_for(row, new_point):
            if row[0] == new_source:
                return text
            lines[index] = f"# {line}\n{new_line}"
            return _join_lines(lines)
    return _join_lines([*lines, new_line])


def _read_uuid(mount: MountedFileSystem) -> str:
    """Return the UUID of a plain disk or partition, or "" for devices that need more than an fstab entry."""
    if not re.fullmatch(r"/dev/(sd|vd|xvd|nvme|mmcblk)\w+", mount.source):
        return ""
    # Probe the disk directly, because udev's database may still have the UUID from before it was formatted.
    uuid = machine.try_run("blkid", "--probe", "--match-tag=UUID", "--output=value", mount.source).stdout.strip()
    return uuid if re.fullmatch(r"[\w-]+", uuid) else ""


def find_entry(text: str, point: Path) -> list[str]:
    """Return the fields of a mount point's entry, or [] if it has none."""
    rows = (line.replace('"', "").split() for line in text.splitlines())
    return next((row for row in rows if _is_entry_for(row, _escape(point))), [])


def _find_source(text: str, point: Path) -> str:
    return next(iter(find_entry(text, point)), "")


def _is_other_disk(source: str, mount: MountedFileSystem, uuid: str) -> bool:
    """Return whether an entry's source is a different disk from the mounted one. False for a bind mount."""
    if source.startswith("UUID="):
        return source != f"UUID={uuid}"
    if not re.match(r"[A-Z]+=|/dev/", source):
        return False
    device = machine.try_run("findfs", disks.unescape(source)).stdout.strip()
    return os.path.realpath(device) != mount.source


def _is_entry_for(row: list[str], escaped_point: str) -> bool:
    return len(row) > 1 and not row[0].startswith("#") and row[1].rstrip("/") == escaped_point


def _escape(point: Path | str) -> str:
    return re.sub(r"[ \t\n\\]", lambda found: f"\\{ord(found[0]):03o}", str(point))


def _join_lines(lines: list[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def _edit(change: Callable[[str], str]) -> None:
    machine.write(FSTAB, change(machine.read(FSTAB)).encode())
    machine.run("systemctl", "daemon-reload")
