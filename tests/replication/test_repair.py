"""Test repair with in-memory nodes. Chunks that can't currently be copied must not delay the others."""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.actions.nodes.node_watch import NodeWatch
from cloudgrpc.actions.nodes.nodes import Nodes
from cloudgrpc.actions.replication.chunk_copier import AT_ONCE, BATCH, ChunkCopier, Throttle
from cloudgrpc.actions.replication.node_pace import SLOW_COPY_S
from cloudgrpc.actions.replication.repair import Repair
from cloudgrpc.core.nodes.upkeep_limits import UpkeepLimits, is_within
from cloudgrpc.core.replication import repair
from cloudgrpc.errors import DiskFailed, NodeUnavailable
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.meta.replication import spread
from cloudgrpc.meta.replication.models import Chunk, Copy
from cloudgrpc.system.meters import Meters
from support.metadata.meta_database import HOUR, Meta, introduction
from support.metadata.transfers import FakeNode, cluster_id

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.errors import CloudError

pytestmark = pytest.mark.quick

PORTS = {"sick": 9001, "well": 9002, "target": 9003}
MORE = 10
FAILURES = {
    "its disk fails at each chunk": DiskFailed.told("the source cannot read it"),
    "it is out of reach": NodeUnavailable.told("the source does not answer"),
}


class Target(FakeNode):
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


class Town:
    """A gateway's repair job and three nodes. Only the "target" node accepts copies."""

    def __init__(self, database: Meta, failure: CloudError) -> None:
        self.database = database
        database.sql("DELETE FROM node")
        for name, port in PORTS.items():
            database.run(nodes.register, replace(introduction(name), port=port, is_read_only=name != "target"))
        self.target = Target("target", failure)
        self.stores = stores = {"sick": FakeNode("sick"), "well": FakeNode("well"), "target": self.target}
        stores["sick"].is_away = True  # unreachable for the gateway too, which would otherwise relay its chunks
        settings = config.Cluster(offline_after_s=3600)  # the nodes in these tests don't send heartbeats
        self.nodes = Nodes(
            database.database, settings, database.run(cluster_id), NodeWatch(), lambda node: stores[node.node_id]
        )
        fast, slow = Throttle(1e6, lambda: 0), Throttle(1e6, lambda: 0)
        carrier = ChunkCopier(database.database, self.nodes)
        self.repair = Repair(database.database, self.nodes, carrier, Meters(), fast=fast, slow=slow)

    async def round(self, stop: Callable[[], bool] = lambda: False) -> tuple[bool, bool]:
        survey = await self.database.database.read(spread.look, 2, HOUR, ["target"])
        return await self.repair.make_missing(survey, stop)


def fill(node_id: str, count: int, length: int = 1, prefix: str = "0") -> list[str]:
    """Create chunks with one copy each and return their IDs.

    The rows are inserted directly, because this many uploads would be slow.
    """
    ids = [prefix + new_id()[1:] for _ in range(count)]
    Chunk.insert_many([{"chunk_id": one, "length": length, "checksum": "c", "created_at": 1} for one in ids]).execute()
    Copy.insert_many([{"chunk": one, "node": node_id, "state": "good", "created_at": 1} for one in ids]).execute()
    return ids


@pytest.mark.parametrize("failure", FAILURES.values(), ids=list(FAILURES))
@pytest.mark.lengthy
def test_more_chunks_than_are_planned_at_once_that_cannot_be_copied_do_not_hold_up_the_others(
    database: Meta, failure: CloudError
) -> None:
    town = Town(database, failure)
    sick, (well,) = database.run(fill, "sick", BATCH + MORE), database.run(fill, "well", 1, prefix="f")

    async def main() -> None:
        assert await town.round() == (True, True)
        assert well not in town.target.asked  # the failing chunks were equally urgent and filled the first batch
        tried = len(town.target.asked)
        assert tried == BATCH if isinstance(failure, DiskFailed) else tried <= AT_ONCE
        assert await town.round() == (True, True)
        assert database.state(well, "target") == "good"
        assert len(town.target.asked) == tried + 1 + (MORE if isinstance(failure, DiskFailed) else 0)
        # With nothing else to do, repair retries the failing chunks and then pauses.
        assert await town.round() == (False, True)
        assert set(town.target.asked) == {*sick, well} or not isinstance(failure, DiskFailed)
        town.target.failure = None
        tried = len(town.target.asked)
        assert await town.round(lambda: len(town.target.asked) > tried) == (True, True)
        assert {database.state(one, "target") for one in town.target.asked[tried:]} == {"good"}

    asyncio.run(main())


def test_who_fails_again_and_again_waits_longer_but_not_for_ever() -> None:
    waits = [repair.setback_s(failures) for failures in range(1, 100)]
    assert waits[0] == repair.FIRST_SETBACK_S
    assert waits == sorted(waits)
    assert waits[-1] == repair.LONGEST_SETBACK_S


def test_repair_leaves_a_slow_line_free_for_as_long_as_it_has_used_it(database: Meta) -> None:
    town = Town(database, FAILURES["it is out of reach"])
    database.run(fill, "well", 2, 4 << 20)
    town.target.takes_s = SLOW_COPY_S

    def stop() -> bool:
        if town.target.begun_at:
            town.target.takes_s = 0
        return False

    asyncio.run(town.round(stop))
    first, second = town.target.begun_at
    assert second - first >= 1.9 * SLOW_COPY_S


@pytest.mark.parametrize("capped", ["well", "target"])
def test_repair_keeps_to_the_rate_of_either_node(database: Meta, capped: str) -> None:
    town = Town(database, FAILURES["it is out of reach"])
    database.run(fill, "well", 3, 1 << 19)
    town.stores[capped].limits = UpkeepLimits(repair_mib_s=2)
    asyncio.run(town.round())
    assert town.target.begun_at[2] - town.target.begun_at[0] >= 0.45


def test_a_node_outside_its_hours_gives_no_copies_and_holds_up_no_others(database: Meta) -> None:
    town = Town(database, FAILURES["it is out of reach"])
    database.run(fill, "sick", BATCH + MORE)
    well = database.run(fill, "well", 1)
    town.stores["sick"].limits = UpkeepLimits(is_paused=True)
    asyncio.run(town.round())
    assert town.target.asked == well


@pytest.mark.parametrize(
    ("hours", "within"),
    [("22-2", [0, 1, 22, 23]), ("1-3", [1, 2]), ("23-24", [23]), ("", range(24)), ("0-24", range(24))],
)
def test_hours_may_span_midnight(hours: str, within: list[int]) -> None:
    assert [hour for hour in range(24) if is_within(hours, hour)] == list(within)
