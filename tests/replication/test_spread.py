"""Property tests for copy placement: finding missing and surplus copies, and checking that rebalancing terminates."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudgrpc.core.replication.spread import Group, Lack, Member, Survey, lacking, next_move, surplus

pytestmark = pytest.mark.quick

NODES = [f"node{n}" for n in range(7)]
FEW = settings(max_examples=150)
HOLDERS = st.lists(st.sampled_from(NODES), unique=True, max_size=6)


def member(
    node_id: str, zone: str = "", *, online: bool = True, staying: bool = True, takes: bool = True, used: int = 0
) -> Member:
    return Member(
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
def clusters(draw: st.DrawFn) -> dict[str, Member]:
    members = {}
    for node_id in draw(st.lists(st.sampled_from(NODES), unique=True, min_size=1)):
        made = member(
            node_id,
            draw(st.sampled_from(["", "", "a", "b", "c"])),
            online=draw(st.booleans()) or draw(st.booleans()),
            staying=draw(st.booleans()) or draw(st.booleans()),
            takes=draw(st.booleans()),
            used=draw(st.integers(0, 1000)),
        )
        waited_for = made.is_staying and not made.is_online and draw(st.booleans())
        members[node_id] = replace(made, counts=made.counts or waited_for)
    return members


def stay(holders: list[str], members: dict[str, Member], going: list[str]) -> list[Member]:
    """Return the holders that can still serve the chunk after the nodes in `going` have deleted their copies."""
    return [
        members[one]
        for one in holders
        if one in members and one not in going and members[one].is_online and members[one].is_staying
    ]


# Surplus copies


@FEW
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_never_fewer_copies_than_wanted_stay(holders: list[str], members: dict[str, Member], wanted: int) -> None:
    going = surplus(holders, members, wanted)
    assert set(going) <= set(holders) & set(members)
    assert len(set(going)) == len(going)
    if going:
        assert len(stay(holders, members, going)) == wanted


@FEW
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_removing_the_surplus_leaves_exactly_the_wanted_copies(
    holders: list[str], members: dict[str, Member], wanted: int
) -> None:
    going = surplus(holders, members, wanted)
    if len(stay(holders, members, [])) >= wanted:
        left = [one for one in holders if one in members and members[one].is_online and one not in going]
        assert len(left) == wanted
        assert all(members[one].is_staying for one in left)


@FEW
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_copies_stay_in_as_many_zones_as_they_can(holders: list[str], members: dict[str, Member], wanted: int) -> None:
    going = surplus(holders, members, wanted)
    if going:
        before = {one.zone for one in stay(holders, members, [])}
        after = {one.zone for one in stay(holders, members, going)}
        assert len(after) == min(len(before), wanted)


def test_first_go_draining_nodes_then_doubled_zones_then_the_fullest() -> None:
    members = {
        "leaving": member("leaving", staying=False),
        "a1": member("a1", "a", used=100),
        "a2": member("a2", "a", used=200),
        "b1": member("b1", "b", used=900),
        "c1": member("c1", "c", used=800),
    }
    assert surplus(["leaving", "a1", "b1"], members, 2) == ["leaving"]
    assert surplus(["a1", "a2", "b1"], members, 2) == ["a2"]
    assert surplus(["a1", "b1", "c1"], members, 2) == ["b1"]
    assert surplus(list(members), members, 2) == ["leaving", "a2", "b1"]
    assert surplus(["leaving", "a1"], members, 2) == []


# Missing copies


@FEW
@given(HOLDERS, clusters(), st.integers(1, 4))
def test_what_was_made_for_a_lack_ends_it_and_is_not_given_up_again(
    holders: list[str], members: dict[str, Member], wanted: int
) -> None:
    """Otherwise the cluster would keep creating and deleting the same copy forever."""
    held = list(holders)
    for _ in range(len(NODES) + 1):
        lack = lacking(held, members, wanted)
        if lack is None:
            break
        taken = {members[one].zone for one in held if one in members and members[one].counts}
        takers = [one for one in members.values() if one.takes and one.node_id not in held]
        new_zone = [one for one in takers if one.zone not in taken]
        held.append((new_zone or takers)[0].node_id)
    assert lacking(held, members, wanted) is None
    left = [one for one in held if one not in surplus(held, members, wanted)]
    again = lacking(left, members, wanted)
    assert again is None, (held, left, again)


def test_without_named_zones_only_copies_are_lacking() -> None:
    members = {name: member(name) for name in ("one", "two", "three")}
    assert lacking(["one", "two"], members, 2) is None
    assert lacking(["one"], members, 2) == Lack(1, 1, 1, 1000, is_urgent=True)
    assert lacking([], members, 2) is None
    assert lacking(["one", "two", "three"], members, 4) is None  # all three nodes already have a copy


def test_copies_in_one_zone_lack_another_while_a_node_there_can_take_one() -> None:
    members = {"a1": member("a1", "a"), "a2": member("a2", "a"), "b1": member("b1", "b")}
    assert lacking(["a1", "a2"], members, 2) == Lack(2, 0, 1, 1000, is_urgent=False)
    assert lacking(["a1", "b1"], members, 2) is None
    full = {**members, "b1": member("b1", "b", takes=False)}
    assert lacking(["a1", "a2"], full, 2) is None


def test_what_a_draining_node_holds_is_lacking_but_not_urgent_while_it_can_be_read() -> None:
    members = {"one": member("one"), "two": member("two"), "leaving": member("leaving", staying=False)}
    lack = lacking(["one", "leaving"], members, 2)
    assert lack is not None
    assert (lack.missing, lack.is_urgent) == (1, False)
    gone = {**members, "leaving": member("leaving", staying=False, online=False)}
    lack = lacking(["one", "leaving"], gone, 2)
    assert lack is not None
    assert lack.is_urgent


# Rebalancing


@st.composite
def stored(draw: st.DrawFn) -> tuple[dict[str, Member], dict[str, list[str]], dict[str, int], int]:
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


@settings(max_examples=60)
@given(stored(), st.floats(0.02, 0.5))
def test_evening_out_ends_never_goes_below_the_wanted_copies_and_moves_no_byte_twice(
    case: tuple[dict[str, Member], dict[str, list[str]], dict[str, int], int], gap: float
) -> None:
    members, held, lengths, wanted = case
    capacity = sum(one.capacity_bytes for one in members.values())
    for _ in range(len(held) * 2 + 1):
        survey = survey_of(members, held, lengths, wanted)
        fullness = {one: used_on(one, held, lengths) / members[one].capacity_bytes for one in members}
        move = next_move(survey, gap)
        if move is None:
            break
        assert fullness[move.source] - fullness[move.target] > gap
        mean = sum(used_on(one, held, lengths) for one in members) / capacity
        left, step = move.max_bytes, 0
        for chunk_id, nodes in held.items():
            if any(group.holders == frozenset(nodes) for group in move.groups) and lengths[chunk_id] <= left:
                zones = len({members[one].zone for one in nodes})
                nodes.append(move.target)
                assert surplus(nodes, members_by(members, fullness), wanted) == [move.source]
                nodes.remove(move.source)
                assert len(nodes) == len(set(nodes)) == wanted
                assert len({members[one].zone for one in nodes}) >= zones
                left, step = left - lengths[chunk_id], step + lengths[chunk_id]
        if not step:
            break  # every chunk is larger than the remaining imbalance
        assert used_on(move.source, held, lengths) >= int(mean * members[move.source].capacity_bytes)
        assert used_on(move.target, held, lengths) <= mean * members[move.target].capacity_bytes
    else:
        raise AssertionError("it does not end")


def members_by(members: dict[str, Member], fullness: dict[str, float]) -> dict[str, Member]:
    return {one: replace(it, used_bytes=int(fullness[one] * it.capacity_bytes + 0.5)) for one, it in members.items()}


def used_on(node_id: str, held: dict[str, list[str]], lengths: dict[str, int]) -> int:
    return sum(lengths[chunk_id] for chunk_id, nodes in held.items() if node_id in nodes)


def survey_of(members: dict[str, Member], held: dict[str, list[str]], lengths: dict[str, int], wanted: int) -> Survey:
    sizes: Counter[str] = Counter()
    chunks: Counter[str] = Counter()
    for chunk_id, nodes in held.items():
        key = ",".join(sorted(nodes))
        sizes[key] += lengths[chunk_id]
        chunks[key] += 1
    return Survey([Group(key, chunks[key], sizes[key]) for key in sorted(chunks)], members, wanted)


def test_a_new_empty_node_is_filled_up_to_the_mean() -> None:
    members = {name: replace(member(name), free_bytes=1000) for name in ("one", "two", "three", "new")}
    pairs = [("one", "two"), ("two", "three"), ("one", "three")]
    held = {f"chunk{n}": list(pairs[n % 3]) for n in range(120)}
    lengths = dict.fromkeys(held, 10)
    while move := next_move(survey_of(members, held, lengths, 2), 0.05):
        left = move.max_bytes
        for nodes in held.values():
            if left >= 10 and any(group.holders == frozenset(nodes) for group in move.groups):
                nodes.remove(move.source)
                nodes.append(move.target)
                left -= 10
    used = [used_on(one, held, lengths) for one in members]
    assert max(used) - min(used) <= 50
    assert sum(used) == 2400


def test_nothing_moves_below_the_difference_to_a_node_that_takes_none_or_where_all_hold_all() -> None:
    members = {"full": member("full"), "empty": member("empty"), "other": member("other")}
    groups = [Group("full,other", 10, 90)]
    assert next_move(Survey(groups, members, 2), 0.1) is None
    assert next_move(Survey(groups, members, 2), 0.05) is not None
    everywhere = [Group("empty,full,other", 10, 90), Group("full", 10, 90)]
    move = next_move(Survey(everywhere, members, 2), 0.05)
    assert move is None  # surplus and missing copies are corrected before chunks are moved
    closed = {**members, "empty": member("empty", takes=False)}
    assert next_move(Survey(groups, closed, 2), 0.05) is None
    two = {name: members[name] for name in ("full", "other")}
    small = {**two, "other": replace(two["other"], capacity_bytes=100_000)}
    assert next_move(Survey(groups, small, 2), 0.05) is None


def test_a_copy_on_a_distrusted_node_is_replaced_urgently_and_makes_no_other_copy_surplus() -> None:
    members = {one: member(one) for one in "abc"}
    members["a"] = replace(members["a"], is_trusted=False, counts=False, takes=False)
    lack = lacking({"a", "b"}, members, 2)
    assert lack
    assert (lack.missing, lack.is_urgent) == (1, True)
    assert surplus("abc", members, 2) == surplus("ab", members, 1) == []
    members["a"] = replace(members["a"], is_staying=False)
    assert surplus("abc", members, 2) == ["a"]


def test_rebalancing_fills_a_new_node_only_as_far_as_it_has_earned() -> None:
    survey = Survey([Group("a,b", 900, 900)], {one: member(one) for one in "abc"}, 2)
    moves = [next_move(survey, 0.1, {"c": earned}) for earned in (0, 0.25, 1)]
    assert [move and move.max_bytes for move in moves] == [30, 150, 300]
