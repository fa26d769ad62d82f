"""Serve all the data stored about a user as a download: GET /account.json."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.http import conditional
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.actions.accounts.accounts import Accounts
    from cloudgrpc.actions.accounts.self_service import AccountSelfService
    from cloudgrpc.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.api.http.streamed_response import BodyWriter

FILENAME = "account.json"


def routes(calls: HttpRequestRunner, accounts: Accounts, own_account: AccountSelfService) -> list[Route]:
    async def export(request: Request) -> Response:
        # The owner of a closed account can still export it.
        caller = await accounts.owner(calls.cookie.get_token(request))

        async def write_body(write: BodyWriter) -> None:
            async for piece in own_account.export(caller):
                await write(piece.encode())

        headers = {**content_headers(FILENAME, UNKNOWN_TYPE), "Cache-Control": "no-store"}
        return conditional.generated(request, StreamedResponse(write_body, headers))

    return [calls.route(f"/{FILENAME}", export, "AuthService/ExportAccount")]
