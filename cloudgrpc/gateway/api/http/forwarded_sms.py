"""Receive SMS messages forwarded by an app on the admin's phone.

Requests use the default format of bogkonstantin/android_income_sms_gateway_webhook: a JSON POST, which may be chunked.
The app retries up to ten times unless it gets a 2xx status, so we return 200 even for an SMS that we discard.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from starlette.responses import PlainTextResponse, Response

from cloudgrpc.core.payments.incoming.forwarder import MAX_SENDER_LENGTH, PATH, SmsEnvelope
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.api.http.http_calls import read_body

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.payments.incoming_transactions import IncomingTransactions
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner

MAX_BYTES = 16 << 10
PATIENCE_S = 30.0

# On many phones the app reports "undetected", which is treated as the first SIM.
SECONDARY_SIMS = ("sim2", "sim3")


class ForwardedSms(msgspec.Struct, rename={"sender": "from", "sent_ms": "sentStamp"}):
    sender: str
    text: str
    sent_ms: int = 0
    sim: str = ""


def build_routes(runner: HttpRequestRunner, incoming: IncomingTransactions) -> list[Route]:
    async def receive(request: Request) -> Response:
        key = request.path_params["key"]
        await incoming.check_key(key)
        sms = _parse_sms(await read_body(request, MAX_BYTES, PATIENCE_S))
        is_plain_sender = len(sms.sender) <= MAX_SENDER_LENGTH and sms.sender.isprintable()
        envelope = SmsEnvelope(
            sender=sms.sender if is_plain_sender else "",
            sim=sms.sim if sms.sim in SECONDARY_SIMS else "",
            sent_at=sms.sent_ms * 1000,
        )
        await incoming.deliver(key, envelope, sms.text)
        return PlainTextResponse("ok\n")

    # Like a claim, a forwarded SMS can complete a payment, so a read-only server rejects both.
    return [runner.build_route(PATH + "{key}", receive, "PaymentService/ClaimPayment", ["POST"])]


def _parse_sms(body: bytes) -> ForwardedSms:
    try:
        return msgspec.json.decode(body, type=ForwardedSms, strict=False)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        # Don't chain the original error, because it could quote a private message.
        raise InvalidField(field="body", reason='must be JSON with the string fields "from" and "text"') from None
