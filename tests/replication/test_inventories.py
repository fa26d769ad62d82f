"""Test that a large node's inventory is spread over the inventory period, and that a lost node's rows are updated in
batches.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.actions.nodes.node_admin import NodeAdmin
from cloudgrpc.actions.replication import garbage_collection
from cloudgrpc.actions.replication.garbage_collection import MIN_PAGES, GarbageCollector
from cloudgrpc.chunks.base import Chunk
from cloudgrpc.core.accounts.operators import Operator
from cloudgrpc.meta.db import now
from cloudgrpc.meta.nodes import nodes
from support.metadata import generated
from support.metadata.meta_database import HOUR, SECOND, Meta
from support.metadata.transfers import FakeNode, Gateway

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

PAGE, BATCH, CHUNKS = 10, 25, 120


class Site:
    """Two nodes that both store every chunk. An inventory is due on node1."""

    def __init__(self, database: Meta) -> None:
        self.database = database
        self.ids = [one for (one,) in database.rows("SELECT chunk_id FROM chunk ORDER BY 1")]
        self.node = FakeNode("node1")
        self.node.chunks.update({one: Chunk(one, b"", "") for one in self.ids})
        self.nodes = Gateway(database, {"node1": self.node, "node2": FakeNode("node2")}).nodes
        self.collector = GarbageCollector(database.database, self.nodes, config.Upkeep())
        database.sql(f"UPDATE node SET inventory_at = {database.run(now)}, chunk_count = {CHUNKS}")
        database.age("node", "inventory_at", HOUR + SECOND, "node_id = 'node1'")

    def round(self) -> None:
        self.nodes.forget_view()
        asyncio.run(self.collector.take_inventories())

    def is_due(self) -> bool:
        return self.database.read(nodes.due_for_inventory, HOUR) == ["node1"]

    def bad(self) -> list[str]:
        return [one for (one,) in self.database.rows("SELECT chunk_id FROM copy WHERE state = 'bad' ORDER BY 1")]


@pytest.fixture
def site(database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch) -> Site:
    monkeypatch.setattr(garbage_collection, "PAGE", PAGE)
    monkeypatch.setattr(nodes, "COPIES_AT_ONCE", BATCH)
    database.sql("DELETE FROM node")
    for node_id in ("node1", "node2"):
        database.add_node(node_id)
    database.run(generated.files, alice.account_id, 0, CHUNKS // generated.CHUNKS, 2)
    return Site(database)


def test_an_inventory_takes_several_rounds_and_counts_from_its_beginning(site: Site, database: Meta) -> None:
    gone = [site.ids[0], site.ids[-1]]
    for chunk_id in gone:
        del site.node.chunks[chunk_id]
    site.round()
    assert (site.bad(), site.is_due()) == (gone[:1], True)
    between = database.run(now)
    for _ in range(CHUNKS // (MIN_PAGES * PAGE) - 1):
        site.round()
    assert (site.bad(), site.is_due()) == (gone, False)
    assert database.rows("SELECT inventory_at FROM node WHERE node_id = 'node1'")[0][0] < between


def test_a_late_inventory_does_not_pause(site: Site, database: Meta) -> None:
    """Otherwise a gateway that restarts often would never finish an inventory."""
    database.age("node", "inventory_at", HOUR, "node_id = 'node1'")
    site.round()
    assert (site.bad(), site.is_due()) == ([], False)


def test_the_copies_of_a_replaced_disk_turn_bad_in_batches(site: Site, database: Meta) -> None:
    site.round()  # starts an inventory of the old disk
    site.node.chunks.clear()
    database.set_offline("node1")
    database.add_node("node1", instance_id="new disk")
    assert site.bad() == site.ids[:BATCH]
    site.round()
    assert site.bad() == site.ids
    assert database.events("copy.bad") == CHUNKS // BATCH


def test_an_inventory_of_the_old_disk_does_not_count_for_the_new_one(
    site: Site, database: Meta, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.round()
    site.round()
    site.node.chunks.clear()
    database.set_offline("node1")
    database.add_node("node1", instance_id="new disk")  # via another gateway, so this gateway's view is stale
    with monkeypatch.context() as patched:
        patched.setattr("cloudgrpc.actions.nodes.nodes.VIEW_S", 1e12)
        asyncio.run(site.collector.take_inventories())
    assert database.rows("SELECT inventory_at FROM node WHERE node_id = 'node1'") == [(None,)]
    site.round()
    assert site.bad() == site.ids


def test_the_removal_of_a_lost_node_reports_the_copies_of_all_batches(site: Site, database: Meta) -> None:
    database.sql(f"DELETE FROM copy WHERE chunk_id = '{site.ids[0]}' AND node_id = 'node2'")
    database.set_offline("node1")
    lost = asyncio.run(
        NodeAdmin(database.database, site.nodes).remove(Operator("key", "operate"), "node1", is_lost=True)
    )
    assert (lost.copies, lost.chunks, lost.files) == (CHUNKS, 1, 1)
    assert database.rows("SELECT DISTINCT node_id FROM copy") == [("node2",)]
