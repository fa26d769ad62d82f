"""Tests for node health: the score, the reason for not accepting chunks, and request error rate and latency."""

from __future__ import annotations

import asyncio
import dataclasses
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.config import Cluster
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.nodes.health import NodeHealth, NodeVitals, assess_offline, evaluate
from cloudgrpc.errors import ChunkMissing, CloudError, DiskFailed, DiskFull, NodeUnavailable
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats

pytestmark = pytest.mark.quick

GB = 1 << 30
HEALTHY = NodeVitals(heartbeat_age_s=1, silence_s=1, free_bytes=GB, capacity_bytes=2 * GB, error_rate=0, latency_s=0.01)
SETTINGS = Cluster()  # heartbeat every 5 s, offline after 15 s, 10 s timeout, minimum score 0.3 for new chunks
UNAVAILABLE = NodeUnavailable(node_id="node1", reason="gone")


def score(settings: Cluster = SETTINGS, **vitals: Any) -> float:
    return health_with(settings, **vitals).score


def health_with(settings: Cluster = SETTINGS, **vitals: Any) -> NodeHealth:
    return evaluate(dataclasses.replace(HEALTHY, **vitals), settings)


# Score


def test_healthy_node_has_full_score() -> None:
    assert health_with() == NodeHealth(1.0, latency_s=0.01, error_rate=0, heartbeat_age_s=1)
    assert score(latency_s=None) == 1


@pytest.mark.parametrize(
    ("vitals", "expected"),
    [
        ({"silence_s": 10}, 1),
        ({"silence_s": 12.5}, 0.5),
        ({"silence_s": 15}, 0),
        ({"silence_s": 1e9}, 0),
        ({"free_bytes": GB // 5}, 1),
        ({"free_bytes": GB // 10}, 0.5),
        ({"free_bytes": 0}, 0),
        ({"free_bytes": -GB}, 0),
        ({"error_rate": 0.25}, 0.75),
        ({"error_rate": 1}, 0),
        ({"latency_s": 0.1}, 1),
        ({"latency_s": 1}, 0.7),
        ({"latency_s": 10}, 0.4),
        ({"latency_s": 1e9}, 0.4),
        ({"silence_s": 12.5, "free_bytes": GB // 10, "error_rate": 0.5, "latency_s": 1}, 0.0875),
    ],
)
def test_score_is_product_of_factors(vitals: dict[str, Any], expected: float) -> None:
    assert score(**vitals) == pytest.approx(expected, abs=1e-6)


@given(
    st.builds(
        NodeVitals,
        heartbeat_age_s=st.floats(0, 1e6),
        silence_s=st.floats(0, 1e6),
        free_bytes=st.integers(-GB, 4 * GB),
        capacity_bytes=st.integers(1, 2 * GB),
        error_rate=st.floats(0, 1),
        latency_s=st.none() | st.floats(0, 1e6),
    ),
    st.sampled_from(["silence_s", "error_rate", "latency_s"]),
    st.floats(0, 1),
    st.sampled_from(
        [SETTINGS, Cluster(heartbeat_s=5, offline_after_s=6, node_timeout_s=0.05), Cluster(least_health=1)]
    ),
)
def test_score_is_between_0_and_1_and_never_rises_with_worse_vitals(
    vitals: NodeVitals, what: str, more: float, settings: Cluster
) -> None:
    result = evaluate(vitals, settings)
    assert 0 <= result.score <= 1
    assert (result.reason == "") == (result.score >= settings.least_health)
    worse = min(1.0, vitals.error_rate + more) if what == "error_rate" else (getattr(vitals, what) or 0) + more * 20
    changes: list[dict[str, Any]] = [{what: worse}, {"free_bytes": vitals.free_bytes - int(more * GB)}]
    for change in changes:
        assert evaluate(dataclasses.replace(vitals, **change), settings).score <= result.score + 1e-12


def test_slow_node_still_accepts_chunks() -> None:
    assert health_with(latency_s=1e9).reason == ""


# Human-readable reason


@pytest.mark.parametrize(
    ("vitals", "words", "is_faulty"),
    [
        ({"heartbeat_age_s": 14, "silence_s": 14, "error_rate": 0.2}, "its last heartbeat was 14 s ago", True),
        ({"error_rate": 0.75, "latency_s": 1}, "75% of recent requests to the node failed", True),
        ({"free_bytes": 50 << 20}, "almost full: 50.0 MB of 2.0 GB free", False),
        ({"latency_s": 8, "error_rate": 0.4}, "it takes 8.0 s to respond to a small request", True),
    ],
)
def test_reason_describes_lowest_factor(vitals: dict[str, Any], words: str, is_faulty: bool) -> None:
    result = health_with(**vitals)
    assert (result.reason, result.is_faulty) == (words, is_faulty)


def test_draining_node_is_reported_as_draining_regardless_of_score() -> None:
    for vitals in (HEALTHY, dataclasses.replace(HEALTHY, error_rate=1)):
        result = evaluate(vitals, SETTINGS, problems.DrainInProgress())
        assert (result.problem.code, result.is_faulty) == ("draining", False)
    assert evaluate(HEALTHY, SETTINGS, problems.DrainInProgress()).score == 1


@pytest.mark.parametrize(("age_s", "words"), [(16, "16 s"), (600, "10 min"), (7200, "2 hours"), (900_000, "10 days")])
def test_offline_node_scores_zero_and_reports_heartbeat_age(age_s: float, words: str) -> None:
    result = assess_offline(dataclasses.replace(HEALTHY, heartbeat_age_s=age_s))
    assert (result.score, result.reason) == (0, f"offline: its last heartbeat was {words} ago")


# Request error rate and latency


class FakeHealthClock:
    now = 1000.0

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def clock() -> FakeHealthClock:
    return FakeHealthClock()


@pytest.fixture
def watch(clock: FakeHealthClock) -> NodeStats:
    return NodeStats(clock)


def test_error_rate_is_zero_until_third_failure(watch: NodeStats) -> None:
    rates = []
    for _ in range(3):
        watch.record_request("node1", UNAVAILABLE)
        rates.append(watch.error_rate("node1"))
    assert rates == [0, 0, 1]
    assert watch.error_rate("node2") == 0


@pytest.mark.parametrize(
    ("error", "rate"),
    [
        (UNAVAILABLE, 0.5),
        (DiskFailed(node_id="node1", reason="r"), 0.5),
        (DiskFull(node_id="node1"), 0),
        (ChunkMissing(chunk_id="c"), 0),
    ],
)
def test_error_rate_counts_only_node_faults(watch: NodeStats, error: CloudError, rate: float) -> None:
    for _ in range(4):
        watch.record_request("node1", None)
        watch.record_request("node1", error)
    assert watch.error_rate("node1") == pytest.approx(rate)


def test_error_rate_decays_as_requests_succeed(watch: NodeStats, clock: FakeHealthClock) -> None:
    for _ in range(10):
        watch.record_request("node1", UNAVAILABLE)
    rates = []
    for _ in range(24):
        clock.now += 5
        watch.record_request("node1", None)
        rates.append(watch.error_rate("node1"))
    assert rates == sorted(rates, reverse=True)
    assert rates[0] > 0.85
    assert rates[11] < 0.4  # after a minute
    assert rates[23] < 0.15


def test_burst_of_requests_does_not_displace_recent_failures(watch: NodeStats, clock: FakeHealthClock) -> None:
    for outcome in [UNAVAILABLE] * 50 + [None] * 50:
        watch.record_request("node1", outcome)
    assert watch.error_rate("node1") == pytest.approx(0.5)
    clock.now += 600
    assert watch.error_rate("node1") == 0  # old failures no longer count


def test_forgetting_node_resets_error_rate(watch: NodeStats) -> None:
    for _ in range(5):
        watch.record_request("node1", UNAVAILABLE)
    watch.reset_history("node1")
    assert watch.error_rate("node1") == 0


class SlowNode:
    """A fake node that takes `takes_s` seconds on the test's clock to respond."""

    def __init__(self, clock: FakeHealthClock, takes_s: float, error: CloudError | None = None) -> None:
        self.clock, self.takes_s, self.error = clock, takes_s, error

    async def page(self, after: str, limit: int) -> list[str]:
        assert (after, limit) == ("f" * 32, 1)
        self.clock.now += self.takes_s
        if self.error:
            raise self.error
        return []


def test_probe_measures_each_node_and_failure_does_not_affect_others(watch: NodeStats, clock: FakeHealthClock) -> None:
    stores = {"node1": SlowNode(clock, 3, UNAVAILABLE), "node2": SlowNode(clock, 0.5), "node3": SlowNode(clock, 2)}
    assert [asyncio.run(watch.probe(*item)) for item in stores.items()] == [False, True, True]
    assert [watch.failing_s(node_id) for node_id in stores] == [2.5, 0, 0]
    assert [watch.latency_s(node_id) for node_id in stores] == [None, 0.5, pytest.approx(2)]
    stores["node2"].takes_s = 1.5
    asyncio.run(watch.probe("node2", stores["node2"]))
    assert 0.9 < (watch.latency_s("node2") or 0) < 1.1


def test_awake_time_resets_after_gateway_pause(watch: NodeStats, clock: FakeHealthClock) -> None:
    awake_times = []
    for passed_s in (0, 4, 40, 4):
        clock.now += passed_s
        watch.start_probe_run(max_gap_s=15)
        awake_times.append(watch.awake_s)
    assert awake_times == [0, 4, 0, 4]


def test_a_reported_problem_keeps_its_code_and_facts() -> None:
    full = problems.CapacityReached(used_bytes=2048, capacity_bytes=1024)
    assert problems.load(problems.dump(**full.serialize(), sentence=str(full))).serialize() == full.serialize()


@pytest.mark.parametrize(
    ("code", "facts"),
    [
        ("", ""),  # released versions send no code
        ("of_a_newer_node", "{}"),
        ("full", "{}"),
        ("full", "[1]"),
        ("full", '{"used_bytes": "much", "capacity_bytes": 1}'),
        ("full", '{"used_bytes": NaN, "capacity_bytes": 1}'),
        ("store_refuses", '{"error": "\\u001b[2J"}'),
        ("store_refuses", '{"error": "' + "x" * 400 + '"}'),
    ],
)
def test_problem_without_usable_code_falls_back_to_node_message(code: str, facts: str) -> None:
    problem = problems.load(problems.dump(code, facts, "full: 1.0 GB of 1.0 GB used"))
    assert (problem.code, str(problem)) == ("reported", "full: 1.0 GB of 1.0 GB used")
