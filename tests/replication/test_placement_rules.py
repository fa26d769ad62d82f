"""Property tests for choosing the nodes that store copies, and for the number of copies."""

from __future__ import annotations

import math
import random
from collections import Counter
from typing import TYPE_CHECKING

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from cloudgrpc.core.replication.placement import (
    PlacementCandidate,
    count_target_copies,
    lower_quorum,
    rank_candidates,
    write_quorum,
)
from cloudgrpc.core.replication.pool import compute_storable_bytes, compute_zone_safe_bytes

if TYPE_CHECKING:
    from collections.abc import Collection

pytestmark = pytest.mark.quick

TB = 1 << 40
FREE = st.integers(-TB, 20 * TB) | st.integers(0, 10)
DRAWS = st.floats(1e-9, 1, exclude_max=True)
SMALL = st.integers(1, 20)
FEW_EXAMPLES = settings(max_examples=40)


ZONES = st.sampled_from(["", "east", "west", "north"])
TAKEN = st.lists(st.sampled_from(["east", "west", "node:node0"]), max_size=4)


@st.composite
def nodes_and_draws(draw: st.DrawFn, zones: st.SearchStrategy[str] = ZONES) -> list[tuple[PlacementCandidate, float]]:
    free = draw(st.lists(st.tuples(FREE, st.booleans(), zones, DRAWS), max_size=12))
    return [
        (PlacementCandidate(f"node{n}", free_bytes, suspect, zone), u)
        for n, (free_bytes, suspect, zone, u) in enumerate(free)
    ]


def rank_nodes(
    pairs: list[tuple[PlacementCandidate, float]], length: int, taken: Collection[str] = ()
) -> list[PlacementCandidate]:
    return rank_candidates([node for node, _ in pairs], length, [draw for _, draw in pairs], taken)


@FEW_EXAMPLES
@given(nodes_and_draws(), st.integers(0, TB), TAKEN)
def test_placement_includes_exactly_the_nodes_with_space(
    pairs: list[tuple[PlacementCandidate, float]], length: int, taken: list[str]
) -> None:
    eligible = [node for node, _ in pairs if node.free_bytes >= length and node.free_bytes > 0]
    assert sorted(node.node_id for node in rank_nodes(pairs, length, taken)) == sorted(
        node.node_id for node in eligible
    )


@FEW_EXAMPLES
@given(nodes_and_draws(), st.integers(0, TB), TAKEN)
def test_placement_puts_suspect_nodes_last(
    pairs: list[tuple[PlacementCandidate, float]], length: int, taken: list[str]
) -> None:
    suspects = [node.is_suspect for node in rank_nodes(pairs, length, taken)]
    assert suspects == sorted(suspects)


@FEW_EXAMPLES
@given(nodes_and_draws(), st.integers(0, TB))
def test_placement_spreads_first_nodes_across_all_zones_with_space(
    pairs: list[tuple[PlacementCandidate, float]], length: int
) -> None:
    trusted = [node for node in rank_nodes(pairs, length) if not node.is_suspect]
    zones = len({node.zone_key for node in trusted})
    for first in range(len(trusted) + 1):
        assert len({node.zone_key for node in trusted[:first]}) == min(first, zones)


@FEW_EXAMPLES
@given(nodes_and_draws(), st.integers(0, TB), TAKEN)
def test_placement_always_picks_remaining_zone_with_fewest_copies(
    pairs: list[tuple[PlacementCandidate, float]], length: int, taken: list[str]
) -> None:
    held = Counter(taken)
    trusted = [node for node in rank_nodes(pairs, length, taken) if not node.is_suspect]
    for index, node in enumerate(trusted):
        assert held[node.zone_key] == min(held[other.zone_key] for other in trusted[index:])
        held[node.zone_key] += 1


@FEW_EXAMPLES
@given(nodes_and_draws(st.just("")), st.integers(0, TB))
def test_placement_without_zones_depends_only_on_random_draw_and_free_space(
    pairs: list[tuple[PlacementCandidate, float]], length: int
) -> None:
    ranks = {node.node_id: (node.is_suspect, -math.log(draw) / max(node.free_bytes, 1)) for node, draw in pairs}
    ordered_ranks = [ranks[node.node_id] for node in rank_nodes(pairs, length)]
    assert ordered_ranks == sorted(ordered_ranks)


def test_copy_goes_to_zone_with_fewest_copies_regardless_of_free_space() -> None:
    nodes = [
        PlacementCandidate("east2", TB, zone="east"),
        PlacementCandidate("west1", 10, zone="west"),
        PlacementCandidate("alone", 5),
    ]
    held = [["east", "node:alone"], ["west", "east"], ["east", "east", "west", "node:alone", "node:alone"]]
    assert [rank_candidates(nodes, 1, [0.9, 0.1, 0.1], taken)[0].node_id for taken in held] == [
        "west1",
        "alone",
        "west1",
    ]


@FEW_EXAMPLES
@given(nodes_and_draws(), st.randoms(use_true_random=False))
def test_placement_does_not_depend_on_input_order(
    pairs: list[tuple[PlacementCandidate, float]], chance: random.Random
) -> None:
    eligible = [pair for pair in pairs if pair[0].free_bytes > 0]
    assume(len({math.log(draw) / node.free_bytes for node, draw in eligible}) == len(eligible))  # no ties
    shuffled = pairs[:]
    chance.shuffle(shuffled)
    assert rank_nodes(pairs, 1) == rank_nodes(shuffled, 1)


@pytest.mark.lengthy
@given(st.integers(1, TB), st.integers(1, TB), DRAWS)
def test_placement_prefers_emptier_node_for_equal_draws(one: int, other: int, draw: float) -> None:
    assume(one != other)
    nodes = [PlacementCandidate("one", one), PlacementCandidate("other", other)]
    assert rank_candidates(nodes, 1, [draw, draw])[0].free_bytes == max(one, other)


def test_node_is_chosen_first_in_proportion_to_free_space() -> None:
    rng = random.Random(1)
    nodes = [
        PlacementCandidate("half", 500),
        PlacementCandidate("third", 300),
        PlacementCandidate("fifth", 200),
        PlacementCandidate("late", 900, True),
    ]
    trials = 4_000
    first = [rank_candidates(nodes, 1, [rng.random() for _ in nodes])[0] for _ in range(trials)]
    for node, share in zip(nodes, [0.5, 0.3, 0.2, 0], strict=True):
        assert first.count(node) / trials == pytest.approx(share, abs=0.03)


def test_second_copies_are_spread_across_small_nodes_beside_huge_node() -> None:
    # One node has 10,000 times as much free space as the other two. Second copies should still be spread across both
    # small nodes.
    rng = random.Random(1)
    nodes = [
        PlacementCandidate("huge", 10 * TB),
        PlacementCandidate("small1", 1 << 30),
        PlacementCandidate("small2", 1 << 30),
    ]
    trials = 1_000
    second = [rank_candidates(nodes, 1, [rng.random() for _ in nodes])[1].node_id for _ in range(trials)]
    assert second.count("small2") / trials == pytest.approx(0.5, abs=0.06)


@given(SMALL, st.integers(0, 20))
def test_wanted_copies_never_exceed_registered_nodes(factor: int, registered: int) -> None:
    assert 1 <= count_target_copies(factor, registered) <= max(1, min(factor, registered))
    assert count_target_copies(factor, registered + 1) >= count_target_copies(factor, registered)
    assert count_target_copies(factor, factor + registered) == factor


@given(SMALL, SMALL, st.integers(0, 20))
def test_write_quorum_is_between_one_and_wanted_copies(setting: int, factor: int, registered: int) -> None:
    wanted = count_target_copies(factor, registered)
    quorum = write_quorum(setting, wanted)
    assert 1 <= quorum <= max(1, wanted)
    assert quorum <= setting


CAPACITIES = st.lists(st.integers(0, 1 << 50), min_size=1)


@given(CAPACITIES, SMALL)
def test_storable_bytes_never_falls_with_capacity_or_rises_with_copies(capacities: list[int], copies: int) -> None:
    first, *others = capacities
    storable = compute_storable_bytes(capacities, copies)
    assert (
        compute_storable_bytes([first + TB, *others], copies)
        >= storable
        >= compute_storable_bytes(capacities, copies + 1)
    )
    assert compute_storable_bytes([], copies) == 0


@given(CAPACITIES, st.integers(0, 1 << 50), SMALL)
def test_adding_node_never_lowers_storable_bytes(capacities: list[int], added: int, copies: int) -> None:
    assert compute_storable_bytes([*capacities, added], copies) >= compute_storable_bytes(capacities, copies)


@pytest.mark.parametrize(
    ("nodes", "copies", "storable", "zone_safe"),
    [
        ([("a", 2000), ("b", 40)], 2, 1000, 40),
        ([("a", 2000), ("b", 1200)], 2, 1200, 1200),
        ([("b", 2), ("c", 2), ("a", 1_000_000)], 2, 4, 4),
        ([("b", 2), ("a", 1_000_000)], 2, 2, 2),
        ([("a", 100), ("a", 100), ("b", 30)], 2, 115, 30),
        ([("a", 100), ("a", 30)], 2, 50, 0),
        ([("a", 2), ("a", 2), ("a", 2)], 2, 3, 0),
        ([("a", 900), ("b", 800), ("c", 10), ("d", 20)], 3, 566, 30),
        ([("a", 100)], 2, 50, 0),
    ],
)
def test_small_nodes_and_zones_limit_zone_safe_bytes_without_shrinking_pool(
    nodes: list[tuple[str, int]], copies: int, storable: int, zone_safe: int
) -> None:
    assert compute_storable_bytes([capacity for _, capacity in nodes], copies) == storable
    assert compute_zone_safe_bytes(nodes, copies) == zone_safe


def test_new_node_claiming_huge_capacity_earns_its_share_gradually() -> None:
    rng = random.Random(1)

    def share(earned: float) -> float:
        nodes = [
            PlacementCandidate("new", 1000 * TB, earned=earned),
            PlacementCandidate("old1", TB),
            PlacementCandidate("old2", TB),
        ]
        firsts = [rank_candidates(nodes, 1, [rng.uniform(1e-9, 1) for _ in nodes])[0].node_id for _ in range(2000)]
        return firsts.count("new") / len(firsts)

    assert 0.01 < share(0) < 0.04 < share(0.2) < 0.2 < share(0.5) < 0.9 < share(1)


@pytest.mark.parametrize(
    ("quorum", "node_count", "full_count", "expected"),
    [(2, 2, 0, 1), (2, 2, 1, 2), (2, 1, 1, 1), (3, 2, 2, 2), (1, 2, 1, 1), (2, 4, 0, 2)],
)
def test_lowered_quorum_counts_full_nodes_but_never_exceeds_the_node_count(quorum, node_count, full_count, expected):
    assert lower_quorum(quorum, node_count, full_count) == expected
