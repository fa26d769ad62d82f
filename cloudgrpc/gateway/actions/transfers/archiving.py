"""Read files and folders so they can be downloaded as one archive. Small files are read in batches.

The whole archive is listed first, so each file has the path that it had when the download started. Its content and the
user's access to it are looked up when its turn comes.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import ExitStack, asynccontextmanager, nullcontext, suppress
from itertools import accumulate
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from cloudgrpc.common.network.rpc import BATCH_FILES, PIECE_BYTES, SMALL_FILE_BYTES
from cloudgrpc.common.system.fair_semaphore import FairSemaphore
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.errors import ContentTakenDown, Missing, PositionStays
from cloudgrpc.gateway.actions.transfers.spool import MIN_RESERVE_BYTES, open_spool
from cloudgrpc.gateway.meta.accounts import site_time_zone
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.transfers import access, archive_listing
from cloudgrpc.gateway.meta.transfers.archive_listing import ArchiveMember

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Iterator, Sequence
    from pathlib import Path

    from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads, OpenDownload
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.descriptions import File, Folder
    from cloudgrpc.gateway.meta.files.tree import Principal

    # None means that the link hides photo locations, but the location can't be removed from this file.
    Content = bytes | OpenDownload | None

SELECT_BATCH_SIZE = 100

# Archives with more members are listed one at a time, because each occupies a database reader and tens of megabytes.
MAX_QUICK_LISTING_MEMBERS = 2000


class ArchiveSource:
    def __init__(self, database: Database, budget: MemoryBudget, spool_folder: Path) -> None:
        self._db = database
        self._budget = budget
        self._spool_folder = spool_folder
        self._turns: WeakValueDictionary[tuple[object, ...], asyncio.Lock] = WeakValueDictionary()
        self._large_listings = FairSemaphore(capacity=1, per_account=1)

    async def get_utc_offset_s(self) -> int:
        """Return the UTC offset of the site's configured time zone, which archives use for local timestamps."""
        return await self._db.read(site_time_zone.read_offset_s)

    async def select(self, principal: Principal, entry_ids: Sequence[str]) -> list[File | Folder]:
        """Find the entries to download. The ID "" is the root folder. Raises: Missing, ArchiveTooLarge."""
        entries: list[File | Folder] = []
        for start in range(0, len(entry_ids), SELECT_BATCH_SIZE):
            async with self._take_turn(principal):
                batch = entry_ids[start : start + SELECT_BATCH_SIZE]
                entries += await self._db.read(archive_listing.find_entries, principal, batch)
        async with self._take_turn(principal):
            await self._db.read(archive_listing.check_size, entries)
        return entries

    async def iter_contents(
        self, principal: Principal, selected: Sequence[File | Folder], downloads: Downloads
    ) -> AsyncGenerator[tuple[ArchiveMember, Content]]:
        """Yield the entries and everything inside them, with each folder before its contents.

        A file is left out if it has been deleted, taken down or moved to where the user can't read it. The user's
        access is checked after every lookup, so the archive never contains a name or version that was created after
        they lost access.

        Raises: Missing if nothing that was selected can be read any more, and the errors of `access.check_person`.
        """
        selected_ids = deque(map(archive_listing.get_entry_id, selected))
        with ExitStack() as stack:
            async for batch in _batch_members(await self._list_members(principal, selected, stack)):
                small = await self._read_small(principal, batch, downloads)
                for member in batch:
                    if member.is_folder:
                        yield member, b""
                    elif member.entry_id in small:
                        file, content = small.pop(member.entry_id)
                        yield ArchiveMember.from_entry(member.path, file), content
                    elif opened := await self._open(principal, member, downloads, selected_ids):
                        yield opened

    async def _list_members(
        self, principal: Principal, selected: Sequence[File | Folder], stack: ExitStack
    ) -> AsyncIterator[ArchiveMember]:
        """List the archive, and keep the listing until `stack` closes: in memory if the budget allows, else on disk."""
        async with self._take_turn(principal):
            is_large = await self._db.read(archive_listing.has_more_members_than, selected, MAX_QUICK_LISTING_MEMBERS)
            with await self._large_listings.take() if is_large else nullcontext():
                pages = await self._db.read(archive_listing.list_pages, principal, selected)
                lengths = [len(page) for page in pages]
                if share := self._budget.arriving.try_take(sum(lengths)):
                    stack.enter_context(share)
                    return _unpack_pages(iter(pages))
                spool = stack.enter_context(open_spool(self._spool_folder, MIN_RESERVE_BYTES))
                await spool.write(*pages)
                return _unpack_pages(map(spool.read_at, accumulate(lengths, initial=0), lengths, strict=False))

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
        file_ids = [member.entry_id for member in batch if not member.is_folder]
        downloaded: list[tuple[File, bytes]] = []
        if _is_small(batch[0]):
            async with self._take_turn(principal):
                with suppress(Missing):
                    downloaded = await downloads.read_batch(principal, file_ids) if file_ids else []
                await self._db.quick_read(access.check_person, principal)
        return {file.file_id: (file, content) for file, content in downloaded}

    async def _open(
        self, principal: Principal, member: ArchiveMember, downloads: Downloads, selected_ids: deque[str]
    ) -> tuple[ArchiveMember, Content] | None:
        """Open a file in the archive. Return None if it has to be left out."""
        async with self._take_turn(principal):
            try:
                opened = await downloads.open(principal, member.entry_id)
            except PositionStays:
                opened = None
            except ContentTakenDown:
                return None
            except Missing:
                # If the share has ended or the whole selection was deleted, the archive must not look complete.
                if await self._is_any_readable(principal, selected_ids):
                    return None
                raise
            await self._db.quick_read(access.check_person, principal)
        return ArchiveMember.from_entry(member.path, opened.file) if opened else member, opened

    async def _is_any_readable(self, principal: Principal, entry_ids: deque[str]) -> bool:
        """Return whether the user can read any of these entries. Unreadable ones are removed from the queue."""
        while entry_ids and not await self._db.read(archive_listing.is_readable, principal, entry_ids[0]):
            entry_ids.popleft()
        return bool(entry_ids)


async def _unpack_pages(pages: Iterator[bytes | memoryview]) -> AsyncIterator[ArchiveMember]:
    # A page may be on disk. Using a thread also lets other requests run during a long series of empty folders.
    while page := await asyncio.to_thread(next, pages, b""):
        for member in archive_listing.unpack_page(page):
            yield member


def _is_small(member: ArchiveMember) -> bool:
    return member.size_bytes <= SMALL_FILE_BYTES


async def _batch_members(members: AsyncIterator[ArchiveMember]) -> AsyncIterator[list[ArchiveMember]]:
    """Group consecutive small members into batches, and put each large member in a batch of its own.

    A batch is no larger than the amount that any stalled download keeps in memory.
    """
    batch = list[ArchiveMember]()
    batch_bytes = 0
    async for member in members:
        fits_batch = _is_small(member) and len(batch) < BATCH_FILES and batch_bytes + member.size_bytes <= PIECE_BYTES
        if batch and not fits_batch:
            yield batch
            batch = []
            batch_bytes = 0
        if _is_small(member):
            batch.append(member)
            batch_bytes += member.size_bytes
        else:
            yield [member]
    if batch:
        yield batch
