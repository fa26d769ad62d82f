"""Send an SMS by the operator's template for an HTTP request."""

from __future__ import annotations

import asyncio
import json
from typing import TYPE_CHECKING
from urllib.parse import quote

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config.settings import Sms


async def send_sms(settings: Sms, phone: str, text: str) -> None:
    """`phone`: digits with the country's code. Raises: AlertNotSent."""
    from cloudgrpc.integrations import alert_hooks  # importing requests takes 0.1 s

    def filled(template: str, escape: Callable[[str], str] = lambda words: quote(words, safe="")) -> str:
        return template.replace("{phone}", phone).replace("{text}", escape(text))

    is_json = settings.body.startswith(("{", "["))
    body = filled(settings.body, lambda words: json.dumps(words)[1:-1]) if is_json else filled(settings.body)
    content_type = "application/json" if is_json else "application/x-www-form-urlencoded"
    headers = {"Content-Type": content_type} if body else {}
    if settings.header:
        name, _, value = settings.header.partition(":")
        headers[name] = value.strip()
    method = "POST" if body else "GET"
    url = filled(settings.url)
    await asyncio.to_thread(alert_hooks.call, method, url, "[sms] url", data=body.encode(), headers=headers)
