"""Commit uploads for all protocols. A single file is handled as a batch of one.

Each upload in a batch succeeds or fails independently. `_validate` applies the rules that can reject an upload, without
writing anything. `_add_version` writes the rows for the accepted uploads in bulk, and `_run_post_commit` does the
follow-up work for each new version.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from functools import cache
from typing import TYPE_CHECKING

from peewee import JOIN, ModelSelect, Select, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.item_limits import NO_ITEMS
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.files.saves import inherits_mode
from cloudgrpc.core.files.temporary_names import is_temporary
from cloudgrpc.errors import CloudError, Missing, NameTaken, UploadEnded
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import access_key_auth, devices, quota
from cloudgrpc.meta.accounts.accounts import check_enabled
from cloudgrpc.meta.accounts.models import Account, MissingFile
from cloudgrpc.meta.db import is_postgres, locked, now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import auto_free, damage, entry_updates, freed_names, healing, new_versions, saves, tree
from cloudgrpc.meta.files.changes import record
from cloudgrpc.meta.files.entry_updates import SetVersion, VersionCause
from cloudgrpc.meta.files.names import name_columns
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.links import visitor_uploads
from cloudgrpc.meta.models import Cluster, new_id
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.photos import media, photo_dates
from cloudgrpc.meta.prepared import batch_inserts
from cloudgrpc.meta.replication import audit
from cloudgrpc.meta.transfers import upload_queries as queries
from cloudgrpc.meta.transfers import uploads
from cloudgrpc.meta.transfers.models import Receipt, Upload, UploadChunk
from cloudgrpc.meta.transfers.upload_targets import split_into_groups
from cloudgrpc.meta.transfers.uploads import StoredChunk, UploadResult, capture_result, unwrap_single

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.meta.files.tree import Principal
    from cloudgrpc.meta.transfers.upload_targets import UploadTarget, UploadTargetResolver


@dataclass(frozen=True)
class StoredUpload:
    """An upload whose chunks have all been stored on nodes."""

    upload_id: str
    # The final chunks, whose acknowledgements haven't been recorded yet. Most files have only one.
    stored: Sequence[StoredChunk]
    digest: str
    # The number of acknowledgements that each chunk needs.
    quorum: int
    # If not None, overrides the value given when the upload began.
    expected_version: int | None = None
    # See `saves.VersionWrite`.
    is_placeholder: bool = False
    # "" if the gateway hasn't computed the checksums.
    checksums: str = ""
    # "" unless the content came through S3.
    s3_metadata: str = ""
    # Who reported the digest, if the gateway didn't compute it.
    claimed_by: str = ""
    # The chunks of an existing version, if no data was sent. See `deduplication`.
    shared: Sequence[StoredChunk] = ()
    # "" for a random ID.
    version_id: str = ""
    # Set when an admin brings back an account's own files.
    allows_disabled_account: bool = False


@dataclass(slots=True)
class OpenUpload:
    """An open upload and its uploader."""

    upload_id: str
    owner_id: str
    parent_id: str
    name: str
    mime_type: str
    size_bytes: int
    expected_version: int | None
    credit_bytes: int
    # The file whose previous versions `credit_bytes` counts on pruning, or None if the credit no longer applies.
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
    # The fields from here on describe the uploader.
    account_id: str
    email: str
    root_id: str
    disabled_at: int | None
    disabled_reason: str
    # Whether a file with this name was previously rejected from one of the uploader's devices.
    was_missing: bool
    # See `damage.may_have_unreachable`.
    may_have_unreachable: bool
    key: KeyScope | None = None
    # Not used when committing.
    stored_request_id: str = ""

    @property
    def principal(self) -> Principal:
        """The uploader. This row has their account's fields, so it can be used directly in access checks."""
        return self

    @property
    def is_by_owner(self) -> bool:
        # A link visitor uploads under the owner's account ID.
        return self.account_id == self.owner_id and not self.link_id

    @property
    def claim(self) -> quota.QuotaClaim:
        """The quota that this upload reserved.

        Its credit is the space it expects to free by pruning previous versions of the file `credited_id`.
        """
        return quota.QuotaClaim(
            self.owner_id,
            self.name,
            self.size_bytes,
            self.credit_bytes,
            self.is_by_owner,
            has_credit_ended=not self.credited_id,
        )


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


@dataclass(frozen=True)
class _CheckedUpload:
    """An upload that has passed every check except the item limits."""

    upload: OpenUpload
    target: UploadTarget
    chunks: Sequence[StoredChunk]
    digest: str
    stored_digest: str
    version_write: saves.VersionWrite
    stored_checksums: str
    stored_s3_metadata: str
    claimed_by: str
    is_deduplicated: bool
    is_overdrawn: bool
    version_id: str


def commit_all(stored_uploads: Sequence[StoredUpload], keep: int) -> list[UploadResult | CloudError]:
    """Commit each upload, in order, as its file's newest version. Return a response or an error for each.

    `keep` is the maximum number of versions per file, including the new one. An upload that fails is left unchanged.

    Errors: UploadEnded (the lease expired, another attempt replaced the upload, or its folder was deleted),
    ReadOnlyShare, NameTaken (a folder took the name), VersionMoved, AccountDisabled, QuotaExceeded, InvalidField,
    TooManyItems.
    """
    stored_by_id = {item.upload_id: item for item in stored_uploads}
    uploads.lock_drives(list(stored_by_id))
    open_by_id = {upload.upload_id: upload for upload in _lock_open_uploads(list(stored_by_id), now())}
    find_key_holder = cache(access_key_auth.find_by_id)
    outcomes: dict[str, UploadResult | CloudError] = {}
    authorised = []
    for upload_id, stored_upload in stored_by_id.items():
        outcome = capture_result(_authorise_uploader, open_by_id.get(upload_id), stored_upload, find_key_holder)
        if isinstance(outcome, CloudError):
            outcomes[upload_id] = outcome
        else:
            authorised.append(outcome)
    chunks_by_upload = _load_chunks([stored_by_id[upload.upload_id] for upload in authorised])
    # Uploads that affect each other, such as two to the same file, go into separate groups and are handled in order.
    for group_slice, targets in split_into_groups(authorised):
        checked = []
        for upload in authorised[group_slice]:
            result = capture_result(
                _validate, upload, stored_by_id[upload.upload_id], chunks_by_upload[upload.upload_id], targets, keep
            )
            if isinstance(result, CloudError):
                outcomes[upload.upload_id] = result
            else:
                checked.append(result)
        outcomes |= _apply_item_limits(checked)
        within_limits = [item for item in checked if item.upload.upload_id not in outcomes]
        outcomes |= _write_versions(within_limits, keep)
    return [outcomes[item.upload_id] for item in stored_uploads]


def commit(
    upload_id: str,
    stored: Sequence[StoredChunk],
    digest: str,
    quorum: int,
    keep: int,
    *,
    expected_version: int | None = None,
    checksums: str = "",
    s3_metadata: str = "",
    claimed_by: str = "",
) -> UploadResult:
    """Call `commit_all` for a single upload, and raise the error if it fails.

    `stored` has the final chunks, which haven't been recorded yet. `quorum` nodes must have acknowledged each chunk.
    `keep` is the maximum number of versions per file, including the new one. `checksums` has the SHA-1 and MD5 for
    WebDAV clients, or is "" if they haven't been computed yet. `claimed_by` is the account or access key that reported
    `digest`, or "" if the gateway computed it.
    """
    stored_upload = StoredUpload(
        upload_id,
        stored,
        digest,
        quorum,
        expected_version,
        checksums=checksums,
        s3_metadata=s3_metadata,
        claimed_by=claimed_by,
    )
    return commit_one(stored_upload, keep)


def commit_one(stored_upload: StoredUpload, keep: int) -> UploadResult:
    return unwrap_single(commit_all([stored_upload], keep))


def _authorise_uploader(
    upload: OpenUpload | None, stored_upload: StoredUpload, find_key_holder: Callable[[str], Principal]
) -> OpenUpload:
    """Check that the upload is open and its uploader is still authorised, and apply its access key's scope.

    `upload` is None if it's no longer open or its lease has expired.
    """
    if upload is None:
        raise UploadEnded
    if not stored_upload.allows_disabled_account:
        check_enabled(upload.disabled_at, upload.disabled_reason)
    if upload.key_id:
        holder = find_key_holder(upload.key_id)
        # A key that is restricted to one folder has that folder as its root.
        upload.root_id = holder.root_id
        upload.key = holder.key
    return upload


def _load_chunks(stored_uploads: Sequence[StoredUpload]) -> dict[str, list[StoredChunk] | None]:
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


def _validate(
    upload: OpenUpload,
    stored_upload: StoredUpload,
    chunks: Sequence[StoredChunk] | None,
    targets: UploadTargetResolver,
    keep: int,
) -> _CheckedUpload:
    """Validate an upload for commit, and encrypt its digest and checksums. Don't write anything.

    The target, permissions and expected version are checked again, because they may have changed during the upload.
    `chunks` is None if a chunk is missing. `keep` is the maximum number of versions per file.
    """
    if upload.link_id:
        # An upload through a public link must not overwrite anything, so it may get a different name.
        free_name = visitor_uploads.check_upload(
            upload.link_id, upload.upload_id, upload.parent_id, upload.name, upload.size_bytes
        )
        # Don't record the owner as the author of a file that a visitor uploaded.
        upload = replace(upload, name=free_name, email="")
    # A symbolic link's content must be its target.
    if upload.link_target:
        FileAttributes(link_target=upload.link_target).check_content(upload.size_bytes, stored_upload.digest)
    try:
        target = targets.find(upload, upload.parent_id, upload.name)
    except Missing as error:
        # The destination was deleted, or the uploader lost access to it.
        raise UploadEnded from error
    # To S3, a name with its accents encoded differently is another object's key.
    if stored_upload.s3_metadata and target.is_spelt_differently:
        raise NameTaken(name=upload.name)
    # An expected version given with the commit overrides the one given when the upload began.
    target.check_version(
        upload.expected_version if stored_upload.expected_version is None else stored_upload.expected_version
    )
    # The quota reservation was reduced by a credit: the size of the previous versions that this commit was expected to
    # prune. They may already be gone, in which case the commit may exceed the quota.
    is_overdrawn = upload.credit_bytes > 0 and quota.check_credit(
        replace(upload.claim, file_id=target.existing_id), target.freed_bytes(upload, keep)
    )
    # A deduplicated upload sends no data, and reuses the chunks of an existing version.
    chunks = stored_upload.shared or chunks
    # The caller has stored every chunk, so a missing one means that the upload was changed in the meantime.
    if chunks is None or sum(chunk.length for chunk in chunks) != upload.size_bytes:
        raise UploadEnded
    if any(len(chunk.node_ids) < stored_upload.quorum for chunk in chunks):
        raise UploadEnded
    cipher = sealing.get_seal(upload.owners_key, upload.wrapped_key)
    version_write = saves.VersionWrite(upload.created_at, stored_upload.is_placeholder, upload.only_if_changed)
    return _CheckedUpload(
        upload=upload,
        target=target,
        chunks=chunks,
        digest=stored_upload.digest,
        stored_digest=sealing.encrypt_digest(cipher, stored_upload.digest),
        version_write=version_write,
        stored_checksums=sealing.encrypt_digest(cipher, stored_upload.checksums),
        stored_s3_metadata=sealing.encrypt_digest(cipher, stored_upload.s3_metadata),
        claimed_by=stored_upload.claimed_by,
        is_deduplicated=bool(stored_upload.shared),
        is_overdrawn=is_overdrawn,
        version_id=stored_upload.version_id or new_id(),
    )


def _apply_item_limits(checked: Sequence[_CheckedUpload]) -> dict[str, CloudError]:
    """Enforce each drive's limits on the number of files and versions. Return the errors by upload ID.

    Accepted uploads are added to their drive's counts. An upload with a `credited_id` prunes a previous version when it
    commits, and the version limit takes that into account.
    """
    additions = [
        quota.ItemAddition(
            item.upload.owner_id,
            item.target.items,
            replaces_version=bool(item.upload.credited_id),
            actor_id=item.upload.account_id,
        )
        for item in checked
    ]
    added_by_owner = dict.fromkeys((item.owner_id for item in additions), NO_ITEMS)
    rejected = {}
    for item, addition, error in zip(checked, additions, quota.check_item_limits(additions), strict=True):
        if error:
            rejected[item.upload.upload_id] = error
        else:
            added_by_owner[addition.owner_id] += addition.items
    for owner_id, items in added_by_owner.items():
        quota.adjust_item_counts(owner_id, items)
    return rejected


def _write_versions(checked: Sequence[_CheckedUpload], keep: int) -> dict[str, UploadResult]:
    """Store validated uploads as new versions, and return their responses by upload ID.

    No upload can be rejected at this point. The rows are inserted in bulk, and the reserved quota is converted to used
    quota. Each version is then merged with the earlier steps of an editor's save, its event is recorded, and versions
    beyond `keep` are pruned.
    """
    committed_at = now()
    bytes_by_owner = Counter[str]()
    inserts = (
        queries.insert_file,
        new_versions.add_uploaded,
        queries.insert_chunk,
        queries.insert_copy,
        queries.insert_extent,
    )
    with batch_inserts(*inserts, media.insert, media.insert_sidecar, queue.insert):
        added_versions = {item.upload.upload_id: _add_version(item, committed_at) for item in checked}
    queries.delete_upload_chunks(list(added_versions))
    for item in checked:
        bytes_by_owner[item.upload.owner_id] += item.upload.size_bytes
        # A JSON file may be a sidecar file, with the metadata of a photo that was uploaded earlier.
        photo_dates.queue_if_sidecar(
            item.upload, item.upload.parent_id, item.target.owner_path, is_by_owner=item.upload.is_by_owner
        )
    for owner_id, size_bytes in bytes_by_owner.items():
        quota.commit_reservation(owner_id, size_bytes)
    devices.record_stored([_describe_stored_file(item.upload) for item in checked], committed_at)
    checked = [_heal_versions(item) for item in checked]
    # Many editors save by moving or deleting a document and uploading a new file at the freed name. Check only once
    # per access key whether it has freed any name.
    earliest_started_at = min((item.upload.created_at for item in checked), default=committed_at)
    has_freed_name = cache(lambda key_id: freed_names.has_any(key_id, earliest_started_at))
    responses = {
        item.upload.upload_id: _merge_with_save(item, *added_versions[item.upload.upload_id], has_freed_name)
        for item in checked
    }
    with batch_inserts(events.insert):
        for item in checked:
            _mark_committed(item, responses[item.upload.upload_id])
    for item in checked:
        _run_post_commit(item, responses[item.upload.upload_id], keep)
    return responses | _repay_overdrafts(checked, responses)


def _heal_versions(checked: _CheckedUpload) -> _CheckedUpload:
    """Repair unreachable versions that have this upload's content. A repaired file needs no new version."""
    healed_ids = healing.heal_from(checked.version_id) if checked.upload.may_have_unreachable else set()
    # An object still needs its new metadata and date.
    if checked.target.existing_id not in healed_ids or checked.stored_s3_metadata:
        return checked
    return replace(checked, version_write=replace(checked.version_write, only_if_changed=True))


def _repay_overdrafts(
    checked: Sequence[_CheckedUpload], responses: Mapping[str, UploadResult]
) -> dict[str, UploadResult]:
    """If these commits put a drive over quota, delete previous versions or trash to make up for it.

    This must wait until every upload has pruned its previous versions. `is_overdrawn` means that pruning freed less
    than the upload was counting on. Only the owner may exceed the quota.

    Return new responses, by upload ID, for the uploads whose own file lost versions.
    """
    replacing = [item for item in checked if item.is_overdrawn and responses[item.upload.upload_id].version > 1]
    file_ids = {item.upload.upload_id: responses[item.upload.upload_id].file_id for item in replacing}
    counts_before = {file_id: queries.count_versions(file_id) for file_id in file_ids.values()}
    replaced_ids = [result.file_id for result in responses.values() if result.version > 1]
    # Only one of these loops has an effect. Without `auto_free`, only each file's own previous versions are deleted.
    for item in checked:
        if item.is_overdrawn:
            auto_free.free_file_versions(item.upload.owner_id, responses[item.upload.upload_id].file_id)
    for item in checked:
        if item.is_overdrawn:
            auto_free.repay_overdraft(item.upload, item.upload.owner_id, item.target.owner_path, replaced_ids)
    return {
        upload_id: replace(
            responses[upload_id], dropped_versions=counts_before[file_id] - queries.count_versions(file_id)
        )
        for upload_id, file_id in file_ids.items()
    }


def _describe_stored_file(upload: OpenUpload) -> devices.StoredFile:
    """Return the details needed to update a device's backup status: its last photo and its missing files."""
    is_from_device = upload.key is not None and upload.key.is_for_device
    return devices.StoredFile(
        account_id=upload.account_id,
        device_key_id=upload.key_id if is_from_device else "",
        name=upload.name,
        mime_type=upload.mime_type,
        size_bytes=upload.size_bytes,
        # Whether a file with this name was previously rejected from one of the uploader's devices.
        was_missing=upload.was_missing,
    )


def _add_version(checked: _CheckedUpload, committed_at: int) -> tuple[str, int]:
    """Write the rows for a new version, and return the file ID and version number.

    The inserts are deferred, so queries here must not depend on them.
    """
    upload = checked.upload
    target = checked.target
    version_id = checked.version_id
    mode, is_mode_set_by_non_owner = _resolve_mode(upload, target)
    entry_id, number = _set_newest_version(upload, target, version_id, committed_at)
    new_versions.add_uploaded(
        version_id=version_id,
        entry_id=entry_id,
        owner_id=upload.owner_id,
        number=number,
        size_bytes=upload.size_bytes,
        digest=checked.stored_digest,
        mime_type=upload.mime_type,
        created_at=committed_at,
        made_by=upload.email,
        # Who reported the digest, or "" if the gateway computed it.
        claimed_by=checked.claimed_by,
        checksums=checked.stored_checksums,
        s3_metadata=checked.stored_s3_metadata,
        modified_ns=upload.modified_ns,
        creation_s=upload.creation_s,
        mode=mode,
        is_foreign=is_mode_set_by_non_owner,
        is_hidden_on_arrival=False,
        is_from_visitor=bool(upload.link_id),
        link_target=upload.link_target,
        wrapped_key=upload.wrapped_key,
        # Extra versions are previous ones that are kept beyond the version limit.
        is_extra=False,
    )
    media.add(upload, version_id, committed_at)
    # A deduplicated upload reuses another version's chunks, so it only needs extents, which link a version to chunks.
    if not checked.is_deduplicated:
        _add_chunks(checked.chunks, committed_at, is_sealed=bool(upload.wrapped_key))
    for position, chunk in enumerate(checked.chunks):
        queries.insert_extent(version_id, position, chunk.chunk_id, chunk.length)
    return entry_id, number


def _merge_with_save(
    checked: _CheckedUpload, file_id: str, number: int, has_freed_name: Callable[[str], bool]
) -> UploadResult:
    """Keep a document's ID, links and shares when an editor saves it in several steps. Return the upload's result.

    Many editors rename or delete the document and put a new file at its name. The new version may then be reassigned to
    that document, so the file ID and version number can change. `has_freed_name` returns whether an access key has
    recently moved or deleted any file. Most new files aren't part of such a save, and don't need a query here.
    """
    upload = checked.upload
    may_be_editor = upload.key_id and not checked.stored_s3_metadata
    # A placeholder is an empty version that only reserves a new name.
    is_save_step = checked.version_write.is_placeholder or (
        may_be_editor and (is_temporary(upload.name) or has_freed_name(upload.key_id))
    )
    if checked.target.existing_id or is_save_step:
        file_id, number = saves.reconcile_version(upload, upload.owner_id, file_id, checked.version_write)
    return UploadResult(file_id, len(checked.chunks), checked.digest, number)


def _mark_committed(checked: _CheckedUpload, result: UploadResult) -> None:
    """Mark the upload as committed, save its response for retries, and record its event.

    For an upload through a link, `_run_post_commit` records the event instead.
    """
    upload = checked.upload
    target = checked.target
    entry_id = result.file_id
    number = result.version
    queries.mark_committed(upload.upload_id, entry_id, result.chunks_stored, checked.stored_digest, version=number)
    if not upload.link_id:
        uploaded = kinds.FileUploaded(path=target.owner_path, file_id=entry_id, version=number, bytes=upload.size_bytes)
        # `seen_path` is the path as the uploader sees it, and `change` is the entry for the folder's history.
        record(uploaded, upload, target.owner_id, target.seen_path, change=target.change(entry_id, number))


def _run_post_commit(checked: _CheckedUpload, result: UploadResult, keep: int) -> None:
    """Count a public link upload and notify the owner. For other uploads, prune the file to `keep` versions.

    An upload through a link always creates a new file, so there's nothing to prune.
    """
    upload = checked.upload
    path = checked.target.owner_path
    if upload.link_id:
        change = checked.target.change(result.file_id, result.version)
        visitor_uploads.record(upload.link_id, result.file_id, path, upload.size_bytes, change)
    else:
        saves.prune(
            upload, upload.owner_id, result.file_id, path, number=result.version, keep=keep, write=checked.version_write
        )


def _resolve_mode(upload: OpenUpload, target: UploadTarget) -> tuple[int | None, bool]:
    """Return the new version's permission bits, and whether someone other than the drive's owner set them.

    An upload that has none may inherit the previous version's, so that a private file stays private. Nothing is
    inherited if either version is a symbolic link.
    """
    if target.existing_id:
        mode, link_target, is_by_non_owner = queries.get_latest_mode(target.existing_id) or (None, "", False)
        if inherits_mode(upload.mode, upload.link_target, link_target):
            return mode, bool(is_by_non_owner)
    return upload.mode, not upload.is_by_owner


def _set_newest_version(
    upload: OpenUpload, target: UploadTarget, version_id: str, committed_at: int
) -> tuple[str, int]:
    """Point the file at its new version, creating the file if needed. Return its ID and the version number."""
    if target.existing_id is not None:
        number = queries.get_next_version_number(target.existing_id)
        update = SetVersion(upload, upload.owner_id, target.existing_id, version_id, VersionCause.UPLOAD)
        entry_updates.apply([update], committed_at)
        return target.existing_id, number
    entry_id = new_id()
    queries.insert_file(
        entry_id,
        upload.owner_id,
        target.folder_id,
        version_id,
        moment=committed_at,
        backup_folder_id=tree.get_backup_folder_id(upload, upload.owner_id),
        **name_columns(upload.name),
    )
    return entry_id, 1


def _add_chunks(chunks: Sequence[StoredChunk], committed_at: int, *, is_sealed: bool) -> None:
    """Record new chunks and their copies on nodes. `is_sealed` means that they're encrypted."""
    for chunk in chunks:
        chunk_id = chunk.chunk_id
        # The size on disk: compression reduces it, and encryption adds an authentication tag.
        length = chunk.length - chunk.saved_bytes + (TAG_BYTES if is_sealed else 0)
        queries.insert_chunk(chunk_id, length, chunk.checksum, chunk.saved_bytes, committed_at, is_sealed=is_sealed)
        for node_id in chunk.node_ids:
            queries.insert_copy(chunk_id, node_id, committed_at)


@prepared.rows(OpenUpload)
def _lock_open_uploads(ids: Sequence[str], moment: int) -> Select:
    """Lock and select the given uploads that are open and have an unexpired lease, with their uploaders."""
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
            # Until the commit, this is the file whose previous versions should be pruned to free `credit_bytes`.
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
            sealing.owner_key_subquery(Upload.account).alias("owners_key"),
            Account.account_id,
            Account.email,
            Account.root_id,
            Account.disabled_at,
            Account.disabled_reason,
            # Whether a file with this name was previously rejected from one of the uploader's devices.
            fn.EXISTS(
                MissingFile.select(MissingFile.name).where(
                    MissingFile.account == Upload.actor_id, MissingFile.name == Upload.name
                )
            ).alias("was_missing"),
            damage.may_have_unreachable().alias("may_have_unreachable"),
        )
        .join(Account, on=(Account.account_id == Upload.actor_id))
        .where(Upload.upload_id.in_(ids), Upload.state == "open", Upload.lease_until_at > moment),
        # Lock only the upload. The uploader's account row is also a drive, so locking it would break the lock order.
        only=Upload,
    )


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
