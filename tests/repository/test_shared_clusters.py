"""Check that state left on a shared cluster by a test is detected, and that forked processes behave like
spawned ones.
"""

import signal
from datetime import timedelta

import pytest

from support.clients.admin_cli import admin
from support.faults import backdating
from support.processes.forked import ForkedProcess
from support.settings import CALM
from support.shared_clusters import SharedCluster


def test_shared_cluster_reports_a_wrong_clock_and_read_only_mode(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **CALM)
    shared = SharedCluster(cluster)
    assert shared.end_test() == []

    backdating.execute(cluster, "UPDATE cluster SET restored_at = 1")
    cluster.set_wrong_clock(timedelta(days=1))
    assert shared.end_test() == ["a wrong clock", "a read-only drive"]

    # The next test isn't blamed for the same problems.
    assert shared.end_test() == []


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_shared_cluster_deletes_jobs_of_a_test_and_keeps_those_of_fixtures(make_cluster, request, engine):
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=1, database=database, **CALM)
    cluster.enroll("alice@example.org")
    shared = SharedCluster(cluster)

    def announce(text):
        admin(cluster, "site", "announce", "--en", text, "--yes")

    def waiting_mails():
        return cluster.rows("SELECT subject FROM job WHERE kind = 'mail' ORDER BY subject")

    announce("by a fixture")
    of_fixture = waiting_mails()
    assert of_fixture
    shared.begin_test()
    announce("by a test")
    shared.end_test()
    assert waiting_mails() == of_fixture


def test_a_forked_process_reports_its_exit_code_or_the_signal_that_ended_it(make_cluster):
    cluster = make_cluster(nodes=1, **CALM)
    if not isinstance(cluster.gateway._process, ForkedProcess):
        pytest.skip("this system starts every process by exec")
    assert cluster.stop("node1") == 0
    cluster.kill_gateway()
    assert cluster.gateway.wait() == -signal.SIGKILL
    assert cluster.run("shell", "--no-such-flag").returncode == 2


def test_a_round_runs_although_a_killed_gateway_still_holds_the_lease(make_cluster):
    cluster = make_cluster(nodes=1, **CALM)
    cluster.enroll("alice@example.org")
    cluster.run_round("notices")
    cluster.kill_gateway()
    cluster.start_gateway()
    admin(cluster, "site", "announce", "--en", "after the crash", "--yes")
    cluster.run_round("notices")
    assert "after the crash" in cluster.gateway.said


def test_a_round_that_fails_or_does_not_exist_fails_the_test(calm):
    with pytest.raises(AssertionError, match="KeyError: 'no such task'"):
        calm.run_round("no such task")
