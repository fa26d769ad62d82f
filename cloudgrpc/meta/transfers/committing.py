"""Commit uploads, by whichever protocol they came. A single file is a list of one.

Each upload of a list succeeds or fails alone. `_check` has the rules that can refuse one, and writes nothing.
`_add_version` writes the rows of those that passed together. `_conclude` does what follows from a new version.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from functools import cache
from typing import TYPE_CHECKING, Any

from peewee import JOIN, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.items import NO_ITEMS
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.core.files.saves import inherits_mode
from cloudgrpc.core.files.temporary_names import is_temporary
from cloudgrpc.errors import CloudError, Missing, UploadEnded
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import devices, key_holders, quota
from cloudgrpc.meta.accounts.accounts import check_enabled
from cloudgrpc.meta.accounts.models import Account, MissingFile
from cloudgrpc.meta.db import is_postgres, locked, now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import auto_free, entry_updates, new_versions, saves, vacated_names
from cloudgrpc.meta.files.changes import record
from cloudgrpc.meta.files.entry_updates import SetVersion, VersionCause
from cloudgrpc.meta.files.names import name_columns
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.links import drops
from cloudgrpc.meta.models import Cluster, new_id
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.photos import dating, media
from cloudgrpc.meta.prepared import inserted_together
from cloudgrpc.meta.replication import audit
from cloudgrpc.meta.transfers import upload_queries as queries
from cloudgrpc.meta.transfers import uploads
from cloudgrpc.meta.transfers.models import Receipt, Upload, UploadChunk
from cloudgrpc.meta.transfers.upload_targets import rounds
from cloudgrpc.meta.transfers.uploads import Answer, Stored, attempt, only

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.transfers.upload_targets import Target, Targets


@dataclass(frozen=True)
class Sent:
    """An upload whose chunks are all on nodes."""

    upload_id: str
    # These are the last chunks, whose receipts are not recorded yet. Most files have only one.
    stored: Sequence[Stored]
    digest: str
    # Each chunk needs this many receipts.
    quorum: int
    # Unless this is None, it replaces the value from the beginning of the upload.
    expected_version: int | None = None
    # `saves.Writing` explains this flag.
    is_placeholder: bool = False
    # This is "" if the gateway has not computed the checksums.
    checksums: str = ""
    # If the gateway has not computed the digest, this says who reported it.
    claimed_by: str = ""
    # If nothing was sent, these are the chunks of an existing version. `deduplication` explains that.
    shared: Sequence[Stored] = ()


@dataclass(slots=True)
class OpenUpload:
    """An open upload and its sender."""

    upload_id: str
    owner_id: str
    parent_id: str
    name: str
    mime_type: str
    size_bytes: int
    expected_version: int | None
    credit_bytes: int
    # This is None if the credit has ended.
    credited_id: str | None
    link_id: str
    key_id: str
    shell_id: str
    modified_ns: int | None
    creation_s: int | None
    mode: int | None
    link_target: str
    only_if_changed: bool
    created_at: int
    wrapped_key: str
    owners_key: str
    # This field and the following ones describe the person who uploads.
    account_id: str
    email: str
    root_id: str
    disabled_at: int | None
    disabled_reason: str
    # One of the sender's devices was refused a file of this name.
    was_missing: bool
    key: KeyScope | None = None
    # A commit does not use this field.
    stored_request_id: str = ""

    @property
    def person(self) -> Person:
        return self

    @property
    def is_by_owner(self) -> bool:
        return self.account_id == self.owner_id and not self.link_id

    @property
    def claim(self) -> quota.Claim:
        return quota.Claim(
            self.owner_id, self.name, self.size_bytes, self.credit_bytes, self.is_by_owner, not self.credited_id
        )


@dataclass(slots=True)
class _ChunkRow:
    """A chunk of an open upload, with one of its receipts."""

    upload_id: str
    position: int
    chunk_id: str
    length: int | None
    checksum: str
    saved_bytes: int
    node_id: str | None


@dataclass(frozen=True)
class _Checked:
    """An upload that only the limits on items can still refuse."""

    upload: OpenUpload
    target: Target
    chunks: Sequence[Stored]
    digest: str
    stored_digest: str
    writing: saves.Writing
    stored_checksums: str
    claimed_by: str
    is_shared: bool
    is_overdrawn: bool


def commit_all(sent: Sequence[Sent], keep: int) -> list[Answer | CloudError]:
    """Make each upload its file's newest version, in order. Return the reply or the error of each one.

    `keep` is the number of versions that a file may have, including the new one. An upload that fails stays as it was.

    Errors: UploadEnded (the lease expired, another attempt replaced the upload, or its folder was deleted),
    ReadOnlyShare, NameTaken (a folder took the name), VersionMoved, AccountDisabled, QuotaExceeded, InvalidField,
    TooManyItems.
    """
    by_id = {one.upload_id: one for one in sent}
    uploads.lock_drives(list(by_id))
    found = {upload.upload_id: upload for upload in _open(list(by_id), now())}
    holder_of = cache(key_holders.find_by_id)
    outcomes: dict[str, Answer | CloudError] = {}
    opened = []
    for upload_id in by_id:
        outcome = attempt(_with_sender, found.get(upload_id), holder_of)
        if isinstance(outcome, CloudError):
            outcomes[upload_id] = outcome
        else:
            opened.append(outcome)
    chunks = _chunks_of([by_id[upload.upload_id] for upload in opened])
    for part, targets in rounds(opened):
        checked = []
        for upload in opened[part]:
            result = attempt(_check, upload, by_id[upload.upload_id], chunks[upload.upload_id], targets, keep)
            if isinstance(result, CloudError):
                outcomes[upload.upload_id] = result
            else:
                checked.append(result)
        outcomes |= _count(checked)
        outcomes |= _write([one for one in checked if one.upload.upload_id not in outcomes], keep)
    return [outcomes[one.upload_id] for one in sent]


def commit(
    upload_id: str,
    stored: Sequence[Stored],
    digest: str,
    quorum: int,
    keep: int,
    *,
    expected_version: int | None = None,
    checksums: str = "",
    claimed_by: str = "",
) -> Answer:
    """Call `commit_all` for one upload, and raise its error.

    `keep`: how many versions the file may have, including the new one.
    `checksums`: the SHA-1 and MD5 for WebDAV clients, or "" if they are not computed yet.
    `claimed_by`: the account or access key that reported `digest`, or "" if the gateway computed it.
    """
    sent = Sent(upload_id, stored, digest, quorum, expected_version, checksums=checksums, claimed_by=claimed_by)
    return only(commit_all([sent], keep))


def _with_sender(upload: OpenUpload | None, holder_of: Callable[[str], Person]) -> OpenUpload:
    """Check that the upload is open and its sender still admitted, and confine it to what its access key opens."""
    if upload is None:
        raise UploadEnded
    check_enabled(upload.disabled_at, upload.disabled_reason)
    if upload.key_id:
        holder = holder_of(upload.key_id)
        upload.root_id = holder.root_id
        upload.key = holder.key
    return upload


def _chunks_of(sent: Sequence[Sent]) -> dict[str, list[Stored] | None]:
    """Return each upload's chunks in order, or None if there is a gap. Receipts of removed nodes are left out.

    Chunks with too few copies are noted for repair.
    """
    recorded = _chunks([one.upload_id for one in sent])

    # A receipt is either recorded already, or arrives with the commit. One query looks up the nodes of all of them.
    holder_ids = {row.node_id for row in recorded if row.node_id}
    for upload in sent:
        for chunk in upload.stored:
            holder_ids.update(chunk.node_ids)
    node_rows = _nodes(sorted(holder_ids))
    existing_node_ids = {node_id for node_id, _, _ in node_rows}
    counting_node_ids = {node_id for node_id, counts, _ in node_rows if counts}
    expected_copies = max((copies or 0 for _, _, copies in node_rows), default=0)

    by_upload = defaultdict[str, dict[int, list[_ChunkRow]]](dict)
    for row in recorded:
        by_upload[row.upload_id].setdefault(row.position, []).append(row)
    chunks = {}
    for upload in sent:
        chunks[upload.upload_id] = _in_order(by_upload[upload.upload_id], upload.stored, existing_node_ids)

    under_replicated_ids = []
    for chunks_of_upload in chunks.values():
        for chunk in chunks_of_upload or ():
            if len(counting_node_ids.intersection(chunk.node_ids)) < expected_copies:
                under_replicated_ids.append(chunk.chunk_id)
    audit.note(under_replicated_ids)
    return chunks


def _in_order(
    recorded: Mapping[int, Sequence[_ChunkRow]], stored: Sequence[Stored], nodes: set[str]
) -> list[Stored] | None:
    """Return an upload's chunks by position, or None if a position is missing or a chunk was replaced.

    `recorded` has the rows of each position, one for each receipt. `stored` are the last chunks, whose receipts arrive
    with the commit and take the place of their rows. Receipts count only from `nodes`, which still exist.
    """
    last = {chunk.chunk_id: chunk for chunk in stored}
    chunks = []
    for position in range(len(recorded)):
        if position not in recorded:
            return None
        row = recorded[position][0]
        receipts = tuple(replica.node_id or "" for replica in recorded[position])
        chunk = last.pop(row.chunk_id, None) or Stored(
            row.chunk_id, row.length or 0, row.checksum, receipts, row.saved_bytes
        )
        if not nodes.issuperset(chunk.node_ids):
            chunk = replace(chunk, node_ids=tuple(node_id for node_id in chunk.node_ids if node_id in nodes))
        chunks.append(chunk)
    # A chunk that is left over has been replaced by another attempt.
    return None if last else chunks


def _check(upload: OpenUpload, sent: Sent, chunks: Sequence[Stored] | None, targets: Targets, keep: int) -> _Checked:
    """Apply the rules that can refuse one upload at its commit, and encrypt its digest and checksums. Write nothing.

    The target, the access and the expected version are checked again, because they may have changed during the upload.
    `chunks` is None if one is missing. `keep` is how many versions a file may have.
    """
    if upload.link_id:
        name = drops.admit(upload.link_id, upload.upload_id, upload.parent_id, upload.name, upload.size_bytes)
        # The owner is not the author of a file that a visitor sends.
        upload = replace(upload, name=name, email="")
    if upload.link_target:
        Attributes(link_target=upload.link_target).check_content(upload.size_bytes, sent.digest)
    try:
        target = targets.find(upload, upload.parent_id, upload.name)
    except Missing as error:
        raise UploadEnded from error
    target.check_version(upload.expected_version if sent.expected_version is None else sent.expected_version)
    # The reservation counted on old versions that this commit would push out (its credit). They may be gone by now.
    is_overdrawn = upload.credit_bytes > 0 and quota.check_credit(
        replace(upload.claim, file_id=target.existing_id), target.freed_bytes(upload, keep)
    )
    # A deduplicated upload has sent nothing, and uses the chunks of an existing version.
    chunks = sent.shared or chunks
    # The caller has stored all chunks. So if one is missing, the upload was changed in the meantime.
    if chunks is None or sum(chunk.length for chunk in chunks) != upload.size_bytes:
        raise UploadEnded
    if any(len(chunk.node_ids) < sent.quorum for chunk in chunks):
        raise UploadEnded
    seal = sealing.seal_of(upload.owners_key, upload.wrapped_key)
    writing = saves.Writing(upload.created_at, sent.is_placeholder, upload.only_if_changed)
    digest, checksums = (seal.close_digest(text) if seal and text else text for text in (sent.digest, sent.checksums))
    return _Checked(
        upload,
        target,
        chunks,
        sent.digest,
        digest,
        writing,
        checksums,
        sent.claimed_by,
        bool(sent.shared),
        is_overdrawn,
    )


def _count(checked: Sequence[_Checked]) -> dict[str, CloudError]:
    """Count the new files and versions that fit, and return the errors of the other uploads by their IDs.

    This applies the drive's limits on the number of items, not on bytes. An upload with a credit pushes out an old
    version, which the limit on versions allows for.
    """
    additions = [
        quota.Addition(one.upload.owner_id, one.target.items, bool(one.upload.credited_id), one.upload.account_id)
        for one in checked
    ]
    added = dict.fromkeys((one.owner_id for one in additions), NO_ITEMS)
    refused = {}
    for one, addition, refusal in zip(checked, additions, quota.admit(additions), strict=True):
        if refusal:
            refused[one.upload.upload_id] = refusal
        else:
            added[addition.owner_id] += addition.items
    for owner_id, items in added.items():
        quota.count(owner_id, items)
    return refused


def _write(checked: Sequence[_Checked], keep: int) -> dict[str, Answer]:
    """Store checked uploads as new versions, and return their replies by upload ID. None of them can be refused now.

    The rows are inserted in batches, and the reserved quota becomes used. Each version is then joined with the earlier
    steps of an editor's save, gets its event, and pushes out the versions beyond `keep`.
    """
    moment = now()
    sizes = Counter[str]()
    tables = queries.new_file, new_versions.add_uploaded, queries.new_chunk, queries.new_copy, queries.new_extent
    with inserted_together(*tables, media.insert, media.insert_side_file, queue.insert):
        added = {one.upload.upload_id: _add_version(one, moment) for one in checked}
    queries.forget_chunks_of_all(list(added))
    for one in checked:
        sizes[one.upload.owner_id] += one.upload.size_bytes
        dating.note_stored(one.upload, one.upload.parent_id, one.target.owner_path, is_by_owner=one.upload.is_by_owner)
    for owner_id, size_bytes in sizes.items():
        quota.settle(owner_id, size_bytes)
    devices.note_stored([_stored_file(one.upload) for one in checked], moment)
    began_at = min((one.upload.created_at for one in checked), default=moment)
    has_vacated = cache(lambda key_id: vacated_names.has_any(key_id, began_at))
    answers = {one.upload.upload_id: _settle(one, *added[one.upload.upload_id], has_vacated) for one in checked}
    with inserted_together(events.insert):
        for one in checked:
            _report(one, answers[one.upload.upload_id])
    for one in checked:
        _conclude(one, answers[one.upload.upload_id], keep)
    # Overdrafts are settled only after all uploads have pushed out their old versions.
    for one in checked:
        if one.is_overdrawn:
            auto_free.make_way(one.upload.owner_id, answers[one.upload.upload_id].file_id)
        if one.upload.credit_bytes and one.upload.claim.is_by_owner:
            auto_free.repay(one.upload, one.upload.owner_id, one.target.owner_path)
    return answers


def _stored_file(upload: OpenUpload) -> devices.StoredFile:
    is_from_device = upload.key is not None and upload.key.is_for_device
    return devices.StoredFile(
        account_id=upload.account_id,
        device_key_id=upload.key_id if is_from_device else "",
        name=upload.name,
        mime_type=upload.mime_type,
        size_bytes=upload.size_bytes,
        was_missing=upload.was_missing,
    )


def _add_version(checked: _Checked, moment: int) -> tuple[str, int]:
    """Write the rows of a new version, and return the file's ID and the version's number.

    The inserts are held back, so no query here may rely on them.
    """
    upload = checked.upload
    target = checked.target
    version_id = new_id()
    mode, is_foreign = _mode(upload, target)
    entry_id, number = _make_newest(upload, target, version_id, moment)
    new_versions.add_uploaded(
        version_id=version_id,
        entry_id=entry_id,
        owner_id=upload.owner_id,
        number=number,
        size_bytes=upload.size_bytes,
        digest=checked.stored_digest,
        mime_type=upload.mime_type,
        created_at=moment,
        made_by=upload.email,
        claimed_by=checked.claimed_by,
        checksums=checked.stored_checksums,
        modified_ns=upload.modified_ns,
        creation_s=upload.creation_s,
        mode=mode,
        is_foreign=is_foreign,
        link_target=upload.link_target,
        wrapped_key=upload.wrapped_key,
        is_extra=False,
    )
    media.add(upload, version_id, moment)
    if not checked.is_shared:
        _add_chunks(checked.chunks, moment, is_sealed=bool(upload.wrapped_key))
    for position, chunk in enumerate(checked.chunks):
        queries.new_extent(version_id, position, chunk.chunk_id, chunk.length)
    return entry_id, number


def _settle(checked: _Checked, file_id: str, number: int, has_vacated: Callable[[str], bool]) -> Answer:
    """Join the new version with the earlier steps of an editor's save, and return the upload's reply.

    The version may become that of a document which has just left this name, so the file's ID and the number can change.
    `has_vacated` says whether an access key has lately moved or deleted any file. Most new files are no step of a save,
    and cost no query here.
    """
    upload = checked.upload
    is_step = checked.writing.is_placeholder or (
        upload.key_id and (is_temporary(upload.name) or has_vacated(upload.key_id))
    )
    if checked.target.existing_id or is_step:
        file_id, number = saves.settle(upload, upload.owner_id, file_id, checked.writing)
    return Answer(file_id, len(checked.chunks), checked.digest, number)


def _report(checked: _Checked, answer: Answer) -> None:
    """Mark the upload as committed, with its reply for a repeated request, and record its event.

    An upload through a link gets its event in `_conclude` instead.
    """
    upload = checked.upload
    target = checked.target
    entry_id = answer.file_id
    number = answer.version
    queries.committed(upload.upload_id, entry_id, answer.chunks_stored, checked.stored_digest, version=number)
    if not upload.link_id:
        uploaded = kinds.Uploaded(path=target.owner_path, file_id=entry_id, version=number, bytes=upload.size_bytes)
        record(uploaded, upload, target.owner_id, target.seen_path, change=target.change(entry_id, number))


def _conclude(checked: _Checked, answer: Answer, keep: int) -> None:
    """Count a file that came through a link and tell the owner, or else prune the file's versions to `keep`.

    An upload through a link always creates a new file, so it has nothing to prune.
    """
    upload = checked.upload
    path = checked.target.owner_path
    if upload.link_id:
        change = checked.target.change(answer.file_id, answer.version)
        drops.record(upload.link_id, answer.file_id, path, upload.size_bytes, change)
    else:
        saves.prune(
            upload, upload.owner_id, answer.file_id, path, number=answer.version, keep=keep, how=checked.writing
        )


def _mode(upload: OpenUpload, target: Target) -> tuple[int | None, bool]:
    """Return the new version's `mode` and `is_foreign`."""
    if target.existing_id:
        mode, link_target, is_foreign = queries.newest_mode(target.existing_id) or (None, "", False)
        if inherits_mode(upload.mode, upload.link_target, link_target):
            return mode, bool(is_foreign)
    return upload.mode, upload.account_id != upload.owner_id or bool(upload.link_id)


def _make_newest(upload: OpenUpload, target: Target, version_id: str, moment: int) -> tuple[str, int]:
    """Point the file at its new version, and create it if it is new. Return its ID and the version's number."""
    if target.existing_id is not None:
        number = queries.next_number(target.existing_id)
        update = SetVersion(upload, upload.owner_id, target.existing_id, version_id, VersionCause.UPLOAD)
        entry_updates.apply([update], moment)
        return target.existing_id, number
    entry_id = new_id()
    queries.new_file(
        entry_id, upload.owner_id, target.folder_id, version_id, moment=moment, **name_columns(upload.name)
    )
    return entry_id, 1


def _add_chunks(chunks: Sequence[Stored], moment: int, *, is_sealed: bool) -> None:
    for chunk in chunks:
        chunk_id = chunk.chunk_id
        length = chunk.length - chunk.saved_bytes + (TAG_BYTES if is_sealed else 0)
        queries.new_chunk(chunk_id, length, chunk.checksum, chunk.saved_bytes, moment, is_sealed=is_sealed)
        for node_id in chunk.node_ids:
            queries.new_copy(chunk_id, node_id, moment)


@prepared.rows(OpenUpload)
def _open(ids: Sequence[str], moment: int) -> Any:
    """Lock and return those of the uploads that are open and whose lease has not expired, each with its sender."""
    return locked(
        Upload.select(
            Upload.upload_id,
            Upload.account.alias("owner_id"),
            Upload.parent_id,
            Upload.name,
            Upload.mime_type,
            Upload.size_bytes,
            Upload.expected_version,
            Upload.credit_bytes,
            Upload.entry_id.alias("credited_id"),
            Upload.link_id,
            Upload.key_id,
            Upload.shell_id,
            Upload.modified_ns,
            Upload.creation_s,
            Upload.mode,
            Upload.link_target,
            Upload.only_if_changed,
            Upload.created_at,
            Upload.wrapped_key,
            sealing.owners_key(Upload.account).alias("owners_key"),
            Account.account_id,
            Account.email,
            Account.root_id,
            Account.disabled_at,
            Account.disabled_reason,
            fn.EXISTS(
                MissingFile.select(MissingFile.name).where(
                    MissingFile.account == Upload.actor_id, MissingFile.name == Upload.name
                )
            ).alias("was_missing"),
        )
        .join(Account, on=(Account.account_id == Upload.actor_id))
        .where(Upload.upload_id.in_(ids), Upload.state == "open", Upload.lease_until_at > moment),
        # Only the upload is locked. The sender's account is a drive, too, and would be locked out of order.
        only=Upload,
    )


@prepared.rows(tuple[str, int, int | None])
def _nodes(ids: Sequence[str]) -> Any:
    """Return those of some nodes that exist. None of them can be removed until the transaction ends.

    Each row also says whether its copies count, and how many a chunk needs, which saves uploads a statement.
    """
    counts = Node.is_online & Node.draining_at.is_null() & Node.distrusted_at.is_null()
    expected = Cluster.select(fn.MAX(Cluster.copies_expected))
    query = Node.select(Node.node_id, counts, expected).where(Node.node_id.in_(ids))
    return query.for_update("FOR KEY SHARE") if is_postgres() else query  # type: ignore[arg-type]


@prepared.rows(_ChunkRow)
def _chunks(ids: Sequence[str]) -> Any:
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
