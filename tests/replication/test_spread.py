"""Property tests for copy placement: finding missing and surplus copies, and checking that rebalancing terminates."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudgrpc.core.replication.spread import (
    ChunkGroup,
    CopyDeficit,
    CopyDistribution,
    ReplicaNode,
    find_shortfall,
    find_surplus,
    plan_next_move,
)

pytestmark = pytest.mark.quick

NODES = [f"node{n}" for n in range(7)]
FEW_EXAMPLES = settings(max_examples=150)
HOLDERS = st.lists(st.sampled_from(NODES), unique=True, max_size=6)


def member(
    node_id: str, zone: str = "", *, online: bool = True, staying: bool = True, takes: bool = True, used: int = 0
) -> ReplicaNode:
    return ReplicaNode(
        node_id=node_id,
        zone=zone or f"node:{node_id}",
        is_online=online,
        is_staying=staying,
        counts=staying and online,
        takes=takes and staying and online,
        free_bytes=1000 - used,
        used_bytes=used,
        capacity_bytes=1000,
    )


@st.composite
def clusters(draw: st.DrawFn) -> dict[str, ReplicaNode]:
    members = {}
    for node_id in draw(st.lists(st.sampled_from(NODES), unique=True, min_size=1)):
        node = member(
            node_id,
            draw(st.sampled_from(["", "", "a", "b", "c"])),
            online=draw(st.booleans()) or draw(st.booleans()),
            staying=draw(st.booleans()) or draw(st.booleans()),
            takes=draw(st.booleans()),
            used=draw(st.integers(0, 1000)),
        )
        is_awaited = node.is_staying and not node.is_online and draw(st.booleans())
        members[node_id] = replace(node, counts=node.counts or is_awaited)
    return members


def remaining_holders(holders: list[str], members: dict[str, ReplicaNode], going: list[str]) -> list[ReplicaNode]:
    """Return the holders that can still serve the chunk after the nodes in `going` have deleted their copies."""
    return [
        members[node_id]
        for node_id in holders
        if node_id in members and node_id not in going and members[node_id].is_online and members[node_id].is_staying
    ]


# Surplus copies


@pytest.mark.lengthy
@FEW_EXAMPLES
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_surplus_removal_never_leaves_too_few_copies(
    holders: list[str], members: dict[str, ReplicaNode], wanted: int
) -> None:
    going = find_surplus(holders, members, wanted)
    assert set(going) <= set(holders) & set(members)
    assert len(set(going)) == len(going)
    if going:
        assert len(remaining_holders(holders, members, going)) == wanted


@pytest.mark.lengthy
@FEW_EXAMPLES
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_surplus_removal_leaves_exactly_the_target_number_of_copies(
    holders: list[str], members: dict[str, ReplicaNode], wanted: int
) -> None:
    going = find_surplus(holders, members, wanted)
    if len(remaining_holders(holders, members, [])) >= wanted:
        left = [
            node_id for node_id in holders if node_id in members and members[node_id].is_online and node_id not in going
        ]
        assert len(left) == wanted
        assert all(members[node_id].is_staying for node_id in left)


@pytest.mark.lengthy
@FEW_EXAMPLES
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_surplus_removal_keeps_copies_in_as_many_zones_as_possible(
    holders: list[str], members: dict[str, ReplicaNode], wanted: int
) -> None:
    going = find_surplus(holders, members, wanted)
    if going:
        before = {node.zone for node in remaining_holders(holders, members, [])}
        after = {node.zone for node in remaining_holders(holders, members, going)}
        assert len(after) == min(len(before), wanted)


def test_surplus_prefers_draining_nodes_then_duplicate_zones_then_fullest_nodes() -> None:
    members = {
        "leaving": member("leaving", staying=False),
        "a1": member("a1", "a", used=100),
        "a2": member("a2", "a", used=200),
        "b1": member("b1", "b", used=900),
        "c1": member("c1", "c", used=800),
    }
    assert find_surplus(["leaving", "a1", "b1"], members, 2) == ["leaving"]
    assert find_surplus(["a1", "a2", "b1"], members, 2) == ["a2"]
    assert find_surplus(["a1", "b1", "c1"], members, 2) == ["b1"]
    assert find_surplus(list(members), members, 2) == ["leaving", "a2", "b1"]
    assert find_surplus(["leaving", "a1"], members, 2) == []


# Missing copies


@pytest.mark.lengthy
@FEW_EXAMPLES
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_repair_fixes_shortage_and_surplus_removal_does_not_undo_it(
    holders: list[str], members: dict[str, ReplicaNode], wanted: int
) -> None:
    """If a new copy could count as surplus, the cluster would keep creating and deleting it forever."""
    held = list(holders)
    for _ in range(len(NODES) + 1):
        lack = find_shortfall(held, members, wanted)
        if lack is None:
            break
        used_zones = {members[node].zone for node in held if node in members and members[node].counts}
        candidates = [node for node in members.values() if node.takes and node.node_id not in held]
        new_zone = [node for node in candidates if node.zone not in used_zones]
        held.append((new_zone or candidates)[0].node_id)
    assert find_shortfall(held, members, wanted) is None
    left = [node for node in held if node not in find_surplus(held, members, wanted)]
    again = find_shortfall(left, members, wanted)
    assert again is None, (held, left, again)


def test_shortage_depends_only_on_copy_count_without_named_zones() -> None:
    members = {name: member(name) for name in ("one", "two", "three")}
    assert find_shortfall(["one", "two"], members, 2) is None
    assert find_shortfall(["one"], members, 2) == CopyDeficit(1, 1, 1, 1000, is_urgent=True)
    assert find_shortfall([], members, 2) is None
    assert find_shortfall(["one", "two", "three"], members, 4) is None  # all three nodes already have a copy


def test_copies_in_one_zone_are_a_shortage_if_another_zone_accepts_copies() -> None:
    members = {"a1": member("a1", "a"), "a2": member("a2", "a"), "b1": member("b1", "b")}
    assert find_shortfall(["a1", "a2"], members, 2) == CopyDeficit(2, 0, 1, 1000, is_urgent=False)
    assert find_shortfall(["a1", "b1"], members, 2) is None
    full = {**members, "b1": member("b1", "b", takes=False)}
    assert find_shortfall(["a1", "a2"], full, 2) is None


def test_copy_on_draining_node_is_a_shortage_but_not_urgent_while_readable() -> None:
    members = {"one": member("one"), "two": member("two"), "leaving": member("leaving", staying=False)}
    lack = find_shortfall(["one", "leaving"], members, 2)
    assert lack is not None
    assert (lack.missing, lack.is_urgent) == (1, False)
    gone = {**members, "leaving": member("leaving", staying=False, online=False)}
    lack = find_shortfall(["one", "leaving"], gone, 2)
    assert lack is not None
    assert lack.is_urgent


# Rebalancing


@st.composite
def placements(draw: st.DrawFn) -> tuple[dict[str, ReplicaNode], dict[str, list[str]], dict[str, int], int]:
    """Generate the nodes, each chunk's holders and length, and the target number of copies."""
    nodes = draw(st.lists(st.sampled_from(NODES), unique=True, min_size=2))
    members = {
        node_id: replace(member(node_id, draw(st.sampled_from(["", "a", "b"]))), capacity_bytes=capacity)
        for node_id, capacity in zip(
            nodes, draw(st.lists(st.integers(500, 2000), min_size=7, max_size=7)), strict=False
        )
    }
    wanted = draw(st.integers(1, min(3, len(nodes))))
    filled = draw(st.lists(st.sampled_from(nodes), unique=True, min_size=wanted, max_size=len(nodes)))
    count = draw(st.integers(0, 40))
    held = {f"chunk{n}": draw(st.permutations(filled))[:wanted] for n in range(count)}
    return members, held, {chunk_id: draw(st.integers(1, 20)) for chunk_id in held}, wanted


@pytest.mark.lengthy
@settings(max_examples=60)
@given(placements(), st.floats(0.02, 0.5))
def test_rebalancing_terminates_and_keeps_copy_count_and_zones(
    case: tuple[dict[str, ReplicaNode], dict[str, list[str]], dict[str, int], int], gap: float
) -> None:
    members, held, lengths, wanted = case
    capacity = sum(node.capacity_bytes for node in members.values())
    for _ in range(len(held) * 2 + 1):
        survey = make_survey(members, held, lengths, wanted)
        fullness = {node: bytes_on_node(node, held, lengths) / members[node].capacity_bytes for node in members}
        move = plan_next_move(survey, gap)
        if move is None:
            break
        assert fullness[move.source] - fullness[move.target] > gap
        mean = sum(bytes_on_node(node, held, lengths) for node in members) / capacity
        left, step = move.max_bytes, 0
        for chunk_id, nodes in held.items():
            if any(group.holders == frozenset(nodes) for group in move.groups) and lengths[chunk_id] <= left:
                zones = len({members[node].zone for node in nodes})
                nodes.append(move.target)
                assert find_surplus(nodes, members_with_fullness(members, fullness), wanted) == [move.source]
                nodes.remove(move.source)
                assert len(nodes) == len(set(nodes)) == wanted
                assert len({members[node].zone for node in nodes}) >= zones
                left, step = left - lengths[chunk_id], step + lengths[chunk_id]
        if not step:
            break  # every chunk is larger than the remaining imbalance
        assert bytes_on_node(move.source, held, lengths) >= int(mean * members[move.source].capacity_bytes)
        assert bytes_on_node(move.target, held, lengths) <= mean * members[move.target].capacity_bytes
    else:
        raise AssertionError("it does not end")


def members_with_fullness(members: dict[str, ReplicaNode], fullness: dict[str, float]) -> dict[str, ReplicaNode]:
    return {
        node_id: replace(node, used_bytes=int(fullness[node_id] * node.capacity_bytes + 0.5))
        for node_id, node in members.items()
    }


def bytes_on_node(node_id: str, held: dict[str, list[str]], lengths: dict[str, int]) -> int:
    return sum(lengths[chunk_id] for chunk_id, nodes in held.items() if node_id in nodes)


def make_survey(
    members: dict[str, ReplicaNode], held: dict[str, list[str]], lengths: dict[str, int], wanted: int
) -> CopyDistribution:
    sizes: Counter[str] = Counter()
    chunks: Counter[str] = Counter()
    for chunk_id, nodes in held.items():
        key = ",".join(sorted(nodes))
        sizes[key] += lengths[chunk_id]
        chunks[key] += 1
    return CopyDistribution([ChunkGroup(key, chunks[key], sizes[key]) for key in sorted(chunks)], members, wanted)


def test_rebalancing_fills_new_empty_node_to_the_mean() -> None:
    members = {name: replace(member(name), free_bytes=1000) for name in ("one", "two", "three", "new")}
    pairs = [("one", "two"), ("two", "three"), ("one", "three")]
    held = {f"chunk{n}": list(pairs[n % 3]) for n in range(120)}
    lengths = dict.fromkeys(held, 10)
    while move := plan_next_move(make_survey(members, held, lengths, 2), 0.05):
        left = move.max_bytes
        for nodes in held.values():
            if left >= 10 and any(group.holders == frozenset(nodes) for group in move.groups):
                nodes.remove(move.source)
                nodes.append(move.target)
                left -= 10
    used = [bytes_on_node(node_id, held, lengths) for node_id in members]
    assert max(used) - min(used) <= 50
    assert sum(used) == 2400


def test_rebalancing_skips_small_gaps_unavailable_nodes_and_fully_replicated_chunks() -> None:
    members = {"full": member("full"), "empty": member("empty"), "other": member("other")}
    groups = [ChunkGroup("full,other", 10, 90)]
    assert plan_next_move(CopyDistribution(groups, members, 2), 0.1) is None
    assert plan_next_move(CopyDistribution(groups, members, 2), 0.05) is not None
    everywhere = [ChunkGroup("empty,full,other", 10, 90), ChunkGroup("full", 10, 90)]
    move = plan_next_move(CopyDistribution(everywhere, members, 2), 0.05)
    assert move is None  # surplus and missing copies are corrected before chunks are moved
    closed = {**members, "empty": member("empty", takes=False)}
    assert plan_next_move(CopyDistribution(groups, closed, 2), 0.05) is None
    two = {name: members[name] for name in ("full", "other")}
    small = {**two, "other": replace(two["other"], capacity_bytes=100_000)}
    assert plan_next_move(CopyDistribution(groups, small, 2), 0.05) is None


def test_copy_on_untrusted_node_is_replaced_urgently_and_causes_no_surplus() -> None:
    members = {node_id: member(node_id) for node_id in "abc"}
    members["a"] = replace(members["a"], is_trusted=False, counts=False, takes=False)
    lack = find_shortfall({"a", "b"}, members, 2)
    assert lack
    assert (lack.missing, lack.is_urgent) == (1, True)
    assert find_surplus("abc", members, 2) == find_surplus("ab", members, 1) == []
    members["a"] = replace(members["a"], is_staying=False)
    assert find_surplus("abc", members, 2) == ["a"]


def test_rebalancing_fills_new_node_in_proportion_to_earned_trust() -> None:
    survey = CopyDistribution([ChunkGroup("a,b", 900, 900)], {node_id: member(node_id) for node_id in "abc"}, 2)
    moves = [plan_next_move(survey, 0.1, {"c": earned}) for earned in (0, 0.25, 1)]
    assert [move and move.max_bytes for move in moves] == [30, 150, 300]
