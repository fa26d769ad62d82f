"""Check the external services of a gateway: the mail server for sign-in codes, and the payment provider Campay."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.doctor.checks_machine import judge_skew
from cloudgrpc.doctor.findings import Finding, note, ok, wrong
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.terminal.language import advice_of, say, tr

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Campay, Config

# A call to the mail server or to Campay gets at most this timeout.
MAX_TIMEOUT_S = 8.0


def look_at_mail(config: Config) -> Iterator[Finding]:
    """Connect and sign in to the mail server, without sending a mail, and report the result.

    `is_login` recognises a relay's user name that only looks like an address. The relay accepts mails from that sender,
    and delivers none.
    """
    mail = config.mail
    if not mail.gives_codes:
        yield _without_mail(config)
        return
    if not mail.is_on:
        yield note(
            "mail",
            tr("not configured; the gateway prints sign-in codes to its console"),
            tr("To send codes by e-mail, set [mail] user and password (GMAIL_USER, GMAIL_APP_PASSWORD)."),
        )
        return
    from cloudgrpc.integrations.mail import fault_of

    try:
        fault = fault_of(replace(mail, timeout_s=min(mail.timeout_s, MAX_TIMEOUT_S)))
    except SettingsWrong as error:
        fault = str(error)
    if fault:
        yield wrong("mail", tr("no code could be sent: {reason}", reason=fault), mail_advice(fault))
    elif is_login(mail.sender or mail.user):
        yield wrong(
            "mail", tr("the relay drops mails from its own login"), tr("Set [mail] sender to a verified address.")
        )
    elif not mail.user:
        yield ok("mail", tr("the relay {host}:{port} answers; no mail was sent", host=mail.host, port=mail.port))
    else:
        yield ok(
            "mail",
            tr(
                "{user} can sign in to {host}:{port} over TLS; no mail was sent",
                user=mail.user,
                host=mail.host,
                port=mail.port,
            ),
        )


def _without_mail(config: Config) -> Finding:
    """Judge a drive whose operator has chosen sign-in links. That suits a family, but not customers."""
    words = tr("none; people sign in with the operator's links")
    if not config.site.sells:
        return ok("mail", words)
    advice = tr("Customers need mail to sign up. Add a mail server with: sudo cloudgrpc setup")
    return note("mail", words, advice)


def is_login(address: str) -> bool:
    """Return whether this only looks like an address. The relay accepts it as a sender, and delivers nothing."""
    return address.lower().endswith("@smtp-brevo.com")


def mail_advice(fault: str) -> str:
    """Return advice for a failure of the mail server, chosen by the step and the reason that `fault` names."""
    from cloudgrpc.integrations.mail_connections import ASKS_TO_WAIT

    if ASKS_TO_WAIT in fault:
        return tr("Wait some minutes, then try again. The settings need no change.")
    if "signing in" in fault:
        return tr("Correct [mail] user and password. For Gmail, turn on 2-Step Verification and use an app password.")
    if fault.startswith("connecting") and "not done within" in fault:
        return tr("Your hosting company may block this port. Try 587, 2525 or 2465, as cloudgrpc setup does.")
    return tr("Correct [mail] host, port, security and ca_file, and check that this machine can reach the server.")


def look_at_campay(config: Config) -> Iterator[Finding]:
    """Ask Campay for a token, which tests the credentials and moves no money, and compare the clocks.

    `campay.mode` is "" if payments are not configured. A sandbox on this machine (`is_here`) shares our clock, so the
    comparison is skipped for it.
    """
    campay = config.campay
    if not (campay.mode or config.site.sells):
        return
    if not campay.mode:
        yield note(
            "campay",
            tr("not configured; storage cannot be bought through Campay"),
            tr(
                "To use it, set [campay] username, password and base_url (CAMPAY_APP_USERNAME, …). "
                "To sell without it, see: cloudgrpc admin places"
            ),
        )
        return
    # Imported only here, because the HTTP library requests loads slowly.
    from cloudgrpc.integrations.campay.check import meet

    try:
        result = meet(replace(campay, timeout_s=min(campay.timeout_s, MAX_TIMEOUT_S)))
    except SettingsWrong as error:
        yield wrong("campay", say(error), advice_of(error))
        return
    if result.fault:
        yield wrong(
            "campay", f"{campay.api_url}: {result.fault}", tr("Correct [campay] username, password and base_url.")
        )
    else:
        yield ok(
            "campay",
            _acceptance(campay),
        )
    if result.ahead_s is not None and not campay.is_here:
        yield judge_skew(result.ahead_s, "Campay")


def _acceptance(campay: Campay) -> str:
    return {
        "sandbox": tr(
            "{url} accepts the credentials and is a sandbox on this machine, which charges no money", url=campay.api_url
        ),
        "demo": tr(
            "{url} accepts the credentials and is the demo environment, which charges real money, at most {amount} XAF",
            url=campay.api_url,
            amount=campay.demo_max_xaf,
        ),
        "production": tr(
            "{url} accepts the credentials and is the production environment, which charges real prices",
            url=campay.api_url,
        ),
    }[campay.mode]
