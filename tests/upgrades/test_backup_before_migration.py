"""Test that a gateway backs up its database before it migrates, and that the older version can restore the backup."""

from __future__ import annotations

import subprocess
import sys

import pytest

from cloudgrpc.errors import SchemaNewer, UpgradeBackupFailed
from cloudgrpc.gateway.meta import schema_steps
from support.clients.admin_cli import admin, admin_json
from support.clusters.node_backups import SETTINGS, reopen
from support.processes.environment import clean_environment
from support.processes.program import ROOT, free_port
from support.releases.earlier_releases import check_out
from support.releases.executable import RELEASE_0_9_0, RELEASE_0_10_0
from support.releases.next_version import NEXT_STEP, add_next_migration, copy_source
from upgrades.saved_archives import unpack

pytestmark = pytest.mark.slow

ALICE = "alice@example.org"


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.release)])
def postgres(request):
    return request.getfixturevalue("postgres_database") if request.param == "postgres" else None


def run_offline(cluster, checkout, *words, postgres=None):
    """Run a checkout's `admin` subcommand on a cluster's database."""
    variables = {name: str(value) for name, value in (postgres.environment if postgres else {}).items()}
    environment = clean_environment() | variables | {"PYTHONPATH": str(checkout)}
    command = [sys.executable, "-m", "cloudgrpc", "admin", *words, "--data-dir", cluster.data, "--yes"]
    subprocess.run(command, cwd=cluster.logs, env=environment, check=True)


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


def test_older_version_restores_pre_upgrade_backup_and_next_upgrade_replays_revocations(
    make_cluster, postgres, next_version
):
    cluster = make_cluster(nodes=1, database=postgres, web_port=free_port(), **SETTINGS)
    alice = cluster.enroll(ALICE)
    file_id = alice.upload("before", b"kept").file_id
    link_id = alice.link(file_id).link_id
    backup = cluster.data / "before-upgrade" / f"{last_migration(cluster)}.backup"
    switch_gateway(cluster, next_version)
    alice.upload("after", b"lost")
    alice.end_link(link_id)
    admin(cluster, "backups", "--now")

    gateway = switch_gateway(cluster, ROOT, ready=False)
    assert gateway.wait() == SchemaNewer.exit_code
    assert "restore the pre-upgrade backup" in gateway.err.read_text()
    assert last_migration(cluster) == NEXT_STEP

    # Follow the steps in the manual.
    run_offline(cluster, next_version, "reset-database", "--force", postgres=postgres)
    cluster.start_gateway()
    admin(cluster, "restore", backup, "--yes")
    assert "Suspended 1 link" in admin(cluster, "restored-access", "--suspend", "--yes")
    cluster.wait(lambda: not admin_json(cluster, "reconcile")["nodes_waiting"], what="all nodes compared")
    admin(cluster, "reconcile", "--open", "--force", "--yes")
    alice = cluster.login(ALICE)
    assert (alice.names(), alice.download(file_id)) == (["before"], b"kept")

    switch_gateway(cluster, next_version)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM link"), what="the link's revocation replayed")


@pytest.mark.release
@pytest.mark.parametrize("is_opened", [False, True], ids=["read-only", "opened"])
def test_server_that_earlier_releases_rolled_back_opens_with_its_revocations(make_cluster, tmp_path, is_opened):
    older, newer = check_out(RELEASE_0_9_0, tmp_path / "older"), check_out(RELEASE_0_10_0, tmp_path / "newer")
    cluster = make_cluster(nodes=0, start=False, web_port=free_port(), **SETTINGS)
    cluster.checkout = older
    cluster.start()
    cluster.checkout = newer
    cluster.start_node("node1", capacity_gb=500)
    alice = cluster.enroll(ALICE)
    file_id = alice.upload("before", b"kept").file_id
    link_id = alice.link(file_id).link_id
    switch_gateway(cluster, newer)
    alice.upload("after", b"lost")
    alice.end_link(link_id)
    admin(cluster, "backups", "--now")
    cluster.stop_gateway()
    run_offline(cluster, older, "rollback-database")
    if is_opened:
        cluster.checkout = older
        cluster.start_gateway()
        reopen(cluster)
        cluster.stop_gateway()

    cluster.checkout = ROOT
    cluster.start_gateway()
    if not is_opened:
        reopen(cluster)
    alice = cluster.login(ALICE)
    alice.upload("later", b"new")
    assert (alice.names(), alice.download(file_id)) == (["before", "later"], b"kept")
    assert not cluster.rows("SELECT 1 FROM link")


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
