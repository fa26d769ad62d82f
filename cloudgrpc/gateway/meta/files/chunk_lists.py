"""List a version's chunks in order, each with the nodes that store a copy of it."""

from __future__ import annotations

import itertools
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from peewee import JOIN, ModelSelect

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from cloudgrpc.core.encryption.sealing import ContentCipher


# One row per copy: the version ID; the chunk's position, ID, length and checksum; whether the chunk is encrypted; and
# the copy's node and state.
_CopyRow = tuple[str, int, str, int, str, int, str | None, str | None]


@dataclass(frozen=True)
class ChunkReplica:
    """A node that stores a copy of a chunk."""

    node_id: str
    is_good: bool


@dataclass(frozen=True)
class VersionChunk:
    """One chunk of a version, with everything needed to read it.

    `holders` lists the nodes that store a copy, excluding copies that are marked for deletion.
    """

    position: int
    chunk_id: str
    length: int
    checksum: str
    holders: tuple[ChunkReplica, ...]
    # None if the chunk isn't encrypted.
    seal: ContentCipher | None = field(default=None, repr=False, compare=False)


def list_chunks(version_id: str, after: int, limit: int, cipher: ContentCipher | None = None) -> list[VersionChunk]:
    """Return up to `limit` chunks of a version in order, starting after position `after` (-1 for the start).

    `cipher` is the version's cipher, or None if the version wasn't encrypted when the file was looked up. If it has
    been encrypted since then, its cipher is loaded here.
    """
    rows = _list_copies_between(version_id, after, last=after + limit)
    if cipher is None and any(is_sealed for *_, is_sealed, _node_id, _state in rows):
        owners_key, wrapped_key = _select_keys(version_id)[0]
        cipher = sealing.get_seal(owners_key, wrapped_key)
    return [chunk for _, chunk in _rows_to_chunks(rows, {version_id: cipher})]


def get_chunks_at(position: int, seals: Mapping[str, ContentCipher | None]) -> dict[str, VersionChunk]:
    """Return the chunk at `position` of each version that has one.

    Both `seals` (the versions' ciphers) and the result are keyed by version ID. This function never loads a cipher. A
    caller that only fetches the stored bytes passes None, so it isn't affected by damaged keys.
    """
    return dict(_rows_to_chunks(_list_copies_at(position, list(seals)), seals))


def _rows_to_chunks(
    rows: Iterable[_CopyRow], seals: Mapping[str, ContentCipher | None]
) -> Iterator[tuple[str, VersionChunk]]:
    """Yield each chunk with its version ID. The rows for one chunk must be consecutive."""
    for chunk_columns, copies in itertools.groupby(rows, key=lambda row: row[:6]):
        version_id, position, chunk_id, length, checksum, is_sealed = chunk_columns
        cipher = seals[version_id] if is_sealed else None
        yield version_id, VersionChunk(position, chunk_id, length, checksum, _to_holders(copies), cipher)


def _copies_query() -> ModelSelect[Extent]:
    chunk_columns = Extent.position, Extent.chunk, Extent.length, Chunk.checksum, Chunk.is_sealed
    return (
        Extent.select(Extent.version, *chunk_columns, Copy.node, Copy.state)
        .join(Chunk)
        .join(Copy, JOIN.LEFT_OUTER, on=(Copy.chunk == Chunk.chunk_id) & (Copy.state != "doomed"))
    )


@prepared.rows(_CopyRow)
def _list_copies_between(version_id: str, after: int, last: int) -> ModelSelect[Extent]:
    query = _copies_query().where(Extent.version == version_id, Extent.position > after, Extent.position <= last)
    return query.order_by(Extent.position)


@prepared.rows(_CopyRow)
def _list_copies_at(position: int, version_ids: Sequence[str]) -> ModelSelect[Extent]:
    return _copies_query().where(Extent.version.in_(version_ids), Extent.position == position).order_by(Extent.version)


@prepared.rows(tuple[str, str])
def _select_keys(version_id: str) -> ModelSelect[Version]:
    query = Version.select(sealing.owner_key_subquery(Entry.account), Version.wrapped_key)
    return query.join(Entry).where(Version.version_id == version_id)


def _to_holders(copies: Iterable[tuple[Any, ...]]) -> tuple[ChunkReplica, ...]:
    """Return the nodes that store copies of a chunk.

    A chunk without copies has a single row whose node is None.
    """
    return tuple(ChunkReplica(node_id, state == "good") for *_, node_id, state in copies if node_id is not None)
