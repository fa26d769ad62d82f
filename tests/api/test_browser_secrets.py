"""Test that cookies and response lengths don't give away sessions, admin keys or links."""

from __future__ import annotations

import asyncio
import time
from http.cookies import SimpleCookie

import pytest
from starlette.requests import Request
from starlette.responses import Response

from cloudgrpc.gateway.api.http.compression import CompressedResponse
from cloudgrpc.gateway.api.http.console.cookie import AdminCookie
from cloudgrpc.gateway.api.http.json_calls import to_response
from cloudgrpc.gateway.api.http.session_cookie import SessionCookie
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick


def request_with(cookies):
    return Request({"type": "http", "headers": [(b"cookie", cookies.encode())]})


def test_json_response_with_links_is_never_compressed():
    assert isinstance(asyncio.run(to_response(pb.ListFilesResponse())), CompressedResponse)
    assert not isinstance(asyncio.run(to_response(pb.ListLinksResponse(links=[pb.LinkInfo()]))), CompressedResponse)


def test_signing_out_offline_blocks_session_cookie_except_for_ending_it():
    cookie = SessionCookie(secure=True, port=443)
    assert cookie.get_token(request_with("__Host-cloudgrpc=token")) == "token"
    signed_out = request_with("__Host-cloudgrpc=token; __Host-cloudgrpc-signed-out=1")
    assert (cookie.get_token(signed_out), cookie.get_token_to_end(signed_out)) == ("", "token")


def test_admin_cookie_needs_https_and_its_own_server_and_expires_after_12_hours(monkeypatch):
    cookie, response = AdminCookie("ours", secure=True, port=443), Response()
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000)
    cookie.set(response, "admin key")
    (sent,) = SimpleCookie(response.headers["Set-Cookie"]).values()
    assert (sent["secure"], sent["httponly"], sent["samesite"]) == (True, True, "strict")
    request = request_with(f"{sent.key}={sent.coded_value}")
    assert cookie.get_session(request).key == "admin key"
    assert AdminCookie("another", secure=True, port=443).get_session(request) is None
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000 + 12 * 3600 + 1)
    assert cookie.get_session(request) is None
