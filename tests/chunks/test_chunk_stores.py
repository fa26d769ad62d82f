"""Test the contract that all chunk stores share, against each implementation."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.common.chunks.base import ChunkData, ChunkStore, compute_checksum
from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.errors import ChunkMissing, ChunkRefused, InvalidField
from cloudgrpc.gateway.chunks.replicated import ReplicatedStore
from cloudgrpc.node.stores.bucket_store import BucketStore
from support.servers.chunk_stores import (
    CLUSTER_SECRET,
    GIB,
    BlockingWrapper,
    driving,
    make_chunk,
    open_disk,
    random_chunk,
    serving,
    tree,
    tunnel_to,
)
from support.servers.memory_store import MemoryStore

if TYPE_CHECKING:
    import contextlib
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]


INVALID_IDS = [
    "",
    "../../x",
    "../" * 10 + "etc/passwd",
    "a" * 31,
    "a" * 33,
    "A" * 32,
    "g" * 32,
    "a" * 32 + "\n",
    "a" * 31 + "/",
    "." * 32,
    "\u0661" * 32,
]


def ignore_error(store: str, chunk_id: str, error: object) -> None:
    """Ignore errors from individual stores; these tests don't check them."""


async def open_store(request: pytest.FixtureRequest, folder: Path, stack: contextlib.AsyncExitStack) -> ChunkStore:
    kind = request.param
    if kind == "bucket":
        s3 = request.getfixturevalue("s3")
        return await BucketStore.open(s3.bucket(s3.new_url()), "node1", capacity_bytes=GIB)
    if kind == "memory":
        return MemoryStore()
    disks = [
        open_disk(folder / f"node{number}", f"node{number}") for number in range(1, 4 if kind == "replicated" else 2)
    ]
    for disk in disks:
        stack.callback(disk.close)
    if kind == "disk":
        return disks[0]
    if kind == "replicated":
        return ReplicatedStore(disks, 2, 2, ignore_error)
    port = await stack.enter_async_context(serving(disks[0]))
    if kind == "tunnel":
        port = await stack.enter_async_context(tunnel_to(port))
    remote = RemoteStore("node1", "127.0.0.1", port, CLUSTER_SECRET, 10, may_be_local=kind != "remote")
    stack.push_async_callback(remote.close)
    return remote


# The S3 server takes several seconds to start.
BUCKET = pytest.param("bucket", marks=pytest.mark.lengthy)


@pytest.fixture(params=["memory", "disk", BUCKET, "remote", "shared memory", "tunnel", "replicated"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Any]:
    with driving() as (runner, stack):
        yield BlockingWrapper(runner, runner.run(open_store(request, tmp_path, stack)))


@pytest.mark.parametrize("size", [0, 1, 127, 128, 70_000, 4 << 20])
def test_get_returns_stored_chunk(store: Any, size: int) -> None:
    chunk = random_chunk(size)
    assert store.put(chunk)
    assert store.get(chunk.chunk_id) == chunk


def test_put_acknowledges_each_node_once(store: Any) -> None:
    receipts = store.put(random_chunk())
    assert len(set(receipts)) == len(receipts)
    assert set(receipts) <= set(store.name.split("+"))


def test_put_is_idempotent(store: Any) -> None:
    chunk = random_chunk()
    first = store.put(chunk)
    assert store.put(ChunkData(chunk.chunk_id, chunk.data, chunk.checksum)) == first
    assert store.get(chunk.chunk_id) == chunk
    assert store.page("", 10) == [chunk.chunk_id]


def test_concurrent_puts_of_same_chunk_keep_it_intact(store: Any) -> None:
    chunk = random_chunk(100_000)

    async def put_all() -> None:
        await asyncio.gather(*(store.inner.put(chunk) for _ in range(20)))

    store._runner.run(put_all())
    assert store.get(chunk.chunk_id) == chunk
    assert store.page("", 10) == [chunk.chunk_id]


def test_concurrent_small_puts_each_get_their_own_result(store: Any) -> None:
    good, wrong = [random_chunk(4096) for _ in range(40)], random_chunk(4096)
    wrong = ChunkData(wrong.chunk_id, b"other bytes", wrong.checksum)

    async def put_all() -> list[Any]:
        puts = [store.inner.put(chunk) for chunk in [*good[:20], wrong, *good[20:]]]
        return await asyncio.gather(*puts, return_exceptions=True)

    outcomes = store._runner.run(put_all())
    assert isinstance(outcomes.pop(20), ChunkRefused)
    assert all(isinstance(outcome, tuple) and outcome for outcome in outcomes)
    assert store.page("", 100) == sorted(chunk.chunk_id for chunk in good)
    assert [store.get(chunk.chunk_id) for chunk in good] == good


def test_put_rejects_checksum_mismatch(store: Any) -> None:
    chunk = random_chunk()
    with pytest.raises(ChunkRefused):
        store.put(ChunkData(chunk.chunk_id, chunk.data + b"!", chunk.checksum))
    with pytest.raises(ChunkMissing):
        store.get(chunk.chunk_id)


def test_rejected_put_keeps_existing_chunk(store: Any) -> None:
    chunk = random_chunk()
    store.put(chunk)
    with pytest.raises(ChunkRefused):
        store.put(ChunkData(chunk.chunk_id, b"other", chunk.checksum))
    assert store.get(chunk.chunk_id) == chunk


def test_put_rejects_malformed_checksum(store: Any) -> None:
    for checksum in ("", "0" * 31, "0" * 33, "G" * 32, "../" * 11):
        with pytest.raises(InvalidField, match="checksum"):
            store.put(ChunkData("a" * 32, b"x", checksum))


def test_invalid_chunk_id_is_rejected_without_side_effects(store: Any, tmp_path: Path) -> None:
    kept = random_chunk()
    store.put(kept)
    (tmp_path / "x").write_bytes(b"a file that ../../x would name")
    before = tree(tmp_path)
    for chunk_id in INVALID_IDS:
        with pytest.raises(InvalidField, match="chunk_id"):
            store.put(ChunkData(chunk_id, b"x", compute_checksum(b"x")))
        with pytest.raises(InvalidField, match="chunk_id"):
            store.get(chunk_id)
        with pytest.raises(InvalidField, match="chunk_id"):
            store.delete([kept.chunk_id, chunk_id])
    for token in filter(None, INVALID_IDS):
        with pytest.raises(InvalidField, match="page_token"):
            store.page(token, 10)
    assert tree(tmp_path) == before
    assert store.get(kept.chunk_id) == kept


def test_get_of_unknown_chunk_raises_chunk_missing(store: Any) -> None:
    with pytest.raises(ChunkMissing):
        store.get("0" * 32)


def test_delete_is_idempotent(store: Any) -> None:
    gone, kept = random_chunk(), random_chunk()
    store.put(gone)
    store.put(kept)
    assert store.delete([gone.chunk_id, "0" * 32]) == []
    assert store.delete([gone.chunk_id]) == []
    with pytest.raises(ChunkMissing):
        store.get(gone.chunk_id)
    assert store.get(kept.chunk_id) == kept


def test_deleting_an_empty_list_succeeds(store: Any) -> None:
    assert store.delete([]) == []


def test_deleted_chunk_can_be_stored_again(store: Any) -> None:
    chunk = random_chunk()
    store.put(chunk)
    store.delete([chunk.chunk_id])
    assert store.put(chunk)
    assert store.get(chunk.chunk_id) == chunk


@pytest.mark.parametrize("limit", [1, 2, 7, 25, 100])
def test_paging_lists_every_id_once_in_order(store: Any, limit: int) -> None:
    ids = {chunk.chunk_id for chunk in [random_chunk(10) for _ in range(20)]}
    ids |= {f"ab{number:030x}" for number in range(5)}  # same prefix, so these share a folder on disk
    for chunk_id in ids:
        store.put(make_chunk(b"x", chunk_id))
    seen: list[str] = []
    while page := store.page(seen[-1] if seen else "", limit):
        assert len(page) <= limit
        seen += page
    assert seen == sorted(ids)


def test_page_can_start_after_unknown_id(store: Any) -> None:
    for prefix in ("00", "7f", "ff"):
        store.put(make_chunk(b"x", prefix + "5" * 30))
    assert store.page("7f" + "4" * 30, 10) == ["7f" + "5" * 30, "ff" + "5" * 30]
    assert store.page("7f" + "6" * 30, 10) == ["ff" + "5" * 30]
    assert store.page("f" * 32, 10) == []
