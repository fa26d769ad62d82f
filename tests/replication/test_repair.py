"""Test repair with in-memory nodes. Chunks that can't currently be copied must not delay the others."""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.core.nodes.maintenance_limits import MaintenanceLimits, is_within_hours
from cloudgrpc.core.replication import repair
from cloudgrpc.errors import DiskFailed, NodeUnavailable
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats
from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
from cloudgrpc.gateway.actions.replication.chunk_copier import BATCH, MAX_CONCURRENT_COPIES, ChunkCopier, Throttle
from cloudgrpc.gateway.actions.replication.repair import ChunkRepair
from cloudgrpc.gateway.actions.replication.repair_throttle import SLOW_COPY_S
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import spread
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy
from support.metadata.meta_database import HOUR, Meta, node_registration
from support.metadata.transfers import FakeNode, cluster_id

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.errors import CloudError

pytestmark = pytest.mark.quick

PORTS = {"sick": 9001, "well": 9002, "target": 9003}
EXTRA_CHUNKS = 10
FAILURES = {
    "its disk fails at each chunk": DiskFailed.with_message("the source cannot read it"),
    "it is out of reach": NodeUnavailable.with_message("the source does not answer"),
}


class RepairTargetNode(FakeNode):
    """A node that records which chunks it's asked to copy. Copying from the port of the "sick" node fails."""

    def __init__(self, name: str, failure: CloudError) -> None:
        super().__init__(name)
        self.failure: CloudError | None = failure
        self.asked: list[str] = []
        self.begun_at: list[float] = []
        self.takes_s = 0.0

    async def copy_from(self, chunk_id: str, checksum: str, host: str, port: int, source_id: str = "") -> None:
        self.asked.append(chunk_id)
        self.begun_at.append(time.monotonic())
        if self.takes_s:
            await asyncio.sleep(self.takes_s)
        if port == PORTS["sick"] and self.failure:
            raise self.failure


class RepairHarness:
    """A gateway's repair job and three nodes. Only the "target" node accepts copies."""

    def __init__(self, database: Meta, failure: CloudError) -> None:
        self.database = database
        database.sql("DELETE FROM node")
        for name, port in PORTS.items():
            database.run(nodes.register, replace(node_registration(name), port=port, is_read_only=name != "target"))
        self.target = RepairTargetNode("target", failure)
        self.stores = stores = {"sick": FakeNode("sick"), "well": FakeNode("well"), "target": self.target}
        stores["sick"].is_away = True  # unreachable for the gateway too, which would otherwise relay its chunks
        settings = config.Cluster(offline_after_s=3600)  # the nodes in these tests don't send heartbeats
        self.nodes = NodeRegistry(
            database.database, settings, database.run(cluster_id), NodeStats(), lambda node: stores[node.node_id]
        )
        fast, slow = Throttle(1e6, lambda: 0), Throttle(1e6, lambda: 0)
        copier = ChunkCopier(database.database, self.nodes)
        self.repair = ChunkRepair(database.database, self.nodes, copier, ProcessMetrics(), fast=fast, slow=slow)

    async def run_repair(self, stop: Callable[[], bool] = lambda: False) -> tuple[bool, bool]:
        survey = await self.database.database.read(spread.take_survey, 2, HOUR, ["target"])
        return await self.repair.restore_missing(survey, stop)


def fill(node_id: str, count: int, length: int = 1, prefix: str = "0") -> list[str]:
    """Create chunks with one copy each and return their IDs.

    The rows are inserted directly, because this many uploads would be slow.
    """
    ids = [prefix + new_id()[1:] for _ in range(count)]
    Chunk.insert_many(
        [{"chunk_id": chunk_id, "length": length, "checksum": "c", "created_at": 1} for chunk_id in ids]
    ).execute()
    Copy.insert_many(
        [{"chunk": chunk_id, "node": node_id, "state": "good", "created_at": 1} for chunk_id in ids]
    ).execute()
    return ids


@pytest.mark.parametrize("failure", FAILURES.values(), ids=list(FAILURES))
@pytest.mark.lengthy
def test_over_a_batch_of_uncopyable_chunks_does_not_block_repair_of_others(database: Meta, failure: CloudError) -> None:
    cluster = RepairHarness(database, failure)
    sick, (well,) = database.run(fill, "sick", BATCH + EXTRA_CHUNKS), database.run(fill, "well", 1, prefix="f")

    async def main() -> None:
        assert await cluster.run_repair() == (True, True)
        assert well not in cluster.target.asked  # the failing chunks were equally urgent and filled the first batch
        attempts = len(cluster.target.asked)
        assert attempts == BATCH if isinstance(failure, DiskFailed) else attempts <= MAX_CONCURRENT_COPIES
        assert await cluster.run_repair() == (True, True)
        assert database.state(well, "target") == "good"
        assert len(cluster.target.asked) == attempts + 1 + (EXTRA_CHUNKS if isinstance(failure, DiskFailed) else 0)
        # With nothing else to do, repair retries the failing chunks and then pauses.
        assert await cluster.run_repair() == (False, True)
        assert set(cluster.target.asked) == {*sick, well} or not isinstance(failure, DiskFailed)
        cluster.target.failure = None
        attempts = len(cluster.target.asked)
        assert await cluster.run_repair(lambda: len(cluster.target.asked) > attempts) == (True, True)
        assert {database.state(chunk_id, "target") for chunk_id in cluster.target.asked[attempts:]} == {"good"}

    asyncio.run(main())


def test_repair_backoff_grows_with_failures_up_to_limit() -> None:
    waits = [repair.COPY_BACKOFF.delay_s(failures) for failures in range(1, 2000)]
    assert waits[:3] == [30, 60, 120]
    assert waits == sorted(waits)
    assert waits[-1] == 3600


def test_repair_leaves_slow_connection_idle_for_as_long_as_it_was_used(database: Meta) -> None:
    cluster = RepairHarness(database, FAILURES["it is out of reach"])
    database.run(fill, "well", 2, 4 << 20)
    cluster.target.takes_s = SLOW_COPY_S

    def stop() -> bool:
        if cluster.target.begun_at:
            cluster.target.takes_s = 0
        return False

    asyncio.run(cluster.run_repair(stop))
    first, second = cluster.target.begun_at
    assert second - first >= 1.9 * SLOW_COPY_S


@pytest.mark.parametrize("capped", ["well", "target"])
def test_repair_respects_rate_limit_of_source_and_target(database: Meta, capped: str) -> None:
    cluster = RepairHarness(database, FAILURES["it is out of reach"])
    database.run(fill, "well", 3, 1 << 19)
    cluster.stores[capped].limits = MaintenanceLimits(repair_mib_s=2)
    asyncio.run(cluster.run_repair())
    assert cluster.target.begun_at[2] - cluster.target.begun_at[0] >= 0.45


def test_node_outside_maintenance_hours_is_skipped_without_blocking_repair(database: Meta) -> None:
    cluster = RepairHarness(database, FAILURES["it is out of reach"])
    database.run(fill, "sick", BATCH + EXTRA_CHUNKS)
    well = database.run(fill, "well", 1)
    cluster.stores["sick"].limits = MaintenanceLimits(is_paused=True)
    asyncio.run(cluster.run_repair())
    assert cluster.target.asked == well


@pytest.mark.parametrize(
    ("hours", "within"),
    [("22-2", [0, 1, 22, 23]), ("1-3", [1, 2]), ("23-24", [23]), ("", range(24)), ("0-24", range(24))],
)
def test_maintenance_hours_can_span_midnight(hours: str, within: list[int]) -> None:
    assert [hour for hour in range(24) if is_within_hours(hours, hour)] == list(within)
