"""Store the tail of a sequential upload: the bytes after its last complete chunk.

Chunks on nodes are immutable, so growing the tail there would leave an orphaned chunk after every request. The tail's
bytes count as part of the upload's quota reservation. A tail is kept until a later one replaces it or the upload ends.
"""

from __future__ import annotations

import base64
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import Expression, fn

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import TooManySlow, UploadMoved
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.transfers import upload_sessions, uploads
from cloudgrpc.gateway.meta.transfers.models import Upload, UploadTail
from cloudgrpc.gateway.meta.transfers.reservations import IS_BY_OWNER

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.upload_sessions import Session

# The number of bytes per row. Each append rewrites the last row.
PAGE_BYTES = 32 << 10

# The maximum number of incomplete chunks that a drive can keep for interrupted uploads.
MAX_TAILS = 32


@dataclass(frozen=True)
class OrderedUploadProgress:
    """An upload's progress.

    `offset` is the byte that the client must resume from. `metadata` is the client's description of the file.
    """

    session: Session
    offset: int
    metadata: str


def set_metadata(upload_id: str, metadata: str) -> None:
    Upload.update(metadata=metadata).where(Upload.upload_id == upload_id).execute()


def get_progress(principal: Principal, upload_id: str, quorum: int) -> OrderedUploadProgress:
    """Return an upload and the offset that its client must resume from.

    The offset covers the stored chunks from the start of the file to the first gap, plus the tail that follows them.

    Raises: the same errors as `upload_sessions.find`.
    """
    session = upload_sessions.find(principal, upload_id, quorum)
    metadata = Upload.select(Upload.metadata).where(Upload.upload_id == upload_id).scalar()
    if session.answer:
        return OrderedUploadProgress(session, session.size_bytes, metadata)
    count = session.stored[0].count if session.stored and not session.stored[0].first else 0
    # Clients assume that an upload is finished once all bytes are stored, so the last chunk doesn't count until the
    # file exists.
    start = max(0, min(count, session.chunk_count - 1)) * CHUNK_BYTES
    length = UploadTail.select(fn.SUM(UploadTail.length)).where(_is_between(upload_id, start, start + CHUNK_BYTES))
    return OrderedUploadProgress(session, start + int(length.scalar() or 0), metadata)


def append(principal: Principal, upload_id: str, offset: int, data: bytes, *, quorum: int, lease_us: int) -> None:
    """Append bytes that don't complete a chunk. `offset` must be the upload's current offset.

    The bytes are stored in the database, in pages of PAGE_BYTES. The last, incomplete page is rewritten with the new
    bytes, and the tails of earlier chunks are deleted.

    Raises: the same errors as `get_progress`, and UploadMoved, TooManySlow.
    """
    uploads.lock_drive(upload_id)
    uploads.record_progress(upload_id, [], [], lease_us)
    before = get_progress(principal, upload_id, quorum)
    if before.offset != offset:
        raise UploadMoved(offset=before.offset, sent=offset)
    if _count_other_tails(upload_id) >= MAX_TAILS:
        raise TooManySlow
    cipher = before.session.seal
    start = offset - offset % PAGE_BYTES
    data = read(before.session, start, offset) + data
    is_kept = _is_between(upload_id, offset - offset % CHUNK_BYTES, start)
    UploadTail.delete().where(UploadTail.upload == upload_id, ~is_kept).execute()
    for page_offset in range(0, len(data), PAGE_BYTES):
        page = data[page_offset : page_offset + PAGE_BYTES]
        content = cipher.encrypt_tail(start + page_offset, page) if cipher else base64.b64encode(page).decode()
        UploadTail.insert(
            upload=upload_id, start_bytes=start + page_offset, length=len(page), content=content
        ).execute()


def read(session: Session, start: int, end: int) -> bytes:
    """Return the tail's bytes from `start`, which is a page boundary, to `end`.

    Raises: UploadMoved if the tail doesn't end at `end`, KeyDamaged.
    """
    pages = UploadTail.select().where(_is_between(session.upload_id, start, end)).order_by(UploadTail.start_bytes)
    cipher = session.seal
    data = b"".join(
        cipher.decrypt_tail(page.start_bytes, page.content) if cipher else base64.b64decode(page.content)
        for page in pages
    )
    if start + len(data) != end:
        raise UploadMoved(offset=start + len(data), sent=end)
    return data


def _is_between(upload_id: str, start: int, end: int) -> Expression:
    return (UploadTail.upload == upload_id) & (UploadTail.start_bytes >= start) & (UploadTail.start_bytes < end)


def _count_other_tails(upload_id: str) -> int:
    """Count the drive's other paused uploads. If this upload is the owner's, count only the owner's uploads."""
    ((owner_id, is_by_owner),) = rows(Upload.select(Upload.account, IS_BY_OWNER).where(Upload.upload_id == upload_id))
    is_other = (Upload.account == owner_id) & (Upload.state == "open") & (Upload.upload_id != upload_id)
    if is_by_owner:
        is_other &= IS_BY_OWNER
    return int(UploadTail.select(UploadTail.upload).join(Upload).where(is_other).distinct().count())
