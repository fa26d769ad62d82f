"""Serve the program's release over HTTP, so that a machine can become a node, or upgrade, without any other source.

The routes need no sign-in, because a new machine has no credentials yet, and the program is no secret.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import FileResponse, PlainTextResponse, Response
from starlette.routing import Route

from cloudgrpc.core.nodes.offer import PATH, SCRIPT

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from starlette.requests import Request

    from cloudgrpc.actions.nodes.upgrades import NodeUpgrades


def routes(upgrades: NodeUpgrades, files: Callable[[], list[Path]]) -> list[Route]:
    """Return the route for the install script, and for the release's files, which `files` lists."""

    async def program(request: Request) -> Response:
        name = request.path_params["name"]
        offer = await upgrades.offer()
        if name == SCRIPT and offer.script:
            # The script keeps its name in every release, so no cache may keep it.
            return PlainTextResponse(offer.script, headers={"Cache-Control": "no-store"})
        # The requested name is only compared, and never joined to a path, so it cannot reach any other file.
        for path in files():
            if path.name == name:
                return FileResponse(path)
        return PlainTextResponse("This file isn't available on this server.\n", status_code=404)

    return [Route(PATH + "{name}", program)]
