"""Total up chunks by the nodes that store them, and evaluate those totals against the nodes' current state."""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from cloudgrpc.core.replication.spread import ReplicaNode

# The holders key for chunks that have no good copy.
NO_HOLDERS = ""


@dataclass(frozen=True)
class ChunkTally:
    """Totals for a set of chunks. They're used for reporting and to direct work, but never to decide on a deletion."""

    # The number of chunks that files refer to.
    chunks: int = 0
    # The total size of those chunks, counting one copy of each.
    size_bytes: int = 0
    # The number of those chunks that are previews, which can be regenerated.
    previews: int = 0
    # The part of `size_bytes` that's only used by previous versions and the trash.
    history_bytes: int = 0
    # The number of referenced chunks that aren't encrypted.
    unsealed: int = 0
    bytes_unsealed: int = 0
    # The bytes saved by compression, counting one copy of each referenced chunk.
    saved_bytes: int = 0
    # The total size of all copies of unreferenced chunks.
    deleted_bytes: int = 0
    # The number of files outside the trash. Entries aren't stored on nodes, so they're counted under `NO_HOLDERS`.
    files: int = 0

    def __add__(self, other: ChunkTally) -> ChunkTally:
        return ChunkTally(*(getattr(self, name) + getattr(other, name) for name in TALLY_FIELDS))

    def __sub__(self, other: ChunkTally) -> ChunkTally:
        return ChunkTally(*(getattr(self, name) - getattr(other, name) for name in TALLY_FIELDS))


TALLY_FIELDS = tuple(field.name for field in fields(ChunkTally))
EMPTY_TALLY = ChunkTally()


@dataclass
class Redundancy:
    """How many referenced chunks have all, some or none of their copies."""

    # Chunks that have the target number of copies on trusted online nodes.
    whole: int = 0
    # Fully replicated chunks whose copies span fewer zones than they could.
    together: int = 0
    # Chunks with fewer copies than the target.
    missing: int = 0
    # Under-replicated chunks whose good copies are all on offline nodes.
    unreachable: int = 0
    # Chunks with no good copy on any node.
    lost: int = 0
    copies_missing: int = 0
    bytes_missing: int = 0
    # See `pool.PoolUsage` for this field and the next two.
    live_bytes: int = 0
    history_bytes: int = 0
    replica_bytes: int = 0
    # The bytes saved by compression across all copies.
    saved_bytes: int = 0


def sum_tallies(tallies: Iterable[ChunkTally]) -> ChunkTally:
    return sum(tallies, EMPTY_TALLY)


def compute_redundancy(
    tallies: Mapping[str, ChunkTally], members: Mapping[str, ReplicaNode], wanted: int
) -> Redundancy:
    """Count how many referenced chunks have all, some or none of their copies, for the cluster status.

    Each key of `tallies` is the comma-separated IDs of the nodes with a good copy. `members` contains every node, so a
    holder that isn't in it has been removed. A chunk is fully replicated (`whole`) if it has `wanted` copies on trusted
    online nodes. `together` counts the fully replicated chunks that could span more zones.

    Previews never count as lost or unreachable, because files can be read without them and lost previews are
    regenerated.
    """
    result = Redundancy()
    zones = min(wanted, len({node.zone for node in members.values() if node.is_staying}))
    for holders, tally in tallies.items():
        holder_nodes = [members[node_id] for node_id in holders.split(",") if node_id in members]
        healthy_zones = [node.zone for node in holder_nodes if node.is_online and node.is_trusted]
        content_chunks = tally.chunks - tally.previews
        shortfall = max(0, wanted - len(healthy_zones))
        if not holder_nodes:
            result.lost += content_chunks
            continue
        if not any(node.is_online for node in holder_nodes):
            result.unreachable += content_chunks
            result.missing += content_chunks
        elif shortfall:
            result.missing += tally.chunks
        else:
            result.whole += tally.chunks
            if len(set(healthy_zones)) < zones:
                result.together += tally.chunks
        result.copies_missing += shortfall * tally.chunks
        result.bytes_missing += shortfall * tally.size_bytes
        result.live_bytes += tally.size_bytes - tally.history_bytes
        result.history_bytes += tally.history_bytes
        result.replica_bytes += (len(holder_nodes) - 1) * tally.size_bytes
        result.saved_bytes += len(holder_nodes) * tally.saved_bytes
    return result
