"""Test how a gateway chooses nodes for chunks based on their zones and health."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import config
from cloudgrpc.errors import DiskFailed, NodeRemoved, NodesTooFew, PoolFull
from cloudgrpc.meta import schema
from cloudgrpc.meta.nodes.models import Node, RemovedNode
from cloudgrpc.network import rpc
from cloudgrpc.servers.gateway.components import Foundation, GatewayComponents
from cloudgrpc.servers.gateway.external import ExternalServices
from cloudgrpc.servers.gateway.grpc_servers import build_server, build_services
from cloudgrpc.servers.node.membership import Membership, NodeProfile
from support.metadata.meta_database import Meta, opened, upload_request
from support.metadata.transfers import cut, reader
from support.program import PATIENCE_S
from support.servers.chunk_stores import KNOWN, SECRET, open_disk, serving

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator
    from pathlib import Path

    from cloudgrpc.chunks.disk import DiskStore
    from cloudgrpc.core.nodes.health import Health
    from cloudgrpc.meta.accounts.accounts import Caller

LARGE = 200 << 10  # bytes; a chunk of this size is sent to a node on its own
SMALL = 100  # bytes; a chunk of this size is batched with others for the same node
NUMBERS = itertools.count()


@dataclass
class Town:
    """An in-process gateway and the disks of its nodes."""

    components: GatewayComponents
    meta: Meta
    alice: Caller
    address: str
    folder: Path
    stack: contextlib.AsyncExitStack
    disks: dict[str, DiskStore] = field(default_factory=dict)

    async def add(self, node_id: str, zone: str = "") -> DiskStore:
        """Start a node and wait until it has joined."""
        joined = asyncio.Event()
        disk = open_disk(self.folder / f"{node_id}.{next(NUMBERS)}", node_id)
        self.stack.callback(disk.close)
        port = await self.stack.enter_async_context(serving(disk))
        place = NodeProfile("127.0.0.1", port, 1, zone=zone)
        membership = Membership(disk, place, self.address, KNOWN, lambda _pool: joined.set())
        keeping = asyncio.create_task(membership.keep())
        self.stack.push_async_callback(_ended, keeping)
        await asyncio.wait([keeping, asyncio.create_task(joined.wait())], return_when=asyncio.FIRST_COMPLETED)
        if keeping.done():
            keeping.result()
        self.disks[node_id] = disk
        return disk

    async def upload(self, size: int = SMALL) -> list[set[str]]:
        """Upload a file and return the nodes that store each of its chunks."""
        request = upload_request(self.alice, f"file{next(NUMBERS)}", size)
        answer = await self.components.transfers.uploads.upload(request, reader(cut(os.urandom(size))))
        chunks = self.meta.chunks_of(answer.file_id)
        return [self.holders(chunk_id) for chunk_id in chunks]

    def holders(self, chunk_id: str) -> set[str]:
        return {node_id for (node_id,) in self.meta.rows(f"SELECT node_id FROM copy WHERE chunk_id = '{chunk_id}'")}

    async def health(self, node_id: str) -> Health:
        self.components.cluster.nodes.forget_view()
        return self.components.cluster.nodes.health((await self.components.cluster.nodes.view())[node_id])


async def _ended(task: asyncio.Task[None]) -> None:
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@pytest.fixture
def meta(tmp_path: Path) -> Iterator[Meta]:
    with opened(config.Database(), tmp_path) as meta:
        meta.run(schema.migrate)
        yield meta


@contextlib.asynccontextmanager
async def town(meta: Meta, folder: Path) -> AsyncIterator[Town]:
    # Nodes only send their first heartbeat. A later one would bring a node back online after a test has marked it
    # offline.
    calm: dict[str, Any] = {"heartbeat_s": 3600, "offline_after_s": 7200, "node_timeout_s": PATIENCE_S}
    cluster = config.Cluster(secret=SECRET, **calm)
    whole = config.Config(data=config.Data(folder=str(folder)), cluster=cluster)
    alice = meta.enroll(quota=1 << 30)
    meta.sql("DELETE FROM node")
    async with contextlib.AsyncExitStack() as stack:
        components = GatewayComponents(
            Foundation(
                whole, meta.database, KNOWN, meta.run(schema.cluster_id), ExternalServices(_no_mail, None, _no_mail)
            )
        )
        stack.push_async_callback(components.close)
        server = build_server(components, whole, KNOWN, build_services(components))
        port = rpc.listen(server, "127.0.0.1", 0, "")
        await server.start()
        stack.push_async_callback(server.stop, None)
        yield Town(components, meta, alice, f"127.0.0.1:{port}", folder, stack)


async def _no_mail(email: str, code: str, _link: str) -> None:
    raise AssertionError(f"a code {code} for {email}")


def test_every_chunk_has_a_copy_in_each_of_two_zones(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with town(meta, tmp_path) as here:
            zones = {"east1": "east", "east2": "east", "west1": "west", "west2": "west"}
            for node_id, zone in zones.items():
                await here.add(node_id, zone)
            spread: list[set[str]] = []
            # The node within a zone is chosen at random, so keep uploading until every node has been chosen.
            while len(spread) < 12 or set().union(*spread) != set(zones):
                spread += await here.upload()
                assert {zones[node_id] for node_id in spread[-1]} == {"east", "west"}
                assert len(spread) < 100

    asyncio.run(main())


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_a_node_whose_calls_fail_gets_no_new_chunks_until_they_succeed_again(
    meta: Meta, tmp_path: Path, caplog: pytest.LogCaptureFixture, size: int
) -> None:
    caplog.set_level("INFO", "cloudgrpc.actions.nodes.nodes")

    async def main() -> None:
        async with town(meta, tmp_path) as here:
            for node_id in ("node1", "node2", "node3"):
                await here.add(node_id)
            sick = here.disks["node1"]
            whole = sick.put_each
            tries = 0

            async def fail(chunks: Any) -> Any:
                nonlocal tries
                tries += len(chunks)
                return [DiskFailed(node_id="node1", reason="Input/output error") for _ in chunks]

            sick.put_each = fail  # type: ignore[method-assign]
            while not (await here.health("node1")).reason:
                assert await here.upload(size) == [{"node2", "node3"}]
                assert tries < 10
            found = await here.health("node1")
            assert found.reason == "100% of recent requests to the node failed"
            assert (found.is_unwell, found.score, found.error_rate) == (True, 0, 1)
            before = tries
            for _ in range(5):
                assert await here.upload(size) == [{"node2", "node3"}]
            assert tries == before

            sick.put_each = whole  # type: ignore[method-assign]
            while (found := await here.health("node1")).reason:
                assert "node1" not in (await here.upload(size))[0]
                await here.components.cluster.nodes.probe()
            assert found.latency_s is not None
            told = [message for message in caplog.messages if "healthy" in message or "new chunks" in message]
            words = (
                # 3 out of 4 calls, but the exact figure varies because failures lose weight over time.
                r"this gateway has stopped sending new chunks to node1: \d\d% of recent requests to the node failed"
            )
            assert re.fullmatch(words, told[0])
            assert told[1:] == ["node1 is healthy again"]
            spread = [holders for _ in range(20) for holders in await here.upload(size)]
            assert any("node1" in holders for holders in spread)

    asyncio.run(main())


def test_an_unwell_node_is_used_while_the_others_do_not_suffice(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with town(meta, tmp_path) as here:
            for node_id in ("node1", "node2"):
                await here.add(node_id)
            for _ in range(3):
                here.components.cluster.nodes._watch.note("node1", DiskFailed(node_id="node1", reason="r"))
            assert (await here.health("node1")).is_unwell
            assert await here.upload() == [{"node1", "node2"}]
            assert (await here.components.monitoring.overviews.status()).can_write

    asyncio.run(main())


def test_with_too_few_nodes_nothing_is_kept_and_it_is_not_told_as_a_lack_of_space(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with town(meta, tmp_path) as here:
            for node_id in ("node1", "node2"):
                await here.add(node_id)
            meta.sql("UPDATE node SET is_online = FALSE WHERE node_id = 'node1'")
            here.components.cluster.nodes.forget_view()
            with pytest.raises(NodesTooFew, match="Only 1 of the 2 required storage nodes are online"):
                await here.upload()

    asyncio.run(main())


def test_a_removed_node_is_told_so_and_ends(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with town(meta, tmp_path) as here:
            disk = await here.add("node1")
            keeping = Membership(disk, NodeProfile("127.0.0.1", 9, 1), here.address, KNOWN, lambda _pool: None).keep()
            meta.run(remove, "node1")
            with pytest.raises(NodeRemoved, match="removed node node1"):
                await asyncio.wait_for(keeping, PATIENCE_S)

    asyncio.run(main())


def remove(node_id: str) -> None:
    row = Node.get_by_id(node_id)
    RemovedNode.insert(instance_id=row.instance_id, node_id=node_id, removed_at=1).execute()
    Node.delete().where(Node.node_id == node_id).execute()


def test_a_pool_whose_free_nodes_are_away_is_not_called_full(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with town(meta, tmp_path) as here:
            for node_id in ("full", "free", "away"):
                await here.add(node_id)
            meta.set_offline("away")
            for node_id, error in (("full", NodesTooFew), ("away", PoolFull)):
                meta.sql(f"UPDATE node SET used_bytes = capacity_bytes WHERE node_id = '{node_id}'")
                here.components.cluster.nodes.forget_view()
                with pytest.raises(error):
                    await here.upload()

    asyncio.run(main())


@pytest.mark.parametrize("is_small", [True, False])
def test_a_full_second_node_stops_uploads_only_if_it_is_as_large_as_the_first(
    meta: Meta, tmp_path: Path, is_small: bool
) -> None:
    async def main() -> None:
        async with town(meta, tmp_path) as here:
            for node_id in ("server", "box"):
                await here.add(node_id)
            meta.sql(f"UPDATE node SET capacity_bytes = {1 << 30}")
            if is_small:
                meta.sql(f"UPDATE node SET capacity_bytes = {120 << 30} WHERE node_id = 'server'")
            here.components.cluster.nodes.forget_view()
            assert await here.components.cluster.nodes.copies() == (2, 2)
            assert await here.upload() == [{"server", "box"}]

            meta.sql("UPDATE node SET used_bytes = capacity_bytes WHERE node_id = 'box'")
            here.components.cluster.nodes.forget_view()
            if is_small:
                assert await here.upload() == [{"server"}]
            else:
                with pytest.raises(PoolFull):
                    await here.upload()

    asyncio.run(main())


def test_a_pool_with_a_disk_that_is_mounted_read_only_is_not_called_full(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with town(meta, tmp_path) as here:
            for node_id in ("sound", "broken"):
                await here.add(node_id)
            reason = "mounted_read_only {}"
            meta.sql(f"UPDATE node SET is_read_only = TRUE, read_only_reason = '{reason}' WHERE node_id = 'broken'")
            here.components.cluster.nodes.forget_view()
            with pytest.raises(NodesTooFew, match="can't write to its disk"):
                await here.upload()

    asyncio.run(main())
