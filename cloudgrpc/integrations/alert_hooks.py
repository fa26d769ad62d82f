"""Call the admin's webhook, uptime monitor and SMS provider. Their URLs are secret, so messages never include them."""

from __future__ import annotations

import html
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, urlsplit

import requests

from cloudgrpc.errors import AlertNotSent

if TYPE_CHECKING:
    from cloudgrpc.config import Alerts

TIMEOUT_S = 10.0

# Safely below the limit of 4,096 in ntfy and Telegram.
MAX_MESSAGE_BYTES = 3500

# Anything beyond this isn't read. The longest useful response contains a token of a few KiB.
MAX_RESPONSE_BYTES = 16 << 10


@dataclass(frozen=True)
class HookResponse:
    """The status of an HTTP response and the start of its body."""

    status: int
    text: str

    @property
    def is_success(self) -> bool:
        return self.status < 300


def post(settings: Alerts, subject: str, text: str) -> None:
    """Send a message to the webhook. This blocks. Raises: AlertNotSent."""
    message = f"{subject}\n\n{text}".encode()[:MAX_MESSAGE_BYTES].decode(errors="ignore")
    bodies: dict[str, dict[str, Any]] = {
        "ntfy": {"data": message.encode()},
        "slack": {"json": {"text": html.escape(message, quote=False)}},
        "telegram": {"json": {**dict(parse_qsl(urlsplit(settings.webhook_url).query)), "text": message}},
    }
    _send_or_raise("POST", settings.webhook_url, "[alerts] webhook_url", **bodies[settings.webhook_format])


def ping(settings: Alerts) -> None:
    """Tell the external monitor that the server is up. This blocks. Raises: AlertNotSent."""
    _send_or_raise("GET", settings.ping_url, "[alerts] ping_url")


def _send_or_raise(method: str, url: str, setting: str, **body: Any) -> None:
    response = send_request(method, url, setting, **body)
    if not response.is_success:
        raise AlertNotSent(setting=setting, reason=f"HTTP {response.status}")


def send_request(method: str, url: str, setting: str, **options: Any) -> HookResponse:
    """Send a request and return the response, whatever its status. This blocks.

    `options` are passed to `requests.request`. Raises: AlertNotSent, naming `setting`, if there's no response.
    """
    try:
        with requests.request(method, url, timeout=TIMEOUT_S, allow_redirects=False, stream=True, **options) as reply:
            body = b""
            # We already have the status, so a broken body mustn't make the caller resend an SMS and pay for it twice.
            with suppress(requests.RequestException):
                for piece in reply.iter_content(MAX_RESPONSE_BYTES):
                    body += piece
                    if len(body) >= MAX_RESPONSE_BYTES:
                        break
            return HookResponse(reply.status_code, body.decode(errors="replace"))
    except (requests.RequestException, ValueError) as error:
        raise AlertNotSent(setting=setting, reason=type(error).__name__) from None
