"""Export from disks whose newest files are recorded only in the change log, both while the server is running and after
damage.
"""

import os
import shutil

import pytest

from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin
from support.clients.file_transfers import MIB, content
from support.clusters.exports import export, export_args, tree
from support.clusters.node_backups import stored_pieces, upload_and_log
from support.clusters.settings import IDLE
from support.servers.remote_nodes import start_remote_node

pytestmark = pytest.mark.slow

EMAIL = "alice@example.org"
FILES = {"film": content(5 * MIB), "one": b"one", "two": b"two", "three": b"three"}


@pytest.fixture(scope="module")
def drive(make_shared_cluster):
    """A cluster whose only node is behind a tunnel. It has two backups; the last two files are in neither."""
    cluster = make_shared_cluster(nodes=0, **(IDLE | {"cluster_heartbeat_s": 0.5}))
    start_remote_node(cluster, "node1")
    cluster.wait(cluster.online)
    alice = cluster.enroll(EMAIL)
    alice.upload("film", FILES["film"])
    cluster.run_round("backups")
    upload_and_log(alice, "one")
    admin(cluster, "backups", "--now")
    upload_and_log(alice, "two", "three")
    return cluster


@pytest.fixture
def disk(drive, tmp_path):
    return shutil.copytree(drive.node_folder("node1"), tmp_path / "disk/node_storage_node1")


def find_on_disk(disk, drive, prefix, index):
    return next(disk.rglob(list(stored_pieces(drive, prefix))[index]))


@pytest.mark.release
def test_export_from_remote_node_matches_via_tunnel_and_from_folder(drive, tmp_path):
    export(drive, tmp_path / "tunnel")
    assert not export(drive, tmp_path / "folder", "--from", drive.data)["warnings"]
    assert tree(tmp_path / "tunnel" / EMAIL) == tree(tmp_path / "folder" / EMAIL) == FILES


def test_export_skips_damaged_segment_and_reports_possible_gap(drive, disk, tmp_path):
    os.truncate(find_on_disk(disk, drive, SEGMENT_PREFIX, -2), 100)
    result = drive.run(*export_args(drive, tmp_path / "out"), "--from", str(disk))
    assert sorted(tree(tmp_path / "out" / EMAIL)) == ["film", "one", "three"]
    assert result.returncode == Exit.FAILED
    assert "changes made between" in result.stdout
    assert "may be missing some changes" in result.stdout.splitlines()[-1]


def test_export_without_readable_backup_recovers_files_from_change_log(drive, disk, tmp_path):
    for index in (1, -1):
        os.truncate(find_on_disk(disk, drive, BACKUP_PREFIX, index), 100)
    result = export(drive, tmp_path / "out", "--from", disk, exit_code=Exit.FAILED)
    assert sorted(tree(tmp_path / "out" / EMAIL)) == ["one", "three", "two"]
    assert [gap["from"] for gap in result["gaps"]] == [None]


def test_export_saves_files_whose_folder_was_in_a_damaged_segment(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, **IDLE)
    alice = cluster.enroll(EMAIL)
    cluster.run_round("backups")
    outer = alice.mkdir("outer")
    inner = alice.mkdir("inner", outer)
    renamed_id = alice.upload("lost", b"lost").file_id
    cluster.run_round("change log")
    lost_segment = max(stored_pieces(cluster, SEGMENT_PREFIX).values())
    alice.upload("saved", b"saved", folder=inner)
    alice.move(renamed_id, name="renamed")
    cluster.run_round("change log")
    cluster.close()
    os.truncate(lost_segment, 100)

    result = export(cluster, tmp_path / "out", "--from", cluster.data, exit_code=Exit.FAILED)

    ((path, saved),) = tree(tmp_path / "out" / EMAIL).items()
    assert (path.rpartition("/")[2], saved) == ("saved", b"saved")
    assert [(failure["path"], failure["code"]) for failure in result["failures"]] == [
        (f"{EMAIL}/renamed", "backup_unreadable")
    ]


def test_export_saves_replacement_file_when_earlier_deletion_is_lost(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, **IDLE)
    alice = cluster.enroll(EMAIL)
    old_id = alice.upload("report", b"old").file_id
    cluster.run_round("backups")
    alice.delete(old_id)
    cluster.run_round("change log")
    lost_segment = max(stored_pieces(cluster, SEGMENT_PREFIX).values())
    alice.upload("report", b"new")
    cluster.run_round("change log")
    cluster.close()
    os.truncate(lost_segment, 100)

    export(cluster, tmp_path / "out", "--from", cluster.data, exit_code=Exit.FAILED)
    assert sorted(tree(tmp_path / "out" / EMAIL).values()) == [b"new", b"old"]


def test_export_from_stale_disk_warns_that_target_has_newer_copy(drive, disk, tmp_path):
    export(drive, tmp_path / "out")
    assert not export(drive, tmp_path / "out", "--from", disk, "--dry-run")["warnings"]
    find_on_disk(disk, drive, SEGMENT_PREFIX, -1).unlink()
    (warning,) = export(drive, tmp_path / "out", "--from", disk, "--dry-run")["warnings"]
    assert "contains a newer export" in warning


def test_export_falls_back_to_earlier_backup_and_log_if_backup_is_damaged(drive, disk, tmp_path):
    os.truncate(find_on_disk(disk, drive, BACKUP_PREFIX, -1), 100)
    export(drive, tmp_path / "out", "--from", disk)
    assert tree(tmp_path / "out" / EMAIL) == FILES


def test_export_next_to_node_folder_can_be_repeated(drive, disk):
    export(drive, disk.parent, "--from", disk.parent)
    assert export(drive, disk.parent, "--from", disk.parent)["files"] == len(FILES)
