"""Test that nodes upgrade one at a time, and only while their chunks are available on other nodes."""

from __future__ import annotations

import pytest

from cloudgrpc.core.nodes.upgrades import ALLOWED, BY_HAND, FAILED, READY, REFUSED, TRYING, Report
from cloudgrpc.meta.nodes import node_admin, nodes, upgrades
from support.metadata.meta_database import HOUR

pytestmark = pytest.mark.quick


def report(database, node_id, stage, version="1"):
    database.run(upgrades.note, node_id, Report(version, stage), "2")
    return state(database, node_id)


def state(database, node_id):
    return next(node.upgrade for node in database.read(nodes.all_nodes) if node.node_id == node_id)


def ask(database, node_id, stage=ALLOWED):
    database.add_node(node_id)
    report(database, node_id, stage)
    database.run(node_admin.change, node_id, None, "operator", trusts=False, upgrade=True)


def takes_turn(database, node_id):
    report(database, node_id, READY)
    database.run(upgrades.take_turn, node_id, HOUR)
    return state(database, node_id) == "switching"


@pytest.mark.parametrize(
    ("stage", "version", "end"), [(ALLOWED, "2", ALLOWED), (ALLOWED, "1", FAILED), (FAILED, "1", FAILED)]
)
def test_second_node_switches_only_after_the_first_is_back(database, stage, version, end):
    ask(database, "a")
    ask(database, "b")
    assert takes_turn(database, "a")
    report(database, "a", TRYING, "2")
    assert not takes_turn(database, "b")
    assert report(database, "a", stage, version) == end
    assert takes_turn(database, "b")


def test_node_that_never_returns_gives_up_its_turn(database):
    ask(database, "a")
    ask(database, "b")
    assert takes_turn(database, "a")
    database.age("node", "last_heartbeat_at", HOUR + 1)
    assert takes_turn(database, "b")


@pytest.mark.parametrize("stage", [REFUSED, BY_HAND])
def test_node_that_takes_no_upgrades_is_not_asked(database, stage):
    ask(database, "a", stage)
    assert state(database, "a") == stage


def test_cancelled_node_does_not_switch(database):
    ask(database, "a")
    database.run(node_admin.change, "a", None, "operator", trusts=False, upgrade=False)
    assert not takes_turn(database, "a")


def test_node_cannot_be_spared_while_it_has_the_only_readable_copy(database, alice):
    for node_id in "abc":
        database.add_node(node_id)
    database.put(alice, "one", 10, on=("a", "b"))
    assert database.read(upgrades.can_spare, "a", {"b"})
    assert not database.read(upgrades.can_spare, "a", {"c"})
    assert database.read(upgrades.can_spare, "c", set())
