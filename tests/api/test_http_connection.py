"""Test how the HTTP server finds the boundaries of requests and bodies, however the bytes are split up."""

from __future__ import annotations

import re
import socket
import time
from contextlib import suppress

import pytest
from starlette.requests import ClientDisconnect, Request

from cloudgrpc.servers.http_connection import HEAD_BYTES
from support.program import HOST, PATIENCE_S
from support.servers.campay_sandbox import serving

PUT = b"PUT /a HTTP/1.1\r\nHost: x\r\n"
CHUNKED = PUT + b"Transfer-Encoding: chunked\r\n\r\n"
LAST = b"GET /last HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
REFUSED = {
    "no host": b"GET / HTTP/1.1\r\n\r\n",
    "two hosts": PUT + b"Host: y\r\n\r\n",
    "two lengths": PUT + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
    "length and chunks": PUT + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "gzip": PUT + b"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
    "fragment": b"DELETE /folder/#1 HTTP/1.1\r\nHost: x\r\n\r\n",
    "long head": (PUT + b"X: ").ljust(HEAD_BYTES, b"x"),
    "many headers": PUT + b"a:\r\n" * 2000 + b"\r\n",
    "HTTP/2": b"PRI * HTTP/2.0\r\n\r\n",
    "long trailer": CHUNKED + b"0\r\n" + b"X: ".ljust(HEAD_BYTES, b"x"),
    "bad chunk": CHUNKED + b"1\r\nab\r\n0\r\n\r\n",
    "TLS": b"\x16\x03\x01\x02\x00",
}


async def echo(scope, receive, send):
    request = Request(scope, receive)
    with suppress(ClientDisconnect):
        body = b"" if "unread" in request.headers else await request.body()
        told = b"<%s %s%s>" % (scope["raw_path"], body, request.headers.get("x", "").encode())
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": told})


@pytest.fixture(scope="module")
def port():
    with serving(echo) as port:
        yield port


def exchange(port, sent, step=1 << 30):
    """Send `step` bytes at a time and return everything received until the server closes the connection."""
    with socket.create_connection((HOST, port), PATIENCE_S) as line, line.makefile("rb") as reader:
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for start in range(0, len(sent), step):
            line.sendall(sent[start : start + step])
            time.sleep(0.001)
        return reader.read()


def answers(port, sent, step=1 << 30):
    return re.findall(rb"<(.*?)>", exchange(port, sent, step), re.DOTALL)


@pytest.mark.parametrize("step", [1, 7, 1000])
def test_requests_in_a_row_are_answered_in_order_and_no_body_becomes_a_request(port, step):
    body = b"Content-Length: %d\r\n\r\n%s" % (len(LAST), LAST)
    sent = PUT + body + b"\r\n" + PUT + b"Unread: 1\r\n" + body + LAST
    assert answers(port, sent, step) == [b"/a " + LAST, b"/a ", b"/last "]


@pytest.mark.parametrize("step", [1, 1000])
def test_chunks_are_joined_and_trailers_are_no_headers(port, step):
    head = CHUNKED.replace(b"Host", b"Connection: close\r\nHost")
    assert answers(port, head + b"2;n=1\r\nab\r\n1\r\nc\r\n0\r\nX: late\r\n\r\n", step) == [b"/a abc"]


def test_a_request_right_behind_chunks_is_answered(port):
    assert answers(port, CHUNKED + b"1\r\na\r\n0\r\n\r\n" + LAST) == [b"/a a", b"/last "]


def test_chunks_of_nothing_but_line_ends_arrive_whole(port):
    chunk = b"%x\r\n%s\r\n" % (70_000, b"\n" * 70_000)
    assert answers(port, CHUNKED + chunk * 3 + b"0\r\n\r\n" + LAST) == [b"/a " + b"\n" * 210_000, b"/last "]


def test_a_client_that_asks_first_is_invited_to_send_its_body(port):
    with socket.create_connection((HOST, port), PATIENCE_S) as line, line.makefile("rb") as reader:
        line.sendall(PUT + b"Expect: 100-continue\r\nContent-Length: 1\r\n\r\n")
        assert reader.readline() == b"HTTP/1.1 100 Continue\r\n"
        line.sendall(b"a" + LAST)
        assert b"</a a>" in reader.read()


def test_a_client_that_asked_first_and_was_not_invited_is_told_that_the_connection_ends(port):
    # Otherwise the client would have to send the whole body, or its next request would be mistaken for that body.
    with socket.create_connection((HOST, port), PATIENCE_S) as line:
        line.sendall(PUT + b"Unread: 1\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n")
        assert b"connection: close" in line.recv(1000).lower()


def test_a_request_may_name_its_whole_address(port):
    assert answers(port, LAST.replace(b"/last", b"http://x/last?a")) == [b"/last "]


def test_a_body_arrives_although_its_client_offers_http2(port):
    offer = b"Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 3\r\n\r\nabc"
    assert answers(port, PUT + offer + LAST) == [b"/a abc", b"/last "]


def test_a_refusal_does_not_overtake_the_answer_before_it(port):
    told = exchange(port, b"HEAD / HTTP/1.1\r\nHost: x\r\n\r\n" + REFUSED["no host"])
    assert re.findall(rb"HTTP/1.1 (\d+)", told) == [b"200", b"400"]


def test_http_1_0_gets_no_chunks(port):
    assert exchange(port, b"GET /a HTTP/1.0\n\n").endswith(b"\r\n\r\n</a >")


@pytest.mark.parametrize("case", REFUSED)
def test_an_unclear_or_endless_request_is_refused(port, case):
    assert exchange(port, REFUSED[case]).startswith(b"HTTP/1.1 400")
