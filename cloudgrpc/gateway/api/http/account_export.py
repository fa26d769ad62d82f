"""Serve all the data stored about a user as a download: GET /account.json."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE
from cloudgrpc.gateway.api.http import conditional
from cloudgrpc.gateway.api.http.content_headers import build_content_headers
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.actions.accounts.self_service import AccountSelfService
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter

FILENAME = "account.json"


def build_routes(runner: HttpRequestRunner, accounts: Accounts, own_account: AccountSelfService) -> list[Route]:
    async def export(request: Request) -> Response:
        # The owner of a closed account can still export it.
        caller = await accounts.owner(runner.cookie.get_token(request))

        async def write_body(write: BodyWriter) -> None:
            async for piece in own_account.export(caller):
                await write(piece.encode())

        headers = {**build_content_headers(FILENAME, UNKNOWN_TYPE), "Cache-Control": "no-store"}
        return conditional.check_generated_response(request, StreamedResponse(write_body, headers))

    return [runner.build_route(f"/{FILENAME}", export, "AuthService/ExportAccount")]
