"""The apps find the server, and the same files under their own prefixes."""

from __future__ import annotations

from typing import TYPE_CHECKING
from xml.etree import ElementTree

import pytest

from support.clients.app_client import App
from support.clients.dav_client import Dav
from support.clients.file_transfers import someone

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
