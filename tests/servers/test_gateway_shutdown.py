"""Test stopping one of several gateways that share only a database, as they do on separate machines."""

from __future__ import annotations

import http.client
import operator
import os
import shutil
import signal
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing, contextmanager, suppress
from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING

import grpc
import pytest
import requests

from cloudgrpc.client.session import Gateway
from cloudgrpc.common.network import rpc
from cloudgrpc.errors import DatabaseUnavailable, Overloaded, SchemaNewer
from cloudgrpc.gateway.meta.postgres_slots import MAX_CONNECTIONS
from cloudgrpc.gateway.process.proxy_readiness import DRAIN_TIMEOUT_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, upload_messages
from support.clusters.cluster import LocalCluster
from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until
from support.servers.postgres import Database, Postgres
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

    Pair = tuple[LocalCluster, LocalCluster]

pytestmark = pytest.mark.slow

CLIENTS = 24

# Longer than a gateway takes to cut off its requests if it doesn't drain.
STALL_S = 7


class SmallPostgres(Postgres):
    """Like the smallest managed plans: 22 connections, plus three reserved for the superuser."""

    settings = (*Postgres.settings, "max_connections=25")


@contextmanager
def run_pair(folder: Path, database: Database) -> Iterator[Pair]:
    first, second = (
        LocalCluster(folder / name, 0, 100, database, production=True, http_port=free_port())
        for name in ("first", "second")
    )
    with closing(first), closing(second):
        first.start()
        shutil.copytree(first.data / "secrets", second.data / "secrets")
        first.start_node("node1", more_words=["--gateway", f"{first.address},{second.address}"])
        second.start()
        second.wait(lambda: get_readiness(second) == 200)
        yield first, second


@pytest.fixture
def pair(postgres_database: Database, tmp_path: Path) -> Iterator[Pair]:
    with run_pair(tmp_path, postgres_database) as (first, second):
        first.wait(lambda: len(first.rows("SELECT 1 FROM lease WHERE name LIKE 'serving%'")) == 2)
        yield first, second


@pytest.fixture
def small_pair(postgres: Postgres, tmp_path: Path) -> Iterator[Pair]:
    server = SmallPostgres(postgres.reaper)
    try:
        with run_pair(tmp_path, server.give_to_ordinary_user(server.fresh_database())) as gateways:
            yield gateways
    finally:
        server.stop()


def get_readiness(cluster: LocalCluster) -> int | None:
    with suppress(requests.ConnectionError):
        return requests.get(f"http://{HOST}:{cluster.settings['http_port']}/readyz", timeout=CALL_S).status_code
    return None


@pytest.mark.parametrize("protocol", ["http", "grpc"])
def test_stopping_gateway_fails_readiness_and_finishes_upload(pair: Pair, protocol: str) -> None:
    first, second = pair
    user, data = new_user(first), os.urandom(1 << 20)
    dav = DavClient(user)
    port = dav.port if protocol == "http" else first.port
    with ThreadPoolExecutor() as threads, ExitStack() as cleanup, TcpProxy(port) as connection:
        connection.up.hold_after(len(data) // 2)
        if protocol == "http":
            dav.address = f"http://{connection.address}/dav"
            upload = threads.submit(dav, "PUT", "/film", 201, data)
        else:
            files = cleanup.enter_context(Gateway(connection.address)).files
            upload = threads.submit(files.UploadFile, upload_messages(user.token, "film", data), timeout=CALL_S)
        connection.up.wait_held()
        os.kill(first.gateway.pid, signal.SIGTERM)
        first.wait(lambda: get_readiness(first) == 503)
        assert not wait([upload], STALL_S).done, upload.exception()
        assert get_readiness(first) == 503
        connection.up.release()
        upload.result()
    assert first.gateway.wait() == 0
    assert DavClient(replace(user, cluster=second)).read("/film") == data


@contextmanager
def stop_during_upload(cluster: LocalCluster, dav: DavClient) -> Iterator[None]:
    """Run the block while a stopping gateway is rejecting new requests and waiting for one upload."""
    held = copy(dav)
    with ThreadPoolExecutor() as threads, TcpProxy(dav.port) as connection:
        held.address = f"http://{connection.address}/dav"
        connection.up.hold_after(1 << 19)
        upload = threads.submit(held, "PUT", "/film", 201, bytes(1 << 20))
        connection.up.wait_held()
        os.kill(cluster.gateway.pid, signal.SIGTERM)
        try:
            cluster.wait(lambda: is_rejecting(dav.user), DRAIN_TIMEOUT_S / 2, "new calls being rejected")
            yield
        finally:
            connection.up.release()
        upload.result()


def is_rejecting(user: GrpcUser) -> bool:
    try:
        user.cluster.files.ListFiles(pb.ListFilesRequest(session_token=user.token), timeout=CALL_S)
    except grpc.RpcError as error:
        return isinstance(rpc.error_of(error, ""), Overloaded)
    return False


def test_stopping_gateway_rejects_new_requests_on_open_connection(pair: Pair) -> None:
    first, _ = pair
    dav = DavClient(new_user(first))
    with closing(http.client.HTTPConnection(HOST, dav.port, timeout=CALL_S)) as connection:

        def list_files() -> http.client.HTTPResponse:
            connection.request("PROPFIND", "/dav/", headers={"Authorization": f"Bearer {dav.key}", "Depth": "1"})
            response = connection.getresponse()
            response.read()
            return response

        assert not list_files().will_close
        with stop_during_upload(first, dav):
            response = list_files()
    assert response.status == 503
    assert response.headers["Retry-After"]
    # A new connection lets a TCP load balancer choose another gateway.
    assert response.will_close
    assert first.gateway.wait() == 0


def test_stopping_gateway_does_not_wait_for_requests_that_it_will_reject(pair: Pair) -> None:
    first, _ = pair
    dav = DavClient(new_user(first))
    finished = threading.Event()
    with ExitStack() as cleanup:
        cleanup.callback(finished.set)
        with stop_during_upload(first, dav):
            # The gateway can't reject this call until its request arrives.
            late_call = first.channel.stream_stream("/cloudstorage.FileService/DownloadFile")(iter(finished.wait, True))
            cleanup.callback(late_call.cancel)
            assert is_rejecting(dav.user)
        assert first.gateway.wait(DRAIN_TIMEOUT_S / 2) == 0


def test_file_survives_rclone_deleting_it_after_stopping_gateway_rejects_upload(pair: Pair) -> None:
    first, second = pair
    dav = DavClient(new_user(first))
    dav.agent = "rclone/v1.73.3"
    dav("PUT", "/notes", 201, b"old")
    other = copy(dav)
    other.address = f"http://{HOST}:{second.settings['web_port']}/dav"
    with stop_during_upload(first, dav):
        dav("PUT", "/notes", 503, b"new")
        other("DELETE", "/notes", 409)
    assert other.read("/notes") == b"old"


def test_client_sends_change_to_next_gateway_when_stopping_gateway_rejects_it(pair: Pair) -> None:
    first, second = pair
    user = new_user(first)
    request = pb.CreateFolderRequest(session_token=user.token, folder_name="before")
    with Gateway(f"{first.address},{second.address}") as gateway, ThreadPoolExecutor() as threads:
        stopped = threading.Event()
        created: list[object] = []

        def create_folders() -> None:
            while not stopped.is_set():
                request.folder_name = os.urandom(8).hex()
                created.append(gateway.call(gateway.files.CreateFolder, request))

        gateway.call(gateway.files.CreateFolder, request)
        job = threads.submit(create_folders)
        try:
            with stop_during_upload(first, DavClient(user)):
                # One call may have started before the rejections did.
                expected = len(created) + 2
                first.wait(lambda: job.done() or len(created) >= expected, what="more folders")
        finally:
            stopped.set()
        job.result()


def test_last_gateway_stops_without_waiting_for_upload(pair: Pair) -> None:
    first, second = pair
    dav = DavClient(new_user(first))
    with ThreadPoolExecutor() as threads, TcpProxy(dav.port) as connection:
        dav.address = f"http://{connection.address}/dav"
        connection.up.hold_after(1000)
        threads.submit(dav, "PUT", "/film", 201, bytes(10_000))
        connection.up.wait_held()
        assert second.stop_gateway() == 0
        assert first.gateway.stop(DRAIN_TIMEOUT_S / 4) == 0


def test_gateway_stopped_during_database_restart_finishes_upload(postgres_database: Database, tmp_path: Path) -> None:
    with (
        TcpProxy(postgres_database.port) as database,
        run_pair(tmp_path, replace(postgres_database, port=database.port)) as (first, _),
    ):
        leases = "SELECT until_at FROM lease WHERE name LIKE 'serving%'"
        first.wait(lambda: len(first.rows(leases)) == 2)
        before = set(first.rows(leases))
        first.wait(lambda: before.isdisjoint(first.rows(leases)), what="each gateway seeing the other")
        dav = DavClient(new_user(first))
        with ThreadPoolExecutor() as threads, TcpProxy(dav.port) as connection:
            dav.address = f"http://{connection.address}/dav"
            connection.up.hold_after(1 << 19)
            upload = threads.submit(dav, "PUT", "/film", 201, bytes(1 << 20))
            connection.up.wait_held()
            # Let the upload finish its first queries, so that it's only waiting for the client.
            assert not wait([upload], STALL_S).done, upload.exception()
            database.drop()
            os.kill(first.gateway.pid, signal.SIGTERM)
            assert not wait([upload], STALL_S).done, upload.exception()
            database.is_down = False
            connection.up.release()
            upload.result()
        assert first.gateway.wait() == 0


@pytest.mark.parametrize("is_pool_stuck", [False, True])
def test_gateway_stops_while_database_hangs(postgres_database: Database, tmp_path: Path, is_pool_stuck: bool) -> None:
    with (
        TcpProxy(postgres_database.port) as database,
        closing(LocalCluster(tmp_path, 0, database=replace(postgres_database, port=database.port))) as cluster,
    ):
        cluster.start()
        database.up.hold_after(0)
        database.up.wait_held()
        # Block every open connection: keep calling until the pool opens a new one, or must have reached its limit.
        # Use a different token each time, because calls with the same token share one query.
        connections = database.connections
        for number in range(MAX_CONNECTIONS if is_pool_stuck else 0):
            with suppress(grpc.RpcError):
                cluster.files.ListFiles(pb.ListFilesRequest(session_token=f"unknown {number}"), timeout=1)
            if database.connections > connections:
                break
        assert cluster.gateway.stop(DRAIN_TIMEOUT_S) == DatabaseUnavailable.exit_code
        assert "it isn't responding" in cluster.gateway.tail()


def test_rolling_restart_on_22_connections_fails_no_transfer(small_pair: Pair) -> None:
    users = [new_user(small_pair[0]) for _ in range(4)]
    clients = [[DavClient(replace(user, cluster=cluster)) for cluster in small_pair] for user in users]
    in_service = [0, 1]
    finished = threading.Event()
    counts = [0] * CLIENTS

    def transfer(number: int) -> None:
        def pick_gateway() -> DavClient:
            return clients[number % len(users)][in_service[number * 2 // CLIENTS]]

        while not finished.is_set():
            path, data = f"/{number}-{counts[number]}", os.urandom(50_000)
            pick_gateway()("PUT", path, 201, data)
            assert pick_gateway().read(path) == data
            counts[number] += 1

    def send_slowly(stopping: threading.Event) -> Iterator[bytes]:
        yield b"before the signal"
        stopping.wait(CALL_S)
        finished.wait(STALL_S)
        yield b"while draining"

    def wait_for_every_client() -> None:
        before = counts.copy()
        wait_until(
            lambda: all(map(operator.gt, counts, before, strict=False)) or any(job.done() for job in jobs),
            "transfers",
            60,
        )

    with ThreadPoolExecutor(CLIENTS + 1) as threads:
        jobs = [threads.submit(transfer, number) for number in range(CLIENTS)]
        try:
            for index, cluster in enumerate(small_pair):
                stopping = threading.Event()
                slow_upload = threads.submit(clients[0][index], "PUT", f"/slow{index}", 201, send_slowly(stopping))
                wait_for_every_client()
                os.kill(cluster.gateway.pid, signal.SIGTERM)
                stopping.set()
                # Act as a load balancer that follows /readyz and never retries a request.
                cluster.wait(lambda cluster=cluster: get_readiness(cluster) != 200)
                in_service[index] = 1 - index
                slow_upload.result()
                assert cluster.gateway.wait() == 0
                wait_for_every_client()
                cluster.start_gateway()
                cluster.wait(lambda cluster=cluster: get_readiness(cluster) == 200)
                in_service[index] = index
            wait_for_every_client()
        finally:
            finished.set()
        for job in jobs:
            job.result()


def test_running_gateway_exits_when_schema_becomes_newer(pair: Pair) -> None:
    first, _ = pair
    first.change("UPDATE schema_step SET name = '9999_future' WHERE name = (SELECT max(name) FROM schema_step)")
    for cluster in pair:
        assert cluster.gateway.wait() == SchemaNewer.exit_code
        assert "9999_future" in cluster.gateway.tail()
