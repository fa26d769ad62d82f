"""Total up chunks by the nodes that store them, and evaluate those totals against the nodes' current state."""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from cloudgrpc.core.replication.spread import Member

# The holders key for chunks that have no good copy.
NOBODY = ""


@dataclass(frozen=True)
class Tally:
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
    # The number of files outside the trash. Entries aren't stored on nodes, so they're counted under `NOBODY`.
    files: int = 0

    def __add__(self, other: Tally) -> Tally:
        return Tally(*(getattr(self, name) + getattr(other, name) for name in SUMS))

    def __sub__(self, other: Tally) -> Tally:
        return Tally(*(getattr(self, name) - getattr(other, name) for name in SUMS))


SUMS = tuple(field.name for field in fields(Tally))
NOTHING = Tally()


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
    # See `pool.DiskUse` for this field and the next two.
    live_bytes: int = 0
    history_bytes: int = 0
    replica_bytes: int = 0
    # The bytes saved by compression across all copies.
    saved_bytes: int = 0


def total(tallies: Iterable[Tally]) -> Tally:
    return sum(tallies, NOTHING)


def redundancy(tallies: Mapping[str, Tally], members: Mapping[str, Member], wanted: int) -> Redundancy:
    """Count how many referenced chunks have all, some or none of their copies, for the cluster status.

    Each key of `tallies` is the comma-separated IDs of the nodes with a good copy. `members` contains every node, so a
    holder that isn't in it has been removed. A chunk is fully replicated (`whole`) if it has `wanted` copies on trusted
    online nodes. `together` counts the fully replicated chunks that could span more zones.

    Previews never count as lost or unreachable, because files can be read without them and lost previews are
    regenerated.
    """
    found = Redundancy()
    zones = min(wanted, len({one.zone for one in members.values() if one.is_staying}))
    for holders, tally in tallies.items():
        there = [members[node_id] for node_id in holders.split(",") if node_id in members]
        sound = [one.zone for one in there if one.is_online and one.is_trusted]
        content = tally.chunks - tally.previews
        lacking = max(0, wanted - len(sound))
        if not there:
            found.lost += content
            continue
        if not any(one.is_online for one in there):
            found.unreachable += content
            found.missing += content
        elif lacking:
            found.missing += tally.chunks
        else:
            found.whole += tally.chunks
            if len(set(sound)) < zones:
                found.together += tally.chunks
        found.copies_missing += lacking * tally.chunks
        found.bytes_missing += lacking * tally.size_bytes
        found.live_bytes += tally.size_bytes - tally.history_bytes
        found.history_bytes += tally.history_bytes
        found.replica_bytes += (len(there) - 1) * tally.size_bytes
        found.saved_bytes += len(there) * tally.saved_bytes
    return found
