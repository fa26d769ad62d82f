"""Test previews when decoders die, programs are missing, nodes lose chunks or one customer has many photos."""

from __future__ import annotations

import os
import subprocess
import sys
import textwrap
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from cloudgrpc.decoder import confinement
from support.clients.cookie_client import Browser
from support.clients.file_transfers import someone
from support.clients.grpc_user import small_file
from support.installed import installed
from support.media_files import bare_video, heic, is_upright, jpeg, video
from support.program import free_port
from support.settings import CALM

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tools(tmp_path_factory):
    """The only folder on the gateway's PATH."""
    folder = tmp_path_factory.mktemp("tools") / "bin"
    folder.mkdir()
    return folder


@pytest.fixture(scope="module")
def cluster(make_shared_cluster, tools):
    cluster = make_shared_cluster(nodes=2, start=False, web_port=free_port(), **CALM)
    cluster.start_gateway(ready=False).kill()
    cluster.gateway.environment["PATH"] = str(tools)
    start_again(cluster)
    cluster.start_nodes("node1", "node2")
    return cluster


def start_again(cluster):
    cluster.gateway.start()
    cluster.wait_ready(cluster.gateway, cluster.port)


def state(user, file_id):
    return next(file.media.state for file in user.ls().files if file.file_id == file_id)


def preview(user, file_id):
    return Browser(user).get(f"/previews/{file_id}")


def workers(cluster):
    return [one for one in psutil.Process(cluster.gateway.pid).children() if is_alive(one)]


def is_alive(process):
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def test_a_video_gets_its_preview_once_ffmpeg_is_installed(cluster, tools):
    user = someone(cluster)
    file_id = user.upload("a.mp4", video()).file_id
    assert (preview(user, file_id).status_code, state(user, file_id)) == (404, "unsupported")
    assert user.ls().files[0].media.taken_at == "2024-03-15T18:30:12"
    assert is_upright(preview(user, user.upload("b.heic", heic()).file_id).content)
    for name in ("ffmpeg", "ffprobe"):
        (tools / name).symlink_to(installed(name))
    cluster.stop_gateway()  # restart rather than wait up to 30 s for the next check
    start_again(cluster)
    cluster.wait(lambda: state(user, file_id) == "ready")


def test_a_lost_preview_is_made_again_when_it_is_asked_for(cluster):
    user = someone(cluster)
    file_id = user.upload("a.jpg", jpeg()).file_id
    before = preview(user, file_id).content
    lost = cluster.chunks_of(file_id)[0]
    for node_id in ("node1", "node2"):
        cluster.chunk_files(node_id)[lost].unlink()
    assert preview(user, file_id).content == before
    assert lost not in cluster.chunks_of(file_id)


def test_a_file_that_ends_its_decoder_each_time_is_given_up_and_stalls_nothing(cluster, tools):
    for program in (tools / "ffmpeg", tools / "ffprobe"):
        program.unlink(missing_ok=True)
        program.write_text(f"#!/bin/sh\nexec {installed('sleep')} 60\n")  # so the decoder never exits by itself
        program.chmod(0o755)
    cluster.stop_gateway()  # otherwise it might notice the new programs later and retry the file
    start_again(cluster)
    user = someone(cluster)
    file_id = user.upload("slow.mp4", bare_video(1_550_136_600)).file_id
    killed = set()

    def has_answered():
        for worker in workers(cluster):
            with suppress(psutil.NoSuchProcess):
                for child in worker.children():
                    if child.children():  # the child has the whole file and is waiting for the program
                        child.kill()
                        killed.add(child.pid)
        return asked.done()

    with ThreadPoolExecutor(1) as pool:
        asked = pool.submit(preview, user, file_id)
        cluster.wait(has_answered, 60)
    assert (asked.result().status_code, state(user, file_id), len(killed)) == (404, "failed", 3)
    assert user.ls().files[0].media.taken_at == "2019-02-14T10:30:00"
    for worker in workers(cluster):
        worker.kill()
    cluster.wait(lambda: not workers(cluster))
    assert is_upright(preview(user, user.upload("b.jpg", jpeg()).file_id).content)


def test_many_photos_of_one_customer_delay_neither_another_nor_what_is_asked_for(cluster):
    many, few, tiny = someone(cluster), someone(cluster), jpeg(None, size=(1600, 1200))
    folder = many.mkdir("camera")
    for batch in range(20):
        stored = many.upload_small(
            *(small_file(f"IMG_20{20 - batch:02}01{day:02}.jpg", tiny, folder=folder) for day in range(1, 21))
        )
    file_id = few.upload("IMG_19990101.jpg", tiny).file_id
    cluster.wait(lambda: state(few, file_id) == "ready")
    assert is_upright(preview(many, stored[0].file_id).content)
    newest_first = [
        file.media.state for file in sorted(many.ls(folder).files, key=lambda one: one.filename, reverse=True)
    ]
    assert newest_first.count("waiting") > 100
    assert "ready" not in newest_first[-100:-20]
    many.delete(folder, permanent=True)


def test_the_worker_has_none_of_the_gateways_settings_or_files_and_ends_with_it(cluster):
    user = someone(cluster)
    preview(user, user.upload("a.jpg", jpeg()).file_id)
    found = workers(cluster)
    assert found
    for worker in found:
        assert not [name for name in worker.environ() if name.startswith(("CLOUDGRPC", "GRPC", "HOME"))]
        assert not [file for file in worker.open_files() if file.fd > 2]
        assert not worker.net_connections("inet")
    cluster.kill_gateway()
    cluster.wait(lambda: not any(map(is_alive, found)))
    start_again(cluster)


def test_previews_of_a_plain_drive_are_encrypted_with_it(make_cluster):
    cluster = make_cluster(nodes=2, web_port=free_port(), encryption_at_rest=False)
    user = someone(cluster)
    file_id = user.upload("a.jpg", jpeg()).file_id
    before = preview(user, file_id).content
    cluster.stop_gateway()
    cluster.start_gateway(encryption_at_rest=True)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM chunk JOIN extent USING (chunk_id) WHERE NOT is_sealed"))
    assert len(cluster.chunks_of(file_id)) == 3
    assert preview(user, file_id).content == before


@pytest.mark.skipif(not confinement.hides_files(), reason="needs Linux with Landlock")
def test_a_confined_process_gets_no_other_file_no_socket_and_little_memory(tmp_path):
    (tmp_path / "key").write_text("made up")
    (tmp_path / "scratch").mkdir()
    program = """
        import os, socket
        from cloudgrpc.decoder.confinement import confine
        confine([], "scratch")
        open("scratch/out", "w").close()
        for attempt in (
            lambda: open("key"), lambda: open("new", "w"), lambda: os.remove("key"), lambda: os.chmod("key", 0o777),
            socket.socket, lambda: os.kill(os.getpid(), 0), lambda: bytearray(1 << 30),
        ):
            try:
                attempt()
                print("allowed")
            except (PermissionError, MemoryError):
                print("refused")
    """
    environment = {**os.environ, "PYTHONPATH": str(Path(confinement.__file__).parents[2])}
    words = [sys.executable, "-c", textwrap.dedent(program)]
    assert subprocess.check_output(words, cwd=tmp_path, env=environment, text=True).split() == ["refused"] * 7
