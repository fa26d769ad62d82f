"""Call the operator's webhook and the outside watcher. Their addresses are secrets, so no message quotes them."""

from __future__ import annotations

import html
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, urlsplit

import requests

from cloudgrpc.errors import AlertNotSent

if TYPE_CHECKING:
    from cloudgrpc.config import Alerts

TIMEOUT_S = 10.0

# This stays below the 4,096 that ntfy and Telegram accept.
MAX_BYTES = 3500


def post(settings: Alerts, subject: str, text: str) -> None:
    """Send a message to the webhook. This blocks. Raises: AlertNotSent."""
    words = f"{subject}\n\n{text}".encode()[:MAX_BYTES].decode(errors="ignore")
    bodies: dict[str, dict[str, Any]] = {
        "ntfy": {"data": words.encode()},
        "slack": {"json": {"text": html.escape(words, quote=False)}},
        "telegram": {"json": {**dict(parse_qsl(urlsplit(settings.webhook_url).query)), "text": words}},
    }
    call("POST", settings.webhook_url, "[alerts] webhook_url", **bodies[settings.webhook_format])


def ping(settings: Alerts) -> None:
    """Tell the outside watcher that the drive lives. This blocks. Raises: AlertNotSent."""
    call("GET", settings.ping_url, "[alerts] ping_url")


def call(method: str, url: str, setting: str, **body: Any) -> None:
    try:
        with requests.request(method, url, timeout=TIMEOUT_S, allow_redirects=False, stream=True, **body) as reply:
            status = reply.status_code
    except (requests.RequestException, ValueError) as error:
        raise AlertNotSent(setting=setting, reason=type(error).__name__) from None
    if status >= 300:
        raise AlertNotSent(setting=setting, reason=f"HTTP {status}")
