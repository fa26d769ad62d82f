"""Return empty responses for features that we don't support, so the apps show nothing instead of an error."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from starlette.responses import Response
from starlette.routing import Route

from cloudgrpc.gateway.api.apps import ocs

if TYPE_CHECKING:
    from starlette.requests import Request

    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

_NO_SHAREES: dict[str, object] = dict.fromkeys(
    ("users", "groups", "remotes", "remote_groups", "emails", "circles", "rooms"), ()
)
RESPONSES: dict[str, object] = {
    "/core/navigation/apps": (),
    "/apps/activity/api/v2/activity": (),
    "/apps/activity/api/v2/activity/{filter}": (),
    "/apps/dashboard/api/v1/widgets": {},
    "/apps/files/api/v1/directEditing": {"editors": {}, "creators": {}},
    "/apps/files_sharing/api/v1/sharees": {"exact": _NO_SHAREES, "lookup": (), "lookupEnabled": False, **_NO_SHAREES},
    "/apps/user_status/api/v1/predefined_statuses": (),
    # Android's status model doesn't allow a null icon.
    "/apps/user_status/api/v1/user_status": {"status": "offline", "message": None, "icon": "", "clearAt": None},
}


def build_routes(runner: AccessKeyRequestRunner) -> list[Route]:
    return [
        # Without this route, Android never starts uploads that are waiting for Wi-Fi.
        Route("/index.php/204", _handle_connectivity_check),
        *(
            ocs.build_route(runner, "GET", path, partial(_return_data, data), "AuthService/WhoAmI")
            for path, data in RESPONSES.items()
        ),
    ]


async def _handle_connectivity_check(_request: Request) -> Response:
    return Response(status_code=204)


async def _return_data(data: object, _request: Request, _caller: Caller) -> object:
    return data
