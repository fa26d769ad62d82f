"""Send HTTP requests from many slow devices in one event loop, at little cost."""

from __future__ import annotations

import asyncio
import base64
import json
import socket
import time
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import h11

import environment
from bench.drive import COOKIE

if TYPE_CHECKING:
    import ssl
    from collections.abc import Iterator, Mapping

RECORD_BYTES = 16 << 10  # of TLS
REQUEST_S = 120.0
REPORTED_FAILURES = 3
SLOW_BUFFER_BYTES = 64 << 10  # the system's own would hide a slow reader for megabytes


class RequestFailed(Exception):
    pass


@dataclass
class Server:
    """`sources`: the addresses that devices take in turn. `done`: counts "answers", "failures" and "bytes"."""

    host: str
    port: int
    tls: ssl.SSLContext
    sources: Iterator[str]
    done: Counter[str] = field(default_factory=Counter)

    def app(self, key: str) -> Device:
        return Device(self, {"Authorization": f"Basic {base64.b64encode(f':{key}'.encode()).decode()}"})

    def browser(self, token: str = "") -> Device:
        origin = {"Origin": f"https://{self.host}:{self.port}", "Sec-Fetch-Site": "same-origin"}
        return Device(self, origin | ({"Cookie": f"{COOKIE}={token}"} if token else {}))


@dataclass(frozen=True)
class Pace:
    """A line of `mbit_s`, 0 for no limit. Only the bytes from `start` to `end` of a body are slow."""

    mbit_s: float = 0
    start: int = 0
    end: int = 1 << 62
    leaves: bool = False  # after the first byte of the answer

    def due_s(self, moved_bytes: int) -> float:
        return max(0, min(moved_bytes, self.end) - self.start) * 8 / 1e6 / self.mbit_s if self.mbit_s else 0


FAST = Pace()
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter, h11.Connection]


class Device:
    """A client that keeps its connections, and opens another for each request that runs beside others."""

    def __init__(self, server: Server, headers: Mapping[str, str]) -> None:
        self._server = server
        self._headers = {"Host": f"{server.host}:{server.port}", **headers}
        self._source = next(server.sources)
        self._idle: list[Connection] = []

    async def call(self, method: str, **request: object) -> Any:
        body = json.dumps(request).encode()
        kind = {"Content-Type": "application/json"}
        return json.loads(await self.request("POST", f"/api/{method}", body, kind))

    async def request(
        self, verb: str, target: str, body: bytes = b"", headers: Mapping[str, str] | None = None, pace: Pace = FAST
    ) -> bytes:
        """Return the body of a successful answer. Raises: RequestFailed."""
        named = {**self._headers, "Content-Length": str(len(body)), **(headers or {})}
        connection = None
        try:
            async with asyncio.timeout(REQUEST_S):
                connection = self._idle.pop() if self._idle else await self._connect(pace)
                await self._send(
                    connection, h11.Request(method=verb, target=target, headers=[*named.items()]), body, pace
                )
                answer = await self._receive(connection, FAST if body else pace)
            if connection[2].their_state is h11.DONE:
                connection[2].start_next_cycle()
                self._idle.append(connection)
                connection = None
        except (OSError, h11.ProtocolError, RequestFailed) as error:
            self._server.done["failures"] += 1
            if self._server.done["failures"] <= REPORTED_FAILURES:
                environment.say(f"  {verb} failed: {error!r}")
            raise RequestFailed(f"{verb} {target[:40]}: {error!r}") from error
        finally:
            if connection:
                connection[1].transport.abort()
        self._server.done["answers"] += 1
        return answer

    async def first_byte(self, target: str) -> None:
        """Ask for a video as a player does, and hang up at its first byte. Raises: RequestFailed."""
        await self.request("GET", target, headers={"Range": "bytes=0-"}, pace=Pace(leaves=True))

    async def _connect(self, pace: Pace) -> Connection:
        line = socket.socket()
        server = self._server
        try:
            line.setblocking(False)
            line.bind((self._source, 0))
            if pace.mbit_s:
                line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, SLOW_BUFFER_BYTES)
            await asyncio.get_running_loop().sock_connect(line, (server.host, server.port))
        except BaseException:
            line.close()
            raise
        reader, writer = await asyncio.open_connection(sock=line, ssl=server.tls, server_hostname=server.host)
        return reader, writer, h11.Connection(h11.CLIENT)

    async def _send(self, connection: Connection, head: h11.Request, body: bytes, pace: Pace) -> None:
        (_, writer, http) = connection
        began = time.monotonic()
        writer.write(http.send(head))
        step = RECORD_BYTES if pace.mbit_s else 1 << 20
        for start in range(0, len(body), step):
            await _wait_until(began + pace.due_s(start))
            if writer.is_closing():
                raise ConnectionResetError
            writer.write(http.send(h11.Data(data=(piece := body[start : start + step]))))
            await writer.drain()
            self._server.done["bytes"] += len(piece)
        http.send(h11.EndOfMessage())

    async def _receive(self, connection: Connection, pace: Pace) -> bytes:
        (reader, _, http) = connection
        began = 0.0
        status = 0
        body = bytearray()
        while not isinstance(event := http.next_event(), h11.EndOfMessage):
            if event is h11.NEED_DATA:
                await _wait_until(began + pace.due_s(len(body)))
                http.receive_data(await reader.read(SLOW_BUFFER_BYTES if pace.mbit_s else 1 << 20))
            elif isinstance(event, h11.Response):
                began = time.monotonic()
                status = event.status_code
            elif isinstance(event, h11.Data):
                body += event.data
                self._server.done["bytes"] += len(event.data)
                if pace.leaves:
                    break
        if status >= 400:
            raise RequestFailed(f"{status} {bytes(body[:200])!r}")
        return bytes(body)


async def _wait_until(moment: float) -> None:
    if (wait_s := moment - time.monotonic()) > 0:
        await asyncio.sleep(wait_s)
