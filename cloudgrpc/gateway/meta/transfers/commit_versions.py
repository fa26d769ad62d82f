"""Store accepted uploads as new versions, and do the follow-up work for each."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.files.saves import inherits_mode
from cloudgrpc.core.files.temporary_names import is_temporary
from cloudgrpc.gateway.meta.accounts import devices, quota
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import auto_free, entry_updates, freed_names, healing, new_versions, saves, tree
from cloudgrpc.gateway.meta.files.changes import record
from cloudgrpc.gateway.meta.files.entry_updates import SetVersion, VersionCause
from cloudgrpc.gateway.meta.files.names import name_columns
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.links import visitor_uploads
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.photos import media, photo_dates
from cloudgrpc.gateway.meta.prepared import batch_inserts
from cloudgrpc.gateway.meta.transfers import upload_queries as queries
from cloudgrpc.gateway.meta.transfers.uploads import StoredChunk, UploadResult

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.gateway.meta.transfers.commit_checks import CheckedUpload
    from cloudgrpc.gateway.meta.transfers.open_uploads import OpenUpload
    from cloudgrpc.gateway.meta.transfers.upload_targets import UploadTarget


def write_versions(checked: Sequence[CheckedUpload], keep: int) -> dict[str, UploadResult]:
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
    responses |= _repay_overdrafts(checked, responses)
    _settle_allowances(checked)
    return responses


def _settle_allowances(checked: Sequence[CheckedUpload]) -> None:
    version_ids_by_owner = defaultdict(list)
    for item in checked:
        if item.upload.claim.may_use_allowance:
            version_ids_by_owner[item.upload.owner_id].append(item.version_id)
    for owner_id, version_ids in version_ids_by_owner.items():
        quota.settle_allowance(owner_id, version_ids)


def _heal_versions(checked: CheckedUpload) -> CheckedUpload:
    """Repair unreachable versions that have this upload's content. A repaired file needs no new version."""
    healed_ids = healing.heal_from(checked.version_id) if checked.upload.may_have_unreachable else set()
    if checked.target.existing_id not in healed_ids or checked.rules.always_adds_version:
        return checked
    return replace(checked, version_write=replace(checked.version_write, only_if_changed=True))


def _repay_overdrafts(
    checked: Sequence[CheckedUpload], responses: Mapping[str, UploadResult]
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


def _add_version(checked: CheckedUpload, committed_at: int) -> tuple[str, int]:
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
    checked: CheckedUpload, file_id: str, number: int, has_freed_name: Callable[[str], bool]
) -> UploadResult:
    """Keep a document's ID, links and shares when an editor saves it in several steps. Return the upload's result.

    Many editors rename or delete the document and put a new file at its name. The new version may then be reassigned to
    that document, so the file ID and version number can change. `has_freed_name` returns whether an access key has
    recently moved or deleted any file. Most new files aren't part of such a save, and don't need a query here.
    """
    upload = checked.upload
    may_be_editor = upload.key_id and checked.rules.may_continue_save
    # A placeholder is an empty version that only reserves a new name.
    is_save_step = checked.version_write.is_placeholder or (
        may_be_editor and (is_temporary(upload.name) or has_freed_name(upload.key_id))
    )
    if checked.target.existing_id or is_save_step:
        file_id, number = saves.reconcile_version(upload, upload.owner_id, file_id, checked.version_write)
    return UploadResult(file_id, len(checked.chunks), checked.digest, number)


def _mark_committed(checked: CheckedUpload, result: UploadResult) -> None:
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


def _run_post_commit(checked: CheckedUpload, result: UploadResult, keep: int) -> None:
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
