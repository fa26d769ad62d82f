"""Add up chunks by the nodes that hold them, and judge the sums by the present state of the nodes."""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from cloudgrpc.core.replication.spread import Member

NOBODY = ""  # the holders of chunks without a good copy


@dataclass(frozen=True)
class Tally:
    """The sums of some chunks. They report and they direct work, but never decide a deletion."""

    chunks: int = 0  # that files need
    size_bytes: int = 0  # of one copy of these
    previews: int = 0  # those of them that can be made again
    history_bytes: int = 0  # the part of size_bytes that only older versions and the trash need
    unsealed: int = 0  # needed chunks that are not encrypted
    bytes_unsealed: int = 0
    saved_bytes: int = 0  # by compression, of one copy of the needed chunks
    deleted_bytes: int = 0  # of all copies of the chunks that no file needs
    files: int = 0  # outside the trash; no node holds an entry, so they count for NOBODY

    def __add__(self, other: Tally) -> Tally:
        return Tally(*(getattr(self, name) + getattr(other, name) for name in SUMS))

    def __sub__(self, other: Tally) -> Tally:
        return Tally(*(getattr(self, name) - getattr(other, name) for name in SUMS))


SUMS = tuple(field.name for field in fields(Tally))
NOTHING = Tally()


@dataclass
class Redundancy:
    """How many of the chunks that files need have all, some or none of their copies."""

    whole: int = 0  # with all wanted copies on trusted online nodes
    together: int = 0  # those of them whose copies are in fewer zones than they could be
    missing: int = 0  # with fewer copies
    unreachable: int = 0  # those of them whose good copies are all on offline nodes
    lost: int = 0  # without a good copy on any node
    copies_missing: int = 0
    bytes_missing: int = 0
    live_bytes: int = 0  # this and the next two are as in `pool.DiskUse`
    history_bytes: int = 0
    replica_bytes: int = 0
    saved_bytes: int = 0  # by compression, of all copies


def total(tallies: Iterable[Tally]) -> Tally:
    return sum(tallies, NOTHING)


def redundancy(tallies: Mapping[str, Tally], members: Mapping[str, Member], wanted: int) -> Redundancy:
    """Judge tallies by their holders. `members` has all nodes, so a holder that it lacks was removed.

    Every file can be read without its previews, and lost ones are made again. So they are never lost or unreachable.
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
