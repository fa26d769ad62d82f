"""Return empty responses for features that we don't support, so the apps show nothing instead of an error."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from starlette.responses import Response
from starlette.routing import Route

from cloudgrpc.api.apps import ocs

if TYPE_CHECKING:
    from starlette.requests import Request

    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.meta.accounts.accounts import Caller

_NOBODY: dict[str, object] = dict.fromkeys(
    ("users", "groups", "remotes", "remote_groups", "emails", "circles", "rooms"), ()
)
ANSWERS: dict[str, object] = {
    "/core/navigation/apps": (),
    "/apps/activity/api/v2/activity": (),
    "/apps/activity/api/v2/activity/{filter}": (),
    "/apps/dashboard/api/v1/widgets": {},
    "/apps/files/api/v1/directEditing": {"editors": {}, "creators": {}},
    "/apps/files_sharing/api/v1/sharees": {"exact": _NOBODY, "lookup": (), "lookupEnabled": False, **_NOBODY},
    "/apps/user_status/api/v1/predefined_statuses": (),
    # Android's status model doesn't allow a null icon.
    "/apps/user_status/api/v1/user_status": {"status": "offline", "message": None, "icon": "", "clearAt": None},
}


def routes(keys: KeyCalls) -> list[Route]:
    return [
        # Without this route, Android never starts uploads that are waiting for Wi-Fi.
        Route("/index.php/204", _is_online),
        *(ocs.route(keys, "GET", path, partial(_given, data), "AuthService/WhoAmI") for path, data in ANSWERS.items()),
    ]


async def _is_online(_request: Request) -> Response:
    return Response(status_code=204)


async def _given(data: object, _request: Request, _caller: Caller) -> object:
    return data
