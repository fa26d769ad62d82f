"""Test that damage to the live database raises an alert, and never destroys the good backup on the nodes."""

from __future__ import annotations

import json
import sqlite3
import subprocess
from contextlib import closing, suppress

import grpc
import pytest

from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clusters.exports import export, tree
from support.clusters.node_backups import back_up, pass_hours, recover, recover_and_list, stored_pieces
from support.clusters.settings import IDLE
from support.processes.program import ROOT

pytestmark = pytest.mark.slow

SETTINGS = IDLE | {"cluster_heartbeat_s": 0.5}
RELEASE_0_6_0 = "0e1ede37"
ALICE = "alice@example.org"
NAMES = ["a", "b", "c"]


def enroll_and_back_up(cluster):
    alice = cluster.enroll(ALICE)
    admin(cluster, "backups", "--now")
    return alice


def read_pages(cluster, condition):
    """Return the root pages of the matching tables or indexes, by file offset. Stop the gateway first."""
    path = cluster.data / "metadata.sqlite3"
    with closing(sqlite3.connect(path)) as database:
        ((size,),) = database.execute("PRAGMA page_size")
        numbers = [number for (number,) in database.execute(f"SELECT rootpage FROM sqlite_master WHERE {condition}")]
    content = path.read_bytes()
    return {(number - 1) * size: content[(number - 1) * size : number * size] for number in numbers}


def write_pages(cluster, pages):
    with (cluster.data / "metadata.sqlite3").open("r+b") as file:
        for offset, page in pages.items():
            file.seek(offset)
            file.write(page)


def restart(cluster):
    cluster.start_gateway()
    cluster.wait(lambda: admin_json(cluster, "backups")["backups"], what="the node")


def store_files_and_lose_a_write(cluster):
    """Upload files, then revert the folder indexes to their earlier pages. No query detects this damage."""
    enroll_and_back_up(cluster)
    cluster.stop_gateway()
    stale_pages = read_pages(cluster, "type = 'index' AND tbl_name = 'entry' AND sql LIKE '%parent_id%'")
    restart(cluster)
    alice = cluster.login(ALICE)
    for name in NAMES:
        alice.upload(name, name.encode())
    cluster.stop_gateway()
    write_pages(cluster, stale_pages)
    restart(cluster)


def flip_bit(cluster, table, position=20):
    """Flip one bit of a wrapped key, as faulty memory might before a write."""
    ((key,),) = cluster.rows(f"SELECT MIN(wrapped_key) FROM {table} WHERE wrapped_key <> ''")
    flipped = key[:position] + chr(ord(key[position]) ^ 1) + key[position + 1 :]
    cluster.change(f"UPDATE {table} SET wrapped_key = '{flipped}' WHERE wrapped_key = '{key}'")


@pytest.mark.release
def test_torn_page_stops_full_backups_and_raises_a_warning_until_recovery(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, **SETTINGS)
    store_files_and_lose_a_write(cluster)
    good_backups = stored_pieces(cluster, BACKUP_PREFIX).keys()

    assert "damaged" in admin(cluster, "backups", "--now", exit_code=Exit.UNAVAILABLE)
    assert "damaged" in export(cluster, tmp_path / "out", exit_code=Exit.UNAVAILABLE)
    assert stored_pieces(cluster, BACKUP_PREFIX).keys() == good_backups
    cluster.run_round("database damage")
    cluster.kill_gateway()
    cluster.start_gateway()
    cluster.run_round("database damage")
    assert "database_damaged" in warning_codes(cluster)

    assert recover_and_list(cluster) == NAMES
    cluster.run_round("database damage")
    assert "database_damaged" not in warning_codes(cluster)


@pytest.mark.release
def test_recovery_and_export_keep_files_with_duplicate_names_from_damaged_index(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, **SETTINGS)
    store_files_and_lose_a_write(cluster)
    alice = cluster.login(ALICE)
    # The uploaded files are now invisible, so a sync app would upload them again.
    alice.upload("a", b"again")
    other_id = alice.upload("a (2)", b"other").file_id
    cluster.run_round("change log")

    assert recover_and_list(cluster) == ["a", "a (2)", "a (3)", "b", "c"]
    assert cluster.rows(f"SELECT name FROM entry WHERE entry_id = '{other_id}'") == [("a (2)",)]
    assert not cluster.rows("SELECT 1 FROM entry WHERE name <> '' AND sort_key = ''")
    export(cluster, tmp_path / "out", "--from", cluster.node_folder("node1"))
    assert sorted(tree(tmp_path / "out" / ALICE).values()) == [b"a", b"again", b"b", b"c", b"other"]


def test_no_chunk_is_deleted_until_the_damaged_database_is_repaired(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS | {"upkeep_grace_s": 3600, "upkeep_backup_s": 0})
    alice = cluster.enroll(ALICE)
    file_id = alice.upload("photo", b"photo" * 1000).file_id
    (chunk_id,) = cluster.chunks_of(file_id)
    cluster.run_round("inventories")
    alice.delete(file_id, permanent=True)
    cluster.run_round("purged trash")
    cluster.stop_gateway()
    pages = read_pages(cluster, "tbl_name = 'album' AND type = 'table'")
    write_pages(cluster, {offset: bytes(len(page)) for offset, page in pages.items()})
    cluster.start_gateway()
    admin(cluster, "backup", cluster.folder / "backup", exit_code=Exit.UNAVAILABLE)

    cluster.pass_time(2 * 3600)
    cluster.advance_to_heartbeat()
    cluster.run_round("database damage", "garbage collection")
    assert cluster.rows("SELECT state FROM copy") == [("good",)]
    admin(cluster, "reclaim", "--yes", exit_code=Exit.UNAVAILABLE)
    assert cluster.holders(chunk_id)

    cluster.stop_gateway()
    write_pages(cluster, pages)
    cluster.start_gateway()
    cluster.advance_to_heartbeat()
    cluster.run_round("database damage", "garbage collection")
    assert not cluster.holders(chunk_id)


@pytest.mark.release
def test_first_error_from_a_damaged_page_sends_an_alert(make_cluster, httpserver):
    httpserver.expect_request("/alerts").respond_with_data("")
    alerts = {"alerts_webhook_url": httpserver.url_for("/alerts"), "alerts_delay_s": 0.5}
    cluster = make_cluster(nodes=1, **alerts)
    alice = cluster.enroll(ALICE)
    cluster.stop_gateway()
    pages = read_pages(cluster, "tbl_name = 'album' AND type = 'table'")
    write_pages(cluster, {offset: bytes(len(page)) for offset, page in pages.items()})
    cluster.start_gateway()

    with pytest.raises(grpc.RpcError) as failure:
        cluster.sharing.CreateAlbum(pb.CreateAlbumRequest(session_token=alice.token, name="Kribi"))
    assert failure.value.code() == grpc.StatusCode.UNAVAILABLE
    cluster.wait(lambda: any(b"database is damaged" in request.data for request, _ in httpserver.log), what="an alert")


@pytest.mark.release
def test_recovery_and_export_skip_a_backup_that_0_6_0_made_from_a_torn_page(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, start=False, **SETTINGS)
    cluster.checkout = tmp_path / "release"
    cluster.checkout.mkdir()
    sources = subprocess.check_output(["git", "archive", RELEASE_0_6_0, "cloudgrpc", "config.toml"], cwd=ROOT)
    subprocess.run(["tar", "-xC", cluster.checkout], input=sources, check=True)
    store_files_and_lose_a_write(cluster.start())
    back_up(cluster)

    cluster.checkout = ROOT
    assert recover_and_list(cluster) == NAMES
    result = export(cluster, tmp_path / "out", "--from", cluster.node_folder("node1"))
    assert (sorted(tree(tmp_path / "out" / ALICE)), result["complete"]) == (NAMES, True)


def test_previous_backup_stays_until_a_newer_one_has_passed_its_test(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS)
    enroll_and_back_up(cluster)
    back_up(cluster)
    cluster.pass_time(11 * 60)
    cluster.advance_to_heartbeat()
    cluster.run_round("backups")
    tested = max(stored_pieces(cluster, BACKUP_PREFIX))
    assert len(cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.tried'")) == 2

    for _ in range(3):
        back_up(cluster)
    assert tested in stored_pieces(cluster, BACKUP_PREFIX)
    cluster.run_round("backups", "backup copies")
    assert tested not in stored_pieces(cluster, BACKUP_PREFIX)


@pytest.mark.release
@pytest.mark.parametrize(("table", "position"), [("account", 20), ("account", 3), ("version", 20)])
def test_recovery_and_export_take_a_damaged_key_from_an_earlier_restore_point(make_cluster, tmp_path, table, position):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = enroll_and_back_up(cluster)
    file_id = alice.upload("photo", b"photo").file_id
    cluster.run_round("change log")
    flip_bit(cluster, table, position)
    cluster.run_round("change log")
    cluster.kill_gateway()

    result = export(cluster, tmp_path / "out", "--from", cluster.node_folder("node1"))
    assert tree(tmp_path / "out" / ALICE) == {"photo": b"photo"}
    assert "earlier restore point" in result["warnings"][0]
    recover(cluster)
    cluster.wait(cluster.online)
    assert cluster.login(ALICE).download(file_id) == b"photo"
    assert cluster.rows("SELECT 1 FROM event WHERE kind = 'keys.repaired'")


@pytest.mark.release
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_doctor_finds_a_damaged_key_and_the_gateway_repairs_it(make_cluster, request, tmp_path, engine):
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=1, database=database, movable=True, **SETTINGS)
    alice = enroll_and_back_up(cluster)
    file_id = alice.upload("photo", b"photo").file_id
    cluster.run_round("change log")

    def problems(*words):
        report = json.loads(cluster.run("doctor", "--data-dir", str(cluster.data), "--json", *map(str, words)).stdout)
        return " ".join(check["words"] for check in report["checks"] if check["standing"] == "wrong")

    flip_bit(cluster, "account")
    admin(cluster, "backup", tmp_path / "backup")
    assert "1 encryption key is damaged" in problems()
    assert "1 encryption key is damaged" in problems("--try-restore", tmp_path / "backup")
    pass_hours(cluster, 1.1)
    assert cluster.login(ALICE).download(file_id) == b"photo"

    # Only the restore test checks every file's key. When it fails, it triggers a repair and a new backup.
    flip_bit(cluster, "version")
    cluster.run_round("change log")
    with suppress(AssertionError):
        pass_hours(cluster, 25)
    assert cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.failed'")
    cluster.run_round("backups")
    assert cluster.login(ALICE).download(file_id) == b"photo"
    assert "backup.failed" not in warning_codes(cluster)


@pytest.mark.release
def test_damaged_key_is_repaired_as_soon_as_the_node_with_a_good_copy_returns(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS)
    file_id = enroll_and_back_up(cluster).upload("photo", b"photo").file_id
    cluster.run_round("change log")
    cluster.kill("node1")
    cluster.change("UPDATE node SET is_online = FALSE")
    flip_bit(cluster, "account")
    cluster.pass_time(61 * 60)
    cluster.run_round("backups")
    assert "keys_damaged" in warning_codes(cluster)

    cluster.start_nodes("node1")
    cluster.run_round("backups")
    assert "keys_damaged" not in warning_codes(cluster)
    assert cluster.login(ALICE).download(file_id) == b"photo"


@pytest.mark.release
def test_key_without_a_good_copy_warns_but_lets_backups_pass_and_expire(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS)
    cluster.enroll(ALICE).upload("photo", b"photo")
    flip_bit(cluster, "version")
    back_up(cluster)
    assert "keys_damaged" in warning_codes(cluster)
    assert "backup.failed" not in warning_codes(cluster)

    back_up(cluster)
    untested = max(stored_pieces(cluster, BACKUP_PREFIX))
    for _ in range(3):
        back_up(cluster)
    pass_hours(cluster, 0.2)
    assert not cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.failed'")
    assert untested not in stored_pieces(cluster, BACKUP_PREFIX)

    cluster.stop_gateway()
    restart(cluster)
    pass_hours(cluster, 0.2)
    assert "keys_damaged" in warning_codes(cluster)


@pytest.mark.release
def test_backup_with_a_good_key_stays_while_its_node_is_offline(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS)
    alice = cluster.enroll(ALICE)
    file_id = alice.upload("photo", b"photo").file_id
    back_up(cluster)
    cluster.kill("node1")
    cluster.change("UPDATE node SET is_online = FALSE")
    cluster.start_nodes("node2")
    flip_bit(cluster, "version")
    for _ in range(4):
        back_up(cluster)
    cluster.pass_time(11 * 60)
    with suppress(AssertionError):
        cluster.run_round("backups")
    assert cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.failed'")

    cluster.start_nodes("node1")
    cluster.run_round("backup copies")
    back_up(cluster)
    assert cluster.login(ALICE).download(file_id) == b"photo"
