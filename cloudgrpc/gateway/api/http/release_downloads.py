"""Serve the CloudGrpc release over HTTP, so that a machine can become a node or upgrade without any other source.

These routes don't require sign-in, because a new machine has no credentials yet and the software isn't secret.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import FileResponse, PlainTextResponse, Response
from starlette.routing import Route

from cloudgrpc.core.nodes.offered_release import PATH, SCRIPT

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from starlette.requests import Request

    from cloudgrpc.gateway.actions.nodes.upgrades import NodeUpgrades


def build_routes(upgrades: NodeUpgrades, files: Callable[[], list[Path]]) -> list[Route]:
    """Return the route that serves the install script and the release files listed by `files`."""

    async def serve_release_file(request: Request) -> Response:
        name = request.path_params["name"]
        offer = await upgrades.offer()
        if name == SCRIPT and offer.script:
            # The script has the same name in every release, so it must not be cached.
            return PlainTextResponse(offer.script, headers={"Cache-Control": "no-store"})
        # The requested name is only compared, never joined to a path, so it can't reach any other file.
        for path in files():
            if path.name == name:
                return FileResponse(path)
        return PlainTextResponse("This file isn't available on this server.\n", status_code=404)

    return [Route(PATH + "{name}", serve_release_file)]
