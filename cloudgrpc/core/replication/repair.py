"""Plan which missing copies to create, their source and target nodes, and how fast to copy them."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.backoff import Backoff
from cloudgrpc.core.replication.placement import PlacementCandidate, rank_candidates, zone_key

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence

# The minimum fraction of its full rate that repair runs at. Missing copies must not have to wait until users are idle.
MIN_RATE_FRACTION = 0.25
# After counting a range, the audit pauses for 20 times as long as the count took, so that it doesn't keep a slow disk
# busy.
AUDIT_PAUSE_FACTOR = 20
# The delay before a chunk is copied again after a failure.
COPY_BACKOFF = Backoff(first_s=30.0, max_s=3600.0)


@dataclass(frozen=True)
class UnderReplicatedChunk:
    """A chunk with fewer good copies than wanted, or with copies in fewer zones than possible."""

    chunk_id: str
    length: int
    checksum: str
    # The nodes that have a good copy.
    holders: tuple[str, ...]
    # The nodes that must not get a copy, because they're about to delete theirs or have no spare storage.
    excluded_ids: frozenset[str]
    missing: int
    # The number of missing copies that must go to zones without a copy.
    spread: int = 0
    # The holders whose copies count, and whose zones are therefore taken.
    counted: tuple[str, ...] = ()
    # False if enough copies are still readable, in which case repair can be slow.
    is_urgent: bool = True


@dataclass(frozen=True)
class CopyOrder:
    chunk_id: str
    length: int
    checksum: str
    sources: tuple[str, ...]
    target: str
    is_urgent: bool = True


def plan_copies(
    under_replicated: Sequence[UnderReplicatedChunk],
    nodes: Mapping[str, PlacementCandidate],
    online: frozenset[str],
    draw_random: Callable[[], float],
    zones: Mapping[str, str] | None = None,
) -> list[CopyOrder]:
    """Return the copies to create: urgent ones first, then chunks with the fewest copies.

    Chunks with no online copy or no suitable target are skipped. `nodes` contains the nodes that accept new chunks, and
    `online` the nodes that copies can be read from. `draw_random` returns a new random number in (0, 1). `zones` maps
    node IDs to zones, for nodes that have one.
    """
    orders = []
    planned_bytes: dict[str, int] = {}
    for chunk in sorted(under_replicated, key=lambda item: (not item.is_urgent, len(item.holders))):
        sources = tuple(node for node in chunk.holders if node in online)
        if not sources:
            continue
        candidates = [
            replace(node, free_bytes=node.free_bytes - planned_bytes.get(node.node_id, 0))
            for node in nodes.values()
            if node.node_id not in chunk.excluded_ids and node.node_id not in chunk.holders
        ]
        # Only copies that count as replicas occupy a zone. A copy on a draining node, for example, doesn't.
        taken_zones = [zone_key(node_id, (zones or {}).get(node_id, "")) for node_id in chunk.counted]
        for target in _choose_targets(chunk, candidates, taken_zones, draw_random):
            planned_bytes[target.node_id] = planned_bytes.get(target.node_id, 0) + chunk.length
            orders.append(
                CopyOrder(
                    chunk.chunk_id,
                    chunk.length,
                    chunk.checksum,
                    sources,
                    target.node_id,
                    chunk.is_urgent,
                )
            )
    return orders


def adapt_rate(mib_s: float, load: float) -> float:
    """Return the repair rate, reduced for current user traffic. `mib_s` is the full rate.

    `load` is the fraction of the gateway's chunk slots in use, from 0 to 1. An idle gateway copies at the full rate,
    and a fully loaded gateway at a quarter of it.
    """
    return mib_s * max(MIN_RATE_FRACTION, 1 - load)


def audit_pause_s(elapsed_s: float) -> float:
    """Return how long the audit pauses after spending `elapsed_s` counting a range."""
    return elapsed_s * AUDIT_PAUSE_FACTOR


def _choose_targets(
    chunk: UnderReplicatedChunk,
    candidates: Sequence[PlacementCandidate],
    taken_zones: Collection[str],
    draw_random: Callable[[], float],
) -> list[PlacementCandidate]:
    """Choose the target nodes for the missing copies.

    `rank_candidates` puts zones without a copy first, except for nodes that failed recently. Of the missing copies,
    `chunk.spread` are only needed because the existing ones are in too few zones, and these are never created in a zone
    that already has a copy.
    """
    zones = list(taken_zones)
    targets: list[PlacementCandidate] = []
    for target in rank_candidates(candidates, chunk.length, [draw_random() for _ in candidates], zones):
        is_new_zone = target.zone_key not in zones
        accepts_any_zone = len(targets) < chunk.missing - chunk.spread
        if accepts_any_zone or (len(targets) < chunk.missing and is_new_zone):
            targets.append(target)
            zones.append(target.zone_key)
    return targets
