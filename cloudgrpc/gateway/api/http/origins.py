"""Track which of the server's URLs a request came through, such as the home address or a tunnel's hostname."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from starlette.datastructures import Headers

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.types import ASGIApp, Receive, Scope, Send

# The [web] other_urls entry that matches the current request's host, or "" if none does.
OTHER_URL: ContextVar[str] = ContextVar("other_url", default="")


def is_secure(*, at_public_url: bool) -> bool:
    """Return whether the current request's browser uses HTTPS. `at_public_url` is the value for the main URL.

    This depends only on the settings. No header can downgrade a URL that starts with https.
    """
    other_url = OTHER_URL.get()
    return other_url.startswith("https:") if other_url else at_public_url


class OtherUrlMiddleware:
    """ASGI middleware that sets `OTHER_URL` from the Host header."""

    def __init__(self, app: ASGIApp, other_urls: Sequence[str]) -> None:
        self._app = app
        self._by_host = {_normalise_host(urlsplit(url).netloc): url.rstrip("/") for url in other_urls}

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        host = _normalise_host(Headers(scope=scope).get("host", ""))
        reset_token = OTHER_URL.set(self._by_host.get(host, ""))
        try:
            await self._app(scope, receive, send)
        finally:
            OTHER_URL.reset(reset_token)


def _normalise_host(netloc: str) -> str:
    """Normalise a host the way browsers send it: in lower case, without a default port."""
    return netloc.lower().removesuffix(":80").removesuffix(":443")
