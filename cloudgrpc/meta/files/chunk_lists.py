"""List the chunks of a version in order, each with the nodes that hold a copy of it."""

from __future__ import annotations

import itertools
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from peewee import JOIN

from cloudgrpc.meta import prepared
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files.models import Entry, Extent, Version
from cloudgrpc.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.encryption.sealing import Seal


@dataclass(frozen=True)
class Holder:
    """A node with a copy of a chunk."""

    node_id: str
    is_good: bool


@dataclass(frozen=True)
class Piece:
    """A chunk of a version, with everything that is needed to read it.

    `holders` are the nodes with copies, except for copies that are about to be deleted.
    """

    position: int
    chunk_id: str
    length: int
    checksum: str
    holders: tuple[Holder, ...]
    # The seal is None if the chunk is not encrypted.
    seal: Seal | None = field(default=None, repr=False, compare=False)


def pieces(version_id: str, after: int, limit: int, seal: Seal | None = None) -> list[Piece]:
    """Return up to `limit` chunks of a version in order, beginning after the position `after`. -1 is the start.

    `seal` is the version's Seal, or None if the version was not encrypted when the file was looked up. If it has been
    encrypted since then, its Seal is read here.
    """
    # The query returns one row for each copy. The first five columns describe the chunk, and repeat in these rows.
    rows = _pieces(version_id, after, last=after + limit)
    found = []
    for chunk_columns, copies in itertools.groupby(rows, key=lambda row: row[:5]):
        position, chunk_id, length, checksum, is_sealed = chunk_columns
        if is_sealed and seal is None:
            owners_key, wrapped_key = _keys(version_id)[0]
            seal = sealing.seal_of(owners_key, wrapped_key)
        found.append(Piece(position, chunk_id, length, checksum, _holders(copies), seal if is_sealed else None))
    return found


@prepared.rows(tuple[int, str, int, str, int, str | None, str | None])
def _pieces(version_id: str, after: int, last: int) -> Any:
    return (
        Extent.select(
            Extent.position, Extent.chunk, Extent.length, Chunk.checksum, Chunk.is_sealed, Copy.node, Copy.state
        )
        .join(Chunk)
        .join(Copy, JOIN.LEFT_OUTER, on=(Copy.chunk == Chunk.chunk_id) & (Copy.state != "doomed"))
        .where((Extent.version == version_id) & (Extent.position > after) & (Extent.position <= last))
        .order_by(Extent.position)
    )


@prepared.rows(tuple[str, str])
def _keys(version_id: str) -> Any:
    query = Version.select(sealing.owners_key(Entry.account), Version.wrapped_key)
    return query.join(Entry).where(Version.version_id == version_id)


def _holders(copies: Iterable[tuple[Any, ...]]) -> tuple[Holder, ...]:
    """Return the nodes with copies of a chunk. A chunk without copies has a single row, in which the node is None."""
    return tuple(Holder(node_id, state == "good") for *_, node_id, state in copies if node_id is not None)
