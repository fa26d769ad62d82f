"""Export from disks whose newest files are recorded only in the change log, both while the server is running and after
damage.
"""

import os
import shutil

import pytest

from backups.test_change_log import save, stored
from cloudgrpc.core.database.node_backups import BACKUPS, SEGMENTS
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin
from support.clients.file_transfers import MIB, content
from support.exports import export, export_words, tree
from support.servers.remote_nodes import start_remote_node
from support.settings import CALM

pytestmark = pytest.mark.slow

HERS = "alice@example.org"
FILES = {"film": content(5 * MIB), "one": b"one", "two": b"two", "three": b"three"}


@pytest.fixture(scope="module")
def drive(make_shared_cluster):
    """A cluster whose only node is behind a tunnel. It has two backups; the last two files are in neither."""
    cluster = make_shared_cluster(nodes=0, **(CALM | {"cluster_heartbeat_s": 0.5}))
    start_remote_node(cluster, "node1")
    cluster.wait(cluster.online)
    alice = cluster.enroll(HERS)
    alice.upload("film", FILES["film"])
    cluster.run_round("backups")
    save(alice, "one")
    admin(cluster, "backups", "--now")
    save(alice, "two", "three")
    return cluster


@pytest.fixture
def disk(drive, tmp_path):
    return shutil.copytree(drive.node_folder("node1"), tmp_path / "disk/node_storage_node1")


def piece_on(disk, drive, prefix, index):
    return next(disk.rglob(list(stored(drive, prefix))[index]))


def test_a_running_box_gives_the_same_files_through_its_tunnel_and_from_its_folder(drive, tmp_path):
    export(drive, tmp_path / "tunnel")
    assert not export(drive, tmp_path / "folder", "--from", drive.data)["warnings"]
    assert tree(tmp_path / "tunnel" / HERS) == tree(tmp_path / "folder" / HERS) == FILES


def test_export_reads_past_a_damaged_segment_and_says_what_may_be_missing(drive, disk, tmp_path):
    os.truncate(piece_on(disk, drive, SEGMENTS, -2), 100)
    done = drive.run(*export_words(drive, tmp_path / "out"), "--from", str(disk))
    assert sorted(tree(tmp_path / "out" / HERS)) == ["film", "one", "three"]
    assert done.returncode == Exit.FAILED
    assert "changes made between" in done.stdout
    assert "may be missing some changes" in done.stdout.splitlines()[-1]


def test_export_without_any_readable_backup_saves_the_files_in_the_log(drive, disk, tmp_path):
    for index in (1, -1):
        os.truncate(piece_on(disk, drive, BACKUPS, index), 100)
    result = export(drive, tmp_path / "out", "--from", disk, exit_code=Exit.FAILED)
    assert sorted(tree(tmp_path / "out" / HERS)) == ["one", "three", "two"]
    assert [gap["from"] for gap in result["gaps"]] == [None]


def test_export_saves_files_whose_folder_was_in_a_damaged_segment(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, **CALM)
    alice = cluster.enroll(HERS)
    cluster.run_round("backups")
    outer = alice.mkdir("outer")
    inner = alice.mkdir("inner", outer)
    renamed_id = alice.upload("lost", b"lost").file_id
    cluster.run_round("change log")
    lost_segment = max(stored(cluster, SEGMENTS).values())
    alice.upload("saved", b"saved", folder=inner)
    alice.move(renamed_id, name="renamed")
    cluster.run_round("change log")
    cluster.close()
    os.truncate(lost_segment, 100)

    result = export(cluster, tmp_path / "out", "--from", cluster.data, exit_code=Exit.FAILED)

    ((path, saved),) = tree(tmp_path / "out" / HERS).items()
    assert (path.rpartition("/")[2], saved) == ("saved", b"saved")
    assert [(one["path"], one["code"]) for one in result["failures"]] == [(f"{HERS}/renamed", "backup_unreadable")]


def test_export_saves_a_replacement_file_although_the_deletion_before_it_is_lost(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, **CALM)
    alice = cluster.enroll(HERS)
    old_id = alice.upload("report", b"old").file_id
    cluster.run_round("backups")
    alice.delete(old_id)
    cluster.run_round("change log")
    lost_segment = max(stored(cluster, SEGMENTS).values())
    alice.upload("report", b"new")
    cluster.run_round("change log")
    cluster.close()
    os.truncate(lost_segment, 100)

    export(cluster, tmp_path / "out", "--from", cluster.data, exit_code=Exit.FAILED)
    assert sorted(tree(tmp_path / "out" / HERS).values()) == [b"new", b"old"]


def test_a_stale_disk_warns_before_it_sets_a_newer_copys_files_aside(drive, disk, tmp_path):
    export(drive, tmp_path / "out")
    assert not export(drive, tmp_path / "out", "--from", disk, "--dry-run")["warnings"]
    piece_on(disk, drive, SEGMENTS, -1).unlink()
    (warning,) = export(drive, tmp_path / "out", "--from", disk, "--dry-run")["warnings"]
    assert "contains a newer export" in warning


def test_a_damaged_backup_is_replaced_by_the_earlier_one_and_the_log(drive, disk, tmp_path):
    os.truncate(piece_on(disk, drive, BACKUPS, -1), 100)
    export(drive, tmp_path / "out", "--from", disk)
    assert tree(tmp_path / "out" / HERS) == FILES


def test_an_export_beside_the_nodes_folder_can_be_repeated(drive, disk):
    export(drive, disk.parent, "--from", disk.parent)
    assert export(drive, disk.parent, "--from", disk.parent)["files"] == len(FILES)
