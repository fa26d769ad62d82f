"""Test batch thumbnail requests through a real gateway: the result for each thumbnail, and the request limits."""

from __future__ import annotations

import pytest
import requests

from support.clients.cookie_client import Browser
from support.clients.file_transfers import content, limit_quota, someone
from support.media_files import jpeg

SENT = b"\xff\xd8\xff from a client"


def test_each_thumbnail_of_a_request_is_what_the_single_route_gives(calm_on_either):
    user, friend = someone(calm_on_either), someone(calm_on_either)
    browser = Browser(user)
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
    refused = [f"{changed}.3", broken, private, folder, "unknown", "\0"]
    records = browser.thumbnails(*refused, *shown)

    assert {name for name, record in records.items() if record.content} == set(shown)
    assert len({records[name].content for name in shown}) == len(shown) - 1
    for name in shown + refused:
        file_id, _, version = name.partition(".")
        single = browser.get(f"/thumbnails/{file_id}?version={version}")
        expected = (single.content, "", True) if single.ok else (b"", single.json()["error"], False)
        assert records[name][1:] == expected, name


def test_a_full_account_still_gets_its_thumbnails(user):
    photo = jpeg(seed=7)
    limit_quota(user, len(photo))
    file_id = user.upload("last.jpg", photo).file_id
    assert Browser(user).thumbnails(file_id)[file_id].is_final


def test_a_member_gets_no_thumbnail_once_the_share_has_ended(user):
    owner = someone(user.cluster)
    folder = owner.mkdir("shared")
    file_id = owner.upload("a.jpg", jpeg(), folder=folder).file_id
    share_token = owner.share(folder, user.email)
    browser = Browser(user)
    assert browser.thumbnails(file_id)[file_id].content
    owner.unshare(share_token)
    assert not browser.thumbnails(file_id)[file_id].content


def test_a_response_whose_gateway_is_killed_does_not_look_complete(movable):
    """A browser would cache a complete response for a week."""
    user = someone(movable)
    browser = Browser(user)
    name = f"{user.upload('a.jpg', jpeg()).file_id}.1"
    before = browser.thumbnails(name)[name]

    # The error for the unknown file arrives immediately, while the thumbnail is waiting for the paused nodes.
    movable.pause("node1", "node2")
    answer = browser.get("/thumbnails", params={"id": ["unknown.1", name]}, stream=True)
    pieces = answer.iter_content(None)
    assert b"unknown.1" in next(pieces)
    movable.kill_gateway()
    with pytest.raises(requests.exceptions.ChunkedEncodingError):
        list(pieces)

    movable.resume("node1", "node2")
    movable.start_gateway()
    movable.wait(lambda: Browser(user).thumbnails(name)[name] == before, what="the same thumbnail")


def test_a_clients_thumbnail_is_not_final(user):
    browser = Browser(user)
    file_id = user.upload("a.bin", content(1000)).file_id
    browser.put(f"/thumbnails/{file_id}", data=SENT).raise_for_status()
    record = browser.thumbnails(file_id)[file_id]
    assert (record.content, record.is_final) == (SENT, False)


def test_a_browser_keeps_the_response_only_if_each_thumbnail_names_its_version(user):
    browser = Browser(user)
    kept = browser.get("/thumbnails?id=a.1&id=b.2").headers
    assert (kept["Cache-Control"], kept["Vary"]) == ("private, max-age=604800, immutable", "Cookie, Authorization")
    assert browser.get("/thumbnails?id=a.1&id=b").headers["Cache-Control"] == "private, no-cache"


@pytest.mark.parametrize(
    ("names", "reason"),
    [([], "1 and 32 times"), (["a"] * 33, "1 and 32 times"), (["a.first"], "must be a number")],
    ids=["none", "too many", "no version"],
)
def test_a_request_beyond_the_limits_is_refused_with_its_reason(user, names, reason):
    answer = Browser(user).get("/thumbnails", params={"id": names})
    assert answer.status_code == 400
    assert reason in answer.json()["message"]


def test_a_request_without_a_session_gets_no_thumbnail(user):
    file_id = user.upload("a.jpg", jpeg()).file_id
    browser = Browser(user)
    browser.cookies.clear()
    assert browser.get("/thumbnails", params={"id": file_id}).status_code == 401
