"""Store a browser's device token in a cookie."""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.core.nodes.peers import PeerInfo
from cloudgrpc.gateway.api.http import origins
from cloudgrpc.gateway.api.http.session_cookie import MAX_AGE_S

if TYPE_CHECKING:
    from starlette.requests import HTTPConnection

    from cloudgrpc.core.accounts.devices import DeviceKey


class DeviceCookie:
    """The device cookie for one cluster.

    `secure` says whether browsers connect over HTTPS, and `port` is the [web] port.
    """

    def __init__(self, key: DeviceKey, *, secure: bool, port: int) -> None:
        self._key = key
        self._is_public_url_secure = secure
        self._port = port

    @property
    def _is_secure(self) -> bool:
        return origins.is_secure(at_public_url=self._is_public_url_secure)

    @property
    def _name(self) -> str:
        return "__Host-cloudgrpc-device" if self._is_secure else f"cloudgrpc-device-{self._port}"

    def identify(self, request: HTTPConnection, peer: PeerInfo) -> PeerInfo:
        """Return the visitor, with their device filled in if the request has the cookie."""
        return self._key.identify(peer, request.cookies.get(self._name, ""))

    def header_if_missing(self, request: HTTPConnection) -> str:
        """Return a Set-Cookie header that lasts until the browser closes, or "" if it already has the cookie."""
        if self.identify(request, PeerInfo()).device:
            return ""
        response = Response()
        self.set(response, self._key.token(secrets.token_hex(16)), None)
        return response.headers["Set-Cookie"]

    def set(self, response: Response, token: str, max_age: int | None = MAX_AGE_S) -> None:
        response.set_cookie(self._name, token, max_age, secure=self._is_secure, httponly=True)
