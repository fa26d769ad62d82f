"""Serve the gateway's HTTP port: the Campay webhook and the monitoring routes.

A webhook request only prompts the gateway to fetch the payment's record from Campay. Only the request's signature is
verified; its status and amount are ignored.
"""

from __future__ import annotations

import asyncio
import json
import logging
import re
from typing import TYPE_CHECKING, Protocol
from urllib.parse import parse_qsl

from starlette.applications import Starlette
from starlette.background import BackgroundTask
from starlette.requests import ClientDisconnect
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from cloudgrpc.core.nodes.peers import NO_PROXIES, TrustedProxies, identify_visitor
from cloudgrpc.core.payments import payment_ids
from cloudgrpc.errors import CloudError, TooManyCalls
from cloudgrpc.gateway.actions.accounts.rate_limiter import RateLimiter
from cloudgrpc.gateway.integrations.campay.webhook import is_signed

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.requests import Request

log = logging.getLogger(__name__)

PATH = "/webhooks/campay"

# `doctor` recognises the webhook by this response text.
BAD_SIGNATURE_MESSAGE = "the signature is wrong"

MAX_BYTES = 16 << 10
MAX_FIELDS = 100

# The timeout for receiving the request body.
PATIENCE_S = 10.0

MAX_ID_CHARS = 64
FIELD_NAME = re.compile(r"[A-Za-z_]{1,32}")


class WebhookHandler(Protocol):
    async def handle_webhook(self, external_reference: str, reference: str) -> None:
        """Fetch this payment's record from Campay in the background. Unknown payments are ignored.

        `external_reference` is our ID for the payment, and `reference` is Campay's. Raises: CloudError.
        """

    async def record_webhook(
        self, external_reference: str, reference: str, method: str, field_names: list[str], *, is_refused: bool
    ) -> None:
        """Record, for admins to see, that a webhook request referred to this payment. Raises: CloudError."""


def build_app(
    handler: WebhookHandler,
    webhook_key: str,
    per_minute: int,
    *,
    proxies: TrustedProxies = NO_PROXIES,
    watched: Sequence[Route] = (),
) -> Starlette:
    """Build the app for the gateway's HTTP port.

    `per_minute` is the webhook rate limit for each IP address. `watched` contains the routes from
    `monitoring.build_routes`.
    """
    webhook = CampayWebhook(handler, webhook_key, per_minute, proxies)
    app = Starlette(routes=[Route(PATH, webhook.answer, methods=["GET", "POST"]), *watched])
    # Don't redirect paths that have a trailing slash.
    app.router.redirect_slashes = False
    return app


class CampayWebhook:
    def __init__(self, handler: WebhookHandler, key: str, per_minute: int, proxies: TrustedProxies) -> None:
        self._handler = handler
        self._key = key
        self._limiter = RateLimiter(per_minute, period_s=60, burst_s=60)
        self._proxies = proxies

    async def answer(self, request: Request) -> Response:
        try:
            self._limiter.take(self._get_client_ip(request))
        except TooManyCalls as error:
            return _build_response(429, "too many requests", {"Retry-After": str(error.seconds)})
        try:
            body = await _read_body(request)
        except TimeoutError, ClientDisconnect:
            return _build_response(408, "timed out waiting for the request body")
        if body is None:
            return _build_response(413, f"request body exceeds {MAX_BYTES} bytes", {"Connection": "close"})
        parameters = _parse_parameters(request, body)
        response = await self._process(parameters)
        if response.status_code in (200, 403):
            # Record the request after responding, so that the response time doesn't reveal whether the payment exists.
            is_refused = response.status_code == 403
            response.background = BackgroundTask(self._record, request.method, parameters, is_refused=is_refused)
        return response

    async def _record(self, method: str, parameters: dict[str, str], *, is_refused: bool) -> None:
        """Record a request's method and field names, but not their values.

        `doctor --trial` uses them to report the format of Campay's requests.
        """
        payment_id = _get_payment_id(parameters)
        reference = _sanitise_id(parameters.get("reference", ""))
        if not (payment_id or reference):
            return
        names = sorted(filter(FIELD_NAME.fullmatch, parameters))[:MAX_FIELDS]
        try:
            await self._handler.record_webhook(payment_id, reference, method, names, is_refused=is_refused)
        except CloudError as error:
            log.info("couldn't record webhook request for payment %s: %s", payment_id, error)

    async def _process(self, parameters: dict[str, str]) -> Response:
        """Handle a webhook request. The response doesn't reveal whether the payment exists."""
        if not self._key:
            log.warning("can't verify webhook request: [campay] webhook_key isn't set")
            return _build_response(503, "can't verify the request right now")
        if not is_signed(parameters.get("signature", ""), self._key):
            log.warning("rejected webhook request without a valid signature")
            return _build_response(403, BAD_SIGNATURE_MESSAGE)
        payment_id = _get_payment_id(parameters)
        reference = _sanitise_id(parameters.get("reference", ""))
        try:
            await self._handler.handle_webhook(payment_id, reference)
        except CloudError as error:
            log.warning("webhook request for payment %s, transaction %s: %s", payment_id, reference, error)
            return _build_response(503, "can't verify the request right now")
        return _build_response(200, "ok")

    def _get_client_ip(self, request: Request) -> str:
        host = request.client.host if request.client else ""
        forwarded = ",".join(request.headers.getlist("x-forwarded-for"))
        return identify_visitor(f"ipv4:{host}:0", forwarded, "", self._proxies).host


async def _read_body(request: Request) -> bytes | None:
    """Return the request body, or stop reading and return None if it exceeds `MAX_BYTES`.

    Raises: TimeoutError.
    """
    body = b""
    async with asyncio.timeout(PATIENCE_S):
        async for piece in request.stream():
            body += piece
            if len(body) > MAX_BYTES:
                return None
    return body


def _parse_parameters(request: Request, body: bytes) -> dict[str, str]:
    """Return the request's parameters, skipping any that can't be parsed.

    They come from the query string and the body, which can be a form or JSON. The body takes precedence.
    """
    parameters = dict(request.query_params)
    text = body.decode(errors="replace").strip()
    if "json" not in request.headers.get("content-type", "") and not text.startswith("{"):
        try:
            return parameters | dict(parse_qsl(text, max_num_fields=MAX_FIELDS))
        except ValueError:
            return parameters
    try:
        fields = json.loads(text)
    except ValueError, RecursionError:
        return parameters
    if isinstance(fields, dict):
        parameters |= {key: value for key, value in fields.items() if isinstance(value, str)}
    return parameters


def _get_payment_id(parameters: dict[str, str]) -> str:
    return payment_ids.from_external_reference(_sanitise_id(parameters.get("external_reference", "")))


def _sanitise_id(text: str) -> str:
    """Make a payment ID or Campay reference safe to log."""
    return "".join(char for char in text[:MAX_ID_CHARS] if char.isprintable())


def _build_response(status: int, message: str, headers: dict[str, str] | None = None) -> Response:
    return PlainTextResponse(f"{message}\n", status, headers)
