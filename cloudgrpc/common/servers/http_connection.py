"""Pass an HTTP connection's requests to an ASGI app. All protocol parsing and serialisation is done by h11.

No complete server that we tested can replace this module. uvicorn has no timeout or size limit for a request's head,
and granian breaks early rejections. aiohttp 3.14 has these gaps, which its public interface can't close:

- It writes headers as UTF-8 only, so an S3 object that was stored with a Latin-1 header gets a different one back.
- It doesn't tell a running handler about a malformed chunk, so the upload hangs instead of failing.
- If a valid and a malformed request arrive together, the valid one is dropped and gets the other's error.

aiohttp also limits each header but not the whole head, and parses 32 requests ahead, so one connection can take 60 MB.
A limit from outside has to guess where each head ends.
"""

from __future__ import annotations

import asyncio
import logging
import time
from contextlib import suppress
from email.utils import formatdate
from functools import lru_cache
from http import HTTPStatus
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote, urlsplit

import h11

from cloudgrpc.core.webdav import phones
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable

    from starlette.types import ASGIApp, Message, Scope

    from cloudgrpc.common.servers.client_socket import ClientSocket

log = logging.getLogger(__name__)

# Limits for a request's head, and also for its trailers.
MAX_HEAD_BYTES = 32 << 10
MAX_HEAD_LINES = 200

# The timeout for receiving the head of the next request.
HEADERS_S = 15.0
# How long a trusted proxy may leave a connection idle. The proxy must be the one to close it, or a request sent
# just then fails with 502. Tailscale, Cloudflare and Traefik reuse a connection for 90 s, and Caddy for 120 s.
PROXY_IDLE_S = 180.0

# How long to wait before closing a connection that has unread bytes. Closing it causes a reset, which could lose the
# response.
LINGER_S = 2.0

# h11 parses all headers or trailers in one go, so feed it small reads wherever it might find too many of them.
SMALL_STEP_BYTES = 2 << 10
LARGE_STEP_BYTES = 128 << 10
MAX_STEP_LINES = 5000

# Yield to other connections after this many events, because a body may consist of one-byte chunks.
EVENTS_PER_YIELD = 64

# Tiny chunks take a lot of time to process for very little traffic, so only keep discarding an unwanted body while its
# pieces are large enough.
SKIP_CREDIT_PIECES = 256
PIECE_COST_BYTES = 256

# After rejecting a request from the Android app, drop the connection if more than this many bytes of the body are still
# to come. Otherwise the app would send the whole body on every attempt. Dropping is safe, because the app retries after
# a reset.
MAX_ANDROID_SKIP_BYTES = 64 << 10

REASON_PHRASES = {status.value: status.phrase.encode() for status in HTTPStatus}


async def serve(app: ASGIApp, client: ClientSocket, is_draining: Callable[[], bool]) -> None:
    """Serve requests until the connection can't be reused, or a response starts while the server is draining.

    Raises: ConnectionError if the client disconnects.
    """
    # Run each request in its own task, so that its context variables don't leak into the next request, which may come
    # from a different user.
    while await asyncio.create_task(_Exchange(client, is_draining).run(app)):
        await client.drain()


@lru_cache(1)
def _format_date_header(second: int) -> tuple[bytes, bytes]:
    return b"date", formatdate(second, usegmt=True).encode()


class _Exchange:
    """One request and its response.

    Once a response has started, it's cancelled if the client disconnects. If it fails, the connection is aborted,
    because that's the only way to tell the client that the response is incomplete.
    """

    def __init__(self, client: ClientSocket, is_draining: Callable[[], bool]) -> None:
        self._is_draining = is_draining
        self._client = client
        self._http = h11.Connection(h11.SERVER, max_incomplete_event_size=MAX_HEAD_BYTES - 1)
        self._step_bytes = SMALL_STEP_BYTES
        # Whether the request's length is known, in which case all the bytes after its head are content.
        self._has_length = False
        # The number of content bytes still to be received.
        self._expected_body_bytes = 0
        self._events = 0
        self._method = ""
        self._path = ""
        self._agent = ""
        self._has_condition = False
        self._is_forwarded = False
        self._is_cut = False
        # The response head, buffered so that it can share a packet with a body that follows immediately.
        self._unsent = b""

    async def run(self, app: ASGIApp) -> bool:
        """Handle one request, and return whether the connection can be reused."""
        try:
            with self._client.idle():
                if self._client.is_proxy:
                    async with asyncio.timeout(PROXY_IDLE_S):
                        await self._client.wait_for_data()
                async with asyncio.timeout(HEADERS_S):
                    scope = self._build_scope(await self._read_request())
            if self._expected_body_bytes or not self._has_length:
                self._client.acknowledge()
            await self._respond(app, scope)
            if not self._is_cut:
                await self._skip_body()
            elif self._client.is_proxy or self._is_forwarded:
                await self._linger()
        except h11.RemoteProtocolError:
            self._reject(HTTPStatus.BAD_REQUEST)
            return False
        except TimeoutError:
            # Don't abort the connection, because the end of the previous response may still be waiting to be sent.
            return False
        self._client.unread(self._http.trailing_data[0])
        return self._http.our_state is self._http.their_state is h11.DONE

    async def _read_request(self) -> Any:
        """Read the request head, skipping empty lines that some clients send after a body (RFC 9112, 2.2)."""
        for _ in range(MAX_HEAD_LINES):
            if start := (await self._client.read(SMALL_STEP_BYTES)).lstrip(b"\r\n"):
                self._http.receive_data(start)
                return await self._read_event()
        raise h11.RemoteProtocolError("too many empty lines")

    async def _linger(self) -> None:
        """Give a proxy time to read the response. It would turn a reset into a 502, which the app doesn't retry.

        Nothing is read meanwhile, because the phone would pay for it. Raises: TimeoutError.
        """
        with self._client.idle():
            async with asyncio.timeout(LINGER_S):
                await self._client.wait_lost()

    async def _skip_body(self) -> None:
        """Discard the unread request body, since many clients won't read a response until they've sent it all."""
        if self._http.their_state is h11.SEND_BODY and self._has_length and not self._expected_body_bytes:
            # The whole body has been received, so h11 reports the end of the request immediately.
            self._http.next_event()
        if self._http.their_state is not h11.SEND_BODY:
            return
        # Each piece costs `PIECE_COST_BYTES` of credit and earns back its length, so the loop only stops early for a
        # body sent in tiny chunks.
        credit_bytes = SKIP_CREDIT_PIECES * PIECE_COST_BYTES
        with self._client.idle():
            async with asyncio.timeout(None if self._http.our_state is h11.DONE else LINGER_S):
                while self._http.their_state is h11.SEND_BODY and credit_bytes > 0:
                    async with asyncio.timeout(HEADERS_S):
                        event = await self._read_event()
                    credit_bytes += (len(event.data) if isinstance(event, h11.Data) else 0) - PIECE_COST_BYTES

    def _build_scope(self, request: h11.Request) -> Scope:
        """Build the ASGI scope for a request.

        Raises: RemoteProtocolError.
        """
        headers = list(request.headers)
        target = request.target
        header_map = dict(headers)
        path, _, query = target.partition(b"?")
        if not path.startswith(b"/"):
            with suppress(ValueError):
                path = urlsplit(path).path or b"/"
        self._method = request.method.decode()
        self._path = unquote(path.decode())
        self._agent = header_map.get(b"user-agent", b"").decode("latin-1")
        self._has_condition = b"if-match" in header_map
        self._is_forwarded = b"x-forwarded-for" in header_map
        is_chunked = b"transfer-encoding" in header_map
        if is_chunked and b"content-length" in header_map:
            raise h11.RemoteProtocolError("ambiguous body length: both Content-Length and Transfer-Encoding are set")
        if b"#" in target or not request.http_version.startswith(b"1."):
            raise h11.RemoteProtocolError("not a valid HTTP/1 request")
        self._step_bytes = int(header_map.get(b"content-length", LARGE_STEP_BYTES))
        self._has_length = not is_chunked
        self._expected_body_bytes = int(header_map.get(b"content-length", 0))
        return {
            "type": "http",
            "asgi": {"version": "3.0", "spec_version": "2.3"},
            "http_version": request.http_version.decode(),
            "method": self._method,
            "path": self._path,
            "raw_path": path,
            "query_string": query,
            "headers": headers,
            # The payment sandbox uses this to simulate lost responses.
            "cloudgrpc.abort": self._client.abort,
            "cloudgrpc.delivered_bytes": self._client.get_delivered_bytes,
            "cloudgrpc.is_client_gone": self._client.is_lost,
            **self._client.endpoints,
        }

    async def _respond(self, app: ASGIApp, scope: Scope) -> None:
        """Run the app for one request. If it doesn't finish the response, send a 500 or abort the connection."""
        try:
            await app(scope, self._receive, self._send)
        except Exception as error:
            if not isinstance(error, CloudError):
                log.exception("an HTTP request failed")
        finally:
            self._client.cancel_when_lost(None)
            # This does nothing if the response is complete.
            self._reject(HTTPStatus.INTERNAL_SERVER_ERROR)

    def _reject(self, status: HTTPStatus) -> None:
        """Send an error, or abort the connection if a response is in progress. Do nothing if it's complete."""
        if self._http.our_state in {h11.IDLE, h11.SEND_RESPONSE}:
            self._start_response(status, [(b"connection", b"close"), (b"content-length", b"0")])
            self._write(h11.EndOfMessage())
        elif self._http.our_state in {h11.SEND_BODY, h11.ERROR}:
            self._client.abort()

    async def _read_event(self) -> Any:
        """Return the request's next h11 event.

        Raises: RemoteProtocolError, ConnectionError.
        """
        self._events += 1
        if not self._events % EVENTS_PER_YIELD:
            await asyncio.sleep(0)
        lines = 0
        while (event := self._http.next_event()) is h11.NEED_DATA:
            if lines > MAX_HEAD_LINES:
                raise h11.RemoteProtocolError("too many headers")
            data = await self._client.read(self._step_bytes, self._expected_body_bytes)
            step_lines = 0 if self._has_length else data.count(b"\n")
            if step_lines > MAX_STEP_LINES:
                # These lines could all be trailers, which h11 would parse in one go, so reread the bytes in smaller
                # steps.
                self._client.unread(data)
                self._step_bytes = MAX_STEP_LINES
            else:
                self._http.receive_data(data)
                lines += step_lines
        if isinstance(event, h11.Data):
            self._expected_body_bytes -= len(event.data)
        return event

    async def _receive(self) -> Message:
        """Return the next piece of the body (ASGI's `receive`). After the body, wait for a disconnect."""
        if self._http.they_are_waiting_for_100_continue:
            self._write(h11.InformationalResponse(status_code=100, headers=[], reason=b"Continue"))
        try:
            if self._http.their_state is h11.SEND_BODY:
                event = await self._read_event()
                has_more = isinstance(event, h11.Data)
                return {"type": "http.request", "body": event.data if has_more else b"", "more_body": has_more}
            await self._client.wait_lost()
        except h11.RemoteProtocolError:
            self._reject(HTTPStatus.BAD_REQUEST)
            self._client.close()
        except ConnectionError:
            pass
        return {"type": "http.disconnect"}

    async def _send(self, message: Message) -> None:
        """Send part of the response, and wait until the client can accept more."""
        if self._http.their_state is h11.ERROR:
            # `_receive` has already responded to this malformed request.
            raise asyncio.CancelledError
        if message["type"] == "http.response.start":
            self._start_response(message["status"], list(message.get("headers", ())))
            # Send the head on the next event loop iteration, unless it has gone out with the body by then.
            asyncio.get_running_loop().call_soon(self._write)
            self._client.cancel_when_lost(asyncio.current_task())
            return
        body = message.get("body", b"")
        events = [h11.Data(body)] if body and self._method != "HEAD" else []
        if message.get("more_body"):
            self._write(*events)
            await self._client.drain()
        else:
            self._client.cancel_when_lost(None)
            self._write(*events, h11.EndOfMessage())

    def _start_response(self, status: int, headers: list[tuple[bytes, bytes]]) -> None:
        """Start a response. Every rejection passes through here, whether from a route, a limit or this server."""
        if status >= HTTPStatus.BAD_REQUEST:
            # The Android app gives up on a photo after most failures, so send a status that makes it retry.
            status = phones.adjust_status(
                self._agent, self._method, self._path, status, has_condition=self._has_condition
            )
            self._is_cut = (
                self._expected_body_bytes > MAX_ANDROID_SKIP_BYTES
                and phones.detect_phone(self._agent) == phones.ANDROID
            )
        # The rest of the request body may never arrive, so the connection can't be reused (RFC 9110, 10.1.1).
        is_body_pending = self._is_cut or self._http.they_are_waiting_for_100_continue
        if is_body_pending or self._is_draining():
            headers.append((b"connection", b"close"))
        headers.append(_format_date_header(int(time.time())))
        self._unsent = self._http.send(h11.Response(status_code=status, headers=headers, reason=REASON_PHRASES[status]))

    def _write(self, *events: h11.Event) -> None:
        parts = [self._unsent] if self._unsent else []
        self._unsent = b""
        for event in events:
            parts += self._http.send_with_data_passthrough(event) or ()
        if parts:
            self._client.write(parts[0] if len(parts) == 1 else b"".join(parts))
