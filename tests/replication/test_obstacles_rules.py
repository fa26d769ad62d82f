"""Test which obstacles "Free up my phone" reports, and what a cluster with accepted copies promises and requires."""

from __future__ import annotations

import pytest

from cloudgrpc.core.replication import obstacles
from cloudgrpc.core.replication.obstacles import Holder
from cloudgrpc.core.replication.pool import storable_bytes

pytestmark = pytest.mark.quick

DISK = Holder(is_remote=False, is_working=True, is_full=False)
DEAD_DISK = Holder(is_remote=False, is_working=False, is_full=False)
FULL_DISK = Holder(is_remote=False, is_working=True, is_full=True)
BOX = Holder(is_remote=True, is_working=True, is_full=False)
SLEEPING_BOX = Holder(is_remote=True, is_working=False, is_full=False)
FULL_BOX = Holder(is_remote=True, is_working=True, is_full=True)


@pytest.mark.parametrize(
    ("nodes", "factor", "expected"),
    [
        ([DISK], 2, ["no_remote_node"]),
        ([DISK, DISK], 1, ["no_remote_node", "one_copy"]),
        ([BOX], 2, ["one_copy"]),
        ([DISK, DISK, SLEEPING_BOX], 2, ["nodes_offline"]),
        ([DEAD_DISK, BOX], 2, ["nodes_offline"]),
        ([DISK, FULL_BOX], 2, ["nodes_full"]),
        ([DISK, DISK, FULL_BOX], 2, ["nodes_full"]),
        ([FULL_DISK, BOX], 2, ["nodes_full"]),
        ([FULL_DISK, DEAD_DISK, BOX], 2, ["nodes_full"]),
        ([FULL_DISK, DISK, BOX], 2, []),
        ([DISK, DEAD_DISK, BOX], 2, []),
    ],
)
def test_each_state_of_the_nodes_names_its_obstacles(nodes, factor, expected):
    assert list(obstacles.find(nodes, factor, makes_backups=True, is_key_unsaved=False)) == expected


def test_missing_backups_and_an_unsaved_key_are_both_named():
    found = obstacles.find([DISK, BOX], 2, makes_backups=False, is_key_unsaved=True)
    assert list(found) == ["no_backups", "key_unsaved"]


@pytest.mark.parametrize(
    ("capacities", "accepted", "expected"),
    [([1000], 0, 500), ([1000], 1, 1000), ([1000, 40], 1, 1000), ([1000, 5000], 1, 1000), ([1000, 1000, 40], 2, 1020)],
)
def test_accepted_copies_are_promised_in_full_and_a_box_neither_shrinks_nor_inflates_them(
    capacities, accepted, expected
):
    assert storable_bytes(capacities, 2, accepted) == expected
