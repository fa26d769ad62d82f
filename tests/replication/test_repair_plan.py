"""Property tests for repair planning: the source and target of each copy, and which nodes must never be targets."""

from __future__ import annotations

import itertools
from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudgrpc.core.replication.placement import PlacementCandidate
from cloudgrpc.core.replication.repair import UnderReplicatedChunk, plan_copies

if TYPE_CHECKING:
    from cloudgrpc.core.replication.repair import CopyOrder

pytestmark = pytest.mark.quick

NODES = [f"node{n}" for n in range(7)]
SOME_NODES = st.lists(st.sampled_from(NODES), unique=True, max_size=5)
LENGTHS = st.integers(1, 100)
FEW_EXAMPLES = settings(max_examples=40)


@dataclass(frozen=True)
class RepairPlanCase:
    shortages: list[UnderReplicatedChunk]
    takers: dict[str, PlacementCandidate]
    online: frozenset[str]
    draws: list[float]

    def plan(self) -> list[CopyOrder]:
        draws = itertools.cycle(self.draws)
        return plan_copies(self.shortages, self.takers, self.online, lambda: next(draws))

    def shortage(self, chunk_id: str) -> UnderReplicatedChunk:
        return next(node for node in self.shortages if node.chunk_id == chunk_id)


@st.composite
def cases(draw: st.DrawFn) -> RepairPlanCase:
    shortages = [
        UnderReplicatedChunk(
            chunk_id=f"chunk{number}",
            length=draw(LENGTHS),
            checksum=f"sum{number}",
            holders=tuple(draw(SOME_NODES)),
            excluded_ids=frozenset(draw(SOME_NODES)),
            missing=draw(st.integers(1, 3)),
        )
        for number in range(draw(st.integers(0, 8)))
    ]
    online = frozenset(draw(st.lists(st.sampled_from(NODES), unique=True)))
    free = draw(st.lists(st.integers(0, 300), min_size=len(NODES), max_size=len(NODES)))
    suspects = draw(SOME_NODES)
    candidates = {
        node: PlacementCandidate(node, free_bytes, node in suspects)
        for node, free_bytes in zip(NODES, free, strict=True)
        if node in online and draw(st.booleans())
    }
    return RepairPlanCase(
        shortages, candidates, online, draw(st.lists(st.floats(1e-9, 0.999), min_size=1, max_size=20))
    )


@FEW_EXAMPLES
@given(cases())
def test_plan_never_targets_node_that_has_chunk_is_barred_or_accepts_no_copies(case: RepairPlanCase) -> None:
    for order in case.plan():
        shortage = case.shortage(order.chunk_id)
        assert order.target in case.takers
        assert order.target not in shortage.holders
        assert order.target not in shortage.excluded_ids


@pytest.mark.lengthy
@FEW_EXAMPLES
@given(cases())
def test_plan_never_exceeds_node_free_space(case: RepairPlanCase) -> None:
    planned: Counter[str] = Counter()
    for order in case.plan():
        planned[order.target] += order.length
    assert all(planned[node] <= case.takers[node].free_bytes for node in planned)


@FEW_EXAMPLES
@given(cases())
def test_plan_makes_only_missing_copies_each_on_different_node(case: RepairPlanCase) -> None:
    targets: dict[str, list[str]] = {}
    for order in case.plan():
        targets.setdefault(order.chunk_id, []).append(order.target)
    for chunk_id, nodes in targets.items():
        assert len(nodes) <= case.shortage(chunk_id).missing
        assert len(nodes) == len(set(nodes))


@FEW_EXAMPLES
@given(cases())
def test_copy_order_uses_online_sources_and_chunk_length_and_checksum(case: RepairPlanCase) -> None:
    for order in case.plan():
        shortage = case.shortage(order.chunk_id)
        assert order.sources
        assert set(order.sources) == set(shortage.holders) & case.online
        assert (order.length, order.checksum) == (shortage.length, shortage.checksum)


@FEW_EXAMPLES
@given(cases())
def test_rarest_chunk_is_copied_first(case: RepairPlanCase) -> None:
    rarity = [len(case.shortage(order.chunk_id).holders) for order in case.plan()]
    assert rarity == sorted(rarity)


@FEW_EXAMPLES
@given(cases())
def test_every_readable_chunk_gets_copy_if_eligible_node_has_space(case: RepairPlanCase) -> None:
    orders = case.plan()
    served = {order.chunk_id for order in orders}
    used: Counter[str] = Counter()
    for order in orders:
        used[order.target] += order.length
    for shortage in case.shortages:
        if shortage.chunk_id in served or not set(shortage.holders) & case.online:
            continue
        for node in case.takers.values():
            fits = node.free_bytes - used[node.node_id] >= shortage.length
            assert not fits or node.node_id in {*shortage.holders, *shortage.excluded_ids}


def make_shortage(
    chunk_id: str, *holders: str, missing: int = 1, spread: int = 0, is_urgent: bool = True
) -> UnderReplicatedChunk:
    return UnderReplicatedChunk(chunk_id, 1, "sum", holders, frozenset(), missing, spread, holders, is_urgent)


def test_urgent_chunks_are_copied_before_rarer_non_urgent_ones() -> None:
    candidates = {"taker": PlacementCandidate("taker", 100)}
    short = [make_shortage("leaving", "node1", is_urgent=False), make_shortage("urgent", "node1", "node2")]
    orders = plan_copies(short, candidates, frozenset(NODES), lambda: 0.5)
    assert [(order.chunk_id, order.is_urgent) for order in orders] == [("urgent", True), ("leaving", False)]


def test_zone_spreading_copy_goes_only_to_zone_without_copy() -> None:
    zones = {"node1": "a", "node2": "a"}
    same, other = PlacementCandidate("same", 1000, zone="a"), PlacementCandidate("other", 1, zone="b")
    short = [make_shortage("chunk", "node1", "node2", spread=1)]
    for candidates, targets in (([same, other], ["other"]), ([same], []), ([], [])):
        orders = plan_copies(short, {node.node_id: node for node in candidates}, frozenset(zones), lambda: 0.5, zones)
        assert [order.target for order in orders] == targets


def test_missing_copy_prefers_other_zone_but_falls_back_to_same_zone() -> None:
    zones = {"node1": "a"}
    same, other = PlacementCandidate("same", 1000, zone="a"), PlacementCandidate("other", 1, zone="b")
    for candidates, target in (([same, other], "other"), ([same], "same")):
        orders = plan_copies(
            [make_shortage("chunk", "node1")],
            {node.node_id: node for node in candidates},
            frozenset(zones),
            lambda: 0.5,
            zones,
        )
        assert [order.target for order in orders] == [target]
