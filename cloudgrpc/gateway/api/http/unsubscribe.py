"""Handle the "Unsubscribe" button in email clients (one-click unsubscribe, RFC 8058) for one type of email.

The recipient's email provider sends a POST, without cookies, to the URL in the `List-Unsubscribe` header. A GET to the
same URL opens the web app, which changes nothing until the user clicks a button, because email scanners follow links.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import PlainTextResponse

from cloudgrpc.core.accounts.email_topics import UNSUBSCRIBE_PATH

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.accounts.notification_lists import NotificationLists
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner


def build_routes(runner: HttpRequestRunner, notifications: NotificationLists) -> list[Route]:
    async def unsubscribe(request: Request) -> Response:
        await notifications.set_subscription(request.query_params.get("token", ""), is_wanted=False)
        return PlainTextResponse("Unsubscribed.\n")

    return [runner.build_route(UNSUBSCRIBE_PATH, unsubscribe, "HistoryService/SetShareMails", ["POST"])]
