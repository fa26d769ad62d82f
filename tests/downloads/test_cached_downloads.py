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
from support.clients.cookie_client import CookieClient, next_thumbnail
from support.clients.file_transfers import content, new_user
from support.clusters.settings import CACHED, IDLE, UNHURRIED
from support.faults.backdating import wait_collected
from support.files.media_files import is_upright, jpeg, video
from support.processes.installed_programs import installed
from support.processes.program import free_port

CACHE_IMMUTABLE = "private, max-age=604800, immutable"


@pytest.fixture
def caching_cluster(make_cluster):
    """A single-node cluster whose node the test is free to kill."""
    return make_cluster(nodes=1, web_port=free_port(), **CACHED, **UNHURRIED)


def list_cached_chunks(cluster):
    return {path.stem for path in cluster.data.glob("cache/1/*")}


def upload_and_cache(user, name, data):
    """Upload an image or video, and wait until its previews are cached."""
    file_id = user.upload(name, data).file_id
    assert CookieClient(user).get(f"/thumbnails/{file_id}").status_code == 200
    user.cluster.wait(lambda: set(user.cluster.chunks_of(file_id)[:3]) <= list_cached_chunks(user.cluster))
    return file_id


def test_link_downloads_are_served_from_cache_after_first_visitor(caching_cluster):
    owner, film = new_user(caching_cluster), content(2 * CHUNK_BYTES + 99)
    folder = owner.mkdir("Party")
    owner.upload("film.bin", film, folder=folder)
    owner.upload("notes.txt", b"notes", folder=folder)
    url = f"{owner.link(folder).url}?download=1"

    def visit(_):
        with zipfile.ZipFile(io.BytesIO(requests.get(url).content)) as archive:
            return archive.read("Party/film.bin") == film and archive.read("Party/notes.txt") == b"notes"

    assert visit(0)
    caching_cluster.kill("node1")
    with ThreadPoolExecutor(5) as visitors:
        assert all(visitors.map(visit, range(10)))


def test_cache_survives_killed_gateway_and_never_serves_truncated_file(caching_cluster):
    owner = new_user(caching_cluster)
    intact, truncated = (upload_and_cache(owner, f"{seed}.jpg", jpeg(seed=seed)) for seed in range(2))
    before = [CookieClient(owner).get(f"/previews/{file_id}").content for file_id in (intact, truncated)]
    caching_cluster.kill_gateway()
    (path,) = caching_cluster.data.glob(f"cache/1/{caching_cluster.chunks_of(truncated)[0]}.*")
    path.write_bytes(path.read_bytes()[:1000])
    caching_cluster.start_gateway()
    assert CookieClient(owner).get(f"/previews/{truncated}").content == before[1]
    caching_cluster.kill("node1")
    assert [CookieClient(owner).get(f"/previews/{file_id}").content for file_id in (intact, truncated)] == before


def test_thumbnail_on_unresponsive_node_does_not_delay_cached_thumbnails(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **CACHED, **IDLE)
    owner = new_user(cluster)
    slow, quick = (upload_and_cache(owner, f"{seed}.jpg", jpeg(seed=seed)) for seed in range(2))
    for chunk_id in cluster.chunks_of(slow):
        for path in cluster.data.glob(f"cache/1/{chunk_id}.*"):
            path.unlink()
    cluster.pause("node1")
    response = CookieClient(owner).get("/thumbnails", params={"id": [slow, quick]}, stream=True)
    first = next_thumbnail(response.raw)
    cluster.resume("node1")
    second = next_thumbnail(response.raw)
    assert (first.name, second.name) == (quick, slow)
    assert is_upright(first.content)
    assert is_upright(second.content)


def test_cache_serves_neither_content_nor_304_after_access_is_revoked(caching_cluster):
    owner, friend = new_user(caching_cluster), new_user(caching_cluster)
    file_id = upload_and_cache(owner, "a.jpg", jpeg())
    token, link, browser = owner.share(file_id, friend.email), owner.link(file_id), CookieClient(friend)
    caching_cluster.kill("node1")
    own = [f"/thumbnails/{file_id}?version=1", f"/previews/{file_id}", f"/files/{file_id}/a.jpg?version=1"]
    targets = [(browser, item) for item in own] + [
        (requests, f"{link.url}?{item}=1") for item in ("thumbnail", "download")
    ]
    responses = [client.get(address) for client, address in targets]
    assert {response.status_code for response in responses} == {200}
    owner.unshare(token)
    owner.end_link(link.link_id)
    for (client, address), before in zip(targets, responses, strict=True):
        for headers in ({}, {"If-None-Match": before.headers["ETag"]}):
            response = client.get(address, headers=headers)
            assert response.status_code in {404, 410}, address
            assert "max-age" not in response.headers["Cache-Control"]


def test_account_removal_deletes_key_immediately_and_evicts_collected_chunks(caching_cluster):
    removed_user, other_user = new_user(caching_cluster), new_user(caching_cluster)
    gone, staying = (upload_and_cache(user, "a.jpg", jpeg()) for user in (removed_user, other_user))
    url = f"{removed_user.link(gone).url}?thumbnail=1"
    assert is_upright(requests.get(url).content)
    caching_cluster.admin.RemoveUser(
        pb.RemoveUserRequest(
            admin_key=admin_key(caching_cluster),
            user=removed_user.email,
            confirmation=removed_user.email,
            permanent=True,
        )
    )
    assert requests.get(url).status_code in {404, 410}
    assert CookieClient(removed_user).get(f"/thumbnails/{gone}").status_code == 401
    assert caching_cluster.rows("SELECT account_id FROM account WHERE wrapped_key != ''") == [(other_user.user_id,)]
    wait_collected(
        caching_cluster,
        lambda: list_cached_chunks(caching_cluster) == set(caching_cluster.chunks_of(staying)),
        "the cache without them",
    )


def test_start_and_end_of_recent_video_are_served_from_cache(caching_cluster):
    installed("ffmpeg")
    owner, film = new_user(caching_cluster), video() + bytes(7 * CHUNK_BYTES)
    file_id = upload_and_cache(owner, "film.mp4", film)
    caching_cluster.kill("node1")
    for byte_range, part in (("0-999999", film[:1_000_000]), ("-1000", film[-1000:])):
        assert (
            CookieClient(owner).get(f"/files/{file_id}/film.mp4", headers={"Range": f"bytes={byte_range}"}).content
            == part
        )


def test_not_modified_response_for_image_needs_neither_node_nor_cache(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED)
    owner = new_user(cluster)
    file_id, browser = owner.upload("a.jpg", jpeg()).file_id, CookieClient(owner)
    targets = [(browser, f"/thumbnails/{file_id}"), (requests, f"{owner.link(file_id).url}?preview=1")]
    tags = [client.get(address).headers["ETag"] for client, address in targets]
    cluster.kill("node1")
    for (client, address), tag in zip(targets, tags, strict=True):
        assert client.get(address, headers={"If-None-Match": tag}).status_code == 304
        assert client.get(address, headers={"If-None-Match": '"other"'}).status_code == 503


def test_browser_caches_only_images_with_versioned_urls_as_immutable(user):
    photo, text = user.upload("a.jpg", jpeg()).file_id, user.upload("a.txt", b"text").file_id
    browser, url = CookieClient(user), user.link(photo).url
    for address in (f"/thumbnails/{photo}", f"/previews/{photo}", f"/files/{photo}/a.jpg"):
        assert browser.get(address).headers["Cache-Control"] == "private, no-cache"
        headers = browser.get(f"{address}?version=1").headers
        assert (headers["Cache-Control"], headers["Vary"]) == (CACHE_IMMUTABLE, "Cookie, Authorization")
    assert browser.get(f"/files/{text}/a.txt?version=1").headers["Cache-Control"] == "private, no-cache"
    preview_url = url + html.unescape(re.findall(r'<img src="[^"?]*(\?preview=[^"]*)"', requests.get(url).text)[0])
    assert requests.get(preview_url).headers["Cache-Control"] == CACHE_IMMUTABLE
    user.upload("a.jpg", jpeg(seed=1))
    assert requests.get(preview_url).headers["Cache-Control"] == "private, max-age=600"
