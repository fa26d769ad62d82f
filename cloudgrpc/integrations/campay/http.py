"""Send HTTP requests to Campay, each with its own connection and a single overall deadline.

When a request fails, the error says whether it may have been sent.

Connections are never reused. A request on a connection that Campay has just closed would fail, with no way to tell
whether Campay had read it. The usual remedy, retrying, could charge a customer twice.
"""

from __future__ import annotations

import contextlib
import json
import ssl
import threading
from functools import partial
from typing import TYPE_CHECKING, Any

import requests
from requests.adapters import HTTPAdapter
from requests.utils import get_environ_proxies
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.connectionpool import HTTPConnectionPool, HTTPSConnectionPool

from cloudgrpc import __version__
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.integrations.campay.responses import CampayResponse, NoCampayResponse
from cloudgrpc.integrations.cancellable_socket import CancellableSocket

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Iterator, Mapping

    from urllib3 import PoolManager

    from cloudgrpc.config import Campay as Settings

# The maximum response size. A day's history is much smaller.
MAX_RESPONSE_BYTES = 1 << 20

READ_BYTES = 1 << 16


class CampayTransport:
    """Sends blocking requests to Campay. Thread-safe.

    `on_answer` is called with the path and the response for each request.

    Raises: SettingsWrong if the trusted certificates can't be read.
    """

    def __init__(
        self, settings: Settings, on_answer: Callable[[str, CampayResponse], object] = lambda *_: None
    ) -> None:
        self._on_answer = on_answer
        self._url = settings.api_url
        self._timeout_s = settings.timeout_s
        self._trust = _resolve_ca_bundle(settings.ca_file)
        # The sandbox runs on this machine, so requests to it must not go through a proxy.
        self._proxies = {} if settings.mode == "sandbox" else get_environ_proxies(self._url)
        self._connections: set[CampayConnection] = set()
        self._lock = threading.Lock()
        self._is_closed = False
        # The Date header of the latest response.
        self.date = ""

    def exchange(
        self, method: str, path: str, token: str = "", body: Mapping[str, str] | None = None
    ) -> CampayResponse:
        """Send one request and return the response. Redirects are returned, not followed.

        `path`: includes the leading and trailing slashes. Raises: NoCampayResponse.
        """
        with self._open_connection() as connection, requests.Session() as session:
            # Otherwise requests would replace our token with a password from .netrc.
            session.trust_env = False
            session.mount("https://", _Adapter(connection))
            session.mount("http://", _Adapter(connection))
            try:
                with session.send(
                    self._prepare_request(session, method, path, token, body), **self._send_options()
                ) as response:
                    self.date = response.headers.get("Date", "")
                    answer = _read_response(response, connection)
            except Exception as error:  # noqa: BLE001 - any failure, also in a library, may mean that money is moving
                raise NoCampayResponse(connection.describe_error(error), was_sent=connection.is_connected) from None
        self._on_answer(path, answer)
        return answer

    def close(self) -> None:
        """Abort all requests in progress, and reject new ones."""
        with self._lock:
            self._is_closed = True
            connections = tuple(self._connections)
        for connection in connections:
            connection.abort("the gateway is shutting down")

    def _prepare_request(
        self, session: requests.Session, method: str, path: str, token: str, body: Mapping[str, str] | None
    ) -> requests.PreparedRequest:
        headers = {"User-Agent": f"cloudgrpc/{__version__}", "Accept": "application/json", "Connection": "close"}
        if token:
            headers["Authorization"] = f"Token {token}"
        return session.prepare_request(requests.Request(method, self._url + path, headers=headers, json=body))

    def _send_options(self) -> dict[str, Any]:
        return {
            "timeout": self._timeout_s,
            "verify": self._trust,
            "proxies": self._proxies,
            "allow_redirects": False,
            "stream": True,
        }

    @contextlib.contextmanager
    def _open_connection(self) -> Iterator[CampayConnection]:
        """Yield a new connection that a timer aborts at the request's overall deadline.

        The connection is tracked while in use, so that the gateway can also abort it when shutting down.

        Raises: NoCampayResponse.
        """
        connection = CampayConnection(self._timeout_s)
        with self._lock:
            if self._is_closed:
                raise NoCampayResponse("the gateway is shutting down", was_sent=False)
            self._connections.add(connection)
        deadline = threading.Timer(self._timeout_s, connection.abort, [f"timed out after {self._timeout_s:g} s"])
        deadline.daemon = True
        deadline.start()
        try:
            yield connection
        finally:
            deadline.cancel()
            connection.release()
            with self._lock:
                self._connections.discard(connection)


class CampayConnection(CancellableSocket):
    """The connection for a single request."""

    # Whether the connection is fully established, including TLS and any proxy. No request is sent until then.
    is_connected = False

    def describe_error(self, error: BaseException) -> str:
        """Return a readable description of why the request failed.

        This uses the root cause, because the exceptions that wrap it have memory addresses in their messages.
        """
        while cause := error.__cause__ or error.__context__:
            error = cause
        if self.cut_for or isinstance(error, TimeoutError):
            return self.cut_for or f"timed out after {self.timeout_s:g} s"
        if isinstance(error, ssl.SSLCertVerificationError):
            return f"its certificate isn't trusted: {error.verify_message}"
        if isinstance(error, OSError) and error.strerror:
            return error.strerror
        return str(error) or type(error).__name__


class _Adapter(HTTPAdapter):
    """An HTTP adapter that uses the given connection and never retries."""

    def __init__(self, connection: CampayConnection) -> None:
        # Must be set first, because the base class's constructor creates the pools.
        self._connection = connection
        super().__init__(pool_connections=1, pool_maxsize=1, max_retries=0)

    def init_poolmanager(self, *args: Any, **kwargs: Any) -> None:
        super().init_poolmanager(*args, **kwargs)
        self._use_connection(self.poolmanager)

    def proxy_manager_for(self, *args: Any, **kwargs: Any) -> PoolManager:
        manager: PoolManager = super().proxy_manager_for(*args, **kwargs)
        self._use_connection(manager)
        return manager

    def _use_connection(self, manager: PoolManager) -> None:
        pools: Any = {
            "http": partial(_create_http_pool, self._connection),
            "https": partial(_create_https_pool, self._connection),
        }
        manager.pool_classes_by_scheme = pools


class _ReportingConnection:
    """A mixin for urllib3 connections that opens the socket through `connection` and sets its `is_connected`."""

    connection: CampayConnection
    _dns_host: str
    port: int

    def _new_conn(self) -> socket.socket:
        return self.connection.open(self._dns_host, self.port)

    def connect(self) -> None:
        super().connect()  # type: ignore[misc]
        self.connection.is_connected = True


class _PlainConnection(_ReportingConnection, HTTPConnection):
    def __init__(self, connection: CampayConnection, *args: Any, **kwargs: Any) -> None:
        self.connection = connection
        super().__init__(*args, **kwargs)


class _TlsConnection(_ReportingConnection, HTTPSConnection):
    def __init__(self, connection: CampayConnection, *args: Any, **kwargs: Any) -> None:
        self.connection = connection
        super().__init__(*args, **kwargs)


def _create_http_pool(connection: CampayConnection, *args: Any, **kwargs: Any) -> HTTPConnectionPool:
    pool = HTTPConnectionPool(*args, **kwargs)
    pool.ConnectionCls = partial(_PlainConnection, connection)  # type: ignore[assignment]
    return pool


def _create_https_pool(connection: CampayConnection, *args: Any, **kwargs: Any) -> HTTPSConnectionPool:
    pool = HTTPSConnectionPool(*args, **kwargs)
    pool.ConnectionCls = partial(_TlsConnection, connection)  # type: ignore[assignment]
    return pool


def _read_response(response: requests.Response, connection: CampayConnection) -> CampayResponse:
    """Read the whole response.

    Raises: OSError, including when the connection has been aborted (`cut_for` is set). Without that check, a truncated
    response could look complete.
    """
    content = b""
    for piece in response.iter_content(READ_BYTES):
        content += piece
        if len(content) > MAX_RESPONSE_BYTES:
            raise OSError("the response is too large")
    if connection.cut_for:
        raise TimeoutError
    text = content.decode(errors="replace")
    return CampayResponse(response.status_code, _parse_json(text), text)


def _parse_json(text: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def _resolve_ca_bundle(ca_file: str) -> str | bool:
    """Return the path of the CA file, or True to use the CAs bundled with requests. Raises: SettingsWrong."""
    if not ca_file:
        return True
    try:
        ssl.create_default_context(cafile=ca_file)
    except OSError as error:
        raise SettingsWrong(faults=f"[campay] ca_file: {ca_file}: {error.strerror or error}") from error
    return ca_file
