"""Record chunks that a client has sent directly to nodes. The client may report the same chunk more than once."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import UploadEnded
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.replication import unused_chunks
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.models import UploadChunk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.transfers.uploads import StoredChunk


def find_unrecorded(upload_id: str, chunk_ids: Sequence[str]) -> dict[str, int]:
    """Return the positions of the given chunks that haven't been acknowledged yet, by chunk ID.

    Raises: UploadEnded if a chunk wasn't planned for this upload.
    """
    positions = {}
    for chunk_id in chunk_ids:
        chunk_upload_id, position, length = _get_chunk(chunk_id) or ("", 0, None)
        if chunk_upload_id != upload_id:
            raise UploadEnded
        if length is None:
            positions[chunk_id] = position
    return positions


def record_acknowledgements(upload_id: str, stored: Sequence[StoredChunk], lease_us: int) -> None:
    """Record new chunks and renew the lease, leaving recorded chunks unchanged. Raises: UploadEnded."""
    # Renewing the lease also locks the upload's row.
    uploads.record_progress(upload_id, [], [], lease_us)
    new = find_unrecorded(upload_id, [chunk.chunk_id for chunk in stored])
    recorded = [chunk for chunk in stored if chunk.chunk_id in new]
    uploads.record_progress(upload_id, recorded, [], lease_us)
    unused_chunks.record_acknowledgements((chunk.chunk_id, node_id) for chunk in recorded for node_id in chunk.node_ids)


@prepared.row(tuple[str, int, int | None])
def _get_chunk(chunk_id: str) -> ModelSelect[UploadChunk]:
    query = UploadChunk.select(UploadChunk.upload, UploadChunk.position, UploadChunk.length)
    return query.where(UploadChunk.chunk_id == chunk_id)
