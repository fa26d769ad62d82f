"""Find the target of an upload: a name in a folder, or a file that gets a new version."""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.core.accounts.item_limits import NEW_FILE, NEW_VERSION, ItemCounts
from cloudgrpc.core.files.folder_history import FolderHistoryChange
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import Missing, NameTaken, VersionMoved
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import tree, versions
from cloudgrpc.gateway.meta.files.changes import join_path
from cloudgrpc.gateway.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.files.folder_history import EntryPath
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, DriveLimits, Principal


class TargetedUpload(Protocol):
    """The fields that determine an upload's destination."""

    @property
    def principal(self) -> Principal: ...
    @property
    def parent_id(self) -> str: ...
    @property
    def name(self) -> str: ...
    @property
    def link_id(self) -> str: ...
    @property
    def stored_request_id(self) -> str: ...


@dataclass(frozen=True)
class _Child:
    name: str
    name_key: str
    entry_id: str
    kind: str


@dataclass(frozen=True)
class UploadTarget:
    """The file that an upload creates or replaces."""

    # None if the client specified the file itself instead of its folder.
    folder: AccessibleEntry | None
    # The ID of the existing file that gets a new version, or None when creating a file.
    existing_id: str | None
    name: str
    owner_id: str
    # The file's path in its owner's drive.
    owner_path: str
    # The same path as the uploader sees it. See `AccessibleEntry.seen_path`.
    seen_path: str
    # The chain of folders down to the file's parent.
    parent_path: EntryPath
    # Whether the existing file's name has its accents encoded differently from `name`.
    is_spelt_differently: bool = False

    @property
    def folder_id(self) -> str:
        return self.folder.entry_id if self.folder else ""

    @property
    def items(self) -> ItemCounts:
        """The items that committing the upload adds to the drive."""
        return NEW_VERSION if self.existing_id else NEW_FILE

    def change(self, file_id: str, version: int) -> FolderHistoryChange:
        """Return the folder history entry for committing this version."""
        return FolderHistoryChange("changed" if version > 1 else "added", (*self.parent_path, (file_id, self.name)))

    def check_version(self, expected: int | None) -> None:
        """Check that the file's latest version number is `expected`.

        0 means that the file must not exist, and None allows any version.

        Raises: VersionMoved.
        """
        version = versions.get_newest_number(self.existing_id) if expected is not None and self.existing_id else 0
        if expected is not None and version != expected:
            raise VersionMoved(name=self.name, version=version, expected=expected)

    def check_path_limits(self, limits: DriveLimits) -> None:
        """Check that a new file wouldn't be nested too deeply or have too long a path.

        Raises: TooDeep, PathTooLong.
        """
        if self.folder is not None and self.existing_id is None:
            tree.check_path_limits(self.folder, self.name, limits)

    def freed_bytes(self, principal: Principal, keep: int) -> int:
        """Return the number of bytes that pruning would free if this user added a new version."""
        return (
            versions.get_bytes_freed_by_next(self.owner_id, self.existing_id, principal, keep)
            if self.existing_id
            else 0
        )


class UploadTargetResolver:
    """Finds upload targets and caches its lookups. The drive locks keep the cache valid."""

    def __init__(self) -> None:
        self._reached: dict[tuple[str, str, str, str], AccessibleEntry] = {}
        # Keyed by (folder ID, name key).
        self._children: dict[tuple[str, str], _Child | None] = {}

    def resolve_parent(self, principal: Principal, parent_id: str) -> AccessibleEntry:
        """Return the folder to upload into, or the file to replace. Raises: Missing."""
        key = principal.account_id, principal.root_id, tree.get_key_id(principal), parent_id
        if key not in self._reached:
            self._reached[key] = tree.resolve_entry(principal, parent_id, "Folder")
        return self._reached[key]

    def find(self, principal: Principal, parent_id: str, name: str) -> UploadTarget:
        """Find the file that an upload creates or replaces. Raises: Missing, ReadOnlyShare, NameTaken (by a folder).

        If `parent_id` is a file, that file gets the new version, and `name` is ignored.
        """
        accessible = self.resolve_parent(principal, parent_id).check_writable()
        if not accessible.is_folder:
            owner_path = accessible.owner_path
            seen_path = accessible.seen_path
            above = accessible.path_entries[:-1]
            return UploadTarget(
                None, accessible.entry_id, accessible.name, accessible.owner_id, owner_path, seen_path, above
            )
        destination = accessible.entry_id, name_key(name)
        if destination not in self._children:
            self.prefetch([destination])
        existing = self._children[destination]
        if existing is not None and existing.kind == "folder":
            raise NameTaken(name=name)
        owner_path = join_path(accessible.owner_path, name)
        seen_path = join_path(accessible.seen_path, name)
        existing_id = existing.entry_id if existing else None
        return UploadTarget(
            accessible,
            existing_id,
            name,
            accessible.owner_id,
            owner_path,
            seen_path,
            accessible.path_entries,
            is_spelt_differently=existing is not None and existing.name != name,
        )

    def get_destination(self, upload: TargetedUpload) -> tuple[str, str] | None:
        """Return the folder ID and name key of an upload's file, or None if the sender can't access it."""
        with suppress(Missing):
            accessible = self.resolve_parent(upload.principal, upload.parent_id)
            if accessible.is_folder:
                return accessible.entry_id, name_key(upload.name)
            return accessible.parent_id or "", name_key(accessible.name)
        return None

    def prefetch(self, places: Sequence[tuple[str, str]]) -> None:
        """Prefetch these (folder ID, name key) pairs, using one query per folder."""
        by_folder = defaultdict[str, list[str]](list)
        for folder_id, key in places:
            by_folder[folder_id].append(key)
            self._children[folder_id, key] = None
        for folder_id, keys in by_folder.items():
            for child in _list_children(keys, folder_id):
                self._children[folder_id, child.name_key] = child


def find_target(principal: Principal, parent_id: str, name: str) -> UploadTarget:
    return UploadTargetResolver().find(principal, parent_id, name)


def split_into_groups(uploads: Sequence[TargetedUpload]) -> Iterator[tuple[slice, UploadTargetResolver]]:
    """Split uploads, in order, into groups that can be checked first and then written together.

    The uploads in a group are independent of each other except for the quota: no two have the same file or
    `request_id`. An upload through a link gets a group to itself, because the link chooses the file's name and counts
    its files.
    """
    start = 0
    while start < len(uploads):
        targets = UploadTargetResolver()
        end = start
        destinations = set[tuple[str, str]]()
        request_ids = set[str]()
        for upload in uploads[start:]:
            destination = targets.get_destination(upload)
            if end > start and (upload.link_id or uploads[start].link_id):
                break
            if destination in destinations or upload.stored_request_id in request_ids:
                break
            if destination:
                destinations.add(destination)
            if upload.stored_request_id:
                request_ids.add(upload.stored_request_id)
            end += 1
        targets.prefetch(list(destinations))
        yield slice(start, end), targets
        start = end


# The condition on trashed_at makes SQLite use the index of live names.
@prepared.rows(_Child)
def _list_children(ids: Sequence[str], folder_id: str) -> ModelSelect[Entry]:
    query = Entry.select(Entry.name, Entry.name_key, Entry.entry_id, Entry.kind)
    return query.where(Entry.parent == folder_id, Entry.name_key.in_(ids), Entry.trashed_at.is_null())
