"""Test that a gateway backs up its database before it migrates, and that the older version can restore the backup."""

from __future__ import annotations

import os

import pytest

from cloudgrpc import cli
from cloudgrpc.errors import UpgradeBackupFailed
from cloudgrpc.meta import schema_steps
from support.releases.next_version import add_next_migration, copy_source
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
