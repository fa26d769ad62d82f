"""List the remote folder of a sync, and rename and delete its items during an upload."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, cast

from cloudgrpc.client.session import TREE_TIMEOUT_S
from cloudgrpc.client.transfers.excludes import IGNORE_FILE, NO_EXCLUDES, ExcludePatterns
from cloudgrpc.client.transfers.folder_download import RemoteTree, walk
from cloudgrpc.client.transfers.list_cache import ListCache
from cloudgrpc.client.transfers.sync_sides import SyncSide, raise_error, rekey
from cloudgrpc.core.files.paged_lists import MAX_PASSES
from cloudgrpc.core.files.sync import SyncItem, SyncItemKind, path_key
from cloudgrpc.errors import CloudError, Missing, PreconditionFailed
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.core.files.sync import Key, Names

# The root for relative remote paths. It's a POSIX path because Windows paths would ignore case and split names at
# backslashes.
RELATIVE_ROOT = cast("Path", PurePosixPath())


class DriveSide(SyncSide):
    """The remote side of a sync: a folder in the user's drive or in a share. It may not exist yet."""

    def __init__(
        self,
        places: Places,
        remote_path: str,
        excludes: ExcludePatterns = NO_EXCLUDES,
        *,
        is_target: bool,
        resends_unreadable: bool = False,
    ) -> None:
        """Recursively list the folder that `remote_path` refers to.

        With `is_target`, the folder may be missing as long as its parent exists. `resends_unreadable` also counts
        files on offline nodes in `keys_to_resend`.

        Raises: UsageWrong if it isn't a folder; Missing.
        """
        super().__init__()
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
        self._resends_unreadable = resends_unreadable
        self._lookups = places
        self._session = places.session
        self._tree = RemoteTree()
        self._link_faults: dict[Key, str] = {}
        try:
            top = places.folder(remote_path)
        except Missing:
            # Only the target of a sync can be created, and never if it's a share.
            if not is_target or places.address(remote_path).parent.is_shared_list:
                raise
            self.parent, self.name = places.new(remote_path)
            self.path = f"{self.parent.path.rstrip('/')}/{self.name}"
            self._top = self._resolve(self.parent.entry_id, with_data_fingerprint=True)
        else:
            self.path = top.path
            self.name = top.name
            self._top = self._resolve(top.entry_id, with_data_fingerprint=True)
            self._list_until_stable(places, top, excludes)
        # All entries, keyed by their path relative to the folder.
        self.listed = self._tree.index().listed
        self.items = list(self._scan_items())

    @property
    def failures(self) -> list[CloudError]:
        """Errors for the entries that couldn't be listed."""
        return self._tree.failures

    @property
    def keys_to_resend(self) -> set[Key]:
        """The files that an upload must send even if they haven't changed."""
        return {
            key
            for key, place in self.places.items()
            if place.file and (place.file.is_damaged or (self._resends_unreadable and place.file.is_unreadable))
        }

    @property
    def data_fingerprint(self) -> str:
        """A string that changes when the server is restored."""
        return self._top.data_fingerprint

    def display_path(self, item: SyncItem) -> str:
        return "/".join([self.path.rstrip("/"), *item.names])

    def describe_skipped(self, item: SyncItem) -> str:
        """Return a message explaining why an item is skipped."""
        return f"{self.display_path(item)} {self._link_faults[item.key]}"

    def find_ignore_file(self) -> pb.FileEntry | None:
        """Return the folder's ignore file, even if it's excluded. A symlink stands for the file that it points to."""
        entries = {entry.path: entry for entry in (*self._tree.files, *self._tree.excluded)}
        entry = entries.get(RELATIVE_ROOT / IGNORE_FILE)
        if entry and entry.link_target:
            entry = entries.get(RELATIVE_ROOT / entry.link_target)
        return entry.place.file if entry else None

    def respell(self, names: Mapping[Key, Names]) -> None:
        super().respell(names)
        self.places = rekey(self.places, names)
        self._link_faults = rekey(self._link_faults, names)

    def move(self, key: Key, folder_id: str, name: str) -> None:
        """Move a listed item, provided that it's still where it was. A file must also be at the listed version.

        Raises: Missing, PreconditionFailed, VersionMoved, NameTaken, any other error from the gateway.
        """
        place = self.places[key]
        current = self._find_in_place(key)
        if current is None:
            raise PreconditionFailed.with_message(f"{place.path} was moved during the sync, so it was left unchanged.")
        request = pb.MoveFileRequest(
            session_token=self._session.token,
            file_id=place.entry_id,
            target_folder_id=folder_id,
            new_name=name,
            expected_version=_get_version(place),
            expected_path=current.path,
        )
        try:
            self._session.call(self._session.gateway.files.MoveFile, request, is_repeatable=True)
        except PreconditionFailed:
            # An earlier attempt may have succeeded, and lost its response.
            if _get_id(self._resolve(folder_id, f"/{name}")) != place.entry_id:
                raise

    def delete(self, item: SyncItem, on_error: Callable[[CloudError], None] = raise_error) -> bool:
        """Move an item and everything in it to the trash, and return whether this call did.

        An item that has been moved since it was listed is left where it is. `on_error` receives VersionMoved or
        PreconditionFailed if it has new content, and any other error from the gateway.
        """
        try:
            is_deleted = self._delete_if_unchanged(item)
        except CloudError as error:
            on_error(error)
            return False
        self._set_aside.pop(item.key, None)
        return is_deleted

    def _delete_if_unchanged(self, item: SyncItem) -> bool:
        place = self.places[item.key]
        for _ in range(MAX_PASSES):
            try:
                current = self._find_in_place(item.key)
            except Missing:
                return False
            if current is None:
                self.warnings.append(f"{place.path} was moved during the sync, so it wasn't deleted.")
                return False
            contents = self._list_if_unchanged(item, current.folder.stamp)
            if contents is None:
                break
            # The gateway repeats both checks atomically.
            request = pb.DeleteFileRequest(
                session_token=self._session.token,
                file_id=place.entry_id,
                expected_version=_get_version(place),
                expected_path=current.path,
                expected_stamp=current.folder.stamp,
            )
            try:
                # The item may already be gone if the response to an earlier attempt was lost.
                with suppress(Missing):
                    method = self._session.gateway.files.DeleteFile
                    self.has_purged |= self._session.call(method, request, TREE_TIMEOUT_S, is_repeatable=True).permanent
            except PreconditionFailed:
                continue
            self.deleted_files += sum(not deleted.is_folder for deleted in contents)
            self.deleted_folders += sum(deleted.is_folder for deleted in contents)
            return True
        raise PreconditionFailed.with_message(f"{place.path} changed during the sync, so it wasn't deleted.")

    def _list_if_unchanged(self, item: SyncItem, change_token: str) -> list[RemotePlace] | None:
        """Return an item and what is in it now, or None if any of that is new or has changed since it was listed.

        A folder's change token also changes when this sync moves files out of it, so the folder is then listed again.
        """
        place = self.places[item.key]
        listed = [self.places[inner.key] for inner in self._list_subtree(item)]
        if place.folder is None or (change_token and change_token == place.folder.stamp):
            return listed
        tree = RemoteTree()
        walk(self._lookups, place, RELATIVE_ROOT, tree, is_local=False)
        current = [entry.place for entry in (*tree.folders, *tree.files)]
        is_unchanged = not tree.failures and set(map(_identify, current)) <= set(map(_identify, listed))
        return current if is_unchanged else None

    def _find_in_place(self, key: Key) -> pb.ResolvePathResponse | None:
        """Look up a listed item, and return None if it or a folder above it has been moved. Raises: Missing."""
        entry_id = self.places[key].entry_id
        current = self._resolve(entry_id)
        names = [self._get_current_name(key[:end]) for end in range(1, len(key) + 1)]
        if current.share_token == self._top.share_token:
            expected = (*PurePosixPath(self._top.path).parts, *names)
            return current if path_key(PurePosixPath(current.path).parts) == path_key(expected) else None
        # The item has a share of its own, and its path starts there.
        with suppress(Missing):
            if _get_id(self._resolve(self.places[()].entry_id, "/" + "/".join(names))) == entry_id:
                return current
        return None

    def _rename(self, key: Key, name: str) -> None:
        self.move(key, self.places[key[:-1]].entry_id, name)
        self._new_names[key] = name

    def _get_current_name(self, key: Key) -> str:
        return self._new_names.get(key) or self.places[key].name

    def _resolve(self, start_id: str, path: str = "", *, with_data_fingerprint: bool = False) -> pb.ResolvePathResponse:
        request = pb.ResolvePathRequest(
            session_token=self._session.token,
            folder_id=start_id,
            path=path,
            with_data_fingerprint=with_data_fingerprint,
        )
        return self._session.call(self._session.gateway.files.ResolvePath, request)

    def _list_until_stable(self, places: Places, top: RemotePlace, excludes: ExcludePatterns) -> None:
        """List the remote folder. A source that changes meanwhile is listed up to MAX_PASSES times.

        Otherwise we'd miss an entry that moved into an already listed folder, and the sync would delete its local copy.
        If the folder keeps changing, `is_busy` stays set, which prevents deletions.
        """
        listing_cache = ListCache(places, top, finds_unreadable=self._resends_unreadable)
        for _ in range(MAX_PASSES):
            self._tree = RemoteTree()
            # `is_local=False` keeps names that the local disk can't store. The sync plan handles those later.
            walk(places, top, RELATIVE_ROOT, self._tree, excludes, lists=listing_cache, is_local=False)
            self.is_busy = not self._is_target and listing_cache.is_outdated()
            if not self.is_busy:
                break
            # The change may have been a restore.
            self._top = self._resolve(top.entry_id, with_data_fingerprint=True)
        listing_cache.save()

    def _scan_items(self) -> Iterator[SyncItem]:
        """Yield the remote tree as comparable items, populating `places` along the way.

        If this side is the source, symlinks that are unsafe to create locally get the kind OTHER so that they aren't
        downloaded.
        """
        for folder in self._tree.folders:
            item = SyncItem(folder.path.parts, SyncItemKind.FOLDER, attributes=folder.attributes)
            self.places[item.key] = folder.place
            yield item
        for entry in self._tree.files:
            item = SyncItem(entry.path.parts, SyncItemKind.FILE, entry.size, entry.attributes, entry.file.checksum)
            self.places[item.key] = entry.place
            if not self._is_target and (reason := self._tree.link_fault(entry)):
                self._link_faults[item.key] = reason
                item = replace(item, kind=SyncItemKind.OTHER)
            yield item
        for entry in self._tree.excluded:
            yield SyncItem(entry.path.parts, SyncItemKind.EXCLUDED)


def _get_version(place: RemotePlace) -> int | None:
    """Return the version to expect, or None for a folder or a file that was listed without a version."""
    return (place.file.version or None) if place.file else None


def _get_id(reply: pb.ResolvePathResponse) -> str:
    return reply.file.file_id or reply.folder.folder_id


def _identify(place: RemotePlace) -> tuple[str, str, int | None]:
    return place.entry_id, place.path, _get_version(place)
