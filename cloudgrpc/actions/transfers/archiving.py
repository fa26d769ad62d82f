"""List and read files and folders so they can be downloaded as one archive. Small files are read in batches."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from cloudgrpc.core.files.archive_names import FolderNames
from cloudgrpc.core.files.paged_lists import Passes
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.errors import ArchiveTooLarge, ContentTakenDown, Missing, PositionStays
from cloudgrpc.meta.accounts import drive_zone
from cloudgrpc.meta.files import files, folder_lists, tree
from cloudgrpc.meta.files.descriptions import File, Folder
from cloudgrpc.meta.links.visits import Guest
from cloudgrpc.meta.photos import side_files
from cloudgrpc.meta.transfers import access
from cloudgrpc.network.rpc import BATCH_FILES, PIECE_BYTES, SMALL_FILE_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Sequence

    from cloudgrpc.actions.transfers.downloads import Downloads, Opened
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person

    # None means that the link hides photo locations, but the location can't be removed from this file.
    Content = bytes | Opened | None

# Limited because an archive's compressed table of contents stays in memory until the archive is complete.
MAX_ENTRIES = 100_000

# The number of photo sidecar files allowed on top of that: one per entry.
MAX_SIDE_FILES = MAX_ENTRIES

SELECTED_AT_ONCE = 100
PAGE = 250


@dataclass(frozen=True)
class Member:
    """A file or folder in an archive.

    `folder_id` is the folder whose listing contained the entry, or "" if the entry was selected directly.
    """

    # Folder paths end with a slash.
    path: str
    entry: File | Folder
    folder_id: str

    @property
    def size_bytes(self) -> int:
        return self.entry.size_bytes if isinstance(self.entry, File) else 0

    @property
    def is_small(self) -> bool:
        return self.size_bytes <= SMALL_FILE_BYTES


class Archiving:
    def __init__(self, database: Database) -> None:
        self._db = database
        self._turns: WeakValueDictionary[tuple[object, ...], asyncio.Lock] = WeakValueDictionary()

    async def utc_offset_s(self) -> int:
        """Return the UTC offset of the site's configured time zone, which archives use for local timestamps."""
        return await self._db.read(drive_zone.noted_offset_s)

    async def select(self, person: Person, entry_ids: Sequence[str]) -> list[File | Folder]:
        """Find the entries to download. The ID "" is the root folder. Raises: Missing, ArchiveTooLarge."""
        found: list[File | Folder] = []
        for start in range(0, len(entry_ids), SELECTED_AT_ONCE):
            async with self._turn(person):
                found += await self._db.read(_find, person, entry_ids[start : start + SELECTED_AT_ONCE])
        async with self._turn(person):
            await self._db.read(_check_size, found)
        return found

    async def contents(
        self, person: Person, selected: Sequence[File | Folder], downloads: Downloads
    ) -> AsyncGenerator[tuple[Member, Content]]:
        """Yield the entries and everything inside them, with each folder before its contents.

        The user's access is checked after every lookup, so the archive never contains a name or version that was
        created after they lost access.

        Raises: Missing, and the same errors as `access.check_person`.
        """
        async for batch in _batches(self._members(person, selected)):
            small = await self._read_small(person, batch, downloads)
            for member in batch:
                if isinstance(member.entry, Folder):
                    yield member, b""
                elif member.entry.file_id in small:
                    file, content = small.pop(member.entry.file_id)
                    yield Member(member.path, file, member.folder_id), content
                elif opened := await self._open(person, member, member.entry.file_id, downloads):
                    yield opened

    @asynccontextmanager
    async def _turn(self, person: Person) -> AsyncIterator[None]:
        """Allow only one archive at a time to do work for an account, and one more for the account's links.

        Visitors to those links take turns by IP address. This way, a thousand archives slow down other requests no more
        than a single archive does. A turn is never held while waiting for a client.
        """
        party = (person.account_id, isinstance(person, Guest))
        async with (
            self._turns.setdefault((*party, VISITOR.get().host), asyncio.Lock()),
            self._turns.setdefault(party, asyncio.Lock()),
        ):
            yield

    async def _read_small(
        self, person: Person, batch: Sequence[Member], downloads: Downloads
    ) -> dict[str, tuple[File, bytes]]:
        """Return a batch's small files, keyed by ID. Any file that's left out must be opened individually."""
        file_ids = [one.entry.file_id for one in batch if isinstance(one.entry, File) and one.is_small]
        found: list[tuple[File, bytes]] = []
        if batch[0].is_small:
            async with self._turn(person):
                with suppress(Missing):
                    found = await downloads.batch(person, file_ids) if file_ids else []
                await self._db.look(access.check_person, person)
        return {file.file_id: (file, content) for file, content in found}

    async def _open(
        self, person: Person, member: Member, file_id: str, downloads: Downloads
    ) -> tuple[Member, Content] | None:
        """Open a file in the archive. Return None if it was deleted after being listed, or has been taken down."""
        async with self._turn(person):
            try:
                opened = await downloads.open(person, file_id)
            except PositionStays:
                opened = None
            except ContentTakenDown:
                return None
            except Missing:
                if await self._is_deleted(person, member):
                    return None
                raise
            await self._db.look(access.check_person, person)
        entry = opened.file if opened else member.entry
        return Member(member.path, entry, member.folder_id), opened

    async def _is_deleted(self, person: Person, member: Member) -> bool:
        """Return True if a missing member was deleted, or False if the user lost access to it."""
        try:
            await self._db.read(tree.reach_folder, person, member.folder_id)
        except Missing:
            return False
        return bool(member.folder_id)

    async def _members(self, person: Person, selected: Sequence[File | Folder]) -> AsyncIterator[Member]:
        names = FolderNames()
        for entry in selected:
            async for member in self._with_contents(person, entry, "", "", names):
                yield member

    async def _with_contents(
        self, person: Person, entry: File | Folder, folder_id: str, path: str, names: FolderNames
    ) -> AsyncIterator[Member]:
        """Yield an entry and all its descendants, with their paths in the archive.

        `folder_id` and `path` refer to the entry's parent. `names` contains the names already used in that parent.
        """
        if isinstance(entry, File):
            yield Member(path + names.add(entry.name), entry, folder_id)
            return
        # The root folder has no name, so its contents go at the top level of the archive.
        if entry.name:
            path = f"{path}{names.add(entry.name)}/"
            names = FolderNames()
            yield Member(path, entry, folder_id)
        async for child in self._children(person, entry):
            async for member in self._with_contents(person, child, entry.folder_id, path, names):
                yield member

    async def _children(self, person: Person, folder: Folder) -> AsyncIterator[File | Folder]:
        """Yield each entry in a folder exactly once.

        An entry that's renamed between two pages can be missed, so after a rename the folder is listed again to find
        it.
        """
        passes = Passes(folder.name or "/")
        after = None
        renames = 0
        while True:
            async with self._turn(person):
                page = await self._db.read(
                    folder_lists.page,
                    person,
                    folder.folder_id,
                    with_trash=False,
                    after=after,
                    limit=PAGE,
                    with_digests=False,
                    with_side_files=_gets_side_files(person),
                )
            children: list[File | Folder] = [*page.folders, *page.files]
            for child in children:
                if passes.is_new(child.file_id if isinstance(child, File) else child.folder_id):
                    yield child
            renames = renames if after else page.rename_count
            after = page.last
            if after is None and passes.is_complete(renames, page.rename_count):
                return


async def _batches(members: AsyncIterator[Member]) -> AsyncIterator[list[Member]]:
    """Group consecutive small members into batches, and put each large member in a batch of its own.

    A batch is no larger than the amount that any stalled download keeps in memory.
    """
    batch = list[Member]()
    batch_bytes = 0
    async for member in members:
        if batch and (
            not member.is_small or len(batch) == BATCH_FILES or batch_bytes + member.size_bytes > PIECE_BYTES
        ):
            yield batch
            batch = []
            batch_bytes = 0
        if member.is_small:
            batch.append(member)
            batch_bytes += member.size_bytes
        else:
            yield [member]
    if batch:
        yield batch


def _find(person: Person, entry_ids: Sequence[str]) -> list[File | Folder]:
    found = [files.resolve(person, entry_id, []).entry for entry_id in entry_ids]
    if _gets_side_files(person):
        return found
    side_ids = side_files.among([one for one in found if isinstance(one, File)])
    return [one for one in found if isinstance(one, Folder) or one.file_id not in side_ids]


def _gets_side_files(person: Person) -> bool:
    return not (isinstance(person, Guest) and person.hide_position)


def _check_size(selected: Sequence[File | Folder]) -> None:
    """Check that these entries and their contents fit in one archive. Raises: ArchiveTooLarge."""
    folder_ids = [one.folder_id for one in selected if isinstance(one, Folder)]
    excess = len(selected) + tree.count_below(folder_ids, MAX_ENTRIES + MAX_SIDE_FILES) - MAX_ENTRIES
    if excess > MAX_SIDE_FILES or (excess > 0 and excess > side_files.count_below(folder_ids)):
        raise ArchiveTooLarge(most=MAX_ENTRIES)
