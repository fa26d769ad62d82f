"""Check that state left on a shared cluster by a test is detected, and that forked processes behave like
spawned ones.
"""

import signal
from datetime import timedelta

import pytest

from support.clients.admin_cli import admin
from support.clusters.settings import IDLE
from support.clusters.shared_clusters import SharedCluster
from support.faults import backdating
from support.processes.forked import ForkedProcess


def test_shared_cluster_reports_a_wrong_clock_and_read_only_mode(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **IDLE)
    shared = SharedCluster(cluster)
    assert shared.end_test() == []

    backdating.execute(cluster, "UPDATE cluster SET restored_at = 1")
    cluster.set_wrong_clock(timedelta(days=1))
    assert shared.end_test() == ["a wrong clock", "a read-only drive"]

    # The next test isn't blamed for the same problems.
    assert shared.end_test() == []


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_shared_cluster_deletes_test_jobs_and_keeps_fixture_jobs(make_cluster, request, engine):
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=1, database=database, **IDLE)
    cluster.enroll("alice@example.org")
    shared = SharedCluster(cluster)

    def announce(text):
        admin(cluster, "site", "announce", "--en", text, "--yes")

    def waiting_mails():
        return cluster.rows("SELECT subject FROM job WHERE kind = 'mail' ORDER BY subject")

    announce("by a fixture")
    fixture_emails = waiting_mails()
    assert fixture_emails
    shared.begin_test()
    announce("by a test")
    shared.end_test()
    assert waiting_mails() == fixture_emails


def test_forked_process_reports_exit_code_or_signal(make_cluster):
    cluster = make_cluster(nodes=1, **IDLE)
    if not isinstance(cluster.gateway._process, ForkedProcess):
        pytest.skip("this system starts every process by exec")
    assert cluster.stop("node1") == 0
    cluster.kill_gateway()
    assert cluster.gateway.wait() == -signal.SIGKILL
    assert cluster.run("shell", "--no-such-flag").returncode == 2


def test_maintenance_task_runs_even_if_killed_gateway_holds_the_lease(make_cluster):
    cluster = make_cluster(nodes=1, **IDLE)
    cluster.enroll("alice@example.org")
    cluster.run_round("notices")
    cluster.kill_gateway()
    cluster.start_gateway()
    admin(cluster, "site", "announce", "--en", "after the crash", "--yes")
    cluster.run_round("notices")
    assert "after the crash" in cluster.gateway.output


def test_failing_or_unknown_maintenance_task_fails_the_test(idle_cluster):
    with pytest.raises(AssertionError, match="KeyError: 'no such task'"):
        idle_cluster.run_round("no such task")
