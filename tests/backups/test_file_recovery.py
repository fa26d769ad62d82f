"""Test that no file is hidden when both branches of the change log have files."""

# ruff: noqa: F811 - the imported fixture

from __future__ import annotations

import json
import shutil
from contextlib import contextmanager

import pytest

from backups.test_timelines import (
    ABANDONED_WARNING,
    BEHIND_WARNING,
    abandoned_points,
    boot_from,
    launch_cluster,  # noqa: F401 - a fixture
    list_folders,
    reopen_server,
    reopen_without_copying,
    stored_pieces,
)
from cloudgrpc.core.backups.node_backups import SEGMENT_PREFIX
from cloudgrpc.errors import DriveRestored, Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, start_in_terminal, warning_codes
from support.clients.file_transfers import MIB, content
from support.clients.s3_client import S3Client
from support.clusters.exports import export, export_args, tree
from support.clusters.node_backups import (
    flip_last_bit,
    lose_database,
    pass_hours,
    recover,
    rotate_master_key,
    upload_and_log,
)
from support.processes.program import free_port
from support.servers.remote_nodes import run_secrets

pytestmark = pytest.mark.slow


def read_drive(user, folder_id="", prefix=""):
    listing = user.ls(folder_id)
    files = {prefix + file.filename: user.download(file.file_id) for file in listing.files}
    for folder in listing.folders:
        files |= read_drive(user, folder.folder_id, f"{prefix}{folder.folder_name}/")
    return files


def count_recovery_notifications(cluster):
    return sum("Recovered" in facts for (facts,) in cluster.rows("SELECT facts FROM listed_notice"))


def wait_for_warning(cluster, code):
    cluster.wait(lambda: cluster.run_round("timelines") or code in warning_codes(cluster), what=code)


def log_and_list_pieces(user, *names):
    """Upload each file to its own change log segment, and return those segments' files on node1."""
    earlier = stored_pieces(user.cluster, SEGMENT_PREFIX)
    upload_and_log(user, *names)
    return [path for name, path in stored_pieces(user.cluster, SEGMENT_PREFIX).items() if name not in earlier]


@contextmanager
def hiding(paths):
    """Make these files unavailable, as if they were only on a node that is offline."""
    contents = {path: path.read_bytes() for path in paths}
    for path in paths:
        path.unlink()
    yield
    for path, data in contents.items():
        path.write_bytes(data)


@pytest.mark.release
def test_snapshot_that_took_an_upload_keeps_files_from_both_branches(launch_cluster, tmp_path):
    cluster, alice, take_snapshot = launch_cluster(nodes=2, cluster_write_quorum=1)
    snapshot = take_snapshot()
    cluster.kill("node1")
    upload_and_log(alice, "monday", "tuesday")
    cluster.kill("node2")
    boot_from(cluster, snapshot)
    cluster.start_node("node1")
    upload_and_log(alice, "shipped")
    alice.upload("unshipped", b"unshipped")
    alice.upload("unshipped too", b"unshipped too")
    cluster.start_node("node2")
    wait_for_warning(cluster, BEHIND_WARNING)

    question = admin(cluster, "reconcile")
    assert "This database has 3 files" in question
    assert "nodes has 2 files" in question
    assert "newer data" not in question.lower()
    assert not abandoned_points(cluster)
    assert "read-only" in admin(cluster, "recover-files", "--yes", exit_code=DriveRestored.exit_code)
    for index, source in enumerate([(), ("--from", cluster.data)]):
        first, second = tmp_path / f"first{index}", tmp_path / f"second{index}"
        result = export(cluster, first, *source, exit_code=Exit.FAILED)
        assert not result["complete"]
        export(cluster, second, *source, "--restore-point", *result["other_timelines"])
        assert {*tree(first / alice.email), *tree(second / alice.email)} >= {"monday", "tuesday", "shipped"}

    admin(cluster, "reconcile", "--use-nodes", "--yes")
    cluster.wait(lambda: len(cluster.online()) == 2)
    assert not admin_json(cluster, "reconcile")["newer_state_at"]
    reopen_server(cluster)
    recovered = ["Recovered/shipped", "Recovered/unshipped", "Recovered/unshipped too"]
    assert sorted(read_drive(cluster.login(alice.email))) == [*recovered, "monday", "old", "tuesday"]
    assert ABANDONED_WARNING not in warning_codes(cluster)

    alice = cluster.login(alice.email)
    alice.delete(alice.ls().folders[0].folder_id, permanent=True)
    cluster.run_round("purged trash")
    assert len(cluster.rows("SELECT 1 FROM version")) == 3
    assert "Recovered 0 files" in admin(cluster, "recover-files", "--yes"), "the owner didn't want them"
    cluster.run_round("change log")
    assert export(cluster, tmp_path / "all", "--from", cluster.data)["complete"]


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_recovery_copies_only_missing_files_privately_and_over_quota(launch_cluster, tmp_path, engine):
    cluster, alice, take_snapshot = launch_cluster(engine)
    bob, erased = cluster.enroll("bob@example.org"), cluster.enroll("erased@example.org")
    shared_id = alice.mkdir("Recovered")
    alice.share(shared_id, bob.email, "write")
    purged_id = alice.upload("purged later", b"purged later").file_id
    restored_id = alice.mkdir("restored")
    alice.upload("letter", b"letter", folder=restored_id)
    alice.delete(restored_id)
    snapshot = take_snapshot()
    cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=alice.token, file_id=restored_id))
    film = content(5 * MIB)
    bob.upload("film", film, folder=shared_id)
    alice.upload("old", b"edited")
    alice.upload("empty", b"")
    hidden_id = alice.upload("hidden.jpg", b"hidden").file_id
    cluster.files.SetHidden(pb.SetHiddenRequest(session_token=alice.token, file_ids=[hidden_id], is_hidden=True))
    private_id = alice.mkdir("private")
    alice.upload(".nomedia", b"synced", folder=private_id)
    alice.upload("a.jpg", b"private", folder=private_id)
    link = alice.link(alice.upload("blocked", b"blocked").file_id)
    admin(cluster, "reports", "take-down", link.link_id, "--reason", "Phishing")
    alice.delete(alice.upload("trashed", b"trashed").file_id)
    upload_and_log(erased, "erased")
    upload_and_log(cluster.enroll("check-1@upgrade.invalid"), "health check")
    upload_and_log(cluster.enroll("new@example.org"), "newcomer")
    for name in ("disabled", "twice", "evader"):
        upload_and_log(cluster.enroll(f"{name}@example.org"), name)
    # Without a revocation, the replay doesn't keep this suspension.
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE account SET disabled_at = created_at WHERE email = 'evader@example.org'")
    admin(cluster, "user", "disable", "disabled@example.org", "--reason", "Spam", "--yes")
    cluster.run_round("change log")
    boot_from(cluster, snapshot)
    reopen_without_copying(cluster)
    alice, bob = cluster.login(alice.email), cluster.login(bob.email)
    alice.upload("synced again", b"synced")
    alice.delete(purged_id, permanent=True)
    admin(cluster, "user", "remove", erased.email, "--permanent", "--yes")
    admin(cluster, "quota", alice.email, "1MB", "--yes")
    before = read_drive(alice)
    twice, evader = cluster.enroll("twice@example.org"), cluster.enroll("evader@example.org")

    output = admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    assert ABANDONED_WARNING in warning_codes(cluster), "one drive's files are still only on the timeline"
    expected = {
        "Recovered/film": film,
        "old": b"edited",
        "empty": b"",
        "restored/letter": b"letter",
        "hidden.jpg": b"hidden",
        "private/a.jpg": b"private",
    }
    assert read_drive(alice) == before | {f"Recovered (2)/{path}": data for path, data in expected.items()}
    assert not read_drive(bob, shared_id)
    assert sorted(cluster.rows("SELECT name FROM entry WHERE is_hidden")) == [("hidden.jpg",), ("private",)]
    assert sum("Recovered (2)" in facts for (facts,) in cluster.rows("SELECT facts FROM listed_notice")) == 1
    assert erased.email not in output
    assert "upgrade.invalid" not in output
    export(cluster, tmp_path / "export", *output.split("export FOLDER")[1].splitlines()[0].split())
    assert list(tree(tmp_path / "export" / evader.email)) == ["evader"]
    assert not read_drive(evader)
    assert not admin_json(cluster, "recover-files", "--dry-run")["is_complete"]
    assert list(read_drive(twice)) == ["Recovered/twice"]
    assert list(read_drive(cluster.login("new@example.org"))) == ["Recovered/newcomer"]
    assert cluster.rows("SELECT email FROM account WHERE disabled_at IS NOT NULL") == [("disabled@example.org",)]
    admin(cluster, "user", "enable", "disabled@example.org", "--yes")
    assert list(read_drive(cluster.login("disabled@example.org"))) == ["Recovered/disabled"]

    alice.delete(next(folder.folder_id for folder in alice.ls().folders if folder.folder_id != shared_id))
    assert "Recovered 0 files" in admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    assert list_folders(cluster) == ["Recovered"]
    admin(cluster, "check")


@pytest.mark.release
def test_real_server_continues_after_practice_recovery_with_one_disk(launch_cluster, tmp_path):
    cluster, alice, take_snapshot = launch_cluster(nodes=2, cluster_write_quorum=1)
    cluster.kill("node2")
    upload_and_log(alice, "newest")
    real_server = take_snapshot()
    cluster.kill_gateway()
    cluster.kill("node1")
    cluster.start_node("node2", ready=False)
    lose_database(cluster)
    admin(cluster, "backups", "--restore", "newest", "--lost", "node1", "--yes")
    reopen_server(cluster, "--force")
    upload_and_log(cluster.login(alice.email), "practice")
    boot_from(cluster, real_server)
    cluster.start_node("node1")
    wait_for_warning(cluster, "replaced")

    advice = admin(cluster, "reconcile", exit_code=Exit.NOT_NOW)
    assert "only a test" in advice
    assert "cloudgrpc admin move --cancel --force" in advice, "cloudgrpc move only works after setup"
    assert export(cluster, tmp_path / "early", "--from", cluster.data, exit_code=Exit.FAILED)["other_timelines"]
    admin(cluster, "move", "--cancel", "--force", "--yes")
    cluster.run_round("expiring files", "change log")
    assert export(cluster, tmp_path / "export", "--from", cluster.data)["complete"]
    assert sorted(tree(tmp_path / "export" / alice.email)) == ["Recovered/practice", "newest", "old"]

    lose_database(cluster)
    listing = admin(cluster, "backups")
    assert "(other timeline)" in listing
    assert "abandoned" not in listing


@pytest.mark.release
def test_practice_recovery_without_files_leaves_no_deadline(launch_cluster, tmp_path):
    cluster, _, take_snapshot = launch_cluster()
    real_server = take_snapshot()
    recover(cluster)
    reopen_server(cluster)
    boot_from(cluster, real_server)
    wait_for_warning(cluster, "replaced")
    admin(cluster, "move", "--cancel", "--force", "--yes")
    cluster.run_round("timelines", "expiring files")
    assert ABANDONED_WARNING not in warning_codes(cluster)
    assert admin_json(cluster, "recover-files", "--dry-run")["is_complete"]
    result = cluster.run(*export_args(cluster, tmp_path / "export"), "--from", str(cluster.data))
    assert "sheet wasn't tested" in result.stdout


def test_files_newer_than_a_restored_backup_file_are_copied_on_opening(launch_cluster, tmp_path):
    cluster, alice, _ = launch_cluster()
    admin(cluster, "backup", tmp_path / "before")
    upload_and_log(alice, "a", "b")
    lose_database(cluster)
    admin(cluster, "restore", tmp_path / "before", "--yes")
    reopen_server(cluster)
    cluster.run_round("timelines", "expiring files")
    assert sorted(read_drive(cluster.login(alice.email))) == ["Recovered/a", "Recovered/b", "old"]
    assert admin_json(cluster, "recover-files", "--dry-run")["is_complete"]
    cluster.stop_gateway()
    cluster.start_gateway()
    cluster.run_round("timelines", "expiring files")
    assert ABANDONED_WARNING not in warning_codes(cluster)


@pytest.mark.release
def test_recovered_object_keeps_its_s3_metadata(launch_cluster, tmp_path):
    cluster, alice, _ = launch_cluster(web_port=free_port())
    admin(cluster, "backup", tmp_path / "before")
    s3 = S3Client(alice, "data")
    s3.create_bucket()
    etag = s3.put("vault", b"ciphertext", Metadata={"wrapped-key": "secret"})
    cluster.run_round("change log")
    lose_database(cluster)
    admin(cluster, "restore", tmp_path / "before", "--yes")
    reopen_server(cluster)
    cluster.run_round("timelines", "expiring files")
    recovered = S3Client(cluster.login(alice.email), "Recovered").head_object(Key="data/vault")
    assert (recovered["ETag"], recovered["Metadata"]) == (etag, {"wrapped-key": "secret"})


@pytest.mark.release
def test_open_straight_after_use_nodes_waits_for_the_checks(launch_cluster, tmp_path):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    upload_and_log(alice, "a", "b")
    boot_from(cluster, snapshot)
    admin(cluster, "reconcile", "--use-nodes", "--yes")
    cluster.kill("node1")
    prompt = start_in_terminal(cluster, tmp_path, "reconcile", "--open", "--yes")
    prompt.expect_exact("Waiting for the checks")
    cluster.start_node("node1")
    cluster.wait(lambda: cluster.run_round("inventories") or "restored" not in warning_codes(cluster))
    assert prompt.wait_for_exit() == Exit.OK


@pytest.mark.release
def test_use_nodes_needs_lost_flag_for_offline_node_and_keeps_access_keys(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster(nodes=2)
    alice.add_key("phone")
    snapshot = take_snapshot()
    upload_and_log(alice, "a", "b")
    cluster.kill("node2")
    boot_from(cluster, snapshot)
    assert "--lost" in admin(cluster, "reconcile", "--use-nodes", "--yes", exit_code=Exit.NOT_NOW)
    admin(cluster, "reconcile", "--use-nodes", "--lost", "node2", "--yes")
    assert cluster.rows("SELECT name FROM access_key") == [("phone",)]


@pytest.mark.release
def test_use_nodes_warns_that_gap_revokes_keys_and_later_files_can_be_recovered(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    upload_and_log(alice, "a", "b")
    missed = log_and_list_pieces(alice, "in the gap")
    upload_and_log(alice, "after the gap")
    for path in missed:
        path.unlink()
    boot_from(cluster, snapshot)
    wait_for_warning(cluster, BEHIND_WARNING)

    assert "will revoke all access keys" in admin(cluster, "reconcile")
    assert "connect their apps again" in admin(cluster, "reconcile", "--use-nodes", "--yes")
    reopen_server(cluster)
    admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    assert sorted(read_drive(cluster.login(alice.email))) == ["Recovered/after the gap", "a", "b", "old"]


@pytest.mark.release
def test_recovery_on_full_node_loses_nothing_and_finishes_with_another_node(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster(capacity_gb=0.01, drive_overcommit=1000, cluster_write_quorum=1)
    snapshot = take_snapshot()
    film = content(9 * MIB)
    alice.upload("film", film, folder=alice.mkdir("films"))
    cluster.run_round("change log")
    alice.mkdir("later")
    cluster.run_round("change log")
    boot_from(cluster, snapshot)
    reopen_server(cluster)

    assert "enough space" in admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    cluster.start_node("node2")
    cluster.wait(lambda: cluster.run_round("expiring files") or ABANDONED_WARNING not in warning_codes(cluster))
    files = read_drive(cluster.login(alice.email))
    assert sorted(files) == ["Recovered/films/film", "old"]
    assert files["Recovered/films/film"] == film


@pytest.mark.release
@pytest.mark.parametrize(("position", "aborted_names"), [(0, []), (2, ["film"])], ids=["first chunk", "last chunk"])
def test_recovery_of_unreadable_file_leaves_no_folder_or_notification(launch_cluster, position, aborted_names):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    film = content(9 * MIB)
    films_id = alice.mkdir("films")
    alice.upload("film", film, folder=alice.mkdir("2026", films_id))
    chunk_id = cluster.rows(f"SELECT chunk_id FROM extent WHERE position = {position} ORDER BY length DESC")[0][0]
    cluster.run_round("change log")
    alice.mkdir("later")
    cluster.run_round("change log")
    boot_from(cluster, snapshot)
    reopen_without_copying(cluster)

    with hiding([cluster.chunk_files("node1")[chunk_id]]):
        assert "1 file not recovered" in admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    assert list_folders(cluster) == []
    assert count_recovery_notifications(cluster) == 0
    aborted = cluster.rows("SELECT details FROM event WHERE kind = 'upload.abandoned'")
    assert [json.loads(details)["name"] for (details,) in aborted] == aborted_names

    admin(cluster, "recover-files", "--yes")
    assert read_drive(cluster.login(alice.email)) == {"Recovered/films/2026/film": film, "old": b"old"}
    assert count_recovery_notifications(cluster) == 1


@pytest.mark.release
def test_files_that_cannot_be_copied_keep_their_chunks_and_key_until_given_up(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster(movable=True)
    snapshot = take_snapshot()
    names = ("readable", "late", "lost")
    readable_id, late_id, lost_id = (cluster.chunks_of(alice.upload(name, name.encode()).file_id)[0] for name in names)
    upload_and_log(alice, "a", "b")
    boot_from(cluster, snapshot)
    chunks = cluster.chunk_files("node1")
    chunks[lost_id].unlink()
    with hiding([chunks[late_id]]):
        reopen_server(cluster)
        old_key = rotate_master_key(cluster)
        for _ in range(2):
            pass_hours(cluster, 100)
            cluster.run_round("inventories", "garbage collection", "expiring files")

    assert readable_id in cluster.chunk_files("node1")
    assert ABANDONED_WARNING in warning_codes(cluster)
    assert "will be deleted" not in " ".join(admin(cluster, "--status", exit_code=Exit.MISSING).split())
    removal = ("--data-dir", str(cluster.data), "--gateway", cluster.address, "remove", "master", old_key)
    assert "--give-up" in cluster.run("secrets", *removal).stderr
    assert "--give-up" in admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    assert read_drive(cluster.login(alice.email))["Recovered (2)/late"] == b"late"

    admin(cluster, "recover-files", "--give-up", "--yes")
    assert ABANDONED_WARNING not in warning_codes(cluster)
    pass_hours(cluster, 1)
    cluster.run_round("inventories", "garbage collection")
    assert readable_id not in cluster.chunk_files("node1")


@pytest.mark.release
def test_files_that_need_a_newer_master_key_are_kept_and_copied_once_it_is_added(launch_cluster, tmp_path):
    cluster, alice, take_snapshot = launch_cluster(movable=True)
    snapshot = take_snapshot()
    keys, newer_keys = cluster.data / "secrets/master.key", tmp_path / "newer.key"
    older_keys = keys.read_bytes()
    rotate_master_key(cluster)
    cluster.run_round("backups")
    upload_and_log(alice, "new")
    cluster.kill_gateway()
    shutil.copy(keys, newer_keys)
    keys.write_bytes(older_keys)
    boot_from(cluster, snapshot)
    wait_for_warning(cluster, BEHIND_WARNING)
    reopen_server(cluster, "--force")
    for _ in range(2):
        pass_hours(cluster, 150)
        cluster.run_round("inventories", "garbage collection")

    assert "master key" in admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    run_secrets(cluster.data, "add", "master", "--from", newer_keys)
    cluster.advance(2)
    cluster.wait(lambda: cluster.run_round("expiring files") or list_folders(cluster), what="the copy")
    assert read_drive(cluster.login(alice.email))["Recovered/new"] == b"new"
    assert admin_json(cluster, "recover-files", "--dry-run")["is_complete"]


@pytest.mark.release
@pytest.mark.parametrize("name", ["old", "folder"])
def test_first_recovered_file_can_have_the_name_of_an_item_in_the_root_folder(launch_cluster, name):
    cluster, alice, take_snapshot = launch_cluster()
    folder_id = alice.mkdir("folder")
    snapshot = take_snapshot()
    for draft in (b"first edit", b"second edit"):
        alice.upload(name, draft, folder=folder_id)
        cluster.run_round("change log")
    boot_from(cluster, snapshot)
    reopen_server(cluster)

    assert read_drive(cluster.login(alice.email)) == {f"Recovered/folder/{name}": b"second edit", "old": b"old"}


@pytest.mark.release
def test_recovery_of_file_that_would_be_too_deep_leaves_no_folder_and_continues(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster(drive_max_depth=2)
    snapshot = take_snapshot()
    # A file that fails comes first, whether folders are recovered in the order of their names or in reverse.
    for name in ("a", "z"):
        alice.upload("deep", name.encode(), folder=alice.mkdir("inner", alice.mkdir(name)))
    shallow_id = alice.mkdir("m")
    for name in ("first", "second"):
        alice.upload(name, name.encode(), folder=shallow_id)
        cluster.run_round("change log")
    boot_from(cluster, snapshot)
    reopen_server(cluster)

    assert "2 files not recovered" in admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
    assert sorted(read_drive(cluster.login(alice.email))) == ["Recovered/m/first", "Recovered/m/second", "old"]
    folders = cluster.rows("SELECT name FROM entry WHERE kind = 'folder' AND parent_id IS NOT NULL")
    assert sorted(folders) == [("Recovered",), ("m",)]
    assert count_recovery_notifications(cluster) == 1


@pytest.mark.release
def test_recovery_is_incomplete_and_warning_stays_while_any_of_the_timeline_is_unavailable(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    first, middle, last = (log_and_list_pieces(alice, name) for name in ("first", "middle", "last"))
    boot_from(cluster, snapshot)
    reopen_without_copying(cluster)

    with hiding(first + middle + last):
        assert admin_json(cluster, "recover-files", "--dry-run") == {"is_complete": False, "timelines": []}
    with hiding(middle):
        assert "may have more files" in admin(cluster, "recover-files", "--yes", exit_code=Exit.FAILED)
        assert ABANDONED_WARNING in warning_codes(cluster)
        # After a restart, the gateway doesn't remember that it has ever read the whole timeline.
        cluster.stop_gateway()
        cluster.start_gateway()
        (timeline,) = admin_json(cluster, "recover-files", "--dry-run")["timelines"]
        assert (timeline["is_partial"], timeline["files_only_there"]) == (True, 0)
        assert ABANDONED_WARNING in warning_codes(cluster)

    assert admin_json(cluster, "recover-files", "--yes")["is_complete"]
    names = [path.rpartition("/")[2] for path in read_drive(cluster.login(alice.email))]
    assert sorted(names) == ["first", "last", "middle", "old"]

    # Once the files are back, losing their timeline doesn't bring back the deadline.
    for lost_pieces in (middle, first + middle + last):
        with hiding(lost_pieces):
            cluster.stop_gateway()
            cluster.start_gateway()
            cluster.run_round("timelines", "expiring files")
            assert admin_json(cluster, "recover-files", "--dry-run")["is_complete"]
            assert ABANDONED_WARNING not in warning_codes(cluster)


@pytest.mark.release
@pytest.mark.parametrize("fault", ["damaged segment", "unknown revocation"])
def test_warning_says_if_timelines_payments_and_revocations_cannot_be_read(launch_cluster, fault):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    if fault == "unknown revocation":
        alice.end_link(alice.link(alice.mkdir("public")).link_id)
        cluster.change("UPDATE revocation SET kind = 'from a later release'")
    pieces = log_and_list_pieces(alice, "a", "b")
    if fault == "damaged segment":
        flip_last_bit(pieces[-1])
    boot_from(cluster, snapshot)
    reopen_server(cluster, "--force")
    cluster.run_round("timelines")

    status = " ".join(admin(cluster, "--status", exit_code=Exit.MISSING).split())
    assert "payments and revocations in these changes can't be read" in status
    assert "aren't affected" not in status
    assert "was encrypted with a master key" not in status
