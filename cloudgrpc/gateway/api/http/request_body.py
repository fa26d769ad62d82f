"""Read a file's content from an HTTP request body, through the interface that the upload code expects."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from starlette.requests import Request

EMPTY_BUFFER = memoryview(b"")


class RequestBody:
    """A request body limited to `max_bytes`, or unlimited if `max_bytes` is None."""

    def __init__(self, request: Request, max_bytes: int | None = None) -> None:
        self._receive = request.receive
        self._left = max_bytes
        self._has_more = True
        self._is_broken = False
        self._waits_since: float | None = None

    @property
    def silence_s(self) -> float:
        """How long the current read has been waiting for data from the client, or 0 if no read is waiting."""
        return 0.0 if self._waits_since is None else clock.monotonic() - self._waits_since

    async def read(self) -> memoryview:
        """Return the next piece of the body, or an empty buffer at the end.

        A dropped connection also looks like the end, so the caller must know how many bytes to expect.

        Raises: InvalidField if the body is too long. The error is raised before the last allowed byte is returned.
        """
        while self._has_more:
            data = await self._receive_next()
            if self._left is not None:
                self._left -= len(data)
                while self._has_more and not self._left:
                    self._left -= len(await self._receive_next())
                if self._left < 0:
                    raise InvalidField(field="body", reason="exceeds the remaining size of the file")
            if data:
                return data
        return EMPTY_BUFFER

    async def read_strict(self) -> memoryview:
        """Return the next piece of a body whose length may be unknown.

        Raises: InvalidField if the connection drops.
        """
        data = await self.read()
        if self._is_broken:
            raise InvalidField(field="body", reason="is incomplete")
        return data

    async def _receive_next(self) -> memoryview:
        self._waits_since = clock.monotonic()
        try:
            message = await self._receive()
        finally:
            self._waits_since = None
        self._is_broken = message["type"] == "http.disconnect"
        self._has_more = message.get("more_body", False)
        return memoryview(message.get("body", b""))


def get_content_length(request: Request) -> int | None:
    """Return the request's Content-Length, or None if the client didn't send a valid one."""
    text = request.headers.get("content-length", "")
    return int(text) if text.isascii() and text.isdigit() else None
