"""Make the changes that WebDAV requests. Each is one transaction, together with the check of conditions and locks.

All raise ConditionFailed and PathLocked, what `Place` raises, and the errors of the same change by ID.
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

# This lease is for an upload that begins and ends in one transaction.
EMPTY_LEASE_US = 60_000_000


@dataclass(frozen=True)
class Destination:
    names: Names
    may_replace: bool
    # This is the type that the destination's name suggests.
    mime_type: str
    # A folder is copied with its contents.
    is_deep: bool = True
    # The finished copy of a large folder, when the request runs for the second time.
    draft: Draft | None = None


def make_folder(request: DavRequest, attributes: Attributes, limits: Limits) -> Written:
    """Create a folder for MKCOL. Return its number and whether the person owns it, for the reply to a sync app."""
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
    """Create what the path of a PUT still lacks, and return where the upload goes, as `reading.upload_target` does.

    That may be the missing parents, if the request asks for them, or the folder for an editor's temporary files.
    """
    for length in range(1, len(request.names)) if request.makes_parents else ():
        parent = replace(request, names=request.names[:length], conditions=NO_CONDITIONS)
        if not locate_to_change(parent.person, parent.names)[0].exists:
            make_folder(parent, NO_ATTRIBUTES, limits)
    return target_at(request, *_locate_to_create(request, limits))


def reserve(request: DavRequest, mime_type: str, limits: Limits) -> tuple[str, bool]:
    """Hold a name for content that comes later. Return the ETag of the file there, and whether the name was free."""
    (place,) = _locate_to_create(request, limits)
    target_at(request, place)
    if not place.exists:
        _hold_name(request, place, mime_type, limits)
    file = files.readable(locate(request.person, request.names).existing(), request.person)
    return etags(file, request)[0], not place.exists


def delete(request: DavRequest, limits: Limits, *, is_retry: bool = False) -> None:
    """Move an entry to the trash. See `saves.delete` and `shared_files` for the exceptions.

    `is_retry`: the key's upload to this path has just failed. rclone then deletes the file, and sends it again.
    """
    (place,) = locate_to_change(request.person, request.names, is_by_app=request.is_by_app)
    place.existing()
    check_conditions(request, place)
    # An editor that saves a file which is shared without its folder deletes it on the way. The file then only looks
    # absent to this key, and stays in its owner's drive.
    if place.is_lone_share and shared_files.is_saving(request.person, place.names[1]):
        _hide(request, place)
    else:
        saves.delete(request.person, _release(request, place).entry_id, changes.ANY, limits, place.documents)
        if is_retry:
            vacated_names.expect_retry(place.existing().entry_id)
        _end_steps(request, place)


def charge_for(request: DavRequest, to: Destination) -> gate.Charge | None:
    """Return what a copy or move costs the owner's daily allowance, or None if it is free. This changes nothing."""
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

    Editors save by moving a temporary file over the document, which must keep its versions and shares. So that move
    only passes the content on. One to another drive is a copy, and the original goes to the trash.

    An app's move out of a share is only a copy. An app moves a whole share file by file, which would empty it.
    """
    source, target = _locate_to_create(request, limits, to.names)
    # The app on a Mac asks to move an entry to another spelling of its own name.
    if request.is_by_app and source.entry == target.entry and target.is_respelled:
        check_conditions(request, source)
        changes.move(request.person, _release(request, source).entry_id, changes.Move(None, target.name), limits)
        return False
    _make_way(request, source, target, to)
    # An editor renames a file that is shared without its folder to a backup name. The backup becomes a copy in the
    # person's own drive, and the original only looks absent until it is written again.
    if source.is_lone_share and source.existing().entry_id in target.documents:
        _hide(request, source)
        _copy(request, source, target, to, limits)
    elif request.is_by_app and _leaves_share(source, target):
        _copy(request, source, target, to, limits)
        # The new stamp makes the app fetch the original again.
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
    """Change dead properties, the time of change, and the person's mark. Raises: PropertiesTooLarge.

    Dead properties are those that clients store and the gateway does not interpret. A value None in `dead` removes one.
    The mark says whether the entry is a favourite. None leaves `modified_ns` or `is_favourite` as it is.
    """
    if is_favourite is not None:
        entry_id = locate(request.person, request.names).existing().entry_id
        favourites.mark(request.person, entry_id, is_favourite=is_favourite)
        # Setting only the mark needs no permission to write.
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
    """Lock a path. Return the lock, and whether a placeholder was created because nothing was there."""
    (place,) = _locate_to_create(request, limits)
    place.writable()
    check_conditions(request, place)
    if not place.exists:
        check_unlocked(request, place)
        _hold_name(request, place, mime_type, limits)
    return lock_as_seen(locks.add(place, request.person.account_id, terms), place), not place.exists


def refresh(request: DavRequest, seconds: int) -> ShownLock:
    """Let the lock that the request names last this long from now."""
    (place,) = locate_to_change(request.person, request.names)
    place.writable()
    check_conditions(request, place)
    found = next((one for one in held(request, locks.near(place)) if one.covers(place.lock_path)), None)
    if found is None:
        raise ConditionFailed(path=place.path)
    locks.prolong(found.token, seconds)
    return lock_as_seen(replace(found, terms=replace(found.terms, seconds=seconds)), place)


def unlock(request: DavRequest, token: str) -> None:
    """End a lock. The drive's owner may also end those of others. Raises: LockUnknown."""
    (place,) = locate_to_change(request.person, request.names)
    found = next((one for one in locks.near(place) if one.token == token and one.covers(place.lock_path)), None)
    if found is None:
        raise LockUnknown(path=place.path)
    # The lock can lie above the root of an access key that is confined to a folder.
    is_above_root = place.lock_path.count("/") - found.path.count("/") > len(place.names)
    if is_above_root or request.person.account_id not in {found.holder_id, place.drive_id}:
        raise PathLocked(path=place.path)
    locks.remove(token)


def _locate_to_create(request: DavRequest, limits: Limits, *destination: Names) -> list[Place]:
    """Lock the drives, and return the places of the request's path and its destination. The last may get a new entry.

    Two cases need preparing. An editor's temporary file beside a shared document needs its folder in the person's own
    drive. And if the person wants the name that is reserved for the folder with all shares, and has no shares, that
    folder takes another name.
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
    """Put a placeholder at a free name.

    A placeholder is an empty file whose version the first real content replaces. A shared file that only looks absent
    during a save needs none, and appears again instead.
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
    """Let no later file continue one that a sync app took from its name, because apps save with one PUT."""
    if request.is_by_app and not left.is_lone_share:
        vacated_names.forget(left.existing().entry_id)


def _hide(request: DavRequest, place: Place) -> None:
    """Let a file that is shared without its folder look absent to this key for a moment, and end its locks."""
    entry = place.existing().check_writable()
    check_unlocked(request, place)
    locks.remove_within(place)
    shared_files.hide(request.person, entry.entry_id)


def _release(request: DavRequest, place: Place) -> Reached:
    """Check that an entry may leave its path, and end its locks."""
    if not place.names:
        raise DavRefused(path=place.path, reason="it's the root folder")
    entry = place.existing().check_movable("path")
    check_unlocked(request, place, removes=True)
    locks.remove_within(place)
    return entry


def _fill_type(request: DavRequest, to: Destination) -> None:
    """Give a file that was uploaded under a temporary name the type of its final name, which previews need."""
    moved = locate(request.person, to.names).entry
    if moved and moved.version_id:
        is_unknown = (Version.version_id == moved.version_id) & (Version.mime_type == UNKNOWN_TYPE)
        Version.update(mime_type=to.mime_type).where(is_unknown).execute()


def _leaves_share(source: Place, target: Place) -> bool:
    return not source.existing().is_own and source.names[:3] != target.names[:3]


def _becomes_version(source: Place, target: Place) -> bool:
    return target.entry is not None and not target.entry.is_folder and not source.existing().is_folder


def _make_way(request: DavRequest, source: Place, target: Place, to: Destination) -> None:
    """Check the destination of a copy or move, and move an entry that is in the way to the trash.

    A file that another file replaces stays, because it gets that content as a new version.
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
    """Copy the source to a destination that `_make_way` has checked. An existing file there gets a new version.

    Without `to.is_deep`, the copy of a folder is empty. Dead properties are copied too.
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
