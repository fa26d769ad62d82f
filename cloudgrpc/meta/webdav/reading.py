"""Read the data for PROPFIND and GET responses, and for the checks made before an upload starts."""

from __future__ import annotations

import pickle
import zlib
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import Missing, NameTaken
from cloudgrpc.meta.files import checksums, chunk_lists, files, folder_lists, past, stamps, storage_use, tree, versions
from cloudgrpc.meta.files.descriptions import File, Folder
from cloudgrpc.meta.webdav import locks, places, properties, shared_files
from cloudgrpc.meta.webdav.checks import check_conditions, check_spelling, check_unlocked
from cloudgrpc.meta.webdav.places import Members, Place, locate

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.core.webdav.locks import Lock
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.files.chunk_lists import Piece
    from cloudgrpc.meta.files.storage_use import StorageUsage
    from cloudgrpc.meta.files.tree import Reached
    from cloudgrpc.meta.sharing.ended_shares import Ended
    from cloudgrpc.meta.webdav.places import DavRequest

ENTRIES_PER_PAGE = 1000


@dataclass(frozen=True)
class ShownLock:
    lock: Lock
    # The locked path or, if the user can't see it, the highest folder below it that they can see.
    root: Names


@dataclass(slots=True)
class Resource:
    """A file or folder with its properties."""

    names: Names
    # None for a virtual folder.
    entry: File | Folder | None = None
    dead: Mapping[str, str] = field(default_factory=dict)
    locks: Sequence[ShownLock] = ()
    # Set only on request, and only for folders in the user's own drive.
    usage: StorageUsage | None = None
    # Set only on request, and only for files.
    checksums: str = ""
    # This field and the next are set only on request.
    is_favourite: bool = False
    has_link: bool = False
    # Same values as in `Reached`, or "" for a virtual folder.
    permission: str = ""
    # The `Entry.entry_number`. Virtual folders also have a number.
    number: int = 0
    # For a folder, the total size of all files under it. The root folder's size excludes shares.
    size_bytes: int = 0
    # Change token, set only for folders. It changes whenever anything under the folder does. The root folder's token
    # also changes with the shares.
    stamp: str = ""
    # Set only for the root folder. It changes every time a backup is restored.
    fingerprint: str = ""


@dataclass(frozen=True)
class Listing:
    """A snapshot of a folder's contents. Pages after the first are compressed, as clients may read slowly."""

    first: list[Resource]
    packed: Sequence[bytes] = ()

    def pages(self) -> Iterator[list[Resource]]:
        yield self.first
        for page in self.packed:
            yield pickle.loads(zlib.decompress(page))  # noqa: S301 - it never left this process


@dataclass(frozen=True)
class UploadTarget:
    # The ID of the parent folder, or of the file to replace.
    parent_id: str
    drive_id: str
    is_new: bool
    expected_version: int | None


def find(request: DavRequest, *, with_usage: bool, with_checksums: bool = False) -> tuple[Place, Resource]:
    """Return the resource at the request's path, with checksums only if they're already known.

    Raises: Missing, ConditionFailed.
    """
    place = _existing(request)
    resource = resource_at(request.person, place, is_by_app=request.is_by_app)
    if with_usage and place.entry and place.entry.is_folder and place.entry.is_own:
        resource = replace(resource, usage=storage_use.storage_usage(place.drive_id))
    if with_checksums and isinstance(resource.entry, File):
        version_id = resource.entry.version_id
        resource.checksums = checksums.known([version_id]).get(version_id, "")
    return place, resource


def members(request: DavRequest, place: Place, usage: StorageUsage | None, *, with_digests: bool) -> Listing:
    """List a folder from a single snapshot, because sync apps delete anything missing from a listing.

    `place` is the folder as resolved by an earlier transaction. `usage` is the quota to report for each subfolder. All
    pages are read up front, and all but the first are kept compressed until the client reads them.

    Raises: Missing, including when a different folder is now at that path.
    """
    present = locate(request.person, place.names, is_by_app=request.is_by_app)
    if not present.exists or _entry_id(present) != _entry_id(place):
        raise Missing(what=place.path)
    if present.members:
        return Listing(_virtual_members(request.person, present.names, present.members))
    pages = _pages(request, present, present.existing(), usage, with_digests=with_digests)
    return Listing(next(pages), [zlib.compress(pickle.dumps(page), 1) for page in pages])


def content(request: DavRequest) -> tuple[File, list[Piece]] | None:
    """Return a file with its first chunk, or None for a folder. Raises: Missing, ConditionFailed."""
    entry = _existing(request).entry
    if entry is None or entry.is_folder:
        return None
    file = files.readable(entry, request.person)
    return file, chunk_lists.pieces(file.version_id, -1, 1, file.seal)


def upload_target(request: DavRequest) -> UploadTarget | None:
    """Return the target of a PUT, or None if `writing.make_way_for_upload` must run first.

    Raises: see `target_at`.
    """
    place = locate(request.person, request.names, is_by_app=request.is_by_app)
    is_in_the_way = place.lacks_folder or place.is_unused_name or (request.makes_parents and place.lacks_parent)
    return None if is_in_the_way else target_at(request, place)


def target_at(request: DavRequest, place: Place) -> UploadTarget:
    """Return the target of a PUT.

    If the conditions expect specific content (`pins_content`), the result includes the file's current version number,
    or 0 if there is no file. The commit then fails if someone else writes to the file during the upload.

    Raises: NameTaken if the path is a folder, ConditionFailed, PathLocked, and anything `Place.writable` raises.
    """
    parent = place.writable()
    if place.entry and place.entry.is_folder:
        raise NameTaken(name=place.path)
    check_conditions(request, place)
    if not request.conditions.pins_content:
        check_spelling(request, place)
    check_unlocked(request, place)
    expected = None
    if request.conditions.pins_content:
        expected = versions.newest_number(place.entry.entry_id) if place.entry else 0
    return UploadTarget(parent.entry_id, place.drive_id, not place.exists, expected)


def upload_limit(person: Caller, target: UploadTarget, keep: int) -> int:
    """Return the maximum upload size in bytes, given that each file keeps `keep` versions.

    Anyone can use the free quota, plus the space freed by versions that the upload displaces. The owner can also use
    whatever the drive would delete to free up space: this file's versions or, with `auto_free`, all trash and previous
    versions.
    """
    usage = storage_use.storage_usage(target.drive_id)
    freed = 0 if target.is_new else versions.freed_by_next(target.drive_id, target.parent_id, person, keep)
    newest_bytes, all_bytes = past.replaceable(None if target.is_new else target.parent_id)
    kept_bytes = usage.kept_bytes - (newest_bytes if usage.auto_free else all_bytes)
    by_freeing = usage.allocated_bytes - kept_bytes if person.account_id == target.drive_id else 0
    return max(by_freeing, max(0, usage.allocated_bytes - usage.used_bytes) + freed)


def lock_as_seen(lock: Lock, place: Place) -> ShownLock:
    """Return a lock that covers the path, with the lock root as the user sees it."""
    levels_up = place.lock_path.count("/") - lock.path.count("/")
    # In another user's drive, the highest visible path is shared/OWNER/NAME, which has three segments.
    top = 3 if place.entry and not place.entry.is_own else 0
    return ShownLock(lock, place.names[: max(top, len(place.names) - levels_up)])


def _existing(request: DavRequest) -> Place:
    place = locate(request.person, request.names, is_by_app=request.is_by_app)
    if not place.exists:
        raise Missing(what=place.path)
    check_conditions(request, place)
    return place


def _entry_id(place: Place) -> str:
    return place.entry.entry_id if place.entry else ""


def _pages(
    request: DavRequest, place: Place, folder: Reached, usage: StorageUsage | None, *, with_digests: bool
) -> Iterator[list[Resource]]:
    """Yield a real folder's entries in pages, each entry with its locks, dead properties and permission.

    The root folder's first page also includes the virtual shares folder, and the user's own entry with that name
    appears under its alias. In a read-only share, an entry that is itself shared for editing is reported as writable.
    """
    person = request.person
    near = locks.near(place)
    path = place.lock_path
    inherited = [lock_as_seen(lock, place) for lock in near if lock.terms.is_deep and lock.covers(path)]
    by_path: dict[str, list[Lock]] = {}
    for lock in near:
        by_path.setdefault(lock.path, []).append(lock)
    virtual = "" if place.names else places.shared_name(person)
    writable = stamps.received(person) if folder.permission == "read" else []
    writable_ids = {share.entry_id for share in writable if share.permission == "write"}

    def member(entry_id: str, entry: File | Folder, its_usage: StorageUsage | None) -> Resource:
        names = (*place.names, places.own_alias(person, virtual) if entry.name == virtual else entry.name)
        own = [ShownLock(lock, names) for lock in by_path.get(f"{path}{name_key(entry.name)}/", ())] if near else []
        resource = Resource(names, entry, dead.get(entry_id, {}), inherited + own, its_usage)
        return _marked(resource, entry, "write" if entry_id in writable_ids else folder.permission)

    after = None
    while True:
        page = folder_lists.page(
            person, folder.entry_id, with_trash=False, after=after, limit=ENTRIES_PER_PAGE, with_digests=with_digests
        )
        dead = properties.of_each([*(one.folder_id for one in page.folders), *(one.file_id for one in page.files)])
        found = [member(one.folder_id, one, usage) for one in page.folders]
        found += [member(one.file_id, one, None) for one in page.files]
        if virtual and after is None:
            shares = places.shares(person, is_by_app=request.is_by_app)
            if shares:
                found.append(_virtual((virtual,), shares, stamps.fingerprint()))
        yield found
        if (after := page.last) is None:
            return


def _marked(resource: Resource, entry: File | Folder, permission: str) -> Resource:
    """Set a resource's permission, number, size and change token. The token also depends on the permission."""
    resource.permission = permission
    resource.number = entry.entry_number
    resource.size_bytes = entry.size_bytes
    if isinstance(entry, Folder):
        resource.stamp = stamps.digest(entry.stamp, permission)
    return resource


def resource_at(person: Caller, place: Place, *, is_by_app: bool = False) -> Resource:
    """Return the resource at an existing path.

    The root folder's change token also covers the shares, so that sync apps notice changes in them. With `is_by_app`,
    that includes ended shares.
    """
    if place.entry is None:
        return _virtual(place.names, place.members or Members([], []), stamps.fingerprint())
    covering = [lock_as_seen(lock, place) for lock in locks.near(place, below=False) if lock.covers(place.lock_path)]
    entry = files.describe(place.entry, person)
    resource = Resource(place.names, entry, properties.of(place.entry.entry_id), covering)
    _marked(resource, entry, place.entry.permission)
    if not place.names:
        virtual = places.shared_name(person)
        resource.stamp = stamps.digest(
            resource.stamp, virtual, places.shares(person, is_by_app=is_by_app) if virtual else []
        )
        resource.fingerprint = stamps.fingerprint()
    return resource


def _virtual(names: Names, shares: Members, fingerprint: str) -> Resource:
    """Return the virtual folder that contains all shares, or one owner's shares."""
    return Resource(
        names,
        number=(shares.live or shares.ended)[0].owner_number if len(names) > 1 else stamps.SHARED_NUMBER,
        size_bytes=sum(one.size_bytes for one in shares.live),
        stamp=stamps.digest(fingerprint, len(names), shares),
    )


def _ended(person: Caller, names: Names, share: Ended) -> Resource:
    """Return the resource for an ended share.

    Its new change token makes a sync app request it, and the resulting rejection makes the app leave it alone.
    """
    stamp = stamps.digest("ended", share.entry_id)
    moment = person.created_at
    # Don't report the file as empty, or a sync app could empty its local copy without making a request.
    file = File("", "", share.name, 1, UNKNOWN_TYPE, "", 1, moment, moment, False, False, stamp)
    entry = None if share.is_folder else file
    return Resource((*names, share.name), entry, permission="write", number=share.entry_number, stamp=stamp)


def _virtual_members(person: Caller, names: Names, shares: Members) -> list[Resource]:
    """List a virtual folder: "shared" has a folder for each owner, and "shared/OWNER" has that owner's shares."""
    if len(names) == 1:
        fingerprint = stamps.fingerprint()
        return [_virtual((*names, owner), theirs, fingerprint) for owner, theirs in shares.by_owner().items()]

    shared_ids = {share.share_name: share.entry_id for share in shares.live}
    listed_ids = {
        name: entry_id for name, entry_id in shared_ids.items() if not shared_files.is_hidden(person, entry_id)
    }

    # Editors create temporary files next to a shared document while saving, and need to see them in the listing.
    documents = shared_files.editable(person, shared_ids.values())
    if documents:
        owner = names[1]
        for file in shared_files.temporary_files(person, owner):
            if file.name_key not in shared_ids and shared_files.is_for_saving(file.name, shared_ids, documents):
                listed_ids[file.name] = file.entry_id

    members = []
    for name, entry_id in listed_ids.items():
        place = Place((*names, name), tree.reach(person, entry_id))
        members.append(resource_at(person, place))
    members += [_ended(person, names, share) for share in shares.ended]
    return members
