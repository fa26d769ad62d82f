"""Test previews when decoders die, programs are missing, nodes lose chunks or one customer has many photos."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import psutil
import pytest

from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import small_file
from support.clusters.settings import IDLE
from support.files.media_files import empty_video, heic, is_upright, jpeg, video
from support.processes.installed_programs import installed
from support.processes.program import free_port

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tools(tmp_path_factory):
    """The only folder on the gateway's PATH."""
    folder = tmp_path_factory.mktemp("tools") / "bin"
    folder.mkdir()
    return folder


@pytest.fixture(scope="module")
def cluster(make_shared_cluster, tools):
    cluster = make_shared_cluster(nodes=2, start=False, web_port=free_port(), **IDLE)
    cluster.start_gateway(ready=False).kill()
    cluster.gateway.environment["PATH"] = str(tools)
    restart_gateway(cluster)
    cluster.start_nodes("node1", "node2")
    return cluster


def restart_gateway(cluster):
    cluster.gateway.start()
    cluster.wait_ready(cluster.gateway, cluster.port)


def media_state(user, file_id):
    return next(file.media.state for file in user.ls().files if file.file_id == file_id)


def get_preview(user, file_id):
    return CookieClient(user).get(f"/previews/{file_id}")


def list_workers(cluster):
    return [child for child in psutil.Process(cluster.gateway.pid).children() if is_alive(child)]


def is_alive(process):
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def test_video_gets_preview_once_ffmpeg_is_installed(cluster, tools):
    user = new_user(cluster)
    file_id = user.upload("a.mp4", video()).file_id
    assert (get_preview(user, file_id).status_code, media_state(user, file_id)) == (404, "unsupported")
    assert user.ls().files[0].media.taken_at == "2024-03-15T18:30:12"
    assert is_upright(get_preview(user, user.upload("b.heic", heic()).file_id).content)
    for name in ("ffmpeg", "ffprobe"):
        (tools / name).symlink_to(installed(name))
    cluster.stop_gateway()  # restart rather than wait up to 30 s for the next check
    restart_gateway(cluster)
    cluster.wait(lambda: media_state(user, file_id) == "ready")


def test_lost_preview_is_regenerated_on_request(cluster):
    user = new_user(cluster)
    file_id = user.upload("a.jpg", jpeg()).file_id
    before = get_preview(user, file_id).content
    lost = cluster.chunks_of(file_id)[0]
    for node_id in ("node1", "node2"):
        cluster.chunk_files(node_id)[lost].unlink()
    assert get_preview(user, file_id).content == before
    assert lost not in cluster.chunks_of(file_id)


def test_file_whose_decoder_keeps_dying_fails_without_blocking_others(cluster, tools):
    for program in (tools / "ffmpeg", tools / "ffprobe"):
        program.unlink(missing_ok=True)
        program.write_text(f"#!/bin/sh\nexec {installed('sleep')} 60\n")  # so the decoder never exits by itself
        program.chmod(0o755)
    cluster.stop_gateway()  # otherwise it might notice the new programs later and retry the file
    restart_gateway(cluster)
    user = new_user(cluster)
    file_id = user.upload("slow.mp4", empty_video(1_550_136_600)).file_id
    killed = set()

    def has_answered():
        for worker in list_workers(cluster):
            with suppress(psutil.NoSuchProcess):
                for child in worker.children():
                    if child.children():  # the child has the whole file and is waiting for the program
                        child.kill()
                        killed.add(child.pid)
        return future.done()

    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(get_preview, user, file_id)
        cluster.wait(has_answered, 60)
    assert (future.result().status_code, media_state(user, file_id), len(killed)) == (404, "failed", 3)
    assert user.ls().files[0].media.taken_at == "2019-02-14T10:30:00"
    for worker in list_workers(cluster):
        worker.kill()
    cluster.wait(lambda: not list_workers(cluster))
    assert is_upright(get_preview(user, user.upload("b.jpg", jpeg()).file_id).content)


def test_large_backlog_does_not_delay_other_customers_or_requested_previews(cluster):
    many, few, tiny = new_user(cluster), new_user(cluster), jpeg(None, size=(1600, 1200))
    folder = many.mkdir("camera")
    for batch in range(20):
        stored = many.upload_small(
            *(small_file(f"IMG_20{20 - batch:02}01{day:02}.jpg", tiny, folder=folder) for day in range(1, 21))
        )
    file_id = few.upload("IMG_19990101.jpg", tiny).file_id
    cluster.wait(lambda: media_state(few, file_id) == "ready")
    assert is_upright(get_preview(many, stored[0].file_id).content)
    newest_first = [
        file.media.state for file in sorted(many.ls(folder).files, key=lambda file: file.filename, reverse=True)
    ]
    assert newest_first.count("waiting") > 100
    assert "ready" not in newest_first[-100:-20]
    many.delete(folder, permanent=True)


def test_worker_inherits_no_gateway_settings_or_files_and_exits_with_gateway(cluster):
    user = new_user(cluster)
    get_preview(user, user.upload("a.jpg", jpeg()).file_id)
    processes = list_workers(cluster)
    assert processes
    for worker in processes:
        assert not [name for name in worker.environ() if name.startswith(("CLOUDGRPC", "GRPC", "HOME"))]
        assert not [file for file in worker.open_files() if file.fd > 2]
        assert not worker.net_connections("inet")
    cluster.kill_gateway()
    cluster.wait(lambda: not any(map(is_alive, processes)))
    restart_gateway(cluster)


def test_enabling_encryption_also_encrypts_existing_previews(make_cluster):
    cluster = make_cluster(nodes=2, web_port=free_port(), encryption_at_rest=False)
    user = new_user(cluster)
    file_id = user.upload("a.jpg", jpeg()).file_id
    before = get_preview(user, file_id).content
    cluster.stop_gateway()
    cluster.start_gateway(encryption_at_rest=True)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM chunk JOIN extent USING (chunk_id) WHERE NOT is_sealed"))
    assert len(cluster.chunks_of(file_id)) == 3
    assert get_preview(user, file_id).content == before
