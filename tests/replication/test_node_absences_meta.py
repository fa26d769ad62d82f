"""Test how many extra copies are made for a remote node that is switched off at night. The tests carry out whatever the
metadata layer decides.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.config import Upkeep
from cloudgrpc.core.clock import DAY_US, MINUTE_US, SECOND_US
from cloudgrpc.core.replication import repair
from cloudgrpc.core.replication.placement import PlacementCandidate
from cloudgrpc.core.replication.spread import find_surplus, plan_next_move
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import copies, spread
from support.metadata.meta_database import node_registration

if TYPE_CHECKING:
    from cloudgrpc.core.replication.spread import CopyDistribution
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

COPIES = 2
CHUNKS_ON_REMOTE_NODE = 4
CAPACITY = 1000
NIGHT_US = DAY_US // 3
DELAY_US = int(Upkeep().repair_delay_s * SECOND_US)


class Drive:
    """The always-on nodes `a` and `b`, and a remote node whose chunks also have a copy on `a`."""

    def __init__(self, database: Meta) -> None:
        self.database = database
        person = database.enroll()
        for node_id in ("a", "b", "box"):
            database.add_node(node_id, capacity=CAPACITY)
        database.sql("DELETE FROM node WHERE node_id = 'pool'")
        database.put(person, "photo", *[40] * CHUNKS_ON_REMOTE_NODE, on=("a", "box"))

    def survey(self) -> CopyDistribution:
        return self.database.read(spread.take_survey, COPIES, DELAY_US)

    def replicate(self) -> int:
        """Create missing copies and delete surplus ones. Return the number of copies created."""
        survey = self.survey()
        targets = {
            node.node_id: PlacementCandidate(node.node_id, node.free_bytes)
            for node in survey.members.values()
            if node.takes
        }
        orders = repair.plan_copies(
            self.database.read(copies.find_shortages, survey, 100), targets, frozenset(targets), lambda: 0.5
        )
        for order in orders:
            self.database.run(copies.record_good_copy, order.chunk_id, order.target)

        survey = self.survey()
        for held in self.database.read(spread.find_chunks, [(survey.groups, CAPACITY)], 100):
            for node_id in find_surplus(held.holders, survey.members, COPIES):
                self.database.run(
                    spread.mark_surplus_for_deletion, [spread.SurplusCopy(held.chunk_id, node_id, held.holders)], COPIES
                )
        self.database.sql("DELETE FROM copy WHERE state = 'doomed'")
        return len(orders)

    def simulate_outage(self, length_us: int = NIGHT_US, way_back: str = "restart") -> int:
        """Take the remote node offline and bring it back. Return the number of copies created."""
        self.database.set_offline("box", length_us)
        created = self.replicate()
        if way_back == "restart":
            self.database.run(nodes.register, node_registration("box", capacity=CAPACITY))
        elif way_back == "heartbeat":
            self.database.run(nodes.record_heartbeat, "box", "folder of box", 0, 0, is_read_only=False)
        else:
            self.database.sql("UPDATE node SET is_unreachable = TRUE WHERE node_id = 'box'")
            self.database.run(nodes.record_probe_response, "box", "folder of box")
        return created + self.replicate()

    def fill(self, node_id: str, percent: int) -> None:
        self.database.sql(f"UPDATE node SET used_bytes = {CAPACITY * percent // 100} WHERE node_id = '{node_id}'")

    def holders(self) -> list[str]:
        return [group.key for group in self.survey().groups]


@pytest.fixture
def drive(database: Meta) -> Drive:
    return Drive(database)


@pytest.mark.lengthy
@pytest.mark.parametrize("way_back", ["restart", "heartbeat", "answer"])
def test_week_of_nightly_outages_copies_remote_node_chunks_only_once(drive: Drive, way_back: str) -> None:
    assert sum(drive.simulate_outage(way_back=way_back) for _ in range(7)) == CHUNKS_ON_REMOTE_NODE
    assert drive.holders() == ["a,b,box"]


def test_extra_copies_are_dropped_after_eight_days_without_long_outage(drive: Drive) -> None:
    drive.simulate_outage()
    drive.database.age("node", "absence_ended_at", 7 * DAY_US)
    drive.simulate_outage(MINUTE_US)
    assert drive.holders() == ["a,b,box"]
    drive.database.age("node", "absence_ended_at", DAY_US)
    drive.replicate()
    assert drive.database.rows("SELECT COUNT(*) FROM copy") == [(COPIES * CHUNKS_ON_REMOTE_NODE,)]


def test_node_low_on_space_drops_extra_copies_and_is_not_refilled_nightly(
    drive: Drive,
) -> None:
    drive.simulate_outage()
    drive.fill("b", 85)
    drive.replicate()
    assert drive.holders() == ["a,box"]
    drive.fill("b", 75)
    assert drive.simulate_outage() == 0
    assert drive.simulate_outage(2 * DAY_US) == CHUNKS_ON_REMOTE_NODE, (
        "a box that stays away is repaired wherever there is space"
    )


def test_rebalancing_fills_often_offline_node_only_from_nodes_low_on_space(drive: Drive) -> None:
    drive.simulate_outage()
    drive.database.sql("DELETE FROM copy WHERE node_id = 'box'")
    assert plan_next_move(drive.survey(), gap=0.1) is None
    drive.database.sql("UPDATE node SET capacity_bytes = 250 WHERE node_id = 'a'")
    move = plan_next_move(drive.survey(), gap=0.1)
    assert move
    assert (move.source, move.target) == ("a", "box")
