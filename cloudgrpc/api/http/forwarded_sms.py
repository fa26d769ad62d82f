"""Receive the SMS that an app on the operator's phone forwards.

The request is the default one of bogkonstantin/android_income_sms_gateway_webhook: a POST of JSON, which may be
chunked. That app repeats a request up to ten times unless its status is 2xx, so an SMS that is dropped gets 200, too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from starlette.responses import PlainTextResponse, Response

from cloudgrpc.api.http.http_calls import body_of
from cloudgrpc.core.payments.incoming.forwarder import PATH, SENDER_LETTERS, Envelope
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.payments.incoming import Incoming
    from cloudgrpc.api.http.http_calls import HttpCalls

MAX_BYTES = 16 << 10
PATIENCE_S = 30.0

# The app says "undetected" on many phones, which counts as the first card.
FURTHER_SIMS = ("sim2", "sim3")


class ForwardedSms(msgspec.Struct, rename={"sender": "from", "sent_ms": "sentStamp"}):
    sender: str
    text: str
    sent_ms: int = 0
    sim: str = ""


def routes(calls: HttpCalls, incoming: Incoming) -> list[Route]:
    async def receive(request: Request) -> Response:
        key = request.path_params["key"]
        await incoming.check_key(key)
        sms = _parsed(await body_of(request, MAX_BYTES, PATIENCE_S))
        is_plain_sender = len(sms.sender) <= SENDER_LETTERS and sms.sender.isprintable()
        envelope = Envelope(
            sender=sms.sender if is_plain_sender else "",
            sim=sms.sim if sms.sim in FURTHER_SIMS else "",
            sent_at=sms.sent_ms * 1000,
        )
        await incoming.deliver(key, envelope, sms.text)
        return PlainTextResponse("ok\n")

    # A delivery can complete a payment as a claim can, so a read-only drive refuses both.
    return [calls.route(PATH + "{key}", receive, "PaymentService/ClaimPayment", ["POST"])]


def _parsed(body: bytes) -> ForwardedSms:
    try:
        return msgspec.json.decode(body, type=ForwardedSms, strict=False)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        # The cause is left out, because it could quote a private text.
        raise InvalidField(field="body", reason='must be JSON with the string fields "from" and "text"') from None
