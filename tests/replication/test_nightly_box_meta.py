"""Test how many extra copies are made for a remote node that is switched off at night. The tests carry out whatever the
metadata layer decides.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.config import Upkeep
from cloudgrpc.core.clock import DAY_US, MINUTE_US, SECOND_US
from cloudgrpc.core.replication import repair
from cloudgrpc.core.replication.placement import Candidate
from cloudgrpc.core.replication.spread import next_move, surplus
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.meta.replication import copies, spread
from support.metadata.meta_database import introduction

if TYPE_CHECKING:
    from cloudgrpc.core.replication.spread import Survey
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

COPIES = 2
CHUNKS_ON_BOX = 4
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
        database.put(person, "photo", *[40] * CHUNKS_ON_BOX, on=("a", "box"))

    def survey(self) -> Survey:
        return self.database.read(spread.look, COPIES, DELAY_US)

    def tend(self) -> int:
        """Create missing copies and delete surplus ones. Return the number of copies created."""
        survey = self.survey()
        takers = {one.node_id: Candidate(one.node_id, one.free_bytes) for one in survey.members.values() if one.takes}
        orders = repair.plan(self.database.read(copies.short, survey, 100), takers, frozenset(takers), lambda: 0.5)
        for order in orders:
            self.database.run(copies.add_good, order.chunk_id, order.target)

        survey = self.survey()
        for held in self.database.read(spread.find, [(survey.groups, CAPACITY)], 100):
            for node_id in surplus(held.holders, survey.members, COPIES):
                self.database.run(spread.give_up, [spread.Spare(held.chunk_id, node_id, held.holders)], COPIES)
        self.database.sql("DELETE FROM copy WHERE state = 'doomed'")
        return len(orders)

    def absence(self, length_us: int = NIGHT_US, way_back: str = "restart") -> int:
        """Take the remote node offline and bring it back. Return the number of copies created."""
        self.database.set_offline("box", length_us)
        made = self.tend()
        if way_back == "restart":
            self.database.run(nodes.register, introduction("box", capacity=CAPACITY))
        elif way_back == "heartbeat":
            self.database.run(nodes.heartbeat, "box", "folder of box", 0, 0, is_read_only=False)
        else:
            self.database.sql("UPDATE node SET is_unreachable = TRUE WHERE node_id = 'box'")
            self.database.run(nodes.note_answer, "box", "folder of box")
        return made + self.tend()

    def fill(self, node_id: str, percent: int) -> None:
        self.database.sql(f"UPDATE node SET used_bytes = {CAPACITY * percent // 100} WHERE node_id = '{node_id}'")

    def holders(self) -> list[str]:
        return [group.key for group in self.survey().groups]


@pytest.fixture
def drive(database: Meta) -> Drive:
    return Drive(database)


@pytest.mark.parametrize("way_back", ["restart", "heartbeat", "answer"])
def test_a_week_of_nights_costs_one_copy_of_the_box(drive: Drive, way_back: str) -> None:
    assert sum(drive.absence(way_back=way_back) for _ in range(7)) == CHUNKS_ON_BOX
    assert drive.holders() == ["a,b,box"]


def test_the_extra_copies_go_after_eight_days_without_a_long_absence(drive: Drive) -> None:
    drive.absence()
    drive.database.age("node", "absence_ended_at", 7 * DAY_US)
    drive.absence(MINUTE_US)
    assert drive.holders() == ["a,b,box"]
    drive.database.age("node", "absence_ended_at", DAY_US)
    drive.tend()
    assert drive.database.rows("SELECT COUNT(*) FROM copy") == [(COPIES * CHUNKS_ON_BOX,)]


def test_a_node_that_is_short_of_space_drops_its_extra_copies_and_does_not_get_them_again_each_night(
    drive: Drive,
) -> None:
    drive.absence()
    drive.fill("b", 85)
    drive.tend()
    assert drive.holders() == ["a,box"]
    drive.fill("b", 75)
    assert drive.absence() == 0
    assert drive.absence(2 * DAY_US) == CHUNKS_ON_BOX, "a box that stays away is repaired wherever there is space"


def test_rebalancing_fills_a_box_that_is_often_away_only_from_nodes_that_are_short_of_space(drive: Drive) -> None:
    drive.absence()
    drive.database.sql("DELETE FROM copy WHERE node_id = 'box'")
    assert next_move(drive.survey(), gap=0.1) is None
    drive.database.sql("UPDATE node SET capacity_bytes = 250 WHERE node_id = 'a'")
    move = next_move(drive.survey(), gap=0.1)
    assert move
    assert (move.source, move.target) == ("a", "box")
