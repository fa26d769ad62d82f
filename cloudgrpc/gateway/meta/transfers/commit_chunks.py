"""Collect the chunks of uploads that are being committed, with the nodes that acknowledged them."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from peewee import JOIN, ModelSelect, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import is_postgres
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication import audit
from cloudgrpc.gateway.meta.transfers.models import Receipt, UploadChunk
from cloudgrpc.gateway.meta.transfers.uploads import StoredChunk, StoredUpload

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence


@dataclass(slots=True)
class _ChunkRow:
    """A chunk of an open upload, joined with one of its acknowledgements."""

    upload_id: str
    position: int
    chunk_id: str
    length: int | None
    checksum: str
    saved_bytes: int
    node_id: str | None


def load_chunks(stored_uploads: Sequence[StoredUpload]) -> dict[str, list[StoredChunk] | None]:
    """Return each upload's chunks in order, or None for an upload with a gap.

    A node acknowledges a chunk once it's on its disk. Acknowledgements from removed nodes are ignored, and chunks with
    too few copies are flagged for repair.
    """
    chunk_rows = _list_chunk_rows([stored_upload.upload_id for stored_upload in stored_uploads])

    # Acknowledgements are either already recorded or arrive with the commit. Look up the nodes for both kinds in one
    # query.
    acknowledging_node_ids = {row.node_id for row in chunk_rows if row.node_id}
    for upload in stored_uploads:
        for chunk in upload.stored:
            acknowledging_node_ids.update(chunk.node_ids)
    node_rows = _lock_existing_nodes(sorted(acknowledging_node_ids))
    existing_node_ids = {node_id for node_id, _, _ in node_rows}
    healthy_node_ids = {node_id for node_id, is_healthy, _ in node_rows if is_healthy}
    # Every row has the same cluster-wide value.
    expected_copies = max((copies or 0 for _, _, copies in node_rows), default=0)

    rows_by_upload = defaultdict[str, dict[int, list[_ChunkRow]]](dict)
    for row in chunk_rows:
        rows_by_upload[row.upload_id].setdefault(row.position, []).append(row)
    chunks = {}
    for upload in stored_uploads:
        chunks[upload.upload_id] = _order_chunks(rows_by_upload[upload.upload_id], upload.stored, existing_node_ids)

    _flag_under_replicated(chunks, healthy_node_ids, expected_copies)
    return chunks


def _flag_under_replicated(
    chunks_by_upload: Mapping[str, Sequence[StoredChunk] | None], healthy_node_ids: set[str], expected_copies: int
) -> None:
    """Ask the audit to recount chunks that have too few copies on healthy nodes, so that they're repaired soon.

    An upload maps to None if it's missing a chunk, and is skipped.
    """
    under_replicated_ids = []
    for upload_chunks in chunks_by_upload.values():
        for chunk in upload_chunks or ():
            if len(healthy_node_ids.intersection(chunk.node_ids)) < expected_copies:
                under_replicated_ids.append(chunk.chunk_id)
    audit.request_recount(under_replicated_ids)


def _order_chunks(
    rows_by_position: Mapping[int, Sequence[_ChunkRow]], stored: Sequence[StoredChunk], existing_node_ids: set[str]
) -> list[StoredChunk] | None:
    """Return an upload's chunks in order, or None if a position is missing or a chunk was replaced.

    `rows_by_position` has one row per recorded acknowledgement. `stored` has the final chunks, whose acknowledgements
    arrive with the commit and override their rows. Acknowledgements from removed nodes are ignored.
    """
    final_chunks = {chunk.chunk_id: chunk for chunk in stored}
    chunks = []
    for position in range(len(rows_by_position)):
        if position not in rows_by_position:
            return None
        row = rows_by_position[position][0]
        # An unacknowledged chunk has one row, with no node or length. Its "" is filtered out below.
        acknowledged_by = tuple(ack.node_id or "" for ack in rows_by_position[position])
        chunk = final_chunks.pop(row.chunk_id, None) or StoredChunk(
            row.chunk_id, row.length or 0, row.checksum, acknowledged_by, row.saved_bytes
        )
        if not existing_node_ids.issuperset(chunk.node_ids):
            chunk = replace(
                chunk, node_ids=tuple(node_id for node_id in chunk.node_ids if node_id in existing_node_ids)
            )
        chunks.append(chunk)
    # Any leftover chunk was replaced by another attempt.
    return None if final_chunks else chunks


@prepared.rows(tuple[str, int, int | None])
def _lock_existing_nodes(ids: Sequence[str]) -> ModelSelect[Node]:
    """Select the given nodes that still exist, and prevent their removal until the transaction ends.

    Each row also says whether the node's copies count as replicas, and how many copies a chunk needs. This saves one
    query when committing.
    """
    is_healthy = Node.is_online & Node.draining_at.is_null() & Node.distrusted_at.is_null()
    expected_copies = Cluster.select(fn.MAX(Cluster.copies_expected))
    query = Node.select(Node.node_id, is_healthy, expected_copies).where(Node.node_id.in_(ids))
    return query.for_update("FOR KEY SHARE") if is_postgres() else query  # type: ignore[arg-type]


@prepared.rows(_ChunkRow)
def _list_chunk_rows(ids: Sequence[str]) -> ModelSelect[UploadChunk]:
    """Select these uploads' chunks, with one row per acknowledgement. An unacknowledged chunk has a null `node_id`."""
    return (
        UploadChunk.select(
            UploadChunk.upload,
            UploadChunk.position,
            UploadChunk.chunk_id,
            UploadChunk.length,
            UploadChunk.checksum,
            UploadChunk.saved_bytes,
            Receipt.node_id,
        )
        .join(Receipt, JOIN.LEFT_OUTER)
        .where(UploadChunk.upload.in_(ids))
    )
