"""Serve the release to machines that are nodes, or are about to join."""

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
    async def program(request: Request) -> Response:
        name = request.path_params["name"]
        script = (await upgrades.offer()).script
        if script and name == SCRIPT:
            return PlainTextResponse(script, headers={"Cache-Control": "no-store"})
        path = next((path for path in files() if path.name == name), None)
        return FileResponse(path) if path else PlainTextResponse("This drive offers no such file.\n", 404)

    return [Route(PATH + "{name}", program)]
