"""Keep shared caches from giving one user's response to anyone else.

Cache-Control isn't enough. Nginx Proxy Manager's "Cache Assets" ignores it for any URL that ends in .jpg or .png, but
it does obey Vary.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.datastructures import Headers, MutableHeaders

from cloudgrpc.core.files import link_urls
from cloudgrpc.core.s3 import presigned

if TYPE_CHECKING:
    from starlette.types import ASGIApp, Message, Receive, Scope, Send

CREDENTIAL_HEADERS = ("Cookie", "Authorization")


class PrivateResponseMiddleware:
    """Treats every response as private, unless its Cache-Control says that it's public."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def send_marked(message: Message) -> None:
            if message["type"] == "http.response.start":
                message.setdefault("headers", [])
                _mark_private(scope, MutableHeaders(scope=message))
            await send(message)

        await self._app(scope, receive, send_marked)


def _mark_private(scope: Scope, headers: MutableHeaders) -> None:
    caching = headers.setdefault("Cache-Control", "no-store")
    if caching.startswith("public"):
        return
    # "*" stops a cache from storing the response at all, so a disabled link or revoked key stops working immediately.
    # The web app can't use it, because browsers wouldn't keep its files and thumbnails either.
    is_link = scope["path"].startswith(link_urls.PATH) or presigned.is_presigned(scope["query_string"])
    uses_link_or_key = is_link or "authorization" in Headers(scope=scope)
    if uses_link_or_key and "max-age" not in caching:
        headers["Vary"] = "*"
    else:
        # This must be a single line, because nginx before 1.23 only reads the last one.
        headers["Vary"] = ", ".join([*headers.getlist("vary"), *CREDENTIAL_HEADERS])
