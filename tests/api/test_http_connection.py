"""Test how the HTTP server finds the boundaries of requests and bodies, however the bytes are split up."""

from __future__ import annotations

import re
import socket
import time
from contextlib import suppress

import pytest
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response

from cloudgrpc.common.servers.http_connection import MAX_HEAD_BYTES
from support.processes.program import HOST, PATIENCE_S
from support.servers.campay_sandbox import serving

PUT = b"PUT /a HTTP/1.1\r\nHost: x\r\n"
CHUNKED = PUT + b"Transfer-Encoding: chunked\r\n\r\n"
LAST_REQUEST = b"GET /last HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
INVALID_REQUESTS = {
    "no host": b"GET / HTTP/1.1\r\n\r\n",
    "two hosts": PUT + b"Host: y\r\n\r\n",
    "two lengths": PUT + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
    "length and chunks": PUT + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "gzip": PUT + b"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
    "fragment": b"DELETE /folder/#1 HTTP/1.1\r\nHost: x\r\n\r\n",
    "long head": (PUT + b"X: ").ljust(MAX_HEAD_BYTES, b"x"),
    "long head of short headers": (PUT + (b"X: " + b"x" * 1000 + b"\r\n") * 100)[:MAX_HEAD_BYTES],
    "many headers": PUT + b"a:\r\n" * 2000 + b"\r\n",
    "HTTP/2": b"PRI * HTTP/2.0\r\n\r\n",
    "long trailer": CHUNKED + b"0\r\n" + b"X: ".ljust(MAX_HEAD_BYTES, b"x"),
    "bad chunk": CHUNKED + b"1\r\nab\r\n0\r\n\r\n",
    "TLS": b"\x16\x03\x01\x02\x00",
}


async def echo(scope, receive, send):
    request = Request(scope, receive)
    with suppress(ClientDisconnect):
        body = b"" if "unread" in request.headers else await request.body()
        response = b"<%s %s%s>" % (scope["raw_path"], body, request.headers.get("x", "").encode())
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": response})


@pytest.fixture(scope="module")
def port():
    with serving(echo) as port:
        yield port


def exchange(port, sent, step=1 << 30):
    """Send `step` bytes at a time and return everything received until the server closes the connection."""
    with socket.create_connection((HOST, port), PATIENCE_S) as sock, sock.makefile("rb") as reader:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for start in range(0, len(sent), step):
            sock.sendall(sent[start : start + step])
            time.sleep(0.001)
        return reader.read()


def echoed_bodies(port, sent, step=1 << 30):
    return re.findall(rb"<(.*?)>", exchange(port, sent, step), re.DOTALL)


@pytest.mark.parametrize("step", [1, 7, 1000])
def test_pipelined_requests_are_answered_in_order_and_body_is_not_a_request(port, step):
    body = b"Content-Length: %d\r\n\r\n%s" % (len(LAST_REQUEST), LAST_REQUEST)
    sent = PUT + body + b"\r\n" + PUT + b"Unread: 1\r\n" + body + LAST_REQUEST
    assert echoed_bodies(port, sent, step) == [b"/a " + LAST_REQUEST, b"/a ", b"/last "]


@pytest.mark.parametrize("step", [1, 1000])
def test_chunked_body_is_reassembled_and_trailers_are_not_headers(port, step):
    head = CHUNKED.replace(b"Host", b"Connection: close\r\nHost")
    assert echoed_bodies(port, head + b"2;n=1\r\nab\r\n1\r\nc\r\n0\r\nX: late\r\n\r\n", step) == [b"/a abc"]


def test_request_pipelined_after_chunked_body_is_answered(port):
    assert echoed_bodies(port, CHUNKED + b"1\r\na\r\n0\r\n\r\n" + LAST_REQUEST) == [b"/a a", b"/last "]


def test_chunks_containing_only_newlines_arrive_intact(port):
    chunk = b"%x\r\n%s\r\n" % (70_000, b"\n" * 70_000)
    assert echoed_bodies(port, CHUNKED + chunk * 3 + b"0\r\n\r\n" + LAST_REQUEST) == [
        b"/a " + b"\n" * 210_000,
        b"/last ",
    ]


def test_expect_100_continue_gets_continue_response(port):
    with socket.create_connection((HOST, port), PATIENCE_S) as sock, sock.makefile("rb") as reader:
        sock.sendall(PUT + b"Expect: 100-continue\r\nContent-Length: 1\r\n\r\n")
        assert reader.readline() == b"HTTP/1.1 100 Continue\r\n"
        sock.sendall(b"a" + LAST_REQUEST)
        assert b"</a a>" in reader.read()


def test_bad_chunk_is_rejected_while_app_is_reading_body(port):
    with socket.create_connection((HOST, port), PATIENCE_S) as sock, sock.makefile("rb") as reader:
        sock.sendall(CHUNKED.replace(b"Host", b"Expect: 100-continue\r\nHost"))
        assert reader.readline() == b"HTTP/1.1 100 Continue\r\n"
        sock.sendall(b"no size\r\n")
        assert b"HTTP/1.1 400" in reader.read()


def test_response_without_100_continue_has_connection_close(port):
    # Otherwise the client would have to send the whole body, or its next request would be mistaken for that body.
    with socket.create_connection((HOST, port), PATIENCE_S) as sock:
        sock.sendall(PUT + b"Unread: 1\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n")
        assert b"connection: close" in sock.recv(1000).lower()


def test_absolute_url_in_request_line_is_accepted(port):
    assert echoed_bodies(port, LAST_REQUEST.replace(b"/last", b"http://x/last?a")) == [b"/last "]


def test_body_is_received_despite_h2c_upgrade_header(port):
    offer = b"Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 3\r\n\r\nabc"
    assert echoed_bodies(port, PUT + offer + LAST_REQUEST) == [b"/a abc", b"/last "]


def test_error_response_does_not_overtake_earlier_response(port):
    response = exchange(port, b"HEAD / HTTP/1.1\r\nHost: x\r\n\r\n" + INVALID_REQUESTS["no host"])
    assert re.findall(rb"HTTP/1.1 (\d+)", response) == [b"200", b"400"]


def test_error_response_does_not_quote_malformed_request(port):
    # The line may contain a cookie that a page's scripts must not read.
    response = exchange(port, PUT + b"Cookie: session=secret\0\r\n\r\n")
    assert b" 400 " in response
    assert b"secret" not in response


@pytest.mark.parametrize("length", ["3", "5"])
def test_response_of_wrong_length_ends_connection(length):
    # Otherwise a client or proxy would take part of one response for another.
    with serving(Response("body", headers={"Content-Length": length})) as port:
        assert exchange(port, PUT + b"\r\n" + LAST_REQUEST).count(b"HTTP/1.1") <= 1


def test_http_1_0_response_is_not_chunked(port):
    assert exchange(port, b"GET /a HTTP/1.0\n\n").endswith(b"\r\n\r\n</a >")


@pytest.mark.parametrize("case", INVALID_REQUESTS)
def test_ambiguous_or_oversized_request_is_rejected(port, case):
    assert exchange(port, INVALID_REQUESTS[case]).startswith(b"HTTP/1.1 400")
