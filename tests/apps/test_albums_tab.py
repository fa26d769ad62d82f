"""Test the "Albums" tab of version 35 of the Android app.

The requests are taken from the source code of the app's library. No real phone is involved.
"""

from __future__ import annotations

import json
from urllib.parse import quote, unquote_plus
from xml.etree import ElementTree

import pytest

from support.clients.android import AGENT
from support.clients.app_client import PROPERTIES, SPACES, App
from support.media_files import jpeg

OF_ALBUMS = "<d:prop><nc:last-photo/><nc:nbItems/><nc:location/><nc:dateRange/><nc:collaborators/></d:prop>"


@pytest.fixture
def app(user):
    app = App(user, for_device=True)
    app.agent = AGENT
    return app


def address(app, *names):
    return quote("/".join([f"/remote.php/dav/photos/{app.user_id}/albums", *names]))


def read(app, wanted, *names):
    """Return each item's properties by name. Like the app, skip responses whose first status isn't 200."""
    answer = app.send("PROPFIND", address(app, *names), 207, f"<d:propfind {SPACES}>{wanted}</d:propfind>", Depth="1")
    return {
        unquote_plus(response.findtext("{DAV:}href").rstrip("/").rpartition("/")[2]): {
            value.tag.partition("}")[2]: value.text for value in response.find(".//{DAV:}prop")
        }
        for response in ElementTree.fromstring(answer.content)
        if " 200 " in response.findtext(".//{DAV:}status")
    }


def test_android_lists_albums_and_their_photos_even_if_names_repeat(app, user):
    assert read(app, OF_ALBUMS) == {}
    content = jpeg("2025:06:14 10:00:00")
    file_ids = [user.upload("IMG_20250614_100000.jpg", content, folder=user.mkdir(name)).file_id for name in "ab"]
    user.album("Noël 24/25 + Ada", *file_ids)
    user.album("Noël 24/25 + Ada")
    name = "Noël 24-25 + Ada"

    albums = read(app, OF_ALBUMS)
    assert {name: album["nbItems"] for name, album in albums.items()} == {name: "2", f"{name} (2)": "0"}
    assert json.loads(albums[name]["dateRange"])["start"] == 1_749_895_200
    app.send("GET", f"/index.php/core/preview?fileId={albums[name]['last-photo']}&x=256&y=256", 200)
    assert read(app, OF_ALBUMS, name) == {name: albums[name]}

    itself, *photos = read(app, PROPERTIES, name).items()
    assert itself[0] == name
    numbers = {app.details(f"/{folder}/IMG_20250614_100000.jpg")["oc:fileid"] for folder in "ab"}
    assert {photo["fileid"] for _, photo in photos} == numbers
    assert app.send("GET", address(app, name, photos[0][0]), 200).content == content
    app.send("PROPFIND", address(app, "Unknown"), 404)


def test_changes_of_albums_are_refused_with_the_reason(app, user):
    album = user.album("Trip", user.upload("a.txt", b"a").file_id)
    answers = [app.send(verb, address(app, "Trip"), 403) for verb in ("MKCOL", "DELETE", "MOVE", "PROPPATCH")]
    answers.append(app("COPY", "/a.txt", 403, Destination=app.origin + address(app, "Trip", "a.txt")))
    assert all("Albums are view-only" in answer.text for answer in answers)
    assert user.albums() == [album]


def test_the_key_of_a_program_sees_no_albums(user):
    user.album("Trip")
    assert read(App(user), OF_ALBUMS) == {}
