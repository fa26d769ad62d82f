"""Tests for albums, multi-file links and their galleries, over real HTTP on both database engines."""

from __future__ import annotations

import html
import io
import re
import zipfile
from datetime import UTC, datetime
from urllib.parse import unquote, urljoin

import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.cookie_client import Browser
from support.clients.file_transfers import nothing_kept, someone
from support.clients.grpc_user import refused, small_file
from support.media_files import is_upright, jpeg


def photo(user, name, day=1, folder=""):
    """Upload a photo whose date stays the same once the gateway has read its metadata."""
    taken = datetime(2024, 3, day, 12, tzinfo=UTC)
    picture = jpeg(f"{taken:%Y:%m:%d %H:%M:%S}", size=(160, 120), seed=day)
    changed = pb.FileAttributes(modified_ns=int(taken.timestamp()) * 10**9)
    return user.upload_small(small_file(name, picture, folder=folder, attributes=changed))[0].file_id


def page(url, status=200):
    answer = requests.get(url)
    assert answer.status_code == status
    return html.unescape(answer.text)


def tiles(url):
    return re.findall(r'\?thumbnail=1&v=\w+" alt="([^"]*)"', page(url))


def step(url, way):
    found = re.search(f'rel="{way}" href="([^"]*)"', page(url))
    return found and urljoin(url, found[1])


def card(url):
    return dict(re.findall(r'property="og:(\w+)" content="([^"]*)"', requests.get(url).text))


def zipped(url):
    return sorted(zipfile.ZipFile(io.BytesIO(requests.get(f"{url}?download=1").content)).namelist())


def members(user, album_id, **paging):
    request = pb.OpenAlbumRequest(session_token=user.token, album_id=album_id, **paging)
    return user.cluster.sharing.OpenAlbum(request)


def test_files_from_anywhere_become_one_link_that_opens_nothing_else(anna):
    trip, private = anna.mkdir("trip"), anna.mkdir("private")
    anna.upload("map.txt", b"map", folder=trip)
    anna.upload("secret.txt", b"secret", folder=private)
    chosen = anna.upload("a.txt", b"top").file_id, anna.upload("a.txt", b"inner", folder=private).file_id, trip
    with nothing_kept(anna):
        link = anna.link_several(*chosen)
    assert zipped(link.url) == ["a (2).txt", "a.txt", "trip/", "trip/map.txt"]
    shown = page(link.url)
    assert "2 files, 1 folder" in shown
    assert "Download all (11\N{NO-BREAK SPACE}B)" in shown
    assert "private" not in shown
    assert requests.get(f"{link.url}/1/map.txt?download=1").content == b"map"
    assert "trip" in page(f"{link.url}/1/map.txt")
    for path in ("private", "private/secret.txt", "a.txt", "4", "0", "²", "9" * 30, "2/secret.txt", private):
        page(f"{link.url}/{path}?download=1", 404)
    assert requests.put(f"{link.url}?name=x", data=b"x").status_code == 404
    with refused("INVALID_ARGUMENT"):
        anna.change_link(link.link_id, access="join_read")
    assert not anna.resolve("/").folder.is_shared
    assert "a.txt + 2" in admin(anna.cluster, "links", "--user", anna.email)
    assert anna.albums() == []
    anna.end_link(link.link_id)
    with refused("NOT_FOUND", "album_unknown"):
        members(anna, link.album_id)


def test_only_own_live_files_go_into_an_album(anna):
    other = someone(anna.cluster)
    theirs, hidden = other.upload("a", b"a").file_id, other.upload("b", b"b").file_id
    other.share(theirs, anna.email, "write")
    own, trashed = anna.upload("a", b"a").file_id, anna.upload("b", b"b").file_id
    anna.delete(trashed)
    root = anna.resolve("/").folder.folder_id
    for entry_id, status in [(theirs, "PERMISSION_DENIED"), (hidden, "NOT_FOUND"), (trashed, "NOT_FOUND")]:
        with refused(status):
            anna.link_several(own, entry_id)
    for name, entry_id in [("all", root), (" ", own), ("a\0b", own)]:
        with refused("INVALID_ARGUMENT"):
            anna.album(name, entry_id)
    with refused("NOT_FOUND", "album_unknown"):
        anna.link_several(album_id=other.album("theirs", theirs).album_id)
    assert anna.cluster.rows(f"SELECT name FROM album WHERE account_id = '{anna.user_id}'") == []


def test_a_link_follows_its_album_and_the_trash(anna):
    folder = anna.mkdir("camera")
    first, second, third = photo(anna, "a.jpg", 1), photo(anna, "b.jpg", 2, folder), photo(anna, "c.jpg", 3)
    album_id = anna.album("Noël 24/25", second, first, first).album_id
    url = anna.link_several(album_id=album_id).url
    anna.change_album(album_id, name="Fête <b>", added_ids=[third, first])
    assert tiles(url) == ["a.jpg", "b.jpg", "c.jpg"]
    assert "Fête &lt;b&gt;" in requests.get(url).text
    one = members(anna, album_id, page_size=2)
    rest = members(anna, album_id, page_token=one.next_page_token)
    assert [found.path for found in [*one.found, *rest.found]] == ["/a.jpg", "/camera/b.jpg", "/c.jpg"]

    anna.delete(folder)
    assert (tiles(url), zipped(url), step(f"{url}/1", "next")) == (["a.jpg", "c.jpg"], ["a.jpg", "c.jpg"], f"{url}/3")
    anna.change_album(album_id, removed_ids=[first])
    for address in ("1?download=1", "1?preview=1", "2?download=1", "2?thumbnail=1"):
        page(f"{url}/{address}", 404)
    (listed,) = anna.albums()
    assert (listed.name, listed.file_count, listed.cover_file_id, listed.has_link) == ("Fête <b>", 1, third, True)
    anna.cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=anna.token, file_id=folder))
    anna.delete(third, permanent=True)
    assert tiles(url) == ["b.jpg"]

    anna.cluster.sharing.DeleteAlbum(pb.DeleteAlbumRequest(session_token=anna.token, album_id=album_id))
    page(url, 404)
    assert (anna.albums(), anna.links(), anna.names(folder)) == ([], [], ["b.jpg"])


def test_a_folder_of_pictures_is_a_gallery_with_a_card(anna):
    folder = anna.mkdir("Kribi")
    for day, name in enumerate(["a.jpg", "é #2.jpg"], 1):
        photo(anna, name, day, folder)
    anna.upload("notes.txt", b"notes", folder=folder)
    url = anna.link(folder).url
    assert tiles(url) == ["a.jpg", "é #2.jpg"]
    last = step(f"{url}/a.jpg", "next")
    assert (step(f"{url}/a.jpg", "prev"), step(last, "prev"), step(last, "next")) == (None, f"{url}/a.jpg", None)
    assert is_upright(requests.get(f"{last}?thumbnail=1").content)
    shown = card(url)
    assert (shown["title"], shown["description"]) == (
        "Kribi",
        "Test Person shared a folder with you · 2 photos, 1 file",
    )
    assert is_upright(requests.get(shown["image"]).content)
    assert (shown["url"], card(last)["url"]) == (url, last)
    assert anna.links()[0].downloads == 0


def test_a_gallery_and_its_arrows_follow_the_natural_order(anna):
    folder, names = anna.mkdir("Kribi"), ["été 2.jpg", "Eté 10.jpg", "Zoé.jpg"]
    for name in names:
        photo(anna, name, 1, folder)
    url = anna.link(folder).url
    assert tiles(url) == names
    middle = step(f"{url}/Zoé.jpg", "prev")
    assert [unquote(step(middle, way)) for way in ("prev", "next")] == [f"{url}/{names[0]}", f"{url}/{names[2]}"]
    ids = [anna.upload(name, b"text").file_id for name in ("Notes 10.txt", "notes 2.txt")]
    selection = requests.get(anna.link_several(*ids).url).text
    assert selection.rindex("notes 2.txt") < selection.rindex("Notes 10.txt")


def test_a_password_or_a_limit_keeps_cards_and_pictures_back(anna):
    link = anna.link_several(photo(anna, "a.jpg"), photo(anna, "b.jpg", 2), password="ndop")
    assert card(link.url) == {}
    assert requests.get(f"{link.url}/1?thumbnail=1").status_code in {401, 403}
    unlocked = requests.get(f"{link.url}/1?preview=1", auth=("", "ndop"))
    assert (unlocked.status_code, unlocked.headers["Cache-Control"]) == (200, "private, no-store")
    assert "og:" not in requests.get(link.url, auth=("", "ndop")).text
    anna.change_link(link.link_id, password="", max_downloads=1)
    assert (card(link.url), tiles(link.url)) == ({}, [])
    for size in ("thumbnail", "preview"):
        page(f"{link.url}/1?{size}=1", 404)
    assert zipped(link.url) == ["a.jpg", "b.jpg"]
    page(f"{link.url}/1?download=1", 410)


def test_visitors_add_photos_to_an_album_and_reach_no_more_of_the_drive(anna):
    def send(address, name):
        return requests.put(address, params={"name": name, "from": "Jean"}, data=jpeg()).status_code

    taken, inner = anna.mkdir("Noël 24-25"), anna.mkdir("inner")
    album_id = anna.album("Noël 24/25", photo(anna, "a.jpg"), inner).album_id
    link = anna.link_several(album_id=album_id, access="upload")
    assert "Add your photos" in page(link.url)
    assert send(link.url, "b.jpg") == 201
    assert requests.post(link.url, files={"files": ("c.jpg", jpeg())}).ok
    assert tiles(link.url) == ["a.jpg", "Jean - b.jpg", "c.jpg"]
    made = anna.resolve("/Noël 24-25 (2)").folder.folder_id
    assert (anna.names(made), anna.names(taken)) == (["Jean - b.jpg", "c.jpg"], [])
    anna.upload("secret.txt", b"secret", folder=made)
    assert zipped(link.url) == ["Jean - b.jpg", "a.jpg", "c.jpg", "inner/"]
    assert "<form" not in page(f"{link.url}/1")
    assert (send(f"{link.url}/1", "d.jpg"), anna.names(inner)) == (404, [])
    anna.delete(made)
    assert send(link.url, "e.jpg") == 201
    assert tiles(link.url) == ["a.jpg", "Jean - e.jpg"]
    anna.change_link(link.link_id, access="read")
    assert send(link.url, "f.jpg") == 404


def test_the_export_has_albums_with_their_members(anna):
    file_id = anna.upload("a", b"a").file_id
    album_ids = {anna.album(name, file_id).album_id for name in ("one", "two")}
    exported = Browser(anna).get("/account.json").json()["albums"]
    assert {one["id"]: one["entry_ids"] for one in exported} == {album_id: [file_id] for album_id in album_ids}
