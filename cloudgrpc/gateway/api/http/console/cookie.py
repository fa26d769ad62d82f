"""Store the admin key in an encrypted cookie that only works in the admin console and lasts one working day."""

from __future__ import annotations

import base64
import hmac
import secrets
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cryptography.fernet import Fernet, InvalidToken

from cloudgrpc.core.accounts.admin_roles import CONSOLE_SESSION_S
from cloudgrpc.gateway.api.http import origins

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

PATH = "/admin"


@dataclass(frozen=True)
class ConsoleSession:
    session_id: str
    key: str


class AdminCookie:
    """The admin session cookie for one cluster.

    `secure` says whether browsers connect over HTTPS, and `port` is the [web] port.
    """

    def __init__(self, digest_key: str, *, secure: bool, port: int) -> None:
        self._seal = Fernet(base64.urlsafe_b64encode(hmac.digest(digest_key.encode(), b"admin session", "sha256")))
        self._is_public_url_secure = secure
        self._port = port

    @property
    def _is_secure(self) -> bool:
        return origins.is_secure(at_public_url=self._is_public_url_secure)

    @property
    def _name(self) -> str:
        return "__Secure-cloudgrpc-admin" if self._is_secure else f"cloudgrpc-admin-{self._port}"

    def get_session(self, request: Request) -> ConsoleSession | None:
        """Return the session, or None if the cookie is missing, expired or not ours."""
        try:
            text = self._seal.decrypt(request.cookies.get(self._name, "").encode(), CONSOLE_SESSION_S).decode()
        except InvalidToken:
            return None
        return ConsoleSession(*text.split(" ", 1))

    def set(self, response: Response, key: str) -> None:
        """Start a session."""
        self._set(response, self._seal.encrypt(f"{secrets.token_hex(16)} {key}".encode()).decode(), None)

    def clear(self, response: Response) -> None:
        self._set(response, "", 0)

    def _set(self, response: Response, value: str, max_age: int | None) -> None:
        response.set_cookie(
            self._name, value, max_age=max_age, path=PATH, secure=self._is_secure, httponly=True, samesite="strict"
        )
