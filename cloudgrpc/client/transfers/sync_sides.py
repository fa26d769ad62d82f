"""List the two sides of a sync, a local folder and a remote folder, in a form that can be compared."""

from __future__ import annotations

from bisect import bisect_left
from contextlib import suppress
from itertools import takewhile
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, cast

from cloudgrpc.client.session import TREE_TIMEOUT_S
from cloudgrpc.client.transfers.digest_cache import DigestCache, get_change_token
from cloudgrpc.client.transfers.excludes import NO_EXCLUDES, ExcludePatterns
from cloudgrpc.client.transfers.folder_download import RemoteTree
from cloudgrpc.client.transfers.folder_download import walk as walk_drive
from cloudgrpc.client.transfers.list_cache import ListCache
from cloudgrpc.client.transfers.local_files import checksum_of, local_fault
from cloudgrpc.client.transfers.local_tree import LocalFolder, LocalTree, left_out_words, walk
from cloudgrpc.core.files.paged_lists import MAX_PASSES
from cloudgrpc.core.files.sync import SyncItem, SyncItemKind, path_key
from cloudgrpc.errors import LocalFile, Missing, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.transfers.local_tree import LocalEntry
    from cloudgrpc.core.files.sync import Key
    from cloudgrpc.errors import CloudError

# The root for relative remote paths. It's a POSIX path because Windows paths would ignore case and split names at
# backslashes.
RELATIVE_ROOT = cast("Path", PurePosixPath())


class LocalSide:
    """The local side of a sync. The folder may not exist yet."""

    def __init__(self, path: Path, excludes: ExcludePatterns = NO_EXCLUDES, *, with_links: bool = False) -> None:
        """List the folder recursively. With `with_links`, symlinks that point inside it count as files.

        Raises: UsageWrong if `path` exists but isn't a folder.
        """
        self.path = path
        self.folders: dict[Key, LocalFolder] = {}
        self.files: dict[Key, LocalEntry] = {}
        self.digests = DigestCache(path)
        # Items omitted from `items` because another item has the same key.
        self.duplicate_names: list[SyncItem] = []
        self._with_links = with_links
        self._tree = LocalTree()
        if path.is_dir():
            # This fills `_tree`. The remote name and path are left empty, because an upload sets them later.
            walk(LocalFolder(path, name="", parent=None, drive_path=""), self._tree, excludes, with_links=with_links)
        elif path.exists() or path.is_symlink():
            raise UsageWrong(reason=f"{path} isn't a folder; sync requires two folders")
        # Each folder comes before its contents. Empty if the folder doesn't exist.
        self.items = list(self._scan_items())
        self._items_by_key = sorted(self.items, key=lambda item: item.key)

    @property
    def failures(self) -> list[CloudError]:
        """Errors for the paths that couldn't be read."""
        return self._tree.failures

    def display_path(self, item: SyncItem) -> str:
        return str(self.path.joinpath(*item.names))

    def describe_skipped(self, item: SyncItem) -> str:
        """Return a message explaining why an item is skipped."""
        path = self.path.joinpath(*item.names)
        if reason := self._tree.misnamed.get(path):
            return f"{path} was skipped: its name {reason}"
        return left_out_words(path, with_links=self._with_links)

    def get_cached_checksum(self, key: Key) -> str:
        """Return a file's cached checksum if the file hasn't changed since an earlier sync, otherwise ""."""
        return self.digests.get(self.files[key].stamp)

    def read_checksum(self, key: Key, on_read: Callable[[int], None]) -> str:
        """Read a file and return its checksum, or "" on failure. The transfer will report the error later."""
        try:
            checksum = checksum_of(self.files[key].path, on_read)
        except LocalFile:
            return ""
        self.cache_checksum(self.files[key], checksum)
        return checksum

    def cache_checksum(self, file: LocalEntry, checksum: str) -> None:
        """Cache a file's checksum for the next sync, unless the file has changed since it was listed."""
        with suppress(OSError):
            if get_change_token(file.path, file.path.lstat()) == file.stamp:
                self.digests.put(file.stamp, checksum)

    def path_of(self, names: tuple[str, ...]) -> Path:
        """Return an item's local path, whether or not it exists. Existing names keep their local spelling."""
        if not names:
            return self.path
        key = path_key(names)
        listed_entry = self.files.get(key) or self.folders.get(key)
        return listed_entry.path if listed_entry else self.path_of(names[:-1]) / names[-1]

    def delete(self, item: SyncItem) -> None:
        """Delete an item and everything in it.

        Raises: LocalFile, including when a file has changed since it was listed.
        """
        # In key order, a folder is directly followed by its contents. Deleting in reverse empties each folder first.
        first = bisect_left(self._items_by_key, item.key, key=lambda item: item.key)
        subtree = takewhile(lambda each: each.key[: len(item.key)] == item.key, self._items_by_key[first:])
        for entry in reversed(list(subtree)):
            self._delete_one(entry)

    def _delete_one(self, item: SyncItem) -> None:
        """Delete an empty folder, or a file that hasn't changed since it was listed. Raises: LocalFile."""
        path = self.path.joinpath(*item.names)
        try:
            if item.kind is SyncItemKind.FOLDER:
                path.rmdir()
                return
            stat = path.lstat()
            listed_entry = self.files[item.key]
            if (stat.st_size, stat.st_mtime_ns) != (listed_entry.size, listed_entry.modified_ns):
                raise LocalFile(path=path, reason="changed during the sync, so it wasn't deleted")
            path.unlink()
        except OSError as error:
            raise local_fault(error, path) from error

    def _scan_items(self) -> Iterator[SyncItem]:
        """Yield the local tree as comparable items, populating `folders`, `files` and `duplicate_names` along the way.

        Anything that can't be transferred gets the kind OTHER or EXCLUDED, so that the sync leaves its path alone.
        `duplicate_names` collects names whose key is taken by a name that differs only in Unicode normalisation.
        """
        for folder in self._tree.folders:
            item = SyncItem(self._split_relative_path(folder.path), SyncItemKind.FOLDER)
            self.folders[item.key] = folder
            yield item
        for file in self._tree.files:
            item = SyncItem(self._split_relative_path(file.path), SyncItemKind.FILE, file.size, file.attributes)
            self.files[item.key] = file
            yield item
        # Special files, unfinished downloads and symlinks that can't be transferred.
        for path in self._tree.left_out:
            yield SyncItem(self._split_relative_path(path), SyncItemKind.OTHER)
        for paths, kind in ((self._tree.misnamed, SyncItemKind.OTHER), (self._tree.excluded, SyncItemKind.EXCLUDED)):
            for item in (SyncItem(self._split_relative_path(path), kind) for path in paths):
                is_key_free = item.key not in self.files and item.key not in self.folders
                if is_key_free:
                    yield item
                elif kind is SyncItemKind.OTHER:
                    self.duplicate_names.append(item)

    def _split_relative_path(self, path: Path) -> tuple[str, ...]:
        return path.relative_to(self.path).parts


class DriveSide:
    """The remote side of a sync: a folder in the user's drive or in a share. It may not exist yet."""

    def __init__(
        self, places: Places, remote_path: str, excludes: ExcludePatterns = NO_EXCLUDES, *, is_target: bool
    ) -> None:
        """Recursively list the folder that `remote_path` refers to.

        With `is_target`, the folder may be missing as long as its parent exists.

        Raises: UsageWrong if it isn't a folder; Missing.
        """
        # The remote folder to create this one in, or None if this one already exists.
        self.parent: RemotePlace | None = None
        # The server's record of each file and folder in `items`.
        self.places: dict[Key, RemotePlace] = {}
        # Whether any deletion was permanent, as happens with a backup key.
        self.has_purged = False
        # Whether the folder kept changing while it was being listed, in which case moved entries may be missing from
        # `items`.
        self.is_busy = False
        self._is_target = is_target
        self._session = places.session
        self._tree = RemoteTree()
        try:
            top = places.folder(remote_path)
        except Missing:
            # Only the target of a sync can be created, and never if it's a share.
            if not is_target or places.address(remote_path).parent.is_shared_list:
                raise
            self.parent, self.name = places.new(remote_path)
            self.path = f"{self.parent.path.rstrip('/')}/{self.name}"
        else:
            self.path = top.path
            self.name = top.name
            self._list_until_stable(places, top, excludes)
        # All entries, keyed by their path relative to the folder.
        self.listed = self._tree.index().listed
        # Each folder comes before its contents. Empty if the folder doesn't exist.
        self.items = list(self._scan_items())

    @property
    def failures(self) -> list[CloudError]:
        """Errors for the entries that couldn't be listed."""
        return self._tree.failures

    def display_path(self, item: SyncItem) -> str:
        return "/".join([self.path.rstrip("/"), *item.names])

    def describe_skipped(self, item: SyncItem) -> str:
        """Return a message explaining why an item is skipped."""
        return f"{self.display_path(item)} {self._tree.link_fault(self.listed[RELATIVE_ROOT.joinpath(*item.names)])}"

    def delete(self, item: SyncItem) -> None:
        """Move an item and everything in it to the trash. A file must still be at the listed version.

        Raises: VersionMoved, any other error from the gateway.
        """
        place = self.places[item.key]
        request = pb.DeleteFileRequest(
            session_token=self._session.token,
            file_id=place.entry_id,
            # None skips the version check, for a folder or a file that was listed without a version.
            expected_version=(place.file.version or None) if place.file else None,
        )
        # The item may already be gone, for example if the response to an earlier attempt was lost.
        with suppress(Missing):
            method = self._session.gateway.files.DeleteFile
            if self._session.call(method, request, TREE_TIMEOUT_S, is_repeatable=True).permanent:
                self.has_purged = True

    def _list_until_stable(self, places: Places, top: RemotePlace, excludes: ExcludePatterns) -> None:
        """List the remote folder. A source that changes meanwhile is listed up to MAX_PASSES times.

        Otherwise we'd miss an entry that moved into an already listed folder, and the sync would delete its local copy.
        If the folder keeps changing, `is_busy` stays set, which prevents deletions.
        """
        listing_cache = ListCache(places, top)
        for _ in range(MAX_PASSES):
            self._tree = RemoteTree()
            # `is_local=False` keeps names that the local disk can't store. The sync plan handles those later.
            walk_drive(places, top, RELATIVE_ROOT, self._tree, excludes, lists=listing_cache, is_local=False)
            self.is_busy = not self._is_target and listing_cache.is_outdated()
            if not self.is_busy:
                break
        listing_cache.save()

    def _scan_items(self) -> Iterator[SyncItem]:
        """Yield the remote tree as comparable items, populating `places` along the way.

        If this side is the source, symlinks that are unsafe to create locally get the kind OTHER so that they aren't
        downloaded.
        """
        for folder in self._tree.folders:
            yield self._record_remote_place(
                SyncItem(folder.path.parts, SyncItemKind.FOLDER, attributes=folder.attributes), folder.place
            )
        for entry in self._tree.files:
            file = entry.place.file or pb.FileEntry()
            is_unsafe_link = not self._is_target and self._tree.link_fault(entry)
            kind = SyncItemKind.OTHER if is_unsafe_link else SyncItemKind.FILE
            item = SyncItem(entry.path.parts, kind, file.file_size, entry.attributes, file.checksum)
            yield self._record_remote_place(item, entry.place)
        for entry in self._tree.excluded:
            yield SyncItem(entry.path.parts, SyncItemKind.EXCLUDED)

    def _record_remote_place(self, item: SyncItem, place: RemotePlace) -> SyncItem:
        self.places[item.key] = place
        return item
