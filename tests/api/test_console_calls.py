"""Test the admin console's API: its cookie, roles, streams and the setting that disables it."""

from __future__ import annotations

import json
import secrets

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.json_client import CALL_S, WebClient
from support.cluster import Cluster
from support.program import free_port
from support.settings import CALM

pytestmark = pytest.mark.slow


class Console(WebClient):
    def __init__(self, cluster, key=""):
        super().__init__(cluster)
        if key:
            self.call("SignIn", adminKey=key)

    def post(self, method, **options):
        return self.session.post(f"{self.address}/admin/api/{method}", timeout=CALL_S, **options)


@pytest.fixture(scope="module")
def gateway(make_shared_cluster):
    return make_shared_cluster(nodes=0, web_port=free_port(), limits_admin_tries_per_hour=5, **CALM)


@pytest.fixture
def owner(calm):
    return Console(calm, admin_key(calm))


def test_no_call_works_without_the_cookie_and_none_counts_as_a_try(gateway):
    stranger = Console(gateway)
    assert stranger.call("WhoAmI") == {}
    stranger.session.headers["Cookie"] = f"cloudgrpc-admin-{gateway.settings['web_port']}={admin_key(gateway)}"
    assert {
        stranger.error(method.name)[1]["error"] for method in pb.DESCRIPTOR.services_by_name["AdminService"].methods
    } == {"admin_key_wrong"}
    assert stranger.call("SignIn", adminKey=admin_key(gateway))["role"] == "own"


def test_the_cookie_hides_the_key_and_serves_only_the_console(calm, owner):
    cookie = owner.post("SignIn", json={"adminKey": admin_key(calm)}).headers["Set-Cookie"]
    assert admin_key(calm) not in cookie
    assert set(cookie.split("; ")[1:]) == {"HttpOnly", "Path=/admin", "SameSite=strict"}
    assert owner.call("GetSystemStatus")["totalNodes"] == 2
    assert owner.post("GetSystemStatus", json={}, headers={"Sec-Fetch-Site": "cross-site"}).status_code == 403
    assert owner.error("GetSystemStatus", adminKey="x")[1]["facts"]["field"] == "adminKey"
    assert owner.error("Nothing")[0] == 501
    owner.call("SignOut")
    assert owner.error("GetSystemStatus")[0] == 401


def test_a_copy_of_the_cookie_and_its_stream_end_at_sign_out_and_other_sessions_go_on(calm_on_either):
    owner, other = (Console(calm_on_either, admin_key(calm_on_either)) for _ in range(2))
    copy = Console(calm_on_either)
    copy.session.cookies = owner.session.cookies.copy()
    with copy.post("StreamSystemEvents", json={"types": ["admin_key."]}, stream=True) as events:
        assert events.ok
        owner.call("SignOut")
        assert other.call("WhoAmI")["role"] == "own"
        with pytest.raises(requests.exceptions.ChunkedEncodingError):
            list(events.iter_lines())
    assert copy.error("GetSystemStatus")[0] == 401


def test_a_sign_out_holds_at_another_gateway_process(gateway):
    owner, copy = Console(gateway, admin_key(gateway)), Console(gateway)
    copy.session.cookies = owner.session.cookies.copy()
    owner.call("SignOut")
    gateway.restart()
    assert copy.error("WhoAmI")[0] == 401


def test_a_key_that_only_views_changes_nothing_and_ends_when_it_is_revoked(calm, owner):
    name = secrets.token_hex(4)
    viewer = Console(calm, owner.call("AddAdminKey", name=name, role="view")["key"])
    assert viewer.call("ListAllNodes")["nodes"]
    for method in ("StartRepair", "BackupMetadata", "RestoreMetadata", "AddAdminKey"):
        assert viewer.error(method)[1]["error"] == "admin_role_too_low"
    with owner.post("StreamSystemEvents", json={"types": ["admin_key."]}, stream=True) as events:
        owner.call("RevokeAdminKey", name=name)
        assert json.loads(next(events.iter_lines()))["message"] == f"the admin key {name} was revoked"
    assert viewer.error("ListAllNodes")[0] == 401
    assert not viewer.session.cookies


def test_a_downloaded_backup_is_restored_only_if_it_is_complete(make_cluster):
    gateway = make_cluster(nodes=0, web_port=free_port(), **CALM)
    empty = Console(gateway, admin_key(gateway))
    backup = empty.post("BackupMetadata", json={}).content
    assert empty.post("RestoreMetadata", data=backup[:-1]).json()["error"] == "backup_unreadable"
    assert empty.post("RestoreMetadata", data=backup).json().get("success")
    assert "restored" in [concern["kind"] for concern in empty.call("GetSystemStatus")["concerns"]]


def test_a_setting_turns_the_console_off(tmp_path):
    cluster = Cluster(tmp_path, nodes=0, web_port=free_port(), web_admin="false", **CALM)
    try:
        browser = Console(cluster.start())
        assert [browser.get(path).status_code for path in ("/", "/admin", "/admin/nodes")] == [200, 404, 404]
        assert browser.post("SignIn", json={"adminKey": admin_key(cluster)}).status_code == 404
    finally:
        cluster.close()
