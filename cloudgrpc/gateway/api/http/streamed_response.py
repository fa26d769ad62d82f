"""Stream a response while its body is still being read or generated."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING

from starlette.responses import Response

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from starlette.types import Receive, Scope, Send

    Buffer = bytes | memoryview


# The interval between the newlines that stop a client from timing out during slow work.
KEEP_ALIVE_S = 2.0


@dataclass(frozen=True)
class BodyWriter:
    """A callable that sends a piece of a response body.

    `delivered_bytes` increases as the client receives data, even partway through a piece.
    """

    send: Callable[[Buffer], Awaitable[None]]
    delivered_bytes: Callable[[], int]

    def __call__(self, data: Buffer) -> Awaitable[None]:
        return self.send(data)


class StreamedResponse(Response):
    """A response whose body is sent by `write_body(write)`. `write` returns when the client is ready for more.

    If `write_body` raises an exception, the connection is aborted; see `servers.http_connection`.
    """

    def __init__(
        self, write_body: Callable[[BodyWriter], Awaitable[None]], headers: Mapping[str, str], status_code: int = 200
    ) -> None:
        # Skip Response.__init__, which would add a Content-Length of 0.
        self.status_code = status_code
        self.background = None
        self.init_headers(headers)
        self._write_body = write_body
        # An optional callback that receives the length of each piece. It can raise an exception to abort the response.
        self.check: Callable[[int], Awaitable[None]] | None = None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def write(data: Buffer) -> None:
            if self.check:
                await self.check(len(data))
            await send({"type": "http.response.body", "body": data, "more_body": True})

        await send({"type": "http.response.start", "status": self.status_code, "headers": self.raw_headers})
        if scope["method"] != "HEAD":
            await self._write_body(BodyWriter(write, scope["cloudgrpc.delivered_bytes"]))
        await send({"type": "http.response.body", "body": b"", "more_body": False})


async def await_with_keep_alive[T](work: Awaitable[T], write: BodyWriter) -> T:
    """Await `work` and return its result, sending newlines in the meantime to keep the connection alive."""
    task = asyncio.ensure_future(work)
    try:
        while not (await asyncio.wait({task}, timeout=KEEP_ALIVE_S))[0]:
            await write(b"\n")
        return task.result()
    finally:
        task.cancel()
