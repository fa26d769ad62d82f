"""Tests that the caches in a real gateway and in browsers reduce the load on nodes, and never bypass access checks."""

from __future__ import annotations

import html
import io
import re
import zipfile
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.cookie_client import Browser, next_thumbnail
from support.clients.file_transfers import content, someone
from support.faults.backdating import wait_collected
from support.installed import installed
from support.media_files import is_upright, jpeg, video
from support.program import free_port
from support.settings import CACHED, CALM, UNHURRIED

KEPT = "private, max-age=604800, immutable"


@pytest.fixture
def cached(make_cluster):
    """A single-node cluster whose node the test is free to kill."""
    return make_cluster(nodes=1, web_port=free_port(), **CACHED, **UNHURRIED)


def cached_ids(cluster):
    return {path.stem for path in cluster.data.glob("cache/1/*")}


def ready(user, name, data):
    """Upload an image or video, and wait until its previews are cached."""
    file_id = user.upload(name, data).file_id
    assert Browser(user).get(f"/thumbnails/{file_id}").status_code == 200
    user.cluster.wait(lambda: set(user.cluster.chunks_of(file_id)[:3]) <= cached_ids(user.cluster))
    return file_id


def test_visitors_of_a_link_need_no_node_after_the_first(cached):
    owner, film = someone(cached), content(2 * CHUNK_BYTES + 99)
    folder = owner.mkdir("Party")
    owner.upload("film.bin", film, folder=folder)
    owner.upload("notes.txt", b"notes", folder=folder)
    url = f"{owner.link(folder).url}?download=1"

    def visit(_):
        with zipfile.ZipFile(io.BytesIO(requests.get(url).content)) as archive:
            return archive.read("Party/film.bin") == film and archive.read("Party/notes.txt") == b"notes"

    assert visit(0)
    cached.kill("node1")
    with ThreadPoolExecutor(5) as visitors:
        assert all(visitors.map(visit, range(10)))


def test_a_killed_gateway_keeps_its_cache_and_sends_nothing_of_a_half_written_file(cached):
    owner = someone(cached)
    whole, torn = (ready(owner, f"{seed}.jpg", jpeg(seed=seed)) for seed in range(2))
    before = [Browser(owner).get(f"/previews/{file_id}").content for file_id in (whole, torn)]
    cached.kill_gateway()
    (path,) = cached.data.glob(f"cache/1/{cached.chunks_of(torn)[0]}.*")
    path.write_bytes(path.read_bytes()[:1000])
    cached.start_gateway()
    assert Browser(owner).get(f"/previews/{torn}").content == before[1]
    cached.kill("node1")
    assert [Browser(owner).get(f"/previews/{file_id}").content for file_id in (whole, torn)] == before


def test_a_thumbnail_on_a_silent_node_does_not_hold_up_the_cached_ones_of_its_request(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **CACHED, **CALM)
    owner = someone(cluster)
    slow, quick = (ready(owner, f"{seed}.jpg", jpeg(seed=seed)) for seed in range(2))
    for chunk_id in cluster.chunks_of(slow):
        for path in cluster.data.glob(f"cache/1/{chunk_id}.*"):
            path.unlink()
    cluster.pause("node1")
    answer = Browser(owner).get("/thumbnails", params={"id": [slow, quick]}, stream=True)
    first = next_thumbnail(answer.raw)
    cluster.resume("node1")
    second = next_thumbnail(answer.raw)
    assert (first.name, second.name) == (quick, slow)
    assert is_upright(first.content)
    assert is_upright(second.content)


def test_an_ended_share_or_link_gets_nothing_from_the_cache_not_even_not_modified(cached):
    owner, friend = someone(cached), someone(cached)
    file_id = ready(owner, "a.jpg", jpeg())
    token, link, browser = owner.share(file_id, friend.email), owner.link(file_id), Browser(friend)
    cached.kill("node1")
    own = [f"/thumbnails/{file_id}?version=1", f"/previews/{file_id}", f"/files/{file_id}/a.jpg?version=1"]
    ways = [(browser, one) for one in own] + [(requests, f"{link.url}?{one}=1") for one in ("thumbnail", "download")]
    answers = [client.get(address) for client, address in ways]
    assert {answer.status_code for answer in answers} == {200}
    owner.unshare(token)
    owner.end_link(link.link_id)
    for (client, address), before in zip(ways, answers, strict=True):
        for headers in ({}, {"If-None-Match": before.headers["ETag"]}):
            answer = client.get(address, headers=headers)
            assert answer.status_code in {404, 410}, address
            assert "max-age" not in answer.headers["Cache-Control"]


def test_a_removed_accounts_chunks_lose_their_key_at_once_and_leave_the_cache_with_the_nodes(cached):
    leaver, stayer = someone(cached), someone(cached)
    gone, staying = (ready(user, "a.jpg", jpeg()) for user in (leaver, stayer))
    url = f"{leaver.link(gone).url}?thumbnail=1"
    assert is_upright(requests.get(url).content)
    cached.admin.RemoveUser(
        pb.RemoveUserRequest(admin_key=admin_key(cached), user=leaver.email, confirmation=leaver.email)
    )
    assert requests.get(url).status_code in {404, 410}
    assert Browser(leaver).get(f"/thumbnails/{gone}").status_code == 401
    assert cached.rows("SELECT account_id FROM account WHERE wrapped_key != ''") == [(stayer.user_id,)]
    wait_collected(cached, lambda: cached_ids(cached) == set(cached.chunks_of(staying)), "the cache without them")


def test_the_start_and_the_end_of_a_recent_video_need_no_node(cached):
    installed("ffmpeg")
    owner, film = someone(cached), video() + bytes(7 * CHUNK_BYTES)
    file_id = ready(owner, "film.mp4", film)
    cached.kill("node1")
    for wanted, part in (("0-999999", film[:1_000_000]), ("-1000", film[-1000:])):
        assert Browser(owner).get(f"/files/{file_id}/film.mp4", headers={"Range": f"bytes={wanted}"}).content == part


def test_a_condition_on_a_picture_needs_neither_node_nor_cache(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED)
    owner = someone(cluster)
    file_id, browser = owner.upload("a.jpg", jpeg()).file_id, Browser(owner)
    ways = [(browser, f"/thumbnails/{file_id}"), (requests, f"{owner.link(file_id).url}?preview=1")]
    tags = [client.get(address).headers["ETag"] for client, address in ways]
    cluster.kill("node1")
    for (client, address), tag in zip(ways, tags, strict=True):
        assert client.get(address, headers={"If-None-Match": tag}).status_code == 304
        assert client.get(address, headers={"If-None-Match": '"other"'}).status_code == 503


def test_a_browser_keeps_only_pictures_whose_address_names_their_version(user):
    photo, text = user.upload("a.jpg", jpeg()).file_id, user.upload("a.txt", b"text").file_id
    browser, url = Browser(user), user.link(photo).url
    for address in (f"/thumbnails/{photo}", f"/previews/{photo}", f"/files/{photo}/a.jpg"):
        assert browser.get(address).headers["Cache-Control"] == "private, no-cache"
        headers = browser.get(f"{address}?version=1").headers
        assert (headers["Cache-Control"], headers["Vary"]) == (KEPT, "Cookie, Authorization")
    assert browser.get(f"/files/{text}/a.txt?version=1").headers["Cache-Control"] == "private, no-cache"
    shown = url + html.unescape(re.findall(r'<img src="[^"?]*(\?preview=[^"]*)"', requests.get(url).text)[0])
    assert requests.get(shown).headers["Cache-Control"] == KEPT
    user.upload("a.jpg", jpeg(seed=1))
    assert requests.get(shown).headers["Cache-Control"] == "private, max-age=600"
