"""Compress listings for clients that accept gzip."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.middleware.gzip import GZipMiddleware
from starlette.responses import Response

if TYPE_CHECKING:
    from starlette.types import Receive, Scope, Send

# Shorter bodies aren't compressed, because they already fit in one packet.
PACKET_BYTES = 1400

GZIP_LEVEL = 4


class CompressedResponse(Response):
    """Wraps another response and compresses it, using a thread for large pieces.

    The response must not contain a secret alongside text that other people control, because the compressed length would
    leak the secret (BREACH).
    """

    def __init__(self, plain: Response) -> None:
        self.status_code = plain.status_code
        self.raw_headers = plain.raw_headers
        # Without the empty tuple, the middleware would process its list of already compressed media types twice for
        # each response.
        self._app = GZipMiddleware(plain, PACKET_BYTES, GZIP_LEVEL, exclude_content_types=())

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._app(scope, receive, send)
