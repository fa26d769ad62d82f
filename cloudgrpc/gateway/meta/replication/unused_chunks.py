"""Track who owns the unused chunks on disk, and where uploads may have left unacknowledged files.

Each possible location is recorded as a stray, even though the node may not have the file. If it doesn't, the node's
next inventory removes the stray.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL, Case, Cast, ColumnBase, Expression, ModelDelete, ModelInsert, ModelSelect, Value, fn

from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import UploadEnded
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.files.tree import split_batches
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.gateway.meta.transfers.models import Receipt, Upload, UploadChunk

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

LAST_POSITION = 2**31 - 1


@dataclass(frozen=True)
class UploadOwner:
    """The account that owns the drive being uploaded to."""

    account_id: str
    quota_bytes: int


def get_chunk_owners(chunk_ids: Sequence[str]) -> dict[str, UploadOwner]:
    """Return the owner of each given chunk that still belongs to an open upload."""
    return {
        chunk_id: UploadOwner(account_id, quota_bytes) for chunk_id, account_id, quota_bytes in _list_owners(chunk_ids)
    }


def get_upload_owner(upload_id: str) -> UploadOwner:
    """Return the owner of an upload. Raises: UploadEnded."""
    row = _get_owner(upload_id)
    if row is None:
        raise UploadEnded
    return row


def record_tickets(places: Iterable[tuple[str, str]]) -> None:
    """Record that a client is allowed to write these chunks to these nodes. It may do so without reporting it."""
    timestamp = now()
    for chunk_id, node_id in places:
        _record_ticket(chunk_id, node_id, timestamp)


def record_acknowledgements(places: Iterable[tuple[str, str]]) -> None:
    """Record that these chunk files have been acknowledged by their nodes, so they aren't strays."""
    for chunk_id, node_id in places:
        _delete_stray(chunk_id, node_id)


def discard(upload_id: str, first: int = 0, last: int = LAST_POSITION) -> None:
    """Turn an open upload's chunks at positions `first` to `last` (inclusive) into orphans.

    The orphans count against the drive's owner. A chunk with no acknowledgements could be on any node. The caller must
    have locked the upload's row.
    """
    chunk_range = upload_id, first, last
    if _adopt_chunks(now(), *chunk_range):
        _adopt_copies(now(), *chunk_range)
        _add_strays_on_all_nodes(now(), *chunk_range)
        _delete_upload_chunks(*chunk_range)


def delete_unsent(chunk_ids: Sequence[str]) -> None:
    """Delete all rows for planned chunks that can't be on any node because their IDs never left the gateway."""
    for batch in split_batches(chunk_ids):
        is_planned = UploadChunk.chunk_id.in_(batch)
        their_uploads = UploadChunk.select(UploadChunk.upload).where(is_planned)
        rows(locked(Upload.select(Upload.upload_id).where(Upload.upload_id.in_(their_uploads))))
        UploadChunk.delete().where(is_planned).execute()
        Chunk.delete().where(Chunk.chunk_id.in_(batch)).execute()
        Stray.delete().where(Stray.chunk_id.in_(batch)).execute()


@prepared.change
def _adopt_chunks(moment: int, upload_id: str, first: int, last: int) -> ModelInsert:
    """Insert an upload's chunks into `Chunk` as unreferenced, so that garbage collection deletes their files.

    An unacknowledged chunk has no length yet, so its length is estimated from the upload's size and the chunk's
    position.
    """
    is_sealed = Upload.wrapped_key != ""
    rest = Upload.size_bytes - UploadChunk.position.cast("BIGINT") * CHUNK_BYTES
    # In a multipart upload, a chunk's position says nothing about its length, so assume a full chunk.
    is_last = Upload.next_slot.is_null() & (rest < CHUNK_BYTES)
    length = fn.COALESCE(UploadChunk.length, Case(None, [(is_last, rest)], CHUNK_BYTES))
    columns = {
        Chunk.chunk_id: UploadChunk.chunk_id,
        Chunk.length: length - UploadChunk.saved_bytes + Case(None, [(is_sealed, TAG_BYTES)], 0),
        Chunk.checksum: UploadChunk.checksum,
        Chunk.created_at: _as_bigint(moment),
        Chunk.unreferenced_at: _as_bigint(moment),
        Chunk.is_sealed: is_sealed,
        Chunk.saved_bytes: UploadChunk.saved_bytes,
        Chunk.account_id: Upload.account,
    }
    query = UploadChunk.select(*columns.values()).join(Upload).where(_is_in_range(upload_id, first, last))
    return Chunk.insert_from(query, list(columns))


def _is_in_range(upload_id: str, first: int, last: int) -> Expression:
    return (UploadChunk.upload == upload_id) & UploadChunk.position.between(first, last)


def _as_bigint(moment: int) -> ColumnBase:
    # Without a cast, PostgreSQL treats a parameter in a SELECT as text.
    return Cast(moment, "BIGINT")


def _insert_strays(places: Any) -> ModelInsert:
    return Stray.insert_from(places, [Stray.chunk_id, Stray.node, Stray.first_seen_at]).on_conflict_ignore()


@prepared.rows(tuple[str, str, int])
def _list_owners(ids: Sequence[str]) -> ModelSelect[UploadChunk]:
    query = UploadChunk.select(UploadChunk.chunk_id, Account.account_id, Account.quota_bytes)
    return query.join(Upload).join(Account).where(UploadChunk.chunk_id.in_(ids))


@prepared.row(UploadOwner)
def _get_owner(upload_id: str) -> ModelSelect[Upload]:
    return Upload.select(Account.account_id, Account.quota_bytes).join(Account).where(Upload.upload_id == upload_id)


@prepared.change
def _record_ticket(chunk_id: str, node_id: str, moment: int) -> ModelInsert:
    return _insert_strays(Node.select(chunk_id, Node.node_id, _as_bigint(moment)).where(Node.node_id == node_id))


@prepared.change
def _delete_stray(chunk_id: str, node_id: str) -> ModelDelete:
    return Stray.delete().where((Stray.node == node_id) & (Stray.chunk_id == chunk_id))


@prepared.change
def _adopt_copies(moment: int, upload_id: str, first: int, last: int) -> ModelInsert:
    query = Receipt.select(Receipt.chunk, Receipt.node_id, Value("good"), _as_bigint(moment))
    query = query.join(Node, on=(Node.node_id == Receipt.node_id))
    query = query.join(UploadChunk, on=(UploadChunk.chunk_id == Receipt.chunk)).where(
        _is_in_range(upload_id, first, last)
    )
    return Copy.insert_from(query, [Copy.chunk, Copy.node, Copy.state, Copy.created_at])


@prepared.change
def _add_strays_on_all_nodes(moment: int, upload_id: str, first: int, last: int) -> ModelInsert:
    query = UploadChunk.select(UploadChunk.chunk_id, Node.node_id, _as_bigint(moment)).join(Node, on=SQL("TRUE"))
    return _insert_strays(query.where(_is_in_range(upload_id, first, last) & UploadChunk.length.is_null()))


@prepared.change
def _delete_upload_chunks(upload_id: str, first: int, last: int) -> ModelDelete:
    return UploadChunk.delete().where(_is_in_range(upload_id, first, last))
