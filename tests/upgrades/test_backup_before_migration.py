"""Test that a gateway backs up its database before it migrates, and that the older version can restore the backup."""

from __future__ import annotations

import os
import subprocess
from dataclasses import replace

import pytest

from cloudgrpc import cli
from cloudgrpc.errors import DatabaseInUse, SchemaNewer, UpgradeBackupFailed
from cloudgrpc.meta import schema_steps
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.node_backups import reopen
from support.processes.program import ROOT, free_port
from support.releases.earlier_releases import check_out, roll_back_database
from support.releases.executable import RELEASE_0_4_0, RELEASE_0_5_0, RELEASE_0_6_0, RELEASE_0_7_0
from support.releases.next_version import NEXT_STEP, add_next_migration, copy_source
from upgrades.saved_archives import unpack

pytestmark = pytest.mark.slow

ALICE = "alice@example.org"


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.release)])
def postgres(request):
    return request.getfixturevalue("postgres_database") if request.param == "postgres" else None


@pytest.fixture
def run_offline(monkeypatch, postgres):
    """Return a function that runs an `admin` subcommand on a cluster's database, and returns its exit code."""

    def run(cluster, *words):
        with monkeypatch.context() as patch:
            patch.chdir(cluster.logs)
            for name, value in (postgres.environment if postgres else {}).items():
                patch.setenv(name, str(value))
            return cli.run(["admin", *words, "--data-dir", os.fspath(cluster.data), "--yes"])

    return run


@pytest.fixture
def next_version(tmp_path):
    with add_next_migration(copy_source(tmp_path / "next")) as folder:
        yield folder


def last_migration(cluster):
    return cluster.rows("SELECT MAX(name) FROM schema_step")[0][0]


def switch_gateway(cluster, checkout, **options):
    cluster.stop_gateway()
    cluster.checkout = checkout
    return cluster.start_gateway(**options)


def test_rollback_restores_files_and_keeps_keys_and_revocations(make_cluster, postgres, run_offline, next_version):
    cluster = make_cluster(nodes=1, database=postgres, web_port=free_port())
    alice = cluster.enroll(ALICE)
    file_id = alice.upload("before", b"kept", folder=alice.mkdir("folder")).file_id
    link_id = alice.link(file_id).link_id
    switch_gateway(cluster, next_version)
    # This leaves a change log on the node that the older version can't read.
    admin(cluster, "backups", "--now")
    alice.upload("after", b"lost")
    alice.end_link(link_id)
    phone = replace(alice, token=alice.add_key().key)
    with cluster.transaction("rw") as cursor:
        cursor.execute("CREATE TABLE other_program (name TEXT)")
    assert run_offline(cluster, "rollback-database") == DatabaseInUse.exit_code

    gateway = switch_gateway(cluster, ROOT, ready=False)
    assert gateway.wait() == SchemaNewer.exit_code
    assert "cloudgrpc admin rollback-database" in gateway.err.read_text()
    assert last_migration(cluster) == NEXT_STEP
    assert run_offline(cluster, "rollback-database") == 0
    assert cluster.rows("SELECT 1 FROM link") == []
    assert cluster.rows("SELECT name FROM other_program") == []

    cluster.start_gateway()
    reopen(cluster)
    assert phone.names() == []
    assert phone.download(phone.resolve("/folder/before").file.file_id) == b"kept"
    phone.upload("later", b"new")

    # Running the command again changes nothing, and the upgrade can be repeated.
    cluster.stop_gateway()
    assert run_offline(cluster, "rollback-database") == 0
    switch_gateway(cluster, next_version)
    assert phone.names() == ["later"]


@pytest.mark.release
def test_rollback_to_0_7_0_replays_signed_out_device(make_cluster, next_version, tmp_path):
    released = check_out(RELEASE_0_7_0, tmp_path / "released")
    cluster = make_cluster(nodes=1, start=False)
    cluster.checkout = released
    stolen = cluster.start().enroll(ALICE)
    switch_gateway(cluster, next_version)
    laptop = cluster.login(ALICE)
    cluster.auth.EndSession(pb.EndSessionRequest(session_token=laptop.token, others=True), timeout=CALL_S)
    cluster.stop_gateway()
    (revocation,) = cluster.rows("SELECT kind, subject FROM revocation")

    roll_back_database(cluster, released)
    assert cluster.rows("SELECT kind, subject FROM revocation") == [revocation]
    switch_gateway(cluster, released)
    reopen(cluster)
    with rejected("UNAUTHENTICATED"):
        stolen.names()


def test_gateway_does_not_migrate_if_backup_fails(make_cluster):
    cluster = make_cluster(nodes=0, start=False)
    unpack("0018_bad_days", "sqlite", cluster.folder)
    (cluster.data / "before-upgrade").write_text("a file in place of the folder")
    assert cluster.start_gateway(ready=False).wait() == UpgradeBackupFailed.exit_code
    assert last_migration(cluster) == "0018_bad_days"

    (cluster.data / "before-upgrade").unlink()
    cluster.start_gateway()
    assert last_migration(cluster) == schema_steps.list_names()[-1]
    assert [path.name for path in (cluster.data / "before-upgrade").iterdir()] == ["0018_bad_days.backup"]


@pytest.mark.release
@pytest.mark.parametrize("release", [RELEASE_0_4_0, RELEASE_0_5_0, RELEASE_0_6_0], ids=["0.4.0", "0.5.0", "0.6.0"])
def test_earlier_release_restores_backup_made_before_migration(release, make_cluster, postgres, run_offline, tmp_path):
    sources = subprocess.check_output(["git", "archive", release, "cloudgrpc", "config.toml"], cwd=ROOT)
    earlier = tmp_path / "release"
    earlier.mkdir()
    subprocess.run(["tar", "-xC", earlier], input=sources, check=True)
    cluster = make_cluster(nodes=1, database=postgres, start=False)
    cluster.checkout = earlier
    alice = cluster.start().enroll(ALICE)
    file_id = alice.upload("photo.jpg", b"kept", folder=alice.mkdir("folder")).file_id
    backup = cluster.data / "before-upgrade" / f"{last_migration(cluster)}.backup"

    switch_gateway(cluster, ROOT)
    alice.upload("after", b"lost")
    cluster.stop_gateway()
    assert run_offline(cluster, "reset-database", "--force") == 0
    switch_gateway(cluster, earlier)
    admin(cluster, "restore", backup, "--yes")
    if release == RELEASE_0_6_0:
        # It can't read the newer change log.
        cluster.wait(lambda: cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NOT NULL"), what="the comparison")
        admin(cluster, "reconcile", "--open", "--force", "--yes")
    else:
        reopen(cluster)
    alice = cluster.login(ALICE)
    assert (alice.names(), alice.download(file_id)) == ([], b"kept")
