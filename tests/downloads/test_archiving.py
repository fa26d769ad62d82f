"""Tests that archives read small files in batches, and that one client requesting many archives doesn't hold up
others.
"""

from __future__ import annotations

import asyncio
from pathlib import Path
from tempfile import gettempdir
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.nodes.peers import CURRENT_PEER, PeerInfo
from cloudgrpc.gateway.actions.transfers.archiving import ArchiveSource
from cloudgrpc.gateway.actions.transfers.small_uploads import SmallFile
from cloudgrpc.gateway.meta.files import changes, files
from cloudgrpc.gateway.meta.transfers.archive_listing import MEMBERS_PER_PAGE
from support.metadata.meta_database import upload_request
from support.metadata.transfers import Gateway, three_nodes

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


class Drive:
    """A gateway whose nodes record the client address of each fetch, and the number of concurrent fetches."""

    def __init__(self, database: Meta) -> None:
        self.gateway = Gateway(database, three_nodes(database))
        self.archiving = ArchiveSource(database.database, self.gateway.budget, Path(gettempdir()))
        self.asked: list[str] = []
        self.at_once = self.max_at_once = 0
        for store in self.gateway.stores.values():
            store.fetch_each = self._record_fetches(store.fetch_each)

    def _record_fetches(self, fetch_each):
        async def recorded(chunk_ids):
            self.asked.append(CURRENT_PEER.get().host)
            self.at_once += 1
            self.max_at_once = max(self.max_at_once, self.at_once)
            await asyncio.sleep(0.01)
            self.at_once -= 1
            return await fetch_each(chunk_ids)

        return recorded

    async def fill(self, person: Caller, count: int) -> dict[str, bytes]:
        contents = {f"{number:02}.txt": b"%d" % number for number in range(count)}
        small = [SmallFile(upload_request(person, name, len(data)), data) for name, data in contents.items()]
        await self.gateway.small_uploads.upload(person.account_id, small)
        return contents

    async def archive(self, person: Caller, host: str = "") -> dict[str, object]:
        CURRENT_PEER.set(PeerInfo(host=host))
        selected = await self.archiving.select(person, [""])
        members = self.archiving.iter_contents(person, selected, self.gateway.downloads)
        return {member.path: content async for member, content in members}


def test_archive_fetches_64_small_files_per_node_request(database: Meta, alice: Caller) -> None:
    async def work() -> None:
        drive = Drive(database)
        contents = await drive.fill(alice, 128)
        assert await drive.archive(alice) == contents
        assert len(drive.asked) == 2

    asyncio.run(work())


def test_archive_omits_file_deleted_before_its_batch_is_read(database: Meta, alice: Caller) -> None:
    async def work() -> None:
        drive = Drive(database)
        await drive.fill(alice, 70)
        members = drive.archiving.iter_contents(
            alice, await drive.archiving.select(alice, [""]), drive.gateway.downloads
        )
        await anext(members)
        database.run(changes.trash, alice, database.run(files.resolve, alice, "", ["69.txt"]).entry.file_id)
        assert len([member async for member, _ in members]) == 68

    asyncio.run(work())


def test_archives_from_one_address_take_turns_without_blocking_other_addresses(database: Meta, alice: Caller) -> None:
    async def work() -> None:
        drive = Drive(database)
        await drive.fill(alice, 1)
        await asyncio.gather(*(drive.archive(alice, host) for host in ["greedy"] * 20 + ["other"]))
        assert drive.max_at_once == 1
        assert drive.asked[0] == "other"

    asyncio.run(work())


@pytest.mark.parametrize("is_budget_full", [False, True])
def test_archive_listing_uses_memory_budget_or_else_disk(database: Meta, alice: Caller, is_budget_full: bool) -> None:
    async def work() -> None:
        drive = Drive(database)
        contents = await drive.fill(alice, 2)
        contents |= {f"{number}/": b"" for number in range(MEMBERS_PER_PAGE)}
        for number in range(MEMBERS_PER_PAGE):
            database.mkdir(alice, str(number))
        pool = drive.gateway.budget.arriving
        taken_by_others = pool.capacity if is_budget_full else 0
        await pool.take(taken_by_others)
        selected = await drive.archiving.select(alice, [""])
        archived = {}
        async for member, content in drive.archiving.iter_contents(alice, selected, drive.gateway.downloads):
            archived[member.path] = content
            assert (pool.taken == taken_by_others) == is_budget_full
        assert archived == contents
        assert pool.taken == taken_by_others

    asyncio.run(work())
