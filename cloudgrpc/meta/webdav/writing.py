"""Apply the changes made by WebDAV requests.

Each change runs in a single transaction together with its condition and lock checks. Every function can raise
ConditionFailed, PathLocked, anything `Place` raises, and the errors of the equivalent ID-based operation.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE
from cloudgrpc.core.transfers.content import Content
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS
from cloudgrpc.errors import ConditionFailed, DavRefused, LockUnknown, NameTaken, PathLocked
from cloudgrpc.meta.files import changes, copying, favourites, files, folder_copies, saves, stamps, vacated_names
from cloudgrpc.meta.files.attributes import set_attributes
from cloudgrpc.meta.files.models import Version
from cloudgrpc.meta.links import gate
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.sharing import share_names
from cloudgrpc.meta.transfers import beginning, committing, uploads
from cloudgrpc.meta.webdav import locks, properties, shared_files
from cloudgrpc.meta.webdav.app_reading import Written, written
from cloudgrpc.meta.webdav.checks import check_conditions, check_spelling, check_unlocked, etags, held
from cloudgrpc.meta.webdav.places import locate, locate_to_change, shares
from cloudgrpc.meta.webdav.reading import lock_as_seen, target_at

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.core.webdav.locks import LockTerms
    from cloudgrpc.meta.files.folder_copies import Draft
    from cloudgrpc.meta.files.tree import Limits, Reached
    from cloudgrpc.meta.webdav.places import DavRequest, Place
    from cloudgrpc.meta.webdav.reading import ShownLock, UploadTarget

# The lease for an upload that starts and finishes in a single transaction.
EMPTY_LEASE_US = 60_000_000


@dataclass(frozen=True)
class Destination:
    names: Names
    may_replace: bool
    # The MIME type guessed from the destination's name.
    mime_type: str
    # Whether a folder is copied with its contents.
    is_deep: bool = True
    # The finished copy of a large folder, when the request runs for the second time.
    draft: Draft | None = None


def make_folder(request: DavRequest, attributes: Attributes, limits: Limits) -> Written:
    """Create a folder for MKCOL, and return its number and whether the user owns it, which sync apps need."""
    (place,) = _locate_to_create(request, limits)
    check_spelling(request, place)
    if place.entry or place.exists:
        raise NameTaken(name=place.path)
    parent = place.writable()
    check_conditions(request, place)
    check_unlocked(request, place)
    folder = changes.make_folder(request.person, parent.entry_id, place.name, limits, attributes)
    return written(request.person, folder.folder_id)


def make_way_for_upload(request: DavRequest, limits: Limits) -> UploadTarget:
    """Create any folders that a PUT still needs, and return its target, like `reading.upload_target`.

    These are either the missing parents, if the request asks for them, or the folder for an editor's temporary files.
    """
    for length in range(1, len(request.names)) if request.makes_parents else ():
        parent = replace(request, names=request.names[:length], conditions=NO_CONDITIONS)
        if not locate_to_change(parent.person, parent.names)[0].exists:
            make_folder(parent, NO_ATTRIBUTES, limits)
    return target_at(request, *_locate_to_create(request, limits))


def reserve(request: DavRequest, mime_type: str, limits: Limits) -> tuple[str, bool]:
    """Reserve a name for content that arrives later. Return the file's ETag and whether the name was free."""
    (place,) = _locate_to_create(request, limits)
    target_at(request, place)
    if not place.exists:
        _hold_name(request, place, mime_type, limits)
    file = files.readable(locate(request.person, request.names).existing(), request.person)
    return etags(file, request)[0], not place.exists


def delete(request: DavRequest, limits: Limits, *, is_retry: bool = False) -> None:
    """Move an entry to the trash. See `saves.delete` and `shared_files` for the exceptions.

    `is_retry` means that this access key's upload to the path has just failed. In that case, rclone deletes the file
    and uploads it again.
    """
    (place,) = locate_to_change(request.person, request.names, is_by_app=request.is_by_app)
    place.existing()
    check_conditions(request, place)
    # An editor may delete a file while saving it. If the file was shared without its folder, only hide it from this
    # access key, and leave it in the owner's drive.
    if place.is_lone_share and shared_files.is_saving(request.person, place.names[1]):
        _hide(request, place)
    else:
        saves.delete(request.person, _release(request, place).entry_id, changes.ANY, limits, place.documents)
        if is_retry:
            vacated_names.expect_retry(place.existing().entry_id)
        _end_steps(request, place)


def charge_for(request: DavRequest, to: Destination) -> gate.Charge | None:
    """Return the cost of a copy or move to the owner's daily allowance, or None if it's free.

    This has no side effects.
    """
    if not gate.is_invited(request.person):
        return None
    source = locate(request.person, request.names).entry
    if source is None or (source.is_folder and not to.is_deep):
        return None
    return gate.charge_for_leaving(request.person, source, locate(request.person, to.names).drive_id)


def copy(request: DavRequest, to: Destination, limits: Limits) -> bool:
    """Copy an entry, and return whether it replaced another."""
    source, target = _locate_to_create(request, limits, to.names)
    _make_way(request, source, target, to)
    _copy(request, source, target, to, limits)
    return target.exists


def move(request: DavRequest, to: Destination, limits: Limits) -> bool:
    """Move an entry, and return whether it replaced another.

    Editors save by moving a temporary file over the document, which must keep its versions and shares, so that kind of
    move only transfers the content. A move to another drive makes a copy and sends the original to the trash.

    When a sync app moves something out of a share, it's only copied. Apps move a whole share one file at a time, which
    would empty it.
    """
    source, target = _locate_to_create(request, limits, to.names)
    # The Mac app requests moves to a different encoding of the entry's own name.
    if request.is_by_app and source.entry == target.entry and target.is_respelled:
        check_conditions(request, source)
        changes.move(request.person, _release(request, source).entry_id, changes.Move(None, target.name), limits)
        return False
    _make_way(request, source, target, to)
    # An editor is renaming a file that was shared without its folder to a backup name. Make the backup a copy in the
    # user's own drive, and hide the original until it's written again.
    if source.is_lone_share and source.existing().entry_id in target.documents:
        _hide(request, source)
        _copy(request, source, target, to, limits)
    elif request.is_by_app and _leaves_share(source, target):
        _copy(request, source, target, to, limits)
        # A new change token makes the app download the original again.
        stamps.touch(source.existing().entry_id)
    elif _becomes_version(source, target):
        saves.overwrite(request.person, _release(request, source), target.writable(), limits, is_move=True)
    elif source.drive_id != target.drive_id:
        entry = _release(request, source)
        if to.draft:
            folder_copies.check_source_unchanged(to.draft.request)
        _copy(request, source, target, to, limits)
        saves.delete(request.person, entry.entry_id, changes.ANY, limits)
    else:
        place = changes.Move(_folder_id(target), target.name)
        saves.move(request.person, _release(request, source).entry_id, place, limits, only_if_changed=True)
    _fill_type(request, to)
    _end_steps(request, source)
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
        entry_id = locate(request.person, request.names).existing().entry_id
        favourites.mark(request.person, entry_id, is_favourite=is_favourite)
        # Changing only the favourite flag doesn't require write permission.
        if not dead and modified_ns is None:
            return
    (place,) = locate_to_change(request.person, request.names)
    entry = place.existing().check_writable()
    check_conditions(request, place)
    check_unlocked(request, place)
    if dead:
        properties.change(entry.entry_id, dead)
    if modified_ns is not None:
        set_attributes(request.person, entry.entry_id, Attributes(modified_ns), None)


def lock(request: DavRequest, terms: LockTerms, mime_type: str, limits: Limits) -> tuple[ShownLock, bool]:
    """Lock a path. Return the lock, and whether a placeholder was created because the path didn't exist."""
    (place,) = _locate_to_create(request, limits)
    place.writable()
    check_conditions(request, place)
    if not place.exists:
        check_unlocked(request, place)
        _hold_name(request, place, mime_type, limits)
    return lock_as_seen(locks.add(place, request.person.account_id, terms), place), not place.exists


def refresh(request: DavRequest, seconds: int) -> ShownLock:
    """Refresh the lock named in the request so that it expires `seconds` from now."""
    (place,) = locate_to_change(request.person, request.names)
    place.writable()
    check_conditions(request, place)
    found = next((one for one in held(request, locks.near(place)) if one.covers(place.lock_path)), None)
    if found is None:
        raise ConditionFailed(path=place.path)
    locks.prolong(found.token, seconds)
    return lock_as_seen(replace(found, terms=replace(found.terms, seconds=seconds)), place)


def unlock(request: DavRequest, token: str) -> None:
    """Release a lock. The drive's owner can also release other users' locks. Raises: LockUnknown."""
    (place,) = locate_to_change(request.person, request.names)
    found = next((one for one in locks.near(place) if one.token == token and one.covers(place.lock_path)), None)
    if found is None:
        raise LockUnknown(path=place.path)
    # The lock may be above the root of an access key that is restricted to a folder.
    is_above_root = place.lock_path.count("/") - found.path.count("/") > len(place.names)
    if is_above_root or request.person.account_id not in {found.holder_id, place.drive_id}:
        raise PathLocked(path=place.path)
    locks.remove(token)


def _locate_to_create(request: DavRequest, limits: Limits, *destination: Names) -> list[Place]:
    """Lock the drives and resolve the request's path and destination, ready to create an entry at the last.

    Two cases need preparation. An editor's temporary file next to a shared document needs a folder in the user's own
    drive. And if a user with no shares wants the name reserved for the virtual shares folder, that folder is renamed.
    """
    person = request.person
    found = locate_to_change(person, request.names, *destination, is_by_app=request.is_by_app)
    if found[-1].lacks_folder:
        shared_files.make_folder(person, found[-1].names[1], limits)
    elif found[-1].is_unused_name and not shares(person, is_by_app=True):
        share_names.give_up_folder_name(person.email)
    else:
        return found
    return locate_to_change(person, request.names, *destination)


def _hold_name(request: DavRequest, place: Place, mime_type: str, limits: Limits) -> None:
    """Create a placeholder at an unused name.

    A placeholder is an empty file whose version is replaced by the first real content. A shared file that is only
    hidden during a save doesn't need a placeholder, and is unhidden instead.
    """
    nearest = place.writable()
    if place.is_hidden:
        vacated_names.forget(nearest.entry_id)
        return
    upload_id = new_id()
    empty = uploads.UploadRequest(request.person, nearest.entry_id, place.name, 0, mime_type, "")
    beginning.begin(upload_id, empty, [], EMPTY_LEASE_US, limits)
    sent = committing.Sent(upload_id, [], Content().digest, 1, is_placeholder=True)
    uploads.only(committing.commit_all([sent], limits.keep_versions))


def _end_steps(request: DavRequest, left: Place) -> None:
    """Stop a later file from being treated as the next version of one that a sync app moved or deleted.

    Sync apps save with a single PUT, so this is never part of a multi-step save.
    """
    if request.is_by_app and not left.is_lone_share:
        vacated_names.forget(left.existing().entry_id)


def _hide(request: DavRequest, place: Place) -> None:
    """Briefly hide a file that was shared without its folder from this access key, and release its locks."""
    entry = place.existing().check_writable()
    check_unlocked(request, place)
    locks.remove_within(place)
    shared_files.hide(request.person, entry.entry_id)


def _release(request: DavRequest, place: Place) -> Reached:
    """Check that an entry can be removed from its path, and release its locks."""
    if not place.names:
        raise DavRefused(path=place.path, reason="it's the root folder")
    entry = place.existing().check_movable("path")
    check_unlocked(request, place, removes=True)
    locks.remove_within(place)
    return entry


def _fill_type(request: DavRequest, to: Destination) -> None:
    """Set the MIME type of a file uploaded under a temporary name from its final name, as previews need it."""
    moved = locate(request.person, to.names).entry
    if moved and moved.version_id:
        is_unknown = (Version.version_id == moved.version_id) & (Version.mime_type == UNKNOWN_TYPE)
        Version.update(mime_type=to.mime_type).where(is_unknown).execute()


def _leaves_share(source: Place, target: Place) -> bool:
    return not source.existing().is_own and source.names[:3] != target.names[:3]


def _becomes_version(source: Place, target: Place) -> bool:
    return target.entry is not None and not target.entry.is_folder and not source.existing().is_folder


def _make_way(request: DavRequest, source: Place, target: Place, to: Destination) -> None:
    """Check the destination of a copy or move, and move any entry that is in the way to the trash.

    A file being replaced by another file is kept, because the new content becomes its next version.
    """
    source.existing()
    nearest = target.writable()
    outer, inner = sorted((source.lock_path, target.lock_path))
    if source.drive_id == target.drive_id and inner.startswith(outer):
        raise DavRefused(path=target.path, reason="the source and destination are the same, or one contains the other")
    check_conditions(request, source, target)
    if target.exists and not to.may_replace:
        raise ConditionFailed(path=target.path)
    check_unlocked(request, target)
    if target.entry and not _becomes_version(source, target):
        nearest.check_movable("Destination")
        changes.trash(request.person, _release(request, target).entry_id)


def _folder_id(place: Place) -> str:
    return place.entry.parent_id or "" if place.entry else place.writable().entry_id


def _copy(request: DavRequest, source: Place, target: Place, to: Destination, limits: Limits) -> None:
    """Copy the source to a destination already checked by `_make_way`. An existing file gets a new version.

    Unless `to.is_deep` is true, a folder is copied without its contents. Dead properties are copied too.
    """
    entry = source.existing()
    folder_id = _folder_id(target)
    if _becomes_version(source, target):
        saves.overwrite(request.person, entry, target.writable(), limits, is_move=False)
        return
    if entry.is_folder and not to.is_deep:
        copy_id = changes.make_folder(request.person, folder_id, target.name, limits).folder_id
    else:
        place = copying.CopyTo(folder_id, target.name, draft=to.draft)
        copy_id = saves.copy(request.person, entry.entry_id, place, limits, only_if_changed=True).entry_id
    properties.copy(entry.entry_id, copy_id)
