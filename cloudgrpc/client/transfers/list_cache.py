"""Cache the listings of a synced remote folder, so that the next sync only fetches the ones that changed.

A folder's change token changes whenever anything below it does. Losing or corrupting the cache only costs time.
"""

from __future__ import annotations

from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING

from google.protobuf.message import DecodeError

from cloudgrpc.client.places import build_children
from cloudgrpc.client.search import find_damaged_ids
from cloudgrpc.client.transfers.cache_file import CacheFile
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.places import Places, RemotePlace


class ListCache:
    """Cached listings of a folder and its subfolders, keyed by change token."""

    def __init__(self, places: Places, top: RemotePlace, *, finds_unreadable: bool = False) -> None:
        """Fetch the folder's change token and load the cache. Raises: Missing.

        Cached listings don't show which files are on offline nodes. With `finds_unreadable`, they aren't used while
        there may be such files.
        """
        self._places = places
        self._top = top
        self._folder = self._fetch_folder()
        self._file = CacheFile("lists", self._folder.folder_id.encode(), bytes)
        self._used: dict[str, bytes] = {}
        self._known = {} if finds_unreadable and self._folder.may_have_unreadable_files else dict(self._file.content)
        self._has_listed = False

    def children(self, folder: RemotePlace) -> list[RemotePlace]:
        """Return a folder's contents, from the cache if its change token is known.

        A subfolder's change token comes from its parent's listing. Only the listings in `_used` are saved for the next
        sync.

        Raises: the same errors as `Places.pages`.
        """
        change_token = self._folder.stamp if folder is self._top else (folder.folder or pb.FolderEntry()).stamp
        with suppress(KeyError, DecodeError):
            cached = pb.ListFilesResponse.FromString(self._known[change_token])
            for file in cached.files:
                file.is_damaged = file.is_unreadable = file.file_id in self._damaged_ids
            entries = build_children(folder, cached)
            self._used[change_token] = self._known[change_token]
            return entries
        self._has_listed = True
        entries = [entry for page in self._places.pages(folder, with_stamps=True) for entry in page]
        # A folder that was listed without a change token can't be recognised next time.
        if change_token:
            files = [entry.file for entry in entries if entry.file]
            folders = [entry.folder for entry in entries if entry.folder]
            page = pb.ListFilesResponse(files=files, folders=folders)
            self._used[change_token] = page.SerializeToString()
            self._known[change_token] = self._used[change_token]
        return entries

    def is_outdated(self) -> bool:
        """Refresh the change token, and return whether the folder changed while it was being listed.

        Raises: Missing.
        """
        if not self._has_listed:
            return False
        before = self._folder.stamp
        self._folder = self._fetch_folder()
        self._has_listed = False
        return self._folder.stamp != before

    def save(self) -> None:
        """Save the listings that were used, and discard the rest."""
        self._file.save(self._used)

    @cached_property
    def _damaged_ids(self) -> set[str]:
        """The files that are damaged now. Change tokens don't cover this."""
        return find_damaged_ids(self._places.session, self._top) if self._folder.may_have_damaged_files else set()

    def _fetch_folder(self) -> pb.FolderEntry:
        return self._places.with_details(self._top).folder or pb.FolderEntry()
