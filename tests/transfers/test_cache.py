"""Test the gateway's cache and shared fetches: what nodes send, what's stored on disk and what must bypass the
cache.
"""

from __future__ import annotations

import asyncio
import functools
import shutil
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.actions.transfers.downloads import Chunks
from cloudgrpc.chunks.base import Chunk
from cloudgrpc.chunks.cache import MIN_COUNTED_BYTES, ChunkCache, Priority
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import DataLost
from cloudgrpc.meta.files import chunk_lists
from cloudgrpc.system.turns import ACCOUNT
from support.metadata.transfers import FILM, Gateway, cut, downloaded, reader, three_nodes, until, upload_request

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

ROOMY = 64 << 20
SHORT = FILM[: CHUNK_BYTES + 500_000]  # two chunks


def cached_gateway(database: Meta, folder: Path, max_bytes: int = ROOMY) -> Gateway:
    return Gateway(database, three_nodes(database), cache=ChunkCache(folder, max_bytes, 0))


async def stored(gateway: Gateway, person: Caller, name: str = "film", content: bytes = FILM) -> str:
    return (await gateway.uploads.upload(upload_request(person, name, len(content)), reader(cut(content)))).file_id


async def written(cache: ChunkCache) -> None:
    """Wait for the cache's pending writes to reach the disk."""
    await cache.load()


def chunk(number: int) -> Chunk:
    return Chunk(f"{number:032x}", bytes(MIN_COUNTED_BYTES), "")


def numbers_in(folder: Path) -> list[int]:
    return sorted(int(path.stem, 16) for path in folder.iterdir())


def memory_held(gateway: Gateway) -> int:
    return sum(pool.taken for pool in gateway.budget.pools.values())


def test_a_full_cache_evicts_content_first_and_thumbnails_last_but_leaves_content_a_share(tmp_path: Path) -> None:
    async def work() -> None:
        cache = ChunkCache(tmp_path, 10 * MIN_COUNTED_BYTES, 0)
        for number in range(10):
            cache.put(chunk(number), Priority.THUMBNAIL if number < 5 else Priority.PREVIEW)
        await written(cache)
        assert await cache.get(chunk(5).chunk_id) == chunk(5).data
        for number in range(100, 150):
            cache.put(chunk(number), Priority.CONTENT)
        await written(cache)
        assert numbers_in(tmp_path) == [0, 1, 2, 3, 4, 5, 8, 9, 148, 149]

    asyncio.run(work())


@pytest.mark.parametrize("flooding", ["bob", ""], ids=["scrolled", "made by the backlog"])
def test_a_flood_of_thumbnails_leaves_those_that_others_have_seen(tmp_path: Path, flooding: str) -> None:
    async def work() -> None:
        cache = ChunkCache(tmp_path, 10 * MIN_COUNTED_BYTES, 0)
        for number in range(4):
            cache.put(chunk(number), Priority.THUMBNAIL)
        ACCOUNT.set("alice")
        assert all([await cache.get(chunk(number).chunk_id) for number in range(4)])
        ACCOUNT.set(flooding)
        for number in range(100, 150):
            cache.put(chunk(number), Priority.THUMBNAIL)
        await written(cache)
        assert numbers_in(tmp_path) == [0, 1, 2, 3, *range(144, 150)]

    asyncio.run(work())


def test_a_restarted_cache_keeps_its_chunks_within_a_smaller_size(tmp_path: Path) -> None:
    async def work() -> None:
        before, after = ChunkCache(tmp_path, ROOMY, 0), ChunkCache(tmp_path, 5 * MIN_COUNTED_BYTES, 0)
        for number in range(20):
            before.put(chunk(number), Priority.THUMBNAIL if number < 4 else Priority.CONTENT)
        await written(before)
        await after.load()
        after.trim()
        await written(after)
        assert (numbers_in(tmp_path)[:4], len(numbers_in(tmp_path))) == ([0, 1, 2, 3], 5)
        assert await after.get(chunk(0).chunk_id) == chunk(0).data

    asyncio.run(work())


def test_a_cache_on_a_disk_without_its_reserve_empties_itself_and_keeps_nothing(tmp_path: Path) -> None:
    async def work() -> None:
        before, after = ChunkCache(tmp_path, ROOMY, 0), ChunkCache(tmp_path, ROOMY, shutil.disk_usage(tmp_path).total)
        before.put(chunk(1), Priority.THUMBNAIL)
        await written(before)
        await after.load()
        after.put(chunk(2), Priority.THUMBNAIL)
        await written(after)
        assert numbers_in(tmp_path) == []

    asyncio.run(work())


@pytest.mark.parametrize("harm", ["deleted", "cut short", "emptied", "flipped", "swapped", "a file in its place"])
def test_a_harmed_cache_costs_one_fetch_and_no_wrong_byte(
    database: Meta, alice: Caller, tmp_path: Path, harm: str
) -> None:
    folder = tmp_path / "cache"
    gateway = cached_gateway(database, folder)

    async def work() -> None:
        file_id = await stored(gateway, alice, "film.mp4", SHORT)
        await written(gateway.cache)
        assert (await downloaded(gateway, alice, file_id), gateway.reads) == (SHORT, 0)
        contents = {path: path.read_bytes() for path in folder.iterdir()}
        for (path, data), other in zip(contents.items(), reversed(contents.values()), strict=True):
            flipped = bytes([data[0] ^ 1]) + data[1:]
            path.write_bytes({"cut short": data[:-4096], "flipped": flipped, "swapped": other}.get(harm, b""))
        if harm in {"deleted", "a file in its place"}:
            shutil.rmtree(folder)
        if harm == "a file in its place":
            folder.touch()
        assert (await downloaded(gateway, alice, file_id), gateway.reads) == (SHORT, 2)
        await written(gateway.cache)
        assert await downloaded(gateway, alice, file_id) == SHORT
        assert gateway.reads == (4 if harm == "a file in its place" else 2)

    asyncio.run(work())


@pytest.mark.parametrize("is_sealed", [True, False])
def test_the_cache_holds_no_plain_bytes(
    request: pytest.FixtureRequest, is_sealed: bool, database: Meta, alice: Caller, tmp_path: Path
) -> None:
    if not is_sealed:
        request.getfixturevalue("unsealed")
    gateway = cached_gateway(database, tmp_path / "cache")

    async def work() -> None:
        assert await downloaded(gateway, alice, await stored(gateway, alice, "film.mp4", SHORT)) == SHORT
        await written(gateway.cache)

    asyncio.run(work())
    kept = [path.read_bytes() for path in tmp_path.glob("cache/*")]
    assert len(kept) == (2 if is_sealed else 0)
    assert not any(SHORT[start : start + 32] in data for data in kept for start in (0, CHUNK_BYTES))


def test_an_ordinary_file_up_and_down_writes_nothing_to_the_cache(
    database: Meta, alice: Caller, tmp_path: Path
) -> None:
    gateway = cached_gateway(database, tmp_path / "cache")

    async def work() -> None:
        assert await downloaded(gateway, alice, await stored(gateway, alice)) == FILM

    asyncio.run(work())
    assert gateway.cache.chunk_ids() == []


def test_a_read_back_notices_a_lost_chunk_that_the_cache_and_a_running_download_still_have(
    database: Meta, alice: Caller, tmp_path: Path
) -> None:
    gateway = cached_gateway(database, tmp_path / "cache")

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await stored(gateway, alice, "film.mp4", SHORT))
        for store in gateway.stores.values():
            store.chunks.clear()
        chunks = Chunks("film.mp4", 2, functools.partial(chunk_lists.pieces, opened.file.version_id))
        got = bytearray()

        async def write(piece: memoryview) -> None:
            if not got:
                with pytest.raises(DataLost):
                    await anext(gateway.downloads.read(chunks, 0))
            got.extend(piece)

        await gateway.downloads.send(opened, write)
        assert got == SHORT
        await gateway.nodes.close()

    asyncio.run(work())


@pytest.mark.parametrize("is_sealed", [True, False])
def test_a_download_that_stalls_in_every_chunk_holds_no_memory_and_fetches_each_once_without_a_cache(
    request: pytest.FixtureRequest, is_sealed: bool, database: Meta, alice: Caller
) -> None:
    if not is_sealed:
        request.getfixturevalue("unsealed")
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await stored(gateway, alice), offset=7)
        got, stalled_in = bytearray(), []

        async def write(piece: memoryview) -> None:
            if (position := (7 + len(got)) // CHUNK_BYTES) not in stalled_in:
                await until(lambda: not memory_held(gateway))
                stalled_in.append(position)
            got.extend(piece)

        await gateway.downloads.send(opened, write)
        assert got == FILM[7:]
        assert (stalled_in, gateway.reads) == ([0, 1, 2, 3], 4)

    asyncio.run(work())


def test_a_stalled_download_ends_whole_although_the_disk_refuses_its_chunks(
    database: Meta, alice: Caller, tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    gateway = Gateway(database, three_nodes(database), spool_folder=tmp_path / "file" / "spool")

    async def work() -> None:
        opened, got = await gateway.downloads.open(alice, await stored(gateway, alice, content=SHORT)), bytearray()

        async def write(piece: memoryview) -> None:
            if not got:
                await until(lambda: not gateway.budget.from_nodes.taken)
            got.extend(piece)

        await gateway.downloads.send(opened, write)
        assert (got, gateway.reads) == (SHORT, 2)
        got.clear()
        with await gateway.budget.from_slow_nodes.take(gateway.budget.from_slow_nodes.capacity):  # no spare memory
            await gateway.downloads.send(opened, write)
        assert (got, memory_held(gateway)) == (SHORT, 0)
        assert gateway.reads > 4

    asyncio.run(work())


def test_a_hundred_downloads_share_one_fetch_without_a_cache_although_the_first_leaves(
    database: Meta, alice: Caller
) -> None:
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await stored(gateway, alice, content=SHORT[:300_000]))
        (piece,) = await database.database.read(chunk_lists.pieces, opened.file.version_id, -1, 1)
        held = asyncio.Event()
        for store in gateway.stores.values():
            store.held_reads = {piece.chunk_id: held}
        await gateway.nodes.view()
        first, *others = [asyncio.create_task(gateway.downloads.piece("film", piece)) for _ in range(100)]
        await until(lambda: memory_held(gateway))
        first.cancel()
        held.set()
        assert set(await asyncio.gather(*others)) == {SHORT[:300_000]}
        assert (gateway.reads, memory_held(gateway)) == (1, 0)

    asyncio.run(work())


def test_joined_downloads_of_a_lost_chunk_each_hear_only_their_own_name(database: Meta, alice: Caller) -> None:
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await stored(gateway, alice, content=b"lost"))
        (piece,) = await database.database.read(chunk_lists.pieces, opened.file.version_id, -1, 1)
        for store in gateway.stores.values():
            store.chunks.clear()
        reads = (gateway.downloads.piece(name, piece) for name in ("secret name", "copy"))
        errors = await asyncio.gather(*reads, return_exceptions=True)
        assert [str(error) for error in errors] == [str(DataLost(name=name)) for name in ("secret name", "copy")]
        await gateway.nodes.close()

    asyncio.run(work())


def test_a_fetch_from_a_node_that_turns_out_slow_leaves_its_memory_to_fast_ones(database: Meta, alice: Caller) -> None:
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        file_id, held = await stored(gateway, alice, content=FILM[:CHUNK_BYTES]), asyncio.Event()
        for store in gateway.stores.values():
            store.held_reads = dict.fromkeys(store.chunks, held)
        download = asyncio.create_task(downloaded(gateway, alice, file_id))
        await until(lambda: gateway.budget.from_slow_nodes.taken)
        assert not gateway.budget.from_nodes.taken
        held.set()
        assert (await download, memory_held(gateway)) == (FILM[:CHUNK_BYTES], 0)

    asyncio.run(work())
