"""List the contents of files and folders that are downloaded as one archive."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.files.archive_names import FolderNames
from cloudgrpc.core.files.paged_lists import Passes
from cloudgrpc.errors import ArchiveTooLarge, Missing
from cloudgrpc.meta.files import files, tree
from cloudgrpc.meta.files.files import File, Folder
from cloudgrpc.meta.transfers import access

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person

MAX_ENTRIES = 100_000  # an archive's list of contents stays in memory to its end, with 400 bytes for each
SELECTED_AT_ONCE = 100
PAGE = 250


@dataclass(frozen=True)
class Member:
    """A file or folder in an archive. `folder_id`: the folder that was listed to find it, "" for the selection."""

    path: str  # a folder's ends with a slash
    entry: File | Folder
    folder_id: str


class Archiving:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def select(self, person: Person, entry_ids: Sequence[str]) -> list[File | Folder]:
        """Find the entries to download. The ID "" is the root folder. Raises: Missing, ArchiveTooLarge."""
        found: list[File | Folder] = []
        for start in range(0, len(entry_ids), SELECTED_AT_ONCE):
            found += await self._db.read(_find, person, entry_ids[start : start + SELECTED_AT_ONCE])
        folders = [one.folder_id for one in found if isinstance(one, Folder)]
        if len(found) + await self._db.read(tree.count_below, folders, MAX_ENTRIES) > MAX_ENTRIES:
            raise ArchiveTooLarge(most=MAX_ENTRIES)
        return found

    async def members(self, person: Person, selected: Sequence[File | Folder]) -> AsyncIterator[Member]:
        """Yield the entries with all that is in them, each folder before its contents. Raises: Missing."""
        names = FolderNames()
        for entry in selected:
            async for member in self._with_contents(person, entry, "", "", names):
                yield member

    async def check_access(self, person: Person) -> None:
        """Check that the session, key or link still works. Raises: as `access.check_person`.

        Call this after a member was looked up. The archive then holds no name and no version from after their end.
        """
        await self._db.look(access.check_person, person)

    async def is_deleted(self, person: Person, member: Member) -> bool:
        """Return whether a missing member was deleted since it was listed. Otherwise, the person lost access to it."""
        try:
            await self._db.read(tree.reach_folder, person, member.folder_id)
        except Missing:
            return False
        return bool(member.folder_id)

    async def _with_contents(
        self, person: Person, entry: File | Folder, folder_id: str, path: str, names: FolderNames
    ) -> AsyncIterator[Member]:
        if isinstance(entry, File):
            yield Member(path + names.add(entry.name), entry, folder_id)
            return
        if entry.name:  # the root folder has none, and its contents are at the top of the archive
            path, names = f"{path}{names.add(entry.name)}/", FolderNames()
            yield Member(path, entry, folder_id)
        async for child in self._children(person, entry):
            async for member in self._with_contents(person, child, entry.folder_id, path, names):
                yield member

    async def _children(self, person: Person, folder: Folder) -> AsyncIterator[File | Folder]:
        passes, after, renames = Passes(folder.name or "/"), None, 0
        while True:
            page = await self._db.read(files.page, person, folder.folder_id, with_trash=False, after=after, limit=PAGE)
            children: list[File | Folder] = [*page.folders, *page.files]
            for child in children:
                if passes.is_new(child.file_id if isinstance(child, File) else child.folder_id):
                    yield child
            renames, after = renames if after else page.rename_count, page.last
            if after is None and passes.is_complete(renames, page.rename_count):
                return


def _find(person: Person, entry_ids: Sequence[str]) -> list[File | Folder]:
    return [files.resolve(person, entry_id, []).entry for entry_id in entry_ids]
