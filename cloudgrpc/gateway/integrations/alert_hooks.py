"""Call the admin's webhook, uptime monitor and SMS provider. Their URLs are secret, so messages never include them."""

from __future__ import annotations

import html
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, urlsplit

from cloudgrpc.errors import AlertNotSent
from cloudgrpc.gateway.integrations.http_transport import HttpFailure, HttpResponse, HttpTransport

if TYPE_CHECKING:
    from cloudgrpc.config import Alerts

TIMEOUT_S = 10.0

# Safely below the limit of 4,096 in ntfy and Telegram.
MAX_MESSAGE_BYTES = 3500

# Anything beyond this isn't read. The longest useful response contains a token of a few KiB.
MAX_RESPONSE_BYTES = 16 << 10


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


def send_request(method: str, url: str, setting: str, **options: Any) -> HttpResponse:
    """Send a request and return the response, whatever its status. The body may be incomplete. This blocks.

    `options` are passed to `HttpTransport.send`. Raises: AlertNotSent, naming `setting`, if there's no response.
    """
    transport = HttpTransport(timeout_s=TIMEOUT_S, max_response_bytes=MAX_RESPONSE_BYTES)
    try:
        return transport.send(method, url, **options)
    except HttpFailure as failure:
        # If we have the status, a broken body mustn't make the caller resend an SMS and pay for it twice.
        if failure.partial_response is not None:
            return failure.partial_response
        raise AlertNotSent(setting=setting, reason=str(failure)) from None
