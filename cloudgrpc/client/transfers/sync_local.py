"""List the local folder of a sync, and change it during a download."""

from __future__ import annotations

import errno
import os
import stat
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import restore
from cloudgrpc.client.transfers.digest_cache import DigestCache, get_change_token
from cloudgrpc.client.transfers.disk_names import fold_name
from cloudgrpc.client.transfers.excludes import NO_EXCLUDES, ExcludePatterns
from cloudgrpc.client.transfers.folder_download import find_real_ignore_file, is_ignore_file
from cloudgrpc.client.transfers.local_files import checksum_of, local_fault
from cloudgrpc.client.transfers.local_tree import LocalFolder, LocalTree, left_out_words, walk
from cloudgrpc.client.transfers.sync_backups import NO_BACKUPS, LocalBackups
from cloudgrpc.client.transfers.sync_sides import SyncSide, raise_error, rekey
from cloudgrpc.common.system import disk_features, files
from cloudgrpc.common.system.files import exists
from cloudgrpc.core.files.sync import SyncItem, SyncItemKind, path_key
from cloudgrpc.errors import LocalFile, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from pathlib import Path

    from cloudgrpc.client.transfers.local_tree import LocalEntry
    from cloudgrpc.core.files.attributes import FileAttributes
    from cloudgrpc.core.files.sync import Key, Names
    from cloudgrpc.errors import CloudError


class LocalSide(SyncSide):
    """The local side of a sync. The folder may not exist yet."""

    def __init__(
        self,
        path: Path,
        excludes: ExcludePatterns = NO_EXCLUDES,
        *,
        backups: LocalBackups | None = None,
    ) -> None:
        """List the folder recursively. Symlinks that point inside it count as files.

        Raises: UsageWrong if `path` exists but isn't a folder.
        """
        super().__init__()
        self.path = path
        self.folders: dict[Key, LocalFolder] = {}
        self.files: dict[Key, LocalEntry] = {}
        self.digests = DigestCache(path)
        self.backups = backups or LocalBackups(path, NO_BACKUPS)
        # Items omitted from `items` because another item has the same key.
        self.duplicate_names: list[SyncItem] = []
        self._tree = LocalTree()
        if path.is_dir():
            # This fills `_tree`. The remote name and path are left empty, because an upload sets them later.
            walk(LocalFolder(path, name="", parent=None, drive_path=""), self._tree, excludes, with_links=True)
        elif exists(path) or path.is_symlink():
            raise UsageWrong(reason=f"{path} isn't a folder; sync requires two folders")
        self.items = list(self._scan_items())

    @property
    def failures(self) -> list[CloudError]:
        """Errors for the paths that couldn't be read."""
        return self._tree.failures

    @cached_property
    def can_store_links(self) -> bool:
        return disk_features.get_folder_features(self.path).has_links

    def close(self) -> None:
        """Save the checksums, even after a failure, so that the next sync needn't read the same files again."""
        self.backups.close()
        self.digests.save()

    def display_path(self, item: SyncItem) -> str:
        return str(self.path.joinpath(*item.names))

    def describe_skipped(self, item: SyncItem) -> str:
        """Return a message explaining why an item is skipped."""
        path = self.path.joinpath(*item.names)
        if reason := self._tree.misnamed.get(path):
            return f"{path} was skipped: its name {reason}"
        return left_out_words(path, with_links=True)

    def is_misnamed_content(self, item: SyncItem) -> bool:
        """Return whether an item is a regular file or a folder that is only skipped because of its name."""
        path = self.path.joinpath(*item.names)
        with suppress(OSError):
            return path in self._tree.misnamed and stat.S_IFMT(path.lstat().st_mode) in {stat.S_IFREG, stat.S_IFDIR}
        return False

    def is_ignore_file(self, key: Key) -> bool:
        """Return whether an item is an ignore file, or the file that the folder's ignore file links to."""
        return is_ignore_file(key[-1]) or (key in self.files and self.files[key].path == self._real_ignore_file)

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

    def respell(self, names: Mapping[Key, Names]) -> None:
        super().respell(names)
        self.files = rekey(self.files, names)
        self.folders = rekey(self.folders, names)

    def path_of(self, names: Names) -> Path:
        """Return where an item belongs, whether or not it exists. Existing names keep their local spelling."""
        if not names:
            return self.path
        key = path_key(names)
        is_listed = key in self.files or key in self.folders
        if is_listed and not self._new_names:
            return self._locate(key)
        name = self._get_current_name(key) if is_listed and key not in self._set_aside else names[-1]
        return self.path_of(names[:-1]) / name

    def rename(self, item: SyncItem) -> None:
        # Some drivers ignore or reject a rename that only changes case, so this takes two steps.
        self.set_aside(item)
        super().rename(item)
        del self._set_aside[item.key]

    def update(self, item: SyncItem) -> bool:
        """Set a file's time and mode, unless it has changed since it was listed. Return whether they were set."""
        with suppress(OSError):
            if self._is_unchanged(item.key, self._locate(item.key).lstat()):
                restore(self._locate(item.key), item.attributes)
                return True
        return False

    def move(self, origin: SyncItem, item: SyncItem, attributes: FileAttributes) -> bool:
        """Move a file that has the content of `item` into its place. Return False if it has to be downloaded."""
        old = self._locate(origin.key)
        new = self.path_of(item.names)
        listed_token = self.files[origin.key].stamp
        try:
            state = old.lstat()
            if not self._is_unchanged(origin.key, state) or listed_token not in {"", get_change_token(old, state)}:
                return False
            # The folder may not have been created, because a symlink has its name.
            if os.path.lexists(new) or any(map(files.is_link, new.parents[: len(item.names) - 1])):
                return False
            old.rename(new)
            restore(new, attributes)
            self.digests.put(get_change_token(new, new.lstat(), is_own_write=True), item.checksum)
        except OSError:
            return False
        return True

    def put_in_place(self, new: str | Path, path: Path) -> None:
        """Rename a finished download to `path`, keeping whatever is there by now. Raises: OSError, LocalFile."""
        if not os.path.lexists(path):
            files.replace(new, path)
            return
        names = self._split_relative_path(path)
        key = path_key(names)
        if self.is_ignore_file(key):
            raise LocalFile(path=path, reason="is your local ignore file, so it wasn't replaced")
        if self.backups.will_keep(key):
            self.backups.replace(new, path, names)
        elif key in self.files and self._is_unchanged(key, path.lstat()):
            files.replace(new, path)
            self.backups.summary.not_kept.append(path)
        else:
            raise LocalFile(path=path, reason="changed during the sync, so it wasn't replaced")

    def delete(self, item: SyncItem, on_error: Callable[[CloudError], None] = raise_error) -> bool:
        """Delete an item and everything that was listed in it, and return whether all of it is gone.

        `on_error` receives a LocalFile error for each file that stays, such as one that has changed since the listing.
        """
        # The folders that can't be deleted because something in them has already been reported.
        blocked: set[Key] = set()
        for entry in reversed(self._list_subtree(item)):
            if entry.key in blocked:
                continue
            try:
                self._delete_one(entry)
            except LocalFile as error:
                blocked.update(entry.key[:end] for end in range(len(entry.key) + 1))
                on_error(error)
        if not blocked:
            self._set_aside.pop(item.key, None)
        return not blocked

    @cached_property
    def _real_ignore_file(self) -> Path:
        return find_real_ignore_file(self.path)

    def _delete_one(self, item: SyncItem) -> None:
        """Delete an empty folder, or a file that hasn't changed since it was listed. Raises: LocalFile."""
        path = self._locate(item.key)
        try:
            # The item may have been moved or deleted since it was listed, including by this sync.
            if not os.path.lexists(path):
                return
            if any(map(files.is_link, path.parents[: len(item.names) - 1])):
                raise LocalFile(path=path, reason="now has a symlink in its path, so it wasn't deleted")
            if item.kind is SyncItemKind.FOLDER:
                path.rmdir()
                self.deleted_folders += 1
                return
            if not self._is_unchanged(item.key, path.lstat()):
                raise LocalFile(path=path, reason="changed during the sync, so it wasn't deleted")
            if refusal := self.backups.find_refusal(item.key, path):
                raise refusal
            if self.backups.will_keep(item.key):
                self.backups.delete(path, item.names)
            else:
                path.unlink()
                self.backups.summary.not_kept.append(self.files[item.key].path)
            self.deleted_files += 1
        except OSError as error:
            if error.errno == errno.ENOTEMPTY:
                raise LocalFile(path=path, reason="has new contents, so it wasn't deleted") from error
            raise local_fault(error, path) from error

    def _rename(self, key: Key, name: str) -> None:
        path = self._locate(key)
        try:
            if _is_taken(path.with_name(name)):
                raise LocalFile(path=path.with_name(name), reason="already exists")
            path.rename(path.with_name(name))
        except OSError as error:
            raise local_fault(error, path) from error
        self._new_names[key] = name

    def _get_current_name(self, key: Key) -> str:
        return self._new_names.get(key) or (self.files.get(key) or self.folders[key]).path.name

    def _locate(self, key: Key) -> Path:
        """Return the path of a listed item after this sync's renames."""
        if not key or not self._new_names:
            return (self.files.get(key) or self.folders[key]).path
        return self._locate(key[:-1]) / self._get_current_name(key)

    def _is_unchanged(self, key: Key, state: os.stat_result) -> bool:
        listed = self.files[key]
        # A file without a change token may be on a disk without stable inode numbers.
        is_same_file = not listed.stamp or state.st_ino == listed.inode
        return is_same_file and (state.st_size, state.st_mtime_ns) == (listed.size, listed.modified_ns)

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

    def _split_relative_path(self, path: Path) -> Names:
        # This is several times faster than `relative_to`.
        return path.parts[len(self.path.parts) :]


def _is_taken(path: Path) -> bool:
    """Return whether something has this name. Raises: OSError.

    After a rename, FUSE briefly goes on finding other spellings of the old name, so the listing has the last word.
    """
    return os.path.lexists(path) and any(
        fold_name(other.name) == fold_name(path.name) for other in path.parent.iterdir()
    )
