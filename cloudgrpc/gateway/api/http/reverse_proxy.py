"""Serve plain HTTP to trusted proxies only, and tell `doctor` how a request arrived through the proxy."""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING

import msgspec
from starlette.responses import Response
from starlette.routing import Route

from cloudgrpc.common.network import rpc
from cloudgrpc.core.nodes.proxy_check import CHECK_PATH, ProxyCheck
from cloudgrpc.errors import ProxyUntrusted
from cloudgrpc.gateway.api.http.http_calls import build_error_response

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.types import ASGIApp, Receive, Scope, Send

    from cloudgrpc.core.nodes.peers import TrustedProxies


def build_routes(proxies: TrustedProxies) -> list[Route]:
    async def check(request: Request) -> Response:
        sender = request.client.host if request.client else ""
        result = ProxyCheck(
            nonce=secrets.token_hex(8),
            has_forwarded_for="x-forwarded-for" in request.headers,
            untrusted_sender="" if proxies.trusts(sender) else sender,
        )
        return Response(msgspec.json.encode(result), media_type="application/json")

    return [Route(CHECK_PATH + "{name}", check)]


class PlainHttpMiddleware:
    """Rejects plain HTTP, unless it comes from a listed proxy or from this machine."""

    def __init__(self, app: ASGIApp, proxies: TrustedProxies) -> None:
        self._app = app
        self._proxies = proxies

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        sender, _ = scope["client"]
        if scope["scheme"] == "https" or self._proxies.is_listed(sender) or rpc.is_loopback(sender):
            await self._app(scope, receive, send)
        else:
            await build_error_response(ProxyUntrusted(sender=sender))(scope, receive, send)
