"""Tests that each release's data opens, restores and exports with the same files, plans and revocations."""

from __future__ import annotations

import hashlib
import time
from datetime import UTC, datetime, timedelta

import pytest

from support.clients.admin_cli import admin, admin_json
from support.clients.grpc_user import rejected
from support.clusters.exports import export, tree
from support.clusters.settings import IDLE
from support.processes.program import free_port
from upgrades import office
from upgrades.revocations import list_live
from upgrades.saved_archives import BACKUP_FILE, LAST_RELEASE, SCHEMA_0_10_0, list_periods, unpack

pytestmark = pytest.mark.slow

ARCHIVES = [*(f"0.{minor}.0" for minor in range(1, 10)), SCHEMA_0_10_0, LAST_RELEASE]
# CI takes the last release, and one for each earlier kind of file: a backup, a journal and an unlisted schema.
SHORT_RUN = {"0.2.0", "0.5.0", "0.9.0", LAST_RELEASE}
SETTINGS = {
    **IDLE,
    "web_public_url": "https://drive.example.org",
    "drive_trash_days": 36_000,
    "drive_upload_days": 36_000,
    "cluster_heartbeat_s": 1,
}
NODES = ("node1", "node2")


def select_archives(since):
    return [
        pytest.param(name, marks=[] if name in SHORT_RUN else [pytest.mark.release])
        for name in ARCHIVES[ARCHIVES.index(since) :]
    ]


@pytest.fixture
def unpack_server(make_cluster):
    """Return a function that unpacks an archive, and returns its stopped cluster and its expected data."""

    def unpack_server(name, *, database=None, is_database_lost=False):
        cluster = make_cluster(start=False, nodes=0, movable=True, database=database, web_port=free_port(), **SETTINGS)
        if is_database_lost:
            expected = unpack(name, "sqlite", cluster.folder)
            for path in cluster.data.glob("metadata.sqlite3*"):
                path.unlink()
        else:
            expected = unpack(name, "postgres" if database else "sqlite", cluster.folder, database)
        # Plans and revocations expire, so go back to just after the archive was made.
        cluster.set_wrong_clock(timedelta(seconds=expected["made_at_s"] + 60 - time.time()))
        return cluster, expected

    return unpack_server


def start(cluster):
    cluster.start_gateway()
    for node in NODES:
        cluster.start_node(node, ready=False)
    for node in NODES:
        out = cluster.node(node).out
        cluster.wait(lambda out=out: "joined the gateway" in out.read_text(), what=f"{node} taken in")


def reopen(cluster):
    def are_nodes_compared():
        cluster.run_round("inventories")
        return not admin_json(cluster, "reconcile")["nodes_waiting"]

    cluster.wait(are_nodes_compared, what="all nodes compared")
    # The sandbox that took the archive's payments is gone, so they can't be checked.
    admin(cluster, "reconcile", "--open", "--force", "--yes")


def check_server(cluster, expected, *, has_later_changes=True, has_change_log=True):
    alice = cluster.login(expected["people"][0])
    for path, digest in expected["files"].items():
        assert hashlib.sha256(alice.download(alice.resolve(path).file.file_id)).hexdigest() == digest, path
    assert alice.storage().allocated_bytes == expected["quota_bytes"]
    assert list_live(cluster, expected["revoked"]) == []
    member = cluster.login("member@example.org")
    assert list_periods(member) == expected.get("periods" if has_later_changes else "periods_in_backup", [])
    if url := expected["revoked"].get("invitation_limit"):
        with rejected("NOT_FOUND", "removed_from_folder"):
            member.join(url)
    if "office" in expected:
        now = datetime.fromtimestamp(expected["made_at_s"] + 60, UTC)
        office.check(cluster, expected["office"], now, has_change_log=has_change_log)
    assert alice.download(alice.upload("new.txt", b"today").file_id) == b"today"
    admin(cluster, "check")


@pytest.mark.parametrize("name", select_archives("0.4.0"))
def test_upgrade_keeps_plans_and_revocations(name, unpack_server):
    cluster, expected = unpack_server(name)
    start(cluster)
    check_server(cluster, expected)


@pytest.mark.parametrize("name", select_archives(SCHEMA_0_10_0))
def test_upgrade_keeps_plans_and_revocations_on_postgres(name, unpack_server, postgres_database):
    cluster, expected = unpack_server(name, database=postgres_database)
    start(cluster)
    check_server(cluster, expected)


@pytest.mark.parametrize("name", select_archives("0.1.0"))
def test_old_backup_file_restores_on_postgres_with_later_payments_and_revocations(
    name, unpack_server, postgres_database
):
    cluster, expected = unpack_server(name, database=postgres_database, is_database_lost=True)
    start(cluster)
    admin(cluster, "restore", cluster.folder / BACKUP_FILE, "--yes")
    reopen(cluster)
    # Before 0.4.0, the nodes had no record of later changes.
    check_server(cluster, expected, has_later_changes=expected["step"] >= "0018", has_change_log=False)


@pytest.mark.parametrize("name", select_archives("0.3.0"))
def test_lost_server_is_recovered_from_old_nodes(name, unpack_server):
    cluster, expected = unpack_server(name, is_database_lost=True)
    start(cluster)
    assert admin_json(cluster, "backups")["backups"]
    admin(cluster, "backups", "--restore", "newest", "--yes")
    reopen(cluster)
    check_server(cluster, expected, has_later_changes=expected["step"] >= "0018")


@pytest.mark.parametrize("name", select_archives("0.3.0"))
def test_old_disks_are_exported(name, unpack_server, tmp_path):
    cluster, expected = unpack_server(name, is_database_lost=True)
    disks = [word for node in NODES for word in ("--from", cluster.data / f"node_storage_{node}")]
    export(cluster, tmp_path / "export", *disks)
    files = tree(tmp_path / "export" / expected["people"][0])
    assert {f"/{path}": hashlib.sha256(content).hexdigest() for path, content in files.items()} == expected["files"]
    if "office" in expected:
        office.check_export(tree(tmp_path / "export"), expected["office"])
