"""Make requests and urllib3 use a socket that we can abort, and report when it's connected. For `http_transport`.

The public API of requests can't do this. Its timeout applies to each read, so a server that trickles its headers holds
a request for ever, and nothing can abort one at shutdown. Its errors also don't say whether a payment may have been
sent.
"""

from __future__ import annotations

import http.client
import ssl
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from requests.adapters import HTTPAdapter
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.connectionpool import HTTPConnectionPool, HTTPSConnectionPool

from cloudgrpc.common.network.system_cas import create_empty_context
from cloudgrpc.gateway.integrations.cancellable_socket import CancellableSocket

if TYPE_CHECKING:
    import socket
    from collections.abc import Mapping

    from urllib3 import PoolManager


class RequestConnection(CancellableSocket):
    """The connection for a single request."""

    # Whether the connection is fully established, including TLS and any proxy. No request is sent until then.
    is_connected = False
    certificate: Mapping[str, Any] | None = None


class SingleConnectionAdapter(HTTPAdapter):
    """An HTTP adapter that uses the given connection and never retries. Pass its `verify` to `send`."""

    def __init__(self, connection: RequestConnection, trusted_cas: str | ssl.SSLContext) -> None:
        # Must be set first, because the base class's constructor creates the pools.
        self._connection = connection
        self._tls_context = trusted_cas if isinstance(trusted_cas, ssl.SSLContext) else create_empty_context()
        # To requests, "" would mean that nothing is verified.
        self.verify = trusted_cas if trusted_cas and isinstance(trusted_cas, str) else True
        super().__init__(pool_connections=1, pool_maxsize=1, max_retries=0)

    def cert_verify(self, conn: Any, *args: Any, **kwargs: Any) -> None:
        # The base class adds the CAs in a file or folder to the context. Without one, it would add its own.
        if isinstance(self.verify, str):
            super().cert_verify(conn, *args, **kwargs)  # type: ignore[no-untyped-call]
        if isinstance(conn, HTTPSConnectionPool):
            conn.conn_kw["ssl_context"] = self._tls_context

    def init_poolmanager(self, *args: Any, **kwargs: Any) -> None:
        super().init_poolmanager(*args, **kwargs)
        self._use_connection(self.poolmanager)

    def proxy_manager_for(self, proxy: str, **kwargs: Any) -> PoolManager:
        if proxy.lower().startswith("https:"):
            kwargs["proxy_ssl_context"] = self._tls_context
        manager: PoolManager = super().proxy_manager_for(proxy, **kwargs)
        if proxy.lower().startswith("socks"):
            # PySocks, if it's installed, opens its own socket. We can't abort that, or tell when it's connected.
            self._connection.is_connected = True
        else:
            self._use_connection(manager)
        return manager

    def _use_connection(self, manager: PoolManager) -> None:
        pools: Any = {
            "http": partial(_create_http_pool, self._connection),
            "https": partial(_create_https_pool, self._connection),
        }
        manager.pool_classes_by_scheme = pools


class _FinalResponse(http.client.HTTPResponse):
    """Skips every interim response, such as 103 Early Hints. The base class only skips 100 Continue."""

    def _read_status(self) -> tuple[str, int, str]:
        version, status, reason = super()._read_status()  # type: ignore[misc]
        return version, http.client.CONTINUE if status < http.client.OK else status, reason


class _ReportingConnection:
    """A mixin for urllib3 connections that opens the socket through `connection` and sets its `is_connected`."""

    connection: RequestConnection
    _dns_host: str
    port: int
    response_class: type[http.client.HTTPResponse] = _FinalResponse

    def _new_conn(self) -> socket.socket:
        return self.connection.open(self._dns_host, self.port)

    def connect(self) -> None:
        super().connect()  # type: ignore[misc]
        self.connection.is_connected = True


class _PlainConnection(_ReportingConnection, HTTPConnection):
    def __init__(self, connection: RequestConnection, *args: Any, **kwargs: Any) -> None:
        self.connection = connection
        super().__init__(*args, **kwargs)


class _TlsConnection(_ReportingConnection, HTTPSConnection):
    def __init__(self, connection: RequestConnection, *args: Any, **kwargs: Any) -> None:
        self.connection = connection
        super().__init__(*args, **kwargs)

    def connect(self) -> None:
        super().connect()
        self.connection.certificate = cast("ssl.SSLSocket", self.sock).getpeercert()


def _create_http_pool(connection: RequestConnection, *args: Any, **kwargs: Any) -> HTTPConnectionPool:
    pool = HTTPConnectionPool(*args, **kwargs)
    pool.ConnectionCls = partial(_PlainConnection, connection)  # type: ignore[assignment]
    return pool


def _create_https_pool(connection: RequestConnection, *args: Any, **kwargs: Any) -> HTTPSConnectionPool:
    pool = HTTPSConnectionPool(*args, **kwargs)
    pool.ConnectionCls = partial(_TlsConnection, connection)  # type: ignore[assignment]
    return pool
