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

from cloudgrpc.gateway.api.apps.empty_responses import RESPONSES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.android import USER_AGENT
from support.clients.app_client import NAMESPACES, PROPERTIES, SyncAppClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.files.media_files import CAMERA_GRAIN, jpeg
from support.processes.program import free_port

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

SHARES_PATH = "/apps/files_sharing/api/v1/shares"
MEDIA_CONDITION = (
    "<d:or>"
    + "".join(
        f"<d:like><d:prop><d:getcontenttype/></d:prop><d:literal>{kind}/%</d:literal></d:like>"
        for kind in ("image", "video")
    )
    + "</d:or>"
)


@pytest.fixture
def app(idle_cluster: LocalCluster) -> SyncAppClient:
    return SyncAppClient(new_user(idle_cluster), for_device=True)


@pytest.fixture
def app_on_each_db(any_db_cluster: LocalCluster) -> SyncAppClient:
    return SyncAppClient(new_user(any_db_cluster), for_device=True)


def build_condition(operator: str, name: str, value: object) -> str:
    return f"<d:{operator}><d:prop><{name}/></d:prop><d:literal>{value}</d:literal></d:{operator}>"


def search(
    app: SyncAppClient, *conditions: str, scope: str = "", limit: int = 0, order: str = "d:getlastmodified"
) -> dict[str, dict[str, str]]:
    body = f"""<d:searchrequest {NAMESPACES}><d:basicsearch><d:select>{PROPERTIES}</d:select>
      <d:from><d:scope><d:href>/files/{app.user_id}{scope}</d:href><d:depth>infinity</d:depth></d:scope></d:from>
      <d:where><d:and>{"".join(conditions)}</d:and></d:where>
      <d:orderby><d:order><d:prop><{order}/></d:prop><d:descending/></d:order></d:orderby>
      <d:limit><d:nresults>{limit}</d:nresults></d:limit></d:basicsearch></d:searchrequest>"""
    return app.multistatus("SEARCH", "/remote.php/dav", body, Content_Type="text/xml")


def test_android_pre_upload_checks_succeed(app: SyncAppClient) -> None:
    assert app.send("GET", "/index.php/204", 204).content == b""
    app.send("HEAD", "/remote.php/dav", 200)
    assert "SEARCH" in app.send("OPTIONS", "/remote.php/dav/", 200).headers["Allow"]
    capabilities = app.ocs("GET", "/cloud/capabilities")["capabilities"]
    needed = {"files_sharing": "resharing", "files": "bigfilechunking", "core": "pollinterval", "theming": "slogan"}
    assert all(key in capabilities[section] for section, key in needed.items())
    app("HEAD", "/Camera", 404)
    folder_id = app("MKCOL", "/Camera", 201).headers["OC-FileId"]
    app("HEAD", "/Camera", 200)
    assert (app.details("/Camera")["oc:id"], app.details("/Camera")["oc:permissions"]) == (folder_id, "GRDNVCK")
    for path in RESPONSES:
        app.ocs("GET", path.format(filter="all"))
        app.send("GET", f"/ocs/v2.php{path.format(filter='all')}", 200)
    app.send("POST", "/index.php/core/wipe/check", 404, {"token": app.key})


def test_android_can_recognise_its_upload_after_lost_response(app_on_each_db: SyncAppClient) -> None:
    photo = jpeg(size=(640, 480))
    headers = app_on_each_db("PUT", "/a.jpg", 201, photo, X_OC_Mtime="1700000100", X_OC_CTime="1700000000").headers
    props = app_on_each_db.details("/a.jpg")
    assert parsedate_to_datetime(props["d:getlastmodified"]).timestamp() == 1700000100
    assert [props[name] for name in ("d:getcontentlength", "nc:creation_time", "nc:metadata-photos-size")] == [
        str(len(photo)),
        "1700000000",
        "640 480",
    ]
    assert (
        headers["OC-ETag"]
        == headers["ETag"]
        == props["d:getetag"]
        == app_on_each_db("GET", "/a.jpg", 200).headers["ETag"]
    )
    assert (headers["OC-FileId"], props["oc:checksums"].split()[0]) == (
        props["oc:id"],
        f"SHA1:{hashlib.sha1(photo).hexdigest()}",
    )
    app_on_each_db("COPY", "/a.jpg", 201, to="/b.jpg")
    assert app_on_each_db.details("/b.jpg")["nc:creation_time"] == "1700000000"


def test_numeric_and_date_properties_are_never_empty(app: SyncAppClient) -> None:
    owner = new_user(app.user.cluster)
    owner.share(owner.mkdir("theirs"), app.user.email)
    app.user.answer(owner.email)
    app.user.upload("plain.txt", b"a")
    for folder in ("/", "/shared", f"/shared/{owner.email}"):
        for props in app.browse(folder).values():
            assert {name for name, value in props.items() if not value} <= {"d:resourcetype", "oc:share-types"}
            assert int(props["oc:fileid"]) > 0 < parsedate_to_datetime(props["d:getlastmodified"]).timestamp()


def test_ios_auto_mkcol_creates_folders_for_plain_and_multipart_uploads(app: SyncAppClient) -> None:
    app("PUT", "/2026/03/a.txt", 409, b"a")
    app("PUT", "/2026/03/a.txt", 201, b"a", X_NC_WebDAV_Auto_Mkcol="1", X_OC_MTime="1700000000.25")
    upload = f"/remote.php/dav/uploads/{app.user_id}/one"
    to = {"Destination": f"{app.address}/2026/04/b.txt", "X_NC_WebDAV_Auto_Mkcol": "1"}
    app.send("MKCOL", upload, 201, **to)
    app.send("PUT", f"{upload}/1", 201, b"b", **to)
    sent = app.send("MOVE", f"{upload}/.file", 201, X_OC_MTime="1700000009.5", X_OC_CTime="1700000001.5", **to).headers
    props = app.details("/2026/04/b.txt")
    assert (props["oc:id"], props["nc:creation_time"]) == (sent["OC-FileId"], "1700000001")
    assert list(app.browse("/2026")) == ["/2026/", "/2026/03/", "/2026/04/"]


def test_preview_endpoints_serve_thumbnail_or_preview_by_requested_size(app: SyncAppClient) -> None:
    app("PUT", "/é.jpg", 201, jpeg(size=(800, 600)))
    app("PUT", "/a.txt", 201, b"a")
    listing = app.browse("/")
    assert (listing["/é.jpg"]["nc:has-preview"], listing["/a.txt"]["nc:has-preview"]) == ("true", "false")
    by_number = f"/index.php/core/preview?fileId={listing['/é.jpg']['oc:fileid']}"
    for target, size in {
        f"{by_number}&x=384&y=384&a=1&mode=cover": (256, 256),
        f"{by_number}&x=540&y=1200": (800, 600),
        "/index.php/apps/files/api/v1/thumbnail/128/128/%C3%A9.jpg": (256, 256),
        "/index.php/core/preview.png?file=/%C3%A9.jpg&x=1024&y=-1": (800, 600),
    }.items():
        assert Image.open(io.BytesIO(app.send("GET", target, 200).content)).size == size
    for etag, caching in {listing["/é.jpg"]["d:getetag"].strip('"'): "immutable", "outdated": "no-cache"}.items():
        assert caching in app.send("GET", f"{by_number}&c={etag}", 200).headers["Cache-Control"]
    app.send("GET", "/index.php/core/preview.png?file=a.txt", 404)
    app.send("GET", "/index.php/core/preview?fileId=x", 400)


def test_half_screen_preview_is_uncropped_and_medium_sized(app: SyncAppClient) -> None:
    app("PUT", "/a.jpg", 201, jpeg(size=(1600, 1200), grain=CAMERA_GRAIN))
    target = f"/index.php/core/preview?fileId={app.details('/a.jpg')['oc:fileid']}&a=1&mode=cover"
    for query, (side, max_bytes) in {"x=240&y=427": (427, 12_000), "x=360&y=800": (800, 40_000)}.items():
        response = app.send("GET", f"{target}&{query}", 200)
        assert Image.open(io.BytesIO(response.content)).size == (side, side * 3 // 4)
        assert len(response.content) <= max_bytes
        app.send("GET", f"{target}&{query}", 304, If_None_Match=response.headers["ETag"])
    assert len(app.send("GET", f"{target}&x=1024&y=1024", 200).content) > 80_000


def test_file_id_gives_no_access_to_another_users_file(app: SyncAppClient) -> None:
    for seed in range(2):
        app("PUT", "/a.jpg", 204 if seed else 201, jpeg(seed=seed))
    number, other_user = app.details("/a.jpg")["oc:fileid"], SyncAppClient(new_user(app.user.cluster), for_device=True)
    rejections = [
        other_user.send("GET", f"/index.php/core/preview?fileId={number}", 404),
        other_user.send("PROPFIND", f"/remote.php/dav/versions/{other_user.user_id}/versions/{number}", 404),
    ]
    assert all(app.user.resolve("/a.jpg").file.file_id not in response.text for response in rejections)
    assert not search(other_user, build_condition("eq", "oc:fileid", number))
    assert list(search(app, build_condition("eq", "oc:fileid", number))) == ["/a.jpg"]


def test_direct_url_needs_no_password_until_it_expires_or_key_is_revoked(make_cluster: Any) -> None:
    movable = make_cluster(nodes=2, movable=True, web_port=free_port(), **IDLE)
    app, direct = SyncAppClient(new_user(movable), for_device=True), "/apps/dav/api/v1/direct"
    app("PUT", "/a.mp3", 201, b"a song")
    number, player = app.details("/a.mp3")["oc:fileid"], SyncAppClient(new_user(movable))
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
    app.user.revoke_key(app.key_name)
    player.send("GET", second, 401)


def test_media_search_paginates_by_reported_modification_time(app_on_each_db: SyncAppClient) -> None:
    app_on_each_db("MKCOL", "/é f", 201)
    # The dates in the file names are in the opposite order to the modification times.
    for path, time_s in {
        "/IMG_20240101_120000.jpg": 1000,
        "/é f/VID_20230101_120000.mp4": 2000,
        "/é f/IMG_20220101_120000.png": 3000,
        "/a.txt": 2500,
    }.items():
        app_on_each_db("PUT", path, 201, path.encode(), X_OC_Mtime=str(1700000000 + time_s))
    # None of these is a real image. Wait for the background job to notice, or it could change the metadata between two
    # listings that must match.
    app_on_each_db.user.cluster.wait(
        lambda: app_on_each_db.details("/IMG_20240101_120000.jpg")["nc:has-preview"] == "false"
    )
    newest, middle, oldest = list(results := search(app_on_each_db, MEDIA_CONDITION))
    assert [href[-3:] for href in results] == ["png", "mp4", "jpg"]
    assert results[oldest] == app_on_each_db.browse("/")[oldest]
    assert list(search(app_on_each_db, MEDIA_CONDITION, limit=2)) == [newest, middle]
    assert list(search(app_on_each_db, MEDIA_CONDITION, build_condition("lt", "d:getlastmodified", 1700002000))) == [
        oldest
    ]
    assert list(
        search(app_on_each_db, MEDIA_CONDITION, build_condition("gt", "d:getlastmodified", "2023-11-14T23:46:40+01:00"))
    ) == [newest]
    assert list(search(app_on_each_db, build_condition("like", "d:getcontenttype", "image/%"), scope="/é f")) == [
        newest
    ]
    assert list(search(app_on_each_db, MEDIA_CONDITION, order="nc:metadata-photos-original_date_time")) == [
        oldest,
        middle,
        newest,
    ]
    assert (
        next(iter(search(app_on_each_db, build_condition("gt", "d:getlastmodified", int(time.time()) - 86400))))
        == "/a.txt"
    )


def test_media_search_includes_all_image_and_video_types_and_shared_files(app_on_each_db: SyncAppClient) -> None:
    theirs = SyncAppClient(new_user(app_on_each_db.user.cluster))
    theirs("MKCOL", "/f", 201)
    names = ["/a.dng", "/f/b.jpg", "/c.jpg", "/d.mpg", "/f/e.svg", "/g.wmv", "/h.png"]
    shared = f"/shared/{theirs.user.email}"
    paths = [shared + name if name.startswith(("/f/", "/d", "/h")) else name for name in names]
    for age, (name, path) in enumerate(zip(names, paths, strict=True)):
        (app_on_each_db if name == path else theirs)("PUT", name, 201, b"a", X_OC_Mtime=str(1700000100 - age))
    theirs("PUT", "/private.dng", 201, b"a")
    app_on_each_db("PUT", "/deleted.dng", 201, b"a")
    app_on_each_db("DELETE", "/deleted.dng", 204)
    for name in ("/f", "/d.mpg", "/h.png"):
        entry = theirs.user.resolve(name)
        theirs.user.share(entry.file.file_id or entry.folder.folder_id, app_on_each_db.user.email)
    app_on_each_db.user.answer(theirs.user.email)
    # A hidden photo must still appear in search results, or the Android app would delete its local copy.
    hidden_ids = [app_on_each_db.user.resolve("/c.jpg").file.file_id]
    # Photos in "Locked Folder" are the exception: they're sensitive enough to leave out of the results.
    hidden_ids.append(app_on_each_db.user.mkdir("Locked Folder"))
    app_on_each_db.user.upload("locked.jpg", b"locked", folder=app_on_each_db.user.mkdir("Takeout", hidden_ids[-1]))
    request = pb.SetHiddenRequest(session_token=app_on_each_db.user.token, file_ids=hidden_ids, is_hidden=True)
    app_on_each_db.user.cluster.files.SetHidden(request)
    assert list(search(app_on_each_db, MEDIA_CONDITION)) == paths
    assert (
        list(search(app_on_each_db, MEDIA_CONDITION, build_condition("lt", "d:getlastmodified", 1700000099), limit=3))
        == paths[2:5]
    )
    assert (
        list(search(app_on_each_db, MEDIA_CONDITION, build_condition("gt", "d:getlastmodified", 1700000097)))
        == paths[:3]
    )
    assert list(search(app_on_each_db, MEDIA_CONDITION, scope="/shared")) == [
        href for href in paths if href.startswith(shared)
    ]


def test_photo_size_matches_what_android_reads_from_mirrored_or_raw_photo(app_on_each_db: SyncAppClient) -> None:
    def size(name: str, content: bytes) -> str | None:
        app_on_each_db("PUT", name, 201, content)
        body = f"<d:propfind {NAMESPACES}>{PROPERTIES}</d:propfind>"
        found = app_on_each_db.multistatus(
            "PROPFIND", app_on_each_db.root + name, body, Depth="0", User_Agent=USER_AGENT
        )
        return found[name].get("nc:metadata-photos-size")

    sizes = [size(f"/{orientation}.jpg", jpeg(size=(48, 64), orientation=orientation)) for orientation in (5, 6, 7)]
    assert (sizes, app_on_each_db.details("/5.jpg")["nc:metadata-photos-size"]) == (
        ["64 48", "48 64", "64 48"],
        "48 64",
    )
    for order, mark in {"<": b"II*\0", ">": b"MM\0*"}.items():
        # A small rotated image, followed by a directory for the raw data at offset 62.
        first = struct.pack(
            f"{order}IH{'HHIH2x' * 3}HHII4x", 8, 4, 256, 3, 1, 32, 257, 3, 1, 24, 274, 3, 1, 6, 330, 4, 1, 62
        )
        below = struct.pack(f"{order}H{'HHII' * 2}4x", 2, 256, 4, 1, 4000, 257, 4, 1, 3000)
        assert size(f"/{mark[0]}.dng", mark + first + below) == "3000 4000"
    assert size("/broken.dng", b"II*\0\xff") is None


def test_propfind_omits_missing_properties_section_for_android(app: SyncAppClient) -> None:
    body = f"<d:propfind {NAMESPACES}>{PROPERTIES}</d:propfind>"
    assert "404 Not" in app("PROPFIND", "/", 207, body, Depth="1").text
    assert "404 Not" not in app("PROPFIND", "/", 207, body, Depth="1", User_Agent=USER_AGENT).text


def test_ios_live_photo_property_round_trips(app: SyncAppClient) -> None:
    app("PUT", "/a.heic", 201, b"a")
    name = "nc:metadata-files-live-photo"
    assert app.patch("/a.heic", f"<{name} {NAMESPACES}>a &amp; b.mov</{name}>") == [200]
    body = f"<d:propfind {NAMESPACES}><d:prop><{name}/></d:prop></d:propfind>"
    assert app.multistatus("PROPFIND", app.root, body, Depth="1")["/a.heic"] == {name: "a & b.mov"}


def test_trashed_photo_thumbnail_is_available_by_listed_id(app: SyncAppClient) -> None:
    app("PUT", "/a.jpg", 201, jpeg())
    app("DELETE", "/a.jpg", 204)
    _, props = app.multistatus("PROPFIND", f"/remote.php/dav/trashbin/{app.user_id}/trash", Depth="1").values()
    assert props["nc:has-preview"] == "true"
    app.send("GET", f"/index.php/apps/files_trashbin/preview?fileId={props['oc:id']}&x=64&y=64", 200)


def test_favourites_match_web_app_and_work_in_read_only_share(app: SyncAppClient) -> None:
    owner = new_user(app.user.cluster)
    folder = owner.mkdir("theirs")
    owner.upload("b", b"b", folder=folder)
    owner.share(folder, app.user.email)
    app("PUT", "/a", 201, b"a")
    shared = f"/shared/{owner.email}/theirs/b"
    for path in ("/a", shared):
        assert app.patch(path, f"<oc:favorite {NAMESPACES}>1</oc:favorite>") == [200]
    assert app.user.resolve("/a").file.is_favourite
    assert sorted(search(app, build_condition("eq", "oc:favorite", "yes"))) == ["/a", shared]
    app.patch("/a", f"<oc:favorite {NAMESPACES}>0</oc:favorite>")
    rules = "<oc:filter-rules><oc:favorite>1</oc:favorite></oc:filter-rules>"
    favourites = app.multistatus(
        "REPORT", app.root, f"<oc:filter-files {NAMESPACES}>{PROPERTIES}{rules}</oc:filter-files>"
    )
    assert favourites == {shared: app.details(shared)}
    assert (
        favourites[shared]["oc:favorite"],
        favourites[shared]["oc:permissions"],
        app.details("/a")["oc:favorite"],
    ) == (
        "1",
        "SG",
        "0",
    )


def test_name_search_works_over_webdav_and_ocs(app: SyncAppClient) -> None:
    app("MKCOL", "/Factures", 201)
    for path in ("/Factures/facture <1>.txt", "/other"):
        app("PUT", path, 201, b"a")
    assert sorted(search(app, build_condition("like", "d:displayname", "%FACT%"))) == [
        "/Factures/",
        "/Factures/facture <1>.txt",
    ]
    (provider,) = app.ocs("GET", "/search/providers")
    (result,) = app.ocs("GET", f"/search/providers/{provider['id']}/search?term=.txt")["entries"]
    assert result["attributes"]["path"] == "/Factures/facture <1>.txt"
    assert not search(app, build_condition("eq", "nc:system-tags", "x"))
    app.send("SEARCH", "/remote.php/dav", 400, "<nonsense/>")


def test_name_search_ignores_accents_and_sorts_naturally(app: SyncAppClient) -> None:
    names = [f"Reçu {number}" for number in (1, 2, 3, 10, 20, 100)]
    for name in names:
        app("PUT", f"/{name}", 201, b"a")
    assert list(search(app, build_condition("like", "d:displayname", "%recu%"))) == [f"/{name}" for name in names]
    results = app.ocs("GET", "/search/providers/files/search?term=RECU&cursor=2")["entries"]
    assert [result["title"] for result in results] == names[2:]


def test_trash_lists_restores_and_deletes_only_trashed_items(app_on_each_db: SyncAppClient) -> None:
    app, trash = app_on_each_db, f"/remote.php/dav/trashbin/{app_on_each_db.user_id}/trash"
    app("MKCOL", "/f", 201)
    for path in ("/f/a & b", "/f/c", "/d"):
        app("PUT", path, 201, b"abc")
    app("DELETE", "/d", 204)
    app("DELETE", "/f", 204)
    _, (folder, folder_props), (file, _) = app.multistatus("PROPFIND", trash, Depth="1").items()
    assert (folder_props["nc:trashbin-filename"], folder_props["oc:size"]) == ("f", "6")
    inside = {
        props.get("nc:trashbin-original-location"): href
        for href, props in app.multistatus("PROPFIND", folder, Depth="1").items()
    }
    assert inside.keys() == {None, "f/a & b", "f/c"}
    restore = {"Destination": f"{app.origin}/remote.php/dav/trashbin/{app.user_id}/restore/x"}
    app.send("MOVE", file, 201, **restore)
    app.send("DELETE", file, 404)  # as if from an outdated listing
    app.send("MOVE", inside["f/a & b"], 201, **restore)
    assert sorted(app.user.names()) == ["a & b", "d"]
    app.send("DELETE", inside["f/c"], 204)
    assert len(app.multistatus("PROPFIND", folder, Depth="1")) == 1
    app.send("DELETE", trash, 204)
    assert len(app.multistatus("PROPFIND", trash, Depth="1")) == 1


def test_file_restored_before_its_parent_folders_ends_up_inside_them(app: SyncAppClient) -> None:
    trash = f"/remote.php/dav/trashbin/{app.user_id}/trash"
    app("MKCOL", "/f", 201)
    app("MKCOL", "/f/g", 201)
    app("PUT", "/f/g/a", 201, b"abc")
    for path in ("/f/g/a", "/f/g", "/f"):
        app("DELETE", path, 204)
    _, *newest_first = app.multistatus("PROPFIND", trash, Depth="1")
    for href in reversed(newest_first):
        app.send("MOVE", href, 201, Destination=f"{app.origin}/remote.php/dav/trashbin/{app.user_id}/restore/x")
    app("GET", "/f/g/a", 200)


def test_versions_created_in_same_second_get_distinct_timestamps(app: SyncAppClient) -> None:
    for data in (b"1", b"22", b"333"):
        app("PUT", "/a", 201 if data == b"1" else 204, data)
    folder = f"/remote.php/dav/versions/{app.user_id}/versions/{app.details('/a')['oc:fileid']}"
    _, *older = app.multistatus("PROPFIND", folder, Depth="1").values()
    second, first = (f"{folder}/{parsedate_to_datetime(props['d:getlastmodified']).timestamp():.0f}" for props in older)
    assert app.send("GET", second, 200).content == b"22"
    app.send("MOVE", first, 201, Destination=f"{app.origin}/remote.php/dav/versions/{app.user_id}/restore/target")
    assert app.read("/a") == b"1"


def test_link_can_be_created_updated_and_disabled(app_on_each_db: SyncAppClient) -> None:
    app = app_on_each_db
    app("PUT", "/é.txt", 201, b"for WhatsApp")
    form = {"path": "/é.txt", "shareType": "3"}
    created = ElementTree.fromstring(
        app.send("POST", f"/ocs/v2.php{SHARES_PATH}", 200, form, OCS_APIRequest="true").content
    )
    address, link_path = (
        created.findtext("data/url", "").removeprefix(app.origin),
        f"{SHARES_PATH}/{created.findtext('data/id')}",
    )
    assert app.send("GET", f"{address}?download=1", 200).content == b"for WhatsApp"
    assert app.details("/é.txt")["oc:share-types"] == "3"
    assert app.user.links()[0].hide_position
    sharees = f"<d:propfind {NAMESPACES}><d:prop><nc:sharees/></d:prop></d:propfind>"
    assert "<nc:type>3</nc:type></nc:sharee>" in app("PROPFIND", "/é.txt", 207, sharees, Depth="0").text
    app.ocs("PUT", link_path, 400, note="it would be dropped")
    headers = {"Content_Type": "application/json"}
    app.send("PUT", f"/ocs/v2.php{link_path}", 200, '{"expireDate": "2099-01-31", "password": "secret"}', **headers)
    for query in ("", "?path=/é.txt&reshares=true", "?path=/&subfiles=true"):
        (listed,) = app.ocs("GET", SHARES_PATH + query)
        assert (listed["expiration"], listed["share_with"], listed["path"]) == (
            "2099-01-31 00:00:00",
            "hidden",
            "/é.txt",
        )
    assert app.ocs("GET", f"{SHARES_PATH}?path=/") == app.ocs("GET", f"{SHARES_PATH}?shared_with_me=true") == []
    app.ocs("PUT", link_path, 400, expireDate="soon")
    app.ocs("DELETE", link_path)
    app.ocs("GET", link_path, 404)
    assert app.details("/é.txt")["oc:share-types"] == ""


def test_album_link_does_not_mark_root_folder_as_shared(app: SyncAppClient) -> None:
    app.user.link_several(*(app.user.upload(name, b"a").file_id for name in "ab"))
    assert app.details("/")["oc:share-types"] == ""


def test_creating_and_listing_links_requires_device_key(app: SyncAppClient) -> None:
    app("MKCOL", "/f", 201)
    link_path = f"{SHARES_PATH}/{app.ocs('POST', SHARES_PATH, path='/f', shareType=3, permissions=4)['id']}"
    assert app.ocs("PUT", link_path, permissions=15)["permissions"] == 5
    app.ocs("POST", SHARES_PATH, 400, path="/f", shareType=0, shareWith="bob")
    app.send(
        "POST", f"/ocs/v2.php{SHARES_PATH}", 403, {"path": "/f", "shareType": "3"}
    )  # like a cross-site form submission
    program = SyncAppClient(app.user)
    assert program.ocs("GET", SHARES_PATH) == []
    program.ocs("POST", SHARES_PATH, 403, path="/f", shareType=3)
    program.ocs("GET", link_path, 403)
    assert "R" not in program.details("/f")["oc:permissions"]
