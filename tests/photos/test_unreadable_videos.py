"""Test how much node bandwidth a video uses while one of its chunks is unreadable, and recovery after a crash."""

from __future__ import annotations

import random
import sys

import psutil
import pytest

from cloudgrpc.core.jobs import VIDEO_COPY
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin
from support.clients.cookie_client import Browser
from support.clients.file_transfers import someone
from support.installed import installed
from support.media_files import video
from support.program import PATIENCE_S, free_port
from support.settings import CALM

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="counts the bytes of read calls")]

HOUR_S = 3600
DAY_S = 24 * HOUR_S
NODES = ("node1", "node2")
SETTINGS = {
    **CALM,
    "previews_video_copy_mb": 20,
    "cluster_replication_factor": 1,
    "cluster_write_quorum": 1,
    # Storage proofs and scrubs would also read chunks.
    "cluster_proof_s": 0,
    "upkeep_scrub_days": 3650,
    "cluster_offline_after_s": 3 * DAY_S,
}


@pytest.fixture
def cluster(make_cluster):
    installed("ffmpeg")
    return make_cluster(nodes=2, movable=True, web_port=free_port(), **SETTINGS)


@pytest.fixture(scope="module")
def film():
    """A video that spans three chunks."""
    return video(seconds=1) + random.Random(1).randbytes(9 << 20)


def upload(user, film):
    """Upload the video and return its ID, plus the node and file that store its last chunk."""
    cluster = user.cluster
    file_id = user.upload("a.mp4", film).file_id
    cluster.wait(lambda: user.ls().files[0].media.state == "ready", 6 * PATIENCE_S)
    chunk_id = cluster.chunks_of(file_id)[-1]
    (node_id,) = (node_id for node_id in NODES if chunk_id in cluster.chunk_files(node_id))
    return file_id, node_id, cluster.chunk_files(node_id)[chunk_id]


def read_bytes(cluster, node_ids=NODES):
    return sum(psutil.Process(cluster.node(node_id).pid).io_counters().read_chars for node_id in node_ids)


def test_a_video_with_a_lost_chunk_costs_less_than_five_times_its_size_in_a_day_and_is_reported(cluster, film):
    user = someone(cluster)
    file_id, _, chunk_file = upload(user, film)
    chunk_file.unlink()
    read_before = read_bytes(cluster)
    user.link(file_id)
    for seconds in [0] + [60] * 10 + [HOUR_S] * 24:
        cluster.advance(seconds)
    assert len(film) // 2 < read_bytes(cluster) - read_before < 5 * len(film)

    # The warning expires after a day, so stop advancing the clock as soon as the job has been given up.
    for _ in range(48):
        cluster.advance(HOUR_S)
        if cluster.rows("SELECT 1 FROM job WHERE given_up_at IS NOT NULL"):
            break
    status = admin(cluster, "--status", exit_code=Exit.LOST)
    assert "aborted in the last 24 hours: 1 video_copy (data_lost)" in status


def test_a_video_whose_node_is_away_for_a_week_costs_nothing_and_then_gets_its_copy(cluster, film):
    user = someone(cluster)
    file_id, away_id, _ = upload(user, film)
    others = [node_id for node_id in NODES if node_id != away_id]
    cluster.kill(away_id)
    cluster.change(f"UPDATE node SET is_online = FALSE WHERE node_id = '{away_id}'")
    cluster.advance(60)
    read_before = read_bytes(cluster, others)
    user.link(file_id)
    for _ in range(14):
        cluster.advance(DAY_S // 2)
    assert read_bytes(cluster, others) - read_before < len(film) // 4

    cluster.start_node(away_id)
    cluster.advance(HOUR_S)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'video_copy'"), 6 * PATIENCE_S)
    assert Browser(cluster.login(user.email)).get(f"/videos/{file_id}").ok


def test_a_copy_whose_gateway_is_killed_is_made_after_its_lease(cluster, film):
    user = someone(cluster)
    file_id, node_id, _ = upload(user, film)
    # The download stalls on the paused node, so the job is still running when the gateway is killed.
    cluster.pause(node_id)
    user.link(file_id)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM job WHERE lease_id IS NOT NULL"), what="the attempt")
    cluster.kill_gateway()
    cluster.resume(node_id)
    cluster.start_gateway()
    cluster.advance(VIDEO_COPY.lease_us / 1_000_000)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'video_copy'"), 6 * PATIENCE_S)
    assert Browser(user).get(f"/videos/{file_id}").ok


def test_a_claimed_digest_of_a_file_with_a_lost_chunk_costs_less_than_five_times_its_size_in_a_day(cluster, film):
    _, _, chunk_file = upload(someone(cluster), film)
    chunk_file.unlink()
    cluster.change("UPDATE version SET claimed_by = 'a member', checksums = ''")
    read_before = read_bytes(cluster)
    for _ in range(24):
        cluster.run_round("checksums")
        cluster.advance(HOUR_S - 60)
    assert len(film) // 2 < read_bytes(cluster) - read_before < 5 * len(film)
