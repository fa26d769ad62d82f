"""Test how an app gets an access key through Login Flow v2 or a QR code, and how the key is revoked or expires."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.accounts.access_keys import FIRST_USE_US
from cloudgrpc.core.accounts.device_links import DeviceLinks, DeviceRequest
from cloudgrpc.errors import DeviceLinkEnded
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.android import AGENT
from support.clients.app_client import App
from support.clients.file_transfers import someone
from support.clients.grpc_user import refused
from support.faults import backdating
from support.program import free_port
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import User
    from support.cluster import Cluster


class Flow:
    """A sign-in flow started by an app."""

    def __init__(self, user: User, name: str = "Büro (Desktop Client - Linux)") -> None:
        self.app = App(user)
        user.end_key(self.app.key_name)
        self.app.key = ""
        begun = self.app.send("POST", "/index.php/login/v2", 200, User_Agent=name.encode().decode("latin-1")).json()
        self.secret, self.endpoint = begun["poll"]["token"], begun["poll"]["endpoint"].removeprefix(self.app.origin)
        self.token = begun["login"].removeprefix(f"{self.app.origin}/connect/")

    def link(self, user: User | None = None) -> pb.AllowDeviceRequest:
        return pb.AllowDeviceRequest(session_token=(user or self.app.user).token, token=self.token)

    def allow(self, user: User | None = None) -> None:
        self.app.user.cluster.auth.AllowDevice(self.link(user))

    def poll(self, status: int) -> Any:
        answer = self.app.send("POST", self.endpoint, status, {"token": self.secret})
        assert bool(answer.content) == answer.ok, "Android stops asking after any body"
        return answer.ok and answer.json()


def keys_of(user: User) -> list[pb.AccessKeyInfo]:
    return list(user.cluster.auth.ListAccessKeys(pb.ListAccessKeysRequest(session_token=user.token)).keys)


def test_an_app_gets_its_key_once_it_is_allowed_and_until_it_has_used_it(calm_on_either: Cluster) -> None:
    user = someone(calm_on_either)
    flow = Flow(user)
    flow.poll(404)
    asked = user.cluster.auth.GetDeviceRequest(pb.GetDeviceRequestRequest(session_token=user.token, token=flow.token))
    assert (asked.name, asked.peer, asked.is_same_peer) == ("Büro (Desktop Client - Linux)", "127.0.0.1", True)
    flow.poll(404)
    flow.allow()
    flow.allow()
    granted = flow.poll(200)
    assert (granted["server"], granted["loginName"]) == (flow.app.origin, user.email)
    # retry after lost response
    assert flow.app.send("POST", f"{flow.endpoint}?token={flow.secret}", 200).json() == granted

    flow.app.key = granted["appPassword"]
    flow.app("PUT", "/a", 201, b"a")
    user.cluster.wait(lambda: keys_of(user)[0].last_used_at)
    assert [(key.name, key.for_device, key.until) for key in keys_of(user)] == [(asked.name, True, "")]
    flow.poll(404)

    flow.app.ocs("DELETE", "/core/apppassword")
    flow.app("GET", "/a", 401)
    assert not keys_of(user)


@pytest.mark.parametrize(("agent", "name"), [(AGENT, "Android"), ("Mozilla/5.0 (iOS) Nextcloud-iOS/7.0", "iPhone")])
def test_a_phone_gets_a_short_name_and_shows_her_own_without_it(calm: Cluster, agent: str, name: str) -> None:
    flow = Flow(someone(calm), agent)
    flow.allow()
    flow.app.key = flow.poll(200)["appPassword"]
    assert [key.name for key in keys_of(flow.app.user)] == [name]
    shown = flow.app.send("GET", "/ocs/v2.php/cloud/user?format=json", 200, User_Agent=agent).json()
    assert shown["ocs"]["data"]["displayname"] == "Test Person"


def test_a_link_serves_one_account_and_yields_no_key_by_itself(calm: Cluster) -> None:
    flow = Flow(someone(calm))
    with refused("PERMISSION_DENIED"):
        calm.auth.AllowDevice(pb.AllowDeviceRequest(session_token=flow.app.user.add_key().key, token=flow.token))
    flow.allow()
    with refused("NOT_FOUND"):
        flow.allow(someone(calm))
    for secret in (flow.token, "", "é\0"):
        flow.secret = secret
        flow.poll(404)


def test_a_link_that_is_changed_or_old_is_refused() -> None:
    links, request = DeviceLinks("key"), DeviceRequest("digest", "name", "peer", time.time_ns() // 1000)
    token = links.token(request)
    assert links.read(token, request.asked_at + FIRST_USE_US) == request
    for wrong, age_us in (
        (token, FIRST_USE_US + 1),
        (token[1:], 0),
        (DeviceLinks("other").token(request), 0),
        ("é", 0),
    ):
        with pytest.raises(DeviceLinkEnded):
            links.read(wrong, request.asked_at + age_us)


def test_the_key_of_a_qr_code_lapses_unless_it_is_used(calm_on_either: Cluster) -> None:
    user = someone(calm_on_either)
    app = App(user)
    app.key = user.add_key("Android", for_device=True).key
    assert user.add_key("Android", for_device=True).info.name == "Android (2)"
    with refused("INVALID_ARGUMENT"):
        user.add_key("reader", for_device=True, read_only=True)
    backdating.execute(
        user.cluster, f"UPDATE access_key SET until_at = until_at - {FIRST_USE_US} WHERE account_id = '{user.user_id}'"
    )
    app("PROPFIND", "/", 401, Depth="0")
    assert [key.name for key in keys_of(user)] == [app.key_name]
    assert user.add_key("Android", for_device=True).info.name == "Android"


def test_a_device_is_told_once_it_connects_and_an_unscanned_qr_code_never(calm_on_either: Cluster) -> None:
    user = someone(calm_on_either)
    user.add_key("unscanned", for_device=True)
    app = App(user, for_device=True)
    (notice,) = user.cluster.wait(lambda: app.ocs("GET", "/apps/notifications/api/v2/notifications"), what="a notice")
    assert app.key_name in notice["message"]


def test_an_app_does_not_end_a_key_that_was_typed_into_it(calm: Cluster) -> None:
    app = App(someone(calm))
    assert app.ocs("GET", "/core/getapppassword") == {"apppassword": app.key}
    app.ocs("DELETE", "/core/apppassword")
    app("PROPFIND", "/", 207, Depth="0")


def test_a_sign_in_outlasts_its_gateway_and_the_setting_ends_all_but_dav(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **CALM)
    flow = Flow(someone(cluster))
    cluster.kill_gateway()
    cluster.start_gateway()
    flow.allow()
    app = flow.app
    app.key = flow.poll(200)["appPassword"]

    cluster.kill_gateway()
    cluster.start_gateway(apps_enabled=False)
    for verb, target in (("GET", "/status.php"), ("POST", "/index.php/login/v2"), ("PROPFIND", app.root)):
        app.send(verb, target, 404)
    app.send("PROPFIND", "/dav", 207, Depth="0")
    assert "appColor&quot;: &quot;&quot;" in app.send("GET", "/", 200).text
