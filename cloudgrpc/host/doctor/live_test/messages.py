"""Send a real email and a real SMS, and ask whether they arrive. A provider may accept a message and then drop it."""

from __future__ import annotations

import json
import re
import secrets
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import yes_no
from cloudgrpc.common.language import current_locale, tr
from cloudgrpc.core.accounts.otp import VALID_US, check_email
from cloudgrpc.core.payments import phone
from cloudgrpc.gateway.integrations import email_sender
from cloudgrpc.host.doctor import checks_integrations, sms_test
from cloudgrpc.host.doctor.findings import CheckStatus, make_problem
from cloudgrpc.host.doctor.live_test.allow_list import describe_json_shape
from cloudgrpc.host.doctor.live_test.dialogue import StepFailed, StepSkipped

if TYPE_CHECKING:
    from cloudgrpc.gateway.integrations.http_transport import HttpResponse
    from cloudgrpc.host.doctor.live_test.dialogue import LiveTestDialogue

# Extracts the SMTP status code from an error message returned by `email_sender.diagnose`.
SMTP_STATUS = re.compile(r"SMTP\w+: ([45][0-9]{2}) ")


def try_email(dialogue: LiveTestDialogue) -> None:
    """Send the same email that customers get when signing in, because spam filters also look at content."""
    settings = dialogue.config.mail
    if not settings.is_enabled:
        raise StepSkipped("no_mail", tr("this server isn't set up to send email"))
    subject = tr("Your email address for the test (use a different provider from the server's)")
    address = dialogue.ask_valid(subject, check_email)
    sender_domain = (settings.sender or settings.user).rpartition("@")[2].lower()
    dialogue.record(security=settings.security, is_other_domain=not address.endswith(f"@{sender_domain}"))

    code = f"{secrets.randbelow(10**6):06}"
    started_s = time.monotonic()
    error = email_sender.diagnose(
        settings, address, code, partial(email_sender.compose, language=current_locale().language)
    )
    dialogue.record(sending_ms=round((time.monotonic() - started_s) * 1000))
    if error:
        status = SMTP_STATUS.search(error)
        dialogue.record(smtp_status=int(status[1]) if status else None)
        message = tr("couldn't send the email: {reason}", reason=error)
        dialogue.show([make_problem("mail", message, checks_integrations.format_email_advice(error))])
        raise StepFailed("not_sent")
    _check_email_arrival(dialogue, code)


def _check_email_arrival(dialogue: LiveTestDialogue, code: str) -> None:
    sent_at_s = time.monotonic()
    has_arrived = _prompt_for_code(dialogue, code)
    waited_s = round(time.monotonic() - sent_at_s)
    dialogue.record(has_arrived=has_arrived, waited_s=waited_s)
    sender_advice = tr("Verify the sender address with your email provider, and set up SPF and DKIM for its domain.")
    if not has_arrived:
        message = tr("the email was accepted for delivery but hasn't arrived")
        dialogue.report_difference("mail_lost", message, sender_advice)
        return
    dialogue.show_success(tr("the email arrived"))
    if waited_s * 1_000_000 > VALID_US:
        message = tr("the email took so long that a sign-in code would have expired")
        dialogue.report_difference("mail_slower_than_code", message)
    if dialogue.ask_yes_no(tr("Was the email in your spam folder?")):
        message = tr("emails with sign-in codes are being marked as spam")
        dialogue.report_difference("mail_in_spam", message, sender_advice)


def _prompt_for_code(dialogue: LiveTestDialogue, code: str) -> bool:
    dialogue.show_message(tr("Email sent. Check your spam folder too."))
    prompt = tr(
        "Enter the code from the subject line (or {letter_for_no} if the email doesn't arrive): ",
        letter_for_no=yes_no.get_answer_letter(is_yes=False),
    )
    while yes_no.read(typed := dialogue.ask(prompt).lower()) is not False:
        if typed == code:
            return True
        dialogue.show_message(tr("That doesn't match the code in the email."))
    return False


def try_sms(dialogue: LiveTestDialogue) -> None:
    config = dialogue.config
    if not config.sms.url:
        raise StepSkipped("no_sms", tr("this server isn't set up to send SMS messages"))
    country = dialogue.admin.site().settings.country
    subject = tr("Your phone number for the test SMS")
    number = dialogue.ask_valid(subject, partial(phone.normalise, country=country))
    dialogue.ask_consent(tr("Send one SMS to +{number}? Your SMS provider will charge you for it.", number=number))
    responses: list[HttpResponse] = []
    started_s = time.monotonic()
    finding = sms_test.send(config, f"+{number}", responses.append)
    is_accepted = finding.status is CheckStatus.OK
    dialogue.show([finding])
    dialogue.record(
        is_accepted=is_accepted,
        sending_ms=round((time.monotonic() - started_s) * 1000),
        uses_token=bool(config.sms.token_url),
        has_accepted_setting=bool(config.sms.accepted),
    )
    if not responses:
        raise StepFailed("no_answer")
    dialogue.record(http_status=responses[0].status)
    with suppress(ValueError, RecursionError):
        dialogue.record(answer=describe_json_shape(json.loads(responses[0].text)))
    _check_sms_arrival(dialogue, is_accepted=is_accepted)


def _check_sms_arrival(dialogue: LiveTestDialogue, *, is_accepted: bool) -> None:
    """Compare what arrived on the phone with how the provider's response was interpreted."""
    has_arrived = dialogue.ask_yes_no(tr("The SMS may take a minute to arrive. Have you received it?"))
    dialogue.record(has_arrived=has_arrived)
    advice = tr("Set [sms] accepted to a piece of text that your provider only returns when it accepts a message.")
    if not has_arrived and not is_accepted:
        raise StepFailed("refused")
    if not has_arrived:
        message = tr("the provider appeared to accept the SMS, but it hasn't arrived")
        dialogue.report_difference("sms_lost", message, advice)
        return
    if not is_accepted:
        message = tr("the provider appeared to reject the SMS, but it arrived")
        dialogue.report_difference("sms_acceptance_misread", message, advice)
    if not dialogue.ask_yes_no(tr("Does the SMS show “réussi à” with both accents?")):
        dialogue.report_difference("sms_accents_changed", tr("the SMS provider changes accented characters"))
