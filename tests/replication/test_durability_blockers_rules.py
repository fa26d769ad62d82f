"""Test the obstacles that "Free up my phone" reports.

Also test what a cluster promises and requires once its admin has accepted fewer copies.
"""

from __future__ import annotations

import pytest

from cloudgrpc.core.replication import durability_blockers
from cloudgrpc.core.replication.durability_blockers import DurabilityNode
from cloudgrpc.core.replication.pool import compute_storable_bytes

pytestmark = pytest.mark.quick

DISK = DurabilityNode(is_remote=False, is_working=True, is_full=False)
DEAD_DISK = DurabilityNode(is_remote=False, is_working=False, is_full=False)
FULL_DISK = DurabilityNode(is_remote=False, is_working=True, is_full=True)
REMOTE = DurabilityNode(is_remote=True, is_working=True, is_full=False)
OFFLINE_REMOTE = DurabilityNode(is_remote=True, is_working=False, is_full=False)
FULL_REMOTE = DurabilityNode(is_remote=True, is_working=True, is_full=True)


@pytest.mark.parametrize(
    ("nodes", "factor", "expected"),
    [
        ([DISK], 2, ["no_remote_node"]),
        ([DISK, DISK], 1, ["no_remote_node", "one_copy"]),
        ([REMOTE], 2, ["one_copy"]),
        ([DISK, DISK, OFFLINE_REMOTE], 2, ["nodes_offline"]),
        ([DEAD_DISK, REMOTE], 2, ["nodes_offline"]),
        ([DISK, FULL_REMOTE], 2, ["nodes_full"]),
        ([DISK, DISK, FULL_REMOTE], 2, ["nodes_full"]),
        ([FULL_DISK, REMOTE], 2, ["nodes_full"]),
        ([FULL_DISK, DEAD_DISK, REMOTE], 2, ["nodes_full"]),
        ([FULL_DISK, DISK, REMOTE], 2, []),
        ([DISK, DEAD_DISK, REMOTE], 2, []),
    ],
)
def test_obstacles_match_node_states(nodes, factor, expected):
    assert list(durability_blockers.find(nodes, factor, makes_backups=True, is_key_unsaved=False)) == expected


def test_missing_backups_and_unsaved_key_are_both_reported():
    reported = durability_blockers.find([DISK, REMOTE], 2, makes_backups=False, is_key_unsaved=True)
    assert list(reported) == ["no_backups", "key_unsaved"]


@pytest.mark.parametrize(
    ("capacities", "accepted", "expected"),
    [([1000], 0, 500), ([1000], 1, 1000), ([1000, 40], 1, 1000), ([1000, 5000], 1, 1000), ([1000, 1000, 40], 2, 1020)],
)
def test_storable_bytes_with_accepted_copies_is_not_skewed_by_remote_node(capacities, accepted, expected):
    assert compute_storable_bytes(capacities, 2, accepted) == expected
