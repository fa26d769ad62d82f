"""Test that apps can discover the server, and see the same files under their own URL prefixes."""

from __future__ import annotations

import io
import zipfile
from typing import TYPE_CHECKING
from xml.etree import ElementTree

import pytest

from support.clients.app_client import NAMESPACES, SyncAppClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import MIB, content, new_user

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster


@pytest.fixture
def app(idle_cluster: LocalCluster) -> SyncAppClient:
    return SyncAppClient(new_user(idle_cluster))


def test_every_prefix_lists_same_files_with_its_own_urls(app: SyncAppClient) -> None:
    plain, old = DavClient(app.user), DavClient(app.user, "/remote.php/webdav")
    plain("PUT", "/é b", 201, b"a")
    old("MKCOL", "/f", 201)
    app("MOVE", "/é b", 201, to="/f/c d")
    for client in (plain, old, app):
        assert list(client.find("/f")) == ["/f/", "/f/c d"]
    doubled = app.send("PROPFIND", f"/remote.php//dav/files/{app.user_id}//f", 207, Depth="1").text
    assert f"<d:href>{app.root}/f/c%20d</d:href>" in doubled


def test_user_path_returns_404_for_another_accounts_key(app: SyncAppClient) -> None:
    app.send("PROPFIND", f"/remote.php/dav/files/{app.user.email}/", 207, Depth="0")
    app.key = DavClient(new_user(app.user.cluster)).key
    app("PROPFIND", "/", 404, Depth="1")
    app("PUT", "/a", 404, b"a")


def test_unauthenticated_app_can_discover_how_to_sign_in(app: SyncAppClient) -> None:
    app.key = ""
    assert app.send("GET", "/status.php", 200).json()["version"] == "32.0.0.0"
    assert app.send("PROPFIND", "/remote.php/dav/files//", 401).headers["WWW-Authenticate"].startswith("Basic")
    assert app.ocs("GET", "/cloud/capabilities")["capabilities"]["theming"]["name"] == "CloudGrpc"
    app.ocs("GET", "/cloud/user", 401)
    app.send("GET", "/index.php/core/wipe/check", 404)


def test_ocs_responds_with_xml_unless_json_is_requested(app: SyncAppClient) -> None:
    app("PUT", "/a", 201, b"abc")
    reply = ElementTree.fromstring(app.send("GET", "/ocs/v1.php/cloud/user", 200).content)
    assert (reply.findtext("meta/statuscode"), reply.findtext("data/quota/used")) == ("100", "3")
    reply_json = app.send("GET", "/ocs/v2.php/cloud/user?format=json", 200).json()["ocs"]
    assert (reply_json["meta"]["statuscode"], reply_json["data"]["email"]) == (200, app.user.email)


def test_app_properties_and_plain_webdav_properties_stay_separate(app: SyncAppClient) -> None:
    plain = DavClient(app.user)
    assert "OC-FileId" not in plain("PUT", "/a", 201, b"a").headers
    assert not [name for name in plain.properties("/a") if "cloud.org" in name]
    plain("REPORT", "/", 405)
    forged = f"<oc:id {NAMESPACES}>7</oc:id>"
    assert (plain.patch("/a", forged), app.patch("/a", forged)) == ([200], [403])
    assert app.details("/a")["oc:id"] != "7"


def test_move_overwrites_only_on_request_and_can_change_unicode_form(app: SyncAppClient) -> None:
    for path in ("/a", "/e\u0301"):
        app("PUT", path, 201, path.encode())
    app("MOVE", "/a", 412, to="/e\u0301")
    before = app.details("/e\u0301")["oc:id"]
    app("MOVE", "/e\u0301", 201, to="/\u00e9")
    assert app.browse("/")["/\u00e9"]["oc:id"] == before
    app("MOVE", "/a", 204, to="/\u00e9", Overwrite="T")


def test_read_only_and_backup_keys_stay_restricted_in_apps(app: SyncAppClient) -> None:
    app("PUT", "/a", 201, b"a")
    assert {props["oc:permissions"] for props in SyncAppClient(app.user, read_only=True).browse("/").values()} == {"G"}
    SyncAppClient(app.user, for_backups=True)("DELETE", "/a", 403)


def test_entry_in_two_shares_has_two_ids(app: SyncAppClient) -> None:
    owner = new_user(app.user.cluster)
    outer = owner.mkdir("outer")
    owner.share(outer, app.user.email)
    owner.share(owner.mkdir("inner", outer), app.user.email, "write")
    top = f"/shared/{owner.email}"
    sent = app("PUT", f"{top}/inner/a", 201, b"a").headers["OC-FileId"]
    assert app.details(f"{top}/inner/a")["oc:id"] == sent != app.details(f"{top}/outer/inner/a")["oc:id"]
    assert [props["oc:permissions"] for _, props in sorted(app.browse(top).items())] == ["SG", "SGCK", "SG"]


def test_listing_does_not_wait_for_checksums_and_verifying_digest_keeps_etag(app: SyncAppClient) -> None:
    file_id = app.user.upload("large", content(MIB)).file_id
    verified = app.details("/large")
    assert "oc:checksums" not in verified
    app.user.cluster.change(f"UPDATE version SET claimed_by = 'somebody' WHERE entry_id = '{file_id}'")
    assert app.details("/large")["d:getetag"] == verified["d:getetag"]
    app("PUT", "/large", 204, b"new", If_Match=verified["d:getetag"])


def test_non_sync_clients_get_checksums_and_can_overwrite_under_every_prefix(app: SyncAppClient) -> None:
    for number, root in enumerate(("/dav", "/remote.php/webdav", app.root)):
        client, name = DavClient(app.user, root), str(number)
        app.user.upload(name, content(MIB) + name.encode())
        assert client.checksums(f"/{name}", "0")[name].startswith("SHA1:")
        client("PUT", "/new", 201, b"new")
        client("MOVE", "/new", 412, to=f"/{name}", User_Agent=app.agent)
        client("MOVE", "/new", 204, to=f"/{name}")


def test_folder_download_supports_zip_and_rejects_other_archives(app: SyncAppClient) -> None:
    app("MKCOL", "/f", 201)
    app("PUT", "/f/a", 201, b"a")
    assert zipfile.ZipFile(io.BytesIO(app("GET", "/f", 200, Accept="application/zip").content)).read("f/a") == b"a"
    app("GET", "/f", 406, Accept="application/x-tar")
    app("GET", "/f", 406, Accept="application/zip", X_NC_Files="a")


def test_move_and_copy_return_searchable_file_id(app: SyncAppClient) -> None:
    app("PUT", "/a", 201, b"a")
    for verb, path in (("COPY", "/copied"), ("MOVE", "/moved")):
        file_id = app(verb, "/a", 201, to=path).headers["OC-FileId"]
        where = f"<d:where><d:eq><d:prop><oc:fileid/></d:prop><d:literal>{file_id}</d:literal></d:eq></d:where>"
        search = f"<d:searchrequest {NAMESPACES}><d:basicsearch>{where}</d:basicsearch></d:searchrequest>"
        assert list(app.multistatus("SEARCH", "/remote.php/dav", search)) == [path]


def test_link_keeps_name_set_by_owncloud_client(idle_cluster: LocalCluster) -> None:
    app = SyncAppClient(new_user(idle_cluster), for_device=True)
    app("PUT", "/a", 201, b"a")
    assert app.ocs("POST", "/apps/files_sharing/api/v1/shares", shareType=3, path="/a", name="Bank")["name"] == "Bank"
