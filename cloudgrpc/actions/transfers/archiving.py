"""List and read files and folders so they can be downloaded as one archive. Small files are read in batches."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from cloudgrpc.core.files.archive_names import FolderNames
from cloudgrpc.core.files.paged_lists import ListingPassTracker
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.errors import ArchiveTooLarge, ContentTakenDown, Missing, PositionStays
from cloudgrpc.meta.accounts import site_time_zone
from cloudgrpc.meta.files import files, folder_lists, tree
from cloudgrpc.meta.files.descriptions import File, Folder
from cloudgrpc.meta.links.visits import VisitorPrincipal
from cloudgrpc.meta.photos import sidecar_files
from cloudgrpc.meta.transfers import access
from cloudgrpc.network.rpc import BATCH_FILES, PIECE_BYTES, SMALL_FILE_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Sequence

    from cloudgrpc.actions.transfers.downloads import Downloads, OpenDownload
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Principal

    # None means that the link hides photo locations, but the location can't be removed from this file.
    Content = bytes | OpenDownload | None

# Limited because an archive's compressed table of contents stays in memory until the archive is complete.
MAX_ENTRIES = 100_000

# The number of photo sidecar files allowed on top of that: one per entry.
MAX_SIDECARS = MAX_ENTRIES

SELECT_BATCH_SIZE = 100
PAGE = 250


@dataclass(frozen=True)
class ArchiveMember:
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


class ArchiveSource:
    def __init__(self, database: Database) -> None:
        self._db = database
        self._turns: WeakValueDictionary[tuple[object, ...], asyncio.Lock] = WeakValueDictionary()

    async def get_utc_offset_s(self) -> int:
        """Return the UTC offset of the site's configured time zone, which archives use for local timestamps."""
        return await self._db.read(site_time_zone.read_offset_s)

    async def select(self, principal: Principal, entry_ids: Sequence[str]) -> list[File | Folder]:
        """Find the entries to download. The ID "" is the root folder. Raises: Missing, ArchiveTooLarge."""
        entries: list[File | Folder] = []
        for start in range(0, len(entry_ids), SELECT_BATCH_SIZE):
            async with self._take_turn(principal):
                entries += await self._db.read(_find_entries, principal, entry_ids[start : start + SELECT_BATCH_SIZE])
        async with self._take_turn(principal):
            await self._db.read(_check_size, entries)
        return entries

    async def iter_contents(
        self, principal: Principal, selected: Sequence[File | Folder], downloads: Downloads
    ) -> AsyncGenerator[tuple[ArchiveMember, Content]]:
        """Yield the entries and everything inside them, with each folder before its contents.

        The user's access is checked after every lookup, so the archive never contains a name or version that was
        created after they lost access.

        Raises: Missing, and the same errors as `access.check_person`.
        """
        async for batch in _batch_members(self._iter_members(principal, selected)):
            small = await self._read_small(principal, batch, downloads)
            for member in batch:
                if isinstance(member.entry, Folder):
                    yield member, b""
                elif member.entry.file_id in small:
                    file, content = small.pop(member.entry.file_id)
                    yield ArchiveMember(member.path, file, member.folder_id), content
                elif opened := await self._open(principal, member, member.entry.file_id, downloads):
                    yield opened

    @asynccontextmanager
    async def _take_turn(self, principal: Principal) -> AsyncIterator[None]:
        """Allow only one archive at a time to do work for an account, and one more for the account's links.

        Visitors to those links take turns by IP address. This way, a thousand archives slow down other requests no more
        than a single archive does. A turn is never held while waiting for a client.
        """
        party = (principal.account_id, isinstance(principal, VisitorPrincipal))
        async with (
            self._turns.setdefault((*party, CURRENT_PEER.get().host), asyncio.Lock()),
            self._turns.setdefault(party, asyncio.Lock()),
        ):
            yield

    async def _read_small(
        self, principal: Principal, batch: Sequence[ArchiveMember], downloads: Downloads
    ) -> dict[str, tuple[File, bytes]]:
        """Return a batch's small files, keyed by ID. Any file that's left out must be opened individually."""
        file_ids = [member.entry.file_id for member in batch if isinstance(member.entry, File) and member.is_small]
        downloaded: list[tuple[File, bytes]] = []
        if batch[0].is_small:
            async with self._take_turn(principal):
                with suppress(Missing):
                    downloaded = await downloads.read_batch(principal, file_ids) if file_ids else []
                await self._db.quick_read(access.check_person, principal)
        return {file.file_id: (file, content) for file, content in downloaded}

    async def _open(
        self, principal: Principal, member: ArchiveMember, file_id: str, downloads: Downloads
    ) -> tuple[ArchiveMember, Content] | None:
        """Open a file in the archive. Return None if it was deleted after being listed, or has been taken down."""
        async with self._take_turn(principal):
            try:
                opened = await downloads.open(principal, file_id)
            except PositionStays:
                opened = None
            except ContentTakenDown:
                return None
            except Missing:
                if await self._is_deleted(principal, member):
                    return None
                raise
            await self._db.quick_read(access.check_person, principal)
        entry = opened.file if opened else member.entry
        return ArchiveMember(member.path, entry, member.folder_id), opened

    async def _is_deleted(self, principal: Principal, member: ArchiveMember) -> bool:
        """Return True if a missing member was deleted, or False if the user lost access to it."""
        try:
            await self._db.read(tree.resolve_folder, principal, member.folder_id)
        except Missing:
            return False
        return bool(member.folder_id)

    async def _iter_members(
        self, principal: Principal, selected: Sequence[File | Folder]
    ) -> AsyncIterator[ArchiveMember]:
        names = FolderNames()
        for entry in selected:
            async for member in self._walk(principal, entry, "", "", names):
                yield member

    async def _walk(
        self, principal: Principal, entry: File | Folder, folder_id: str, path: str, names: FolderNames
    ) -> AsyncIterator[ArchiveMember]:
        """Yield an entry and all its descendants, with their paths in the archive.

        `folder_id` and `path` refer to the entry's parent. `names` contains the names already used in that parent.
        """
        if isinstance(entry, File):
            yield ArchiveMember(path + names.add(entry.name), entry, folder_id)
            return
        # The root folder has no name, so its contents go at the top level of the archive.
        if entry.name:
            path = f"{path}{names.add(entry.name)}/"
            names = FolderNames()
            yield ArchiveMember(path, entry, folder_id)
        async for child in self._iter_children(principal, entry):
            async for member in self._walk(principal, child, entry.folder_id, path, names):
                yield member

    async def _iter_children(self, principal: Principal, folder: Folder) -> AsyncIterator[File | Folder]:
        """Yield each entry in a folder exactly once.

        An entry that's renamed between two pages can be missed, so after a rename the folder is listed again to find
        it.
        """
        passes = ListingPassTracker(folder.name or "/")
        after = None
        renames = 0
        while True:
            async with self._take_turn(principal):
                page = await self._db.read(
                    folder_lists.list_page,
                    principal,
                    folder.folder_id,
                    with_trash=False,
                    after=after,
                    limit=PAGE,
                    with_digests=False,
                    with_side_files=_can_see_sidecars(principal),
                )
            children: list[File | Folder] = [*page.folders, *page.files]
            for child in children:
                if passes.is_new(child.file_id if isinstance(child, File) else child.folder_id):
                    yield child
            renames = renames if after else page.rename_count
            after = page.last
            if after is None and passes.is_complete(renames, page.rename_count):
                return


async def _batch_members(members: AsyncIterator[ArchiveMember]) -> AsyncIterator[list[ArchiveMember]]:
    """Group consecutive small members into batches, and put each large member in a batch of its own.

    A batch is no larger than the amount that any stalled download keeps in memory.
    """
    batch = list[ArchiveMember]()
    batch_bytes = 0
    async for member in members:
        fits_batch = member.is_small and len(batch) < BATCH_FILES and batch_bytes + member.size_bytes <= PIECE_BYTES
        if batch and not fits_batch:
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


def _find_entries(principal: Principal, entry_ids: Sequence[str]) -> list[File | Folder]:
    entries = [files.resolve(principal, entry_id, []).entry for entry_id in entry_ids]
    if _can_see_sidecars(principal):
        return entries
    sidecar_ids = sidecar_files.find_ids([entry for entry in entries if isinstance(entry, File)])
    return [entry for entry in entries if isinstance(entry, Folder) or entry.file_id not in sidecar_ids]


def _can_see_sidecars(principal: Principal) -> bool:
    return not (isinstance(principal, VisitorPrincipal) and principal.hide_position)


def _check_size(selected: Sequence[File | Folder]) -> None:
    """Check that these entries and their contents fit in one archive. Raises: ArchiveTooLarge."""
    folder_ids = [entry.folder_id for entry in selected if isinstance(entry, Folder)]
    excess = len(selected) + tree.count_descendants(folder_ids, MAX_ENTRIES + MAX_SIDECARS) - MAX_ENTRIES
    if excess > MAX_SIDECARS or (excess > 0 and excess > sidecar_files.count_below(folder_ids)):
        raise ArchiveTooLarge(most=MAX_ENTRIES)
