"""Read the data for PROPFIND and GET responses, and for the checks made before an upload starts."""

from __future__ import annotations

import pickle
import zlib
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts import backup_allowance
from cloudgrpc.core.accounts.teams import is_short_name
from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.transfers.write_rules import FILE_RULES
from cloudgrpc.errors import Missing, NameTaken
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.files import (
    change_tokens,
    checksums,
    chunk_lists,
    files,
    folder_lists,
    storage_use,
    trash_and_versions,
    tree,
    versions,
)
from cloudgrpc.gateway.meta.files.descriptions import File, Folder
from cloudgrpc.gateway.meta.transfers.path_writes import PathWrite
from cloudgrpc.gateway.meta.webdav import locks, path_lookup, properties, shared_files
from cloudgrpc.gateway.meta.webdav.checks import check_conditions, check_name_encoding, check_unlocked
from cloudgrpc.gateway.meta.webdav.path_lookup import ResolvedDavPath, VirtualFolderShares, locate

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.core.webdav.locks import PathLock
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.gateway.meta.files.storage_use import StorageUsage
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry
    from cloudgrpc.gateway.meta.sharing.share_tombstones import ShareTombstone
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest

ENTRIES_PER_PAGE = 1000


@dataclass(frozen=True)
class ShownLock:
    lock: PathLock
    # The locked path or, if the user can't see it, the highest folder below it that they can see.
    root: Names


@dataclass(slots=True)
class DavResource:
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
    # This field and the next three are set only on request.
    is_favourite: bool = False
    has_link: bool = False
    team_name: str = ""
    can_link_for_team: bool = False
    # Same values as in `AccessibleEntry`, or "" for a virtual folder.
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
    is_tombstone: bool = False

    @property
    def team(self) -> str:
        """The short name of the team that shares this with the user, or "" if no team does."""
        is_shared = self.permission != "own" and len(self.names) > 1
        return self.names[1] if is_shared and is_short_name(self.names[1]) else ""


@dataclass(frozen=True)
class DavListing:
    """A snapshot of a folder's contents. Pages after the first are compressed, as clients may read slowly."""

    first: list[DavResource]
    packed: Sequence[bytes] = ()

    def pages(self) -> Iterator[list[DavResource]]:
        yield self.first
        for page in self.packed:
            yield pickle.loads(zlib.decompress(page))  # noqa: S301 - it never left this process


def find(request: DavRequest, *, with_usage: bool, with_checksums: bool = False) -> tuple[ResolvedDavPath, DavResource]:
    """Return the resource at the request's path, with checksums only if they're already known.

    Raises: Missing, ConditionFailed.
    """
    resolved = _locate_existing(request)
    resource = get_resource(request.caller, resolved, is_by_app=request.is_by_app)
    if with_usage and resolved.entry and resolved.entry.is_folder and resolved.entry.is_own:
        resource = replace(resource, usage=storage_use.get_summary(resolved.drive_id))
    if with_checksums and isinstance(resource.entry, File):
        version_id = resource.entry.version_id
        resource.checksums = checksums.get_complete([version_id]).get(version_id, "")
    return resolved, resource


def list_members(
    request: DavRequest, resolved: ResolvedDavPath, usage: StorageUsage | None, *, with_digests: bool
) -> DavListing:
    """List a folder from a single snapshot, because sync apps delete anything missing from a listing.

    `resolved` is the folder as resolved by an earlier transaction. `usage` is the quota to report for each subfolder.
    All pages are read up front, and all but the first are kept compressed until the client reads them.

    Raises: Missing, including when a different folder is now at that path.
    """
    current = locate(request.caller, resolved.names, is_by_app=request.is_by_app)
    if not current.exists or _entry_id(current) != _entry_id(resolved):
        raise Missing(what=resolved.path)
    if current.members:
        return DavListing(_list_virtual_folder(request.caller, current.names, current.members))
    pages = _iter_pages(request, current, current.require_existing(), usage, with_digests=with_digests)
    return DavListing(next(pages), [zlib.compress(pickle.dumps(page), 1) for page in pages])


def read_content(request: DavRequest) -> tuple[File, list[VersionChunk]] | None:
    """Return a file with its first chunk, or None for a folder. Raises: Missing, ConditionFailed."""
    entry = _locate_existing(request).entry
    if entry is None or entry.is_folder:
        return None
    file = files.get_readable(entry, request.caller)
    return file, chunk_lists.list_chunks(file.version_id, -1, 1, file.seal)


def find_upload_target(request: DavRequest) -> PathWrite | None:
    """Return the target of a PUT, or None if `write_operations.prepare_upload_target` must run first.

    Raises: see `check_upload_target`.
    """
    resolved = locate(request.caller, request.names, is_by_app=request.is_by_app)
    needs_preparation = (
        resolved.needs_temp_folder
        or resolved.is_reserved_name
        or (request.makes_parents and resolved.is_parent_missing)
    )
    return None if needs_preparation else check_upload_target(request, resolved)


def check_upload_target(request: DavRequest, resolved: ResolvedDavPath) -> PathWrite:
    """Return the target of a PUT.

    If the conditions expect specific content (`pins_content`), the result includes the file's current version number,
    or 0 if there is no file. The commit then fails if someone else writes to the file during the upload.

    Raises: NameTaken if the path is a folder, ConditionFailed, PathLocked, and anything
    `ResolvedDavPath.require_writable` raises.
    """
    parent = resolved.require_writable()
    if resolved.entry and resolved.entry.is_folder:
        raise NameTaken(name=resolved.path)
    check_conditions(request, resolved)
    if not request.conditions.pins_content:
        check_name_encoding(request, resolved)
    check_unlocked(request, resolved)
    expected = None
    if request.conditions.pins_content:
        expected = versions.get_newest_number(resolved.entry.entry_id) if resolved.entry else 0
    return PathWrite(
        request.caller,
        parent.entry_id,
        resolved.name,
        resolved.drive_id,
        is_new=not resolved.exists,
        rules=FILE_RULES,
        expected_version=expected,
        defer_md5=request.is_by_app,
        # Android keeps retrying when the drive is full, and sends one file at a time anyway.
        needs_early_rejection=request.is_by_android,
    )


def get_upload_limit(caller: Caller, target: PathWrite, keep: int) -> int:
    """Return the maximum upload size in bytes, given that each file keeps `keep` versions.

    Anyone can use the free quota, plus the space freed by versions that the upload displaces. The owner can also use
    whatever the drive would delete to free up space: this file's previous versions or, with `auto_free`, all trash and
    previous versions. A backup key can always try a small file, which may fit in its allowance.
    """
    usage = storage_use.get_summary(target.drive_id)
    freed = 0 if target.is_new else versions.get_bytes_freed_by_next(target.drive_id, target.parent_id, caller, keep)
    may_auto_free = usage.auto_free and quota.get_balance(target.drive_id).may_auto_free
    file_id = None if target.is_new else target.parent_id
    replaceable = trash_and_versions.find_replaceable(file_id, is_replaced=False, may_auto_free=may_auto_free)
    kept_bytes = usage.kept_bytes - (replaceable.newest_bytes if may_auto_free else replaceable.total_bytes)
    by_freeing = usage.allocated_bytes - kept_bytes if caller.account_id == target.drive_id else 0
    by_allowance = backup_allowance.MAX_FILE_BYTES if tree.is_history_disabled(caller, target.drive_id) else 0
    return max(by_allowance, by_freeing, max(0, usage.allocated_bytes - usage.used_bytes) + freed)


def to_visible_lock(lock: PathLock, resolved: ResolvedDavPath) -> ShownLock:
    """Return a lock that covers the path, with the lock root as the user sees it."""
    levels_up = resolved.lock_path.count("/") - lock.path.count("/")
    # In another user's drive, the highest visible path is shared/OWNER/NAME, which has three segments.
    top = 3 if resolved.entry and not resolved.entry.is_own else 0
    return ShownLock(lock, resolved.names[: max(top, len(resolved.names) - levels_up)])


def _locate_existing(request: DavRequest) -> ResolvedDavPath:
    resolved = locate(request.caller, request.names, is_by_app=request.is_by_app)
    if not resolved.exists:
        raise Missing(what=resolved.path)
    check_conditions(request, resolved)
    return resolved


def _entry_id(resolved: ResolvedDavPath) -> str:
    return resolved.entry.entry_id if resolved.entry else ""


def _iter_pages(
    request: DavRequest,
    resolved: ResolvedDavPath,
    folder: AccessibleEntry,
    usage: StorageUsage | None,
    *,
    with_digests: bool,
) -> Iterator[list[DavResource]]:
    """Yield a real folder's entries in pages, each entry with its locks, dead properties and permission.

    The root folder's first page also includes the virtual shares folder, and the user's own entry with that name
    appears under its alias. In a read-only share, an entry that is itself shared for editing is reported as writable.
    """
    caller = request.caller
    nearby = locks.find_nearby(resolved)
    path = resolved.lock_path
    inherited = [to_visible_lock(lock, resolved) for lock in nearby if lock.terms.is_deep and lock.covers(path)]
    by_path: dict[str, list[PathLock]] = {}
    for lock in nearby:
        by_path.setdefault(lock.path, []).append(lock)
    virtual = "" if resolved.names else path_lookup.get_shares_folder_name(caller)
    writable = change_tokens.list_received_shares(caller) if folder.permission == "read" else []
    writable_ids = {share.entry_id for share in writable if share.permission == "write"}

    def build_member(entry_id: str, entry: File | Folder, its_usage: StorageUsage | None) -> DavResource:
        names = (*resolved.names, path_lookup.get_own_alias(caller, virtual) if entry.name == virtual else entry.name)
        own = [ShownLock(lock, names) for lock in by_path.get(f"{path}{name_key(entry.name)}/", ())] if nearby else []
        resource = DavResource(names, entry, dead.get(entry_id, {}), inherited + own, its_usage)
        return _set_sync_fields(resource, entry, "write" if entry_id in writable_ids else folder.permission)

    after = None
    while True:
        page = folder_lists.list_page(
            caller, folder.entry_id, with_trash=False, after=after, limit=ENTRIES_PER_PAGE, with_digests=with_digests
        )
        dead = properties.load_many(
            [*(item.folder_id for item in page.folders), *(item.file_id for item in page.files)]
        )
        resources = [build_member(item.folder_id, item, usage) for item in page.folders]
        resources += [build_member(item.file_id, item, None) for item in page.files]
        if virtual and after is None:
            shares = path_lookup.list_shares(caller, is_by_app=request.is_by_app)
            if shares:
                resources.append(_make_virtual_folder((virtual,), shares, change_tokens.get_fingerprint()))
        yield resources
        if (after := page.last) is None:
            return


def _set_sync_fields(resource: DavResource, entry: File | Folder, permission: str) -> DavResource:
    """Set a resource's permission, number, size and change token. The token also depends on the permission."""
    resource.permission = permission
    resource.number = entry.entry_number
    resource.size_bytes = entry.size_bytes
    if isinstance(entry, Folder):
        resource.stamp = change_tokens.hash_state(entry.stamp, permission)
    return resource


def get_resource(caller: Caller, resolved: ResolvedDavPath, *, is_by_app: bool = False) -> DavResource:
    """Return the resource at an existing path.

    The root folder's change token also covers the shares, so that sync apps notice changes in them. With `is_by_app`,
    that includes ended shares.
    """
    if resolved.entry is None:
        return _make_virtual_folder(
            resolved.names, resolved.members or VirtualFolderShares([], []), change_tokens.get_fingerprint()
        )
    covering = [
        to_visible_lock(lock, resolved)
        for lock in locks.find_nearby(resolved, below=False)
        if lock.covers(resolved.lock_path)
    ]
    entry = files.describe(resolved.entry, caller)
    resource = DavResource(resolved.names, entry, properties.load(resolved.entry.entry_id), covering)
    _set_sync_fields(resource, entry, resolved.entry.permission)
    if not resolved.names:
        virtual = path_lookup.get_shares_folder_name(caller)
        resource.stamp = change_tokens.hash_state(
            resource.stamp, virtual, path_lookup.list_shares(caller, is_by_app=is_by_app) if virtual else []
        )
        resource.fingerprint = change_tokens.get_fingerprint()
    return resource


def _make_virtual_folder(names: Names, shares: VirtualFolderShares, fingerprint: str) -> DavResource:
    """Return the virtual folder that contains all shares, or one owner's shares."""
    return DavResource(
        names,
        number=(shares.live or shares.ended)[0].owner_number if len(names) > 1 else change_tokens.SHARED_FOLDER_NUMBER,
        size_bytes=sum(share.size_bytes for share in shares.live),
        stamp=change_tokens.hash_state(fingerprint, len(names), shares),
    )


def _make_ended_share(caller: Caller, names: Names, share: ShareTombstone) -> DavResource:
    """Return the resource for an ended share.

    It has a new change token, so a sync app requests the share. That request is rejected, which makes the app leave its
    local copy alone.
    """
    stamp = change_tokens.hash_state("ended", share.entry_id)
    timestamp = caller.created_at
    # Don't report the file as empty, or a sync app could empty its local copy without making a request.
    file = File("", "", share.name, 1, UNKNOWN_TYPE, "", 1, timestamp, timestamp, False, False, stamp)
    entry = None if share.is_folder else file
    return DavResource(
        (*names, share.name), entry, permission="write", number=share.entry_number, stamp=stamp, is_tombstone=True
    )


def _list_virtual_folder(caller: Caller, names: Names, shares: VirtualFolderShares) -> list[DavResource]:
    """List a virtual folder: "shared" has a folder for each owner, and "shared/OWNER" has that owner's shares."""
    if len(names) == 1:
        fingerprint = change_tokens.get_fingerprint()
        return [
            _make_virtual_folder((*names, owner), owner_shares, fingerprint)
            for owner, owner_shares in shares.group_by_owner().items()
        ]

    shared_ids = {share.share_name: share.entry_id for share in shares.live}
    listed_ids = {
        name: entry_id for name, entry_id in shared_ids.items() if not shared_files.is_hidden(caller, entry_id)
    }

    # Editors create temporary files next to a shared document while saving, and need to see them in the listing.
    documents = shared_files.filter_editable(caller, shared_ids.values())
    if documents:
        owner = names[1]
        for file in shared_files.list_temp_files(caller, owner):
            if file.name_key not in shared_ids and shared_files.is_editor_temp_name(file.name, shared_ids, documents):
                listed_ids[file.name] = file.entry_id

    members = []
    for name, entry_id in listed_ids.items():
        resolved = ResolvedDavPath((*names, name), tree.resolve_entry(caller, entry_id))
        members.append(get_resource(caller, resolved))
    members += [_make_ended_share(caller, names, share) for share in shares.ended]
    return members
