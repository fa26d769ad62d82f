"""Test which questions `setup` asks when it's run again, which nodes a recovery waits for, and the nightly export."""

from __future__ import annotations

import os
import pwd
from contextlib import nullcontext
from pathlib import Path

import pytest

from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import local_nodes, machine, nightly_export, topics
from cloudgrpc.setup.recovery import MissingNodes
from cloudgrpc.setup.settings_file import SettingsFile
from cloudgrpc.setup.topics import Topic

pytestmark = pytest.mark.quick

NO_TASK = {"set": [], "yes": False, "dry_run": True, "language": "fr", "export_to": None}


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ({}, None),
        ({"export_to": "-"}, {Topic.EXPORT}),
        ({"mail_user": "", "disks": "all"}, {Topic.MAIL, Topic.DISKS}),
        ({"address_for_boxes": "ndi.example.org"}, set()),
        ({"set": ["drive.trash_days=7"]}, set()),
    ],
)
def test_flags_open_only_their_own_topics(flags, expected):
    assert topics.from_flags(NO_TASK | flags) == expected


@pytest.mark.parametrize(
    ("node_id", "is_awaited"), [("local1", True), ("local2", False), ("aunt", True), ("uncle", False)]
)
def test_recovery_waits_only_for_nodes_that_can_still_connect(node_id, is_awaited):
    assert MissingNodes(["uncle"], ["local1"], is_asking=False).may_arrive([node_id]) == is_awaited


def test_script_gives_up_only_the_nodes_that_it_names():
    missing = MissingNodes(["local2"], [], is_asking=False)
    assert missing.are_lost(["local2"], made_at="")
    assert not missing.are_lost(["local2", "local3"], made_at="")


def test_export_folder_in_dotenv_leaves_the_settings_alone():
    own = "CLOUDGRPC_SITE_NAME=Grenier\n"
    first = nightly_export.with_folder(own, nightly_export.Destination(Path("/mnt/usb/a"), Path("/mnt/usb")))
    second = nightly_export.with_folder(first, nightly_export.Destination(Path("/mnt/My Disk/b"), Path("/mnt/My Disk")))
    assert "/mnt/My Disk/b" in second
    assert "/mnt/usb" not in second
    assert SettingsFile("", second).load() == SettingsFile("", own).load()
    assert nightly_export.with_folder(second, None) == own


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
def test_export_handover_leaves_other_files_on_the_disk_to_root(tmp_path):
    exported = ["a@example.org/photo", "a@example.org.json", "earlier/2026-01-01/old", ".cloudgrpc-export/index"]
    others = ["system-backup/etc/shadow", "home@monday/notes"]
    for name in [*exported, *others]:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "a@example.org/link").symlink_to(tmp_path / "system-backup")

    plan = machine.Plan()
    nightly_export.plan_handover(plan, tmp_path, pwd.getpwnam("nobody"))
    plan.apply()
    assert {(tmp_path / name).owner() for name in [".", "a@example.org", *exported]} == {"nobody"}
    assert {(tmp_path / name).owner() for name in ["system-backup", *others]} == {"root"}


@pytest.mark.parametrize(
    ("mounted", "is_swapped"),
    [
        (["disk1/node_storage_local2", "disk2/node_storage_local1"], True),
        (["disk2/node_storage_local1"], True),
        (["disk1/node_storage_local1"], False),
        (["disk1/node_storage_local1", "disk2/node_storage_local1"], False),
    ],
    ids=["both swapped", "one in the other's place", "new disk", "reused disk"],
)
def test_disk_at_another_nodes_folder_is_not_taken_for_a_new_one(tmp_path, mounted, is_swapped):
    for name in mounted:
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "identity.json").touch()
    stores = [tmp_path / "disk1/node_storage_local1", tmp_path / "disk2/node_storage_local2"]
    with pytest.raises(SetupFailed, match=r"the disk at .* should be mounted at") if is_swapped else nullcontext():
        local_nodes.check_not_swapped(stores)
