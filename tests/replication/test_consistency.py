"""Test that the consistency check reports no false positives when the cluster changes while it's running."""

from __future__ import annotations

import asyncio
import bisect
from typing import TYPE_CHECKING, cast

import pytest

from cloudgrpc import config
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats
from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
from cloudgrpc.gateway.actions.replication.consistency import ConsistencyCheck

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.actions.nodes.nodes import NodeClient
    from cloudgrpc.gateway.actions.replication.consistency import ConsistencyFinding
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


class FixedListingNode:
    """A fake node that lists the given chunk IDs. `afterwards` is called once, after the first page."""

    def __init__(self, *chunk_ids: str) -> None:
        self.chunk_ids = {*chunk_ids}
        self.afterwards: Callable[[], object] = lambda: None

    async def page(self, after: str, limit: int) -> list[str]:
        listed = sorted(self.chunk_ids)
        page = listed[bisect.bisect_right(listed, after) :][:limit]
        afterwards, self.afterwards = self.afterwards, lambda: None
        afterwards()
        return page


def run_check(database: Meta, stores: dict[str, FixedListingNode]) -> list[ConsistencyFinding]:
    def connect(node_id: str) -> NodeClient:
        return cast("NodeClient", stores[node_id])

    nodes = NodeRegistry(database.database, config.Cluster(), "", NodeStats(), lambda node: connect(node.node_id))

    async def run() -> list[ConsistencyFinding]:
        return [finding async for finding in ConsistencyCheck(database.database, nodes, pause_s=0).run()]

    return asyncio.run(run())


def test_copy_moved_to_node_that_joins_during_check_is_not_reported_missing(database: Meta) -> None:
    alice = database.enroll()
    database.add_node("n1")
    (chunk_id,) = database.chunks_of(database.put(alice, "a", 5, on=("pool", "n1")))
    stores = {"pool": FixedListingNode(chunk_id), "n1": FixedListingNode(chunk_id), "n2": FixedListingNode()}

    def move() -> None:
        database.add_node("n2")
        stores["n2"].chunk_ids = {chunk_id}
        database.sql("UPDATE copy SET node_id = 'n2' WHERE node_id = 'n1'")
        stores["n1"].chunk_ids.clear()

    stores["n1"].afterwards = move
    *findings, last = run_check(database, stores)
    assert [finding.message for finding in findings if finding.level != "progress"] == []
    assert last.summary is not None
    assert (last.summary.nodes, last.summary.nodes_unreachable, last.summary.missing) == (3, 0, 0)
