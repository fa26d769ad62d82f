"""Serve the metrics and health of a gateway or node over HTTP: /metrics, /healthz and /readyz."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from prometheus_client import CONTENT_TYPE_LATEST, generate_latest
from starlette.applications import Starlette
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route

from cloudgrpc import __version__

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from prometheus_client import CollectorRegistry
    from starlette.requests import Request

    from cloudgrpc.core.monitoring.readiness import ReadinessResult


class MonitoredServer(Protocol):
    """A gateway or node that can be monitored."""

    registry: CollectorRegistry

    async def refresh(self) -> None:
        """Update the metrics in the registry. Never fails."""

    @property
    def look(self) -> Callable[[], Awaitable[ReadinessResult]]:
        """The function that reports whether the process is ready."""


def build_app(server: MonitoredServer) -> Starlette:
    return Starlette(routes=build_routes(server))


def build_routes(server: MonitoredServer) -> list[Route]:
    async def serve_metrics(_request: Request) -> Response:
        await server.refresh()
        return Response(generate_latest(server.registry), media_type=CONTENT_TYPE_LATEST)

    async def check_liveness(_request: Request) -> Response:
        return PlainTextResponse("ok\n")

    async def check_readiness(_request: Request) -> Response:
        state = await server.look()
        answer = {"ready": not state.troubles, "troubles": state.troubles, "version": __version__}
        return JSONResponse(answer, 503 if state.troubles else 200)

    return [Route("/metrics", serve_metrics), Route("/healthz", check_liveness), Route("/readyz", check_readiness)]


def probe_route(path: str, is_true: Callable[[], Awaitable[bool]]) -> Route:
    async def respond(_request: Request) -> Response:
        return Response(status_code=200 if await is_true() else 503)

    return Route(path, respond)
