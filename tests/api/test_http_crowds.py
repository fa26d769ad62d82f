"""Test which connections are kept when the web port reaches its connection limit."""

from __future__ import annotations

import http.client
import socket
from contextlib import ExitStack, closing, suppress
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc.servers.http_listener import MAX_CONNECTIONS
from cloudgrpc.servers.process import allow_many_files
from support.clients.dav_client import Dav
from support.program import HOST, PATIENCE_S, free_port
from support.settings import CALM
from support.tls_cluster import TlsCluster

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

PEOPLE = 500
SIGN_IN = b"POST /api/AuthService/Login HTTP/1.1\r\nHost: x\r\nSec-Fetch-Site: none\r\nContent-Length: 999\r\n\r\n{"
USELESS = {"silent": b"", "slow head": b"GET / HTTP/1.1\r\nHost: x\r\nX: ", "slow body": SIGN_IN}


@pytest.fixture
def held() -> Iterator[ExitStack]:
    allow_many_files()
    with ExitStack() as stack:
        yield stack


def occupy(held: ExitStack, port: int, count: int, start: bytes, source: str = HOST) -> list[socket.socket]:
    lines = []
    for _ in range(count):
        lines.append(held.enter_context(socket.create_connection((HOST, port), PATIENCE_S, (source, 0))))
        with suppress(ConnectionError):
            lines[-1].sendall(start)
    return lines


def visitor(held: ExitStack, port: int) -> http.client.HTTPConnection:
    line = held.enter_context(closing(http.client.HTTPConnection(HOST, port, timeout=PATIENCE_S)))
    line.connect()
    return line


def status_of(line: http.client.HTTPConnection) -> int:
    line.request("GET", "/")
    response = line.getresponse()
    response.read()
    return response.status


def is_closed(line: socket.socket) -> bool:
    line.setblocking(False)
    try:
        return not line.recv(1)
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def port_of(cluster: Cluster) -> int:
    return int(str(cluster.settings["web_port"]))


@pytest.mark.parametrize("case", USELESS)
def test_500_people_are_served_while_an_abuser_at_their_address_fills_the_port(
    calm: Cluster, held: ExitStack, case: str
) -> None:
    abuser = occupy(held, port_of(calm), MAX_CONNECTIONS + 50, USELESS[case])
    people = [visitor(held, port_of(calm)) for _ in range(PEOPLE)]
    assert [status_of(line) for line in people] == [200] * PEOPLE
    assert sum(map(is_closed, abuser)) >= PEOPLE


def test_the_address_with_most_connections_yields_before_an_older_one(calm: Cluster, held: ExitStack) -> None:
    person = visitor(held, port_of(calm))
    abuser = occupy(held, port_of(calm), MAX_CONNECTIONS + 50, b"", "127.0.0.2")
    calm.wait(lambda: is_closed(abuser[0]), what="the oldest connection closed")
    assert status_of(person) == 200


def test_an_upload_outlasts_idle_connections_that_came_after_it(calm: Cluster, held: ExitStack) -> None:
    dav, piece = Dav(calm.enroll("crowd@example.com")), bytes(4000)

    def pieces() -> Iterator[bytes]:
        for _ in range(25):
            occupy(held, port_of(calm), MAX_CONNECTIONS // 20, b"")
            yield piece

    dav("PUT", "/slow.bin", 201, pieces())
    assert dav.read("/slow.bin") == piece * 25


def test_connections_that_never_finish_their_tls_handshake_yield_too(tmp_path: Path, held: ExitStack) -> None:
    cluster = TlsCluster(tmp_path, nodes=0, **{**CALM, "web_port": free_port(), "web_host": "0.0.0.0"})
    held.callback(cluster.close)
    cluster.start()
    abuser = occupy(held, port_of(cluster), MAX_CONNECTIONS + 50, b"\x16")
    assert requests.get(f"https://{HOST}:{port_of(cluster)}/", verify=str(cluster.ca), timeout=PATIENCE_S).ok
    assert sum(map(is_closed, abuser)) >= 50
