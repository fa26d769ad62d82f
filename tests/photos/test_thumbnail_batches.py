"""Test batch thumbnail requests through a real gateway: the result for each thumbnail, and the request limits."""

from __future__ import annotations

import pytest
import requests

from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import content, limit_quota, new_user
from support.files.media_files import jpeg

CLIENT_THUMBNAIL = b"\xff\xd8\xff from a client"


def test_batch_results_match_single_thumbnail_route(any_db_cluster):
    user, friend = new_user(any_db_cluster), new_user(any_db_cluster)
    browser = CookieClient(user)
    user.upload("changed.jpg", jpeg(seed=1))
    changed = user.upload("changed.jpg", jpeg(seed=2)).file_id
    trashed = user.upload("trashed.jpg", jpeg(seed=3)).file_id
    broken = user.upload("broken.jpg", content(1000)).file_id
    user.delete(trashed)
    folder = friend.mkdir("shared")
    in_shared_folder = friend.upload("a.jpg", jpeg(seed=4), folder=folder).file_id
    shared_alone = friend.upload("b.jpg", jpeg(seed=5)).file_id
    private = friend.upload("c.jpg", jpeg(seed=6)).file_id
    friend.share(folder, user.email)
    friend.share(shared_alone, user.email)

    shown = [changed, f"{changed}.1", f"{changed}.2", trashed, in_shared_folder, shared_alone]
    rejected = [f"{changed}.3", broken, private, folder, "unknown", "\0"]
    records = browser.thumbnails(*rejected, *shown)

    assert {name for name, record in records.items() if record.content} == set(shown)
    assert len({records[name].content for name in shown}) == len(shown) - 1
    for name in shown + rejected:
        file_id, _, version = name.partition(".")
        single = browser.get(f"/thumbnails/{file_id}?version={version}")
        expected = (single.content, "", True) if single.ok else (b"", single.json()["error"], False)
        assert records[name][1:] == expected, name


def test_full_account_still_gets_thumbnails(user):
    photo = jpeg(seed=7)
    limit_quota(user, len(photo))
    file_id = user.upload("last.jpg", photo).file_id
    assert CookieClient(user).thumbnails(file_id)[file_id].is_final


def test_member_gets_no_thumbnail_after_unsharing(user):
    owner = new_user(user.cluster)
    folder = owner.mkdir("shared")
    file_id = owner.upload("a.jpg", jpeg(), folder=folder).file_id
    share_token = owner.share(folder, user.email)
    browser = CookieClient(user)
    assert browser.thumbnails(file_id)[file_id].content
    owner.unshare(share_token)
    assert not browser.thumbnails(file_id)[file_id].content


def test_batch_response_is_visibly_truncated_when_gateway_is_killed(movable_cluster):
    """A browser would cache a complete response for a week."""
    user = new_user(movable_cluster)
    browser = CookieClient(user)
    name = f"{user.upload('a.jpg', jpeg()).file_id}.1"
    before = browser.thumbnails(name)[name]

    # The error for the unknown file arrives immediately, while the thumbnail is waiting for the paused nodes.
    movable_cluster.pause("node1", "node2")
    response = browser.get("/thumbnails", params={"id": ["unknown.1", name]}, stream=True)
    pieces = response.iter_content(None)
    assert b"unknown.1" in next(pieces)
    movable_cluster.kill_gateway()
    with pytest.raises(requests.exceptions.ChunkedEncodingError):
        list(pieces)

    movable_cluster.resume("node1", "node2")
    movable_cluster.start_gateway()
    movable_cluster.wait(lambda: CookieClient(user).thumbnails(name)[name] == before, what="the same thumbnail")


def test_client_supplied_thumbnail_is_not_final(user):
    browser = CookieClient(user)
    file_id = user.upload("a.bin", content(1000)).file_id
    browser.put(f"/thumbnails/{file_id}", data=CLIENT_THUMBNAIL).raise_for_status()
    record = browser.thumbnails(file_id)[file_id]
    assert (record.content, record.is_final) == (CLIENT_THUMBNAIL, False)


def test_batch_response_is_cached_only_if_every_id_has_version(user):
    browser = CookieClient(user)
    headers = browser.get("/thumbnails?id=a.1&id=b.2").headers
    assert (headers["Cache-Control"], headers["Vary"]) == (
        "private, max-age=604800, immutable",
        "Cookie, Authorization",
    )
    assert browser.get("/thumbnails?id=a.1&id=b").headers["Cache-Control"] == "private, no-cache"


@pytest.mark.parametrize(
    ("names", "reason"),
    [([], "1 and 32 times"), (["a"] * 33, "1 and 32 times"), (["a.first"], "must be a number")],
    ids=["none", "too many", "no version"],
)
def test_invalid_batch_request_is_rejected_with_reason(user, names, reason):
    response = CookieClient(user).get("/thumbnails", params={"id": names})
    assert response.status_code == 400
    assert reason in response.json()["message"]


def test_batch_request_requires_session(user):
    file_id = user.upload("a.jpg", jpeg()).file_id
    browser = CookieClient(user)
    browser.cookies.clear()
    assert browser.get("/thumbnails", params={"id": file_id}).status_code == 401
