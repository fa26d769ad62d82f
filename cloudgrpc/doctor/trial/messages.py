"""Send a real email and a real SMS, and ask whether they arrive. A provider may accept a message and then drop it."""

from __future__ import annotations

import json
import re
import secrets
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.otp import VALID_US, check_email
from cloudgrpc.core.payments import phone
from cloudgrpc.doctor import checks_integrations, sms_trial
from cloudgrpc.doctor.findings import CheckStatus, wrong
from cloudgrpc.doctor.trial.allow_list import shape_of
from cloudgrpc.doctor.trial.dialogue import Failed, Skipped
from cloudgrpc.integrations import mail
from cloudgrpc.terminal import yes_no
from cloudgrpc.terminal.language import reader, tr

if TYPE_CHECKING:
    from cloudgrpc.doctor.trial.dialogue import Dialogue
    from cloudgrpc.integrations.alert_hooks import Answer

# Extracts the SMTP status code from an error message returned by `mail.fault_of`.
SMTP_STATUS = re.compile(r"SMTP\w+: ([45][0-9]{2}) ")


def try_mail(dialogue: Dialogue) -> None:
    """Send the same email that customers get when signing in, because spam filters also look at content."""
    settings = dialogue.config.mail
    if not settings.is_on:
        raise Skipped("no_mail", tr("this server isn't set up to send email"))
    subject = tr("Your email address for the test (use a different provider from the server's)")
    address = dialogue.ask_valid(subject, check_email)
    sender_domain = (settings.sender or settings.user).rpartition("@")[2].lower()
    dialogue.record(security=settings.security, is_other_domain=not address.endswith(f"@{sender_domain}"))

    code = f"{secrets.randbelow(10**6):06}"
    started_s = time.monotonic()
    fault = mail.fault_of(settings, address, code, partial(mail.compose, language=reader().language))
    dialogue.record(sending_ms=round((time.monotonic() - started_s) * 1000))
    if fault:
        status = SMTP_STATUS.search(fault)
        dialogue.record(smtp_status=int(status[1]) if status else None)
        words = tr("couldn't send the email: {reason}", reason=fault)
        dialogue.show([wrong("mail", words, checks_integrations.mail_advice(fault))])
        raise Failed("not_sent")
    _check_mail_arrival(dialogue, code)


def _check_mail_arrival(dialogue: Dialogue, code: str) -> None:
    sent_at_s = time.monotonic()
    has_arrived = _is_code_typed(dialogue, code)
    waited_s = round(time.monotonic() - sent_at_s)
    dialogue.record(has_arrived=has_arrived, waited_s=waited_s)
    sender_advice = tr("Verify the sender address with your email provider, and set up SPF and DKIM for its domain.")
    if not has_arrived:
        words = tr("the email was accepted for delivery but hasn't arrived")
        dialogue.differs("mail_lost", words, sender_advice)
        return
    dialogue.works(tr("the email arrived"))
    if waited_s * 1_000_000 > VALID_US:
        words = tr("the email took so long that a sign-in code would have expired")
        dialogue.differs("mail_slower_than_code", words)
    if dialogue.observe(tr("Was the email in your spam folder?")):
        words = tr("emails with sign-in codes are being marked as spam")
        dialogue.differs("mail_in_spam", words, sender_advice)


def _is_code_typed(dialogue: Dialogue, code: str) -> bool:
    dialogue.tell(tr("Email sent. Check your spam folder too."))
    prompt = tr(
        "Enter the code from the subject line (or {letter_for_no} if the email doesn't arrive): ",
        letter_for_no=yes_no.letter(is_yes=False),
    )
    while yes_no.read(typed := dialogue.ask(prompt).lower()) is not False:
        if typed == code:
            return True
        dialogue.tell(tr("That doesn't match the code in the email."))
    return False


def try_sms(dialogue: Dialogue) -> None:
    config = dialogue.config
    if not config.sms.url:
        raise Skipped("no_sms", tr("this server isn't set up to send SMS messages"))
    country = dialogue.admin.site().settings.country
    subject = tr("Your phone number for the test SMS")
    number = dialogue.ask_valid(subject, partial(phone.normalised, country=country))
    dialogue.ask_consent(tr("Send one SMS to +{number}? Your SMS provider will charge you for it.", number=number))
    answers: list[Answer] = []
    started_s = time.monotonic()
    finding = sms_trial.attempt(config, f"+{number}", answers.append)
    is_accepted = finding.status is CheckStatus.OK
    dialogue.show([finding])
    dialogue.record(
        is_accepted=is_accepted,
        sending_ms=round((time.monotonic() - started_s) * 1000),
        uses_token=bool(config.sms.token_url),
        has_accepted_setting=bool(config.sms.accepted),
    )
    if not answers:
        raise Failed("no_answer")
    dialogue.record(http_status=answers[0].status)
    with suppress(ValueError, RecursionError):
        dialogue.record(answer=shape_of(json.loads(answers[0].text)))
    _check_sms_arrival(dialogue, is_accepted=is_accepted)


def _check_sms_arrival(dialogue: Dialogue, *, is_accepted: bool) -> None:
    """Compare what arrived on the phone with how the provider's response was interpreted."""
    has_arrived = dialogue.observe(tr("The SMS may take a minute to arrive. Have you received it?"))
    dialogue.record(has_arrived=has_arrived)
    advice = tr("Set [sms] accepted to a piece of text that your provider only returns when it accepts a message.")
    if not has_arrived and not is_accepted:
        raise Failed("refused")
    if not has_arrived:
        words = tr("the provider appeared to accept the SMS, but it hasn't arrived")
        dialogue.differs("sms_lost", words, advice)
        return
    if not is_accepted:
        words = tr("the provider appeared to reject the SMS, but it arrived")
        dialogue.differs("sms_acceptance_misread", words, advice)
    if not dialogue.observe(tr("Does the SMS show “réussi à” with both accents?")):
        dialogue.differs("sms_accents_changed", tr("the SMS provider changes accented characters"))
