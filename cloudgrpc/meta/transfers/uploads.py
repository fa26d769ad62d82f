"""Begin, receive, commit and abandon uploads, each step in one transaction.

After a crash, each file has either its old or its new content. Chunks of the unfinished upload are deleted later.

The ID of each chunk is recorded before the chunk is sent to a node. Such a chunk is called planned. `begin` plans the
first few chunks, and each `receive` plans the next ones. So every chunk on a node has a row in the database. A file
without one probably belongs to another database.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.errors import Missing, RequestIdReused, UploadEnded
from cloudgrpc.meta.accounts import key_holders, quota
from cloudgrpc.meta.accounts.accounts import check_enabled
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.db import is_postgres, locked, now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import tree, versions
from cloudgrpc.meta.files.changes import record
from cloudgrpc.meta.links import drops
from cloudgrpc.meta.models import Account, Upload, new_id
from cloudgrpc.meta.prepared import blank, prepared
from cloudgrpc.meta.transfers import upload_queries as queries
from cloudgrpc.meta.transfers.upload_targets import find_target, reach

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.meta.files.tree import Limits, Person
    from cloudgrpc.meta.transfers.upload_targets import Reach, Target


@dataclass(frozen=True)
class UploadRequest:
    """A client's request to upload a file."""

    person: Person
    parent_id: str  # "" is the root folder; if it is the ID of a file, that file gets a new version
    name: str
    size_bytes: int
    mime_type: str
    request_id: str  # "" for none
    expected_version: int | None = None  # required newest version, now and at the commit; 0: no file may exist
    attributes: Attributes = NO_ATTRIBUTES
    link_id: str = ""  # of the public link through which a visitor sends the file

    @property
    def stored_request_id(self) -> str:
        """Return `request_id` in a form that keeps the requests of each access key apart."""
        key = self.person.key
        return f"{key.key_id} {self.request_id}" if key and self.request_id else self.request_id


@dataclass(frozen=True)
class Answer:
    """The reply to a committed upload."""

    file_id: str
    chunks_stored: int
    digest: str
    version: int


@dataclass(frozen=True)
class Opened:
    """A new upload that can receive chunks. `seal` encrypts them, and is None if they are stored unencrypted."""

    seal: Seal | None


@dataclass(frozen=True)
class Planned:
    """The ID of a chunk that will be sent to nodes. It is recorded before that."""

    position: int
    chunk_id: str


@dataclass(slots=True)
class OpenUpload:
    """An open upload, with the data that is needed to commit it."""

    upload_id: str
    owner_id: str
    parent_id: str
    name: str
    mime_type: str
    size_bytes: int
    expected_version: int | None
    credit_bytes: int
    link_id: str
    key_id: str
    modified_ns: int | None
    mode: int | None
    link_target: str
    wrapped_key: str
    owners_key: str
    account_id: str  # of the person who uploads, like the following fields
    email: str
    root_id: str
    key: KeyScope | None = None


@dataclass(frozen=True)
class Earlier:
    """An earlier upload with the same request_id."""

    upload_id: str
    is_resumable: bool
    lease_until_at: int
    answer: Answer | None  # None if not committed yet


@dataclass(frozen=True)
class Stored:
    """A chunk that nodes have confirmed."""

    chunk_id: str
    length: int  # of the content, before encryption
    checksum: str
    node_ids: tuple[str, ...]


def begin(
    upload_id: str, request: UploadRequest, planned: Sequence[Planned], lease_us: int, limits: Limits
) -> Answer | Opened:
    """Reserve quota and open an upload. If one with the same request_id was already committed, return its reply.

    An open upload with the same request_id is an earlier attempt whose connection broke. The new upload replaces it.

    Raises: Missing (the folder), ReadOnlyShare, NameTaken (by a folder), TooDeep, PathTooLong, VersionMoved,
    QuotaExceeded, RequestIdReused, MasterKeyMissing.
    """
    lock_drive_for(request)
    return begin_locked(upload_id, request, planned, lease_us, limits)


def begin_locked(
    upload_id: str,
    request: UploadRequest,
    planned: Sequence[Planned],
    lease_us: int,
    limits: Limits,
    *,
    reaching: Reach = reach,
) -> Answer | Opened:
    """Do the same as `begin`, but for a drive that the caller has already locked."""
    earlier = look_back(request)
    if earlier is not None:
        if earlier.answer is not None:
            return earlier.answer
        if earlier.is_resumable:
            raise RequestIdReused
        abandon(earlier.upload_id)
    opened = make(upload_id, request, lease_us, limits, reaching=reaching)
    plan(upload_id, planned)
    return opened


def lock_drive_for(request: UploadRequest) -> None:
    """Lock the drive that the upload goes to. Raises: Missing (the folder)."""
    tree.lock([reach(request.person, request.parent_id).owner_id])


def look_back(request: UploadRequest) -> Earlier | None:
    """Find an earlier upload of the person with the same request_id.

    Raises: RequestIdReused if the earlier upload had another name, size or folder.
    """
    row = (
        queries.EARLIER.one(actor_id=request.person.account_id, request_id=request.stored_request_id)
        if request.request_id
        else None
    )
    if row is None:
        return None
    upload_id, state, name, size_bytes, its_parent_id, *rest = row
    *answer, is_resumable, lease_until_at, wrapped_key, owners_key = rest
    parent_id = request.parent_id or request.person.root_id
    if (size_bytes, its_parent_id) != (request.size_bytes, parent_id) or name != request.name:
        raise RequestIdReused
    answered = answer_of(answer, wrapped_key, owners_key) if state == "committed" else None
    return Earlier(upload_id, is_resumable, lease_until_at, answered)


def answer_of(row: Sequence[Any], wrapped_key: str, owners_key: str) -> Answer:
    """Build the reply from a committed upload's columns, which are in the order of `Answer`."""
    file_id, chunks_stored, digest, version = row
    return Answer(file_id, chunks_stored, sealing.plain_digest(owners_key, wrapped_key, digest), version)


def make(
    upload_id: str,
    request: UploadRequest,
    lease_us: int,
    limits: Limits,
    *,
    is_resumable: bool = False,
    fingerprint: str = "",
    reaching: Reach = reach,
) -> Opened:
    """Reserve quota, and open an upload with its own data key. The caller must have locked the drive.

    Raises: Missing (the folder), ReadOnlyShare, NameTaken (by a folder), TooDeep, PathTooLong, VersionMoved,
    QuotaExceeded, MasterKeyMissing.
    """
    person, name = request.person, request.name
    if request.link_id:
        name = drops.admit(request.link_id, upload_id, request.parent_id, name, request.size_bytes)
    target = find_target(person, request.parent_id, name, reaching)
    target.check_place(limits)
    target.check_version(request.expected_version)
    credit = _credit(target, request, limits.keep_versions)
    wrapped_key, seal = sealing.new_data_key(target.owner_id, _reserve(target.owner_id, request, credit))
    row = new_row(upload_id, request, target.owner_id, now(), lease_us)
    row.update(is_resumable=is_resumable, fingerprint=fingerprint)
    if credit:
        row.update(credit_bytes=credit, entry_id=target.existing_id)
    queries.OPEN.run(**row, wrapped_key=wrapped_key)
    return Opened(seal)


def new_row(upload_id: str, request: UploadRequest, owner_id: str, moment: int, lease_us: int) -> dict[str, object]:
    """Return the values of `queries.OPEN` except the key, for an upload without credit that cannot be resumed."""
    return {
        "upload_id": upload_id,
        "owner_id": owner_id,
        "actor_id": request.person.account_id,
        "parent_id": request.parent_id or request.person.root_id,
        "name": request.name,
        "mime_type": request.mime_type,
        "size_bytes": request.size_bytes,
        "request_id": request.stored_request_id or None,
        "lease_until_at": moment + lease_us,
        "created_at": moment,
        "expected_version": request.expected_version,
        "is_resumable": False,
        "fingerprint": "",
        "credit_bytes": 0,
        "link_id": request.link_id,
        "key_id": tree.key_id_of(request.person),
        "modified_ns": request.attributes.modified_ns,
        "mode": request.attributes.mode,
        "link_target": request.attributes.link_target,
        "entry_id": None,
    }


def receive(upload_id: str, stored: Sequence[Stored], planned: Sequence[Planned], lease_us: int) -> None:
    """Record the receipts of stored chunks, plan the next chunks, and renew the lease.

    If chunks already exist at the planned positions, the client sends them again. The old chunks become orphans, which
    are deleted later.

    Raises: UploadEnded, also if one of the `stored` chunks has been replaced in this way.
    """
    moment = now()
    if not queries.RENEW.run(upload_id=upload_id, now=moment, lease_until_at=moment + lease_us):
        raise UploadEnded
    _write_receipts(upload_id, stored)
    if planned:
        drop(upload_id, planned[0].position, planned[-1].position)
    plan(upload_id, planned)


def drop(upload_id: str, first: int, last: int) -> None:
    """Remove the chunks from position `first` to `last` (included) from an open upload. They become orphans."""
    for (chunk_id,) in queries.CHUNKS_BETWEEN.all(upload_id=upload_id, first=first, last=last):
        queries.ADOPT_CHUNK.run(chunk_id=chunk_id, now=now(), unreferenced_at=now())
        queries.ADOPT_COPIES_OF_CHUNK.run(chunk_id=chunk_id, now=now())
        queries.FORGET_CHUNK.run(chunk_id=chunk_id)


def commit(
    upload_id: str,
    stored: Sequence[Stored],
    digest: str,
    quorum: int,
    keep: int,
    *,
    expected_version: int | None = None,
) -> Answer:
    """Make the upload the file's newest version.

    `stored` are the last chunks, whose receipts are not recorded yet. Recording them here saves a transaction, which
    matters because most files have only one chunk. `quorum` is the number of receipts that each chunk needs. `keep` is
    the number of versions that the file may have, including this one. `expected_version` replaces the value from the
    beginning of the upload, unless it is None.

    Raises: UploadEnded (the lease expired, another attempt replaced the upload, or its folder was deleted),
    ReadOnlyShare, NameTaken (a folder took the name), VersionMoved, AccountDisabled, QuotaExceeded, InvalidField.
    """
    lock_drive(upload_id)
    return commit_locked(upload_id, stored, digest, quorum, keep, expected_version=expected_version)


def commit_locked(
    upload_id: str,
    stored: Sequence[Stored],
    digest: str,
    quorum: int,
    keep: int,
    *,
    expected_version: int | None = None,
    reaching: Reach = reach,
) -> Answer:
    """Do the same as `commit`, but for a drive that the caller has already locked."""
    moment = now()
    row = queries.TO_COMMIT.one(upload_id=upload_id, now=moment)
    if row is None:
        raise UploadEnded
    *columns, disabled_at, disabled_reason = row
    check_enabled(disabled_at, disabled_reason)
    upload = OpenUpload(*columns)
    if upload.key_id:
        holder = key_holders.find_by_id(upload.key_id)
        upload = replace(upload, root_id=holder.root_id, key=holder.key)
    if upload.link_id:
        name = drops.admit(upload.link_id, upload_id, upload.parent_id, upload.name, upload.size_bytes)
        upload = replace(upload, name=name, email="")  # the owner is not its author
    Attributes(link_target=upload.link_target).check_content(upload.size_bytes, digest)
    _write_receipts(upload_id, stored)
    try:
        target = find_target(upload, upload.parent_id, upload.name, reaching)
    except Missing as error:
        raise UploadEnded from error
    target.check_version(upload.expected_version if expected_version is None else expected_version)
    _check_credit(upload, target, keep)
    chunks, receipts = _check_complete(upload_id, upload.size_bytes, quorum)
    stored_digest = digest_to_store(upload, digest)
    entry_id, number, copies = _add_version(upload, target, stored_digest, moment)
    if copies != receipts:  # a node was removed after the receipts were counted
        raise UploadEnded
    queries.CHARGE.run(account_id=upload.owner_id, size_bytes=upload.size_bytes)
    queries.COMMITTED.run(
        upload_id=upload_id, entry_id=entry_id, chunks_stored=chunks, digest=stored_digest, version=number
    )
    answer = Answer(entry_id, chunks, digest, number)
    if upload.link_id:
        drops.record(upload.link_id, entry_id, target.owner_path, upload.size_bytes)
    else:
        record_uploaded(upload, target, answer, upload.size_bytes)
        versions.prune(upload.owner_id, entry_id, target.owner_path, number, keep)
    return answer


def digest_to_store(upload: OpenUpload, digest: str) -> str:
    seal = sealing.seal_of(upload.owners_key, upload.wrapped_key)
    return seal.close_digest(digest) if seal else digest


def record_uploaded(person: Person, target: Target, answer: Answer, size_bytes: int) -> None:
    record(
        "file.uploaded",
        f"{target.owner_path} was uploaded",
        person,
        target.owner_id,
        seen=f"{target.seen_path} was uploaded",
        file_id=answer.file_id,
        version=answer.version,
        bytes=size_bytes,
    )


def abandon(upload_id: str) -> bool:
    """End an open upload without a file. Return False if it was not open.

    Its reserved quota becomes free, and its chunks become orphans, which are deleted later.
    """
    lock_drive(upload_id)
    upload = locked(Upload.select().where((Upload.upload_id == upload_id) & (Upload.state == "open"))).first()
    if upload is None:
        return False
    # Clearing the request_id lets a retry use it.
    Upload.update(state="abandoned", request_id=None).where(Upload.upload_id == upload_id).execute()
    Account.update(reserved_bytes=Account.reserved_bytes - upload.size_bytes).where(
        Account.account_id == upload.account_id
    ).execute()
    # Planned chunks get a row without copies. If a node did store one, its next inventory can then recognize the file.
    queries.ADOPT_CHUNKS.run(upload_id=upload_id, now=now(), unreferenced_at=now())
    queries.ADOPT_COPIES.run(upload_id=upload_id, now=now())
    queries.FORGET_CHUNKS.run(upload_id=upload_id)
    actor_id = upload.actor_id if upload.actor_id != upload.account_id else ""
    events.record(
        "upload.abandoned",
        f"an upload of {upload.name} was abandoned",
        account_id=upload.account_id,
        actor_id=actor_id,
    )
    return True


def expired(limit: int) -> list[str]:
    """Return open uploads whose lease has expired."""
    # One that cannot be resumed is of no use to anybody, so it must not keep its quota until the time is confirmed.
    query = prepared(
        lambda: (
            Upload.select(Upload.upload_id)
            .where(Upload.state == "open", Upload.lease_until_at <= blank("now"))
            .where(~Upload.is_resumable | (Upload.lease_until_at <= blank("confirmed")))
            .limit(blank("limit"))
        )
    )
    return query.column(now=now(), confirmed=confirmed_now(), limit=limit)


def forget(age_us: int) -> None:
    """Delete the records of uploads that ended more than `age_us` ago. By then, no client repeats its request."""
    prepared(
        lambda: Upload.delete().where(
            Upload.state.in_(("committed", "abandoned")), Upload.lease_until_at < blank("before")
        )
    ).run(before=confirmed_now() - age_us)


def lock_drive(upload_id: str) -> None:
    """Lock the upload's drive. Every change locks the drive first and then the upload's row, to avoid deadlocks."""
    if is_postgres():
        queries.LOCK_DRIVE.one(upload_id=upload_id)


def _freed(target: Target, email: str, keep: int) -> int:
    return versions.freed_by_next(target.owner_id, target.existing_id, email, keep) if target.existing_id else 0


def _credit(target: Target, request: UploadRequest, keep: int) -> int:
    """Return how much of an upload is paid for by the versions that it will push out. Each of them counts only once."""
    freed = _freed(target, request.person.email, keep)
    if not freed or target.existing_id is None:
        return 0
    return max(0, min(request.size_bytes, freed - quota.credited(target.existing_id)))


def _check_credit(upload: OpenUpload, target: Target, keep: int) -> None:
    """Check the quota again if versions that the upload counted on have gone meanwhile. Raises: QuotaExceeded."""
    if upload.credit_bytes and (gone := upload.credit_bytes - _freed(target, upload.email, keep)) > 0:
        quota.check(upload.owner_id, upload.name, gone)


def _reserve(owner_id: str, request: UploadRequest, credit: int) -> str:
    """Reserve quota, which locks the owner's row, and return the owner's wrapped key. Raises: QuotaExceeded."""
    if not queries.RESERVE.run(account_id=owner_id, size_bytes=request.size_bytes):
        if not credit or request.size_bytes > credit:
            quota.check(owner_id, request.name, request.size_bytes - credit)
        reserved = Account.reserved_bytes + request.size_bytes
        Account.update(reserved_bytes=reserved).where(Account.account_id == owner_id).execute()
    return sealing.wrapped_of(owner_id)


def plan(upload_id: str, planned: Sequence[Planned]) -> None:
    for one in planned:
        queries.PLAN.run(upload_id=upload_id, chunk_id=one.chunk_id, position=one.position)


def _write_receipts(upload_id: str, stored: Sequence[Stored]) -> None:
    for one in stored:
        if not queries.FILL.run(upload_id=upload_id, chunk_id=one.chunk_id, length=one.length, checksum=one.checksum):
            raise UploadEnded
        for node_id in one.node_ids:
            queries.RECEIPT.run(chunk_id=one.chunk_id, node_id=node_id)


def _check_complete(upload_id: str, size_bytes: int, quorum: int) -> tuple[int, int]:
    """Check that all chunks are stored on a quorum of nodes. Return the number of chunks and the number of receipts.

    The caller has stored all chunks, so if one is missing, the upload was ended in the meantime.

    Raises: UploadEnded.
    """
    count, total, last, lacking, receipts = queries.WHOLE.one(upload_id=upload_id, quorum=quorum)
    if total != size_bytes or last != count - 1 or lacking:
        raise UploadEnded
    return int(count), int(receipts)


def _mode(upload: OpenUpload, target: Target) -> int | None:
    """Return the new version's mode. A private file stays private when a client without modes replaces it."""
    if upload.mode is not None or upload.link_target or target.existing_id is None:
        return upload.mode
    mode, link_target = queries.NEWEST_MODE.one(entry_id=target.existing_id)
    return None if link_target else mode


def _add_version(upload: OpenUpload, target: Target, digest: str, moment: int) -> tuple[str, int, int]:
    """Add the uploaded version. Return the file's ID, the version's number, and the number of copies of its chunks."""
    entry_id, number, version_id = add_empty_version(upload, target, digest, moment)
    queries.ADOPT_CHUNKS.run(upload_id=upload.upload_id, now=moment, unreferenced_at=None)
    copies = queries.ADOPT_COPIES.run(upload_id=upload.upload_id, now=moment)
    queries.ADOPT_EXTENTS.run(upload_id=upload.upload_id, version_id=version_id)
    queries.FORGET_CHUNKS.run(upload_id=upload.upload_id)
    return entry_id, number, copies


def add_empty_version(upload: OpenUpload, target: Target, digest: str, moment: int) -> tuple[str, int, str]:
    """Add a version without its chunks. Return the file's ID, and the version's number and ID."""
    version_id, mode = new_id(), _mode(upload, target)
    if target.existing_id is None:
        entry_id, number = new_id(), 1
        queries.NEW_FILE.run(
            entry_id=entry_id,
            account_id=upload.owner_id,
            parent_id=target.folder_id,
            name=upload.name,
            name_key=paths.name_key(upload.name),
            version_id=version_id,
            now=moment,
        )
    else:
        entry_id = target.existing_id
        (number,) = queries.NEXT_NUMBER.one(entry_id=entry_id)
        queries.NEWEST.run(entry_id=entry_id, version_id=version_id, now=moment)
    queries.NEW_VERSION.run(
        version_id=version_id,
        entry_id=entry_id,
        number=number,
        size_bytes=upload.size_bytes,
        digest=digest,
        mime_type=upload.mime_type,
        now=moment,
        made_by=upload.email,
        modified_ns=upload.modified_ns,
        mode=mode,
        link_target=upload.link_target,
        wrapped_key=upload.wrapped_key,
    )
    return entry_id, int(number), version_id
