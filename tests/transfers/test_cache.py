"""Test the gateway's cache and shared fetches: what nodes send, what's stored on disk and what must bypass the
cache.
"""

from __future__ import annotations

import asyncio
import functools
import shutil
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.common.system.fair_semaphore import ACCOUNT
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import DataLost
from cloudgrpc.gateway.actions.transfers.downloads import FileChunks
from cloudgrpc.gateway.chunks.cache import MIN_COUNTED_BYTES, CachePriority, ChunkCache
from cloudgrpc.gateway.meta.files import chunk_lists
from support.metadata.transfers import (
    FILM,
    Gateway,
    async_wait_until,
    downloaded,
    reader,
    split_into_pieces,
    three_nodes,
    upload_request,
)

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

LARGE_CACHE_BYTES = 64 << 20
SHORT_FILM = FILM[: CHUNK_BYTES + 500_000]  # two chunks


def cached_gateway(database: Meta, folder: Path, max_bytes: int = LARGE_CACHE_BYTES) -> Gateway:
    return Gateway(database, three_nodes(database), cache=ChunkCache(folder, max_bytes, 0))


async def upload_file(gateway: Gateway, person: Caller, name: str = "film", content: bytes = FILM) -> str:
    return (
        await gateway.uploads.upload(upload_request(person, name, len(content)), reader(split_into_pieces(content)))
    ).file_id


async def wait_for_writes(cache: ChunkCache) -> None:
    """Wait for the cache's pending writes to reach the disk."""
    await cache.load()


def make_chunk(number: int) -> ChunkData:
    return ChunkData(f"{number:032x}", bytes(MIN_COUNTED_BYTES), "")


def cached_numbers(folder: Path) -> list[int]:
    return sorted(int(path.stem, 16) for path in folder.iterdir())


def reserved_memory(gateway: Gateway) -> int:
    return sum(pool.taken for pool in gateway.budget.pools.values())


def test_cache_evicts_content_first_and_thumbnails_last_but_keeps_some_content(tmp_path: Path) -> None:
    async def work() -> None:
        cache = ChunkCache(tmp_path, 10 * MIN_COUNTED_BYTES, 0)
        for number in range(10):
            cache.put(make_chunk(number), CachePriority.THUMBNAIL if number < 5 else CachePriority.PREVIEW)
        await wait_for_writes(cache)
        assert await cache.get(make_chunk(5).chunk_id) == make_chunk(5).data
        for number in range(100, 150):
            cache.put(make_chunk(number), CachePriority.CONTENT)
        await wait_for_writes(cache)
        assert cached_numbers(tmp_path) == [0, 1, 2, 3, 4, 5, 8, 9, 148, 149]

    asyncio.run(work())


@pytest.mark.parametrize("flooding", ["bob", ""], ids=["scrolled", "made by the backlog"])
def test_thumbnail_flood_does_not_evict_thumbnails_viewed_by_others(tmp_path: Path, flooding: str) -> None:
    async def work() -> None:
        cache = ChunkCache(tmp_path, 10 * MIN_COUNTED_BYTES, 0)
        for number in range(4):
            cache.put(make_chunk(number), CachePriority.THUMBNAIL)
        ACCOUNT.set("alice")
        assert all([await cache.get(make_chunk(number).chunk_id) for number in range(4)])
        ACCOUNT.set(flooding)
        for number in range(100, 150):
            cache.put(make_chunk(number), CachePriority.THUMBNAIL)
        await wait_for_writes(cache)
        assert cached_numbers(tmp_path) == [0, 1, 2, 3, *range(144, 150)]

    asyncio.run(work())


def test_cache_restarted_with_smaller_limit_keeps_chunks_that_fit(tmp_path: Path) -> None:
    async def work() -> None:
        before, after = ChunkCache(tmp_path, LARGE_CACHE_BYTES, 0), ChunkCache(tmp_path, 5 * MIN_COUNTED_BYTES, 0)
        for number in range(20):
            before.put(make_chunk(number), CachePriority.THUMBNAIL if number < 4 else CachePriority.CONTENT)
        await wait_for_writes(before)
        await after.load()
        after.trim()
        await wait_for_writes(after)
        assert (cached_numbers(tmp_path)[:4], len(cached_numbers(tmp_path))) == ([0, 1, 2, 3], 5)
        assert await after.get(make_chunk(0).chunk_id) == make_chunk(0).data

    asyncio.run(work())


def test_cache_empties_itself_when_free_disk_space_is_below_reserve(tmp_path: Path) -> None:
    async def work() -> None:
        before, after = (
            ChunkCache(tmp_path, LARGE_CACHE_BYTES, 0),
            ChunkCache(tmp_path, LARGE_CACHE_BYTES, shutil.disk_usage(tmp_path).total),
        )
        before.put(make_chunk(1), CachePriority.THUMBNAIL)
        await wait_for_writes(before)
        await after.load()
        after.put(make_chunk(2), CachePriority.THUMBNAIL)
        await wait_for_writes(after)
        assert cached_numbers(tmp_path) == []

    asyncio.run(work())


@pytest.mark.lengthy
@pytest.mark.parametrize("harm", ["deleted", "cut short", "emptied", "flipped", "swapped", "a file in its place"])
def test_damaged_cache_causes_refetch_and_never_returns_wrong_bytes(
    database: Meta, alice: Caller, tmp_path: Path, harm: str
) -> None:
    folder = tmp_path / "cache"
    gateway = cached_gateway(database, folder)

    async def work() -> None:
        file_id = await upload_file(gateway, alice, "film.mp4", SHORT_FILM)
        await wait_for_writes(gateway.cache)
        assert (await downloaded(gateway, alice, file_id), gateway.reads) == (SHORT_FILM, 0)
        contents = {path: path.read_bytes() for path in folder.iterdir()}
        for (path, data), other in zip(contents.items(), reversed(contents.values()), strict=True):
            flipped = bytes([data[0] ^ 1]) + data[1:]
            path.write_bytes({"cut short": data[:-4096], "flipped": flipped, "swapped": other}.get(harm, b""))
        if harm in {"deleted", "a file in its place"}:
            shutil.rmtree(folder)
        if harm == "a file in its place":
            folder.touch()
        assert (await downloaded(gateway, alice, file_id), gateway.reads) == (SHORT_FILM, 2)
        await wait_for_writes(gateway.cache)
        assert await downloaded(gateway, alice, file_id) == SHORT_FILM
        assert gateway.reads == (4 if harm == "a file in its place" else 2)

    asyncio.run(work())


@pytest.mark.parametrize("is_sealed", [True, False])
def test_cache_stores_no_plaintext(
    request: pytest.FixtureRequest, is_sealed: bool, database: Meta, alice: Caller, tmp_path: Path
) -> None:
    if not is_sealed:
        request.getfixturevalue("unsealed")
    gateway = cached_gateway(database, tmp_path / "cache")

    async def work() -> None:
        assert await downloaded(gateway, alice, await upload_file(gateway, alice, "film.mp4", SHORT_FILM)) == SHORT_FILM
        await wait_for_writes(gateway.cache)

    asyncio.run(work())
    kept = [path.read_bytes() for path in tmp_path.glob("cache/*")]
    assert len(kept) == (2 if is_sealed else 0)
    assert not any(SHORT_FILM[start : start + 32] in data for data in kept for start in (0, CHUNK_BYTES))


def test_ordinary_file_transfer_is_not_cached(database: Meta, alice: Caller, tmp_path: Path) -> None:
    gateway = cached_gateway(database, tmp_path / "cache")

    async def work() -> None:
        assert await downloaded(gateway, alice, await upload_file(gateway, alice)) == FILM

    asyncio.run(work())
    assert gateway.cache.chunk_ids() == []


def test_read_back_detects_lost_chunk_despite_cache_and_running_download(
    database: Meta, alice: Caller, tmp_path: Path
) -> None:
    gateway = cached_gateway(database, tmp_path / "cache")

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await upload_file(gateway, alice, "film.mp4", SHORT_FILM))
        for store in gateway.stores.values():
            store.chunks.clear()
        chunks = FileChunks("film.mp4", 2, functools.partial(chunk_lists.list_chunks, opened.file.version_id))
        received = bytearray()

        async def write(piece: memoryview) -> None:
            if not received:
                with pytest.raises(DataLost):
                    await anext(gateway.downloads.read(chunks, 0))
            received.extend(piece)

        await gateway.downloads.send(opened, write)
        assert received == SHORT_FILM
        await gateway.nodes.close()

    asyncio.run(work())


@pytest.mark.lengthy
@pytest.mark.parametrize("is_sealed", [True, False])
def test_stalled_uncached_download_releases_memory_and_fetches_chunks_once(
    request: pytest.FixtureRequest, is_sealed: bool, database: Meta, alice: Caller
) -> None:
    if not is_sealed:
        request.getfixturevalue("unsealed")
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await upload_file(gateway, alice), offset=7)
        received, stalled_in = bytearray(), []

        async def write(piece: memoryview) -> None:
            if (position := (7 + len(received)) // CHUNK_BYTES) not in stalled_in:
                await async_wait_until(lambda: not reserved_memory(gateway))
                stalled_in.append(position)
            received.extend(piece)

        await gateway.downloads.send(opened, write)
        assert received == FILM[7:]
        assert (stalled_in, gateway.reads) == ([0, 1, 2, 3], 4)

    asyncio.run(work())


def test_stalled_download_completes_when_spooling_to_disk_fails(database: Meta, alice: Caller, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    gateway = Gateway(database, three_nodes(database), spool_folder=tmp_path / "file" / "spool")

    async def work() -> None:
        opened, received = (
            await gateway.downloads.open(alice, await upload_file(gateway, alice, content=SHORT_FILM)),
            bytearray(),
        )

        async def write(piece: memoryview) -> None:
            if not received:
                await async_wait_until(lambda: not gateway.budget.from_nodes.taken)
            received.extend(piece)

        await gateway.downloads.send(opened, write)
        assert (received, gateway.reads) == (SHORT_FILM, 2)
        received.clear()
        with await gateway.budget.from_slow_nodes.take(gateway.budget.from_slow_nodes.capacity):  # no spare memory
            await gateway.downloads.send(opened, write)
        assert (received, reserved_memory(gateway)) == (SHORT_FILM, 0)
        assert gateway.reads > 4

    asyncio.run(work())


def test_concurrent_uncached_downloads_share_fetch_even_if_first_is_cancelled(database: Meta, alice: Caller) -> None:
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await upload_file(gateway, alice, content=SHORT_FILM[:300_000]))
        (piece,) = await database.database.read(chunk_lists.list_chunks, opened.file.version_id, -1, 1)
        release = asyncio.Event()
        for store in gateway.stores.values():
            store.held_reads = {piece.chunk_id: release}
        await gateway.nodes.view()
        first, *others = [asyncio.create_task(gateway.downloads.read_chunk("film", piece)) for _ in range(100)]
        await async_wait_until(lambda: reserved_memory(gateway))
        first.cancel()
        release.set()
        assert set(await asyncio.gather(*others)) == {SHORT_FILM[:300_000]}
        assert (gateway.reads, reserved_memory(gateway)) == (1, 0)

    asyncio.run(work())


def test_shared_fetch_error_shows_each_download_only_its_own_file_name(database: Meta, alice: Caller) -> None:
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        opened = await gateway.downloads.open(alice, await upload_file(gateway, alice, content=b"lost"))
        (piece,) = await database.database.read(chunk_lists.list_chunks, opened.file.version_id, -1, 1)
        for store in gateway.stores.values():
            store.chunks.clear()
        reads = (gateway.downloads.read_chunk(name, piece) for name in ("secret name", "copy"))
        errors = await asyncio.gather(*reads, return_exceptions=True)
        assert [str(error) for error in errors] == [str(DataLost(name=name)) for name in ("secret name", "copy")]
        await gateway.nodes.close()

    asyncio.run(work())


def test_slow_fetch_releases_memory_reserved_for_fast_nodes(database: Meta, alice: Caller) -> None:
    gateway = Gateway(database, three_nodes(database))

    async def work() -> None:
        file_id, release = await upload_file(gateway, alice, content=FILM[:CHUNK_BYTES]), asyncio.Event()
        for store in gateway.stores.values():
            store.held_reads = dict.fromkeys(store.chunks, release)
        download = asyncio.create_task(downloaded(gateway, alice, file_id))
        await async_wait_until(lambda: gateway.budget.from_slow_nodes.taken)
        assert not gateway.budget.from_nodes.taken
        release.set()
        assert (await download, reserved_memory(gateway)) == (FILM[:CHUNK_BYTES], 0)

    asyncio.run(work())
