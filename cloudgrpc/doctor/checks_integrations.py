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
            tr("To send codes by email, set [mail] user and password (GMAIL_USER, GMAIL_APP_PASSWORD)."),
        )
        return
    from cloudgrpc.integrations.mail import fault_of

    try:
        fault = fault_of(replace(mail, timeout_s=min(mail.timeout_s, MAX_TIMEOUT_S)))
    except SettingsWrong as error:
        fault = str(error)
    if fault:
        yield wrong("mail", tr("can't send sign-in codes: {reason}", reason=fault), mail_advice(fault))
    elif is_login(mail.sender or mail.user):
        yield wrong(
            "mail",
            tr("the sender address is the mail relay's login name, so the relay won't deliver any emails"),
            tr("Set [mail] sender to a verified email address."),
        )
    elif not mail.user:
        yield ok(
            "mail", tr("the relay at {host}:{port} is responding; no email was sent", host=mail.host, port=mail.port)
        )
    else:
        yield ok(
            "mail",
            tr(
                "{user} can sign in to {host}:{port} over TLS; no email was sent",
                user=mail.user,
                host=mail.host,
                port=mail.port,
            ),
        )


def _without_mail(config: Config) -> Finding:
    """Judge a drive whose operator has chosen sign-in links. That suits a family, but not customers."""
    words = tr("not used; users sign in with links from an admin")
    if not config.site.sells:
        return ok("mail", words)
    advice = tr("Customers can't sign up without email. To add a mail server, run: sudo cloudgrpc setup")
    return note("mail", words, advice)


def is_login(address: str) -> bool:
    """Return whether this only looks like an address. The relay accepts it as a sender, and delivers nothing."""
    return address.lower().endswith("@smtp-brevo.com")


def mail_advice(fault: str) -> str:
    """Return advice for a failure of the mail server, chosen by the step and the reason that `fault` names."""
    from cloudgrpc.integrations.mail_connections import ASKS_TO_WAIT, CONNECTING, SIGNING_IN, TIMED_OUT

    if ASKS_TO_WAIT in fault:
        return tr("Wait a few minutes, then try again. You don't need to change any settings.")
    if SIGNING_IN in fault:
        return tr("Correct [mail] user and password. For Gmail, turn on 2-Step Verification and use an app password.")
    if fault.startswith(CONNECTING) and TIMED_OUT in fault:
        return tr(
            "Your hosting provider may be blocking this port. Try port 587, 2525 or 2465 instead (cloudgrpc setup "
            "tries these automatically)."
        )
    return tr("Check [mail] host, port, security and ca_file, and make sure this machine can reach the mail server.")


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
            tr("not configured; customers can't buy storage through Campay"),
            tr(
                "To use Campay, set [campay] username, password and base_url (CAMPAY_APP_USERNAME, …). To sell "
                "storage without it, see: cloudgrpc admin places"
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
            "campay", f"{campay.api_url}: {result.fault}", tr("Check [campay] username, password and base_url.")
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
            "{url} accepted the credentials; this is a local sandbox, so no money is charged", url=campay.api_url
        ),
        "demo": tr(
            "{url} accepted the credentials; this is the demo environment, which charges real money (up to {amount} "
            "XAF)",
            url=campay.api_url,
            amount=campay.demo_max_xaf,
        ),
        "production": tr(
            "{url} accepted the credentials; this is the production environment, which charges real money at full "
            "price",
            url=campay.api_url,
        ),
    }[campay.mode]
