"""Sign an app in with Login Flow v2, and sign it out."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import JSONResponse, Response

from cloudgrpc.gateway.api.apps import ocs
from cloudgrpc.gateway.api.webdav.headers import get_access_key

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.gateway.actions.accounts.device_sign_in import DeviceSignIn
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

BEGIN_PATH = "/index.php/login/v2"
POLL_PATH = "/index.php/login/v2/poll"


class Login:
    """The sign-in and sign-out routes for the apps. `public_url` is the setting from [web]."""

    def __init__(self, sign_in: DeviceSignIn, access_keys: AccessKeys, public_url: str) -> None:
        self._sign_in = sign_in
        self._access_keys = access_keys
        self._public_url = public_url

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        return [
            runner.runner.build_route(BEGIN_PATH, self._begin, "AuthService/GetDeviceRequest", ["POST"]),
            runner.runner.build_route(POLL_PATH, self._poll, "AuthService/GetDeviceRequest", ["POST"]),
            ocs.build_route(runner, "GET", "/core/getapppassword", self._get_app_password, "AuthService/WhoAmI"),
            ocs.build_route(runner, "DELETE", "/core/apppassword", self._revoke_device_key, "AuthService/EndAccessKey"),
        ]

    async def _begin(self, request: Request) -> Response:
        name = request.headers.get("user-agent", "").encode("latin-1").decode(errors="replace")
        secret, token = await self._sign_in.begin(name)
        origin = ocs.get_origin(request, self._public_url)
        flow = {"poll": {"token": secret, "endpoint": origin + POLL_PATH}, "login": f"{origin}/connect/{token}"}
        return JSONResponse(flow, headers=ocs.HEADERS)

    async def _poll(self, request: Request) -> Response:
        credentials = await self._sign_in.collect((await ocs.read_fields(request)).get("token", ""))
        if credentials is None:
            # Android stops polling if the response has a body, so leave it empty.
            return Response(None, 404, ocs.HEADERS)
        granted = {
            "server": ocs.get_origin(request, self._public_url),
            "loginName": credentials[0],
            "appPassword": credentials[1],
        }
        return JSONResponse(granted, headers=ocs.HEADERS)

    async def _get_app_password(self, request: Request, _caller: Caller) -> object:
        """Exchange a QR code's password for an app password. It's already an access key, so return it unchanged."""
        return {"apppassword": get_access_key(request)}

    async def _revoke_device_key(self, _request: Request, caller: Caller) -> object:
        """Revoke the caller's key if it's a device key. A manually entered key may be used by other programs too."""
        if caller.key and caller.key.is_for_device:
            await self._access_keys.end(caller.account_id, caller.key.key_id)
        return []
