"""Make the changes that WebDAV requests. Each is one transaction, together with the check of conditions and locks.

All raise ConditionFailed and PathLocked, what `Place` raises, and the errors of the same change by ID.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.core.transfers.content import Content
from cloudgrpc.errors import ConditionFailed, DavRefused, LockUnknown, NameTaken, PathLocked
from cloudgrpc.meta.files import changes, copying, tree
from cloudgrpc.meta.files.attributes import set_attributes
from cloudgrpc.meta.models import Version, new_id
from cloudgrpc.meta.transfers import beginning, committing, uploads
from cloudgrpc.meta.webdav import locks, properties
from cloudgrpc.meta.webdav.checks import check_conditions, check_unlocked, held
from cloudgrpc.meta.webdav.places import locate_to_change
from cloudgrpc.meta.webdav.reading import shown

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.core.webdav.locks import LockTerms
    from cloudgrpc.meta.files.tree import Limits, Reached
    from cloudgrpc.meta.webdav.places import DavRequest, Place
    from cloudgrpc.meta.webdav.reading import ShownLock

UNKNOWN_TYPE = "application/octet-stream"
EMPTY_LEASE_US = 60_000_000  # of an upload that begins and ends in one transaction


@dataclass(frozen=True)
class Destination:
    names: Names
    may_replace: bool
    mime_type: str  # by its name
    is_deep: bool = True  # a folder is copied with its contents


def make_folder(request: DavRequest, attributes: Attributes, limits: Limits) -> None:
    (place,) = locate_to_change(request.person, request.names)
    if place.exists:
        raise NameTaken(name=place.path)
    parent = place.writable()
    check_conditions(request, place)
    check_unlocked(request, place)
    changes.make_folder(request.person, parent.entry_id, place.name, limits, attributes)


def delete(request: DavRequest) -> None:
    """Move an entry to the trash."""
    (place,) = locate_to_change(request.person, request.names)
    place.existing()
    check_conditions(request, place)
    changes.trash(request.person, _release(request, place).entry_id)


def copy(request: DavRequest, to: Destination, limits: Limits) -> bool:
    """Copy an entry, and return whether it replaced another."""
    source, target = locate_to_change(request.person, request.names, to.names)
    _copy(request, source.existing(), _make_way(request, source, target, to), to, limits)
    return target.exists


def move(request: DavRequest, to: Destination, limits: Limits) -> bool:
    """Move an entry, and return whether it replaced another.

    Editors save by moving a temporary file over the document, which must keep its versions and shares. So that move is
    a copy, as is one to another drive, and the original goes to the trash.
    """
    source, target = locate_to_change(request.person, request.names, to.names)
    folder_id = _make_way(request, source, target, to)
    entry = _release(request, source)
    if _becomes_version(source, target) or source.drive_id != target.drive_id:
        _copy(request, entry, folder_id, to, limits)
        changes.trash(request.person, entry.entry_id)
    else:
        changes.move(request.person, entry.entry_id, changes.Move(folder_id, target.name), limits)
    _fill_type(folder_id, to)
    return target.exists


def patch(request: DavRequest, dead: Mapping[str, str | None], modified_ns: int | None) -> None:
    """Change dead properties and the time of change. Raises: PropertiesTooLarge."""
    (place,) = locate_to_change(request.person, request.names)
    entry = place.existing().check_writable()
    check_conditions(request, place)
    check_unlocked(request, place)
    if dead:
        properties.change(entry.entry_id, dead)
    if modified_ns is not None:
        set_attributes(request.person, entry.entry_id, Attributes(modified_ns), None)


def lock(request: DavRequest, terms: LockTerms, mime_type: str, limits: Limits) -> tuple[ShownLock, bool]:
    """Lock a path. Return the lock, and whether an empty file was created because nothing was there."""
    (place,) = locate_to_change(request.person, request.names)
    nearest = place.writable()
    check_conditions(request, place)
    if not place.exists:
        check_unlocked(request, place)
        upload_id, empty = (
            new_id(),
            uploads.UploadRequest(request.person, nearest.entry_id, place.name, 0, mime_type, ""),
        )
        beginning.begin(upload_id, empty, [], EMPTY_LEASE_US, limits)
        committing.commit(upload_id, [], Content().digest, 1, limits.keep_versions)
    return shown(locks.add(place, request.person.account_id, terms), place), not place.exists


def refresh(request: DavRequest, seconds: int) -> ShownLock:
    """Let the lock that the request names last this long from now."""
    (place,) = locate_to_change(request.person, request.names)
    place.writable()
    check_conditions(request, place)
    found = next((one for one in held(request, locks.near(place)) if one.covers(place.lock_path)), None)
    if found is None:
        raise ConditionFailed(path=place.path)
    locks.prolong(found.token, seconds)
    return shown(replace(found, terms=replace(found.terms, seconds=seconds)), place)


def unlock(request: DavRequest, token: str) -> None:
    """End a lock. The drive's owner may also end those of others. Raises: LockUnknown."""
    (place,) = locate_to_change(request.person, request.names)
    found = next((one for one in locks.near(place) if one.token == token and one.covers(place.lock_path)), None)
    if found is None:
        raise LockUnknown(path=place.path)
    is_above_root = place.lock_path.count("/") - found.path.count("/") > len(place.names)  # for a key with a folder
    if is_above_root or request.person.account_id not in {found.holder_id, place.drive_id}:
        raise PathLocked(path=place.path)
    locks.remove(token)


def _release(request: DavRequest, place: Place) -> Reached:
    """Check that an entry may leave its path, and end its locks."""
    if not place.names:
        raise DavRefused(path=place.path, reason="it is the root folder")
    entry = place.existing().check_movable("path")
    check_unlocked(request, place, removes=True)
    locks.remove_within(place)
    return entry


def _fill_type(folder_id: str, to: Destination) -> None:
    """Give a file that was uploaded under a temporary name the type of its final name, which previews need."""
    if (moved := tree.live_child(folder_id, to.names[-1])) and moved.version_id:
        is_unknown = (Version.version_id == moved.version_id) & (Version.mime_type == UNKNOWN_TYPE)
        Version.update(mime_type=to.mime_type).where(is_unknown).execute()


def _becomes_version(source: Place, target: Place) -> bool:
    return target.entry is not None and not target.entry.is_folder and not source.existing().is_folder


def _make_way(request: DavRequest, source: Place, target: Place, to: Destination) -> str:
    """Check the destination of a copy or move, trash what cannot get a version, and return the folder's ID."""
    source.existing()
    nearest = target.writable()
    outer, inner = sorted((source.lock_path, target.lock_path))
    if source.drive_id == target.drive_id and inner.startswith(outer):
        raise DavRefused(path=target.path, reason="source and destination are the same, or one contains the other")
    check_conditions(request, source, target)
    if target.exists and not to.may_replace:
        raise ConditionFailed(path=target.path)
    check_unlocked(request, target)
    if not target.exists:
        return nearest.entry_id
    nearest.check_movable("Destination")
    if not _becomes_version(source, target):
        changes.trash(request.person, _release(request, target).entry_id)
    return nearest.parent_id or ""


def _copy(request: DavRequest, source: Reached, folder_id: str, to: Destination, limits: Limits) -> None:
    if source.is_folder and not to.is_deep:
        copy_id = changes.make_folder(request.person, folder_id, to.names[-1], limits).folder_id
    else:
        target = copying.CopyTo(folder_id, to.names[-1], replace=True)
        copy_id = copying.copy(request.person, source.entry_id, target, limits, limits.keep_versions).entry_id
    properties.copy(source.entry_id, copy_id)
