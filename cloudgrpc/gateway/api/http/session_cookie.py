"""Store a browser's session token in an HttpOnly cookie."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.gateway.api.http import origins

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

# Marks a persistent cookie, which survives closing the browser. Session tokens never contain a dot.
PERSISTENT_PREFIX = "stay."

# The longest cookie lifetime that browsers allow. The server decides when the session itself expires.
MAX_AGE_S = 400 * 86400


class SessionCookie:
    """A gateway's session cookie.

    `secure` is True if browsers reach the gateway over HTTPS. `port` is the port set in [web].
    """

    def __init__(self, *, secure: bool, port: int) -> None:
        self._is_public_url_secure = secure
        self._port = port

    @property
    def is_secure(self) -> bool:
        return origins.is_secure(at_public_url=self._is_public_url_secure)

    @property
    def name(self) -> str:
        # All ports on a host share the same cookies, and one machine may run several clusters.
        return "__Host-cloudgrpc" if self.is_secure else f"cloudgrpc-{self._port}"

    @property
    def signed_out_name(self) -> str:
        """The cookie that the web app sets to sign out. It can't delete the session cookie, and may be offline."""
        return f"{self.name}-signed-out"

    def get_token(self, request: Request) -> str:
        """Return the session token, or "" if there is none or the user has signed out."""
        return "" if request.cookies.get(self.signed_out_name) else self.get_token_to_end(request)

    def get_token_to_end(self, request: Request) -> str:
        """Return the session token even if the user has signed out. Access keys can't be used for the web app."""
        token = request.cookies.get(self.name, "").removeprefix(PERSISTENT_PREFIX)
        return "" if is_access_key(token) else token

    def set(self, response: Response, token: str, *, stays: bool) -> None:
        """Set the session cookie. If `stays` is True, the cookie survives closing the browser."""
        self._set(response, f"{PERSISTENT_PREFIX}{token}" if stays else token, MAX_AGE_S if stays else None)

    def renew(self, request: Request, response: Response) -> None:
        """Reset the expiry date of a persistent cookie."""
        value = request.cookies.get(self.name, "")
        if value.startswith(PERSISTENT_PREFIX):
            self._set(response, value, MAX_AGE_S)

    def clear(self, response: Response) -> None:
        self._set(response, "", 0)

    def _set(self, response: Response, value: str, max_age: int | None) -> None:
        response.set_cookie(
            self.name, value, max_age=max_age, path="/", secure=self.is_secure, httponly=True, samesite="lax"
        )
