"""Test that restore tests leave no copies of the database in the gateway's data folder."""

from __future__ import annotations

import signal

import pytest

from cloudgrpc.gateway.process.restore_folders import create_scratch_folder
from support.clients.admin_cli import admin
from support.clusters.settings import UNHURRIED
from support.processes.program import FAULTS, ClusterProcess

pytestmark = pytest.mark.slow


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(nodes=1, **UNHURRIED)


@pytest.fixture
def restore_test_args(cluster, tmp_path):
    """The command-line arguments for running a restore test on a backup of the cluster."""
    backup = str(tmp_path / "drive.backup")
    cluster.enroll("alice@example.org")
    admin(cluster, "backup", backup)
    return ["doctor", "--data-dir", str(cluster.data), "--try-restore", backup]


def list_scratch_folders(cluster):
    return list(cluster.data.glob("restore-trial-*"))


def kill_during_restore_test(cluster, trial):
    orders = cluster.logs / "crash-orders"
    orders.write_text("after _put 1")
    environment = cluster.environment() | {"CRASH_ORDERS": str(orders)}
    doctor = ClusterProcess("doctor", trial, environment, cluster.logs)
    doctor.launcher = FAULTS / "crash_launcher.py"
    doctor.start()
    assert doctor.wait() == -signal.SIGKILL
    (leftover,) = list_scratch_folders(cluster)
    assert (leftover / "metadata.sqlite3").exists()


@pytest.mark.release
def test_restore_test_removes_database_left_by_killed_test(cluster, restore_test_args):
    kill_during_restore_test(cluster, restore_test_args)
    assert cluster.run(*restore_test_args).returncode == 0
    assert not list_scratch_folders(cluster)


@pytest.mark.release
def test_gateway_startup_removes_database_left_by_killed_restore_test(cluster, restore_test_args):
    kill_during_restore_test(cluster, restore_test_args)
    cluster.kill_gateway()
    cluster.start_gateway()
    assert not list_scratch_folders(cluster)


def test_restore_test_does_not_wait_for_running_test_or_remove_its_folder(cluster, restore_test_args):
    with create_scratch_folder(cluster.data) as running:
        assert cluster.run(*restore_test_args).returncode == 0
        assert list_scratch_folders(cluster) == [running]
    assert not list_scratch_folders(cluster)
