"""Test which disks `setup` detects and proposes, and how a node's systemd unit handles its disk."""

from __future__ import annotations

from pathlib import Path

import pytest

from cloudgrpc.config import GIB
from cloudgrpc.host.setup import disks, node
from cloudgrpc.host.setup.disks import CandidateDisk, MountedFileSystem
from cloudgrpc.host.setup.proxy import without_welcome_page
from cloudgrpc.host.setup.service_user import HOME

pytestmark = pytest.mark.quick

MOUNTS = r"""32 2 8:2 / / rw,relatime shared:1 - ext4 /dev/sda2 rw
40 32 8:17 / /mnt/my\040disk rw shared:2 - ext4 /dev/sdb1 ro,errors=remount-ro
41 32 0:50 / /mnt/usb rw - autofs systemd-1 rw
42 41 8:33 / /mnt/usb rw - xfs /dev/sdc1 rw
"""


def disk(folder, devices, free_gb):
    return CandidateDisk(Path(folder), frozenset(devices.split()), int(free_gb * GIB), has_data_folder=folder == "/")


def test_parse_mounts_returns_visible_mounts_and_detects_read_only_disk():
    mounts = [(str(mount.point), mount.kind, mount.is_writable) for mount in disks.parse_mounts(MOUNTS)]
    assert mounts == [("/", "ext4", True), ("/mnt/my disk", "ext4", False), ("/mnt/usb", "xfs", True)]


@pytest.fixture
def sysfs(tmp_path):
    """A fake /sys with two disks, plus an encrypted RAID volume and a Btrfs file system that each span both."""
    blocks = {"8:1": "sda/sda1", "8:2": "sda/sda2", "8:17": "sdb/sdb1", "9:0": "md0", "253:0": "dm-0"}
    links = {f"dev/block/{number}": name for number, name in blocks.items()}
    links |= {"block/md0/slaves/sda2": "sda/sda2", "block/md0/slaves/sdb1": "sdb/sdb1", "block/dm-0/slaves/md0": "md0"}
    links |= {"fs/btrfs/uuid/devices/sda3": "sda/sda3", "fs/btrfs/uuid/devices/sdb3": "sdb/sdb3"}
    for link, name in links.items():
        (tmp_path / "block" / name).mkdir(parents=True, exist_ok=True)
        if "/" in name:
            (tmp_path / "block" / name / "partition").touch()
        (tmp_path / link).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / link).symlink_to(tmp_path / "block" / name)
    return tmp_path


@pytest.mark.parametrize(
    ("kind", "source", "number", "devices"),
    [
        ("ext4", "/dev/sda1", "8:1", {"sda"}),
        ("ext4", "/dev/root", "8:2", {"sda"}),
        ("ext4", "/dev/mapper/secret", "253:0", {"sda", "sdb"}),
        ("btrfs", "/dev/sdb3", "0:41", {"sda", "sdb"}),
        ("zfs", "tank/photos", "0:42", {"pool tank"}),
    ],
)
def test_file_system_is_traced_to_its_physical_disks(sysfs, kind, source, number, devices):
    assert (
        disks.find_physical_devices(MountedFileSystem(Path("/mnt/a"), kind, source, number, is_writable=True), sysfs)
        == devices
    )


@pytest.mark.parametrize(
    ("found", "expected"),
    [
        ([disk("/", "sda", 100)], "/"),
        ([disk("/", "sda", 400), disk("/mnt/a", "sdb", 500)], "/mnt/a /"),
        ([disk("/", "mmcblk0", 25), disk("/mnt/a", "sda", 2000)], "/mnt/a"),
        ([disk("/", "sda", 900), disk("/mnt/a", "sdb", 500), disk("/mnt/b", "sdc", 600)], "/mnt/b /mnt/a"),
        ([disk("/", "sda", 30), disk("/srv", "sda", 900)], "/srv"),
        ([disk("/mnt/a", "sdb", 500), disk("/mnt/b", "sdb", 600)], "/mnt/b"),
        ([disk("/", "sda", 100), disk("/mnt/full", "sdb", 0.2)], "/"),
    ],
)
def test_setup_proposes_one_node_per_physical_disk_and_system_disk_only_if_needed(found, expected):
    assert [str(candidate.folder) for candidate in disks.propose(disks.pick_independent(found))] == expected.split()


@pytest.mark.parametrize(("taken_gb", "expected"), [([900, 900], []), ([900], []), ([30], ["/"])])
def test_second_run_proposes_system_disk_only_if_needed(taken_gb, expected):
    taken = [disk(f"/mnt/{number}", f"sd{number}", size) for number, size in enumerate(taken_gb)]
    assert [str(candidate.folder) for candidate in disks.propose([disk("/", "mmcblk0", 28)], taken)] == expected


def test_same_size_disks_are_ordered_by_name_not_mount_order():
    candidates = disks.pick_independent([disk("/mnt/b", "sdb", 500), disk("/mnt/a", "sdc", 500)])
    assert [str(candidate.folder) for candidate in candidates] == ["/mnt/a", "/mnt/b"]


@pytest.mark.linux
def test_folder_on_data_disk_leaves_space_for_database():
    data_disk = disks.find_disk(HOME / "chunks")
    assert data_disk.capacity_bytes == int(data_disk.free_bytes * disks.SYSTEM_DISK_FRACTION)


def test_disk_with_a_node_is_not_proposed_again():
    assert disks.pick_independent([disk("/mnt/b", "sdb", 600)], taken=[disk("/mnt/a", "sdb", 5)]) == []


def test_node_unit_wants_its_mount_but_starts_without_it():
    text = node.drop_in_text(Path("/mnt/big-disk/node_storage_a"))
    assert "Wants=mnt-big\\x2ddisk.mount mnt.mount\n" in text
    assert "ReadWritePaths=-/mnt/big-disk/node_storage_a\n" in text
    assert "ReadWritePaths=-/mnt/big-disk\n" in text, "a disk that is mounted during the start must be writable"
    assert "Requires" not in text


def test_caddy_welcome_page_is_removed_but_custom_site_is_kept():
    welcome = ":80 {\n\t# Set this path.\n\troot * /usr/share/caddy\n\n\tfile_server\n\n\t# reverse_proxy a:1\n}\n"
    assert without_welcome_page(f"# A comment.\n{welcome}import other\n") == "# A comment.\nimport other\n"
    own = welcome.replace("# reverse", "reverse")
    assert without_welcome_page(own) == own
