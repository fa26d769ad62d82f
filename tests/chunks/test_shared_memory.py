"""Test sending chunks through shared memory to a node on the same machine."""

import asyncio
import contextlib
import copy
import gc
import os
import sys
import threading
from pathlib import Path

import pytest

from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.network import shared_memory
from cloudgrpc.common.network.shared_memory import MAX_CONNECTIONS, TOKEN_BYTES, SharedMemoryClient, SharedMemoryServer
from cloudgrpc.common.system.durable_io import DiskOperations
from cloudgrpc.common.trust.secrets import SharedSecret
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, ClusterSecretWrong, DiskFull, NodeUnavailable
from support.processes.program import HOST, PATIENCE_S
from support.runs.waiting import async_wait_until
from support.servers.chunk_stores import CLUSTER_SECRET, open_disk, random_chunk, serving, tunnel_to

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="shared memory is only used on Linux")

LARGE_BYTES = 1 << 20


class HangingDisk(DiskOperations):
    """A disk whose first write waits for `resume`."""

    def __init__(self):
        self.is_hanging = False
        self.resume = threading.Event()

    def write(self, descriptor, pieces):
        if sum(map(len, pieces)) > LARGE_BYTES and not self.is_hanging:
            self.is_hanging = True
            self.resume.wait(PATIENCE_S)
        super().write(descriptor, pieces)


def list_buffers(pid="self"):
    """Return the inodes of the shared buffers that a process has mapped."""
    return {line.split()[4] for line in Path(f"/proc/{pid}/maps").read_text().splitlines() if "memfd:chunks" in line}


def connect(port, secret=CLUSTER_SECRET, **options):
    return contextlib.aclosing(ClosingStore("node1", HOST, port, secret, PATIENCE_S, may_be_local=True, **options))


class ClosingStore(RemoteStore):
    aclose = RemoteStore.close


@pytest.mark.quick
def test_concurrent_transfers_reuse_a_limited_number_of_buffers(tmp_path):
    async def work(disk):
        before = list_buffers()
        chunks = [random_chunk(LARGE_BYTES) for _ in range(3 * MAX_CONNECTIONS)]
        async with serving(disk) as port, connect(port) as store:
            await asyncio.gather(*map(store.put, chunks))
            assert await asyncio.gather(*(store.get(chunk.chunk_id) for chunk in chunks)) == chunks
            assert 0 < len(list_buffers() - before) <= MAX_CONNECTIONS

    with contextlib.closing(open_disk(tmp_path)) as disk:
        asyncio.run(work(disk))


@pytest.mark.quick
def test_idle_buffers_are_freed_and_later_transfers_still_work(tmp_path, monkeypatch, request):
    monkeypatch.setattr(shared_memory, "IDLE_S", 0)
    # An idle process may not collect garbage for a long time.
    gc.disable()
    request.addfinalizer(gc.enable)

    async def work(disk):
        before = list_buffers()
        async with serving(disk) as port, connect(port) as store:
            await store.put(chunk := random_chunk(LARGE_BYTES))
            with pytest.raises(ChunkMissing):
                await store.fetch("0" * 32)
            await async_wait_until(lambda: list_buffers() <= before, "the buffers to be freed")
            assert await store.get(chunk.chunk_id) == chunk

    with contextlib.closing(open_disk(tmp_path)) as disk:
        asyncio.run(work(disk))


@pytest.mark.quick
@pytest.mark.parametrize(("wrong_token", "expected"), [(None, b"chunk"), ("node_token", None), ("gateway_token", None)])
def test_connection_is_only_used_if_both_tokens_match(wrong_token, expected):
    async def echo(_method, message):
        return bytes(message)

    async def work():
        server = SharedMemoryServer()

        async def invite(invitation):
            received = copy.deepcopy(invitation)
            if wrong_token:
                setattr(received, wrong_token, bytes(TOKEN_BYTES))
            return await server.connect(received, echo)

        with contextlib.closing(SharedMemoryClient(server.port, invite)) as client:
            assert await client.call("StoreChunk", b"chunk") == expected
        # Let the node start its task, which closes the socket when it ends.
        await asyncio.sleep(0)
        await server.stop()

    asyncio.run(work())


@pytest.mark.quick
def test_abandoned_write_to_hanging_disk_neither_blocks_nor_damages_other_chunks(tmp_path):
    operations = HangingDisk()
    stuck, other = random_chunk(LARGE_BYTES, "0" * 32), random_chunk(LARGE_BYTES, "1" * 32)

    async def work(disk):
        async with serving(disk) as port, connect(port) as store:
            put = asyncio.create_task(store.put(stuck))
            await async_wait_until(lambda: operations.is_hanging, "the write")
            put.cancel()
            await asyncio.wait([put])
            await store.put(other)
            operations.resume.set()
            await async_wait_until((tmp_path / "00" / stuck.chunk_id).exists, "the abandoned chunk")
            assert [await store.get(stuck.chunk_id), await store.get(other.chunk_id)] == [stuck, other]

    with contextlib.closing(open_disk(tmp_path, disk=operations)) as disk:
        asyncio.run(work(disk))


@pytest.mark.quick
def test_node_cancels_a_request_that_the_gateway_has_given_up_on():
    events = []

    async def hang(_method, _message):
        events.append("started")
        try:
            await asyncio.Event().wait()
        finally:
            events.append("cancelled")

    async def work():
        server = SharedMemoryServer()
        client = SharedMemoryClient(server.port, lambda invitation: server.connect(invitation, hang))
        call = asyncio.create_task(client.call("StoreChunk", b"chunk"))
        await async_wait_until(lambda: events, "the request")
        call.cancel()
        await async_wait_until(lambda: "cancelled" in events, "the cancellation")
        await server.stop()

    asyncio.run(work())


@pytest.mark.quick
def test_hanging_disk_stops_accepting_chunks_after_the_gateway_has_given_up(tmp_path):
    operations = HangingDisk()

    async def work(disk):
        disk.max_write_s = 2
        async with serving(disk) as port, connect(port) as store:
            put = asyncio.create_task(store.put(random_chunk(LARGE_BYTES)))
            await async_wait_until(lambda: operations.is_hanging, "the write")
            put.cancel()
            try:
                await asyncio.sleep(disk.max_write_s)
                assert "isn't responding" in (await disk.usage()).read_only_reason
            finally:
                operations.resume.set()

    with contextlib.closing(open_disk(tmp_path, disk=operations)) as disk:
        asyncio.run(work(disk))


@pytest.mark.quick
def test_disk_errors_reach_the_gateway_and_count_against_the_node(tmp_path):
    chunk, reports = random_chunk(LARGE_BYTES, "0" * 32), []

    async def work(disk):
        async with serving(disk) as port, connect(port, watch=reports.append) as store:
            await store.put(chunk)
            with pytest.raises(DiskFull):
                await store.put(random_chunk(LARGE_BYTES))
            (tmp_path / "00" / chunk.chunk_id).write_bytes(b"damaged")
            with pytest.raises(ChunkCorrupt):
                await store.fetch(chunk.chunk_id)

    with contextlib.closing(open_disk(tmp_path, capacity_bytes=LARGE_BYTES)) as disk:
        asyncio.run(work(disk))
    assert [type(report) for report in reports] == [type(None), DiskFull, ChunkCorrupt]


@pytest.mark.quick
def test_stopped_node_is_unavailable_although_its_folder_is_readable(tmp_path):
    async def work(disk):
        async with contextlib.AsyncExitStack() as node:
            port = await node.enter_async_context(serving(disk))
            async with connect(port) as store:
                await store.put(chunk := random_chunk())
                await node.aclose()
                with pytest.raises(NodeUnavailable):
                    await store.get(chunk.chunk_id)

    with contextlib.closing(open_disk(tmp_path)) as disk:
        asyncio.run(work(disk))


@pytest.mark.quick
def test_node_shares_no_memory_without_the_cluster_secret_or_through_a_tunnel(tmp_path):
    async def work(disk):
        before = list_buffers()
        async with serving(disk) as port, tunnel_to(port) as tunnel_port:
            async with connect(port, SharedSecret.from_values("another secret")) as store:
                with pytest.raises(ClusterSecretWrong):
                    await store.put(random_chunk())
            async with connect(tunnel_port) as store:
                await store.put(random_chunk())
                assert list_buffers() <= before

    with contextlib.closing(open_disk(tmp_path)) as disk:
        asyncio.run(work(disk))


def test_real_nodes_share_memory_with_their_gateway_by_default(make_cluster):
    cluster = make_cluster(nodes=2)
    user, data = cluster.enroll("local@example.com"), os.urandom(LARGE_BYTES)

    def shares_memory_with_both():
        assert user.download(user.upload("a.bin", data).file_id) == data
        return all(list_buffers(cluster.node(node_id).pid) for node_id in ("node1", "node2"))

    cluster.wait(shares_memory_with_both, what="shared buffers")
