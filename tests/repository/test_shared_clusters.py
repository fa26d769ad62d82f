"""What a test leaves behind on a shared cluster is noticed, and forked processes behave as started ones do."""

import signal
from datetime import timedelta

import pytest

from support.cluster import CALM
from support.faults import backdating
from support.processes.forked import ForkedProcess
from support.shared_clusters import remainders


def test_a_mode_a_wrong_clock_and_a_stopped_process_are_reported(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **CALM)
    assert remainders(cluster, is_shared_by_modules=True) == []

    backdating.execute(cluster, "UPDATE cluster SET restored_at = 1")
    cluster.set_wrong_clock(timedelta(days=1))
    cluster.kill("node1")
    assert remainders(cluster, is_shared_by_modules=False) == ["a wrong clock", "a read-only drive"]
    assert "a stopped node1" in remainders(cluster, is_shared_by_modules=True)


def test_a_forked_process_reports_its_exit_code_or_the_signal_that_ended_it(make_cluster):
    cluster = make_cluster(nodes=1, **CALM)
    if not isinstance(cluster.gateway._process, ForkedProcess):
        pytest.skip("this system starts every process by exec")
    assert cluster.stop("node1") == 0
    cluster.kill_gateway()
    assert cluster.gateway.wait() == -signal.SIGKILL
    assert cluster.run("shell", "--no-such-flag").returncode == 2


def test_a_round_that_fails_or_does_not_exist_fails_the_test(calm):
    with pytest.raises(AssertionError, match="KeyError: 'no such task'"):
        calm.run_round("no such task")
