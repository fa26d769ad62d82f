"""Keep the tail of an upload that arrives in order: the bytes after its last whole chunk.

Nodes never change a chunk, so a tail that grew on them would leave an orphan for every request. Its bytes are part of
the upload's reservation. It stays until a later tail replaces it or the upload ends.
"""

from __future__ import annotations

import base64
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import TooManySlow, UploadMoved
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.transfers import upload_sessions, uploads
from cloudgrpc.meta.transfers.models import Upload, UploadTail
from cloudgrpc.meta.transfers.reservations import IS_BY_OWNER

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.transfers.upload_sessions import Session

# One row holds this many bytes. Each append writes the last row again.
PAGE_BYTES = 32 << 10

# A drive may keep at most this many unfinished chunks of interrupted uploads.
MAX_TAILS = 32


@dataclass(frozen=True)
class Progress:
    """`offset`: the byte at which the client has to continue. `metadata`: what it said about the file."""

    session: Session
    offset: int
    metadata: str


def describe(upload_id: str, metadata: str) -> None:
    Upload.update(metadata=metadata).where(Upload.upload_id == upload_id).execute()


def progress(person: Person, upload_id: str, quorum: int) -> Progress:
    """Return an upload with the offset at which its client must continue. Raises: as `upload_sessions.find`.

    The offset covers the stored chunks from the start of the file up to the first gap, and the tail after them.
    """
    session = upload_sessions.find(person, upload_id, quorum)
    metadata = Upload.select(Upload.metadata).where(Upload.upload_id == upload_id).scalar()
    if session.answer:
        return Progress(session, session.size_bytes, metadata)
    count = session.stored[0].count if session.stored and not session.stored[0].first else 0
    # Clients take an upload for finished if all bytes are stored. So the last chunk counts only once the file exists.
    start = max(0, min(count, session.chunk_count - 1)) * CHUNK_BYTES
    length = UploadTail.select(fn.SUM(UploadTail.length)).where(_is_between(upload_id, start, start + CHUNK_BYTES))
    return Progress(session, start + int(length.scalar() or 0), metadata)


def append(person: Person, upload_id: str, offset: int, data: bytes, *, quorum: int, lease_us: int) -> None:
    """Add bytes that do not complete their chunk. Raises: as `progress`, UploadMoved, TooManySlow.

    They are stored in the database, in pages of PAGE_BYTES. The last, incomplete page is written again with the new
    bytes, and the tails of earlier chunks are deleted. `offset` must be where the upload stands.
    """
    uploads.lock_drive(upload_id)
    uploads.receive(upload_id, [], [], lease_us)
    before = progress(person, upload_id, quorum)
    if before.offset != offset:
        raise UploadMoved(offset=before.offset, sent=offset)
    if _other_tails(upload_id) >= MAX_TAILS:
        raise TooManySlow
    seal = before.session.seal
    start = offset - offset % PAGE_BYTES
    data = read(before.session, start, offset) + data
    is_kept = _is_between(upload_id, offset - offset % CHUNK_BYTES, start)
    UploadTail.delete().where(UploadTail.upload == upload_id, ~is_kept).execute()
    for at in range(0, len(data), PAGE_BYTES):
        page = data[at : at + PAGE_BYTES]
        content = seal.close_tail(start + at, page) if seal else base64.b64encode(page).decode()
        UploadTail.insert(upload=upload_id, start_bytes=start + at, length=len(page), content=content).execute()


def read(session: Session, start: int, end: int) -> bytes:
    """Return the tail from the start of a page to its end. Raises: UploadMoved if it ends elsewhere, KeyDamaged."""
    pages = UploadTail.select().where(_is_between(session.upload_id, start, end)).order_by(UploadTail.start_bytes)
    seal = session.seal
    data = b"".join(
        seal.open_tail(page.start_bytes, page.content) if seal else base64.b64decode(page.content) for page in pages
    )
    if start + len(data) != end:
        raise UploadMoved(offset=start + len(data), sent=end)
    return data


def _is_between(upload_id: str, start: int, end: int) -> Any:
    return (UploadTail.upload == upload_id) & (UploadTail.start_bytes >= start) & (UploadTail.start_bytes < end)


def _other_tails(upload_id: str) -> int:
    """Count the drive's other paused uploads. For an upload by the owner, only the owner's count."""
    ((owner_id, is_by_owner),) = rows(Upload.select(Upload.account, IS_BY_OWNER).where(Upload.upload_id == upload_id))
    is_other = (Upload.account == owner_id) & (Upload.state == "open") & (Upload.upload_id != upload_id)
    if is_by_owner:
        is_other &= IS_BY_OWNER
    return int(UploadTail.select(UploadTail.upload).join(Upload).where(is_other).distinct().count())
