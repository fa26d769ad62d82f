"""Read the requests of one HTTP connection, with limits that uvicorn lacks, and without copying large bodies.

httptools gets each head alone. Given the whole stream, it would take headers and pipelined requests without limit, add
trailers to the headers, and drop the body of a request that offers an upgrade.
"""

from __future__ import annotations

import asyncio
import re
from collections import deque
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import httptools
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol

from cloudgrpc.core.nodes.peers import visitor_of
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from starlette.types import Message, Receive, Scope, Send
    from uvicorn.protocols.http.httptools_impl import RequestResponseCycle

HEAD_BYTES = 32 << 10  # also for trailers
PIECES_AHEAD = 2  # of a body, up to 1 MiB each
CHUNKED_BYTES = 256 << 10
HEADERS_S = 15.0  # for the headers of a request to arrive
STALLED_S = 120.0  # how long a client may read nothing of a response; transfers of files have their own limit
NOTHING = memoryview(b"")

_END_OF_HEAD = re.compile(rb"\n\r?\n")


class HttpConnection(HttpToolsProtocol):
    """A connection that ends when its client is too slow. uvicorn would wait forever.

    A response that has begun stops when its client leaves. If it fails, the connection is cut, because only that tells
    the client that the response is incomplete.
    """

    _headers_timer: asyncio.TimerHandle | None = None
    _stalled_timer: asyncio.TimerHandle | None = None
    _responding: asyncio.Task[None] | None = None

    def __init__(self, per_address: int, **common: Any) -> None:
        super().__init__(**common)
        self.address = ""  # as limits count it, which for IPv6 is a network
        self._per_address = per_address
        self._early = b""  # the beginning of the next request
        self._left_bytes = 0  # of a body with a Content-Length
        self._chunked: _ChunkedBody | None = None
        self._pieces = deque[bytes | memoryview]()  # of the body, which the app has not read yet

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        super().connection_made(transport)
        self.app = self._respond
        self.address = visitor_of(f"ipv4:{self.client[0]}:0", "", "", behind_proxy=False).host if self.client else ""
        others: Iterable[Any] = self.connections
        if self._per_address and sum(one.address == self.address for one in others) > self._per_address:
            transport.abort()
        else:
            self._await_headers()

    def connection_lost(self, exc: Exception | None) -> None:
        self._stop_headers_timer()
        self._stop_stalled_timer()
        if self._responding and self.cycle.response_started and not self.cycle.response_complete:
            self._responding.cancel()
        super().connection_lost(exc)

    def readable_bytes(self) -> int:
        """Return how much is worth reading at once. A chunked body, such as Finder's, has no known length."""
        return CHUNKED_BYTES if self._chunked else self._left_bytes

    def data_received(self, data: bytes | memoryview) -> None:
        self._unset_keepalive_if_required()
        rest = memoryview(data)
        try:
            while rest and not self.transport.is_closing():
                rest = self._read_body(rest) if self.readable_bytes() else self._read_head(rest)
        except httptools.HttpParserError:
            self._refuse()
        if not self._is_responding:
            self._await_headers()

    def on_header(self, name: bytes, value: bytes) -> None:
        super().on_header(name, value.rstrip(b" \t"))

    def on_headers_complete(self) -> None:
        """Start the app. httptools has refused invalid and contradictory lengths."""
        names, values = [name for name, _ in self.headers], dict(self.headers)
        hosts, encodings = names.count(b"host"), names.count(b"transfer-encoding")
        if hosts > 1 or (not hosts and self.parser.get_http_version() != "1.0"):
            raise httptools.HttpParserError("a request needs one host")
        if encodings > 1 or values.get(b"transfer-encoding", b"chunked").lower() != b"chunked":
            raise httptools.HttpParserError("only the encoding chunked is known")
        if b"#" in self.url:  # uvicorn would drop the rest, so that DELETE /folder/#1 would delete the folder
            raise httptools.HttpParserError("an address has no fragment")
        self._left_bytes = int(values.get(b"content-length", 0))
        super().on_headers_complete()
        self._chunked = _ChunkedBody() if encodings else None
        self._pieces = deque()
        self._pass_on(b"")

    def on_message_complete(self) -> None:
        """Do nothing, because the parser of the head does not see where the body ends."""

    def on_response_complete(self) -> None:
        self.cycle.transport.write(b"")  # the answer to HEAD has no body that would send the head
        super().on_response_complete()
        self._pieces.clear()
        if early := self._early:
            self._early = b""
            self.data_received(early)

    def pause_writing(self) -> None:
        super().pause_writing()
        self._stalled_timer = self.loop.call_later(STALLED_S, self.transport.abort)

    def resume_writing(self) -> None:
        super().resume_writing()
        self._stop_stalled_timer()

    @property
    def _is_responding(self) -> bool:
        return self.cycle is not None and not self.cycle.response_complete

    def _read_head(self, data: memoryview) -> memoryview:
        """Begin a request once its head is whole and the last one is answered. Return what follows the head."""
        early = self._early = (self._early + data).lstrip(b"\r\n")
        if not early:
            return NOTHING
        if self._is_responding:
            self.flow.pause_reading()
            return NOTHING
        end = _END_OF_HEAD.search(early, max(0, len(early) - len(data) - 2), HEAD_BYTES)
        if end is None:
            if len(early) >= HEAD_BYTES or not early[:1].isalpha():  # a TLS handshake would wait in vain
                raise httptools.HttpParserError("this is no head of a request")
            return NOTHING
        self._early = b""
        self.parser = httptools.HttpRequestParser(self)
        with suppress(httptools.HttpParserUpgrade):
            # Lines may end without CR, as in health checks by netcat.
            self.parser.feed_data(early[: end.end()].replace(b"\r\n", b"\n").replace(b"\n", b"\r\n"))
        return memoryview(early)[end.end() :]

    def _read_body(self, data: memoryview) -> memoryview:
        """Pass on the bytes that belong to the body, and return the others."""
        if chunked := self._chunked:
            content = chunked.decode(data)
            if chunked.is_complete:
                self._chunked = None
            self._pass_on(content)
            if chunked.is_followed:  # the client sends that request again, on a new connection
                self.shutdown()
            return NOTHING
        piece = data[: min(len(data), self._left_bytes)]
        self._left_bytes -= len(piece)
        self._pass_on(piece)
        return data[len(piece) :]

    def _pass_on(self, piece: bytes | memoryview) -> None:
        self._stop_headers_timer()
        if self.cycle.response_complete:
            return
        if piece:
            self._pieces.append(piece)
        self.cycle.more_body = bool(self.readable_bytes())
        if self.cycle.more_body and len(self._pieces) >= PIECES_AHEAD:
            self.flow.pause_reading()
        if piece or not self.cycle.more_body:
            self.cycle.message_event.set()

    def _refuse(self) -> None:
        if self._chunked and self.cycle.response_started:
            self.transport.abort()
        else:
            self.send_400_response("Invalid HTTP request received.")

    async def _respond(self, scope: Scope, receive: Receive, send: Send) -> None:
        cycle, pieces, self._responding = self.cycle, self._pieces, asyncio.current_task()
        scope["cloudgrpc.abort"] = self.transport.abort  # the payment sandbox simulates lost answers with it

        async def receive_piece() -> Message:
            if not pieces:
                end = await receive()
                if not pieces:
                    return end
            piece = pieces.popleft()
            cycle.message_event.clear()
            return {"type": "http.request", "body": piece, "more_body": bool(pieces) or cycle.more_body}

        cycle.transport = cast("asyncio.Transport", _HeadWithBody(self.transport, self.loop))
        if scope["http_version"] == "1.0":
            send = partial(_send_unchunked, cycle, send)
        try:
            await self.config.loaded_app(scope, receive_piece, send)
        except (CloudError, asyncio.CancelledError):
            if not cycle.response_started:
                raise
            cycle.disconnected = True  # otherwise uvicorn would log an error, and first send what is buffered
            self.transport.abort()

    def _await_headers(self) -> None:
        # Between two requests, uvicorn's own timer runs until the first byte of the next one.
        if self._headers_timer is None:
            self._headers_timer = self.loop.call_later(HEADERS_S, self.transport.abort)

    def _stop_headers_timer(self) -> None:
        if self._headers_timer is not None:
            self._headers_timer.cancel()
            self._headers_timer = None

    def _stop_stalled_timer(self) -> None:
        if self._stalled_timer is not None:
            self._stalled_timer.cancel()
            self._stalled_timer = None


class _HeadWithBody:
    """The transport of one response. It sends the head together with a body that follows at once, in one packet."""

    def __init__(self, transport: asyncio.Transport, loop: asyncio.AbstractEventLoop) -> None:
        self.is_closing = transport.is_closing
        self._transport = transport
        self._loop = loop
        self._head: bytes | None = None  # b"" once it is sent

    def write(self, data: bytes) -> None:
        if self._head is None:
            self._head = data
            self._loop.call_soon(self._send)
        else:
            self._send(data)

    def close(self) -> None:
        self._send()
        self._transport.close()

    def _send(self, data: bytes = b"") -> None:
        if self._head:
            data, self._head = self._head + data, b""
        if data and not self.is_closing():
            self._transport.write(data)


class _ChunkedBody:
    """Decode a body of unknown length with a parser of its own, which calls the methods `on_…`."""

    def __init__(self) -> None:
        self.is_complete = False
        self.is_followed = False  # by bytes of another request, which are lost
        self._pieces: list[bytes] = []
        self._bytes_without_content = 0
        self._parser = httptools.HttpRequestParser(self)
        self._parser.feed_data(b"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n")

    def decode(self, data: memoryview) -> bytes:
        """Return the content in the next bytes. Raises: HttpParserError."""
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            if not self.is_complete:
                raise httptools.HttpParserError("a chunk is not valid") from error
            self.is_followed = True
        content, self._pieces = b"".join(self._pieces), []
        self._bytes_without_content = 0 if content else self._bytes_without_content + len(data)
        if self._bytes_without_content > HEAD_BYTES:
            raise httptools.HttpParserError("the trailers are too long")
        return content

    def on_message_begin(self) -> None:
        self.is_followed = self.is_complete

    def on_body(self, piece: bytes) -> None:
        if not self.is_complete:
            self._pieces.append(piece)

    def on_message_complete(self) -> None:
        self.is_complete = True


async def _send_unchunked(cycle: RequestResponseCycle, send: Send, message: Message) -> None:
    """Keep uvicorn from sending chunks by HTTP/1.0, as nginx speaks it. There, a body ends with its connection."""
    cycle.chunked_encoding, cycle.expected_content_length = False, len(message.get("body", b""))
    await send(message)
