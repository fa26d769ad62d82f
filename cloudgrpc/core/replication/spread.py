"""Analyse how copies are distributed to find missing copies, surplus copies and copies that should be moved.

Chunks stored on the same set of nodes are handled together as a group. There are far fewer groups than chunks.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.replication.placement import NEW_NODE_SHARE

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

# Fullness thresholds for the extra copies that cover for a frequently offline node. Extra copies are only created on
# nodes below the first threshold, and are deleted from nodes above the second. The gap between the two prevents a copy
# from being created every night and deleted every morning.
MAKE_EXTRAS_BELOW = 0.7
DELETE_EXTRAS_ABOVE = 0.8


@dataclass(frozen=True)
class ReplicaNode:
    """The parts of a node's state that affect how copies are distributed."""

    node_id: str
    # The node's `placement.zone_key`.
    zone: str
    is_online: bool
    # True unless the node is draining.
    is_staying: bool
    # Whether the node's good copies count as replicas. The node must be trusted, not draining, and either online or
    # only briefly offline.
    counts: bool
    # Whether the node accepts new copies.
    takes: bool
    free_bytes: int
    used_bytes: int
    capacity_bytes: int
    # Reads still try the copies on an untrusted node, but nothing relies on those copies.
    is_trusted: bool = True
    # See `core.nodes.absences` for both flags. A node is only expected back if it's offline now and is frequently
    # offline.
    is_often_away: bool = False
    is_expected_back: bool = False
    registered_at: int = 0
    # See `NodeState.size_bytes`.
    size_bytes: int = 0

    @property
    def fullness(self) -> float:
        return self.used_bytes / max(self.capacity_bytes, 1)

    @property
    def is_short_of_space(self) -> bool:
        return self.fullness > DELETE_EXTRAS_ABOVE


@dataclass(frozen=True)
class ChunkGroup:
    """Referenced chunks whose good copies are on the same set of nodes. `key` is the comma-separated node IDs."""

    key: str
    chunks: int
    # The total size of the group's chunks, counting one copy of each.
    size_bytes: int

    @property
    def holders(self) -> frozenset[str]:
        return frozenset(self.key.split(","))


@dataclass(frozen=True)
class CopyDistribution:
    """A snapshot of where the good copies were when last counted. Chunks with no good copy aren't in any group."""

    groups: Sequence[ChunkGroup]
    members: Mapping[str, ReplicaNode]
    # The target number of copies per chunk.
    wanted: int

    def with_offline_nodes(self, node_ids: Collection[str]) -> CopyDistribution:
        """Return a copy of this snapshot with the given nodes marked as offline."""
        offline = {
            node_id: replace(self.members[node_id], is_online=False) for node_id in node_ids if node_id in self.members
        }
        return replace(self, members={**self.members, **offline})

    def without_targets(self, node_ids: Collection[str]) -> CopyDistribution:
        """Return a copy of this snapshot in which the given nodes don't accept new copies."""
        excluded = {
            node_id: replace(self.members[node_id], takes=False) for node_id in node_ids if node_id in self.members
        }
        return replace(self, members={**self.members, **excluded})

    @property
    def lacks_copies(self) -> bool:
        """Whether any chunk is missing a copy that repair could create."""
        return any(find_shortfall(group.holders, self.members, self.wanted) for group in self.groups)


@dataclass(frozen=True)
class CopyDeficit:
    """The copies that each chunk of a group is missing."""

    # The number of existing copies that count as replicas.
    counted: int
    # The number of missing copies.
    copies: int
    # The number of additional zones that should have a copy.
    zones: int
    # The largest amount of free space on any node that could accept a copy.
    max_free_bytes: int
    # False if enough copies are readable, even if some are on draining nodes or share a zone.
    is_urgent: bool
    # Nodes that accept copies but are too full for one that only covers another node's routine downtime.
    too_full: frozenset[str] = frozenset()

    @property
    def missing(self) -> int:
        return max(self.copies, self.zones)


@dataclass(frozen=True)
class RebalanceMove:
    """A planned move of copies from one node to another. The chunks are chosen from `groups`."""

    source: str
    target: str
    max_bytes: int
    groups: Sequence[ChunkGroup]


def find_shortfall(holders: Collection[str], members: Mapping[str, ReplicaNode], wanted: int) -> CopyDeficit | None:
    """Return the shortfall for a chunk with good copies on `holders`, or None if it needs no more copies.

    Also return None if no other node can accept a copy, or if none of the holders is online.

    A chunk can be short of copies, or just short of zones if its copies could be spread more widely. A holder's copy
    counts (`counts`) if the node is trusted, not draining, and either online or only briefly offline. Possible targets
    are the members that accept new copies (`takes`). The result is urgent if fewer than `wanted` copies are readable.
    """
    holder_nodes = [members[node_id] for node_id in holders if node_id in members]
    if not any(node.is_online for node in holder_nodes):
        return None

    counted = [node for node in holder_nodes if node.counts]
    covered_zones = {node.zone for node in counted}
    missing_copies = max(0, wanted - len(counted))

    targets = [node for node in members.values() if node.takes and node.node_id not in holders]
    too_full: frozenset[str] = frozenset()
    if _is_replicated_after_return(holder_nodes, wanted):
        # The copy would only cover routine downtime, so it must not use storage that customers may need.
        too_full = frozenset(node.node_id for node in targets if node.fullness >= MAKE_EXTRAS_BELOW)
        targets = [node for node in targets if node.node_id not in too_full]
    if not missing_copies:
        # The chunk already has enough copies, so another is only useful in a different zone.
        targets = [node for node in targets if node.zone not in covered_zones]
    if not targets:
        return None

    possible_zones = covered_zones | {node.zone for node in targets}
    wanted_zones = min(wanted, len(possible_zones))
    missing_zones = max(0, wanted_zones - len(covered_zones))
    if not missing_copies and not missing_zones:
        return None

    # A copy on a draining node doesn't count as a replica, but it's still readable.
    readable = [node for node in holder_nodes if node.counts or (node.is_online and node.is_trusted)]
    return CopyDeficit(
        counted=len(counted),
        copies=missing_copies,
        zones=missing_zones,
        max_free_bytes=max(node.free_bytes for node in targets),
        is_urgent=len(readable) < wanted,
        too_full=too_full,
    )


def _is_replicated_after_return(holders: Sequence[ReplicaNode], wanted: int) -> bool:
    """Return whether a holder is expected back online and the chunk will then have all its copies."""
    expected_back = [node for node in holders if node.is_expected_back]
    present = [node for node in holders if node.counts and not node.is_expected_back]
    return bool(expected_back) and len(present) + len(expected_back) >= wanted


def find_surplus(holders: Iterable[str], members: Mapping[str, ReplicaNode], wanted: int) -> list[str]:
    """Return the nodes whose copies can be deleted, provided that the other copies are intact.

    Copies on draining nodes are chosen first, then copies that share a zone with another copy, then the copy on the
    fullest node. At least `wanted` copies remain on online nodes that aren't draining, in as many zones as possible.
    Copies on offline nodes are left alone, because they don't count and can't be verified. Copies on untrusted nodes
    are kept until the node is drained.

    A copy on a frequently offline node is kept as an extra, in addition to the `wanted` copies on other nodes. Extra
    copies are only deleted from nodes that are low on space.
    """
    online = [members[node_id] for node_id in sorted(holders) if node_id in members and members[node_id].is_online]
    retained = [node for node in online if node.is_staying and node.is_trusted]
    if len(retained) < wanted:
        return []
    removable = [node for node in online if not node.is_staying]
    while len(retained) > wanted:
        candidates = _find_removable(retained, wanted)
        if not candidates:
            break
        copies_by_zone = Counter(node.zone for node in retained)
        chosen = max(candidates, key=lambda node: (copies_by_zone[node.zone] > 1, node.fullness))
        retained.remove(chosen)
        removable.append(chosen)
    return [node.node_id for node in removable]


def _find_removable(retained: Sequence[ReplicaNode], wanted: int) -> list[ReplicaNode]:
    """Return the nodes that could give up their copy of a chunk.

    `retained` is the nodes that still have a copy. There must be more of them than the `wanted` number of copies.

    Unless the reliable nodes alone have too many copies, the extra ones cover for a frequently offline node. Those are
    only deleted from nodes that are low on space.
    """
    reliable = [node for node in retained if not node.is_often_away]
    if len(reliable) > wanted:
        return [node for node in reliable if _keeps_zones_without(node, reliable, wanted)]
    low_on_space = [node for node in retained if node.is_short_of_space]
    return [node for node in low_on_space if _keeps_zones_without(node, retained, wanted)]


def _keeps_zones_without(leaving: ReplicaNode, holders: Sequence[ReplicaNode], wanted: int) -> bool:
    """Return whether a chunk spans enough zones without this copy, so that repair won't recreate it."""
    zones_before = {node.zone for node in holders}
    zones_after = {node.zone for node in holders if node is not leaving}
    return len(zones_after) >= min(wanted, len(zones_before))


def plan_next_move(
    distribution: CopyDistribution, gap: float, earned: Mapping[str, float] | None = None
) -> RebalanceMove | None:
    """Plan the next move from a fuller node to an emptier one, or return None if the nodes are balanced.

    The two nodes must differ in fullness by more than `gap` (0 to 1). Fullness is calculated from the good copies in
    `distribution`, because the usage that nodes report would be out of date and would include chunks that are about to
    be deleted.

    A move never takes a node past the mean fullness of all nodes, so nothing has to be moved back later. A chunk is
    only moved if that makes its copy on the fuller node the surplus one. A new node is only filled to the fraction of
    the mean that it has `earned` by passing spot checks of its copies. Nodes that aren't in `earned` get a full share.

    A frequently offline node only receives copies from a reliable node if the reliable node is low on space,
    because repair would recreate those copies the next time the target goes offline.
    """
    members = _recalculate_usage(distribution)
    eligible_nodes = [node for node in members.values() if node.is_online and node.is_staying and node.is_trusted]
    total_used_bytes = sum(node.used_bytes for node in eligible_nodes)
    total_capacity_bytes = sum(node.capacity_bytes for node in eligible_nodes)
    mean_fullness = total_used_bytes / max(total_capacity_bytes, 1)
    by_fullness = sorted(eligible_nodes, key=lambda node: (node.fullness, node.node_id))
    writable_nodes = (node for node in by_fullness if node.takes)
    for target in writable_nodes:
        for source in reversed(by_fullness):
            if source.fullness - target.fullness <= gap:
                break
            if target.is_often_away and not (source.is_often_away or source.is_short_of_space):
                continue
            excess_bytes = source.used_bytes - mean_fullness * source.capacity_bytes
            # A new node needs some chunks before it can pass any checks.
            share = max(NEW_NODE_SHARE, (earned or {}).get(target.node_id, 1.0))
            deficit_bytes = share * mean_fullness * target.capacity_bytes - target.used_bytes
            max_bytes = int(min(excess_bytes, deficit_bytes, target.free_bytes))
            groups = _find_movable_groups(distribution, members, source.node_id, target.node_id)
            if groups and max_bytes > 0:
                return RebalanceMove(source.node_id, target.node_id, max_bytes, groups)
    return None


def _recalculate_usage(distribution: CopyDistribution) -> dict[str, ReplicaNode]:
    """Return the nodes with `used_bytes` calculated from their good copies."""
    used_by_node: Counter[str] = Counter()
    for group in distribution.groups:
        for node_id in group.holders:
            used_by_node[node_id] += group.size_bytes
    return {node_id: replace(node, used_bytes=used_by_node[node_id]) for node_id, node in distribution.members.items()}


def _find_movable_groups(
    distribution: CopyDistribution, members: Mapping[str, ReplicaNode], source: str, target: str
) -> list[ChunkGroup]:
    """Return the groups of chunks that can be moved from `source` to `target`.

    A move creates a new copy and then deletes a surplus one, so a group only qualifies if the copy on `source` would
    become the only surplus copy.
    """
    # `find_surplus` would keep an extra copy to cover for a frequently offline node, but a move doesn't change the
    # number of copies.
    members = {node_id: replace(node, is_often_away=False) for node_id, node in members.items()}
    return [
        group
        for group in distribution.groups
        if source in group.holders
        and target not in group.holders
        and find_surplus(group.holders | {target}, members, distribution.wanted) == [source]
    ]
