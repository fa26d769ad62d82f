"""Test when nodes are compared with the database, and that a chunk isn't lost while a node still has it."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from cloudgrpc import config
from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.core.replication.drain import forecast_drain
from cloudgrpc.core.replication.scrub import VerificationResult
from cloudgrpc.errors import ChunkCorrupt, NodeNameReused, NodeNotEmpty, NodeRemoved, NodeUnavailable
from cloudgrpc.gateway.actions.replication.consistency import ConsistencyCheck
from cloudgrpc.gateway.actions.replication.garbage_collection import GarbageCollector
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.monitoring import overview
from cloudgrpc.gateway.meta.nodes import node_admin, node_processes, nodes
from cloudgrpc.gateway.meta.replication import consistency, inventories, orphans, spread
from support.metadata.meta_database import HOUR, node_registration
from support.metadata.transfers import FakeNode, Gateway

pytestmark = pytest.mark.quick

NODES = ("node1", "node2", "node3")


class VerifyingNode(FakeNode):
    """A node whose files all have the same verification result."""

    outcome = None

    async def verify(self, claims):
        return VerificationResult([self.outcome] * len(claims), 0)


class Site:
    """Three nodes, and one file that the database places on node2 and node3."""

    def __init__(self, database):
        self.database = database
        alice = database.enroll()
        database.sql("DELETE FROM node")
        for node_id in NODES:
            database.add_node(node_id)
        (self.chunk_id,) = database.chunks_of(database.put(alice, "a", 1000, on=NODES[1:]))
        self.stores = {node_id: VerifyingNode(node_id) for node_id in NODES}
        self.nodes = Gateway(database, self.stores).nodes

    def store_on(self, node_id, chunk_id=None):
        chunk_id = chunk_id or self.chunk_id
        self.stores[node_id].chunks[chunk_id] = ChunkData(chunk_id, b"", "")

    def take_inventories(self):
        self.nodes.invalidate_view()
        asyncio.run(GarbageCollector(self.database.database, self.nodes, config.Upkeep()).take_inventories())

    def check(self):
        async def run():
            return [finding async for finding in ConsistencyCheck(self.database.database, self.nodes, 0).run()]

        return asyncio.run(run())[-1].summary

    def register(self, node_id, **changes):
        self.database.run(nodes.register, replace(node_registration(node_id), **changes))

    def list_due(self):
        return sorted(self.database.read(nodes.list_due_for_inventory, HOUR))


@pytest.fixture
def site(database):
    return Site(database)


def test_inventory_follows_restart_but_not_reconnection(site):
    site.register("node1", process_id="a")
    site.take_inventories()
    site.register("node1", process_id="a", host="192.0.2.7")
    assert site.list_due() == []
    site.register("node1", process_id="b")
    assert site.list_due() == ["node1"]
    site.take_inventories()
    assert site.list_due() == []


def test_inventory_requested_during_another_is_not_dropped(site, database):
    database.run(inventories.request_all)
    database.run(nodes.record_inventory, "node1", is_collecting=True, files=0, unknown=0, began_at=1)
    assert "node1" in database.read(inventories.list_unchecked_nodes)


def test_only_a_returning_process_counts_as_duplicate(site, database):
    site.register("node1", process_id="a")
    database.run(node_processes.record_process, "node1", "b")
    assert not database.rows("SELECT 1 FROM node WHERE duplicate_seen_at IS NOT NULL")
    database.run(node_processes.record_process, "node1", "a")
    assert database.rows("SELECT node_id FROM node WHERE duplicate_seen_at IS NOT NULL") == [("node1",)]


def test_inventories_find_chunk_that_moved_to_node_listed_earlier(site, database):
    site.store_on("node1")
    database.sql(f"UPDATE node SET inventory_at = {database.run(now)} WHERE node_id <> 'node1'")
    site.take_inventories()
    database.sql("UPDATE node SET inventory_at = NULL WHERE node_id <> 'node1'")
    site.take_inventories()
    assert site.list_due() == ["node1"]
    site.take_inventories()
    assert (database.state(site.chunk_id, "node1"), site.list_due()) == ("good", [])
    assert database.read(consistency.find_lost, 1).files == 0


@pytest.mark.parametrize(
    ("outcome", "lost", "unreachable", "state"),
    [
        (None, 0, 0, "good"),
        (ChunkCorrupt(chunk_id="c"), 1, 0, None),
        (NodeUnavailable(node_id="node1", reason="away"), 0, 1, None),
    ],
)
def test_check_reads_listed_copy_before_calling_chunk_lost(site, database, outcome, lost, unreachable, state):
    site.store_on("node1")
    site.stores["node1"].outcome = outcome
    summary = site.check()
    assert (summary.lost, summary.nodes_unreachable) == (lost, unreachable)
    assert database.state(site.chunk_id, "node1") == state


def test_check_hands_missing_copy_to_repair(site, database):
    site.store_on("node2")
    assert site.check().missing == 1
    assert [database.state(site.chunk_id, node_id) for node_id in NODES] == [None, "good", "bad"]
    assert site.nodes.repair_requested.is_set()


def test_removal_preview_names_offline_and_unchecked_nodes(site, database):
    database.set_offline("node2")
    assert database.read(node_admin.calculate_loss, "node2").risk.files == 0
    site.register("node3", process_id="restarted")
    assert database.read(node_admin.calculate_loss, "node2").risk.unchecked_ids == ["node3"]
    database.set_offline("node3")
    risk = database.read(node_admin.calculate_loss, "node2").risk
    assert (risk.files, risk.files_by_node) == (1, {"node3": 1})


def test_readmitted_folder_is_drained_and_cannot_be_removed_unchecked(site, database):
    for node_id in NODES[1:]:
        database.set_offline(node_id)
        database.run(node_admin.remove, node_id, "key", is_lost=True)
    site.register("node3", instance_id="new disk")
    with pytest.raises(NodeNameReused):
        database.run(node_admin.readmit, "node3", "key")
    database.run(node_admin.readmit, "node2", "key")
    site.store_on("node2")
    site.store_on("node2", "0" * 32)
    site.register("node2", chunk_count=2)
    with pytest.raises(NodeNotEmpty):
        database.run(node_admin.remove, "node2", "key", is_lost=False)
    # The inventory has listed the copy, but hasn't verified it yet.
    database.run(orphans.record_differences, "node2", [site.chunk_id], ("", ""), database.read(now), 2)
    assert not any(record.copies_stuck for record in database.read(overview.list_node_records))
    site.take_inventories()
    assert database.state(site.chunk_id, "node2") == "good"
    assert database.rows("SELECT node_id FROM node WHERE draining_at IS NOT NULL AND is_collecting") == [("node2",)]
    database.set_offline("node2")
    database.run(node_admin.remove, "node2", "key", is_lost=True)
    with pytest.raises(NodeRemoved):
        site.register("node2")


def test_drain_forecast_ignores_room_on_nodes_that_have_the_chunk(site, database):
    def forecast(factor):
        return forecast_drain(database.read(spread.take_survey, factor, 0), "node2", factor)

    ((length,),) = database.rows("SELECT length FROM chunk")
    assert (forecast(2).bytes_short, forecast(3).copies_wanted, forecast(3).copies_before) == (0, 2, 3)
    site.register("node1", capacity_bytes=400)
    assert forecast(2).bytes_short == length - 400
    database.set_offline("node1")
    assert forecast(2).bytes_short == length
