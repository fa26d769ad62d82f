"""Test small copies of videos and HEIC-to-JPEG conversion over real HTTP."""

from __future__ import annotations

import asyncio
import io
import json
import os
import random
import subprocess
import sys
from contextlib import closing, suppress
from pathlib import Path

import psutil
import pytest
import requests
from PIL import ExifTags, Image

from cloudgrpc.decoder.messages import Conversion
from cloudgrpc.decoder.process import Decoder
from support.clients.admin_cli import admin
from support.clients.cookie_client import Browser
from support.clients.file_transfers import limit_quota, someone
from support.cluster import Cluster
from support.installed import installed
from support.media_files import DOUALA, encoded, heic, is_upright, video
from support.program import PATIENCE_S, free_port
from support.settings import CALM

pytestmark = pytest.mark.slow

COPIES = {**CALM, "previews_video_copy_mb": 20}
LINE_BYTES_S = 1_600_000 // 8
DAY_S = 86_400
IDLE_S = 6 * PATIENCE_S  # transcoding only gets the CPU time left over by other tests


@pytest.fixture(scope="module", params=["sqlite", "postgres"])
def either(request, tmp_path_factory):
    installed("ffmpeg")
    database = request.getfixturevalue("postgres").fresh_database() if request.param == "postgres" else None
    folder = tmp_path_factory.mktemp("copies")
    with closing(Cluster(folder, nodes=2, database=database, movable=True, web_port=free_port(), **COPIES)) as cluster:
        yield cluster.start()


def state(user, file_id, play=0):
    return Browser(user).get(f"/videos/{file_id}?state=1&play={play}").json()["state"]


def settled(user, file_id):
    def ended():
        return (found := state(user, file_id)) != "waiting" and found

    return user.cluster.wait(ended, IDLE_S)


def played(user, file_id):
    assert state(user, file_id, play=1) == "waiting"
    return settled(user, file_id)


def probed(data, folder):
    (folder / "copy.mp4").write_bytes(data)
    words = ["ffprobe", "-v", "error", "-show_streams", "-show_packets", "-of", "json", folder / "copy.mp4"]
    return json.loads(subprocess.check_output(words))


def test_a_shared_video_gets_an_upright_h264_copy_without_its_position(either, tmp_path):
    user = someone(either)
    film = video(size=(720, 1280), seconds=1, is_turned=True, is_hevc=True, position=DOUALA)
    file_id, other_id = (user.upload(name, film).file_id for name in ("a.mov", "private.mov"))
    link = user.link(file_id)
    assert settled(user, file_id) == "ready"
    assert state(user, other_id) == "none"
    copy = requests.get(f"{link.url}?copy=1")
    (stream,) = probed(copy.content, tmp_path)["streams"]
    assert (stream["codec_name"], stream["width"], stream["height"]) == ("h264", 540, 960)
    frame = ["ffmpeg", "-v", "error", "-i", tmp_path / "copy.mp4", "-frames:v", "1", "-f", "mjpeg", "-"]
    assert is_upright(subprocess.check_output(frame))
    assert b"loci" in film
    assert b"loci" not in copy.content
    assert not [path for path in either.chunk_files("node1").values() if b"ftyp" in path.read_bytes()]
    assert (copy.headers["Content-Type"], user.links()[0].downloads) == ("video/mp4", 0)
    user.cluster.wait(lambda: user.links()[0].sent_bytes >= len(copy.content), what="the count of the copy")
    assert copy.headers["Content-Security-Policy"].startswith("sandbox;")
    assert Browser(someone(either)).get(f"/videos/{file_id}").status_code == 404
    user.change_link(link.link_id, max_downloads=1)
    assert requests.get(f"{link.url}?copy=1").status_code == 404


def test_the_copy_that_an_invited_member_plays_is_counted_and_obeys_a_suspension(either):
    owner = someone(either)
    member = someone(either)
    folder = owner.mkdir("club")
    file_id = owner.upload("a.mov", video(size=(720, 1280), seconds=1, is_hevc=True), folder=folder).file_id
    invitation = owner.link(folder, access="join_read")
    member.join(invitation.url)
    state(member, file_id, play=1)
    assert settled(member, file_id) == "ready"
    copy = Browser(member).get(f"/videos/{file_id}")
    assert copy.ok
    either.wait(lambda: owner.links()[0].sent_bytes == len(copy.content), what="the count of the copy")
    admin(either, "reports", "suspend", invitation.link_id, "--reason", "piracy")
    assert Browser(member).get(f"/videos/{file_id}").status_code == 403


def test_a_link_to_a_folder_or_an_album_queues_only_the_video_that_a_visitor_opens(either):
    user = someone(either)
    folder = user.mkdir("Wedding")
    opened_id, other_id = (user.upload(f"{n}.mp4", video(seed=n, seconds=1), folder=folder).file_id for n in range(2))
    link = user.link(folder)
    user.link_several(other_id)
    assert requests.get(link.url).ok
    assert (state(user, opened_id), state(user, other_id)) == ("none", "none")
    assert requests.get(f"{link.url}/0.mp4", headers={"Accept": "text/html"}).ok
    assert (settled(user, opened_id), state(user, other_id)) == ("ready", "none")


def test_a_full_account_gets_a_copy_only_in_place_of_one_that_is_a_day_old(either):
    user, other = someone(either), someone(either)
    first, second = (user.upload(f"{n}.mp4", video(seed=n, seconds=1)).file_id for n in range(2))
    assert played(user, first) == "ready"
    limit_quota(user, 5 * (550_857 + 100))  # a fifth of the quota fits the largest one-second copy, plus 100 bytes
    assert played(user, second) == "none"
    assert state(user, second, play=1) == "none"
    assert played(other, other.upload("a.mp4", video(seconds=1)).file_id) == "ready"
    evicted = either.chunks_of(first)[0]
    either.advance(DAY_S + 1)
    either.wait(lambda: len(either.online()) == 2)
    user = either.login(user.email)
    assert (played(user, second), state(user, first)) == ("ready", "none")
    assert either.rows(f"SELECT 1 FROM chunk WHERE chunk_id = '{evicted}' AND unreferenced_at IS NOT NULL")


@pytest.fixture(scope="module")
def cluster(make_shared_cluster):
    installed("ffmpeg")
    return make_shared_cluster(nodes=2, web_port=free_port(), **{**COPIES, "upkeep_round_s": 1})


def test_a_copy_of_noise_starts_within_two_seconds_of_a_slow_line_and_never_stalls(cluster, tmp_path):
    noise = ["-f", "rawvideo", "-pix_fmt", "gray", "-s", "160x120", "-r", "20", "-i", "-", "-f", "lavfi", "-i", "sine"]
    words = ["ffmpeg", "-v", "error", *noise, "-t", "45", "-c:v", "mjpeg", "-q:v", "2", tmp_path / "a.mkv"]
    subprocess.run(words, input=random.Random(1).randbytes(160 * 120 * 900), check=True)
    user = someone(cluster)
    file_id = user.upload("a.mkv", (tmp_path / "a.mkv").read_bytes()).file_id
    assert played(user, file_id) == "ready"
    copy, edge = Browser(user).get(f"/videos/{file_id}").content, 4 << 20
    found = probed(copy, tmp_path)
    assert [stream["codec_name"] for stream in found["streams"]] == ["h264", "aac"]
    assert copy.index(b"moov") < copy.index(b"mdat")
    assert max(int(one["pos"]) / LINE_BYTES_S - float(one["pts_time"]) for one in found["packets"]) < 2
    part = Browser(user).get(f"/videos/{file_id}", headers={"Range": f"bytes={edge - 5}-{edge + 4}"})
    assert (part.status_code, part.content) == (206, copy[edge - 5 : edge + 5])


def held_by(processes, prefix):
    """Return the contents of the files that `processes` have open and whose paths start with `prefix`."""
    found = []
    for process in processes:
        for path in Path(f"/proc/{process.pid}/fd").glob("*"):
            with suppress(OSError):  # the file has since been closed
                found += [path.read_bytes()] if str(path.readlink()).startswith(prefix) else []
    return found


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
@pytest.mark.parametrize("ending", ["mp4", "webm", "ts", "avi"])
def test_an_original_waits_for_its_conversion_encrypted_on_the_disk_and_not_in_memory(tmp_path, ending):
    installed("ffmpeg")
    film, padding, made = video(ending=ending), bytes(8 << 20), bytearray()
    others = set(psutil.Process().children(recursive=True))

    async def content():
        yield film + padding  # by the time this returns, the child process has read nearly all of it
        decoding = set(psutil.Process().children(recursive=True)) - others
        assert not [one for one in held_by(decoding, "/memfd:content") if one]
        (waiting,) = held_by(decoding, str(tmp_path))
        assert len(waiting) > 4 << 20
        assert bytes(32) not in waiting
        yield b"\0"

    async def take(piece):
        made.extend(piece)

    async def convert():
        decoder = Decoder(tmp_path)
        try:
            return await decoder.convert(Conversion(len(film + padding) + 1, "video", 1 << 20), content(), take)
        finally:
            await decoder.close()

    assert asyncio.run(convert())
    assert not list(tmp_path.iterdir())
    assert len(probed(made, tmp_path)["packets"]) == 10


def test_a_lost_copy_is_made_again_when_it_is_played(cluster):
    user = someone(cluster)
    file_id = user.upload("a.mp4", video()).file_id
    assert played(user, file_id) == "ready"
    before, lost = Browser(user).get(f"/videos/{file_id}").content, cluster.chunks_of(file_id)[0]
    for node_id in ("node1", "node2"):
        cluster.chunk_files(node_id)[lost].unlink()
    with pytest.raises(requests.RequestException):
        Browser(user).get(f"/videos/{file_id}").raise_for_status()
    cluster.wait(lambda: state(user, file_id) == "none")
    assert played(user, file_id) == "ready"
    assert Browser(user).get(f"/videos/{file_id}").content == before


def test_a_video_that_is_too_long_too_large_or_damaged_gets_no_copy(cluster):
    user = someone(cluster)
    films = {"long.mp4": video(size=(16, 16), seconds=901), "large.mp4": video() + bytes(20 << 20), "bad.mp4": b"x"}
    for name, film in films.items():
        file_id = user.upload(name, film).file_id
        user.link(file_id)
        assert (settled(user, file_id), state(user, file_id, play=1)) == ("none", "none")


def test_a_gateway_without_copies_promises_none(user):
    assert state(user, user.upload("a.mp4", video()).file_id, play=1) == "none"


def test_a_heic_comes_as_a_whole_jpeg_with_its_date_and_no_other_tags(user):
    file_id = user.upload("IMG_1.HEIC", heic(orientation=6, xmp=b"<x>Douala</x>")).file_id
    answer = Browser(user).get(f"/jpegs/{file_id}")
    assert 'attachment; filename="IMG_1.jpg"' in answer.headers["Content-Disposition"]
    with Image.open(io.BytesIO(answer.content)) as image:
        assert (image.format, image.size, image.getexif()[ExifTags.Base.Orientation]) == ("JPEG", (640, 480), 1)
        assert image.getexif().get_ifd(ExifTags.IFD.Exif) == {ExifTags.Base.DateTimeOriginal: "2024:03:15 18:30:12"}
    assert is_upright(answer.content)
    assert answer.headers["Content-Security-Policy"].startswith("sandbox;")
    assert b"TECNO" not in answer.content
    assert b"Douala" not in answer.content
    assert requests.get(f"{user.link(file_id, hide_position=True).url}?copy=1").content == answer.content
    for name in ("damaged.heic", "notes.txt"):
        assert Browser(user).get(f"/jpegs/{user.upload(name, b'words').file_id}").status_code == 404


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_a_jpeg_waits_for_its_visitors_encrypted_on_the_disk_and_only_behind_the_terms_of_the_link(cluster):
    user = someone(cluster)
    link = user.link(user.upload("a.heic", heic()).file_id)
    address = f"{link.url}?copy=1"
    whole = requests.get(address)
    held = held_by([cluster.gateway], str(cluster.folder))
    (waiting,) = (one for one in held if len(one) == len(whole.content))
    assert waiting != whole.content
    rest = requests.get(address, headers={"Range": "bytes=1001-", "If-Range": whole.headers["ETag"]})
    assert (rest.status_code, rest.content) == (206, whole.content[1001:])
    for terms in ({"max_downloads": 1}, {"max_downloads": 0, "password": "a long secret"}):
        user.change_link(link.link_id, **terms)
        assert not requests.get(address).ok


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to show the gateway another limit of memory")
def test_one_gigabyte_copies_a_4k_video_and_leaves_a_huge_picture_until_there_is_more(make_cluster):
    installed("ffmpeg")
    cluster = make_cluster(nodes=2, start=False, web_port=free_port(), **COPIES)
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
    user = someone(cluster)
    user.upload("huge.png", encoded(Image.new("RGBA", (9000, 7000), "red"), "PNG", compress_level=1))
    assert cluster.wait(lambda: {user.ls().files[0].media.state} - {"waiting"}, IDLE_S) == {"failed"}
    assert played(user, user.upload("z.mp4", video(size=(3840, 2160), seconds=1)).file_id) == "ready"
    restart()
    cluster.wait(lambda: all(file.media.state == "ready" for file in user.ls().files), IDLE_S)
