"""Send outgoing HTTP requests, each with its own connection, an overall deadline and a limit on the response's size.

Nothing is retried, redirects are returned instead of followed, and `.netrc` is never read. When a request fails, the
error says whether it may have been sent.

Connections are never reused. A request on a connection that the server has just closed would fail, with no way to tell
whether the server had read it. The usual remedy, retrying, could charge a customer twice.

Importing this module takes 0.1 s, so code that every gateway loads should import it only when it's needed.
"""

from __future__ import annotations

import contextlib
import os
import ssl
import sys
import threading
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import requests
from requests.utils import get_environ_proxies

from cloudgrpc import __version__
from cloudgrpc.common.network import system_cas
from cloudgrpc.gateway.integrations.http_adapter import RequestConnection, SingleConnectionAdapter

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

READ_BYTES = 1 << 16
DEFAULT_HEADERS = {"User-Agent": f"cloudgrpc/{__version__}", "Accept": "*/*", "Connection": "close"}


@dataclass(frozen=True)
class HttpResponse:
    """A response. Header names aren't case-sensitive. `certificate` is the server's, or None for plain HTTP."""

    status: int
    headers: Mapping[str, str]
    body: bytes
    certificate: Mapping[str, Any] | None = None

    @property
    def is_success(self) -> bool:
        return 200 <= self.status < 300

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")


class ResponseTooLarge(OSError):
    """The response's body is larger than the transport's limit."""


class HttpFailure(Exception):
    """A request got no complete response. The message says why, without the URL or headers, which may be secret.

    `was_sent`: whether the request may have reached the server. `cause`: the original error, such as
    `ssl.SSLCertVerificationError` or `ResponseTooLarge`. Its own message may contain secrets. `partial_response`: the
    status and the start of the body, if they arrived.
    """

    def __init__(
        self,
        reason: str,
        *,
        was_sent: bool,
        cause: BaseException | None = None,
        partial_response: HttpResponse | None = None,
    ) -> None:
        super().__init__(reason)
        self.was_sent = was_sent
        self.cause = cause
        self.partial_response = partial_response


class HttpTransport:
    """Sends blocking requests. Thread-safe.

    `timeout_s` limits a whole request, although it can't interrupt name resolution. `trusted_cas` is a file or folder
    of CAs, or a TLS context. By default it's `REQUESTS_CA_BUNDLE`, `CURL_CA_BUNDLE` or `system_cas`. `use_proxy` says
    whether to follow variables such as `HTTPS_PROXY` and `NO_PROXY`.
    """

    def __init__(
        self,
        *,
        timeout_s: float,
        max_response_bytes: int,
        trusted_cas: str | ssl.SSLContext = "",
        use_proxy: bool = True,
    ) -> None:
        self._timeout_s = timeout_s
        self._max_response_bytes = max_response_bytes
        self._trusted_cas = trusted_cas or os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE")
        self._use_proxy = use_proxy
        self._connections: set[RequestConnection] = set()
        self._lock = threading.Lock()
        self._closed_reason = ""

    def send(
        self,
        method: str,
        url: str,
        *,
        headers: Mapping[str, str] | None = None,
        query: Mapping[str, str] | None = None,
        data: bytes | Mapping[str, str] | None = None,
        json: Any = None,
        auth: tuple[str, str] | None = None,
    ) -> HttpResponse:
        """Send one request and return the response, whatever its status. Raises: HttpFailure.

        `data` is the body, or the fields of a form. `auth` is a username and password for Basic authentication, and
        defaults to any that are written in the URL.
        """
        all_headers = {**DEFAULT_HEADERS, **(headers or {})}
        request = requests.Request(method, url, all_headers, params=query, data=data, json=json, auth=auth)
        callers_error = sys.exception()
        reply = None
        body = bytearray()
        with self._open_connection() as connection:
            try:
                with self._exchange(request, connection) as reply:
                    self._read_body(reply, body)
                # Without a Content-Length, an aborted response looks complete.
                if connection.cut_for:
                    raise TimeoutError
            except Exception as error:  # noqa: BLE001 - after any failure, the caller must learn whether it was sent
                cause = _find_root_cause(error, callers_error)
                raise HttpFailure(
                    connection.cut_for or self._describe(cause),
                    was_sent=connection.is_connected,
                    cause=cause,
                    partial_response=None if reply is None else _build_response(reply, body, connection),
                ) from None
        return _build_response(reply, body, connection)

    def close(self, reason: str) -> None:
        """Abort all requests in progress and reject new ones, giving `reason` as their error."""
        with self._lock:
            self._closed_reason = reason
            connections = tuple(self._connections)
        for connection in connections:
            connection.abort(reason)

    @contextlib.contextmanager
    def _open_connection(self) -> Iterator[RequestConnection]:
        """Yield a new connection, which is aborted at the deadline or by `close`. Raises: HttpFailure."""
        connection = RequestConnection(self._timeout_s)
        with self._lock:
            if self._closed_reason:
                raise HttpFailure(self._closed_reason, was_sent=False)
            self._connections.add(connection)
        deadline = threading.Timer(self._timeout_s, connection.abort, [self._describe(TimeoutError())])
        deadline.daemon = True
        deadline.start()
        try:
            yield connection
        finally:
            deadline.cancel()
            connection.release()
            with self._lock:
                self._connections.discard(connection)

    @contextlib.contextmanager
    def _exchange(self, request: requests.Request, connection: RequestConnection) -> Iterator[requests.Response]:
        """Send the request, and yield the response before its body is read.

        This avoids `requests.Session`, which takes passwords from `.netrc` and reads a redirect's body without a limit.
        """
        prepared = request.prepare()
        proxies = get_environ_proxies(str(prepared.url)) if self._use_proxy else {}
        # Loading the CAs takes 50 ms, so it waits until they're needed.
        if not self._trusted_cas and any(url.startswith("https:") for url in (str(prepared.url), *proxies.values())):
            self._trusted_cas = system_cas.create_default_context()
        with (
            contextlib.closing(SingleConnectionAdapter(connection, self._trusted_cas or "")) as adapter,
            adapter.send(
                prepared, stream=True, timeout=self._timeout_s, verify=adapter.verify, proxies=proxies
            ) as reply,
        ):
            yield reply

    def _read_body(self, reply: requests.Response, body: bytearray) -> None:
        for piece in reply.iter_content(min(READ_BYTES, self._max_response_bytes + 1)):
            body += piece
            if len(body) > self._max_response_bytes:
                del body[self._max_response_bytes :]
                raise ResponseTooLarge("the response is too large")

    def _describe(self, cause: BaseException) -> str:
        if isinstance(cause, TimeoutError):
            return f"timed out after {self._timeout_s:g} s"
        if isinstance(cause, ssl.SSLCertVerificationError):
            return f"its certificate isn't trusted: {cause.verify_message}"
        # The messages of errors other than the system's can quote the URL, a header, or the server's echo of them.
        if isinstance(cause, OSError) and not isinstance(cause, requests.RequestException):
            return cause.strerror or str(cause) or type(cause).__name__
        return type(cause).__name__


def _find_root_cause(error: BaseException, callers_error: BaseException | None) -> BaseException:
    """Unwrap the libraries' exceptions, stopping before any error that the caller was already handling."""
    while (cause := error.__cause__ or error.__context__) and cause is not callers_error:
        error = cause
    return error


def _build_response(reply: requests.Response, body: bytearray, connection: RequestConnection) -> HttpResponse:
    return HttpResponse(reply.status_code, reply.headers, bytes(body), connection.certificate)
