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
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import assert_nothing_stored, new_user
from support.clients.grpc_user import rejected, small_file
from support.files.media_files import is_upright, jpeg


def upload_photo(user, name, day=1, folder=""):
    """Upload a photo whose date stays the same once the gateway has read its metadata."""
    taken = datetime(2024, 3, day, 12, tzinfo=UTC)
    picture = jpeg(f"{taken:%Y:%m:%d %H:%M:%S}", size=(160, 120), seed=day)
    changed = pb.FileAttributes(modified_ns=int(taken.timestamp()) * 10**9)
    return user.upload_small(small_file(name, picture, folder=folder, attributes=changed))[0].file_id


def get_page(url, status=200):
    response = requests.get(url)
    assert response.status_code == status
    return html.unescape(response.text)


def tile_names(url):
    return re.findall(r'\?thumbnail=1&v=\w+" alt="([^"]*)"', get_page(url))


def nav_url(url, way):
    match = re.search(f'rel="{way}" href="([^"]*)"', get_page(url))
    return match and urljoin(url, match[1])


def og_tags(url):
    return dict(re.findall(r'property="og:(\w+)" content="([^"]*)"', requests.get(url).text))


def zip_names(url):
    return sorted(zipfile.ZipFile(io.BytesIO(requests.get(f"{url}?download=1").content)).namelist())


def open_album(user, album_id, **paging):
    request = pb.OpenAlbumRequest(session_token=user.token, album_id=album_id, **paging)
    return user.cluster.sharing.OpenAlbum(request)


def test_multi_file_link_exposes_only_selected_files(anna):
    trip, private = anna.mkdir("trip"), anna.mkdir("private")
    anna.upload("map.txt", b"map", folder=trip)
    anna.upload("secret.txt", b"secret", folder=private)
    chosen = anna.upload("a.txt", b"top").file_id, anna.upload("a.txt", b"inner", folder=private).file_id, trip
    with assert_nothing_stored(anna):
        link = anna.link_several(*chosen)
    assert zip_names(link.url) == ["a (2).txt", "a.txt", "trip/", "trip/map.txt"]
    text = get_page(link.url)
    assert "2 files, 1 folder" in text
    assert "Download all (11\N{NO-BREAK SPACE}B)" in text
    assert "private" not in text
    assert requests.get(f"{link.url}/1/map.txt?download=1").content == b"map"
    assert "trip" in get_page(f"{link.url}/1/map.txt")
    for path in ("private", "private/secret.txt", "a.txt", "4", "0", "²", "9" * 30, "2/secret.txt", private):
        get_page(f"{link.url}/{path}?download=1", 404)
    assert requests.put(f"{link.url}?name=x", data=b"x").status_code == 404
    with rejected("INVALID_ARGUMENT"):
        anna.change_link(link.link_id, access="join_read")
    assert not anna.resolve("/").folder.is_shared
    assert "a.txt + 2" in admin(anna.cluster, "links", "--user", anna.email)
    assert anna.albums() == []
    anna.end_link(link.link_id)
    with rejected("NOT_FOUND", "album_unknown"):
        open_album(anna, link.album_id)


def test_album_accepts_only_own_files_that_are_not_trashed(anna):
    other = new_user(anna.cluster)
    theirs, hidden = other.upload("a", b"a").file_id, other.upload("b", b"b").file_id
    other.share(theirs, anna.email, "write")
    own, trashed = anna.upload("a", b"a").file_id, anna.upload("b", b"b").file_id
    anna.delete(trashed)
    root = anna.resolve("/").folder.folder_id
    for entry_id, status in [(theirs, "PERMISSION_DENIED"), (hidden, "NOT_FOUND"), (trashed, "NOT_FOUND")]:
        with rejected(status):
            anna.link_several(own, entry_id)
    for name, entry_id in [("all", root), (" ", own), ("a\0b", own)]:
        with rejected("INVALID_ARGUMENT"):
            anna.album(name, entry_id)
    with rejected("NOT_FOUND", "album_unknown"):
        anna.link_several(album_id=other.album("theirs", theirs).album_id)
    assert anna.cluster.rows(f"SELECT name FROM album WHERE account_id = '{anna.user_id}'") == []


def test_album_link_reflects_album_changes_and_trash(anna):
    folder = anna.mkdir("camera")
    first, second, third = (
        upload_photo(anna, "a.jpg", 1),
        upload_photo(anna, "b.jpg", 2, folder),
        upload_photo(anna, "c.jpg", 3),
    )
    album_id = anna.album("Noël 24/25", second, first, first).album_id
    url = anna.link_several(album_id=album_id).url
    anna.change_album(album_id, name="Fête <b>", added_ids=[third, first])
    assert tile_names(url) == ["a.jpg", "b.jpg", "c.jpg"]
    assert "Fête &lt;b&gt;" in requests.get(url).text
    first_page = open_album(anna, album_id, page_size=2)
    rest = open_album(anna, album_id, page_token=first_page.next_page_token)
    assert [item.path for item in [*first_page.found, *rest.found]] == ["/a.jpg", "/camera/b.jpg", "/c.jpg"]

    anna.delete(folder)
    assert (tile_names(url), zip_names(url), nav_url(f"{url}/1", "next")) == (
        ["a.jpg", "c.jpg"],
        ["a.jpg", "c.jpg"],
        f"{url}/3",
    )
    anna.change_album(album_id, removed_ids=[first])
    for address in ("1?download=1", "1?preview=1", "2?download=1", "2?thumbnail=1"):
        get_page(f"{url}/{address}", 404)
    (listed,) = anna.albums()
    assert (listed.name, listed.file_count, listed.cover_file_id, listed.has_link) == ("Fête <b>", 1, third, True)
    anna.cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=anna.token, file_id=folder))
    anna.delete(third, permanent=True)
    assert tile_names(url) == ["b.jpg"]

    anna.cluster.sharing.DeleteAlbum(pb.DeleteAlbumRequest(session_token=anna.token, album_id=album_id))
    get_page(url, 404)
    assert (anna.albums(), anna.links(), anna.names(folder)) == ([], [], ["b.jpg"])


def test_photo_folder_link_shows_gallery_and_preview_card(anna):
    folder = anna.mkdir("Kribi")
    for day, name in enumerate(["a.jpg", "é #2.jpg"], 1):
        upload_photo(anna, name, day, folder)
    anna.upload("notes.txt", b"notes", folder=folder)
    url = anna.link(folder).url
    assert tile_names(url) == ["a.jpg", "é #2.jpg"]
    last = nav_url(f"{url}/a.jpg", "next")
    assert (nav_url(f"{url}/a.jpg", "prev"), nav_url(last, "prev"), nav_url(last, "next")) == (
        None,
        f"{url}/a.jpg",
        None,
    )
    assert is_upright(requests.get(f"{last}?thumbnail=1").content)
    tags = og_tags(url)
    assert (tags["title"], tags["description"]) == (
        "Kribi",
        "Test Person shared a folder with you · 2 photos, 1 file",
    )
    assert is_upright(requests.get(tags["image"]).content)
    assert (tags["url"], og_tags(last)["url"]) == (url, last)
    assert anna.links()[0].downloads == 0


def test_gallery_and_navigation_use_natural_sort_order(anna):
    folder, names = anna.mkdir("Kribi"), ["été 2.jpg", "Eté 10.jpg", "Zoé.jpg"]
    for name in names:
        upload_photo(anna, name, 1, folder)
    url = anna.link(folder).url
    assert tile_names(url) == names
    middle = nav_url(f"{url}/Zoé.jpg", "prev")
    assert [unquote(nav_url(middle, rel)) for rel in ("prev", "next")] == [f"{url}/{names[0]}", f"{url}/{names[2]}"]
    ids = [anna.upload(name, b"text").file_id for name in ("Notes 10.txt", "notes 2.txt")]
    selection = requests.get(anna.link_several(*ids).url).text
    assert selection.rindex("notes 2.txt") < selection.rindex("Notes 10.txt")


def test_password_or_download_limit_hides_preview_cards_and_thumbnails(anna):
    link = anna.link_several(upload_photo(anna, "a.jpg"), upload_photo(anna, "b.jpg", 2), password="ndop")
    assert og_tags(link.url) == {}
    assert requests.get(f"{link.url}/1?thumbnail=1").status_code in {401, 403}
    unlocked = requests.get(f"{link.url}/1?preview=1", auth=("", "ndop"))
    assert (unlocked.status_code, unlocked.headers["Cache-Control"]) == (200, "private, no-store")
    assert "og:" not in requests.get(link.url, auth=("", "ndop")).text
    anna.change_link(link.link_id, password="", max_downloads=1)
    assert (og_tags(link.url), tile_names(link.url)) == ({}, [])
    for size in ("thumbnail", "preview"):
        get_page(f"{link.url}/1?{size}=1", 404)
    assert zip_names(link.url) == ["a.jpg", "b.jpg"]
    get_page(f"{link.url}/1?download=1", 410)


def test_visitors_can_add_photos_to_album_without_access_to_other_files(anna):
    def send(address, name):
        return requests.put(address, params={"name": name, "from": "Jean"}, data=jpeg()).status_code

    taken, inner = anna.mkdir("Noël 24-25"), anna.mkdir("inner")
    album_id = anna.album("Noël 24/25", upload_photo(anna, "a.jpg"), inner).album_id
    link = anna.link_several(album_id=album_id, access="upload")
    assert "Add your photos" in get_page(link.url)
    assert send(link.url, "b.jpg") == 201
    assert requests.post(link.url, files={"files": ("c.jpg", jpeg())}).ok
    assert tile_names(link.url) == ["a.jpg", "Jean - b.jpg", "c.jpg"]
    created = anna.resolve("/Noël 24-25 (2)").folder.folder_id
    assert (anna.names(created), anna.names(taken)) == (["Jean - b.jpg", "c.jpg"], [])
    anna.upload("secret.txt", b"secret", folder=created)
    assert zip_names(link.url) == ["Jean - b.jpg", "a.jpg", "c.jpg", "inner/"]
    assert "<form" not in get_page(f"{link.url}/1")
    assert (send(f"{link.url}/1", "d.jpg"), anna.names(inner)) == (404, [])
    anna.delete(created)
    assert send(link.url, "e.jpg") == 201
    assert tile_names(link.url) == ["a.jpg", "Jean - e.jpg"]
    anna.change_link(link.link_id, access="read")
    assert send(link.url, "f.jpg") == 404


def test_account_export_includes_albums_and_their_files(anna):
    file_id = anna.upload("a", b"a").file_id
    album_ids = {anna.album(name, file_id).album_id for name in ("one", "two")}
    exported = CookieClient(anna).get("/account.json").json()["albums"]
    assert {album["id"]: album["entry_ids"] for album in exported} == {album_id: [file_id] for album_id in album_ids}
