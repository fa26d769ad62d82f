"""Test how much node bandwidth a video uses while one of its chunks is unreadable, and recovery after a crash."""

from __future__ import annotations

import random

import psutil
import pytest

from cloudgrpc.core.jobs import VIDEO_COPY
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.files.media_files import video
from support.processes.installed_programs import installed
from support.processes.program import PATIENCE_S, free_port

pytestmark = [pytest.mark.slow, pytest.mark.linux]

HOUR_S = 3600
DAY_S = 24 * HOUR_S
NODES = ("node1", "node2")
SETTINGS = {
    **IDLE,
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
def video_data():
    """A video that spans three chunks."""
    return video(seconds=1) + random.Random(1).randbytes(9 << 20)


def upload_video(user, data):
    """Upload the video and return its ID, plus the node and file that store its last chunk."""
    cluster = user.cluster
    file_id = user.upload("a.mp4", data).file_id
    cluster.wait(lambda: user.ls().files[0].media.state == "ready", 6 * PATIENCE_S)
    chunk_id = cluster.chunks_of(file_id)[-1]
    (node_id,) = (node_id for node_id in NODES if chunk_id in cluster.chunk_files(node_id))
    return file_id, node_id, cluster.chunk_files(node_id)[chunk_id]


def read_bytes(cluster, node_ids=NODES):
    return sum(psutil.Process(cluster.node(node_id).pid).io_counters().read_chars for node_id in node_ids)


def test_video_with_lost_chunk_reads_under_5x_its_size_per_day_and_is_reported(cluster, video_data):
    user = new_user(cluster)
    file_id, _, chunk_file = upload_video(user, video_data)
    chunk_file.unlink()
    read_before = read_bytes(cluster)
    user.link(file_id)
    for seconds in [0] + [60] * 10 + [HOUR_S] * 24:
        cluster.advance(seconds)
    assert len(video_data) // 2 < read_bytes(cluster) - read_before < 5 * len(video_data)

    # The warning expires after a day, so stop advancing the clock as soon as the job has been given up.
    for _ in range(48):
        cluster.advance(HOUR_S)
        if cluster.rows("SELECT 1 FROM job WHERE given_up_at IS NOT NULL"):
            break
    status = admin(cluster, "--status", exit_code=Exit.LOST)
    assert "aborted in the last 24 hours: 1 video_copy (data_lost)" in status


def test_video_copy_waits_for_offline_node_without_using_bandwidth(cluster, video_data):
    user = new_user(cluster)
    file_id, offline_id, _ = upload_video(user, video_data)
    others = [node_id for node_id in NODES if node_id != offline_id]
    cluster.kill(offline_id)
    cluster.change(f"UPDATE node SET is_online = FALSE WHERE node_id = '{offline_id}'")
    cluster.advance(60)
    read_before = read_bytes(cluster, others)
    user.link(file_id)
    for _ in range(14):
        cluster.advance(DAY_S // 2)
    assert read_bytes(cluster, others) - read_before < len(video_data) // 4

    cluster.start_node(offline_id)
    cluster.advance(HOUR_S)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'video_copy'"), 6 * PATIENCE_S)
    assert CookieClient(cluster.login(user.email)).get(f"/videos/{file_id}").ok


def test_video_copy_is_retried_after_gateway_crash_when_lease_expires(cluster, video_data):
    user = new_user(cluster)
    file_id, node_id, _ = upload_video(user, video_data)
    # The download stalls on the paused node, so the job is still running when the gateway is killed.
    cluster.pause(node_id)
    user.link(file_id)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM job WHERE lease_id IS NOT NULL"), what="the attempt")
    cluster.kill_gateway()
    cluster.resume(node_id)
    cluster.start_gateway()
    cluster.advance(VIDEO_COPY.lease_us / 1_000_000)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'video_copy'"), 6 * PATIENCE_S)
    assert CookieClient(user).get(f"/videos/{file_id}").ok


def test_checksum_of_file_with_lost_chunk_reads_under_5x_its_size_per_day(cluster, video_data):
    _, _, chunk_file = upload_video(new_user(cluster), video_data)
    chunk_file.unlink()
    cluster.change("UPDATE version SET claimed_by = 'a member', checksums = ''")
    read_before = read_bytes(cluster)
    for _ in range(24):
        cluster.run_round("checksums")
        cluster.advance(HOUR_S - 60)
    assert len(video_data) // 2 < read_bytes(cluster) - read_before < 5 * len(video_data)
