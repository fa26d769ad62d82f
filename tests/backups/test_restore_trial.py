"""Test that restore tests leave no copies of the database in the gateway's data folder."""

from __future__ import annotations

import signal

import pytest

from cloudgrpc.servers.restore_folders import scratch_folder
from support.clients.admin_cli import admin
from support.program import FAULTS, Program
from support.settings import UNHURRIED

pytestmark = pytest.mark.slow


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(nodes=1, **UNHURRIED)


@pytest.fixture
def trial(cluster, tmp_path):
    """The command-line arguments for running a restore test on a backup of the cluster."""
    backup = str(tmp_path / "drive.backup")
    cluster.enroll("alice@example.org")
    admin(cluster, "backup", backup)
    return ["doctor", "--data-dir", str(cluster.data), "--try-restore", backup]


def copies(cluster):
    return list(cluster.data.glob("restore-trial-*"))


def kill_in_the_middle(cluster, trial):
    orders = cluster.logs / "crash-orders"
    orders.write_text("after _put 1")
    environment = cluster.environment() | {"CRASH_ORDERS": str(orders)}
    doctor = Program("doctor", trial, environment, cluster.logs)
    doctor.launcher = FAULTS / "crash_launcher.py"
    doctor.start()
    assert doctor.wait() == -signal.SIGKILL
    (leftover,) = copies(cluster)
    assert (leftover / "metadata.sqlite3").exists()


def test_the_next_trial_removes_the_database_of_a_killed_one(cluster, trial):
    kill_in_the_middle(cluster, trial)
    assert cluster.run(*trial).returncode == 0
    assert not copies(cluster)


def test_a_gateway_that_starts_removes_the_database_of_a_killed_trial(cluster, trial):
    kill_in_the_middle(cluster, trial)
    cluster.kill_gateway()
    cluster.start_gateway()
    assert not copies(cluster)


def test_a_trial_neither_waits_for_a_running_one_nor_removes_its_folder(cluster, trial):
    with scratch_folder(cluster.data) as running:
        assert cluster.run(*trial).returncode == 0
        assert copies(cluster) == [running]
    assert not copies(cluster)
