"""Test the web app's certificate from this machine, and from a phone outside the local network."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import terminal
from cloudgrpc.common.language import tr
from cloudgrpc.gateway.integrations import address_probe
from cloudgrpc.host.doctor import checks_public
from cloudgrpc.host.doctor.checks_trust import EXPIRY_WARNING_DAYS
from cloudgrpc.host.doctor.live_test.dialogue import StepFailed, StepSkipped

if TYPE_CHECKING:
    from cloudgrpc.host.doctor.live_test.dialogue import LiveTestDialogue


LETS_ENCRYPT = "Let's Encrypt"


def try_certificate(dialogue: LiveTestDialogue) -> None:
    config = dialogue.config
    url = config.web.public_url
    if not config.web.port or not url.startswith("https:"):
        raise StepSkipped("no_https", tr("the web app has no HTTPS URL"))
    dialogue.show(checks_public.check_tls(config))
    page = address_probe.probe(config)
    dialogue.record(http_status=page.status)
    if not page.proxy_check:
        raise StepFailed("page_unreachable_or_untrusted")
    days_left = checks_public.get_days_left(page)
    # Leave the issuer's name out of the report, because a private CA may be named after its owner.
    dialogue.record(days_left=round(days_left), is_lets_encrypt=page.issuer == LETS_ENCRYPT)
    if days_left < EXPIRY_WARNING_DAYS:
        dialogue.report_difference("certificate_ends_soon", tr("the certificate should have been renewed by now"))
    if not terminal.can_ask():
        return
    if not dialogue.confirm(tr("Test the certificate on your phone too?")):
        return
    dialogue.show_message(tr("Turn off Wi-Fi, then open {url}", url=url))
    is_open = dialogue.ask_yes_no(tr("Did the page open without a warning?"))
    dialogue.record(opens_on_phone=is_open)
    if not is_open:
        dialogue.report_difference(
            "phone_cannot_open_page",
            tr("the web app didn't open on your phone"),
            tr(
                "Check that port 443 is open and that your phone's date is correct. Android versions before 7.1.1 "
                "don't trust Let's Encrypt certificates."
            ),
        )
