"""Test that a scrub verifies and repairs every node's copy of the backups and the change log."""

from __future__ import annotations

import shutil

import pytest

from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clusters.node_backups import (
    back_up,
    compare_nodes,
    flip_last_bit,
    pieces,
    recover_and_list,
    stored_pieces,
    upload_and_log,
)
from support.clusters.settings import IDLE

pytestmark = pytest.mark.slow

SETTINGS = IDLE | {"cluster_heartbeat_s": 0.5}


def read_pieces(cluster, node_id):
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
    upload_and_log(alice, "a", "b", "c")
    back_up(cluster)
    upload_and_log(alice, "d")
    intact = read_pieces(cluster, "node2")
    assert scrub(cluster, "node2") == 0

    _, older_backup, _, newer_backup = stored_pieces(cluster, BACKUP_PREFIX, "node2").values()
    first, second, third, *_, last = stored_pieces(cluster, SEGMENT_PREFIX, "node2").values()
    for path in (older_backup, newer_backup, last):
        flip_last_bit(path)
    shutil.copy(first, second)
    third.unlink()

    assert scrub(cluster, "node2") == 4
    assert read_pieces(cluster, "node2") == intact

    # A node quarantines each damaged piece that it reads, which can leave nothing of a small backup.
    for path in list(stored_pieces(cluster, BACKUP_PREFIX, "node2").values())[:2]:
        path.unlink()
    scrub(cluster, "node2")
    assert read_pieces(cluster, "node2") == intact

    for path in pieces(cluster, "node2").values():
        path.unlink()
    scrub(cluster, "node2")
    assert read_pieces(cluster, "node2") == intact


def test_scrub_triggers_new_backup_if_no_good_copy_exists(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    cluster.run_round("backups")
    upload_and_log(alice, "a")
    compare_nodes(cluster)
    flip_last_bit(max(stored_pieces(cluster, BACKUP_PREFIX).values()))

    assert scrub(cluster, "node1") == 1
    cluster.run_round("backup copies", "backups")
    assert recover_and_list(cluster) == ["a"]
