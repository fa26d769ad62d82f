"""Test clients and nodes configured with several gateways, and a gateway that starts before its database."""

from __future__ import annotations

import os
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc import Drive, cli, config
from cloudgrpc.client.session import Gateway
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.common.network import rpc
from cloudgrpc.errors import Exit, GatewayUnreachable, PlaintextCall, TlsExpected
from cloudgrpc.gateway.process.proxy_readiness import DRAIN_TIMEOUT_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients import direct_client
from support.clients.admin_cli import admin, admin_key
from support.clients.grpc_user import CALL_S, rejected
from support.clients.json_client import WebClient
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import HOST, PATIENCE_S, free_port
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.servers.postgres import Database, Postgres

    Pair = tuple[LocalCluster, LocalCluster]

pytestmark = pytest.mark.slow

PUBLIC_URL = "https://drive.invalid"


@pytest.fixture(scope="module")
def pair(postgres: Postgres, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    database = postgres.fresh_database()
    settings = {**IDLE, "cluster_heartbeat_s": 0.5, "limits_codes_per_hour": 1, "web_public_url": PUBLIC_URL}
    first, second = (
        LocalCluster(tmp_path_factory.mktemp(name), 0, 100, database, web_port=free_port(), **settings)
        for name in ("first", "second")
    )
    with closing(first), closing(second):
        first.start()
        shutil.copytree(first.data / "secrets", second.data / "secrets")
        first.start_node("node1", more_words=["--gateway", address_list((first, second))])
        second.start()
        yield first, second
    postgres.drop(database)


def address_list(pair: Pair) -> str:
    return ",".join(cluster.address for cluster in pair)


def test_gateways_share_sessions_events_rate_limits_and_links(pair: Pair) -> None:
    first, second = pair
    events = second.admin.StreamSystemEvents(pb.StreamEventsRequest(admin_key=admin_key(first)), timeout=CALL_S)
    events.initial_metadata()
    here, there = WebClient(first), WebClient(second)
    here.session.headers["Origin"] = there.session.headers["Origin"] = PUBLIC_URL
    there.cluster = first  # the first gateway sends and verifies the code
    there.sign_in("page@example.org")
    here.session.headers["Cookie"] = "; ".join(map("=".join, there.session.cookies.items()))
    assert here.call("AuthService/WhoAmI")["email"] == "page@example.org"
    anna = first.enroll("anna@example.org")
    assert any(anna.email in str(event) for event in events)
    events.cancel()
    with rejected("RESOURCE_EXHAUSTED"):
        second.send_code(anna.email)
    path = anna.link(anna.upload("letter", b"words").file_id).url.split("/", 3)[3]
    assert requests.get(f"{there.address}/{path}?download=1", timeout=CALL_S).content == b"words"


def test_upload_resumes_on_next_gateway_without_starting_over(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")  # so that the test can stall the data on the gateway connection
    first, second = pair
    token, data = first.enroll("ben@example.org").token, os.urandom(24 << 20)
    with ThreadPoolExecutor() as threads, TcpProxy(second.port) as other:
        with TcpProxy(first.port) as connection:
            drive = Drive(f"{connection.address},{other.address}", key=token)
            connection.up.hold_after(22 << 20)
            upload = threads.submit(drive.write_bytes, "/film", data)
            connection.up.wait_held()
            first.wait(lambda: first.rows("SELECT 1 FROM receipt"))
            connection.cut()
        with drive:
            assert upload.result().version == 1
            assert 0 < other.up.count < len(data)
            assert drive.read_bytes("/film") == data


def test_gateway_accepts_acknowledgement_for_ticket_issued_by_another(pair: Pair) -> None:
    first, second = pair
    user = first.enroll("tina@example.org")
    for cluster in pair:
        direct_client.wait_for_direct_nodes(replace(user, cluster=cluster))
    upload_id = user.begin("film", len(direct_client.DATA))
    (chunk,) = direct_client.call(user, "GetUploadTickets", upload_id=upload_id, first=2, count=1).chunks
    sent = [direct_client.send_to_one_node(chunk, bytes(21))]
    reply = direct_client.call(replace(user, cluster=second), "RecordReceipts", upload_id=upload_id, chunks=sent)
    assert not reply.failed_chunk_ids


def test_lost_response_is_retried_for_reads_but_not_for_writes(pair: Pair) -> None:
    first, second = pair
    cara = first.enroll("cara@example.org")
    request = pb.CreateLinkRequest(session_token=cara.token, file_id=cara.mkdir("photos"))
    with ThreadPoolExecutor() as threads:
        with TcpProxy(first.port) as connection:
            gateway = Gateway(f"{connection.address},{second.address}")
            gateway.call(gateway.auth.WhoAmI, pb.WhoAmIRequest(session_token=cara.token))
            connection.down.hold_after(0)
            listing = gateway.begin(gateway.files.ListFiles, pb.ListFilesRequest(session_token=cara.token))
            call = threads.submit(gateway.call, gateway.sharing.CreateLink, request, CALL_S)
            first.wait(cara.links)
            connection.cut()
        with gateway:
            assert isinstance(call.exception(), GatewayUnreachable)
            assert len(listing().folders) == 1
    assert len(cara.links()) == 1


def test_shell_admin_and_node_skip_frozen_gateway(pair: Pair, tmp_path: Path) -> None:
    first, _ = pair
    key = tmp_path / "key"
    key.touch(0o600)
    key.write_text(first.enroll("dora@example.org").add_key().key)
    first.pause("gateway")
    try:
        result = first.run("shell", "--gateway", address_list(pair), "--key-file", str(key), "mkdir", "new")
        assert result.returncode == Exit.OK, result.stderr
        assert "dora@" in admin(first, "--gateway", address_list(pair), "--users")
        wait_for_heartbeat(first)
    finally:
        first.resume("gateway")


def wait_for_heartbeat(cluster: LocalCluster) -> None:
    before = cluster.rows("SELECT last_heartbeat_at FROM node")
    cluster.wait(lambda: cluster.rows("SELECT last_heartbeat_at FROM node") != before, what="a heartbeat")


def test_rolling_restart_causes_no_failed_requests(pair: Pair) -> None:
    token, stop = pair[0].enroll("emil@example.org").token, threading.Event()
    rounds = threading.Semaphore(0)

    def work(drive: Drive, path: str) -> None:
        version = 0
        while not stop.is_set():
            data, version = os.urandom(1000), version + 1
            assert drive.write_bytes(path, data).version == version
            assert drive.read_bytes(path) == data
            rounds.release()

    with Drive(address_list(pair), key=token) as drive, ThreadPoolExecutor() as threads:
        for number, cluster in enumerate(pair):
            stop.clear()
            futures = [threads.submit(work, drive, f"/{name}{number}") for name in "abc"]
            try:
                assert rounds.acquire(timeout=PATIENCE_S)
                assert cluster.gateway.stop(seconds=DRAIN_TIMEOUT_S / 2) == Exit.OK
                wait_for_heartbeat(cluster)
            finally:
                stop.set()
            cluster.start_gateway()
            for future in futures:
                future.result()
            drive.mkdir(f"/folder{number}")


def test_gateway_list_works_with_tls_and_never_falls_back_to_plaintext(tmp_path: Path) -> None:
    dead = f"{HOST}:{free_port()}"
    with closing(TlsCluster(tmp_path, nodes=0, **IDLE)) as cluster:
        cluster.start()
        cluster.start_node("node1").stop()
        with TcpProxy(cluster.cluster_port) as connection:
            cluster.start_node("node1", more_words=["--gateway", f"{dead},{connection.address}"])
            assert connection.up.count
        with Gateway(f"{dead},{cluster.address}") as gateway, pytest.raises(TlsExpected):
            gateway.is_serving(CALL_S)
        with_ca = config.Config(tls=config.Tls(ca_file=str(cluster.ca)))
        for settings, listed in ((with_ca, cluster.address), (config.Config(), f"{dead},{cluster.address}")):
            with connect(settings, listed) as gateway:
                assert gateway.is_serving(CALL_S) is not None
    with pytest.raises(PlaintextCall):
        rpc.check_call(f"{dead},far.invalid:1", allow_plaintext=False)


@pytest.mark.parametrize("listed", ["localhost:1,", ",localhost:1", "localhost,localhost:1", "localhost:0,localhost:1"])
@pytest.mark.parametrize("role", [["admin", "--status"], ["node", "node1", "0", "1"]])
def test_invalid_gateway_list_is_rejected(
    role: list[str], listed: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert cli.run([*role, "--data-dir", str(tmp_path), "--gateway", listed]) == Exit.USAGE
    assert "HOST:PORT" in capsys.readouterr().err


def test_gateway_waits_for_database_but_exits_on_wrong_settings(
    make_cluster: Callable[..., LocalCluster], postgres: Postgres, postgres_database: Database
) -> None:
    cluster = make_cluster(nodes=0, start=False, database=postgres_database, **IDLE)
    assert cluster.start_gateway(ready=False, database_name="misspelled").wait() == Exit.UNAVAILABLE
    waiting = f"waiting for PostgreSQL {postgres_database.name} on {HOST}"
    gateway = cluster.start_gateway(ready=False, database_port=free_port())
    cluster.wait(lambda: waiting in gateway.err.read_text())
    assert gateway.stop() == Exit.OK
    postgres._sql(f"ALTER DATABASE {postgres_database.name} ALLOW_CONNECTIONS false")
    gateway = cluster.start_gateway(ready=False)
    cluster.wait(lambda: f"{waiting}:{postgres.port}" in gateway.err.read_text())
    postgres._sql(f"ALTER DATABASE {postgres_database.name} ALLOW_CONNECTIONS true")
    cluster.wait_ready(gateway, cluster.port)
