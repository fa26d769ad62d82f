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
from cloudgrpc.common.network import rpc
from cloudgrpc.errors import DiskFailed, NodeRemoved, NodesTooFew, PoolFull
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.nodes.models import Node, RemovedNode
from cloudgrpc.gateway.process.components import GatewayComponents
from cloudgrpc.gateway.process.components.shared import GatewayDependencies
from cloudgrpc.gateway.process.external_services import ExternalServices
from cloudgrpc.gateway.process.grpc_servers import build_client_server, build_services
from cloudgrpc.node.membership import ClusterMembership, NodeProfile
from support.metadata.meta_database import Meta, opened, upload_request
from support.metadata.transfers import reader, split_into_pieces
from support.processes.program import PATIENCE_S
from support.servers.chunk_stores import CLUSTER_SECRET, SECRET, open_disk, serving

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator
    from pathlib import Path

    from cloudgrpc.core.nodes.health import NodeHealth
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.node.stores.disk import DiskStore

LARGE = 200 << 10  # bytes; a chunk of this size is sent to a node on its own
SMALL = 100  # bytes; a chunk of this size is batched with others for the same node
NUMBERS = itertools.count()


@dataclass
class PlacementHarness:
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
        profile = NodeProfile("127.0.0.1", port, 1, zone=zone)
        membership = ClusterMembership(disk, profile, self.address, CLUSTER_SECRET, lambda _pool: joined.set())
        keep_alive = asyncio.create_task(membership.run())
        self.stack.push_async_callback(_cancel_task, keep_alive)
        await asyncio.wait([keep_alive, asyncio.create_task(joined.wait())], return_when=asyncio.FIRST_COMPLETED)
        if keep_alive.done():
            keep_alive.result()
        self.disks[node_id] = disk
        return disk

    async def upload(self, size: int = SMALL) -> list[set[str]]:
        """Upload a file and return the nodes that store each of its chunks."""
        request = upload_request(self.alice, f"file{next(NUMBERS)}", size)
        result = await self.components.transfers.uploads.upload(request, reader(split_into_pieces(os.urandom(size))))
        chunks = self.meta.chunks_of(result.file_id)
        return [self.holders(chunk_id) for chunk_id in chunks]

    def holders(self, chunk_id: str) -> set[str]:
        return {node_id for (node_id,) in self.meta.rows(f"SELECT node_id FROM copy WHERE chunk_id = '{chunk_id}'")}

    async def health(self, node_id: str) -> NodeHealth:
        self.components.cluster.nodes.invalidate_view()
        return self.components.cluster.nodes.health((await self.components.cluster.nodes.view())[node_id])


async def _cancel_task(task: asyncio.Task[None]) -> None:
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@pytest.fixture
def meta(tmp_path: Path) -> Iterator[Meta]:
    with opened(config.Database(), tmp_path) as meta:
        meta.run(schema.migrate)
        yield meta


@contextlib.asynccontextmanager
async def start_cluster(meta: Meta, folder: Path) -> AsyncIterator[PlacementHarness]:
    # Nodes only send their first heartbeat. A later one would bring a node back online after a test has marked it
    # offline.
    timeouts: dict[str, Any] = {"heartbeat_s": 3600, "offline_after_s": 7200, "node_timeout_s": PATIENCE_S}
    cluster = config.Cluster(secret=SECRET, **timeouts)
    original_put_each = config.Config(data=config.Data(folder=str(folder)), cluster=cluster)
    alice = meta.enroll(quota=1 << 30)
    meta.sql("DELETE FROM node")
    async with contextlib.AsyncExitStack() as stack:
        components = GatewayComponents(
            GatewayDependencies(
                original_put_each,
                meta.database,
                CLUSTER_SECRET,
                meta.run(schema.cluster_id),
                ExternalServices(_fail_on_email, None, _fail_on_email),
            )
        )
        stack.push_async_callback(components.registry.close)
        server = build_client_server(components, original_put_each, CLUSTER_SECRET, build_services(components))
        port = rpc.listen(server, "127.0.0.1", 0, "")
        await server.start()
        stack.push_async_callback(server.stop, None)
        yield PlacementHarness(components, meta, alice, f"127.0.0.1:{port}", folder, stack)


async def _fail_on_email(email: str, code: str, _link: str) -> None:
    raise AssertionError(f"a code {code} for {email}")


def test_every_chunk_has_copy_in_both_zones(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            zones = {"east1": "east", "east2": "east", "west1": "west", "west2": "west"}
            for node_id, zone in zones.items():
                await cluster.add(node_id, zone)
            spread: list[set[str]] = []
            # The node within a zone is chosen at random, so keep uploading until every node has been chosen.
            while len(spread) < 12 or set().union(*spread) != set(zones):
                spread += await cluster.upload()
                assert {zones[node_id] for node_id in spread[-1]} == {"east", "west"}
                assert len(spread) < 100

    asyncio.run(main())


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_failing_node_gets_no_new_chunks_until_it_recovers(
    meta: Meta, tmp_path: Path, caplog: pytest.LogCaptureFixture, size: int
) -> None:
    caplog.set_level("INFO", "cloudgrpc.gateway.actions.nodes.nodes")

    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            for node_id in ("node1", "node2", "node3"):
                await cluster.add(node_id)
            failing_disk = cluster.disks["node1"]
            original_put_each = failing_disk.put_each
            attempts = 0

            async def fail(chunks: Any) -> Any:
                nonlocal attempts
                attempts += len(chunks)
                return [DiskFailed(node_id="node1", reason="Input/output error") for _ in chunks]

            failing_disk.put_each = fail  # type: ignore[method-assign]
            while not (await cluster.health("node1")).reason:
                assert await cluster.upload(size) == [{"node2", "node3"}]
                assert attempts < 10
            health = await cluster.health("node1")
            assert health.reason == "100% of recent requests to the node failed"
            assert (health.is_faulty, health.score, health.error_rate) == (True, 0, 1)
            before = attempts
            for _ in range(5):
                assert await cluster.upload(size) == [{"node2", "node3"}]
            assert attempts == before

            failing_disk.put_each = original_put_each  # type: ignore[method-assign]
            while (health := await cluster.health("node1")).reason:
                assert "node1" not in (await cluster.upload(size))[0]
                await cluster.components.cluster.nodes.probe()
            assert health.latency_s is not None
            messages = [message for message in caplog.messages if "healthy" in message or "new chunks" in message]
            pattern = (
                # 3 out of 4 calls, but the exact figure varies because failures lose weight over time.
                r"this gateway has stopped sending new chunks to node1: \d\d% of recent requests to the node failed"
            )
            assert re.fullmatch(pattern, messages[0])
            assert messages[1:] == ["node1 is healthy again"]
            spread = [holders for _ in range(20) for holders in await cluster.upload(size)]
            assert any("node1" in holders for holders in spread)

    asyncio.run(main())


def test_unhealthy_node_is_used_if_too_few_others_are_available(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            for node_id in ("node1", "node2"):
                await cluster.add(node_id)
            for _ in range(3):
                cluster.components.cluster.nodes._watch.record_request("node1", DiskFailed(node_id="node1", reason="r"))
            assert (await cluster.health("node1")).is_faulty
            assert await cluster.upload() == [{"node1", "node2"}]
            assert (await cluster.components.monitoring.status_collector.status()).can_write

    asyncio.run(main())


def test_too_few_nodes_fails_upload_without_reporting_pool_full(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            for node_id in ("node1", "node2"):
                await cluster.add(node_id)
            meta.sql("UPDATE node SET is_online = FALSE WHERE node_id = 'node1'")
            cluster.components.cluster.nodes.invalidate_view()
            with pytest.raises(NodesTooFew, match="Only 1 of the 2 required storage nodes are online"):
                await cluster.upload()

    asyncio.run(main())


def test_removed_node_stops_with_node_removed_error(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            disk = await cluster.add("node1")
            keep_alive = ClusterMembership(
                disk, NodeProfile("127.0.0.1", 9, 1), cluster.address, CLUSTER_SECRET, lambda _pool: None
            ).run()
            meta.run(remove, "node1")
            with pytest.raises(NodeRemoved, match="removed node node1"):
                await asyncio.wait_for(keep_alive, PATIENCE_S)

    asyncio.run(main())


def remove(node_id: str) -> None:
    row = Node.get_by_id(node_id)
    RemovedNode.insert(instance_id=row.instance_id, node_id=node_id, removed_at=1).execute()
    Node.delete().where(Node.node_id == node_id).execute()


def test_pool_is_not_reported_full_when_nodes_with_space_are_offline(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            for node_id in ("full", "free", "away"):
                await cluster.add(node_id)
            meta.set_offline("away")
            for node_id, error in (("full", NodesTooFew), ("away", PoolFull)):
                meta.sql(f"UPDATE node SET used_bytes = capacity_bytes WHERE node_id = '{node_id}'")
                cluster.components.cluster.nodes.invalidate_view()
                with pytest.raises(error):
                    await cluster.upload()

    asyncio.run(main())


@pytest.mark.parametrize("is_small", [True, False])
def test_full_second_node_blocks_uploads_only_if_as_large_as_first(meta: Meta, tmp_path: Path, is_small: bool) -> None:
    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            for node_id in ("server", "box"):
                await cluster.add(node_id)
            meta.sql(f"UPDATE node SET capacity_bytes = {1 << 30}")
            if is_small:
                meta.sql(f"UPDATE node SET capacity_bytes = {120 << 30} WHERE node_id = 'server'")
            cluster.components.cluster.nodes.invalidate_view()
            assert await cluster.components.cluster.nodes.copy_counts() == (2, 2)
            assert await cluster.upload() == [{"server", "box"}]

            meta.sql("UPDATE node SET used_bytes = capacity_bytes WHERE node_id = 'box'")
            cluster.components.cluster.nodes.invalidate_view()
            if is_small:
                assert await cluster.upload() == [{"server"}]
            else:
                with pytest.raises(PoolFull):
                    await cluster.upload()

    asyncio.run(main())


def test_pool_with_read_only_disk_is_not_reported_full(meta: Meta, tmp_path: Path) -> None:
    async def main() -> None:
        async with start_cluster(meta, tmp_path) as cluster:
            for node_id in ("sound", "broken"):
                await cluster.add(node_id)
            reason = "mounted_read_only {}"
            meta.sql(f"UPDATE node SET is_read_only = TRUE, read_only_reason = '{reason}' WHERE node_id = 'broken'")
            cluster.components.cluster.nodes.invalidate_view()
            with pytest.raises(NodesTooFew, match="can't write to its disk"):
                await cluster.upload()

    asyncio.run(main())
