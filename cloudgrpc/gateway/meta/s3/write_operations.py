"""Create and delete buckets, and copy and delete objects. Each change is checked in its own transaction."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import groupby
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.s3 import keys, metadata
from cloudgrpc.core.transfers.preconditions import Validators
from cloudgrpc.errors import CloudError, ConditionFailed, DeleteAfterFailedUpload, S3Conflict, S3RequestInvalid
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import changes, copying, missing_types, tree
from cloudgrpc.gateway.meta.files.attributes import set_attributes
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.s3 import folders, lookup, targets
from cloudgrpc.gateway.meta.webdav import failed_uploads

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.s3.metadata import ObjectMetadata
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, DriveLimits
    from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest, StoredObject


@dataclass(frozen=True)
class ObjectCopy:
    source: ObjectRequest
    destination: ObjectRequest
    # The copy's metadata, or None to keep the source's.
    headers: Mapping[str, str] | None
    # The checksum that the copy must have, or "" to keep the source's.
    algorithm: str

    def check_changes_something(self) -> None:
        """Raises: S3RequestInvalid."""
        if self.source.path == self.destination.path and self.headers is None and not self.algorithm:
            reason = "You can't copy an object to itself unless you replace its metadata."
            raise S3RequestInvalid(s3_code="InvalidRequest", reason=reason)


@dataclass(frozen=True)
class VersionChecksum:
    version_id: str
    checksum: str


def create_bucket(request: ObjectRequest, limits: DriveLimits) -> None:
    """Create a bucket unless it exists. Raises: S3RequestInvalid, S3Conflict, and see `changes.make_folder`."""
    root = changes.lock_entry(request.caller, "")
    existing = lookup.find_child(root, request.bucket)
    if existing is None:
        keys.check_new_bucket_name(request.bucket)
        targets.check_unlocked(request, root, request.bucket)
        changes.make_folder(request.caller, root.entry_id, request.bucket, limits)
    elif not existing.is_folder:
        raise S3Conflict(s3_code="BucketAlreadyExists", reason="A file with this name already exists.")


def delete_bucket(request: ObjectRequest) -> None:
    """Delete a bucket that has no files, even if it has markers. Raises: S3Missing, S3Conflict, PathLocked."""
    tree.lock([request.caller.account_id])
    bucket = lookup.find_bucket(request.caller, request.bucket)
    prefer_indexes()
    if folders.has_files(bucket.entry_id):
        raise S3Conflict(s3_code="BucketNotEmpty", reason="The bucket isn't empty.")
    if folders.grants_access(bucket.entry_id):
        reason = (
            "The bucket or one of its folders is shared, has a link, is used by an access key or is in an album. "
            "Delete the bucket in the web app."
        )
        raise S3Conflict(s3_code="BucketNotEmpty", reason=reason)
    targets.check_unlocked(request, bucket, removes=True)
    changes.trash(request.caller, bucket.entry_id)


def put_marker(request: ObjectRequest, headers: Mapping[str, str], limits: DriveLimits) -> None:
    """Create the folders in a key that ends in a slash, and the last one's marker. Raises: see `targets.prepare`."""
    folder_names, _ = keys.split_new_key(request.key)
    folder = targets.make_folders(request, folder_names, limits).check_writable()
    marker = lookup.describe_marker(folder)
    if request.conditions.evaluate(marker.validators if marker else Validators(exists=False), is_read=False):
        raise ConditionFailed(path=request.path)
    targets.check_unlocked(request, folder)
    folders.set_marker(folder.entry_id, headers)


def delete_objects(requests: Sequence[ObjectRequest]) -> list[CloudError | None]:
    """Delete objects from one bucket, and return each one's error, if any. Raises: S3Missing for the bucket.

    As in S3, deleting a key that doesn't exist succeeds.
    """
    caller = requests[0].caller
    tree.lock([caller.account_id])
    bucket = lookup.find_bucket(caller, requests[0].bucket)
    errors: list[CloudError | None] = []
    for (_, is_file), group in groupby(requests, key=lambda one: (_get_folder_key(one), _is_file_key(one))):
        if is_file:
            errors += _delete_files(list(group), bucket)
        else:
            errors += [_delete_marker(request, bucket) for request in group]
    return errors


def copy(request: ObjectCopy, checksum: VersionChecksum | None, limits: DriveLimits) -> StoredObject:
    """Copy a file without reading it, and return the copy. `checksum` is the source's, in the requested algorithm.

    Raises: ConditionFailed, S3Conflict, and see `targets.prepare` and `copying.copy`.
    """
    caller = request.source.caller
    tree.lock([caller.account_id])
    original = lookup.find_file(request.source)
    stored = lookup.describe(original)
    check_source(request.source, lookup.get_validators(request.source, original, stored))
    if checksum and checksum.version_id != original.version_id:
        reason = "The source object changed during the copy. Copy it again."
        raise S3Conflict(s3_code="ServiceUnavailable", reason=reason)
    target = targets.prepare(request.destination, limits)
    if target.file is None or target.file.entry_id != original.entry_id:
        copy_target = copying.CopyTarget(target.folder.entry_id, target.name, replace=True)
        result = copying.copy(caller, original.entry_id, copy_target, limits, limits.keep_versions)
        copied = tree.resolve_file(caller, result.entry_id)
        missing_types.fill_from_name(copied)
    else:
        # Clients change metadata by copying an object onto itself. The old metadata may contain the key to its content,
        # so it's kept. But s3fs and rclone do this for every `touch`, where a version would double the storage used.
        mime_type = Version.get_by_id(original.version_id).mime_type
        old_headers = stored.metadata.headers
        if request.headers is not None and metadata.differs_beyond_attributes(old_headers, request.headers, mime_type):
            copying.repeat_newest_version(caller, original, limits.keep_versions)
        copied = tree.resolve_file(caller, original.entry_id)

    described = lookup.describe(copied).metadata
    if checksum:
        described = replace(described, algorithm=request.algorithm, checksum=checksum.checksum, checksum_type="")
    if request.headers is not None:
        described = replace(described, headers=dict(request.headers))
        set_attributes(caller, copied.entry_id, FileAttributes(metadata.parse_modified_ns(request.headers)), None)
    if checksum or request.headers is not None:
        _write_metadata(copied, described)
    return lookup.describe(copied)


def check_source(source: ObjectRequest, current: Validators) -> None:
    """Check a copy's conditions on its source. Raises: ConditionFailed."""
    if source.conditions.evaluate(current, is_read=True):
        raise ConditionFailed(path=source.path)


def _get_folder_key(request: ObjectRequest) -> str:
    """Return a key up to its last slash."""
    return request.key[: request.key.rfind("/") + 1]


def _is_file_key(request: ObjectRequest) -> bool:
    return request.key != _get_folder_key(request)


def _delete_files(requests: Sequence[ObjectRequest], bucket: AccessibleEntry) -> list[CloudError | None]:
    """Delete files that have the same folder."""
    folder_key = _get_folder_key(requests[0])
    folder = lookup.find_below(bucket, folder_key)
    removed: dict[str, AccessibleEntry] = {}
    errors = []
    for request in requests:
        is_repeated = request.key in removed
        file = lookup.find_below(folder, request.key.removeprefix(folder_key)) if folder and not is_repeated else None
        error = _find_obstacle(request, file, removes=True) if file else None
        if file and not error:
            removed[request.key] = file
        errors.append(error)
    changes.trash_all(requests[0].caller, list(removed.values()))
    return errors


def _delete_marker(request: ObjectRequest, bucket: AccessibleEntry) -> CloudError | None:
    folder = lookup.find_below(bucket, request.key) if request.key else None
    if folder is None:
        return None
    is_removable = folders.is_removable(folder.entry_id)
    if error := _find_obstacle(request, folder, removes=is_removable):
        return error
    if is_removable:
        changes.trash_all(request.caller, [folder])
    elif folders.has_marker(folder.entry_id):
        folders.remove_marker(folder.entry_id)
    return None


def _find_obstacle(request: ObjectRequest, entry: AccessibleEntry, *, removes: bool) -> CloudError | None:
    """Return the error that prevents a deletion, if any."""
    try:
        _check_deletion(request, entry)
        targets.check_unlocked(request, entry, removes=removes)
    except CloudError as error:
        return error
    return None


def _check_deletion(request: ObjectRequest, entry: AccessibleEntry) -> None:
    """Raises: DeleteAfterFailedUpload, ConditionFailed, and see `check_writable`."""
    if request.is_by_duckdb and (
        request.has_upload_failed or failed_uploads.has_just_failed(request.caller, entry.entry_id)
    ):
        raise DeleteAfterFailedUpload(path=request.path)
    entry.check_writable()
    if not entry.is_folder:
        targets.check_conditions(request, entry)
    elif (marker := lookup.describe_marker(entry)) and request.conditions.evaluate(marker.validators, is_read=False):
        raise ConditionFailed(path=request.path)


def _write_metadata(file: AccessibleEntry, described: ObjectMetadata) -> None:
    version = Version.get_by_id(file.version_id)
    cipher = sealing.get_seal(sealing.get_wrapped_key(file.owner_id), version.wrapped_key)
    version.s3_metadata = sealing.encrypt_digest(cipher, described.encode())
    version.save(only=version.dirty_fields)
