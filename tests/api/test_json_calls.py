"""Test that the web app's JSON API reaches the same services as gRPC and follows the same rules."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING, Any

import pytest
import requests

from cloudgrpc.actions.accounts.rate_limiter import BURST_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.json_client import CALL_S, WebClient
from support.cluster import Cluster
from support.every_rpc import ruled
from support.program import HOST, free_port
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable

ALICE = "alice@example.org"
PEOPLES = ("Auth", "File", "History", "Sharing", "Storage", "Payment", "Upload")
METHODS = {
    f"{service.name}/{method.name}": not method.client_streaming and not method.server_streaming
    for service in pb.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
OFFERED = {name for name, is_unary in METHODS.items() if is_unary and name.startswith(PEOPLES)}


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    ports = {"web_port": free_port(), "http_port": free_port()}
    return make_shared_cluster(nodes=1, **{**CALM, **ports})


@pytest.fixture(scope="module")
def alice(cluster: Cluster) -> WebClient:
    client = WebClient(cluster)
    client.sign_in(ALICE)
    return client


def test_folders_that_a_page_makes_are_there_for_every_other_client(cluster: Cluster, alice: WebClient) -> None:
    made = alice.call("FileService/CreateFolder", folderName="été <b>")
    assert made["success"] is True
    listed = alice.call("FileService/ListFiles")
    assert [(one["folderName"], one["folderId"]) for one in listed["folders"]] == [("été <b>", made["folderId"])]
    user = cluster.login(ALICE)
    assert user.resolve("/été <b>").folder.folder_id == made["folderId"]


def test_numbers_of_64_bits_travel_as_text(alice: WebClient) -> None:
    assert alice.call("StorageService/GetStorageInfo")["allocatedBytes"] == str(1 << 30)


def test_a_long_list_arrives_whole_and_compressed(cluster: Cluster, alice: WebClient) -> None:
    user = cluster.login(ALICE)
    parent = user.mkdir("many")
    names = [f"folder {number:03} of a person with long names" for number in range(400)]
    for name in names:
        user.mkdir(name, parent)
    response = alice.post("FileService/ListFiles", json={"folderId": parent, "pageSize": 1000})
    assert response.headers["Content-Encoding"] == "gzip"
    assert [folder["folderName"] for folder in response.json()["folders"]] == names


@pytest.mark.parametrize("name", sorted(METHODS))
def test_all_unary_calls_of_people_are_offered_and_no_others(cluster: Cluster, name: str) -> None:
    response = WebClient(cluster).post(name, json={})
    is_refused = response.status_code == 501 and response.json()["error"] == "not_offered"
    assert is_refused == (name not in OFFERED), response.text


def test_an_error_has_a_status_a_code_and_its_facts(alice: WebClient) -> None:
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
        (b'{"email": "\xff"}', "utf-8"),
        (b'{"email": 5}', "email"),
        (b'{"emial": "a"}', "emial"),
        (b'{"email": ' + b'{"a":' * 3_000, "while deserializing"),
        (b'{"sessionToken": "x"}', "no field"),
    ],
)
def test_a_body_that_is_no_request_is_refused_with_the_reason(cluster: Cluster, body: bytes, reason: str) -> None:
    headers = {"Content-Type": "application/json"}
    response = WebClient(cluster).post("AuthService/SendOTP", data=body, headers=headers)
    assert response.status_code == 400
    assert response.json()["error"] == "invalid_field"
    assert reason in response.json()["message"]


def test_a_session_token_in_the_body_is_refused(cluster: Cluster) -> None:
    token = cluster.login(ALICE).token if cluster.rows("SELECT 1 FROM account") else ""
    _, error = WebClient(cluster).error("AuthService/WhoAmI", sessionToken=token or "x")
    assert error["facts"]["field"] == "sessionToken"


def test_only_json_is_read(cluster: Cluster) -> None:
    response = WebClient(cluster).post("AuthService/SendOTP", data={"email": ALICE})
    assert (response.status_code, response.json()["facts"]["field"]) == (400, "Content-Type")


def test_a_body_that_is_too_long_is_refused_unread(cluster: Cluster) -> None:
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
def test_a_call_that_another_site_makes_is_refused(alice: WebClient, headers: dict[str, Any], is_allowed: bool) -> None:
    response = alice.post("AuthService/WhoAmI", json={}, headers=headers)
    assert (response.status_code, response.json().get("error")) == ((200, None) if is_allowed else (403, "cross_site"))


def test_no_other_site_may_read_answers(alice: WebClient) -> None:
    response = alice.session.options(
        f"{alice.address}/api/AuthService/WhoAmI", headers={"Origin": "http://evil.example"}
    )
    assert response.status_code == 403
    assert not [name for name in response.headers if name.lower().startswith("access-control")]


def test_calls_of_both_protocols_are_counted_together(cluster: Cluster, alice: WebClient) -> None:
    def counts() -> list[float]:
        told = requests.get(f"http://{HOST}:{cluster.settings['http_port']}/metrics", timeout=CALL_S).text
        mine = [line for line in told.splitlines() if "_requests_total{" in line and "/GetStorageUsage" in line]
        return [
            sum(float(line.split()[-1]) for line in mine if f'"{code}"' in line) for code in ("OK", "UNAUTHENTICATED")
        ]

    user, before = cluster.login(ALICE), counts()
    cluster.storage.GetStorageUsage(pb.StorageUsageRequest(session_token=user.token))
    alice.call("StorageService/GetStorageUsage")
    WebClient(cluster).error("StorageService/GetStorageUsage")
    assert [after - earlier for after, earlier in zip(counts(), before, strict=True)] == [2, 1]


def test_a_restored_drive_refuses_changes_from_the_page_too(cluster: Cluster, alice: WebClient) -> None:
    cluster.change("UPDATE cluster SET restored_at = 1, backup_made_at = 1")
    try:
        cluster.wait(
            lambda: alice.post("FileService/CreateFolder", json={}).status_code == 503
        )  # the gateway caches its state
        for name in sorted(ruled(effect="WRITES") & OFFERED):
            status, error = alice.error(name)
            assert (status, error["error"]) == (503, "drive_restored"), name
        assert alice.call("FileService/ListFiles")["success"]
    finally:
        cluster.change("UPDATE cluster SET restored_at = NULL")


def test_an_address_that_calls_too_often_waits_whatever_it_speaks(tmp_path_factory: pytest.TempPathFactory) -> None:
    settings = {**CALM, "web_port": free_port(), "limits_peer_calls_per_second": 1}
    cluster = Cluster(tmp_path_factory.mktemp("often"), nodes=0, **settings)
    try:
        client = WebClient(cluster.start())
        answers = [client.post("PaymentService/GetStorageTiers", json={}) for _ in range(20)]
        refused = next(one for one in answers if not one.ok)
        assert refused.status_code == 429
        assert refused.json()["error"] == "too_many_calls"
        assert int(refused.headers["Retry-After"]) == refused.json()["facts"]["seconds"] > 0
        # The limit allows one more request per second. If gRPC had a separate limit, all of these would succeed.
        with pytest.raises(Exception, match="Too many requests"):
            [cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest()) for _ in range(BURST_S)]
    finally:
        cluster.close()


def test_a_request_cut_off_in_its_body_leaves_nothing_behind(cluster: Cluster, alice: WebClient) -> None:
    head = "POST /api/AuthService/SendOTP HTTP/1.1\r\nHost: x\r\nSec-Fetch-Site: none\r\nContent-Length: 900\r\n\r\n{"
    with socket.create_connection((HOST, int(str(cluster.settings["web_port"])))) as line:
        line.sendall(head.encode())
    assert alice.call("AuthService/WhoAmI")["email"] == ALICE
    assert "Traceback" not in cluster.gateway.err.read_text()
