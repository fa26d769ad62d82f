"""Sign an app in by Login Flow v2, and out again."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import JSONResponse, Response

from cloudgrpc.api.apps import ocs
from cloudgrpc.api.webdav.headers import key_of

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.actions.accounts.device_sign_in import DeviceSignIn
    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.meta.accounts.accounts import Caller

BEGIN = "/index.php/login/v2"
POLL = "/index.php/login/v2/poll"


class Login:
    """`public_url`: as in [web]."""

    def __init__(self, sign_in: DeviceSignIn, access_keys: AccessKeys, public_url: str) -> None:
        self._sign_in = sign_in
        self._access_keys = access_keys
        self._public_url = public_url

    def routes(self, keys: KeyCalls) -> list[Route]:
        return [
            keys.calls.route(BEGIN, self._begin, "AuthService/GetDeviceRequest", ["POST"]),
            keys.calls.route(POLL, self._poll, "AuthService/GetDeviceRequest", ["POST"]),
            ocs.route(keys, "GET", "/core/getapppassword", self._same_key, "AuthService/WhoAmI"),
            ocs.route(keys, "DELETE", "/core/apppassword", self._end, "AuthService/EndAccessKey"),
        ]

    async def _begin(self, request: Request) -> Response:
        name = request.headers.get("user-agent", "").encode("latin-1").decode(errors="replace")
        secret, token = await self._sign_in.begin(name)
        origin = ocs.origin_of(request, self._public_url)
        flow = {"poll": {"token": secret, "endpoint": origin + POLL}, "login": f"{origin}/connect/{token}"}
        return JSONResponse(flow, headers=ocs.HEADERS)

    async def _poll(self, request: Request) -> Response:
        found = await self._sign_in.collect((await ocs.fields_of(request)).get("token", ""))
        if found is None:
            # The body is empty, because Android would stop asking after any body.
            return Response(None, 404, ocs.HEADERS)
        granted = {"server": ocs.origin_of(request, self._public_url), "loginName": found[0], "appPassword": found[1]}
        return JSONResponse(granted, headers=ocs.HEADERS)

    async def _same_key(self, request: Request, _caller: Caller) -> object:
        """Answer an app that wants to exchange the password of a QR code, which is a key already."""
        return {"apppassword": key_of(request)}

    async def _end(self, _request: Request, caller: Caller) -> object:
        """End the key of a device. One that a person has typed in may serve other programs, too."""
        if caller.key and caller.key.is_for_device:
            await self._access_keys.end(caller.account_id, caller.key.key_id)
        return []
