"""Find and abort unfinished uploads that take up space in a drive.

Anyone who can upload to a drive can reserve its entire quota without sending a byte, so the owner takes priority over
anything that other people have reserved but not sent. This avoids the need for an idle timeout, which a trickle of
bytes would defeat.
"""

from __future__ import annotations

from dataclasses import dataclass

from peewee import SQL, Expression, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import locked
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.replication import unused_chunks
from cloudgrpc.gateway.meta.transfers import upload_queries
from cloudgrpc.gateway.meta.transfers.models import Upload, UploadChunk, UploadPart

# Matches uploads sent by the drive's owner. Link visitors upload under the owner's account, but are excluded.
IS_BY_OWNER = (Upload.actor_id == Upload.account) & (Upload.link_id == "")


@dataclass(frozen=True)
class Reservation:
    """Someone else's unfinished upload, and the quota it has reserved for bytes that haven't arrived."""

    upload_id: str
    unsent_bytes: int


def list_reclaimable(owner_id: str) -> list[Reservation]:
    """Return the reservations that can be reclaimed for the owner, largest first."""
    reservations = [reservation for reservation in _list_by_others(owner_id) if reservation.unsent_bytes > 0]
    return sorted(reservations, key=lambda reservation: (-reservation.unsent_bytes, reservation.upload_id))


@prepared.number
def count_by_others(owner_id: str) -> ModelSelect[Upload]:
    return Upload.select(fn.COUNT(Upload.upload_id)).where(_is_open_by_others(owner_id))


def abort(upload_id: str) -> Upload | None:
    """Abort an open upload and return it, or None if it wasn't open. Its chunks become orphans.

    The caller must have locked the drive, and must release the upload's quota.
    """
    query = Upload.select().where((Upload.upload_id == upload_id) & (Upload.state == "open"))
    upload: Upload | None = locked(query).first()
    if upload is None:
        return None
    # Clear the `request_id` so that a retry can reuse it.
    Upload.update(state="abandoned", request_id=None).where(Upload.upload_id == upload_id).execute()
    unused_chunks.discard(upload_id)
    upload_queries.delete_tail(upload_id)
    UploadPart.delete().where(UploadPart.upload == upload_id).execute()
    actor_id = upload.actor_id if upload.actor_id != upload.account_id else ""
    events.record(kinds.UploadAborted(name=upload.name), account_id=upload.account_id, actor_id=actor_id)
    return upload


def _is_open_by_others(owner_id: str) -> Expression:
    # The state is a literal, so that the partial index is used.
    return (Upload.account == owner_id) & (Upload.state == SQL("'open'")) & ~IS_BY_OWNER


@prepared.rows(Reservation)
def _list_by_others(owner_id: str) -> ModelSelect[Upload]:
    total = fn.COALESCE(fn.SUM(UploadChunk.length), 0).cast("BIGINT")
    sent_bytes = UploadChunk.select(total).where(UploadChunk.upload == Upload.upload_id)
    unsent_bytes = Upload.size_bytes - Upload.credit_bytes - sent_bytes
    return Upload.select(Upload.upload_id, unsent_bytes.alias("unsent_bytes")).where(_is_open_by_others(owner_id))
