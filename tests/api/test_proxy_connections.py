"""Test that the gateway doesn't close a connection under a proxy, which would report a 502."""

import socket
import time
from contextlib import suppress

import pytest
from starlette.responses import PlainTextResponse

from cloudgrpc.common.servers import http_connection
from cloudgrpc.core.nodes.peers import TrustedProxies
from support.clients.android import USER_AGENT
from support.processes.program import HOST, PATIENCE_S
from support.servers.campay_sandbox import serving

pytestmark = [pytest.mark.quick, pytest.mark.linux]

PROXY_ADDRESS = "127.0.0.2"
PROXIES = TrustedProxies.from_settings([PROXY_ADDRESS], behind_proxy=False)


def connect(port, source):
    return socket.create_connection((HOST, port), PATIENCE_S, (source, 0))


def test_idle_connection_of_proxy_outlives_that_of_other_client(monkeypatch):
    monkeypatch.setattr(http_connection, "HEADERS_S", 0.2)
    with serving(PlainTextResponse(""), proxies=PROXIES) as port, connect(port, PROXY_ADDRESS) as proxy:
        for _ in range(2):
            with connect(port, HOST) as other:
                assert other.recv(1) == b""
            proxy.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
            assert proxy.recv(4096).startswith(b"HTTP/1.1 200")
        # Once a request has started, a proxy gets no more time than anyone else.
        proxy.sendall(b"GET /")
        assert proxy.recv(1) == b""


@pytest.mark.parametrize(("source", "header"), [(PROXY_ADDRESS, ""), (HOST, "X-Forwarded-For: 203.0.113.9\r\n")])
def test_rejected_photo_is_not_reset_before_proxy_can_read_response(source, header):
    head = f"PUT /remote.php/webdav/a.jpg HTTP/1.1\r\nHost: a\r\nUser-Agent: {USER_AGENT}\r\n{header}"
    with serving(PlainTextResponse("", 507), proxies=PROXIES) as port, connect(port, source) as proxy:
        started_s = time.monotonic()
        proxy.sendall(f"{head}Content-Length: {1 << 30}\r\n\r\n".encode())
        assert proxy.recv(4096).startswith(b"HTTP/1.1 503")
        sent_bytes = 0
        with suppress(ConnectionError):
            while True:
                sent_bytes += proxy.send(bytes(1 << 16))
    assert time.monotonic() - started_s > 1
    # Only the kernel's buffers were filled.
    assert sent_bytes < 32 << 20
