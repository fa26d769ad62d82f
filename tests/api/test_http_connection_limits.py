"""Test which connections are kept when the web port reaches its connection limit."""

from __future__ import annotations

import http.client
import socket
from contextlib import ExitStack, closing, suppress
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc.common.servers.process import MAX_CONNECTIONS, raise_open_file_limit
from support.clients.dav_client import DavClient
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import HOST, PATIENCE_S, free_port

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

USER_COUNT = 500
SIGN_IN = b"POST /api/AuthService/Login HTTP/1.1\r\nHost: x\r\nSec-Fetch-Site: none\r\nContent-Length: 999\r\n\r\n{"
STALLED_REQUESTS = {"silent": b"", "slow head": b"GET / HTTP/1.1\r\nHost: x\r\nX: ", "slow body": SIGN_IN}


@pytest.fixture
def exit_stack() -> Iterator[ExitStack]:
    raise_open_file_limit()
    with ExitStack() as stack:
        yield stack


def open_connections(
    exit_stack: ExitStack, port: int, count: int, start: bytes, source: str = HOST
) -> list[socket.socket]:
    sockets = []
    for _ in range(count):
        sockets.append(exit_stack.enter_context(socket.create_connection((HOST, port), PATIENCE_S, (source, 0))))
        with suppress(ConnectionError):
            sockets[-1].sendall(start)
    return sockets


def connect_visitor(exit_stack: ExitStack, port: int) -> http.client.HTTPConnection:
    connection = exit_stack.enter_context(closing(http.client.HTTPConnection(HOST, port, timeout=PATIENCE_S)))
    connection.connect()
    return connection


def get_status(connection: http.client.HTTPConnection) -> int:
    connection.request("GET", "/")
    response = connection.getresponse()
    response.read()
    return response.status


def is_closed(connection: socket.socket) -> bool:
    connection.setblocking(False)
    try:
        return not connection.recv(1)
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def web_port(cluster: LocalCluster) -> int:
    return int(str(cluster.settings["web_port"]))


@pytest.mark.parametrize("case", STALLED_REQUESTS)
def test_500_users_are_served_while_abuser_at_same_ip_fills_connection_limit(
    idle_cluster: LocalCluster, exit_stack: ExitStack, case: str
) -> None:
    abuser = open_connections(exit_stack, web_port(idle_cluster), MAX_CONNECTIONS + 50, STALLED_REQUESTS[case])
    users = [connect_visitor(exit_stack, web_port(idle_cluster)) for _ in range(USER_COUNT)]
    assert [get_status(connection) for connection in users] == [200] * USER_COUNT
    assert sum(map(is_closed, abuser)) >= USER_COUNT


def test_connections_from_busiest_ip_are_evicted_before_older_ones(
    idle_cluster: LocalCluster, exit_stack: ExitStack
) -> None:
    user = connect_visitor(exit_stack, web_port(idle_cluster))
    abuser = open_connections(exit_stack, web_port(idle_cluster), MAX_CONNECTIONS + 50, b"", "127.0.0.2")
    idle_cluster.wait(lambda: is_closed(abuser[0]), what="the oldest connection closed")
    assert get_status(user) == 200


def test_active_upload_is_not_evicted_by_newer_idle_connections(
    idle_cluster: LocalCluster, exit_stack: ExitStack
) -> None:
    dav, piece = DavClient(idle_cluster.enroll("crowd@example.com")), bytes(4000)

    def pieces() -> Iterator[bytes]:
        for _ in range(25):
            open_connections(exit_stack, web_port(idle_cluster), MAX_CONNECTIONS // 20, b"")
            yield piece

    dav("PUT", "/slow.bin", 201, pieces())
    assert dav.read("/slow.bin") == piece * 25


def test_connections_stalled_in_tls_handshake_are_evicted(tmp_path: Path, exit_stack: ExitStack) -> None:
    cluster = TlsCluster(tmp_path, nodes=0, **{**IDLE, "web_port": free_port(), "web_host": "0.0.0.0"})
    exit_stack.callback(cluster.close)
    cluster.start()
    abuser = open_connections(exit_stack, web_port(cluster), MAX_CONNECTIONS + 50, b"\x16")
    assert requests.get(f"https://{HOST}:{web_port(cluster)}/", verify=str(cluster.ca), timeout=PATIENCE_S).ok
    assert sum(map(is_closed, abuser)) >= 50
