"""Test that apps can discover the server, and see the same files under their own URL prefixes."""

from __future__ import annotations

import io
import zipfile
from typing import TYPE_CHECKING
from xml.etree import ElementTree

import pytest

from support.clients.app_client import SPACES, App
from support.clients.dav_client import Dav
from support.clients.file_transfers import MIB, content, someone

if TYPE_CHECKING:
    from support.cluster import Cluster


@pytest.fixture
def app(calm: Cluster) -> App:
    return App(someone(calm))


def test_every_prefix_shows_the_same_files_under_its_own_addresses(app: App) -> None:
    plain, old = Dav(app.user), Dav(app.user, "/remote.php/webdav")
    plain("PUT", "/é b", 201, b"a")
    old("MKCOL", "/f", 201)
    app("MOVE", "/é b", 201, to="/f/c d")
    for client in (plain, old, app):
        assert list(client.find("/f")) == ["/f/", "/f/c d"]
    doubled = app.send("PROPFIND", f"/remote.php//dav/files/{app.user_id}//f", 207, Depth="1").text
    assert f"<d:href>{app.root}/f/c%20d</d:href>" in doubled


def test_the_key_of_another_account_opens_nothing_at_this_address(app: App) -> None:
    app.send("PROPFIND", f"/remote.php/dav/files/{app.user.email}/", 207, Depth="0")
    app.key = Dav(someone(app.user.cluster)).key
    app("PROPFIND", "/", 404, Depth="1")
    app("PUT", "/a", 404, b"a")


def test_an_app_without_a_key_learns_how_to_sign_in(app: App) -> None:
    app.key = ""
    assert app.send("GET", "/status.php", 200).json()["version"] == "32.0.0.0"
    assert app.send("PROPFIND", "/remote.php/dav/files//", 401).headers["WWW-Authenticate"].startswith("Basic")
    assert app.ocs("GET", "/cloud/capabilities")["capabilities"]["theming"]["name"] == "CloudGrpc"
    app.ocs("GET", "/cloud/user", 401)
    app.send("GET", "/index.php/core/wipe/check", 404)


def test_ocs_answers_in_xml_unless_json_is_asked_for(app: App) -> None:
    app("PUT", "/a", 201, b"abc")
    reply = ElementTree.fromstring(app.send("GET", "/ocs/v1.php/cloud/user", 200).content)
    assert (reply.findtext("meta/statuscode"), reply.findtext("data/quota/used")) == ("100", "3")
    reply_json = app.send("GET", "/ocs/v2.php/cloud/user?format=json", 200).json()["ocs"]
    assert (reply_json["meta"]["statuscode"], reply_json["data"]["email"]) == (200, app.user.email)


def test_dav_has_none_of_the_apps_properties_and_apps_see_no_stored_ones(app: App) -> None:
    plain = Dav(app.user)
    assert "OC-FileId" not in plain("PUT", "/a", 201, b"a").headers
    assert not [name for name in plain.properties("/a") if "cloud.org" in name]
    plain("REPORT", "/", 405)
    forged = f"<oc:id {SPACES}>7</oc:id>"
    assert (plain.patch("/a", forged), app.patch("/a", forged)) == ([200], [403])
    assert app.details("/a")["oc:id"] != "7"


def test_a_move_replaces_only_if_the_app_says_so_and_may_respell_a_name(app: App) -> None:
    for path in ("/a", "/e\u0301"):
        app("PUT", path, 201, path.encode())
    app("MOVE", "/a", 412, to="/e\u0301")
    before = app.details("/e\u0301")["oc:id"]
    app("MOVE", "/e\u0301", 201, to="/\u00e9")
    assert app.browse("/")["/\u00e9"]["oc:id"] == before
    app("MOVE", "/a", 204, to="/\u00e9", Overwrite="T")


def test_keys_for_reading_and_for_backups_cannot_harm_through_an_app(app: App) -> None:
    app("PUT", "/a", 201, b"a")
    assert {one["oc:permissions"] for one in App(app.user, read_only=True).browse("/").values()} == {"G"}
    App(app.user, for_backups=True)("DELETE", "/a", 403)


def test_an_entry_in_two_shares_has_two_ids(app: App) -> None:
    owner = someone(app.user.cluster)
    outer = owner.mkdir("outer")
    owner.share(outer, app.user.email)
    owner.share(owner.mkdir("inner", outer), app.user.email, "write")
    top = f"/shared/{owner.email}"
    sent = app("PUT", f"{top}/inner/a", 201, b"a").headers["OC-FileId"]
    assert app.details(f"{top}/inner/a")["oc:id"] == sent != app.details(f"{top}/outer/inner/a")["oc:id"]
    assert [one["oc:permissions"] for _, one in sorted(app.browse(top).items())] == ["SG", "SGCK", "SG"]


def test_a_list_does_not_wait_for_checksums_and_a_verified_digest_changes_no_tag(app: App) -> None:
    file_id = app.user.upload("large", content(MIB)).file_id
    verified = app.details("/large")
    assert "oc:checksums" not in verified
    app.user.cluster.change(f"UPDATE version SET claimed_by = 'somebody' WHERE entry_id = '{file_id}'")
    assert app.details("/large")["d:getetag"] == verified["d:getetag"]
    app("PUT", "/large", 204, b"new", If_Match=verified["d:getetag"])


def test_other_clients_than_sync_apps_get_checksums_and_overwrite_under_every_prefix(app: App) -> None:
    for number, root in enumerate(("/dav", "/remote.php/webdav", app.root)):
        client, name = Dav(app.user, root), str(number)
        app.user.upload(name, content(MIB) + name.encode())
        assert client.checksums(f"/{name}", "0")[name].startswith("SHA1:")
        client("PUT", "/new", 201, b"new")
        client("MOVE", "/new", 412, to=f"/{name}", User_Agent=app.agent)
        client("MOVE", "/new", 204, to=f"/{name}")


def test_a_folder_is_sent_as_zip_and_refused_as_another_archive(app: App) -> None:
    app("MKCOL", "/f", 201)
    app("PUT", "/f/a", 201, b"a")
    assert zipfile.ZipFile(io.BytesIO(app("GET", "/f", 200, Accept="application/zip").content)).read("f/a") == b"a"
    app("GET", "/f", 406, Accept="application/x-tar")
    app("GET", "/f", 406, Accept="application/zip", X_NC_Files="a")


def test_move_and_copy_return_an_id_that_a_search_finds(app: App) -> None:
    app("PUT", "/a", 201, b"a")
    for verb, path in (("COPY", "/copied"), ("MOVE", "/moved")):
        file_id = app(verb, "/a", 201, to=path).headers["OC-FileId"]
        where = f"<d:where><d:eq><d:prop><oc:fileid/></d:prop><d:literal>{file_id}</d:literal></d:eq></d:where>"
        search = f"<d:searchrequest {SPACES}><d:basicsearch>{where}</d:basicsearch></d:searchrequest>"
        assert list(app.listed("SEARCH", "/remote.php/dav", search)) == [path]


def test_a_link_has_the_name_that_an_owncloud_client_gives_it(calm: Cluster) -> None:
    app = App(someone(calm), for_device=True)
    app("PUT", "/a", 201, b"a")
    assert app.ocs("POST", "/apps/files_sharing/api/v1/shares", shareType=3, path="/a", name="Bank")["name"] == "Bank"
