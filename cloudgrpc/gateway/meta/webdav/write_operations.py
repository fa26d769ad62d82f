"""Apply the changes made by WebDAV requests.

Each change runs in a single transaction together with its condition and lock checks. Every function can raise
ConditionFailed, PathLocked, anything `ResolvedDavPath` raises, and the errors of the equivalent ID-based operation.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.transfers.content import ContentDigest
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS
from cloudgrpc.errors import ConditionFailed, DavRefused, DeleteAfterFailedUpload, LockUnknown, NameTaken, PathLocked
from cloudgrpc.gateway.meta.files import (
    change_tokens,
    changes,
    copying,
    favourites,
    files,
    folder_copies,
    freed_names,
    missing_types,
    saves,
)
from cloudgrpc.gateway.meta.files.attributes import set_attributes
from cloudgrpc.gateway.meta.links import access_check
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import past_transfers, share_names, share_tombstones
from cloudgrpc.gateway.meta.teams import managers_only
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.uploads import StoredUpload
from cloudgrpc.gateway.meta.webdav import failed_uploads, locks, properties, shared_files
from cloudgrpc.gateway.meta.webdav.app_queries import WrittenEntry, describe_written
from cloudgrpc.gateway.meta.webdav.checks import (
    check_conditions,
    check_name_encoding,
    check_unlocked,
    filter_held_locks,
    get_etags,
)
from cloudgrpc.gateway.meta.webdav.path_lookup import find_tombstones, list_shares, locate, locate_for_update
from cloudgrpc.gateway.meta.webdav.read_operations import check_upload_target, to_visible_lock

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.core.webdav.locks import LockOptions
    from cloudgrpc.gateway.meta.files.folder_copies import Draft
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, DriveLimits
    from cloudgrpc.gateway.meta.transfers.path_writes import PathWrite
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest, ResolvedDavPath
    from cloudgrpc.gateway.meta.webdav.read_operations import ShownLock

# The lease for an upload that starts and finishes in a single transaction.
PLACEHOLDER_LEASE_US = 60_000_000


@dataclass(frozen=True)
class DavDestination:
    names: Names
    may_replace: bool
    # Whether a folder is copied with its contents.
    is_deep: bool = True
    # The finished copy of a large folder, when the request runs for the second time.
    draft: Draft | None = None


def make_folder(request: DavRequest, attributes: FileAttributes, limits: DriveLimits) -> WrittenEntry:
    """Create a folder for MKCOL, and return its number and whether the user owns it, which sync apps need."""
    (resolved,) = _locate_to_create(request, limits)
    check_name_encoding(request, resolved)
    if resolved.entry or resolved.exists:
        raise NameTaken(name=resolved.path)
    parent = resolved.require_writable()
    check_conditions(request, resolved)
    check_unlocked(request, resolved)
    folder = changes.make_folder(request.caller, parent.entry_id, resolved.name, limits, attributes)
    if request.is_by_app:
        past_transfers.report_if_recreated(parent, resolved.name, folder.folder_id)
    return describe_written(request.caller, folder.folder_id)


def prepare_upload_target(request: DavRequest, limits: DriveLimits) -> PathWrite:
    """Create any folders that a PUT still needs, and return its target, like `read_operations.find_upload_target`.

    These are either the missing parents, if the request asks for them, or the folder for an editor's temporary files.
    """
    for length in range(1, len(request.names)) if request.makes_parents else ():
        parent = replace(request, names=request.names[:length], conditions=NO_CONDITIONS)
        if not locate_for_update(parent.caller, parent.names)[0].exists:
            make_folder(parent, NO_ATTRIBUTES, limits)
    return check_upload_target(request, *_locate_to_create(request, limits))


def reserve(request: DavRequest, mime_type: str, limits: DriveLimits) -> tuple[str, bool]:
    """Reserve a name for content that arrives later. Return the file's ETag and whether the name was free."""
    (resolved,) = _locate_to_create(request, limits)
    check_upload_target(request, resolved)
    if not resolved.exists:
        _create_placeholder(request, resolved, mime_type, limits)
    file = files.get_readable(locate(request.caller, request.names).require_existing(), request.caller)
    return get_etags(file, request)[0], not resolved.exists


def delete(request: DavRequest, limits: DriveLimits, *, is_retry: bool = False) -> None:
    """Move an entry to the trash. See `saves.delete` and `shared_files` for the exceptions.

    `is_retry` means that this access key's upload to the path has just failed, so the program may upload it again. No
    one asked rclone for that deletion, and its retry may fail too, so it's rejected. Raises: DeleteAfterFailedUpload.
    """
    if request.is_by_app and _delete_old_copy(request):
        return
    (resolved,) = locate_for_update(request.caller, request.names, is_by_app=request.is_by_app)
    entry_id = resolved.require_existing().entry_id
    check_conditions(request, resolved)
    if request.is_by_rclone and (is_retry or failed_uploads.has_just_failed(request.caller, entry_id)):
        raise DeleteAfterFailedUpload(path=resolved.path)
    # An editor may delete a file while saving it. If the file was shared without its folder, only hide it from this
    # access key, and leave it in the owner's drive.
    if resolved.is_single_file_share and shared_files.is_saving(request.caller, resolved.names[1]):
        _hide(request, resolved)
    else:
        _release(request, resolved)
        # rclone also deletes a file after an upload that never reached us, such as during a restart.
        is_retry = is_retry or request.is_by_rclone
        saves.delete(request.caller, entry_id, changes.NO_CONDITIONS, limits, resolved.documents, is_retry=is_retry)
        _stop_tracking_save(request, resolved)


def calculate_charge(request: DavRequest, destination: DavDestination) -> access_check.TrafficCharge | None:
    """Return the cost of a copy or move to the owner's daily allowance, or None if it's free.

    This has no side effects.
    """
    if not access_check.is_invited(request.caller):
        return None
    source = locate(request.caller, request.names).entry
    if source is None or (source.is_folder and not destination.is_deep):
        return None
    return access_check.get_transfer_charge(request.caller, source, locate(request.caller, destination.names).drive_id)


def copy(request: DavRequest, destination: DavDestination, limits: DriveLimits) -> bool:
    """Copy an entry, and return whether it replaced another."""
    source, target = _locate_to_create(request, limits, destination.names)
    _prepare_destination(request, source, target, destination)
    _copy(request, source, target, destination, limits)
    return target.exists


def move(request: DavRequest, destination: DavDestination, limits: DriveLimits) -> bool:
    """Move an entry, and return whether it replaced another.

    Editors save by moving a temporary file over the document, which must keep its versions and shares, so that kind of
    move only transfers the content. A move to another drive makes a copy and sends the original to the trash.

    When a sync app moves something out of a share, it's only copied. Apps move a whole share one file at a time, which
    would empty it. A move between a team's two folders is real, or the team would keep a confidential file.
    """
    source, target = _locate_to_create(request, limits, destination.names)
    # The Mac app asks to rename an entry to the same name with its accents encoded differently. Treat that as a plain
    # rename.
    if request.is_by_app and source.entry == target.entry and target.has_different_encoding:
        check_conditions(request, source)
        changes.move(request.caller, _release(request, source).entry_id, changes.MoveTarget(None, target.name), limits)
        return False
    _prepare_destination(request, source, target, destination)
    is_crossing = request.is_by_app and _is_crossing_managers_only(source, target)
    # An editor is renaming a file that was shared without its folder to a backup name. Make the backup a copy in the
    # user's own drive, and hide the original until it's written again.
    if source.is_single_file_share and source.require_existing().entry_id in target.documents:
        _hide(request, source)
        _copy(request, source, target, destination, limits)
    elif request.is_by_app and not is_crossing and _is_leaving_share(source, target):
        if destination.draft:
            folder_copies.check_source_unchanged(destination.draft)
        _copy(request, source, target, destination, limits, is_move=True)
        # A new change token makes the app download the original again.
        change_tokens.touch(source.require_existing().entry_id)
    elif _is_file_overwrite(source, target):
        saves.overwrite(request.caller, _release(request, source), target.require_writable(), limits, is_move=True)
    elif source.drive_id != target.drive_id:
        entry = _release(request, source)
        if destination.draft:
            folder_copies.check_source_unchanged(destination.draft)
        copy_id = _copy(request, source, target, destination, limits, is_move=True)
        saves.delete_original(request.caller, entry, copy_id, limits)
    else:
        move_target = changes.MoveTarget(_folder_id(target), target.name)
        saves.move(request.caller, _release(request, source).entry_id, move_target, limits, only_if_changed=True)
    moved = locate(request.caller, destination.names).entry
    if moved and not moved.is_folder:
        missing_types.fill_from_name(moved)
    if moved and is_crossing:
        managers_only.notify_crossing(request.caller, moved)
    _stop_tracking_save(request, source)
    return target.exists


def patch(
    request: DavRequest, dead: Mapping[str, str | None], modified_ns: int | None, is_favourite: bool | None
) -> None:
    """Update an entry's dead properties, modification time and the user's favourite flag.

    Dead properties are stored by clients and aren't interpreted by the gateway. A None value in `dead` removes that
    property. Pass None for `modified_ns` or `is_favourite` to leave it unchanged.

    Raises: PropertiesTooLarge.
    """
    if is_favourite is not None:
        entry_id = locate(request.caller, request.names).require_existing().entry_id
        favourites.mark(request.caller, entry_id, is_favourite=is_favourite)
        # Changing only the favourite flag doesn't require write permission.
        if not dead and modified_ns is None:
            return
    (resolved,) = locate_for_update(request.caller, request.names)
    entry = resolved.require_existing().check_writable()
    check_conditions(request, resolved)
    check_unlocked(request, resolved)
    if dead:
        properties.change(entry.entry_id, dead)
    if modified_ns is not None:
        set_attributes(request.caller, entry.entry_id, FileAttributes(modified_ns), None)


def lock(request: DavRequest, options: LockOptions, mime_type: str, limits: DriveLimits) -> tuple[ShownLock, bool]:
    """Lock a path. Return the lock, and whether a placeholder was created because the path didn't exist."""
    (resolved,) = _locate_to_create(request, limits)
    resolved.require_writable()
    check_conditions(request, resolved)
    if not resolved.exists:
        check_unlocked(request, resolved)
        _create_placeholder(request, resolved, mime_type, limits)
    return to_visible_lock(locks.add(resolved, request.caller.account_id, options), resolved), not resolved.exists


def refresh(request: DavRequest, seconds: int) -> ShownLock:
    """Refresh the lock named in the request so that it expires `seconds` from now."""
    (resolved,) = locate_for_update(request.caller, request.names)
    resolved.require_writable()
    check_conditions(request, resolved)
    held_lock = next(
        (
            candidate
            for candidate in filter_held_locks(request, locks.find_nearby(resolved))
            if candidate.covers(resolved.lock_path)
        ),
        None,
    )
    if held_lock is None:
        raise ConditionFailed(path=resolved.path)
    locks.extend(held_lock.token, seconds)
    return to_visible_lock(replace(held_lock, terms=replace(held_lock.terms, seconds=seconds)), resolved)


def unlock(request: DavRequest, token: str) -> None:
    """Release a lock. The drive's owner can also release other users' locks. Raises: LockUnknown."""
    (resolved,) = locate_for_update(request.caller, request.names)
    target_lock = next(
        (
            candidate
            for candidate in locks.find_nearby(resolved)
            if candidate.token == token and candidate.covers(resolved.lock_path)
        ),
        None,
    )
    if target_lock is None:
        raise LockUnknown(path=resolved.path)
    # The lock may be above the root of an access key that is restricted to a folder.
    is_above_root = resolved.lock_path.count("/") - target_lock.path.count("/") > len(resolved.names)
    if is_above_root or request.caller.account_id not in {target_lock.holder_id, resolved.drive_id}:
        raise PathLocked(path=resolved.path)
    locks.remove(token)


def _delete_old_copy(request: DavRequest) -> bool:
    """Accept the deletion of a computer's copy of an ended share. Return False if the request is for anything else.

    An app retries a rejected DELETE on every sync.
    """
    share_path, inner_names = request.names[:3], request.names[3:]
    tombstones = find_tombstones(request.caller, share_path)
    if inner_names:
        # An app that has cached the share's permissions deletes it file by file. The tombstone stays, because other
        # files may have unsynced changes. If the share could resume, the app would never download the file again.
        return any(past_transfers.is_gone_for_good(tombstone.entry_id) for tombstone in tombstones)
    for tombstone in tombstones:
        share_tombstones.remove(request.caller.email, tombstone.owner, tombstone.name)
    return bool(tombstones)


def _locate_to_create(request: DavRequest, limits: DriveLimits, *destination: Names) -> list[ResolvedDavPath]:
    """Lock the drives and resolve the request's path and destination, ready to create an entry at the last.

    Two cases need preparation. An editor's temporary file next to a shared document needs a folder in the user's own
    drive. And if a user with no shares wants the name reserved for the virtual shares folder, that folder is renamed.
    """
    caller = request.caller
    resolved = locate_for_update(caller, request.names, *destination, is_by_app=request.is_by_app)
    if resolved[-1].needs_temp_folder:
        shared_files.make_temp_folder(caller, resolved[-1].names[1], limits)
    elif resolved[-1].is_reserved_name and not list_shares(caller, is_by_app=True):
        share_names.release_folder_name(caller.email)
    else:
        return resolved
    return locate_for_update(caller, request.names, *destination)


def _create_placeholder(request: DavRequest, resolved: ResolvedDavPath, mime_type: str, limits: DriveLimits) -> None:
    """Create a placeholder at an unused name.

    A placeholder is an empty file whose version is replaced by the first real content. A shared file that is only
    hidden during a save doesn't need a placeholder, and is unhidden instead.
    """
    nearest = resolved.require_writable()
    if resolved.is_hidden:
        freed_names.forget(nearest.entry_id)
        return
    upload_id = new_id()
    empty = uploads.UploadRequest(request.caller, nearest.entry_id, resolved.name, 0, mime_type, "")
    upload_start.begin(upload_id, empty, [], PLACEHOLDER_LEASE_US, limits)
    stored_upload = StoredUpload(upload_id, [], ContentDigest().digest, 1, is_placeholder=True)
    uploads.unwrap_single(upload_commit.commit_all([stored_upload], limits.keep_versions))


def _stop_tracking_save(request: DavRequest, freed_path: ResolvedDavPath) -> None:
    """Forget the name that a sync app has just freed by moving or deleting a file.

    Otherwise, a later file with that name could be treated as the next version of the old one, as in an editor's
    multi-step save. Sync apps never save that way: they use a single PUT.
    """
    if request.is_by_app and not freed_path.is_single_file_share:
        freed_names.forget(freed_path.require_existing().entry_id)


def _hide(request: DavRequest, resolved: ResolvedDavPath) -> None:
    """Briefly hide a file that was shared without its folder from this access key, and release its locks."""
    entry = resolved.require_existing().check_writable()
    check_unlocked(request, resolved)
    locks.remove_within(resolved)
    shared_files.hide(request.caller, entry.entry_id)


def _release(request: DavRequest, resolved: ResolvedDavPath) -> AccessibleEntry:
    """Check that an entry can be removed from its path, and release its locks."""
    if not resolved.names:
        raise DavRefused(path=resolved.path, reason="it's the root folder")
    entry = resolved.require_existing().check_movable("path")
    check_unlocked(request, resolved, removes=True)
    locks.remove_within(resolved)
    return entry


def _is_leaving_share(source: ResolvedDavPath, target: ResolvedDavPath) -> bool:
    return not source.require_existing().is_own and source.names[:3] != target.names[:3]


def _is_crossing_managers_only(source: ResolvedDavPath, target: ResolvedDavPath) -> bool:
    """The shared item itself can't be moved by its recipient, so it's still copied."""
    entry = source.require_existing()
    return not entry.is_top and managers_only.is_crossed(entry, target.require_writable())


def _is_file_overwrite(source: ResolvedDavPath, target: ResolvedDavPath) -> bool:
    return target.entry is not None and not target.entry.is_folder and not source.require_existing().is_folder


def _prepare_destination(
    request: DavRequest, source: ResolvedDavPath, target: ResolvedDavPath, destination: DavDestination
) -> None:
    """Check the destination of a copy or move, and move any entry that is in the way to the trash.

    A file being replaced by another file is kept, because the new content becomes its next version.
    """
    source.require_existing()
    nearest = target.require_writable()
    outer, inner = sorted((source.lock_path, target.lock_path))
    if source.drive_id == target.drive_id and inner.startswith(outer):
        raise DavRefused(path=target.path, reason="the source and destination are the same, or one contains the other")
    check_conditions(request, source, target)
    if target.exists and not destination.may_replace:
        raise ConditionFailed(path=target.path)
    check_unlocked(request, target)
    if target.entry and not _is_file_overwrite(source, target):
        nearest.check_movable("Destination")
        changes.trash(request.caller, _release(request, target).entry_id)


def _folder_id(resolved: ResolvedDavPath) -> str:
    return resolved.entry.parent_id or "" if resolved.entry else resolved.require_writable().entry_id


def _copy(
    request: DavRequest,
    source: ResolvedDavPath,
    target: ResolvedDavPath,
    destination: DavDestination,
    limits: DriveLimits,
    *,
    is_move: bool = False,
) -> str:
    """Copy the source to a destination already checked by `_prepare_destination`. An existing file gets a new version.

    Unless `destination.is_deep` is true, a folder is copied without its contents. Dead properties are copied too, and
    with `is_move`, so are favourites. Return the copy's ID.
    """
    entry = source.require_existing()
    folder_id = _folder_id(target)
    if _is_file_overwrite(source, target):
        overwritten = target.require_writable()
        saves.overwrite(request.caller, entry, overwritten, limits, is_move=False)
        if is_move:
            favourites.follow_move({entry.entry_id: overwritten.entry_id}, overwritten.entry_id)
        return overwritten.entry_id
    if entry.is_folder and not destination.is_deep:
        copy_id = changes.make_folder(request.caller, folder_id, target.name, limits).folder_id
    else:
        copy_target = copying.CopyTarget(folder_id, target.name, draft=destination.draft, is_move=is_move)
        copy_id = saves.copy(request.caller, entry.entry_id, copy_target, limits, only_if_changed=True).entry_id
    properties.copy(entry.entry_id, copy_id)
    return copy_id
