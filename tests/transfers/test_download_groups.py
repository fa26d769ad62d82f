"""Test that concurrent small downloads share requests to nodes, without depending on each other."""

import asyncio
from types import SimpleNamespace

import pytest

from cloudgrpc.gateway.actions.transfers.download_groups import DownloadGroups
from support.runs.waiting import async_wait_until

pytestmark = pytest.mark.quick


class SlowNodes:
    """Stores each chunk's ID as its content. A request for the chunk "hung" never finishes."""

    def __init__(self):
        self.requests = []

    async def fetch(self, chunks):
        chunk_ids = [chunk.chunk_id for chunk in chunks]
        self.requests.append(chunk_ids)
        await (asyncio.Event().wait() if "hung" in chunk_ids else asyncio.sleep(0))
        return {chunk_id: chunk_id.encode() for chunk_id in chunk_ids}


def read(groups, account_id, chunk_id):
    return asyncio.create_task(groups.read(account_id, SimpleNamespace(chunk_id=chunk_id, length=1, seal=None)))


def test_concurrent_reads_share_a_request_that_survives_a_disconnect():
    nodes = SlowNodes()

    async def work():
        groups = DownloadGroups(nodes)
        first, *others = (read(groups, "alice", chunk_id) for chunk_id in "abc")
        await asyncio.sleep(0)
        first.cancel()
        assert await asyncio.gather(*others) == [b"b", b"c"]
        assert await read(groups, "alice", "d") == b"d"

    asyncio.run(work())
    assert nodes.requests == [["a", "b", "c"], ["d"]]


def test_hung_node_affects_no_other_account_and_leaves_the_file_to_an_ordinary_download():
    async def work():
        groups = DownloadGroups(SlowNodes())
        assert await asyncio.gather(read(groups, "alice", "hung"), read(groups, "bob", "b")) == [None, b"b"]

    asyncio.run(work())


def test_read_that_arrives_during_a_request_starts_the_next_group():
    nodes = SlowNodes()

    async def work():
        groups = DownloadGroups(nodes)
        first = read(groups, "alice", "hung")
        await async_wait_until(lambda: nodes.requests, "the first request")
        assert await read(groups, "alice", "b") == b"b"
        await first

    asyncio.run(work())
