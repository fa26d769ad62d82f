"""Test the requests that the Android and iOS apps send, reproduced from descriptions. No real phone is used."""

from __future__ import annotations

import hashlib
import io
import struct
import time
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING, Any
from xml.etree import ElementTree

import pytest
from PIL import Image

from cloudgrpc.api.apps.empty_answers import ANSWERS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.android import AGENT
from support.clients.app_client import PROPERTIES, SPACES, App
from support.clients.file_transfers import someone
from support.media_files import CAMERA_GRAIN, jpeg
from support.program import free_port
from support.settings import CALM

if TYPE_CHECKING:
    from support.cluster import Cluster

SHARES = "/apps/files_sharing/api/v1/shares"
MEDIA = (
    "<d:or>"
    + "".join(
        f"<d:like><d:prop><d:getcontenttype/></d:prop><d:literal>{kind}/%</d:literal></d:like>"
        for kind in ("image", "video")
    )
    + "</d:or>"
)


@pytest.fixture
def app(calm: Cluster) -> App:
    return App(someone(calm), for_device=True)


@pytest.fixture
def either(calm_on_either: Cluster) -> App:
    return App(someone(calm_on_either), for_device=True)


def compare(operator: str, name: str, value: object) -> str:
    return f"<d:{operator}><d:prop><{name}/></d:prop><d:literal>{value}</d:literal></d:{operator}>"


def search(
    app: App, *conditions: str, scope: str = "", limit: int = 0, order: str = "d:getlastmodified"
) -> dict[str, dict[str, str]]:
    body = f"""<d:searchrequest {SPACES}><d:basicsearch><d:select>{PROPERTIES}</d:select>
      <d:from><d:scope><d:href>/files/{app.user_id}{scope}</d:href><d:depth>infinity</d:depth></d:scope></d:from>
      <d:where><d:and>{"".join(conditions)}</d:and></d:where>
      <d:orderby><d:order><d:prop><{order}/></d:prop><d:descending/></d:order></d:orderby>
      <d:limit><d:nresults>{limit}</d:nresults></d:limit></d:basicsearch></d:searchrequest>"""
    return app.listed("SEARCH", "/remote.php/dav", body, Content_Type="text/xml")


def test_android_finds_what_it_insists_on_before_it_uploads(app: App) -> None:
    assert app.send("GET", "/index.php/204", 204).content == b""
    app.send("HEAD", "/remote.php/dav", 200)
    assert "SEARCH" in app.send("OPTIONS", "/remote.php/dav/", 200).headers["Allow"]
    offered = app.ocs("GET", "/cloud/capabilities")["capabilities"]
    needed = {"files_sharing": "resharing", "files": "bigfilechunking", "core": "pollinterval", "theming": "slogan"}
    assert all(key in offered[section] for section, key in needed.items())
    app("HEAD", "/Camera", 404)
    made = app("MKCOL", "/Camera", 201).headers["OC-FileId"]
    app("HEAD", "/Camera", 200)
    assert (app.details("/Camera")["oc:id"], app.details("/Camera")["oc:permissions"]) == (made, "GRDNVCK")
    for path in ANSWERS:
        app.ocs("GET", path.format(filter="all"))
        app.send("GET", f"/ocs/v2.php{path.format(filter='all')}", 200)
    app.send("POST", "/index.php/core/wipe/check", 404, {"token": app.key})


def test_android_knows_its_own_upload_after_a_lost_reply(either: App) -> None:
    photo = jpeg(size=(640, 480))
    sent = either("PUT", "/a.jpg", 201, photo, X_OC_Mtime="1700000100", X_OC_CTime="1700000000").headers
    found = either.details("/a.jpg")
    assert parsedate_to_datetime(found["d:getlastmodified"]).timestamp() == 1700000100
    assert [found[name] for name in ("d:getcontentlength", "nc:creation_time", "nc:metadata-photos-size")] == [
        str(len(photo)),
        "1700000000",
        "640 480",
    ]
    assert sent["OC-ETag"] == sent["ETag"] == found["d:getetag"] == either("GET", "/a.jpg", 200).headers["ETag"]
    assert (sent["OC-FileId"], found["oc:checksums"].split()[0]) == (
        found["oc:id"],
        f"SHA1:{hashlib.sha1(photo).hexdigest()}",
    )
    either("COPY", "/a.jpg", 201, to="/b.jpg")
    assert either.details("/b.jpg")["nc:creation_time"] == "1700000000"


def test_no_number_or_date_is_empty(app: App) -> None:
    owner = someone(app.user.cluster)
    owner.share(owner.mkdir("theirs"), app.user.email)
    app.user.answer(owner.email)
    app.user.upload("plain.txt", b"a")
    for folder in ("/", "/shared", f"/shared/{owner.email}"):
        for found in app.browse(folder).values():
            assert {name for name, value in found.items() if not value} <= {"d:resourcetype", "oc:share-types"}
            assert int(found["oc:fileid"]) > 0 < parsedate_to_datetime(found["d:getlastmodified"]).timestamp()


def test_ios_has_missing_folders_made_also_for_parts(app: App) -> None:
    app("PUT", "/2026/03/a.txt", 409, b"a")
    app("PUT", "/2026/03/a.txt", 201, b"a", X_NC_WebDAV_Auto_Mkcol="1", X_OC_MTime="1700000000.25")
    upload = f"/remote.php/dav/uploads/{app.user_id}/one"
    to = {"Destination": f"{app.address}/2026/04/b.txt", "X_NC_WebDAV_Auto_Mkcol": "1"}
    app.send("MKCOL", upload, 201, **to)
    app.send("PUT", f"{upload}/1", 201, b"b", **to)
    sent = app.send("MOVE", f"{upload}/.file", 201, X_OC_MTime="1700000009.5", X_OC_CTime="1700000001.5", **to).headers
    found = app.details("/2026/04/b.txt")
    assert (found["oc:id"], found["nc:creation_time"]) == (sent["OC-FileId"], "1700000001")
    assert list(app.browse("/2026")) == ["/2026/", "/2026/03/", "/2026/04/"]


def test_tiles_get_the_thumbnail_and_the_viewer_the_preview(app: App) -> None:
    app("PUT", "/é.jpg", 201, jpeg(size=(800, 600)))
    app("PUT", "/a.txt", 201, b"a")
    found = app.browse("/")
    assert (found["/é.jpg"]["nc:has-preview"], found["/a.txt"]["nc:has-preview"]) == ("true", "false")
    by_number = f"/index.php/core/preview?fileId={found['/é.jpg']['oc:fileid']}"
    for target, size in {
        f"{by_number}&x=384&y=384&a=1&mode=cover": (256, 256),
        f"{by_number}&x=540&y=1200": (800, 600),
        "/index.php/apps/files/api/v1/thumbnail/128/128/%C3%A9.jpg": (256, 256),
        "/index.php/core/preview.png?file=/%C3%A9.jpg&x=1024&y=-1": (800, 600),
    }.items():
        assert Image.open(io.BytesIO(app.send("GET", target, 200).content)).size == size
    for etag, caching in {found["/é.jpg"]["d:getetag"].strip('"'): "immutable", "outdated": "no-cache"}.items():
        assert caching in app.send("GET", f"{by_number}&c={etag}", 200).headers["Cache-Control"]
    app.send("GET", "/index.php/core/preview.png?file=a.txt", 404)
    app.send("GET", "/index.php/core/preview?fileId=x", 400)


def test_half_a_screen_gets_the_whole_photo_in_a_middle_size(app: App) -> None:
    app("PUT", "/a.jpg", 201, jpeg(size=(1600, 1200), grain=CAMERA_GRAIN))
    target = f"/index.php/core/preview?fileId={app.details('/a.jpg')['oc:fileid']}&a=1&mode=cover"
    for asked, (side, max_bytes) in {"x=240&y=427": (427, 12_000), "x=360&y=800": (800, 40_000)}.items():
        sent = app.send("GET", f"{target}&{asked}", 200)
        assert Image.open(io.BytesIO(sent.content)).size == (side, side * 3 // 4)
        assert len(sent.content) <= max_bytes
        app.send("GET", f"{target}&{asked}", 304, If_None_Match=sent.headers["ETag"])
    assert len(app.send("GET", f"{target}&x=1024&y=1024", 200).content) > 80_000


def test_a_number_opens_nothing_of_another_person(app: App) -> None:
    for seed in range(2):
        app("PUT", "/a.jpg", 204 if seed else 201, jpeg(seed=seed))
    number, stranger = app.details("/a.jpg")["oc:fileid"], App(someone(app.user.cluster), for_device=True)
    refusals = [
        stranger.send("GET", f"/index.php/core/preview?fileId={number}", 404),
        stranger.send("PROPFIND", f"/remote.php/dav/versions/{stranger.user_id}/versions/{number}", 404),
    ]
    assert all(app.user.resolve("/a.jpg").file.file_id not in one.text for one in refusals)
    assert not search(stranger, compare("eq", "oc:fileid", number))
    assert list(search(app, compare("eq", "oc:fileid", number))) == ["/a.jpg"]


def test_a_player_reads_one_file_without_a_password_for_hours_and_while_the_key_works(make_cluster: Any) -> None:
    movable = make_cluster(nodes=2, movable=True, web_port=free_port(), **CALM)
    app, direct = App(someone(movable), for_device=True), "/apps/dav/api/v1/direct"
    app("PUT", "/a.mp3", 201, b"a song")
    number, player = app.details("/a.mp3")["oc:fileid"], App(someone(movable))
    player.ocs("POST", direct, 404, fileId=number)
    app.ocs("POST", direct, 400)
    player.key = ""

    def address() -> str:
        url = app.ocs("POST", direct, fileId=number)["url"]
        assert url.startswith(app.origin)
        return str(url.removeprefix(app.origin))

    first = address()
    movable.advance(3 * 3600)
    played = player.send("GET", first, 206, Range="bytes=2-")
    assert (played.content, played.headers["Content-Type"]) == (b"song", "audio/mpeg")
    player.send("GET", first[:-1] + "x", 404)
    link = player.send("POST", "/index.php/login/v2", 200).json()["login"]
    player.send("GET", f"/remote.php/direct/{link.rpartition('/')[2]}", 404)
    movable.advance(6 * 3600)
    player.send("GET", first, 404)
    second = address()
    app.user.end_key(app.key_name)
    player.send("GET", second, 401)


def test_the_media_tab_pages_by_the_times_that_it_is_told(either: App) -> None:
    either("MKCOL", "/é f", 201)
    # The dates in the file names are in the opposite order to the modification times.
    for path, time_s in {
        "/IMG_20240101_120000.jpg": 1000,
        "/é f/VID_20230101_120000.mp4": 2000,
        "/é f/IMG_20220101_120000.png": 3000,
        "/a.txt": 2500,
    }.items():
        either("PUT", path, 201, path.encode(), X_OC_Mtime=str(1700000000 + time_s))
    # None of these is a real image. Wait for the background job to notice, or it could change the metadata between two
    # listings that must match.
    either.user.cluster.wait(lambda: either.details("/IMG_20240101_120000.jpg")["nc:has-preview"] == "false")
    newest, middle, oldest = list(found := search(either, MEDIA))
    assert [one[-3:] for one in found] == ["png", "mp4", "jpg"]
    assert found[oldest] == either.browse("/")[oldest]
    assert list(search(either, MEDIA, limit=2)) == [newest, middle]
    assert list(search(either, MEDIA, compare("lt", "d:getlastmodified", 1700002000))) == [oldest]
    assert list(search(either, MEDIA, compare("gt", "d:getlastmodified", "2023-11-14T23:46:40+01:00"))) == [newest]
    assert list(search(either, compare("like", "d:getcontenttype", "image/%"), scope="/é f")) == [newest]
    assert list(search(either, MEDIA, order="nc:metadata-photos-original_date_time")) == [oldest, middle, newest]
    assert next(iter(search(either, compare("gt", "d:getlastmodified", int(time.time()) - 86400)))) == "/a.txt"


def test_the_media_tab_has_all_that_lists_call_a_picture_or_video_also_in_shares(either: App) -> None:
    theirs = App(someone(either.user.cluster))
    theirs("MKCOL", "/f", 201)
    names = ["/a.dng", "/f/b.jpg", "/c.jpg", "/d.mpg", "/f/e.svg", "/g.wmv", "/h.png"]
    shared = f"/shared/{theirs.user.email}"
    paths = [shared + name if name.startswith(("/f/", "/d", "/h")) else name for name in names]
    for age, (name, path) in enumerate(zip(names, paths, strict=True)):
        (either if name == path else theirs)("PUT", name, 201, b"a", X_OC_Mtime=str(1700000100 - age))
    theirs("PUT", "/private.dng", 201, b"a")
    either("PUT", "/deleted.dng", 201, b"a")
    either("DELETE", "/deleted.dng", 204)
    for name in ("/f", "/d.mpg", "/h.png"):
        found = theirs.user.resolve(name)
        theirs.user.share(found.file.file_id or found.folder.folder_id, either.user.email)
    either.user.answer(theirs.user.email)
    # If the response omitted a hidden photo, the Android app would delete its local copy.
    hidden_ids = [either.user.resolve("/c.jpg").file.file_id]
    # Only locked photos are sensitive enough to omit anyway.
    hidden_ids.append(either.user.mkdir("Locked Folder"))
    either.user.upload("locked.jpg", b"locked", folder=either.user.mkdir("Takeout", hidden_ids[-1]))
    request = pb.SetHiddenRequest(session_token=either.user.token, file_ids=hidden_ids, is_hidden=True)
    either.user.cluster.files.SetHidden(request)
    assert list(search(either, MEDIA)) == paths
    assert list(search(either, MEDIA, compare("lt", "d:getlastmodified", 1700000099), limit=3)) == paths[2:5]
    assert list(search(either, MEDIA, compare("gt", "d:getlastmodified", 1700000097))) == paths[:3]
    assert list(search(either, MEDIA, scope="/shared")) == [one for one in paths if one.startswith(shared)]


def test_android_gets_the_size_that_it_reads_from_a_mirrored_or_raw_photo(either: App) -> None:
    def size(name: str, content: bytes) -> str | None:
        either("PUT", name, 201, content)
        body = f"<d:propfind {SPACES}>{PROPERTIES}</d:propfind>"
        found = either.listed("PROPFIND", either.root + name, body, Depth="0", User_Agent=AGENT)
        return found[name].get("nc:metadata-photos-size")

    sizes = [size(f"/{one}.jpg", jpeg(size=(48, 64), orientation=one)) for one in (5, 6, 7)]
    assert (sizes, either.details("/5.jpg")["nc:metadata-photos-size"]) == (["64 48", "48 64", "64 48"], "48 64")
    for order, mark in {"<": b"II*\0", ">": b"MM\0*"}.items():
        # A small rotated image, followed by a directory for the raw data at offset 62.
        first = struct.pack(
            f"{order}IH{'HHIH2x' * 3}HHII4x", 8, 4, 256, 3, 1, 32, 257, 3, 1, 24, 274, 3, 1, 6, 330, 4, 1, 62
        )
        below = struct.pack(f"{order}H{'HHII' * 2}4x", 2, 256, 4, 1, 4000, 257, 4, 1, 3000)
        assert size(f"/{mark[0]}.dng", mark + first + below) == "3000 4000"
    assert size("/broken.dng", b"II*\0\xff") is None


def test_a_list_for_android_has_no_part_for_missing_properties(app: App) -> None:
    body = f"<d:propfind {SPACES}>{PROPERTIES}</d:propfind>"
    assert "404 Not" in app("PROPFIND", "/", 207, body, Depth="1").text
    assert "404 Not" not in app("PROPFIND", "/", 207, body, Depth="1", User_Agent=AGENT).text


def test_ios_reads_back_the_pair_of_a_live_photo(app: App) -> None:
    app("PUT", "/a.heic", 201, b"a")
    name = "nc:metadata-files-live-photo"
    assert app.patch("/a.heic", f"<{name} {SPACES}>a &amp; b.mov</{name}>") == [200]
    body = f"<d:propfind {SPACES}><d:prop><{name}/></d:prop></d:propfind>"
    assert app.listed("PROPFIND", app.root, body, Depth="1")["/a.heic"] == {name: "a & b.mov"}


def test_the_trash_names_a_photo_as_the_apps_ask_for_its_thumbnail(app: App) -> None:
    app("PUT", "/a.jpg", 201, jpeg())
    app("DELETE", "/a.jpg", 204)
    _, found = app.listed("PROPFIND", f"/remote.php/dav/trashbin/{app.user_id}/trash", Depth="1").values()
    assert found["nc:has-preview"] == "true"
    app.send("GET", f"/index.php/apps/files_trashbin/preview?fileId={found['oc:id']}&x=64&y=64", 200)


def test_favourites_are_those_of_the_page_also_in_a_share_for_reading(app: App) -> None:
    owner = someone(app.user.cluster)
    folder = owner.mkdir("theirs")
    owner.upload("b", b"b", folder=folder)
    owner.share(folder, app.user.email)
    app("PUT", "/a", 201, b"a")
    shared = f"/shared/{owner.email}/theirs/b"
    for path in ("/a", shared):
        assert app.patch(path, f"<oc:favorite {SPACES}>1</oc:favorite>") == [200]
    assert app.user.resolve("/a").file.is_favourite
    assert sorted(search(app, compare("eq", "oc:favorite", "yes"))) == ["/a", shared]
    app.patch("/a", f"<oc:favorite {SPACES}>0</oc:favorite>")
    rules = "<oc:filter-rules><oc:favorite>1</oc:favorite></oc:filter-rules>"
    found = app.listed("REPORT", app.root, f"<oc:filter-files {SPACES}>{PROPERTIES}{rules}</oc:filter-files>")
    assert found == {shared: app.details(shared)}
    assert (found[shared]["oc:favorite"], found[shared]["oc:permissions"], app.details("/a")["oc:favorite"]) == (
        "1",
        "SG",
        "0",
    )


def test_names_are_found_in_both_ways(app: App) -> None:
    app("MKCOL", "/Factures", 201)
    for path in ("/Factures/facture <1>.txt", "/other"):
        app("PUT", path, 201, b"a")
    assert sorted(search(app, compare("like", "d:displayname", "%FACT%"))) == [
        "/Factures/",
        "/Factures/facture <1>.txt",
    ]
    (provider,) = app.ocs("GET", "/search/providers")
    (found,) = app.ocs("GET", f"/search/providers/{provider['id']}/search?term=.txt")["entries"]
    assert found["attributes"]["path"] == "/Factures/facture <1>.txt"
    assert not search(app, compare("eq", "nc:system-tags", "x"))
    app.send("SEARCH", "/remote.php/dav", 400, "<nonsense/>")


def test_names_are_found_without_their_accents_and_in_natural_order(app: App) -> None:
    names = [f"Reçu {number}" for number in (1, 2, 3, 10, 20, 100)]
    for name in names:
        app("PUT", f"/{name}", 201, b"a")
    assert list(search(app, compare("like", "d:displayname", "%recu%"))) == [f"/{name}" for name in names]
    found = app.ocs("GET", "/search/providers/files/search?term=RECU&cursor=2")["entries"]
    assert [one["title"] for one in found] == names[2:]


def test_the_trash_lists_restores_and_deletes_only_what_is_in_it(either: App) -> None:
    app, trash = either, f"/remote.php/dav/trashbin/{either.user_id}/trash"
    app("MKCOL", "/f", 201)
    for path in ("/f/a & b", "/f/c", "/d"):
        app("PUT", path, 201, b"abc")
    app("DELETE", "/d", 204)
    app("DELETE", "/f", 204)
    _, (folder, told), (file, _) = app.listed("PROPFIND", trash, Depth="1").items()
    assert (told["nc:trashbin-filename"], told["oc:size"]) == ("f", "6")
    inside = {
        one.get("nc:trashbin-original-location"): href
        for href, one in app.listed("PROPFIND", folder, Depth="1").items()
    }
    assert inside.keys() == {None, "f/a & b", "f/c"}
    restore = {"Destination": f"{app.origin}/remote.php/dav/trashbin/{app.user_id}/restore/x"}
    app.send("MOVE", file, 201, **restore)
    app.send("DELETE", file, 404)  # as if from an outdated listing
    app.send("MOVE", inside["f/a & b"], 201, **restore)
    assert sorted(app.user.names()) == ["a & b", "d"]
    app.send("DELETE", inside["f/c"], 204)
    assert len(app.listed("PROPFIND", folder, Depth="1")) == 1
    app.send("DELETE", trash, 204)
    assert len(app.listed("PROPFIND", trash, Depth="1")) == 1


def test_a_file_that_is_restored_before_its_folders_ends_up_in_them(app: App) -> None:
    trash = f"/remote.php/dav/trashbin/{app.user_id}/trash"
    app("MKCOL", "/f", 201)
    app("MKCOL", "/f/g", 201)
    app("PUT", "/f/g/a", 201, b"abc")
    for path in ("/f/g/a", "/f/g", "/f"):
        app("DELETE", path, 204)
    _, *newest_first = app.listed("PROPFIND", trash, Depth="1")
    for href in reversed(newest_first):
        app.send("MOVE", href, 201, Destination=f"{app.origin}/remote.php/dav/trashbin/{app.user_id}/restore/x")
    app("GET", "/f/g/a", 200)


def test_versions_of_one_second_are_told_apart_by_their_times(app: App) -> None:
    for data in (b"1", b"22", b"333"):
        app("PUT", "/a", 201 if data == b"1" else 204, data)
    folder = f"/remote.php/dav/versions/{app.user_id}/versions/{app.details('/a')['oc:fileid']}"
    _, *older = app.listed("PROPFIND", folder, Depth="1").values()
    second, first = (f"{folder}/{parsedate_to_datetime(one['d:getlastmodified']).timestamp():.0f}" for one in older)
    assert app.send("GET", second, 200).content == b"22"
    app.send("MOVE", first, 201, Destination=f"{app.origin}/remote.php/dav/versions/{app.user_id}/restore/target")
    assert app.read("/a") == b"1"


def test_a_link_is_made_changed_and_ended(either: App) -> None:
    app = either
    app("PUT", "/é.txt", 201, b"for WhatsApp")
    form = {"path": "/é.txt", "shareType": "3"}
    made = ElementTree.fromstring(app.send("POST", f"/ocs/v2.php{SHARES}", 200, form, OCS_APIRequest="true").content)
    address, one = made.findtext("data/url", "").removeprefix(app.origin), f"{SHARES}/{made.findtext('data/id')}"
    assert app.send("GET", f"{address}?download=1", 200).content == b"for WhatsApp"
    assert app.details("/é.txt")["oc:share-types"] == "3"
    assert app.user.links()[0].hide_position
    sharees = f"<d:propfind {SPACES}><d:prop><nc:sharees/></d:prop></d:propfind>"
    assert "<nc:type>3</nc:type></nc:sharee>" in app("PROPFIND", "/é.txt", 207, sharees, Depth="0").text
    app.ocs("PUT", one, 400, note="it would be dropped")
    headers = {"Content_Type": "application/json"}
    app.send("PUT", f"/ocs/v2.php{one}", 200, '{"expireDate": "2099-01-31", "password": "secret"}', **headers)
    for query in ("", "?path=/é.txt&reshares=true", "?path=/&subfiles=true"):
        (listed,) = app.ocs("GET", SHARES + query)
        assert (listed["expiration"], listed["share_with"], listed["path"]) == (
            "2099-01-31 00:00:00",
            "hidden",
            "/é.txt",
        )
    assert app.ocs("GET", f"{SHARES}?path=/") == app.ocs("GET", f"{SHARES}?shared_with_me=true") == []
    app.ocs("PUT", one, 400, expireDate="soon")
    app.ocs("DELETE", one)
    app.ocs("GET", one, 404)
    assert app.details("/é.txt")["oc:share-types"] == ""


def test_a_link_to_an_album_does_not_mark_the_whole_drive_as_shared(app: App) -> None:
    app.user.link_several(*(app.user.upload(name, b"a").file_id for name in "ab"))
    assert app.details("/")["oc:share-types"] == ""


def test_only_an_app_with_the_key_of_a_device_makes_or_sees_links(app: App) -> None:
    app("MKCOL", "/f", 201)
    one = f"{SHARES}/{app.ocs('POST', SHARES, path='/f', shareType=3, permissions=4)['id']}"
    assert app.ocs("PUT", one, permissions=15)["permissions"] == 5
    app.ocs("POST", SHARES, 400, path="/f", shareType=0, shareWith="bob")
    app.send("POST", f"/ocs/v2.php{SHARES}", 403, {"path": "/f", "shareType": "3"})  # like a cross-site form submission
    program = App(app.user)
    assert program.ocs("GET", SHARES) == []
    program.ocs("POST", SHARES, 403, path="/f", shareType=3)
    program.ocs("GET", one, 403)
    assert "R" not in program.details("/f")["oc:permissions"]
