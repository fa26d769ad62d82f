"""Tests for admin warnings and the cluster's overall health score."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.monitoring import admin_warnings, alerts, cluster_health
from cloudgrpc.core.monitoring.cluster_health import ClusterHealthInputs, NodeHealthInputs
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.nodes.certificate_expiry import CertificateOwner, ExpiringCertificate

pytestmark = pytest.mark.quick

GB = 1 << 30
NODE = NodeHealthInputs("node1", True, False, True, True, 1.0, None, GB, 10 * GB)
OTHER = replace(NODE, node_id="node2")
HEALTHY = ClusterHealthInputs(
    whole=10,
    missing=0,
    lost=0,
    copies_missing=0,
    bytes_missing=0,
    quorum=2,
    promised_bytes=GB,
    promisable_bytes=10 * GB,
    payments_attention=0,
    restored_at=None,
    is_key_unsaved=False,
    expiring_certificates=[],
    nodes=[NODE, OTHER],
)
OFFLINE = replace(NODE, is_online=False, takes_chunks=False, score=0.0, problem=problems.OfflineProblem(age_s=20))


def messages(facts: ClusterHealthInputs) -> list[str]:
    return [warning.message for warning in cluster_health.list_warnings(facts)]


def test_warning_mentions_another_gateway_only_if_there_is_one() -> None:
    alone = replace(HEALTHY, nodes=[replace(NODE, is_unreachable=True), OTHER])
    assert "no gateway can read" in messages(alone)[0]
    assert "another gateway" in messages(replace(alone, has_other_gateways=True))[0]


def test_offline_node_warning_comes_before_full_node_warning() -> None:
    facts = replace(HEALTHY, quorum=1, nodes=[replace(OTHER, used_bytes=10 * GB), OFFLINE])
    assert messages(facts)[0] == "node1 is offline."


def test_removal_is_advised_only_for_long_offline_node_while_others_are_online() -> None:
    def is_advised(*nodes: NodeHealthInputs) -> bool:
        return any(
            "--lost" in warning.fill(warning.extra_hint)
            for warning in cluster_health.list_warnings(replace(HEALTHY, nodes=nodes))
        )

    gone = replace(OFFLINE, is_long_gone=True)
    assert is_advised(gone, OTHER)
    assert not is_advised(OFFLINE, OTHER)
    assert not is_advised(gone, replace(gone, node_id="node2"))


def test_a_healthy_cluster_has_no_warning() -> None:
    assert messages(HEALTHY) == []
    assert cluster_health.compute_score(HEALTHY) == 1


@pytest.mark.parametrize(
    ("facts", "words"),
    [
        (replace(HEALTHY, lost=1), "1 chunk has no good copies left"),
        (
            replace(HEALTHY, nodes=[NODE]),
            "Nothing can be stored: only 1 of the 2 required nodes can accept new chunks.",
        ),
        (replace(HEALTHY, restored_at=0), "restored from a backup on 1970-01-01 00:00 UTC and is read-only"),
        (replace(HEALTHY, nodes=[NODE, OTHER, OFFLINE]), "node1 is offline."),
        (
            replace(HEALTHY, nodes=[NODE, OTHER, replace(NODE, takes_chunks=False, problem=problems.ReadOnlyMount())]),
            "node1 isn't accepting new chunks: its file system is mounted read-only.",
        ),
        (replace(HEALTHY, nodes=[replace(NODE, score=0.4), OTHER]), "node1 is unhealthy: low health score (0.40)."),
        (replace(HEALTHY, nodes=[replace(NODE, used_bytes=9 * GB + 1000 * 1000 * 512), OTHER]), "node1 is 95% full."),
        (replace(HEALTHY, nodes=[replace(NODE, is_collecting=False), OTHER]), "Cleanup is paused on node1"),
        (
            replace(HEALTHY, missing=2, copies_missing=3, bytes_missing=GB),
            "2 chunks don't have enough copies. Copies to create: 3 (1.0 GB)",
        ),
        (
            replace(HEALTHY, promised_bytes=9 * GB + 1),
            "quotas add up to 9.0 GB, and the server can allocate at most 10.0 GB. Add a node",
        ),
        (
            replace(HEALTHY, is_key_unsaved=True),
            "you could lose every file: cloudgrpc secrets code",
        ),
        (
            replace(HEALTHY, expiring_certificates=[ExpiringCertificate(CertificateOwner.NODE, "node4", 0)]),
            "certificate for node4 expires on 1970-01-01 00:00 UTC and hasn't been renewed",
        ),
        (
            replace(HEALTHY, expiring_certificates=[ExpiringCertificate(CertificateOwner.AUTHORITY, "0a1b2c3d", 0)]),
            "authority 0a1b2c3d expires on 1970-01-01 00:00 UTC. To start replacing it",
        ),
        (replace(HEALTHY, payments_attention=1), "1 payment is waiting for an admin"),
    ],
)
def test_each_problem_causes_exactly_one_warning(facts: ClusterHealthInputs, words: str) -> None:
    lines = messages(facts)
    assert len(lines) == 1
    assert words in lines[0]


def test_full_disks_cause_one_warning_that_keeps_its_code_and_resolves_nothing() -> None:
    filling = [replace(node, used_bytes=10 * GB) for node in (NODE, OTHER)]
    problem = problems.CapacityReached(used_bytes=10 * GB, capacity_bytes=10 * GB)
    full = [replace(node, takes_chunks=False, problem=problem) for node in filling]
    (warning,) = cluster_health.list_warnings(replace(HEALTHY, nodes=full))
    assert "the disks are full (node1, node2)" in warning.message
    assert warning.symptom.code == "no_writes"
    assert "disks are full" not in str(messages(replace(HEALTHY, nodes=[OFFLINE, full[1]])))

    earlier = alerts.observe(alerts.AlertState(), cluster_health.list_warnings(replace(HEALTHY, nodes=filling)), now=1)
    sent = alerts.AlertState(dict.fromkeys(earlier.alerts, alerts.Alert("", "", began_at=1, is_told=True)))
    assert len(alerts.observe(sent, [warning], now=2).alerts) == 1


def test_a_draining_node_causes_no_warning() -> None:
    leaving = replace(NODE, node_id="node3", is_draining=True, takes_chunks=False, problem=problems.DrainInProgress())
    assert messages(replace(HEALTHY, nodes=[NODE, OTHER, leaving])) == []


def test_warnings_are_sorted_by_severity() -> None:
    bad = replace(HEALTHY, lost=1, missing=1, payments_attention=1, nodes=[OFFLINE])
    codes = [warning.code for warning in cluster_health.list_warnings(bad)]
    indexes = [codes.index(code) for code in ("lost", "no_writes", "offline", "missing", "payments")]
    assert indexes == sorted(indexes)


@pytest.mark.parametrize(
    ("facts", "health"),
    [
        (replace(HEALTHY, whole=3, missing=1), 0.75),
        (replace(HEALTHY, whole=1, missing=0, lost=1), 0.5),
        (replace(HEALTHY, nodes=[NODE, replace(OTHER, score=0.5)]), 0.75),
        (replace(HEALTHY, nodes=[NODE, OFFLINE]), 0),  # nothing can be stored
        (replace(HEALTHY, nodes=[]), 0),
        (replace(HEALTHY, whole=0), 1),  # nothing is stored yet
    ],
)
def test_health_is_minimum_of_chunk_and_node_health(facts: ClusterHealthInputs, health: float) -> None:
    assert cluster_health.compute_score(facts) == health


def test_small_second_node_triggers_warning_when_full() -> None:
    def named(*nodes: NodeHealthInputs) -> list[str]:
        facts = replace(HEALTHY, nodes=nodes, copies_wanted=2, copies_promised=2)
        return [warning.node_id for warning in cluster_health.list_warnings(facts) if warning.code == "too_small"]

    small = replace(NODE, node_id="box", used_bytes=GB, capacity_bytes=GB)
    assert named(NODE, small) == ["box"]
    assert named(NODE, replace(small, used_bytes=GB // 2)) == []
    assert named(NODE, replace(small, is_draining=True)) == []
    assert named(NODE, OTHER, small) == []


def test_cluster_cannot_write_while_database_rejects_writes():
    assert HEALTHY.can_write
    assert not replace(HEALTHY, others=[admin_warnings.DatabaseRejectsWrites(error="disk full")]).can_write
