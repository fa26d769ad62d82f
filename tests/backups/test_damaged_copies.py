"""Test that a scrub verifies and repairs every node's copy of the backups and the change log."""

from __future__ import annotations

import shutil

import pytest

from backups.test_change_log import compare_nodes, recovered_names, save, stored
from backups.test_node_backups import back_up, pieces
from cloudgrpc.core.database.node_backups import BACKUPS, SEGMENTS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.settings import CALM

pytestmark = pytest.mark.slow

SETTINGS = CALM | {"cluster_heartbeat_s": 0.5}


def flip_last_bit(path):
    content = path.read_bytes()
    path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))


def contents(cluster, node_id):
    return {chunk_id: path.read_bytes() for chunk_id, path in pieces(cluster, node_id).items()}


def scrub(cluster, node_id):
    """Run a full scrub, and return the number of bad copies found."""
    cluster.admin.StartScrub(pb.StartScrubRequest(admin_key=admin_key(cluster), node_id=node_id))
    query = f"SELECT scrub_bad FROM node WHERE node_id = '{node_id}' AND scrub_asked_at IS NULL"
    ((bad_count,),) = cluster.wait(lambda: cluster.run_round("scrub") or cluster.rows(query), what="the scrub's end")
    return bad_count


def test_scrub_repairs_damaged_swapped_and_missing_pieces_of_every_backup(make_cluster):
    cluster = make_cluster(nodes=2, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    cluster.run_round("backups")
    save(alice, "a", "b", "c")
    back_up(cluster)
    save(alice, "d")
    intact = contents(cluster, "node2")
    assert scrub(cluster, "node2") == 0

    _, older_backup, _, newer_backup = stored(cluster, BACKUPS, "node2").values()
    first, second, third, *_, last = stored(cluster, SEGMENTS, "node2").values()
    for path in (older_backup, newer_backup, last):
        flip_last_bit(path)
    shutil.copy(first, second)
    third.unlink()

    assert scrub(cluster, "node2") == 4
    assert contents(cluster, "node2") == intact


def test_scrub_that_finds_no_good_copy_leads_to_a_new_backup(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    cluster.run_round("backups")
    save(alice, "a")
    compare_nodes(cluster)
    flip_last_bit(max(stored(cluster, BACKUPS).values()))

    assert scrub(cluster, "node1") == 1
    cluster.run_round("backup copies", "backups")
    assert recovered_names(cluster) == ["a"]
