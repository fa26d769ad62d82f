"""Tests for admin warnings and the cluster's overall health score."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.monitoring import cluster_health
from cloudgrpc.core.monitoring.cluster_health import Facts, NodeFacts
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.nodes.certificate_expiry import Ending, Whose

pytestmark = pytest.mark.quick

GB = 1 << 30
NODE = NodeFacts("node1", True, False, True, True, 1.0, None, GB, 10 * GB)
OTHER = replace(NODE, node_id="node2")
WELL = Facts(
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
    endings=[],
    nodes=[NODE, OTHER],
)
AWAY = replace(NODE, is_online=False, takes_chunks=False, score=0.0, problem=problems.Offline(age_s=20))


def messages(facts: Facts) -> list[str]:
    return [concern.message for concern in cluster_health.warnings(facts)]


def test_another_gateway_is_mentioned_only_where_there_is_one() -> None:
    alone = replace(WELL, nodes=[replace(NODE, is_unreachable=True), OTHER])
    assert "no gateway can read" in messages(alone)[0]
    assert "another gateway" in messages(replace(alone, has_other_gateways=True))[0]


def test_an_offline_node_comes_before_a_full_one() -> None:
    facts = replace(WELL, quorum=1, nodes=[replace(OTHER, used_bytes=10 * GB), AWAY])
    assert messages(facts)[0] == "node1 is offline."


def test_removal_is_advised_only_for_a_node_that_is_long_gone_while_others_stay() -> None:
    def is_advised(*nodes: NodeFacts) -> bool:
        return any("--lost" in one.fill(one.extra_hint) for one in cluster_health.warnings(replace(WELL, nodes=nodes)))

    gone = replace(AWAY, is_long_gone=True)
    assert is_advised(gone, OTHER)
    assert not is_advised(AWAY, OTHER)
    assert not is_advised(gone, replace(gone, node_id="node2"))


def test_a_healthy_cluster_has_no_warning() -> None:
    assert messages(WELL) == []
    assert cluster_health.health(WELL) == 1


@pytest.mark.parametrize(
    ("facts", "words"),
    [
        (replace(WELL, lost=1), "1 chunk has no good copies left"),
        (replace(WELL, nodes=[NODE]), "Nothing can be stored: only 1 of the 2 required nodes can accept new chunks."),
        (replace(WELL, restored_at=0), "restored from a backup on 1970-01-01 00:00 UTC and is read-only"),
        (replace(WELL, nodes=[NODE, OTHER, AWAY]), "node1 is offline."),
        (
            replace(WELL, nodes=[NODE, OTHER, replace(NODE, takes_chunks=False, problem=problems.MountedReadOnly())]),
            "node1 isn't accepting new chunks: its file system is mounted read-only.",
        ),
        (replace(WELL, nodes=[replace(NODE, score=0.4), OTHER]), "node1 is unhealthy: low health score (0.40)."),
        (replace(WELL, nodes=[replace(NODE, used_bytes=9 * GB + 1000 * 1000 * 512), OTHER]), "node1 is 95% full."),
        (replace(WELL, nodes=[replace(NODE, is_collecting=False), OTHER]), "Cleanup is paused on node1"),
        (
            replace(WELL, missing=2, copies_missing=3, bytes_missing=GB),
            "2 chunks don't have enough copies. Copies to create: 3 (1.0 GB)",
        ),
        (
            replace(WELL, promised_bytes=9 * GB + 1),
            "quotas add up to 9.0 GB, and the server can allocate at most 10.0 GB. Add a node",
        ),
        (
            replace(WELL, is_key_unsaved=True),
            "you'll lose every file. To back up the key, run: cloudgrpc secrets code",
        ),
        (
            replace(WELL, endings=[Ending(Whose.NODE, "node4", 0)]),
            "certificate for node4 expires on 1970-01-01 00:00 UTC and hasn't been renewed",
        ),
        (
            replace(WELL, endings=[Ending(Whose.AUTHORITY, "0a1b2c3d", 0)]),
            "authority 0a1b2c3d expires on 1970-01-01 00:00 UTC. To start replacing it",
        ),
        (replace(WELL, payments_attention=1), "1 payment is waiting for an admin"),
    ],
)
def test_each_problem_causes_exactly_one_warning(facts: Facts, words: str) -> None:
    told = messages(facts)
    assert len(told) == 1
    assert words in told[0]


def test_a_draining_node_causes_no_warning() -> None:
    leaving = replace(NODE, node_id="node3", is_draining=True, takes_chunks=False, problem=problems.Draining())
    assert messages(replace(WELL, nodes=[NODE, OTHER, leaving])) == []


def test_warnings_are_listed_with_the_worst_first() -> None:
    bad = replace(WELL, lost=1, missing=1, payments_attention=1, nodes=[AWAY])
    codes = [concern.code for concern in cluster_health.warnings(bad)]
    places = [codes.index(code) for code in ("lost", "no_writes", "offline", "missing", "payments")]
    assert places == sorted(places)


@pytest.mark.parametrize(
    ("facts", "health"),
    [
        (replace(WELL, whole=3, missing=1), 0.75),
        (replace(WELL, whole=1, missing=0, lost=1), 0.5),
        (replace(WELL, nodes=[NODE, replace(OTHER, score=0.5)]), 0.75),
        (replace(WELL, nodes=[NODE, AWAY]), 0),  # nothing can be stored
        (replace(WELL, nodes=[]), 0),
        (replace(WELL, whole=0), 1),  # nothing is stored yet
    ],
)
def test_health_is_the_worse_of_chunks_and_nodes(facts: Facts, health: float) -> None:
    assert cluster_health.health(facts) == health


def test_a_small_second_node_is_named_when_it_has_filled_up() -> None:
    def named(*nodes: NodeFacts) -> list[str]:
        facts = replace(WELL, nodes=nodes, copies_wanted=2, copies_promised=2)
        return [one.node_id for one in cluster_health.warnings(facts) if one.code == "too_small"]

    small = replace(NODE, node_id="box", used_bytes=GB, capacity_bytes=GB)
    assert named(NODE, small) == ["box"]
    assert named(NODE, replace(small, used_bytes=GB // 2)) == []
    assert named(NODE, replace(small, is_draining=True)) == []
    assert named(NODE, OTHER, small) == []
