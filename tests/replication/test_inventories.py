"""Test that a large node's inventory is spread over the inventory period, and that a lost node's rows are updated in
batches.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.core.accounts.admin_roles import AdminIdentity
from cloudgrpc.gateway.actions.nodes.node_admin import NodeAdmin
from cloudgrpc.gateway.actions.replication import garbage_collection
from cloudgrpc.gateway.actions.replication.garbage_collection import MIN_PAGES, GarbageCollector
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.nodes import nodes
from support.metadata import generated
from support.metadata.meta_database import HOUR, SECOND, Meta
from support.metadata.transfers import FakeNode, Gateway

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

PAGE, BATCH, CHUNKS = 10, 25, 120


class InventoryHarness:
    """Two nodes that both store every chunk. An inventory is due on node1."""

    def __init__(self, database: Meta) -> None:
        self.database = database
        self.ids = [chunk_id for (chunk_id,) in database.rows("SELECT chunk_id FROM chunk ORDER BY 1")]
        self.node = FakeNode("node1")
        self.node.chunks.update({chunk_id: ChunkData(chunk_id, b"", "") for chunk_id in self.ids})
        self.nodes = Gateway(database, {"node1": self.node, "node2": FakeNode("node2")}).nodes
        self.collector = GarbageCollector(database.database, self.nodes, config.Upkeep())
        database.sql(f"UPDATE node SET inventory_at = {database.run(now)}, chunk_count = {CHUNKS}")
        database.age("node", "inventory_at", HOUR + SECOND, "node_id = 'node1'")

    def run_inventories(self) -> None:
        self.nodes.invalidate_view()
        asyncio.run(self.collector.take_inventories())

    def is_due(self) -> bool:
        return self.database.read(nodes.list_due_for_inventory, HOUR) == ["node1"]

    def bad_copies(self) -> list[str]:
        return [
            chunk_id for (chunk_id,) in self.database.rows("SELECT chunk_id FROM copy WHERE state = 'bad' ORDER BY 1")
        ]


@pytest.fixture
def site(database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch) -> InventoryHarness:
    monkeypatch.setattr(garbage_collection, "PAGE", PAGE)
    monkeypatch.setattr(nodes, "COPIES_AT_ONCE", BATCH)
    database.sql("DELETE FROM node")
    for node_id in ("node1", "node2"):
        database.add_node(node_id)
    database.run(generated.files, alice.account_id, 0, CHUNKS // generated.CHUNKS, 2)
    return InventoryHarness(database)


def test_inventory_spans_several_runs_and_is_dated_from_its_start(site: InventoryHarness, database: Meta) -> None:
    gone = [site.ids[0], site.ids[-1]]
    for chunk_id in gone:
        del site.node.chunks[chunk_id]
    site.run_inventories()
    assert (site.bad_copies(), site.is_due()) == (gone[:1], True)
    between = database.run(now)
    for _ in range(CHUNKS // (MIN_PAGES * PAGE) - 1):
        site.run_inventories()
    assert (site.bad_copies(), site.is_due()) == (gone, False)
    assert database.rows("SELECT inventory_at FROM node WHERE node_id = 'node1'")[0][0] < between


def test_overdue_inventory_does_not_pause(site: InventoryHarness, database: Meta) -> None:
    """Otherwise a gateway that restarts often would never finish an inventory."""
    database.age("node", "inventory_at", HOUR, "node_id = 'node1'")
    site.run_inventories()
    assert (site.bad_copies(), site.is_due()) == ([], False)


def test_copies_on_replaced_disk_are_marked_bad_in_batches(site: InventoryHarness, database: Meta) -> None:
    site.run_inventories()  # starts an inventory of the old disk
    site.node.chunks.clear()
    database.set_offline("node1")
    database.add_node("node1", instance_id="new disk")
    assert site.bad_copies() == site.ids[:BATCH]
    site.run_inventories()
    assert site.bad_copies() == site.ids
    assert database.events("copy.bad") == CHUNKS // BATCH


def test_inventory_of_old_disk_does_not_count_for_new_disk(
    site: InventoryHarness, database: Meta, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.run_inventories()
    site.run_inventories()
    site.node.chunks.clear()
    database.set_offline("node1")
    database.add_node("node1", instance_id="new disk")  # via another gateway, so this gateway's view is stale
    with monkeypatch.context() as patched:
        patched.setattr("cloudgrpc.gateway.actions.nodes.nodes.VIEW_S", 1e12)
        asyncio.run(site.collector.take_inventories())
    assert database.rows("SELECT inventory_at FROM node WHERE node_id = 'node1'") == [(None,)]
    site.run_inventories()
    assert site.bad_copies() == site.ids


def test_lost_node_removal_reports_copies_from_all_batches(site, database, tmp_path) -> None:
    database.sql(f"DELETE FROM copy WHERE chunk_id = '{site.ids[0]}' AND node_id = 'node2'")
    database.set_offline("node1")
    node_admin = NodeAdmin(database.database, site.nodes, tmp_path)
    lost = asyncio.run(node_admin.remove(AdminIdentity("key", "operate"), "node1", is_lost=True))
    assert (lost.copies, lost.chunks, lost.files) == (CHUNKS, 1, 1)
    assert database.rows("SELECT DISTINCT node_id FROM copy") == [("node2",)]


@pytest.mark.parametrize(("unknown", "is_collecting"), [(1, True), (2, False)])
def test_inventory_stops_deletions_above_one_percent_unknown_files_on_any_page(
    site: InventoryHarness, database: Meta, unknown: int, is_collecting: bool
) -> None:
    for chunk_id in ["0" * 31 + "1", "8" * 32][:unknown]:
        site.node.chunks[chunk_id] = ChunkData(chunk_id, b"", "")
    database.age("node", "inventory_at", HOUR, "node_id = 'node1'")
    site.run_inventories()
    database.age("stray", "first_seen_at", 100 * HOUR)
    asyncio.run(site.collector.collect())
    assert len(site.node.chunks) == (CHUNKS if is_collecting else CHUNKS + unknown)


@pytest.mark.parametrize("pause", ["damaged database", "stopped server"])
def test_paused_garbage_collection_keeps_copies_already_marked_for_deletion(
    site: InventoryHarness, database: Meta, pause: str
) -> None:
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{site.ids[0]}'")
    if pause == "damaged database":
        database.database.damage = "invalid page"
    else:
        database.sql("UPDATE cluster SET is_stopped = TRUE")
    asyncio.run(site.collector.collect())
    assert sorted(site.node.chunks) == site.ids
