"""A lightweight HTTP load generator that simulates many slow devices in one event loop.

It shares CPU cores with the servers under test, so it speaks HTTP/1.1 through h11 on raw streams. Slow connections are
simulated by pacing: each piece of a body is delayed until a slow connection would have delivered it.
"""

from __future__ import annotations

import asyncio
import base64
import gzip
import json
import socket
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import h11
import uvloop

import environment
from bench.drive import COOKIE

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable, Coroutine, Iterator, Mapping

T = TypeVar("T")

REQUEST_TIMEOUT_S = 120.0
MAX_REPORTED_FAILURES = 3
FAST_PIECE_BYTES = 1 << 20

# A slow device sends one TLS record at a time.
SLOW_PIECE_BYTES = 16 << 10

# The default receive buffer is so large that the server could send megabytes before noticing a slow reader.
SLOW_BUFFER_BYTES = 64 << 10

# The maximum length of a blocking wait. If a signal arrives just as a wait starts, Python doesn't handle it until the
# wait ends.
SIGNAL_CHECK_INTERVAL_S = 0.1


class RequestFailed(Exception):
    """The server rejected a request or didn't respond."""


@dataclass
class LoadTotals:
    """Running totals for all devices. `body_bytes` counts both directions."""

    answers: int = 0
    failures: int = 0
    body_bytes: int = 0


@dataclass
class LoadTarget:
    """The server under load. `sources` yields the source IP address for each new device."""

    host: str
    port: int
    tls: ssl.SSLContext
    sources: Iterator[str]
    totals: LoadTotals = field(default_factory=LoadTotals)
    # Since 0.5.0, the web app fetches a whole screen of thumbnails in one request.
    batches_thumbnails: bool = False

    def app(self, key: str) -> SimulatedDevice:
        """Return a device that authenticates with an access key, like a sync app."""
        credentials = base64.b64encode(f":{key}".encode()).decode()
        return SimulatedDevice(self, {"Authorization": f"Basic {credentials}"})

    def browser(self, token: str = "") -> SimulatedDevice:
        """Return a device that behaves like the web app. Without a session token, it's an anonymous visitor."""
        headers = {"Origin": f"https://{self.host}:{self.port}", "Sec-Fetch-Site": "same-origin"}
        if token:
            headers["Cookie"] = f"{COOKIE}={token}"
        return SimulatedDevice(self, headers)


@dataclass(frozen=True)
class BandwidthProfile:
    """A bandwidth limit of `mbit_s`, or no limit if that is 0.

    Only the body's bytes from `start` to `end` are throttled.
    """

    mbit_s: float = 0
    start: int = 0
    end: int = 1 << 62
    hangs_up_at_first_byte: bool = False

    def due_s(self, moved_bytes: int) -> float:
        """Return how long the first `moved_bytes` of a body take at this pace."""
        if not self.mbit_s:
            return 0
        slow_bytes = max(0, min(moved_bytes, self.end) - self.start)
        return slow_bytes * 8 / 1e6 / self.mbit_s


FAST = BandwidthProfile()


class DeviceConnection(NamedTuple):
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    http: h11.Connection


class SimulatedDevice:
    """A client that reuses its connections and opens an extra one for each concurrent request."""

    def __init__(self, server: LoadTarget, headers: Mapping[str, str]) -> None:
        self.server = server
        self._headers = {"Host": f"{server.host}:{server.port}", "Accept-Encoding": "gzip", **headers}
        self._source = next(server.sources)
        self._idle: list[DeviceConnection] = []

    async def call(self, method: str, **request: object) -> Any:
        """Call an RPC the way the web app does, and return the decoded response.

        Raises: RequestFailed.
        """
        body = json.dumps(request).encode()
        response = await self.request("POST", f"/api/{method}", body, {"Content-Type": "application/json"})
        return json.loads(response)

    async def request(
        self,
        verb: str,
        target: str,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
        pace: BandwidthProfile = FAST,
    ) -> bytes:
        """Send a request and return the body of its successful response.

        `pace` applies to the request body if there is one, and otherwise to the response body.

        Raises: RequestFailed.
        """
        all_headers = {**self._headers, "Content-Length": str(len(body)), **(headers or {})}
        totals = self.server.totals
        try:
            head = h11.Request(method=verb, target=target, headers=list(all_headers.items()))
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                response = await self._exchange(head, body, pace)
        except (OSError, h11.ProtocolError, RequestFailed) as error:
            totals.failures += 1
            if totals.failures <= MAX_REPORTED_FAILURES:
                environment.say(f"  {verb} failed: {error!r}")
            raise RequestFailed(f"{verb} {target[:40]}: {error!r}") from error
        totals.answers += 1
        return response

    async def fetch_first_byte(self, target: str) -> None:
        """Request a video the way a player does, and disconnect after the first byte.

        Raises: RequestFailed.
        """
        await self.request(
            "GET", target, headers={"Range": "bytes=0-"}, pace=BandwidthProfile(hangs_up_at_first_byte=True)
        )

    async def _exchange(self, head: h11.Request, body: bytes, pace: BandwidthProfile) -> bytes:
        """Send a request and read the response. Keep the connection only if it can be reused."""
        connection = self._idle.pop() if self._idle else await self._connect(pace)
        try:
            await self._send(connection, head, body, pace)
            response = await self._receive(connection, FAST if body else pace)
        except BaseException:
            connection.writer.transport.abort()
            raise
        if connection.http.their_state is h11.DONE:
            connection.http.start_next_cycle()
            self._idle.append(connection)
        else:
            connection.writer.transport.abort()
        return response

    async def _connect(self, pace: BandwidthProfile) -> DeviceConnection:
        server = self.server
        tcp = socket.socket()
        try:
            tcp.setblocking(False)
            tcp.bind((self._source, 0))
            if pace.mbit_s:
                tcp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, SLOW_BUFFER_BYTES)
            await asyncio.get_running_loop().sock_connect(tcp, (server.host, server.port))
        except BaseException:
            tcp.close()
            raise
        reader, writer = await asyncio.open_connection(sock=tcp, ssl=server.tls, server_hostname=server.host)
        return DeviceConnection(reader, writer, h11.Connection(h11.CLIENT))

    async def _send(self, connection: DeviceConnection, head: h11.Request, body: bytes, pace: BandwidthProfile) -> None:
        _, writer, http = connection
        began = time.monotonic()
        writer.write(http.send(head))
        piece_bytes = SLOW_PIECE_BYTES if pace.mbit_s else FAST_PIECE_BYTES
        for start in range(0, len(body), piece_bytes):
            await _wait_until(began + pace.due_s(start))
            if writer.is_closing():
                raise ConnectionResetError
            piece = body[start : start + piece_bytes]
            writer.write(http.send(h11.Data(data=piece)))
            await writer.drain()
            self.server.totals.body_bytes += len(piece)

        # A body with a Content-Length has no terminator, so this only advances h11's state.
        http.send(h11.EndOfMessage())

    async def _receive(self, connection: DeviceConnection, pace: BandwidthProfile) -> bytes:
        reader, _, http = connection
        piece_bytes = SLOW_BUFFER_BYTES if pace.mbit_s else FAST_PIECE_BYTES
        body_began = 0.0
        status = 0
        is_compressed = False
        body = bytearray()
        while True:
            event = http.next_event()
            if event is h11.NEED_DATA:
                await _wait_until(body_began + pace.due_s(len(body)))
                http.receive_data(await reader.read(piece_bytes))
            elif isinstance(event, h11.Response):
                body_began = time.monotonic()
                status = event.status_code
                is_compressed = (b"content-encoding", b"gzip") in event.headers
            elif isinstance(event, h11.Data):
                body += event.data
                self.server.totals.body_bytes += len(event.data)
                if pace.hangs_up_at_first_byte:
                    break
            elif isinstance(event, h11.EndOfMessage):
                break
        content = gzip.decompress(body) if is_compressed else bytes(body)
        if status >= HTTPStatus.BAD_REQUEST:
            raise RequestFailed(f"{status} {content[:200]!r}")
        return content


def run_load(load: Coroutine[object, object, T], call_inside: Callable[[Callable[[], T]], T]) -> T:
    """Run a load in its own event loop, cancelling it on Ctrl-C.

    `call_inside` runs a function in the devices' network namespace.
    """
    interrupted = Future[None]()

    async def until_interrupted() -> T:
        task = asyncio.create_task(load)
        asyncio.wrap_future(interrupted).add_done_callback(lambda _: task.cancel())
        return await task

    # `call_inside` keeps waiting for the load after Ctrl-C, so it mustn't block the thread that receives the signal.
    with ThreadPoolExecutor(1) as thread:
        try:
            running = thread.submit(call_inside, lambda: uvloop.run(until_interrupted()))
            while not running.done():
                wait([running], SIGNAL_CHECK_INTERVAL_S)
            return running.result()
        except KeyboardInterrupt:
            interrupted.set_result(None)
            raise


async def _wait_until(moment: float) -> None:
    wait_s = moment - time.monotonic()
    if wait_s > 0:
        await asyncio.sleep(wait_s)
