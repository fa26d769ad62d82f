"""Test that the web app's JSON API reaches the same services as gRPC and follows the same rules."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING, Any

import pytest
import requests

from cloudgrpc.gateway.actions.accounts.rate_limiter import BURST_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import methods_by_rule
from support.clients.json_client import CALL_S, WebClient
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    from collections.abc import Callable

ALICE = "alice@example.org"
USER_SERVICES = ("Auth", "File", "History", "Team", "Sharing", "Storage", "Payment", "Upload")
METHODS = {
    f"{service.name}/{method.name}": not method.client_streaming and not method.server_streaming
    for service in pb.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
OFFERED = {name for name, is_unary in METHODS.items() if is_unary and name.startswith(USER_SERVICES)}


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    ports = {"web_port": free_port(), "http_port": free_port()}
    return make_shared_cluster(nodes=1, **{**IDLE, **ports})


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster) -> WebClient:
    client = WebClient(cluster)
    client.sign_in(ALICE)
    return client


def test_folder_created_over_json_is_visible_over_grpc(cluster: LocalCluster, alice: WebClient) -> None:
    created = alice.call("FileService/CreateFolder", folderName="été <b>")
    assert created["success"] is True
    listed = alice.call("FileService/ListFiles")
    assert [(folder["folderName"], folder["folderId"]) for folder in listed["folders"]] == [
        ("été <b>", created["folderId"])
    ]
    user = cluster.login(ALICE)
    assert user.resolve("/été <b>").folder.folder_id == created["folderId"]


def test_64_bit_integers_are_encoded_as_strings(alice: WebClient) -> None:
    assert alice.call("StorageService/GetStorageInfo")["allocatedBytes"] == str(1 << 30)


@pytest.mark.release
def test_long_listing_is_complete_and_compressed(cluster: LocalCluster, alice: WebClient) -> None:
    user = cluster.login(ALICE)
    parent = user.mkdir("many")
    names = [f"folder {number:03} of a person with long names" for number in range(400)]
    for name in names:
        user.mkdir(name, parent)
    response = alice.post("FileService/ListFiles", json={"folderId": parent, "pageSize": 1000})
    assert response.headers["Content-Encoding"] == "gzip"
    assert [folder["folderName"] for folder in response.json()["folders"]] == names


@pytest.mark.parametrize("name", sorted(METHODS))
def test_only_unary_user_rpcs_are_exposed(cluster: LocalCluster, name: str) -> None:
    response = WebClient(cluster).post(name, json={})
    is_rejected = response.status_code == 501 and response.json()["error"] == "not_offered"
    assert is_rejected == (name not in OFFERED), response.text


def test_error_response_has_status_code_and_facts(alice: WebClient) -> None:
    alice.call("FileService/CreateFolder", folderName="twice")
    status, error = alice.error("FileService/CreateFolder", folderName="twice")
    assert status == 409
    assert error == {
        "code": "already_exists",
        "message": "twice already exists.",
        "error": "name_taken",
        "hint": "Choose a different name.",
        "facts": {"name": "twice"},
    }


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (b"[]", "object"),
        (b"null", "object"),
        (b"{", "truncated"),
        (b'{"email": "\xff"}', "UTF-8"),
        (b'{"email": 5}', "email"),
        (b'{"emial": "a"}', "emial"),
        pytest.param(b'{"email": ' + b"[" * 3_000 + b"]" * 3_000 + b"}", "email", id="nested"),
        (b'{"sessionToken": "x"}', "no field"),
    ],
)
def test_malformed_body_is_rejected_with_reason(cluster: LocalCluster, body: bytes, reason: str) -> None:
    headers = {"Content-Type": "application/json"}
    response = WebClient(cluster).post("AuthService/SendOTP", data=body, headers=headers)
    assert response.status_code == 400
    assert response.json()["error"] == "invalid_field"
    assert reason in response.json()["message"]


def test_session_token_in_body_is_rejected(cluster: LocalCluster) -> None:
    token = cluster.login(ALICE).token if cluster.rows("SELECT 1 FROM account") else ""
    _, error = WebClient(cluster).error("AuthService/WhoAmI", sessionToken=token or "x")
    assert error["facts"]["field"] == "sessionToken"


def test_non_json_content_type_is_rejected(cluster: LocalCluster) -> None:
    response = WebClient(cluster).post("AuthService/SendOTP", data={"email": ALICE})
    assert (response.status_code, response.json()["facts"]["field"]) == (400, "Content-Type")


def test_oversized_body_is_rejected_without_being_read(cluster: LocalCluster) -> None:
    client = WebClient(cluster)
    status, error = client.error("AuthService/SendOTP", email="a" * (1 << 20))
    assert (status, error["error"]) == (413, "body_too_large")
    pieces = (b" " * 65536 for _ in range(20))  # chunked encoding, so there's no Content-Length
    response = client.post("AuthService/SendOTP", data=pieces, headers={"Content-Type": "application/json"})
    assert response.status_code == 413


@pytest.mark.parametrize(
    ("headers", "is_allowed"),
    [
        ({"Sec-Fetch-Site": "same-origin", "Origin": None}, True),
        ({"Sec-Fetch-Site": "cross-site"}, False),
        ({"Sec-Fetch-Site": "same-site"}, False),
        ({"Origin": "http://evil.example"}, False),
        ({"Origin": "null"}, False),
        ({"Origin": None}, False),
    ],
)
def test_cross_site_request_is_rejected(alice: WebClient, headers: dict[str, Any], is_allowed: bool) -> None:
    response = alice.post("AuthService/WhoAmI", json={}, headers=headers)
    assert (response.status_code, response.json().get("error")) == ((200, None) if is_allowed else (403, "cross_site"))


def test_cross_origin_preflight_is_rejected(alice: WebClient) -> None:
    response = alice.session.options(
        f"{alice.address}/api/AuthService/WhoAmI", headers={"Origin": "http://evil.example"}
    )
    assert response.status_code == 403
    assert not [name for name in response.headers if name.lower().startswith("access-control")]


def test_metrics_count_json_and_grpc_requests_together(cluster: LocalCluster, alice: WebClient) -> None:
    def counts() -> list[float]:
        metrics = requests.get(f"http://{HOST}:{cluster.settings['http_port']}/metrics", timeout=CALL_S).text
        samples = [line for line in metrics.splitlines() if "_requests_total{" in line and "/GetStorageUsage" in line]
        return [
            sum(float(line.split()[-1]) for line in samples if f'"{code}"' in line)
            for code in ("OK", "UNAUTHENTICATED")
        ]

    user, before = cluster.login(ALICE), counts()
    cluster.storage.GetStorageUsage(pb.StorageUsageRequest(session_token=user.token))
    alice.call("StorageService/GetStorageUsage")
    WebClient(cluster).error("StorageService/GetStorageUsage")
    assert [after - earlier for after, earlier in zip(counts(), before, strict=True)] == [2, 1]


def test_restored_cluster_rejects_writes_over_json(cluster: LocalCluster, alice: WebClient) -> None:
    cluster.change("UPDATE cluster SET restored_at = 1, backup_made_at = 1")
    try:
        cluster.wait(
            lambda: alice.post("FileService/CreateFolder", json={}).status_code == 503
        )  # the gateway caches its state
        for name in sorted(methods_by_rule(effect="WRITES") & OFFERED):
            status, error = alice.error(name)
            assert (status, error["error"]) == (503, "drive_restored"), name
        assert alice.call("FileService/ListFiles")["success"]
    finally:
        cluster.change("UPDATE cluster SET restored_at = NULL")


def test_ip_rate_limit_is_shared_by_json_and_grpc(tmp_path_factory: pytest.TempPathFactory) -> None:
    settings = {**IDLE, "web_port": free_port(), "limits_peer_calls_per_second": 1}
    cluster = LocalCluster(tmp_path_factory.mktemp("often"), nodes=0, **settings)
    try:
        client = WebClient(cluster.start())
        responses = [client.post("PaymentService/GetStorageTiers", json={}) for _ in range(20)]
        rejected = next(response for response in responses if not response.ok)
        assert rejected.status_code == 429
        assert rejected.json()["error"] == "too_many_calls"
        assert int(rejected.headers["Retry-After"]) == rejected.json()["facts"]["seconds"] > 0
        # The limit allows one more request per second. If gRPC had a separate limit, all of these would succeed.
        with pytest.raises(Exception, match="Too many requests"):
            [cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest()) for _ in range(BURST_S)]
    finally:
        cluster.close()


def test_disconnect_during_request_body_is_handled_cleanly(cluster: LocalCluster, alice: WebClient) -> None:
    head = "POST /api/AuthService/SendOTP HTTP/1.1\r\nHost: x\r\nSec-Fetch-Site: none\r\nContent-Length: 900\r\n\r\n{"
    with socket.create_connection((HOST, int(str(cluster.settings["web_port"])))) as sock:
        sock.sendall(head.encode())
    assert alice.call("AuthService/WhoAmI")["email"] == ALICE
    assert "Traceback" not in cluster.gateway.err.read_text()
