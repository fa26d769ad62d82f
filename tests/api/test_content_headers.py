"""Test the headers sent with uploaded content on every route, thumbnails, and the web app's change token."""

from __future__ import annotations

import base64
import re

import pytest

from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import content, new_user
from support.processes.program import ROOT

JPEG = b"\xff\xd8\xff<script>alert(1)</script>"
# The routes that serve uploaded content, by module in api/http. The modules in `OTHER_MODULES` serve no uploaded
# content.
CONTENT_ROUTES = {
    "downloads": "/files/{}/a.html",
    "previews": "/thumbnails/{}",
    "thumbnail_batches": "/thumbnails?id={}",
    "zip_downloads": "/zip?id={}",
}
OTHER_MODULES = {
    "account_export",
    "branding",
    "forwarded_sms",
    "json_calls",
    "release_downloads",
    "reverse_proxy",
    "security_txt",
    "tus",
    "unsubscribe",
    "uploads",
}
CONVERSION_MODULES = {"conversions"}  # test_video_copies.py tests these headers with real photos and videos


def test_every_module_with_routes_is_classified():
    modules = (ROOT / "cloudgrpc" / "gateway" / "api" / "http").glob("*.py")
    with_routes = {module.stem for module in modules if "def build_routes(" in module.read_text(encoding="utf-8")}
    assert with_routes == {*CONTENT_ROUTES, *OTHER_MODULES, *CONVERSION_MODULES}


@pytest.mark.parametrize(
    "kind", ["text/html", "image/svg+xml", "application/xhtml+xml", "text/javascript", "image/png"]
)
def test_every_route_serves_uploaded_content_with_script_blocking_headers(idle_cluster, kind):
    browser = CookieClient(new_user(idle_cluster))
    file_id = browser.put("/files?name=a.html", data=JPEG * 9, headers={"Content-Type": kind}).json()["fileId"]
    browser.put(f"/thumbnails/{file_id}", data=JPEG).raise_for_status()
    for route in CONTENT_ROUTES.values():
        for request_headers in ({}, {"Range": "bytes=3-"}, {"If-None-Match": "*"}):
            headers = browser.get(route.format(file_id), headers=request_headers).headers
            assert headers["Content-Security-Policy"].startswith("sandbox; default-src 'none';")
            assert headers["X-Content-Type-Options"] == "nosniff"
            assert headers["Cross-Origin-Resource-Policy"] == "same-origin"
            is_harmless = re.match("text/plain|image/(png|jpeg)", headers["Content-Type"])
            assert is_harmless or headers["Content-Disposition"].startswith("attachment")


def test_pdf_omits_sandbox_for_safari_but_still_blocks_scripts(idle_cluster):
    browser = CookieClient(new_user(idle_cluster))
    file_id = browser.put("/files?name=a.pdf", data=b"<script>alert(1)</script>").json()["fileId"]
    headers = browser.get(f"/files/{file_id}/a.html").headers
    policy = dict(part.strip().partition(" ")[::2] for part in headers["Content-Security-Policy"].split(";"))
    assert (headers["Content-Type"], headers["X-Content-Type-Options"]) == ("application/pdf", "nosniff")
    assert (policy["default-src"], policy["object-src"]) == ("'none'", "'self'")
    assert not {"sandbox", "script-src"} & policy.keys()


def test_thumbnail_has_same_access_rules_as_its_file_version(any_db_cluster):
    owner, reader, stranger = (new_user(any_db_cluster) for _ in range(3))
    file_id = owner.upload("a.jpg", content(1000)).file_id
    owner.share(file_id, reader.email)
    path = f"/thumbnails/{file_id}"
    assert [CookieClient(user).put(path, data=JPEG).status_code for user in (stranger, reader, owner)] == [
        404,
        403,
        204,
    ]
    assert CookieClient(stranger).get(path).status_code == 404
    ((stored,),) = any_db_cluster.rows(
        f"SELECT content FROM thumbnail NATURAL JOIN version WHERE entry_id = '{file_id}'"
    )
    assert JPEG not in base64.b64decode(stored)
    owner.upload("a.jpg", content(1001))
    assert CookieClient(reader).get(path).status_code == 404
    assert CookieClient(reader).get(f"{path}?version=1").content == JPEG
    owner.delete(file_id)
    assert CookieClient(reader).get(f"{path}?version=1").status_code == 404


@pytest.mark.parametrize(
    ("body", "status"),
    [(b"<svg/>", 400), (JPEG * 20, 400), (JPEG * 1200, 413)],
    ids=["no JPEG", "large for its file", "large"],
)
def test_thumbnail_cannot_be_used_as_free_storage(idle_cluster, body, status):
    browser = CookieClient(new_user(idle_cluster))
    path = f"/thumbnails/{browser.upload('a.jpg', content(1000))['fileId']}"
    assert browser.put(path, data=body).status_code == status
    assert browser.get(path).status_code == 404


def test_change_token_changes_only_when_folder_changes(any_db_cluster):
    user = new_user(any_db_cluster)
    folder = user.mkdir("trip")
    user.upload("a", b"", folder=folder)
    file_id = user.upload("b", b"", folder=folder).file_id

    def stamp_after(_change):
        request = {"folderId": folder, "pageSize": 1, "withStamp": True}
        return CookieClient(user).post("/api/FileService/ListFiles", json=request).json()["stamp"]

    assert stamp_after(None) == stamp_after(user.upload("elsewhere", b""))
    stamps = [
        stamp_after(None),
        stamp_after(user.upload("b", b"new", folder=folder)),
        stamp_after(user.move(file_id, folder, "c")),
        stamp_after(user.delete(file_id)),
        stamp_after(user.move(folder, name="Kribi")),
    ]
    assert len(set(stamps)) == len(stamps)
