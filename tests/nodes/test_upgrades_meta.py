"""Test that nodes upgrade one at a time, and only while their chunks are available on other nodes."""

from __future__ import annotations

import pytest

from cloudgrpc.core.nodes.upgrades import ALLOWED, FAILED, MANUAL, READY, REFUSED, TRYING, UpgradeReport
from cloudgrpc.gateway.meta.nodes import node_admin, nodes, upgrades
from support.metadata.meta_database import HOUR

pytestmark = pytest.mark.quick


def report(database, node_id, stage, version="1"):
    database.run(upgrades.record_report, node_id, UpgradeReport(version, stage), "2")
    return upgrade_state(database, node_id)


def upgrade_state(database, node_id):
    return next(node.upgrade for node in database.read(nodes.list_nodes) if node.node_id == node_id)


def request_upgrade(database, node_id, stage=ALLOWED):
    database.add_node(node_id)
    report(database, node_id, stage)
    database.run(node_admin.update_node, node_id, None, "operator", trusts=False, upgrade=True)


def try_take_turn(database, node_id):
    report(database, node_id, READY)
    database.run(upgrades.try_start_switch, node_id, HOUR)
    return upgrade_state(database, node_id) == "switching"


@pytest.mark.parametrize(
    ("stage", "version", "end"), [(ALLOWED, "2", ALLOWED), (ALLOWED, "1", FAILED), (FAILED, "1", FAILED)]
)
def test_second_node_upgrades_only_after_first_is_back(database, stage, version, end):
    request_upgrade(database, "a")
    request_upgrade(database, "b")
    assert try_take_turn(database, "a")
    report(database, "a", TRYING, "2")
    assert not try_take_turn(database, "b")
    assert report(database, "a", stage, version) == end
    assert try_take_turn(database, "b")


def test_node_that_never_returns_loses_its_upgrade_turn(database):
    request_upgrade(database, "a")
    request_upgrade(database, "b")
    assert try_take_turn(database, "a")
    database.age("node", "last_heartbeat_at", HOUR + 1)
    assert try_take_turn(database, "b")


@pytest.mark.parametrize("stage", [REFUSED, MANUAL])
def test_upgrade_is_not_requested_from_node_that_opts_out(database, stage):
    request_upgrade(database, "a", stage)
    assert upgrade_state(database, "a") == stage


def test_cancelled_upgrade_does_not_start(database):
    request_upgrade(database, "a")
    database.run(node_admin.update_node, "a", None, "operator", trusts=False, upgrade=False)
    assert not try_take_turn(database, "a")


def test_upgrade_waits_while_node_has_only_readable_copy(database, alice):
    for node_id in "abc":
        database.add_node(node_id)
    database.put(alice, "one", 10, on=("a", "b"))
    assert database.read(upgrades.is_redundant, "a", {"b"})
    assert not database.read(upgrades.is_redundant, "a", {"c"})
    assert database.read(upgrades.is_redundant, "c", set())
