"""Test the drop-in files that remount a disk. `test_usb_disks.py` tests them under a real kernel."""

import subprocess
from pathlib import Path

import pytest

from cloudgrpc.host.setup import hotplug
from support.processes.installed_programs import installed

STORE = Path("/mnt/usb-1/node_storage_local1")


@pytest.mark.parametrize(
    ("source", "device"),
    [
        ("UUID=12-ab", "/dev/disk/by-uuid/12-ab"),
        ('PARTUUID="12-01"', "/dev/disk/by-partuuid/12-01"),
        (r"LABEL=Données\0402", r"/dev/disk/by-label/Données\x202"),
        ("/dev/disk/by-id/usb-WD_0:0", "/dev/disk/by-id/usb-WD_0:0"),
    ],
)
def test_hotplug_makes_device_want_its_mount(source, device):
    unit = subprocess.check_output([installed("systemd-escape"), "--path", device], text=True).strip()
    files = hotplug.build_drop_ins(f"# UUID=old /mnt/usb-1 ext4\n{source} /mnt/usb-1/ ext4 nofail 0 2", [STORE])
    assert {path.parent.name: text for path, text in files.items()} == {
        f"{unit}.device.d": "[Unit]\nWants=mnt-usb\\x2d1.mount\n",
        "mnt-usb\\x2d1.mount.d": "[Mount]\nLazyUnmount=yes\n",
    }


@pytest.mark.parametrize(
    "entry",
    [
        "UUID=1 / ext4 defaults",
        "UUID=1 /var ext4 defaults",
        "UUID=1 /mnt/films ext4 nofail",
        "UUID=1 /mnt/usb-1 ext4 nofail,noauto",
        "/dev/sdb /mnt/usb-1 ext4 nofail",
        "nas:/share /mnt/usb-1 nfs",
    ],
)
def test_hotplug_leaves_other_mounts_alone(entry):
    assert not hotplug.build_drop_ins(entry, [STORE, Path("/var/disk/node_storage_local2")])
