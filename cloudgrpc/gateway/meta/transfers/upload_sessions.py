"""Start, find, list, finish and cancel resumable uploads. Their chunks are recorded by `uploads`."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from peewee import SQL, Expression, ModelSelect, Select, fn

from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.transfers.chunking import count_chunks
from cloudgrpc.core.transfers.content import ReportedContent
from cloudgrpc.errors import RequestIdReused, UploadBusy, UploadDiffers, UploadEnded, UploadUnfinished, UploadUnknown
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files.chunk_lists import ChunkReplica, VersionChunk
from cloudgrpc.gateway.meta.files.digests import uploader_id
from cloudgrpc.gateway.meta.files.tree import get_key_id
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.replication import unused_chunks
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.models import Receipt, Upload, UploadChunk, UploadPart
from cloudgrpc.gateway.meta.transfers.upload_queries import count_chunk_acks, delete_tail
from cloudgrpc.gateway.meta.transfers.upload_targets import find_target
from cloudgrpc.gateway.meta.transfers.uploads import UploadRow, unwrap_single

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.core.transfers.content import ContentDigest
    from cloudgrpc.gateway.meta.files.tree import DriveLimits, Principal
    from cloudgrpc.gateway.meta.models import Columns
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest, UploadResult


@dataclass(frozen=True)
class ChunkSpan:
    """A range of consecutive chunks."""

    first: int
    count: int


@dataclass(frozen=True)
class UploadOrigin:
    """Who is sending a listed upload, and how. The defaults describe a user's resumable upload to their own drive."""

    # Only set if someone else is sending the file.
    sender_email: str = ""
    is_through_link: bool = False
    # True for single-stream, multipart and visitor uploads. Only the program that started one can continue it.
    is_single_stream: bool = False
    is_in_other_drive: bool = False


@dataclass(frozen=True)
class Session:
    """A resumable upload. Times are microseconds since 1970."""

    upload_id: str
    parent_id: str
    name: str
    size_bytes: int
    fingerprint: str
    created_at: int
    # When the upload expires. Each received chunk extends this time.
    ends_at: int
    expected_version: int | None
    # The chunks that a quorum of nodes has acknowledged.
    stored: tuple[ChunkSpan, ...]
    stored_bytes: int
    # None until the upload has finished.
    answer: UploadResult | None
    # The owner's wrapped key and the upload's wrapped key.
    keys: tuple[str, str] = field(repr=False, compare=False)
    # Encrypts the chunks, or None if they're stored unencrypted. Only set by `find`.
    seal: ContentCipher | None = field(default=None, repr=False, compare=False)
    # Only set by `list_unfinished`, when it lists the whole drive.
    origin: UploadOrigin = field(default_factory=UploadOrigin)

    @property
    def chunk_count(self) -> int:
        return count_chunks(self.size_bytes)

    def check_complete(self) -> None:
        """Check that all chunks are stored. Raises: UploadUnfinished."""
        missing = self.chunk_count - sum(span.count for span in self.stored)
        if missing:
            raise UploadUnfinished(name=self.name, missing=missing, total=self.chunk_count)


def begin(
    upload_id: str,
    request: UploadRequest,
    fingerprint: str,
    lease_us: int,
    limits: DriveLimits,
    *,
    quorum: int,
    is_resumed: bool = False,
) -> Session:
    """Start an upload, or return the open or finished upload that has the same `request_id`.

    With `is_resumed`, an unfinished upload of the same file to the same destination is also reused if its fingerprint
    matches.

    Raises: the same errors as `upload_start.begin`, and RequestIdReused if the earlier upload had different data or
    wasn't resumable.
    """
    unwrap_single(upload_start.lock_drives([request]))
    # `load_earlier_uploads` loads the earlier uploads for a list of requests, and returns a lookup function for them.
    earlier = upload_start.load_earlier_uploads([request])(request)
    if earlier is not None:
        if not earlier.is_resumable:
            raise RequestIdReused
        if earlier.state == "committed" or earlier.lease_until_at > now():
            return find(request.principal, earlier.upload_id, quorum)
        uploads.abort(earlier.upload_id)
    resumable_id = _find_resumable(request, fingerprint) if is_resumed and fingerprint else None
    if resumable_id:
        _set_attributes(resumable_id, request.attributes)
        return find(request.principal, resumable_id, quorum)
    planned = upload_start.PlannedUpload(upload_id, request, is_resumable=True, fingerprint=fingerprint)
    unwrap_single(upload_start.begin_all([planned], lease_us, limits))
    return find(request.principal, upload_id, quorum)


def find(principal: Principal, upload_id: str, quorum: int) -> Session:
    """Return one of the user's own uploads, whether or not it has finished.

    A chunk counts as stored once it has `quorum` acknowledgements.

    Raises: UploadUnknown, UploadEnded, MasterKeyMissing, KeyDamaged.
    """
    session = _load(_find, principal, upload_id, quorum)
    return session if session.answer else replace(session, seal=sealing.get_seal(*session.keys))


def find_writable(principal: Principal, upload_id: str) -> tuple[int, ContentCipher | None]:
    """Return the size and `ContentCipher` of an open upload, if the user can still write to its folder.

    This doesn't read any chunks.

    Raises: the same errors as `find`, and Missing (the folder), ReadOnlyShare, NameTaken (by a folder).
    """
    row = _find(upload_id, actor_id=principal.account_id, key_id=get_key_id(principal))
    if row is None:
        raise UploadUnknown(upload_id=upload_id)
    find_target(principal, row.parent_id, row.name)
    if row.state != "open" or row.lease_until_at <= now():
        raise UploadEnded
    return row.size_bytes, sealing.get_seal(row.owners_key, row.wrapped_key)


def list_unfinished(
    principal: Principal, after: str, limit: int, quorum: int, *, whole_drive: bool = False
) -> list[Session]:
    """Return up to `limit` of the user's unfinished uploads, ordered by ID and starting after `after`.

    With `whole_drive`, include all other uploads that reserve the user's quota, unless the request uses an access key.
    """
    rows = _list_for_sender(
        actor_id=principal.account_id, key_id=get_key_id(principal), after=after, moment=now(), limit=limit
    )
    if not whole_drive or principal.key:
        return [_to_session(row, quorum) for row in rows]
    rows += _list_for_drive(owner_id=principal.account_id, after=after, limit=limit)
    by_id = {row.upload_id: row for row in rows}
    return [_to_listed_session(principal, by_id[upload_id], quorum) for upload_id in sorted(by_id)[:limit]]


def check_finishable(principal: Principal, upload_id: str, quorum: int, expected_version: int | None = None) -> Session:
    """Run every check that doesn't need to read the content, and return the upload.

    Unless it's None, `expected_version` overrides the value given when the upload started.

    Raises: the same errors as `find`, and UploadUnfinished, Missing (the folder), ReadOnlyShare, NameTaken (by a
    folder), VersionMoved.
    """
    session = find(principal, upload_id, quorum)
    if session.answer is None:
        session.check_complete()
        _check_target(principal, session, expected_version)
    return session


def list_chunks(upload_id: str, after: int, limit: int, cipher: ContentCipher | None = None) -> list[VersionChunk]:
    """Return up to `limit` stored chunks in order, starting after position `after` (-1 for the beginning).

    `cipher` is the upload's `Session.seal`.

    Raises: UploadEnded, or UploadBusy if one of the chunks is being resent.
    """
    by_position: dict[int, VersionChunk] = {}
    for position, chunk_id, length, checksum, node_id in _list_chunk_rows(upload_id, after, last=after + limit):
        known = by_position[position].holders if position in by_position else ()
        replicas = (*known, ChunkReplica(node_id, is_good=True))
        by_position[position] = VersionChunk(position, chunk_id, length, checksum, replicas, cipher)
    if not by_position:
        raise UploadEnded
    if list(by_position) != list(range(after + 1, after + 1 + len(by_position))):
        raise UploadBusy
    return list(by_position.values())


def discard_lost_chunk(upload_id: str, position: int, lease_us: int) -> None:
    """Remove a chunk that has no good copy from an upload, so that the client resends it.

    Raises: UploadEnded.
    """
    uploads.record_progress(upload_id, [], [], lease_us)
    unused_chunks.discard(upload_id, position, position)


def finish(
    principal: Principal,
    upload_id: str,
    content: ContentDigest | ReportedContent,
    checksum: str,
    expected_version: int | None = None,
    *,
    quorum: int,
    keep: int,
    attributes: FileAttributes = NO_ATTRIBUTES,
) -> UploadResult:
    """Commit the upload as the file's latest version, provided that its chunks match `content`.

    If the upload has already finished, return the original result. `checksum` is the client's digest of the content, or
    "". `keep` is the maximum number of versions the file may have. Unless it's None, `expected_version` overrides the
    value given when the upload started, as does a time or mode in `attributes`.

    Raises: the same errors as `check_finishable`, UploadBusy if the chunks have changed since `content` was read,
    UploadDiffers if `checksum` is wrong, UploadEnded.
    """
    uploads.lock_drive(upload_id)
    session = _load(_find_locked, principal, upload_id, quorum)
    if session.answer is None:
        session.check_complete()
        _check_target(principal, session, expected_version)
        if not content.covers_chunks(_list_chunk_ids(upload_id)):
            raise UploadBusy
        _set_attributes(upload_id, attributes)
        delete_tail(upload_id)
    digest = session.answer.digest if session.answer else content.digest
    if checksum not in {"", digest}:
        raise UploadDiffers(name=session.name)
    # The gateway hasn't seen the bytes of a direct upload, so the digest is stored as the sender's claim until the
    # gateway has verified it.
    claimed_by = uploader_id(principal) if isinstance(content, ReportedContent) else ""
    return session.answer or upload_commit.commit(
        upload_id, [], digest, quorum, keep, expected_version=expected_version, claimed_by=claimed_by
    )


def cancel(principal: Principal, upload_id: str) -> None:
    """Abort an unfinished upload that belongs to the user or reserves their quota.

    Raises: UploadUnknown, or UploadEnded if the upload has already ended.
    """
    uploads.lock_drive(upload_id)
    is_owner = (
        principal.key is None
        and not isinstance(principal, VisitorPrincipal)
        and _is_open_in_drive(upload_id, owner_id=principal.account_id)
    )
    if not is_owner:
        _load(_find_locked, principal, upload_id, 1)
    if not uploads.abort(upload_id):
        raise UploadEnded


def _to_listed_session(principal: Principal, row: UploadRow, quorum: int) -> Session:
    """Describe an upload, including its origin, for the owner's list of uploads that reserve their quota.

    Multipart uploads have `next_slot` set. Their chunks don't have final positions yet, so only the number of bytes is
    reported.
    """
    is_own = row.actor_id == principal.account_id
    origin = UploadOrigin(
        sender_email="" if is_own else "".join(_get_email(row.actor_id)),
        is_through_link=bool(row.link_id),
        is_single_stream=not row.is_resumable or row.next_slot is not None or bool(row.link_id),
        is_in_other_drive=row.account_id != principal.account_id,
    )
    # A fingerprint describes a file on the sender's device.
    session = replace(_to_session(row, quorum), origin=origin, fingerprint=row.fingerprint if is_own else "")
    if row.next_slot is None:
        return session
    return replace(session, stored=(), stored_bytes=_sum_part_bytes(row.upload_id))


def _set_attributes(upload_id: str, attributes: FileAttributes) -> None:
    columns: Columns = {Upload.modified_ns: attributes.modified_ns, Upload.mode: attributes.mode}
    if changes := {column: value for column, value in columns.items() if value is not None}:
        Upload.update(changes).where(Upload.upload_id == upload_id).execute()


def _find_resumable(request: UploadRequest, fingerprint: str) -> str | None:
    """Return the ID of the most recent unfinished upload that `begin` can resume, or None."""
    return _find_by_fingerprint(
        actor_id=request.principal.account_id,
        key_id=get_key_id(request.principal),
        moment=now(),
        fingerprint=fingerprint,
        name=request.name,
        size_bytes=request.size_bytes,
        parent_id=request.parent_id or request.principal.root_id,
    )


def _check_target(principal: Principal, session: Session, expected_version: int | None) -> None:
    # A visitor's upload never replaces a file. The commit picks an unused name for it.
    if isinstance(principal, VisitorPrincipal):
        return
    target = find_target(principal, session.parent_id, session.name)
    target.check_version(session.expected_version if expected_version is None else expected_version)


def _load(
    query: Callable[[str, str, str], UploadRow | None], principal: Principal, upload_id: str, quorum: int
) -> Session:
    row = query(upload_id, principal.account_id, get_key_id(principal))
    if row is None:
        raise UploadUnknown(upload_id=upload_id)
    # A visitor uses the owner's account, but must only have access to uploads made through the same link.
    if isinstance(principal, VisitorPrincipal) and row.link_id != principal.link_id:
        raise UploadUnknown(upload_id=upload_id)
    session = _to_session(row, quorum)
    if session.answer is None and (row.state != "open" or session.ends_at <= now()):
        raise UploadEnded
    return session


def _to_session(row: UploadRow, quorum: int) -> Session:
    """Convert an upload's row to a `Session`, with the chunk ranges that have `quorum` acknowledgements.

    A finished upload no longer has chunk rows, and counts as fully stored.
    """
    result = row.answer()
    count = count_chunks(row.size_bytes)
    full_range = [(0, count, row.size_bytes)] if count else []
    spans = full_range if result else _list_stored_ranges(row.upload_id, quorum)
    return Session(
        upload_id=row.upload_id,
        parent_id=row.parent_id,
        name=row.name,
        size_bytes=row.size_bytes,
        fingerprint=row.fingerprint,
        created_at=row.created_at,
        ends_at=row.lease_until_at,
        expected_version=row.expected_version,
        stored=tuple(ChunkSpan(first, count) for first, count, _ in spans),
        stored_bytes=sum(int(length) for _, _, length in spans),
        answer=result,
        keys=(row.owners_key, row.wrapped_key),
    )


def _is_visible(key_id: str, actor_id: str) -> Expression:
    """Return a condition that matches the user's uploads. An access key only sees the uploads it started."""
    matches_key = Upload.key_id == fn.COALESCE(fn.NULLIF(key_id, ""), Upload.key_id)
    return (Upload.actor_id == actor_id) & matches_key


def _select_session(upload_id: str, key_id: str, actor_id: str) -> ModelSelect[Upload]:
    is_match = (Upload.upload_id == upload_id) & _is_visible(key_id, actor_id)
    return uploads.select_rows().where(is_match & _IS_SESSION)


def _is_unfinished(key_id: str, actor_id: str, moment: int) -> Expression:
    return (
        _is_visible(key_id, actor_id)
        # The state must be a literal, as it is in the partial index, or SQLite won't use the index.
        & (Upload.state == SQL("'open'"))
        & _IS_SESSION
        & (Upload.lease_until_at > moment)
    )


@prepared.rows(tuple[int, int, int])
def _list_stored_ranges(upload_id: str, quorum: int) -> ModelSelect[UploadChunk]:
    """Return the ranges of consecutive stored chunks.

    Within a range, the position minus the row number is constant, so grouping by that difference gives the ranges.
    """
    rank = fn.ROW_NUMBER().over(order_by=[UploadChunk.position])
    stored = (
        UploadChunk.select(UploadChunk.position, UploadChunk.length, (UploadChunk.position - rank).alias("island"))
        .where((UploadChunk.upload == upload_id) & (count_chunk_acks() >= quorum))
        .alias("stored")
    )
    first = fn.MIN(stored.c.position)
    return (
        UploadChunk.select(first, fn.COUNT(stored.c.position), fn.SUM(stored.c.length))
        .from_(stored)
        .group_by(stored.c.island)
        .order_by(first)
    )


_IS_SESSION = Upload.is_resumable & Upload.next_slot.is_null()


@prepared.row(UploadRow)
def _find(upload_id: str, actor_id: str, key_id: str) -> ModelSelect[Upload]:
    return _select_session(upload_id, key_id, actor_id)


@prepared.row(UploadRow)
def _find_locked(upload_id: str, actor_id: str, key_id: str) -> Select:
    return locked(_select_session(upload_id, key_id, actor_id))


@prepared.rows(UploadRow)
def _list_for_sender(actor_id: str, key_id: str, after: str, moment: int, limit: int) -> ModelSelect[Upload]:
    query = uploads.select_rows().where(_is_unfinished(key_id, actor_id, moment) & (Upload.upload_id > after))
    return query.where(Upload.link_id == "").order_by(Upload.upload_id).limit(limit)


@prepared.rows(UploadRow)
def _list_for_drive(owner_id: str, after: str, limit: int) -> ModelSelect[Upload]:
    query = uploads.select_rows()
    query = query.where((Upload.account == owner_id) & (Upload.state == SQL("'open'")) & (Upload.upload_id > after))
    return query.order_by(Upload.upload_id).limit(limit)


@prepared.exists
def _is_open_in_drive(upload_id: str, owner_id: str) -> ModelSelect[Upload]:
    query = Upload.select(Upload.upload_id)
    return query.where((Upload.account == owner_id) & (Upload.state == SQL("'open'")) & (Upload.upload_id == upload_id))


@prepared.number
def _sum_part_bytes(upload_id: str) -> ModelSelect[UploadPart]:
    return UploadPart.select(fn.SUM(UploadPart.size_bytes)).where(UploadPart.upload == upload_id, UploadPart.is_whole)


@prepared.rows(str)
def _get_email(account_id: str) -> ModelSelect[Account]:
    return Account.select(Account.email).where(Account.account_id == account_id)


@prepared.row(str)
def _find_by_fingerprint(
    *, actor_id: str, key_id: str, moment: int, fingerprint: str, name: str, size_bytes: int, parent_id: str
) -> ModelSelect[Upload]:
    return (
        Upload.select(Upload.upload_id)
        .where(
            _is_unfinished(key_id, actor_id, moment)
            & (Upload.fingerprint == fingerprint)
            & (Upload.name == name)
            & (Upload.size_bytes == size_bytes)
            & (Upload.parent_id == parent_id)
        )
        .order_by(Upload.created_at.desc())
        .limit(1)
    )


@prepared.rows(str)
def _list_chunk_ids(upload_id: str) -> ModelSelect[UploadChunk]:
    query = UploadChunk.select(UploadChunk.chunk_id)
    return query.where(UploadChunk.upload == upload_id).order_by(UploadChunk.position)


@prepared.rows(tuple[int, str, int, str, str])
def _list_chunk_rows(upload_id: str, after: int, last: int) -> ModelSelect[UploadChunk]:
    return (
        UploadChunk.select(
            UploadChunk.position, UploadChunk.chunk_id, UploadChunk.length, UploadChunk.checksum, Receipt.node_id
        )
        .join(Receipt)
        .where((UploadChunk.upload == upload_id) & (UploadChunk.position > after) & (UploadChunk.position <= last))
        .order_by(UploadChunk.position)
    )
