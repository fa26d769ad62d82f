"""Break down the pool's disk usage, and decide when a node or an account must free up space."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.replication.placement import count_expected_copies

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

# The disk usage above which a node deletes unused chunks before their grace period ends.
HIGH_WATERMARK = 0.9

# The disk usage at which it stops deleting them.
LOW_WATERMARK = 0.8

# Space for two chunks. On a tiny node, this is more than the ratios above would leave free.
HEADROOM_BYTES = 8 << 20

# The limit on an account's unused chunks, as a multiple of its quota.
UNUSED_QUOTA_MULTIPLE = 2

# The minimum for that limit, so that a tiny account can retry an upload without waiting.
MIN_UNUSED_BYTES = 32 << 20

# The minimum size that an unused chunk counts as, because even a tiny chunk takes up a disk block and database rows.
MIN_COUNTED_CHUNK_BYTES = 4 << 10

# A gateway recounts an account's unused chunks each time the account has uploaded `compute_unused_limit_bytes` divided
# by this number.
CHECKS_PER_LIMIT = 8


@dataclass(frozen=True)
class PoolUsage:
    """The disk space used by recorded copies across all nodes."""

    # One copy of the latest versions outside the trash.
    live_bytes: int = 0
    # One copy of the data that only previous versions and the trash need.
    history_bytes: int = 0
    # All copies of chunks that no file needs.
    deleted_bytes: int = 0
    # The second and later copies of the data that files need.
    replica_bytes: int = 0

    @property
    def total_bytes(self) -> int:
        return self.live_bytes + self.history_bytes + self.deleted_bytes + self.replica_bytes


def compute_storable_bytes(capacities: Sequence[int], copies: int, accepted: int = 0, sizes: Sequence[int] = ()) -> int:
    """Return how much content fits on nodes with these capacities, listed in the order the nodes joined.

    Each copy of a chunk goes to a different node. Zones don't limit the result, because copies can share a zone when
    the other zones are full. With fewer nodes than copies, space is still reserved for the missing copies, unless the
    admin has `accepted` fewer. Adding a node never lowers the result: see `_count_required_nodes`. `sizes` are the
    sizes that the nodes were given, if they differ from the capacities.
    """
    required_count = _count_required_nodes(sizes or capacities, copies, accepted)
    return _compute_storable_on_all(capacities[:required_count], copies, accepted)


def compute_uploadable_bytes(usage: Collection[tuple[int, int]], sizes: Sequence[int], copies: int) -> int:
    """Return how much more content the nodes can accept.

    `usage` lists each node's used bytes and capacity, in the order the nodes joined. `sizes` are the sizes that they
    were given.
    """
    required_count = _count_required_nodes(sizes, copies, accepted=0)
    free = [max(0, capacity - used) for used, capacity in usage]
    return _compute_storable_separately(free[:required_count], min(copies, required_count))


def find_outgrown_node_ids(
    usage: Mapping[str, tuple[int, int]], sizes: Sequence[int], copies: int, accepted: int = 0
) -> list[str]:
    """Return the nodes that uploads skip because they're nearly full and would reduce the cluster's capacity.

    `usage` contains the used bytes and capacity of each node that isn't draining, in the order the nodes joined.
    `sizes` are the sizes that they were given, because a disk that other files have filled isn't a small node.
    """
    required_count = _count_required_nodes(sizes, copies, accepted)
    later_ids = list(usage)[required_count:]
    return [node_id for node_id in later_ids if compute_excess_bytes(*usage[node_id], is_read_only=False)]


def _count_required_nodes(capacities: Sequence[int], copies: int, accepted: int) -> int:
    """Return how many nodes, counting from the first to join, give the cluster the largest capacity.

    With only a few nodes, each one must store a copy of everything, so a small node would limit the whole cluster. A
    small new node therefore takes copies only while it has space. After that, uploads continue without it, as they did
    before it joined.

    Nodes are ordered by when they joined, not by size. Otherwise a new node could claim a huge capacity, and that space
    would be sold with only a single copy.
    """
    # Once there are `copies` nodes, each extra node only adds storage. So it's enough to compare the full set with the
    # sets smaller than `copies`.
    counts = [len(capacities), *reversed(range(1, min(copies, len(capacities))))]
    # On a tie, `max` returns the first result, which has the most nodes.
    return max(counts, key=lambda count: _compute_storable_on_all(capacities[:count], copies, accepted))


def _compute_storable_on_all(capacities: Collection[int], copies: int, accepted: int) -> int:
    """Return how much content fits if all these nodes are used.

    Unless there are more nodes than `copies`, each node must store a copy of everything, so the smallest limits the
    result.
    """
    distinct_copies = min(copies, len(capacities))
    promised = count_expected_copies(copies, len(capacities), accepted)
    return min(sum(capacities) // promised, _compute_storable_separately(capacities, distinct_copies))


def compute_zone_safe_bytes(nodes: Iterable[tuple[str, int]], copies: int) -> int:
    """Return how much content fits if every copy of a chunk is in a different zone.

    `nodes` lists each node's `zone_key` and capacity.
    """
    capacity_by_zone: Counter[str] = Counter()
    for zone, capacity in nodes:
        capacity_by_zone[zone] += capacity
    return _compute_storable_separately(capacity_by_zone.values(), copies)


def _compute_storable_separately(capacities: Iterable[int], copies: int) -> int:
    """Return how much content fits if each node or zone stores at most one copy of a chunk.

    However big the n largest are, they can only store n copies. The remaining copies must fit in the rest.
    """
    largest_first = sorted(capacities, reverse=True)
    return min((sum(largest_first[n:]) // (copies - n) for n in range(copies)), default=0)


def compute_excess_bytes(used_bytes: int, capacity_bytes: int, *, is_read_only: bool) -> int:
    """Return how many bytes a node should free now.

    A read-only node counts as full, because its disk may be smaller than it reports.
    """
    limit = min(used_bytes, capacity_bytes) if is_read_only else capacity_bytes
    if used_bytes <= min(limit * HIGH_WATERMARK, limit - HEADROOM_BYTES):
        return 0
    return used_bytes - max(0, min(int(limit * LOW_WATERMARK), limit - HEADROOM_BYTES))


def compute_pool_excess_bytes(nodes: Iterable[tuple[int, int]], copies: int) -> int:
    """Return how many bytes must be freed before enough nodes have space for new copies.

    `nodes` lists each node's used bytes and capacity.
    """
    excesses = sorted(compute_excess_bytes(used, capacity, is_read_only=False) for used, capacity in nodes)
    return max(excesses[:copies], default=0)


def frees_enough_space(before: Collection[tuple[int, int]], after: Collection[tuple[int, int]], copies: int) -> bool:
    """Return whether a deletion would stop the pool from being nearly full, or let a full one accept uploads again.

    `before` and `after` list each node's used bytes and capacity.
    """

    def is_full(nodes: Collection[tuple[int, int]]) -> bool:
        return sum(capacity - used >= HEADROOM_BYTES for used, capacity in nodes) < min(copies, len(nodes))

    return not compute_pool_excess_bytes(after, copies) or (is_full(before) and not is_full(after))


def compute_unused_limit_bytes(quota_bytes: int) -> int:
    """Return how much space an account's deleted and discarded chunks may use when it uploads more.

    Each chunk is counted once.
    """
    return max(UNUSED_QUOTA_MULTIPLE * quota_bytes, MIN_UNUSED_BYTES)


def check_interval_bytes(quota_bytes: int) -> int:
    """Return how many bytes an account can upload before a gateway rechecks `compute_unused_limit_bytes`."""
    return compute_unused_limit_bytes(quota_bytes) // CHECKS_PER_LIMIT
