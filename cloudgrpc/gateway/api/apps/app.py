"""Route the sync app requests that don't address a file by its path."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from starlette.responses import Response
from starlette.routing import Router

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.routing import BaseRoute
    from starlette.types import ASGIApp, Receive, Scope, Send

_APP_PATH_PATTERN = re.compile(r"/+(?:ocs|(?:status|index|remote)\.php)(?:/|\Z)")


class AppsApp:
    """An ASGI app that serves `routes`, and passes requests outside the sync apps' URL prefixes to `others`.

    Repeated and trailing slashes are removed from the path before routing.
    """

    def __init__(self, others: ASGIApp, routes: Sequence[BaseRoute]) -> None:
        self._others = others
        self._router = Router(routes, redirect_slashes=False, default=Response(status_code=404))

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if _APP_PATH_PATTERN.match(scope["path"]):
            await self._router({**scope, "path": re.sub("/+", "/", scope["path"]).rstrip("/")}, receive, send)
        else:
            await self._others(scope, receive, send)
