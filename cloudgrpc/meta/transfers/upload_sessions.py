"""Start, find, list, finish and cancel resumable uploads. Their chunks are recorded by `uploads`."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from peewee import SQL, fn

from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.core.transfers.chunking import chunk_count
from cloudgrpc.core.transfers.content import ReportedContent
from cloudgrpc.errors import RequestIdReused, UploadBusy, UploadDiffers, UploadEnded, UploadUnfinished, UploadUnknown
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files.chunk_lists import Holder, Piece
from cloudgrpc.meta.files.digests import sender_id
from cloudgrpc.meta.files.tree import key_id_of
from cloudgrpc.meta.links.visits import Guest
from cloudgrpc.meta.replication import unused
from cloudgrpc.meta.transfers import beginning, committing, uploads
from cloudgrpc.meta.transfers.models import Receipt, Upload, UploadChunk, UploadPart
from cloudgrpc.meta.transfers.upload_queries import forget_tail, receipts_of_chunk
from cloudgrpc.meta.transfers.upload_targets import find_target
from cloudgrpc.meta.transfers.uploads import UploadRow, only

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.core.transfers.content import Content
    from cloudgrpc.meta.files.tree import Limits, Person
    from cloudgrpc.meta.models import Columns
    from cloudgrpc.meta.transfers.uploads import Answer, UploadRequest


@dataclass(frozen=True)
class Span:
    """A range of consecutive chunks."""

    first: int
    count: int


@dataclass(frozen=True)
class Origin:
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
    stored: tuple[Span, ...]
    stored_bytes: int
    # None until the upload has finished.
    answer: Answer | None
    # The owner's wrapped key and the upload's wrapped key.
    keys: tuple[str, str] = field(repr=False, compare=False)
    # Encrypts the chunks, or None if they're stored unencrypted. Only set by `find`.
    seal: Seal | None = field(default=None, repr=False, compare=False)
    # Only set by `page`, when it lists the whole drive.
    origin: Origin = field(default_factory=Origin)

    @property
    def chunk_count(self) -> int:
        return chunk_count(self.size_bytes)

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
    limits: Limits,
    *,
    quorum: int,
    is_resumed: bool = False,
) -> Session:
    """Start an upload, or return the open or finished upload that has the same `request_id`.

    With `is_resumed`, an unfinished upload of the same file to the same destination is also reused if its fingerprint
    matches.

    Raises: the same errors as `beginning.begin`, and RequestIdReused if the earlier upload had different data or wasn't
    resumable.
    """
    only(beginning.lock_drives([request]))
    # `look_back` loads the earlier uploads for a list of requests, and returns a lookup function for them.
    earlier = beginning.look_back([request])(request)
    if earlier is not None:
        if not earlier.is_resumable:
            raise RequestIdReused
        if earlier.state == "committed" or earlier.lease_until_at > now():
            return find(request.person, earlier.upload_id, quorum)
        uploads.abandon(earlier.upload_id)
    same = _find_same(request, fingerprint) if is_resumed and fingerprint else None
    if same:
        _set_attributes(same, request.attributes)
        return find(request.person, same, quorum)
    wanted = beginning.PlannedUpload(upload_id, request, is_resumable=True, fingerprint=fingerprint)
    only(beginning.begin_all([wanted], lease_us, limits))
    return find(request.person, upload_id, quorum)


def find(person: Person, upload_id: str, quorum: int) -> Session:
    """Return one of the user's own uploads, whether or not it has finished.

    A chunk counts as stored once it has `quorum` acknowledgements.

    Raises: UploadUnknown, UploadEnded, MasterKeyMissing, KeyDamaged.
    """
    session = _load(_find, person, upload_id, quorum)
    return session if session.answer else replace(session, seal=sealing.seal_of(*session.keys))


def find_writable(person: Person, upload_id: str) -> tuple[int, Seal | None]:
    """Return the size and `Seal` of an open upload, if the user can still write to its folder.

    This doesn't read any chunks.

    Raises: the same errors as `find`, and Missing (the folder), ReadOnlyShare, NameTaken (by a folder).
    """
    row = _find(upload_id, actor_id=person.account_id, key_id=key_id_of(person))
    if row is None:
        raise UploadUnknown(upload_id=upload_id)
    find_target(person, row.parent_id, row.name)
    if row.state != "open" or row.lease_until_at <= now():
        raise UploadEnded
    return row.size_bytes, sealing.seal_of(row.owners_key, row.wrapped_key)


def page(person: Person, after: str, limit: int, quorum: int, *, whole_drive: bool = False) -> list[Session]:
    """Return up to `limit` of the user's unfinished uploads, ordered by ID and starting after `after`.

    With `whole_drive`, include all other uploads that reserve the user's quota, unless the request uses an access key.
    """
    found = _page(actor_id=person.account_id, key_id=key_id_of(person), after=after, moment=now(), limit=limit)
    if not whole_drive or person.key:
        return [_session(row, quorum) for row in found]
    found += _page_of_drive(owner_id=person.account_id, after=after, limit=limit)
    by_id = {row.upload_id: row for row in found}
    return [_listed(person, by_id[upload_id], quorum) for upload_id in sorted(by_id)[:limit]]


def check_finishable(person: Person, upload_id: str, quorum: int, expected_version: int | None = None) -> Session:
    """Run every check that doesn't need to read the content, and return the upload.

    Unless it's None, `expected_version` overrides the value given when the upload started.

    Raises: the same errors as `find`, and UploadUnfinished, Missing (the folder), ReadOnlyShare, NameTaken (by a
    folder), VersionMoved.
    """
    session = find(person, upload_id, quorum)
    if session.answer is None:
        session.check_complete()
        _check_target(person, session, expected_version)
    return session


def pieces(upload_id: str, after: int, limit: int, seal: Seal | None = None) -> list[Piece]:
    """Return up to `limit` stored chunks in order, starting after position `after` (-1 for the beginning).

    `seal` is the upload's `Session.seal`.

    Raises: UploadEnded, or UploadBusy if one of the chunks is being resent.
    """
    found: dict[int, Piece] = {}
    for position, chunk_id, length, checksum, node_id in _pieces(upload_id, after, last=after + limit):
        known = found[position].holders if position in found else ()
        holders = (*known, Holder(node_id, is_good=True))
        found[position] = Piece(position, chunk_id, length, checksum, holders, seal)
    if not found:
        raise UploadEnded
    if list(found) != list(range(after + 1, after + 1 + len(found))):
        raise UploadBusy
    return list(found.values())


def lose(upload_id: str, position: int, lease_us: int) -> None:
    """Remove a chunk that has no good copy from an upload, so that the client resends it.

    Raises: UploadEnded.
    """
    uploads.receive(upload_id, [], [], lease_us)
    unused.discard(upload_id, position, position)


def finish(
    person: Person,
    upload_id: str,
    content: Content | ReportedContent,
    checksum: str,
    expected_version: int | None = None,
    *,
    quorum: int,
    keep: int,
    attributes: Attributes = NO_ATTRIBUTES,
) -> Answer:
    """Commit the upload as the file's latest version, provided that its chunks match `content`.

    If the upload has already finished, return the original result. `checksum` is the client's digest of the content, or
    "". `keep` is the maximum number of versions the file may have. Unless it's None, `expected_version` overrides the
    value given when the upload started, as does a time or mode in `attributes`.

    Raises: the same errors as `check_finishable`, UploadBusy if the chunks have changed since `content` was read,
    UploadDiffers if `checksum` is wrong, UploadEnded.
    """
    uploads.lock_drive(upload_id)
    session = _load(_find_locked, person, upload_id, quorum)
    if session.answer is None:
        session.check_complete()
        _check_target(person, session, expected_version)
        if not content.is_of(_ids(upload_id)):
            raise UploadBusy
        _set_attributes(upload_id, attributes)
        forget_tail(upload_id)
    digest = session.answer.digest if session.answer else content.digest
    if checksum not in {"", digest}:
        raise UploadDiffers(name=session.name)
    # The gateway hasn't seen the bytes of a direct upload, so the digest is stored as the sender's claim until the
    # gateway has verified it.
    claimed_by = sender_id(person) if isinstance(content, ReportedContent) else ""
    return session.answer or committing.commit(
        upload_id, [], digest, quorum, keep, expected_version=expected_version, claimed_by=claimed_by
    )


def cancel(person: Person, upload_id: str) -> None:
    """Abort an unfinished upload that belongs to the user or reserves their quota.

    Raises: UploadUnknown, or UploadEnded if the upload has already ended.
    """
    uploads.lock_drive(upload_id)
    is_owner = person.key is None and not isinstance(person, Guest) and _in_drive(upload_id, owner_id=person.account_id)
    if not is_owner:
        _load(_find_locked, person, upload_id, 1)
    if not uploads.abandon(upload_id):
        raise UploadEnded


def _listed(person: Person, row: UploadRow, quorum: int) -> Session:
    """Describe an upload, including its origin, for the owner's list of uploads that reserve their quota.

    Multipart uploads have `next_slot` set. Their chunks don't have final positions yet, so only the number of bytes is
    reported.
    """
    is_own = row.actor_id == person.account_id
    origin = Origin(
        sender_email="" if is_own else "".join(_email(row.actor_id)),
        is_through_link=bool(row.link_id),
        is_single_stream=not row.is_resumable or row.next_slot is not None or bool(row.link_id),
        is_in_other_drive=row.account_id != person.account_id,
    )
    # A fingerprint describes a file on the sender's device.
    session = replace(_session(row, quorum), origin=origin, fingerprint=row.fingerprint if is_own else "")
    if row.next_slot is None:
        return session
    return replace(session, stored=(), stored_bytes=_bytes_of_parts(row.upload_id))


def _set_attributes(upload_id: str, attributes: Attributes) -> None:
    columns: Columns = {Upload.modified_ns: attributes.modified_ns, Upload.mode: attributes.mode}
    if given := {column: value for column, value in columns.items() if value is not None}:
        Upload.update(given).where(Upload.upload_id == upload_id).execute()


def _find_same(request: UploadRequest, fingerprint: str) -> str | None:
    """Return the ID of the most recent unfinished upload that `begin` can resume, or None."""
    return _same(
        actor_id=request.person.account_id,
        key_id=key_id_of(request.person),
        moment=now(),
        fingerprint=fingerprint,
        name=request.name,
        size_bytes=request.size_bytes,
        parent_id=request.parent_id or request.person.root_id,
    )


def _check_target(person: Person, session: Session, expected_version: int | None) -> None:
    # A visitor's upload never replaces a file. The commit picks an unused name for it.
    if isinstance(person, Guest):
        return
    target = find_target(person, session.parent_id, session.name)
    target.check_version(session.expected_version if expected_version is None else expected_version)


def _load(query: Callable[[str, str, str], UploadRow | None], person: Person, upload_id: str, quorum: int) -> Session:
    row = query(upload_id, person.account_id, key_id_of(person))
    if row is None:
        raise UploadUnknown(upload_id=upload_id)
    # A visitor uses the owner's account, but must only have access to uploads made through the same link.
    if isinstance(person, Guest) and row.link_id != person.link_id:
        raise UploadUnknown(upload_id=upload_id)
    session = _session(row, quorum)
    if session.answer is None and (row.state != "open" or session.ends_at <= now()):
        raise UploadEnded
    return session


def _session(row: UploadRow, quorum: int) -> Session:
    """Convert an upload's row to a `Session`, with the chunk ranges that have `quorum` acknowledgements.

    A finished upload no longer has chunk rows, and counts as fully stored.
    """
    answer = row.answer()
    count = chunk_count(row.size_bytes)
    whole = [(0, count, row.size_bytes)] if count else []
    spans = whole if answer else _spans(row.upload_id, quorum)
    return Session(
        upload_id=row.upload_id,
        parent_id=row.parent_id,
        name=row.name,
        size_bytes=row.size_bytes,
        fingerprint=row.fingerprint,
        created_at=row.created_at,
        ends_at=row.lease_until_at,
        expected_version=row.expected_version,
        stored=tuple(Span(first, count) for first, count, _ in spans),
        stored_bytes=sum(int(length) for _, _, length in spans),
        answer=answer,
        keys=(row.owners_key, row.wrapped_key),
    )


def _is_visible(key_id: str, actor_id: str) -> Any:
    """Return a condition that matches the user's uploads. An access key only sees the uploads it started."""
    is_of_key = Upload.key_id == fn.COALESCE(fn.NULLIF(key_id, ""), Upload.key_id)
    return (Upload.actor_id == actor_id) & is_of_key


def _one_session(upload_id: str, key_id: str, actor_id: str) -> Any:
    is_it = (Upload.upload_id == upload_id) & _is_visible(key_id, actor_id)
    return uploads.select_rows().where(is_it & _IS_SESSION)


def _is_unfinished(key_id: str, actor_id: str, moment: int) -> Any:
    return (
        _is_visible(key_id, actor_id)
        # The state must be a literal, as it is in the partial index, or SQLite won't use the index.
        & (Upload.state == SQL("'open'"))
        & _IS_SESSION
        & (Upload.lease_until_at > moment)
    )


@prepared.rows(tuple[int, int, int])
def _spans(upload_id: str, quorum: int) -> Any:
    """Return the ranges of consecutive stored chunks.

    Within a range, the position minus the row number is constant, so grouping by that difference gives the ranges.
    """
    rank = fn.ROW_NUMBER().over(order_by=[UploadChunk.position])
    stored = (
        UploadChunk.select(UploadChunk.position, UploadChunk.length, (UploadChunk.position - rank).alias("island"))
        .where((UploadChunk.upload == upload_id) & (receipts_of_chunk() >= quorum))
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
def _find(upload_id: str, actor_id: str, key_id: str) -> Any:
    return _one_session(upload_id, key_id, actor_id)


@prepared.row(UploadRow)
def _find_locked(upload_id: str, actor_id: str, key_id: str) -> Any:
    return locked(_one_session(upload_id, key_id, actor_id))


@prepared.rows(UploadRow)
def _page(actor_id: str, key_id: str, after: str, moment: int, limit: int) -> Any:
    query = uploads.select_rows().where(_is_unfinished(key_id, actor_id, moment) & (Upload.upload_id > after))
    return query.where(Upload.link_id == "").order_by(Upload.upload_id).limit(limit)


@prepared.rows(UploadRow)
def _page_of_drive(owner_id: str, after: str, limit: int) -> Any:
    query = uploads.select_rows()
    query = query.where((Upload.account == owner_id) & (Upload.state == SQL("'open'")) & (Upload.upload_id > after))
    return query.order_by(Upload.upload_id).limit(limit)


@prepared.exists
def _in_drive(upload_id: str, owner_id: str) -> Any:
    query = Upload.select(Upload.upload_id)
    return query.where((Upload.account == owner_id) & (Upload.state == SQL("'open'")) & (Upload.upload_id == upload_id))


@prepared.number
def _bytes_of_parts(upload_id: str) -> Any:
    return UploadPart.select(fn.SUM(UploadPart.size_bytes)).where(UploadPart.upload == upload_id, UploadPart.is_whole)


@prepared.rows(str)
def _email(account_id: str) -> Any:
    return Account.select(Account.email).where(Account.account_id == account_id)


@prepared.row(str)
def _same(
    *, actor_id: str, key_id: str, moment: int, fingerprint: str, name: str, size_bytes: int, parent_id: str
) -> Any:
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
def _ids(upload_id: str) -> Any:
    query = UploadChunk.select(UploadChunk.chunk_id)
    return query.where(UploadChunk.upload == upload_id).order_by(UploadChunk.position)


@prepared.rows(tuple[int, str, int, str, str])
def _pieces(upload_id: str, after: int, last: int) -> Any:
    return (
        UploadChunk.select(
            UploadChunk.position, UploadChunk.chunk_id, UploadChunk.length, UploadChunk.checksum, Receipt.node_id
        )
        .join(Receipt)
        .where((UploadChunk.upload == upload_id) & (UploadChunk.position > after) & (UploadChunk.position <= last))
        .order_by(UploadChunk.position)
    )
