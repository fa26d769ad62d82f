"""Decide where an object is written, and check that it replaces no listed folder and no differently spelt key."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.files.mime_types import guess_type
from cloudgrpc.core.s3 import keys, metadata
from cloudgrpc.core.transfers.preconditions import NO_PRECONDITIONS, Validators
from cloudgrpc.core.transfers.write_rules import OBJECT_RULES
from cloudgrpc.errors import ConditionFailed, Missing, S3Conflict, S3RequestInvalid
from cloudgrpc.gateway.meta.accounts import access_key_auth
from cloudgrpc.gateway.meta.files import changes, tree, versions
from cloudgrpc.gateway.meta.s3 import folders, lookup
from cloudgrpc.gateway.meta.transfers.path_writes import FileDetails, PathWrite
from cloudgrpc.gateway.meta.webdav import locks
from cloudgrpc.gateway.meta.webdav.path_lookup import ResolvedDavPath

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, DriveLimits
    from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest


@dataclass(frozen=True)
class ObjectTarget:
    folder: AccessibleEntry
    # The file that the object replaces, if any.
    file: AccessibleEntry | None
    write: PathWrite

    @property
    def name(self) -> str:
        return self.write.name

    def describe_file(self, headers: Mapping[str, str], get_s3_metadata: Callable[[], str]) -> FileDetails:
        attributes = FileAttributes(metadata.parse_modified_ns(headers))
        return FileDetails(guess_type(self.name), attributes, get_s3_metadata=get_s3_metadata)


def find(request: ObjectRequest) -> ObjectTarget | None:
    """Return an object's target, or None if `prepare` must change a folder first. Raises: see `prepare`."""
    _, name = _split_file_key(request.key)
    folder = lookup.find_below(lookup.find_bucket(request.caller, request.bucket), request.key.removesuffix(name))
    if folder is None:
        return None
    try:
        return _check_target(request, folder, name)
    except S3Conflict:
        if _find_hidden_obstacle(folder, name, "file"):
            return None
        raise


def prepare(request: ObjectRequest, limits: DriveLimits) -> ObjectTarget:
    """Lock the drive, create an object's missing folders and return its target.

    Raises: S3RequestInvalid, S3Missing, S3Conflict, ConditionFailed, PathLocked, and see `changes.make_folder`.
    """
    folder_names, name = _split_file_key(request.key)
    folder = make_folders(request, folder_names, limits)
    _free_name(request, folder, name, "file")
    target = _check_target(request, folder, name)
    if target.file is None:
        tree.check_path_limits(target.folder, name, limits)
    return target


def make_folders(request: ObjectRequest, names: Sequence[str], limits: DriveLimits) -> AccessibleEntry:
    """Lock the drive, create any of these nested folders that the bucket lacks, and return the innermost."""
    tree.lock([request.caller.account_id])
    folder = lookup.find_bucket(request.caller, request.bucket)
    for name in names:
        child = lookup.find_child(folder, name)
        if child is None or not child.is_folder:
            _free_name(request, folder, name, "folder")
            child = _find_same_kind(folder, name, "folder")
        if child is None:
            check_unlocked(request, folder, name)
            created = changes.make_folder(request.caller, folder.entry_id, name, limits)
            folders.mark_as_implicit(created.folder_id)
            child = tree.resolve_folder(request.caller, created.folder_id)
        folder = child
    return folder


def check_conditions(request: ObjectRequest, file: AccessibleEntry | None) -> None:
    """Check a write's conditions against the file that has its key. Raises: ConditionFailed, S3Missing."""
    if request.conditions == NO_PRECONDITIONS:
        return
    if file is None and request.conditions.match:
        raise request.build_missing_error()
    current = lookup.get_validators(request, file, lookup.describe(file)) if file else Validators(exists=False)
    if request.conditions.evaluate(current, is_read=False):
        raise ConditionFailed(path=request.path)


def check_unlocked(
    request: ObjectRequest, nearest: AccessibleEntry, new_name: str = "", *, removes: bool = False
) -> None:
    """Check that no WebDAV client has locked an entry, or a new name in a folder. Raises: PathLocked."""
    names = nearest.owner_names[nearest.hidden :]
    resolved = ResolvedDavPath((*names, new_name), folder=nearest) if new_name else ResolvedDavPath(names, nearest)
    locks.check_unlocked(resolved, request.caller.account_id, tokens=(), removes=removes)


def check_still_unlocked(request: ObjectRequest, target: ObjectTarget) -> None:
    """Check that no one has locked an object while its content was arriving. Raises: PathLocked."""
    try:
        folder = tree.resolve_folder(request.caller, target.folder.entry_id)
    except Missing:
        # The commit reports this.
        return
    file = tree.resolve_own_child(folder, target.name)
    check_unlocked(request, file or folder, "" if file else target.name)


def _split_file_key(key: str) -> tuple[list[str], str]:
    folder_names, name = keys.split_new_key(key)
    if not name:
        reason = "An object whose key ends in a slash is a folder, so the request body must be empty."
        raise S3RequestInvalid(s3_code="InvalidArgument", reason=reason)
    return folder_names, name


def _check_target(request: ObjectRequest, folder: AccessibleEntry, name: str) -> ObjectTarget:
    file = _find_same_kind(folder.check_writable(), name, "file")
    check_conditions(request, file)
    if file:
        check_unlocked(request, file)
    else:
        check_unlocked(request, folder, name)

    # An upload is normally bound to its key, so that it succeeds even if the object is deleted in the meantime. A
    # conditional one is bound to the file and version that met its conditions.
    parent_id, expected_version = folder.entry_id, None
    if request.conditions != NO_PRECONDITIONS:
        expected_version = versions.get_newest_number(file.entry_id) if file else 0
        parent_id = (file or folder).entry_id
    write = PathWrite(
        request.caller,
        parent_id,
        name,
        folder.owner_id,
        is_new=file is None,
        rules=OBJECT_RULES,
        expected_version=expected_version,
    )
    return ObjectTarget(folder, file, write)


def _free_name(request: ObjectRequest, folder: AccessibleEntry, name: str, kind: str) -> None:
    """Move a hidden folder to the trash if it's in the way. What was deleted from it can still be restored with it."""
    if obstacle := _find_hidden_obstacle(folder, name, kind):
        check_unlocked(request, obstacle, removes=True)
        changes.trash(request.caller, obstacle.entry_id)


def _find_hidden_obstacle(folder: AccessibleEntry, name: str, kind: str) -> AccessibleEntry | None:
    """Return the folder that conflicts with a new name, if S3 doesn't show it and it may be removed."""
    child = tree.resolve_own_child(folder, name)
    if child is None or not child.is_folder or (child.name, child.kind) == (name, kind):
        return None
    return child if not folders.has_marker(child.entry_id) and folders.is_removable(child.entry_id) else None


def _find_same_kind(folder: AccessibleEntry, name: str, kind: str) -> AccessibleEntry | None:
    """Return the file or folder with this exact name, or None if the name is free. Raises: S3Conflict."""
    child = tree.resolve_own_child(folder, name)
    if child is None or (child.name, child.kind) == (name, kind):
        return child
    if child.kind == kind:
        reason = f"{child.path} already exists, but its name uses a different Unicode form."
    elif child.is_folder and folders.is_hidden(child.entry_id):
        reason = (
            f"{child.path} is an empty folder that's still in use, so you can't reuse its name. It may have a share, a "
            "link, an access key or an unfinished upload. Choose another name, or delete the folder in the web app."
        )
    else:
        reason = (
            f"{child.path} is a {child.kind}, so you can't create a {kind} with the same name. Choose another name, or "
            f"delete the {child.kind} first. If you're using rclone sync, add --delete-before --s3-directory-markers."
        )
    raise S3Conflict(s3_code="KeyConflict", reason=reason)


def find_failed(key_id: str, names: tuple[str, ...]) -> tuple[Caller, AccessibleEntry | None]:
    """Return a key's holder, and the entry at a bucket and object key, for `failed_uploads.find_due_record`."""
    caller = access_key_auth.find(access_key_auth.find_s3_digest(key_id))
    bucket, object_key = names
    return caller, lookup.find_below(lookup.find_bucket(caller, bucket), object_key)
