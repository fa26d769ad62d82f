"""Test which disks `setup` detects and proposes, and how a node's systemd unit handles its disk."""

from __future__ import annotations

from pathlib import Path

import pytest

from cloudgrpc.config import GIB
from cloudgrpc.setup import disks, node
from cloudgrpc.setup.disks import Disk, Mount
from cloudgrpc.setup.proxy import without_welcome_page
from cloudgrpc.setup.service_user import HOME

pytestmark = pytest.mark.quick

MOUNTS = r"""32 2 8:2 / / rw,relatime shared:1 - ext4 /dev/sda2 rw
40 32 8:17 / /mnt/my\040disk rw shared:2 - ext4 /dev/sdb1 ro,errors=remount-ro
41 32 0:50 / /mnt/usb rw - autofs systemd-1 rw
42 41 8:33 / /mnt/usb rw - xfs /dev/sdc1 rw
"""


def disk(folder, devices, free_gb):
    return Disk(Path(folder), frozenset(devices.split()), int(free_gb * GIB), has_data_folder=folder == "/")


def test_the_table_of_mounts_shows_the_visible_ones_and_a_disk_that_became_read_only():
    found = [(str(mount.point), mount.kind, mount.is_writable) for mount in disks.parse_mounts(MOUNTS)]
    assert found == [("/", "ext4", True), ("/mnt/my disk", "ext4", False), ("/mnt/usb", "xfs", True)]


@pytest.fixture
def sys(tmp_path):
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
def test_a_file_system_is_traced_to_its_physical_disks(sys, kind, source, number, devices):
    assert disks.devices_of(Mount(Path("/mnt/a"), kind, source, number, is_writable=True), sys) == devices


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
def test_each_physical_disk_gets_one_node_and_the_systems_only_if_it_is_needed(found, expected):
    assert [str(one.folder) for one in disks.proposed(disks.apart(found))] == expected.split()


@pytest.mark.parametrize(("taken_gb", "expected"), [([900, 900], []), ([900], []), ([30], ["/"])])
def test_a_second_run_proposes_the_systems_disk_only_if_it_is_needed(taken_gb, expected):
    taken = [disk(f"/mnt/{number}", f"sd{number}", size) for number, size in enumerate(taken_gb)]
    assert [str(one.folder) for one in disks.proposed([disk("/", "mmcblk0", 28)], taken)] == expected


def test_equal_disks_are_proposed_by_name_whichever_was_mounted_first():
    found = disks.apart([disk("/mnt/b", "sdb", 500), disk("/mnt/a", "sdc", 500)])
    assert [str(one.folder) for one in found] == ["/mnt/a", "/mnt/b"]


def test_any_folder_on_the_disk_of_the_data_folder_leaves_space_for_the_database():
    found = disks.at(HOME / "chunks")
    assert found.capacity_bytes == int(found.free_bytes * disks.SYSTEM_SHARE_OF_FREE)


def test_a_disk_that_has_a_node_gets_no_second_one():
    assert disks.apart([disk("/mnt/b", "sdb", 600)], taken=[disk("/mnt/a", "sdb", 5)]) == []


def test_a_nodes_unit_asks_for_its_disk_but_starts_without_it():
    text = node.drop_in_text(Path("/mnt/big-disk/node_storage_a"))
    assert "Wants=mnt-big\\x2ddisk.mount mnt.mount\n" in text
    assert "ReadWritePaths=-/mnt/big-disk/node_storage_a\n" in text
    assert "ReadWritePaths=-/mnt/big-disk\n" in text, "a disk that is mounted during the start must be writable"
    assert "Requires" not in text


def test_caddys_welcome_page_gives_way_but_an_operators_own_site_stays():
    welcome = ":80 {\n\t# Set this path.\n\troot * /usr/share/caddy\n\n\tfile_server\n\n\t# reverse_proxy a:1\n}\n"
    assert without_welcome_page(f"# A comment.\n{welcome}import other\n") == "# A comment.\nimport other\n"
    own = welcome.replace("# reverse", "reverse")
    assert without_welcome_page(own) == own
