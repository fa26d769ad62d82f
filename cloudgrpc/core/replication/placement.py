"""Choose which nodes store a chunk and how many copies it gets."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

# The fraction of its normal share of chunks that a new node gets. It isn't 0, because a node needs some chunks before
# it can pass any proofs (spot checks, see `scrub`).
NEW_NODE_SHARE = 0.05


@dataclass(frozen=True)
class PlacementCandidate:
    """An online node that accepts chunks. `free_bytes` is the free space it last reported."""

    node_id: str
    free_bytes: int
    # Whether the node failed recently. If so, it's only used when there aren't enough other nodes.
    is_suspect: bool = False
    zone: str = ""
    # Whether the node's connection is slow and busy. If so, the node is tried last, as far as zones allow.
    is_crowded: bool = False
    # The fraction of its share that the node has earned by passing proofs, from 0 to 1.
    earned: float = 1.0

    @property
    def zone_key(self) -> str:
        return zone_key(self.node_id, self.zone)


def zone_key(node_id: str, zone: str) -> str:
    """Return a key shared by all nodes that can fail together.

    The key is the node's zone, or a key unique to the node if it has no zone. Zone names can't contain ":", so the two
    kinds of key never collide.
    """
    return zone or f"node:{node_id}"


def count_target_copies(factor: int, staying: int) -> int:
    """Return how many copies a chunk should have. `factor` is the configured replication factor.

    `staying` is the number of nodes that aren't draining, whether or not they're online. The result is at least 1 even
    if every node is draining, because with 0 every copy would count as surplus.
    """
    return max(1, min(factor, staying))


def count_expected_copies(factor: int, staying: int, accepted: int) -> int:
    """Return how many copies a chunk has in a healthy cluster.

    See `count_target_copies` for `factor` and `staying`. `accepted` is the lower number of copies that the admin has
    agreed to, or 0 if there is none. If it's set, the result is one copy per staying node, but at least `accepted` and
    at most `factor`.
    """
    return min(factor, max(staying, accepted)) if accepted else factor


def write_quorum(setting: int, wanted: int) -> int:
    """Return how many copies must be on disk before an upload is confirmed: `setting`, capped at `wanted`."""
    return max(1, min(setting, wanted))


def lower_quorum(quorum: int, node_count: int, full_count: int = 0) -> int:
    """Lower the write quorum for a cluster whose admin has accepted fewer copies.

    This keeps uploads working when one disk is dead and a remote node is asleep at the same time. Uploads still write
    as many copies as the healthy online nodes allow, and repair creates the rest. Once enough nodes have been added,
    the full quorum applies again, even though the setting is still in the settings file.

    `full_count` of the nodes are online but full. Repair couldn't give them their copies, so they aren't left out.
    """
    tolerated_offline_count = 2
    return min(quorum, max(1, node_count - tolerated_offline_count, min(1 + full_count, node_count)))


def rank_candidates(
    candidates: Sequence[PlacementCandidate], length: int, draws: Sequence[float], taken: Collection[str] = ()
) -> list[PlacementCandidate]:
    """Return the nodes with at least `length` bytes free, in the order they should be tried.

    The order is one node from each zone, then a second from each zone, and so on, so the first k nodes are in k
    different zones if there are that many. `taken` contains the `zone_key` of each existing copy of the chunk, and
    zones with fewer copies come first. Suspect nodes would delay an upload, so they come last even if that puts two
    copies in one zone.

    Within these rules, the order is random and weighted by free space, so that chunks placed at the same time are
    spread across the nodes. If the emptiest node always came first, it would get all of them. The method is weighted
    sampling without replacement (Efraimidis and Spirakis, 2006), which sorts by u^(1/w). We sort by the logarithm
    instead, because the power evaluates to 0.0 for every small node next to a huge one. `draws` contains one random
    number u in (0, 1) per candidate.

    A new node starts with NEW_NODE_SHARE of its weight, and the free space it claims is capped at the highest free
    space of any other node. Each proof (spot check) that it passes multiplies the weight by the same factor, so
    claiming a huge capacity gives no early advantage.
    """
    suitable = [(node, draw) for node, draw in zip(candidates, draws, strict=True) if node.free_bytes >= max(length, 1)]
    # The cap for new nodes. Only the node that claims the largest free space can exceed it.
    second_largest_free_bytes = min(sorted(node.free_bytes for node, _ in suitable)[-2:], default=0)

    def rank(pair: tuple[PlacementCandidate, float]) -> tuple[bool, bool, float]:
        node, draw = pair
        new_node_weight = NEW_NODE_SHARE * min(node.free_bytes, second_largest_free_bytes)
        # Geometric interpolation: the new node's weight when `earned` is 0, and its free space when it's 1.
        weight = new_node_weight ** (1 - node.earned) * node.free_bytes**node.earned
        return node.is_suspect, node.is_crowded, -math.log(draw) / weight

    # A node's round is the number of copies that its zone would already have when the node is tried.
    copies_by_zone = Counter(taken)
    nodes_with_round = []
    for node, _ in sorted(suitable, key=rank):
        nodes_with_round.append((node, copies_by_zone[node.zone_key]))
        copies_by_zone[node.zone_key] += 1
    # The sort is stable, so it preserves the random order within each round.
    return [node for node, _ in sorted(nodes_with_round, key=lambda pair: (pair[0].is_suspect, pair[1]))]
