"""Make systemd mount a node's disk again after it disconnects, as USB disks often do.

An /etc/fstab entry isn't enough. When the disk disappears, `umount` fails because the node has files open, so the dead
mount stays. And systemd only mounts an entry once per boot. One drop-in file fixes each problem. The files don't depend
on the release, so a rollback keeps them.
"""

from __future__ import annotations

import re
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.common.system.fstab_check import FSTAB
from cloudgrpc.host.setup import disks, fstab, machine
from cloudgrpc.host.setup.service_user import HOME

if TYPE_CHECKING:
    from collections.abc import Sequence

DROP_IN = "cloudgrpc-hotplug.conf"
DEVICE_TAGS = frozenset({"UUID", "LABEL", "PARTUUID", "PARTLABEL"})


def add_step(plan: machine.SetupPlan, folders: Sequence[Path]) -> None:
    """Plan to update the drop-in files for the disks that contain `folders`, which must cover every node.

    Call this after planning any changes to /etc/fstab, because the step reads it.
    """
    may_change = bool(plan.steps) and any(folder != disks.ROOT for folder in folders)
    if may_change or build_drop_ins(machine.read(FSTAB), folders) != read_installed():
        plan.add(tr("remount disks automatically when they reconnect"), partial(_update, folders))


def read_installed() -> dict[Path, str]:
    return {path: machine.read(path) for path in sorted(machine.UNITS.glob(f"*.d/{DROP_IN}"))}


def build_drop_ins(fstab_text: str, folders: Sequence[Path]) -> dict[Path, str]:
    """Return the text of each drop-in file, by path."""
    files = {}
    for point in sorted(disks.parse_fstab_mount_points(fstab_text)):
        # The gateway can't outlive the disk that has its database, so leave that one to the system.
        if HOME.is_relative_to(point) or not any(folder.is_relative_to(point) for folder in folders):
            continue
        device = _find_device(fstab.find_entry(fstab_text, point))
        if device is None:
            continue
        mount_unit = disks.mount_unit(point)
        files[machine.UNITS / f"{mount_unit}.d" / DROP_IN] = "[Mount]\nLazyUnmount=yes\n"
        device_file = machine.UNITS / f"{disks.escape_unit_path(device)}.device.d" / DROP_IN
        files[device_file] = files.get(device_file, "[Unit]\n") + f"Wants={mount_unit}\n"
    return files


def _find_device(entry: Sequence[str]) -> Path | None:
    """Return the stable device path of an fstab entry, or None if it has none or the admin mounts it by hand."""
    options = "".join(entry[3:4]).split(",")
    if not entry or "noauto" in options:
        return None
    source = disks.unescape(entry[0])
    tag, _, value = source.partition("=")
    if tag in DEVICE_TAGS:
        # udev escapes these characters in its symlinks.
        name = re.sub(r"[^\w#+.:=@\x80-\U0010ffff-]", lambda found: f"\\x{ord(found[0]):02x}", value)
        return Path(f"/dev/disk/by-{tag.lower()}", name)
    # A name like /dev/sdb may belong to a different disk after a reconnection.
    return Path(source) if source.startswith(("/dev/disk/", "/dev/mapper/")) else None


def _update(folders: Sequence[Path]) -> None:
    installed = read_installed()
    wanted = build_drop_ins(machine.read(FSTAB), folders)
    for path in installed.keys() - wanted.keys():
        path.unlink()
    for path, text in wanted.items() - installed.items():
        machine.write(path, text.encode())
    if wanted != installed:
        machine.run("systemctl", "daemon-reload")
