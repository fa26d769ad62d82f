"""Run the gateway's two HTTP servers: one for Campay and monitoring, and one with the drive's page for browsers."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING, Any

from cloudgrpc.config import MIB, Web
from cloudgrpc.errors import PortInUse
from cloudgrpc.network import rpc
from cloudgrpc.servers.gateway.components import build_calls
from cloudgrpc.trust.gateway_credentials import EVERYWHERE, reached_at

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.api.http.metrics import GatewayFigures
    from cloudgrpc.config import Config
    from cloudgrpc.meta.db import Database
    from cloudgrpc.servers.gateway.components import GatewayComponents
    from cloudgrpc.servers.gateway.credentials import GatewayTrust
    from cloudgrpc.servers.http_listener import HttpListener

PER_ADDRESS = 100  # connections with the page's server; a browser opens six, and a whole office may share one address


class HttpServers:
    """`inner_port`: of the server for Campay and monitoring; None if it is off.

    `page`: the address that people open, or why there is none; "" if the page is off.
    """

    def __init__(self) -> None:
        self.inner_port: int | None = None
        self.page = ""
        self._listeners: list[HttpListener] = []
        self._metrics: GatewayFigures | None = None

    async def start(
        self,
        config: Config,
        components: GatewayComponents,
        database: Database,
        people: Mapping[str, Any],
        trust: GatewayTrust | None,
    ) -> None:
        """Start the servers that are configured. `people`: the servicers of gRPC, by service.

        Another program often has the page's default port. Then the gateway runs without the page.

        Raises: HttpInPlaintext, PlaintextRefused, PortInUse, AddressUnusable.
        """
        # Importing HTTP libraries takes time, so only gateways with an HTTP port import them.
        if config.http.port:
            from cloudgrpc.api.http.metrics import GatewayFigures

            self._metrics = GatewayFigures(components.meters, database, components.overviews, components.readiness)
            self.inner_port = await self._add(_inner_listener(config, components, self._metrics))
        if config.web.port:
            try:
                await self._add(_page_listener(config, components, people, trust))
                self.page = page_address(config, trust)
            except PortInUse:
                if config.web.port != Web().port:
                    raise
                self.page = f"not served, because port {config.web.port} is in use; choose another with [web] port"

    async def _add(self, listener: HttpListener) -> int:
        port = await listener.start()
        self._listeners.append(listener)
        return port

    async def stop(self) -> None:
        for listener in self._listeners:
            await listener.stop()
        if self._metrics is not None:
            await self._metrics.close()


def page_address(config: Config, trust: GatewayTrust | None) -> str:
    """Return the address at which people open the page."""
    if config.web.public_url:
        return config.web.public_url
    host = config.web_host
    if host in EVERYWHERE:
        host = reached_at(config, trust.credentials) if trust else socket.gethostname()
    return f"{'https' if _has_tls(config, trust) else 'http'}://{rpc.address(host, config.web.port)}"


def _has_tls(config: Config, trust: GatewayTrust | None) -> bool:
    """Return whether the gateway serves the page with TLS. On this machine, it leaves that to a proxy."""
    return trust is not None and not rpc.is_loopback(config.web_host)


def _inner_listener(config: Config, components: GatewayComponents, metrics: GatewayFigures) -> HttpListener:
    """Return the HTTP server for Campay's webhook and for monitoring. Raises: HttpInPlaintext."""
    rpc.check_http(config.http.host, config.cluster.allow_plaintext)
    from cloudgrpc.api.http.monitoring import routes
    from cloudgrpc.api.http.webhook import build_app
    from cloudgrpc.servers.http_listener import HttpListener

    app = build_app(
        components.reconciler,
        config.campay.webhook_key,
        config.limits.webhooks_per_minute,
        behind_proxy=config.gateway.behind_proxy,
        watched=routes(metrics),
    )
    return HttpListener(app, config.http.host, config.http.port, "[http] port")


def _page_listener(
    config: Config, components: GatewayComponents, people: Mapping[str, Any], trust: GatewayTrust | None
) -> HttpListener:
    """Return the HTTP server with the page. Raises: PlaintextRefused."""
    tls = trust.people if trust and _has_tls(config, trust) else None
    if tls is None:
        rpc.check_listen(config.web_host, config.cluster.allow_plaintext)
    from cloudgrpc.api.http import downloads, thumbnails, tus, uploads, zip_downloads
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.api.http.session_cookie import SessionCookie
    from cloudgrpc.api.http.web_app import build_app
    from cloudgrpc.servers.http_listener import HttpListener

    is_secure = page_address(config, trust).startswith("https:")
    calls = HttpCalls(
        build_calls(components),
        components.accounts,
        SessionCookie(secure=is_secure, port=config.web.port),
        behind_proxy=config.gateway.behind_proxy,
    )
    app = build_app(
        calls,
        people,
        new_account_bytes=config.drive.new_account_mb * MIB,
        public_url=config.web.public_url,
        has_tls=is_secure,
        routes=[
            *downloads.routes(calls, components.downloads),
            *uploads.routes(calls, components.uploads),
            *thumbnails.routes(calls, components.thumbnails),
            *tus.routes(calls, components.sessions),
            *zip_downloads.routes(calls, components.archiving, components.downloads),
        ],
    )
    per_address = 0 if config.gateway.behind_proxy else PER_ADDRESS  # all connections come from the proxy
    return HttpListener(app, config.web_host, config.web.port, "[web] port", tls=tls, per_address=per_address)
