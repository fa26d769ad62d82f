"""Serve security.txt (RFC 9116), which tells security researchers where to report vulnerabilities."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING
from urllib.parse import quote

from starlette.responses import PlainTextResponse
from starlette.routing import Route

from cloudgrpc.common.system import clock

if TYPE_CHECKING:
    from starlette.requests import Request

PATH = "/.well-known/security.txt"

# How long a downloaded copy stays valid. The RFC recommends less than a year.
VALID_FOR = timedelta(days=30)


def build_routes(contact: str) -> list[Route]:
    """Return the security.txt route. `contact` comes from [web]; if it's empty, the route returns 404."""
    uri = contact if contact.startswith("https://") else f"mailto:{quote(contact, safe='@+')}"

    async def serve_security_txt(_request: Request) -> PlainTextResponse:
        if not contact:
            return PlainTextResponse("The admin hasn't set a contact address for security reports.\n", 404)
        return PlainTextResponse(f"Contact: {uri}\nExpires: {clock.utc_now() + VALID_FOR:%Y-%m-%dT00:00:00Z}\n")

    return [Route(PATH, serve_security_txt)]
