"""Test small copies of videos and HEIC-to-JPEG conversion over real HTTP."""

from __future__ import annotations

import asyncio
import io
import json
import os
import random
import subprocess
from contextlib import closing, suppress
from pathlib import Path

import psutil
import pytest
import requests
from PIL import ExifTags, Image

from cloudgrpc.gateway.decoder.messages import Conversion
from cloudgrpc.gateway.decoder.process import Decoder
from support.clients.admin_cli import admin
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import limit_quota, new_user
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.files.media_files import DOUALA, encode_image, heic, is_upright, video
from support.processes.installed_programs import installed
from support.processes.program import PATIENCE_S, free_port

pytestmark = pytest.mark.slow

COPY_SETTINGS = {**IDLE, "previews_video_copy_mb": 20}
SLOW_CONNECTION_BYTES_S = 1_600_000 // 8
DAY_S = 86_400
COPY_TIMEOUT_S = 6 * PATIENCE_S  # transcoding only gets the CPU time left over by other tests


@pytest.fixture(scope="module", params=["sqlite", "postgres"])
def any_cluster(request, tmp_path_factory):
    installed("ffmpeg")
    database = request.getfixturevalue("postgres").fresh_database() if request.param == "postgres" else None
    folder = tmp_path_factory.mktemp("copies")
    with closing(
        LocalCluster(folder, nodes=2, database=database, movable=True, web_port=free_port(), **COPY_SETTINGS)
    ) as cluster:
        yield cluster.start()


def copy_state(user, file_id, play=0):
    return CookieClient(user).get(f"/videos/{file_id}?state=1&play={play}").json()["state"]


def wait_for_copy(user, file_id):
    def ended():
        return (info := copy_state(user, file_id)) != "waiting" and info

    return user.cluster.wait(ended, COPY_TIMEOUT_S)


def play_and_wait(user, file_id):
    assert copy_state(user, file_id, play=1) == "waiting"
    return wait_for_copy(user, file_id)


def run_ffprobe(data, folder):
    (folder / "copy.mp4").write_bytes(data)
    command = ["ffprobe", "-v", "error", "-show_streams", "-show_packets", "-of", "json", folder / "copy.mp4"]
    return json.loads(subprocess.check_output(command))


def test_shared_video_gets_upright_h264_copy_without_location(any_cluster, tmp_path):
    user = new_user(any_cluster)
    data = video(size=(720, 1280), seconds=1, is_turned=True, is_hevc=True, position=DOUALA)
    file_id, other_id = (user.upload(name, data).file_id for name in ("a.mov", "private.mov"))
    link = user.link(file_id)
    assert wait_for_copy(user, file_id) == "ready"
    assert copy_state(user, other_id) == "none"
    copy = requests.get(f"{link.url}?copy=1")
    (stream,) = run_ffprobe(copy.content, tmp_path)["streams"]
    assert (stream["codec_name"], stream["width"], stream["height"]) == ("h264", 540, 960)
    frame = ["ffmpeg", "-v", "error", "-i", tmp_path / "copy.mp4", "-frames:v", "1", "-f", "mjpeg", "-"]
    assert is_upright(subprocess.check_output(frame))
    assert b"loci" in data
    assert b"loci" not in copy.content
    assert not [path for path in any_cluster.chunk_files("node1").values() if b"ftyp" in path.read_bytes()]
    assert (copy.headers["Content-Type"], user.links()[0].downloads) == ("video/mp4", 0)
    user.cluster.wait(lambda: user.links()[0].sent_bytes >= len(copy.content), what="the count of the copy")
    assert copy.headers["Content-Security-Policy"].startswith("sandbox;")
    assert CookieClient(new_user(any_cluster)).get(f"/videos/{file_id}").status_code == 404
    user.change_link(link.link_id, max_downloads=1)
    assert requests.get(f"{link.url}?copy=1").status_code == 404


def test_copy_played_by_invited_member_is_counted_and_blocked_by_suspension(any_cluster):
    owner = new_user(any_cluster)
    member = new_user(any_cluster)
    folder = owner.mkdir("club")
    file_id = owner.upload("a.mov", video(size=(720, 1280), seconds=1, is_hevc=True), folder=folder).file_id
    invitation = owner.link(folder, access="join_read")
    member.join(invitation.url)
    copy_state(member, file_id, play=1)
    assert wait_for_copy(member, file_id) == "ready"
    copy = CookieClient(member).get(f"/videos/{file_id}")
    assert copy.ok
    any_cluster.wait(lambda: owner.links()[0].sent_bytes == len(copy.content), what="the count of the copy")
    admin(any_cluster, "reports", "suspend", invitation.link_id, "--reason", "piracy")
    assert CookieClient(member).get(f"/videos/{file_id}").status_code == 403


def test_folder_or_album_link_queues_only_video_that_visitor_opens(any_cluster):
    user = new_user(any_cluster)
    folder = user.mkdir("Wedding")
    opened_id, other_id = (user.upload(f"{n}.mp4", video(seed=n, seconds=1), folder=folder).file_id for n in range(2))
    link = user.link(folder)
    user.link_several(other_id)
    assert requests.get(link.url).ok
    assert (copy_state(user, opened_id), copy_state(user, other_id)) == ("none", "none")
    assert requests.get(f"{link.url}/0.mp4", headers={"Accept": "text/html"}).ok
    assert (wait_for_copy(user, opened_id), copy_state(user, other_id)) == ("ready", "none")


def test_full_account_gets_new_copy_only_by_evicting_day_old_copy(any_cluster):
    user, other = new_user(any_cluster), new_user(any_cluster)
    first, second = (user.upload(f"{n}.mp4", video(seed=n, seconds=1)).file_id for n in range(2))
    assert play_and_wait(user, first) == "ready"
    limit_quota(user, 5 * (550_857 + 100))  # a fifth of the quota fits the largest one-second copy, plus 100 bytes
    assert play_and_wait(user, second) == "none"
    assert copy_state(user, second, play=1) == "none"
    assert play_and_wait(other, other.upload("a.mp4", video(seconds=1)).file_id) == "ready"
    evicted = any_cluster.chunks_of(first)[0]
    any_cluster.advance(DAY_S + 1)
    any_cluster.wait(lambda: len(any_cluster.online()) == 2)
    user = any_cluster.login(user.email)
    assert (play_and_wait(user, second), copy_state(user, first)) == ("ready", "none")
    assert any_cluster.rows(f"SELECT 1 FROM chunk WHERE chunk_id = '{evicted}' AND unreferenced_at IS NOT NULL")


@pytest.fixture(scope="module")
def cluster(make_shared_cluster):
    installed("ffmpeg")
    return make_shared_cluster(nodes=2, web_port=free_port(), **{**COPY_SETTINGS, "upkeep_round_s": 1})


def test_noisy_video_copy_starts_within_2s_on_slow_connection_and_never_stalls(cluster, tmp_path):
    noise = ["-f", "rawvideo", "-pix_fmt", "gray", "-s", "160x120", "-r", "20", "-i", "-", "-f", "lavfi", "-i", "sine"]
    command = ["ffmpeg", "-v", "error", *noise, "-t", "45", "-c:v", "mjpeg", "-q:v", "2", tmp_path / "a.mkv"]
    subprocess.run(command, input=random.Random(1).randbytes(160 * 120 * 900), check=True)
    user = new_user(cluster)
    file_id = user.upload("a.mkv", (tmp_path / "a.mkv").read_bytes()).file_id
    assert play_and_wait(user, file_id) == "ready"
    copy, edge = CookieClient(user).get(f"/videos/{file_id}").content, 4 << 20
    info = run_ffprobe(copy, tmp_path)
    assert [stream["codec_name"] for stream in info["streams"]] == ["h264", "aac"]
    assert copy.index(b"moov") < copy.index(b"mdat")
    assert max(int(item["pos"]) / SLOW_CONNECTION_BYTES_S - float(item["pts_time"]) for item in info["packets"]) < 2
    part = CookieClient(user).get(f"/videos/{file_id}", headers={"Range": f"bytes={edge - 5}-{edge + 4}"})
    assert (part.status_code, part.content) == (206, copy[edge - 5 : edge + 5])


def read_open_files(processes, prefix):
    """Return the contents of the files that `processes` have open and whose paths start with `prefix`."""
    info = []
    for process in processes:
        for path in Path(f"/proc/{process.pid}/fd").glob("*"):
            with suppress(OSError):  # the file has since been closed
                info += [path.read_bytes()] if str(path.readlink()).startswith(prefix) else []
    return info


@pytest.mark.linux
@pytest.mark.parametrize("ending", ["mp4", "webm", "ts", "avi"])
def test_original_is_buffered_encrypted_on_disk_during_conversion(tmp_path, ending):
    installed("ffmpeg")
    data, padding, output = video(ending=ending), bytes(8 << 20), bytearray()
    others = set(psutil.Process().children(recursive=True))

    async def content():
        yield data + padding  # by the time this returns, the child process has read nearly all of it
        decoding = set(psutil.Process().children(recursive=True)) - others
        assert not [item for item in read_open_files(decoding, "/memfd:content") if item]
        (waiting,) = read_open_files(decoding, str(tmp_path))
        assert len(waiting) > 4 << 20
        assert bytes(32) not in waiting
        yield b"\0"

    async def take(piece):
        output.extend(piece)

    async def convert():
        decoder = Decoder(tmp_path)
        try:
            return await decoder.convert(Conversion(len(data + padding) + 1, "video", 1 << 20), content(), take)
        finally:
            await decoder.close()

    assert asyncio.run(convert())
    assert not list(tmp_path.iterdir())
    assert len(run_ffprobe(output, tmp_path)["packets"]) == 10


def test_lost_video_copy_is_recreated_on_play(cluster):
    user = new_user(cluster)
    file_id = user.upload("a.mp4", video()).file_id
    assert play_and_wait(user, file_id) == "ready"
    before, lost = CookieClient(user).get(f"/videos/{file_id}").content, cluster.chunks_of(file_id)[0]
    for node_id in ("node1", "node2"):
        cluster.chunk_files(node_id)[lost].unlink()
    with pytest.raises(requests.RequestException):
        CookieClient(user).get(f"/videos/{file_id}").raise_for_status()
    cluster.wait(lambda: copy_state(user, file_id) == "none")
    assert play_and_wait(user, file_id) == "ready"
    assert CookieClient(user).get(f"/videos/{file_id}").content == before


def test_too_long_too_large_or_damaged_video_gets_no_copy(cluster):
    user = new_user(cluster)
    videos = {"long.mp4": video(size=(16, 16), seconds=901), "large.mp4": video() + bytes(20 << 20), "bad.mp4": b"x"}
    for name, data in videos.items():
        file_id = user.upload(name, data).file_id
        user.link(file_id)
        assert (wait_for_copy(user, file_id), copy_state(user, file_id, play=1)) == ("none", "none")


def test_copy_state_is_none_when_video_copies_are_disabled(user):
    assert copy_state(user, user.upload("a.mp4", video()).file_id, play=1) == "none"


def test_heic_converts_to_full_size_jpeg_with_date_and_no_other_tags(user):
    file_id = user.upload("IMG_1.HEIC", heic(orientation=6, xmp=b"<x>Douala</x>")).file_id
    response = CookieClient(user).get(f"/jpegs/{file_id}")
    assert 'attachment; filename="IMG_1.jpg"' in response.headers["Content-Disposition"]
    with Image.open(io.BytesIO(response.content)) as image:
        assert (image.format, image.size, image.getexif()[ExifTags.Base.Orientation]) == ("JPEG", (640, 480), 1)
        assert image.getexif().get_ifd(ExifTags.IFD.Exif) == {ExifTags.Base.DateTimeOriginal: "2024:03:15 18:30:12"}
    assert is_upright(response.content)
    assert response.headers["Content-Security-Policy"].startswith("sandbox;")
    assert b"TECNO" not in response.content
    assert b"Douala" not in response.content
    assert requests.get(f"{user.link(file_id, hide_position=True).url}?copy=1").content == response.content
    for name in ("damaged.heic", "notes.txt"):
        assert CookieClient(user).get(f"/jpegs/{user.upload(name, b'words').file_id}").status_code == 404


@pytest.mark.linux
def test_converted_jpeg_is_cached_encrypted_on_disk_and_respects_link_settings(cluster):
    user = new_user(cluster)
    link = user.link(user.upload("a.heic", heic()).file_id)
    url = f"{link.url}?copy=1"
    full = requests.get(url)
    open_files = read_open_files([cluster.gateway], str(cluster.folder))
    (waiting,) = (item for item in open_files if len(item) == len(full.content))
    assert waiting != full.content
    rest = requests.get(url, headers={"Range": "bytes=1001-", "If-Range": full.headers["ETag"]})
    assert (rest.status_code, rest.content) == (206, full.content[1001:])
    for terms in ({"max_downloads": 1}, {"max_downloads": 0, "password": "a long secret"}):
        user.change_link(link.link_id, **terms)
        assert not requests.get(url).ok


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to show the gateway another limit of memory")
def test_1gb_memory_limit_allows_4k_video_copy_but_defers_huge_image(make_cluster):
    installed("ffmpeg")
    cluster = make_cluster(nodes=2, start=False, web_port=free_port(), **COPY_SETTINGS)
    cluster.start_gateway(ready=False)

    def restart(*prefix):
        cluster.gateway.kill()
        cluster.gateway.prefix = list(prefix)
        cluster.gateway.start()
        cluster.wait_ready(cluster.gateway, cluster.port)

    limit = "mount -t tmpfs tmpfs /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir memory"
    limit += '; echo 1000000000 | tee memory.max > memory/memory.limit_in_bytes; cd -; exec "$@"'
    restart(installed("unshare"), "--mount", "sh", "-ec", limit, "sh")
    cluster.start_nodes("node1", "node2")
    user = new_user(cluster)
    user.upload("huge.png", encode_image(Image.new("RGBA", (9000, 7000), "red"), "PNG", compress_level=1))
    assert cluster.wait(lambda: {user.ls().files[0].media.state} - {"waiting"}, COPY_TIMEOUT_S) == {"failed"}
    assert play_and_wait(user, user.upload("z.mp4", video(size=(3840, 2160), seconds=1)).file_id) == "ready"
    restart()
    cluster.wait(lambda: all(file.media.state == "ready" for file in user.ls().files), COPY_TIMEOUT_S)
