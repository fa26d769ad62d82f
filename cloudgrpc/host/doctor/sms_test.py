"""Send a test SMS using the [sms] settings, and report the provider's response."""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr, translate
from cloudgrpc.errors import AlertNotSent, UsageWrong
from cloudgrpc.gateway.integrations.sms import SmsSender
from cloudgrpc.host.doctor.findings import DoctorFinding, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.integrations.http_transport import HttpResponse

CHECK = "sms"

# The accented letters show whether the provider delivers French text unchanged.
TEXT = "Your server can send SMS. Votre serveur a réussi à envoyer un SMS."

# E.164 allows at most 15 digits, including the country code.
INTERNATIONAL_NUMBER = re.compile(r"\+([1-9][0-9]{6,14})")


def send(
    config: Config, typed_number: str, on_response: Callable[[HttpResponse], object] = lambda _: None
) -> DoctorFinding:
    """Send one SMS, which doesn't count towards [sms] per_day. Raises: UsageWrong."""
    number = INTERNATIONAL_NUMBER.fullmatch(re.sub(r"[\s.-]", "", typed_number))
    if number is None:
        raise UsageWrong(
            reason=tr("--send-sms requires a number that starts with + and the country code, such as +237670000001")
        )
    if not config.sms.url:
        return make_problem(
            CHECK, tr("not configured"), tr("Add your SMS provider's API details to the [sms] settings.")
        )
    try:
        asyncio.run(SmsSender(config.sms, on_response).send(number[1], TEXT))
    except AlertNotSent as error:
        return make_problem(
            CHECK,
            translate(error),
            tr("Check the [sms] settings, and check your credit and sender name with your SMS provider."),
        )
    return make_ok(CHECK, tr("the provider accepted an SMS to {number}; check that it arrives", number=number[0]))
