"""Test the admin console's API: its cookie, roles, streams and the setting that disables it."""

from __future__ import annotations

import json
import secrets

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.json_client import CALL_S, WebClient
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow


class ConsoleClient(WebClient):
    def __init__(self, cluster, key=""):
        super().__init__(cluster)
        if key:
            self.call("SignIn", adminKey=key)

    def post(self, method, **options):
        return self.session.post(f"{self.address}/admin/api/{method}", timeout=CALL_S, **options)


@pytest.fixture(scope="module")
def gateway(make_shared_cluster):
    return make_shared_cluster(nodes=0, web_port=free_port(), limits_admin_tries_per_hour=5, **IDLE)


@pytest.fixture(scope="module")
def proxied_gateway(make_shared_cluster):
    return make_shared_cluster(
        nodes=0, web_port=free_port(), limits_admin_tries_per_hour=2, gateway_trusted_proxies="127.0.0.1", **IDLE
    )


@pytest.fixture
def owner(idle_cluster):
    return ConsoleClient(idle_cluster, admin_key(idle_cluster))


def test_admin_calls_require_cookie_and_do_not_count_as_sign_in_attempts(gateway):
    visitor = ConsoleClient(gateway)
    assert visitor.call("WhoAmI") == {}
    visitor.session.headers["Cookie"] = f"cloudgrpc-admin-{gateway.settings['web_port']}={admin_key(gateway)}"
    assert {
        visitor.error(method.name)[1]["error"] for method in pb.DESCRIPTOR.services_by_name["AdminService"].methods
    } == {"admin_key_wrong"}
    assert visitor.call("SignIn", adminKey=admin_key(gateway))["role"] == "own"


def test_cookie_hides_admin_key_and_is_scoped_to_console(idle_cluster, owner):
    cookie = owner.post("SignIn", json={"adminKey": admin_key(idle_cluster)}).headers["Set-Cookie"]
    assert admin_key(idle_cluster) not in cookie
    assert set(cookie.split("; ")[1:]) == {"HttpOnly", "Path=/admin", "SameSite=strict"}
    assert owner.call("GetSystemStatus")["totalNodes"] == 2
    assert owner.post("GetSystemStatus", json={}, headers={"Sec-Fetch-Site": "cross-site"}).status_code == 403
    assert owner.error("GetSystemStatus", adminKey="x")[1]["facts"]["field"] == "adminKey"
    assert owner.error("Nothing")[0] == 501
    owner.call("SignOut")
    assert owner.error("GetSystemStatus")[0] == 401


def test_sign_out_ends_copied_cookie_and_its_stream_but_not_other_sessions(any_db_cluster):
    owner, other = (ConsoleClient(any_db_cluster, admin_key(any_db_cluster)) for _ in range(2))
    copy = ConsoleClient(any_db_cluster)
    copy.session.cookies = owner.session.cookies.copy()
    with copy.post("StreamSystemEvents", json={"types": ["admin_key."]}, stream=True) as events:
        assert events.ok
        owner.call("SignOut")
        assert other.call("WhoAmI")["role"] == "own"
        with pytest.raises(requests.exceptions.ChunkedEncodingError):
            list(events.iter_lines())
    assert copy.error("GetSystemStatus")[0] == 401


def test_sign_out_persists_across_gateway_restart(gateway):
    owner, copy = ConsoleClient(gateway, admin_key(gateway)), ConsoleClient(gateway)
    copy.session.cookies = owner.session.cookies.copy()
    owner.call("SignOut")
    gateway.restart()
    assert copy.error("WhoAmI")[0] == 401


def test_view_key_cannot_make_changes_and_session_ends_when_key_is_revoked(idle_cluster, owner):
    name = secrets.token_hex(4)
    viewer = ConsoleClient(idle_cluster, owner.call("AddAdminKey", name=name, role="view")["key"])
    assert viewer.call("ListAllNodes")["nodes"]
    for method in ("StartRepair", "BackupMetadata", "RestoreMetadata", "AddAdminKey"):
        assert viewer.error(method)[1]["error"] == "admin_role_too_low"
    with owner.post("StreamSystemEvents", json={"types": ["admin_key."]}, stream=True) as events:
        owner.call("RevokeAdminKey", name=name)
        assert json.loads(next(events.iter_lines()))["message"] == f"the admin key {name} was revoked"
    assert viewer.error("ListAllNodes")[0] == 401
    assert not viewer.session.cookies


def test_a_downloaded_backup_is_restored_only_if_it_is_complete(make_cluster):
    gateway = make_cluster(nodes=0, web_port=free_port(), **IDLE)
    empty = ConsoleClient(gateway, admin_key(gateway))
    backup = empty.post("BackupMetadata", json={}).content
    assert empty.post("RestoreMetadata", data=backup[:-1]).json()["error"] == "backup_unreadable"
    assert empty.post("RestoreMetadata", data=backup).json().get("success")
    assert "restored" in [warning["kind"] for warning in empty.call("GetSystemStatus")["concerns"]]


def test_console_can_be_disabled_by_setting(tmp_path):
    cluster = LocalCluster(tmp_path, nodes=0, web_port=free_port(), web_admin="false", **IDLE)
    try:
        browser = ConsoleClient(cluster.start())
        assert [browser.get(path).status_code for path in ("/", "/admin", "/admin/nodes")] == [200, 404, 404]
        assert browser.post("SignIn", json={"adminKey": admin_key(cluster)}).status_code == 404
    finally:
        cluster.close()


@pytest.mark.parametrize("forwarded", ["203.0.113.10:{}", "[2001:db8::1]:{}", "not-an-address-{}"])
def test_wrong_admin_keys_share_one_limit_whatever_the_forwarded_port(proxied_gateway, forwarded):
    def sign_in(key, address):
        # A new client has no cookie, so only its address identifies it.
        reply = ConsoleClient(proxied_gateway).post(
            "SignIn", json={"adminKey": key}, headers={"X-Forwarded-For": address}
        )
        return reply.json().get("error", "ok")

    errors = [sign_in("wrong", forwarded.format(port)) for port in range(50001, 50005)]
    assert errors == ["admin_key_wrong"] * 2 + ["too_many_tries"] * 2
    assert sign_in(admin_key(proxied_gateway), "198.51.100.7:50001") == "ok"
