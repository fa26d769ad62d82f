"""Test how an app gets an access key through Login Flow v2 or a QR code, and how the key is revoked or expires."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.accounts.access_keys import FIRST_USE_TIMEOUT_US
from cloudgrpc.core.accounts.device_links import DeviceLinks, DeviceRequest
from cloudgrpc.errors import DeviceLinkEnded
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.android import USER_AGENT
from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clusters.settings import IDLE
from support.faults import backdating
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster


class AppLoginFlow:
    """A sign-in flow started by an app."""

    def __init__(self, user: GrpcUser, name: str = "Büro (Desktop Client - Linux)") -> None:
        self.app = SyncAppClient(user)
        user.revoke_key(self.app.key_name)
        self.app.key = ""
        started = self.app.send("POST", "/index.php/login/v2", 200, User_Agent=name.encode().decode("latin-1")).json()
        self.secret, self.endpoint = started["poll"]["token"], started["poll"]["endpoint"].removeprefix(self.app.origin)
        self.token = started["login"].removeprefix(f"{self.app.origin}/connect/")

    def link(self, user: GrpcUser | None = None) -> pb.AllowDeviceRequest:
        return pb.AllowDeviceRequest(session_token=(user or self.app.user).token, token=self.token)

    def allow(self, user: GrpcUser | None = None) -> None:
        self.app.user.cluster.auth.AllowDevice(self.link(user))

    def poll(self, status: int) -> Any:
        response = self.app.send("POST", self.endpoint, status, {"token": self.secret})
        assert bool(response.content) == response.ok, "Android stops asking after any body"
        return response.ok and response.json()


def list_keys(user: GrpcUser) -> list[pb.AccessKeyInfo]:
    return list(user.cluster.auth.ListAccessKeys(pb.ListAccessKeysRequest(session_token=user.token)).keys)


def test_login_flow_returns_key_after_approval_until_first_use(any_db_cluster: LocalCluster) -> None:
    user = new_user(any_db_cluster)
    flow = AppLoginFlow(user)
    flow.poll(404)
    pending = user.cluster.auth.GetDeviceRequest(pb.GetDeviceRequestRequest(session_token=user.token, token=flow.token))
    assert (pending.name, pending.peer, pending.is_same_peer) == ("Büro (Desktop Client - Linux)", "127.0.0.1", True)
    flow.poll(404)
    flow.allow()
    flow.allow()
    granted = flow.poll(200)
    assert (granted["server"], granted["loginName"]) == (flow.app.origin, user.email)
    # retry after lost response
    assert flow.app.send("POST", f"{flow.endpoint}?token={flow.secret}", 200).json() == granted

    flow.app.key = granted["appPassword"]
    flow.app("PUT", "/a", 201, b"a")
    user.cluster.wait(lambda: list_keys(user)[0].last_used_at)
    assert [(key.name, key.for_device, key.until) for key in list_keys(user)] == [(pending.name, True, "")]
    flow.poll(404)

    flow.app.ocs("DELETE", "/core/apppassword")
    flow.app("GET", "/a", 401)
    assert not list_keys(user)


@pytest.mark.parametrize(
    ("agent", "name"), [(USER_AGENT, "Android"), ("Mozilla/5.0 (iOS) Nextcloud-iOS/7.0", "iPhone")]
)
def test_phone_key_gets_short_name_that_is_not_added_to_display_name(
    idle_cluster: LocalCluster, agent: str, name: str
) -> None:
    flow = AppLoginFlow(new_user(idle_cluster), agent)
    flow.allow()
    flow.app.key = flow.poll(200)["appPassword"]
    assert [key.name for key in list_keys(flow.app.user)] == [name]
    user_info = flow.app.send("GET", "/ocs/v2.php/cloud/user?format=json", 200, User_Agent=agent).json()
    assert user_info["ocs"]["data"]["displayname"] == "Test Person"


def test_login_link_is_bound_to_one_account_and_cannot_fetch_key(idle_cluster: LocalCluster) -> None:
    flow = AppLoginFlow(new_user(idle_cluster))
    with rejected("PERMISSION_DENIED"):
        idle_cluster.auth.AllowDevice(
            pb.AllowDeviceRequest(session_token=flow.app.user.add_key().key, token=flow.token)
        )
    flow.allow()
    with rejected("NOT_FOUND"):
        flow.allow(new_user(idle_cluster))
    for secret in (flow.token, "", "é\0"):
        flow.secret = secret
        flow.poll(404)


def test_tampered_or_expired_login_link_is_rejected() -> None:
    links, request = DeviceLinks("key"), DeviceRequest("digest", "name", "peer", time.time_ns() // 1000)
    token = links.token(request)
    assert links.read(token, request.asked_at + FIRST_USE_TIMEOUT_US) == request
    for wrong, age_us in (
        (token, FIRST_USE_TIMEOUT_US + 1),
        (token[1:], 0),
        (DeviceLinks("other").token(request), 0),
        ("é", 0),
    ):
        with pytest.raises(DeviceLinkEnded):
            links.read(wrong, request.asked_at + age_us)


def test_qr_code_key_expires_if_unused(any_db_cluster: LocalCluster) -> None:
    user = new_user(any_db_cluster)
    app = SyncAppClient(user)
    app.key = user.add_key("Android", for_device=True).key
    assert user.add_key("Android", for_device=True).info.name == "Android (2)"
    with rejected("INVALID_ARGUMENT"):
        user.add_key("reader", for_device=True, read_only=True)
    backdating.execute(
        user.cluster,
        f"UPDATE access_key SET until_at = until_at - {FIRST_USE_TIMEOUT_US} WHERE account_id = '{user.user_id}'",
    )
    app("PROPFIND", "/", 401, Depth="0")
    assert [key.name for key in list_keys(user)] == [app.key_name]
    assert user.add_key("Android", for_device=True).info.name == "Android"


def test_new_device_notification_is_sent_on_first_use_not_for_unscanned_qr_code(any_db_cluster: LocalCluster) -> None:
    user = new_user(any_db_cluster)
    user.add_key("unscanned", for_device=True)
    app = SyncAppClient(user, for_device=True)
    (notice,) = user.cluster.wait(lambda: app.ocs("GET", "/apps/notifications/api/v2/notifications"), what="a notice")
    assert app.key_name in notice["message"]


def test_app_cannot_revoke_manually_entered_key(idle_cluster: LocalCluster) -> None:
    app = SyncAppClient(new_user(idle_cluster))
    assert app.ocs("GET", "/core/getapppassword") == {"apppassword": app.key}
    app.ocs("DELETE", "/core/apppassword")
    app("PROPFIND", "/", 207, Depth="0")


@pytest.mark.release
def test_login_flow_survives_gateway_crash_and_disabling_apps_keeps_webdav(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE)
    flow = AppLoginFlow(new_user(cluster))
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
