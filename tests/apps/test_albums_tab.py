"""Test the "Albums" tab of version 35 of the Android app.

The requests are taken from the source code of the app's library. No real phone is involved.
"""

from __future__ import annotations

import json
from urllib.parse import quote, unquote_plus
from xml.etree import ElementTree

import pytest

from support.clients.android import USER_AGENT
from support.clients.app_client import NAMESPACES, PROPERTIES, SyncAppClient
from support.files.media_files import jpeg

ALBUM_PROPS = "<d:prop><nc:last-photo/><nc:nbItems/><nc:location/><nc:dateRange/><nc:collaborators/></d:prop>"


@pytest.fixture
def app(user):
    app = SyncAppClient(user, for_device=True)
    app.agent = USER_AGENT
    return app


def album_path(app, *names):
    return quote("/".join([f"/remote.php/dav/photos/{app.user_id}/albums", *names]))


def read(app, wanted, *names):
    """Return each item's properties by name. Like the app, skip responses whose first status isn't 200."""
    response = app.send(
        "PROPFIND", album_path(app, *names), 207, f"<d:propfind {NAMESPACES}>{wanted}</d:propfind>", Depth="1"
    )
    return {
        unquote_plus(response.findtext("{DAV:}href").rstrip("/").rpartition("/")[2]): {
            value.tag.partition("}")[2]: value.text for value in response.find(".//{DAV:}prop")
        }
        for response in ElementTree.fromstring(response.content)
        if " 200 " in response.findtext(".//{DAV:}status")
    }


def test_android_lists_albums_and_photos_with_duplicate_names(app, user):
    assert read(app, ALBUM_PROPS) == {}
    content = jpeg("2025:06:14 10:00:00")
    file_ids = [user.upload("IMG_20250614_100000.jpg", content, folder=user.mkdir(name)).file_id for name in "ab"]
    user.album("Noël 24/25 + Ada", *file_ids)
    user.album("Noël 24/25 + Ada")
    name = "Noël 24-25 + Ada"

    albums = read(app, ALBUM_PROPS)
    assert {name: album["nbItems"] for name, album in albums.items()} == {name: "2", f"{name} (2)": "0"}
    assert json.loads(albums[name]["dateRange"])["start"] == 1_749_895_200
    app.send("GET", f"/index.php/core/preview?fileId={albums[name]['last-photo']}&x=256&y=256", 200)
    assert read(app, ALBUM_PROPS, name) == {name: albums[name]}

    album_entry, *photos = read(app, PROPERTIES, name).items()
    assert album_entry[0] == name
    numbers = {app.details(f"/{folder}/IMG_20250614_100000.jpg")["oc:fileid"] for folder in "ab"}
    assert {photo["fileid"] for _, photo in photos} == numbers
    assert app.send("GET", album_path(app, name, photos[0][0]), 200).content == content
    app.send("PROPFIND", album_path(app, "Unknown"), 404)


def test_album_changes_are_rejected_with_reason(app, user):
    album = user.album("Trip", user.upload("a.txt", b"a").file_id)
    responses = [app.send(verb, album_path(app, "Trip"), 403) for verb in ("MKCOL", "DELETE", "MOVE", "PROPPATCH")]
    responses.append(app("COPY", "/a.txt", 403, Destination=app.origin + album_path(app, "Trip", "a.txt")))
    assert all("Albums are view-only" in response.text for response in responses)
    assert user.albums() == [album]


def test_non_device_key_sees_no_albums(user):
    user.album("Trip")
    assert read(SyncAppClient(user), ALBUM_PROPS) == {}
