"""Check a gateway's external services: the mail server for sign-in codes, and Campay for payments."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.common.language import tr, translate, translate_advice
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.host.doctor.checks_machine import check_clock_skew
from cloudgrpc.host.doctor.findings import DoctorFinding, make_note, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Campay, Config

# The maximum timeout for a request to the mail server or Campay.
MAX_TIMEOUT_S = 8.0


def check_email(config: Config) -> Iterator[DoctorFinding]:
    """Connect and sign in to the mail server without sending an email, and report the result.

    `is_relay_login` detects a relay username that only looks like an email address. The relay accepts emails from that
    sender but never delivers them.
    """
    mail = config.mail
    if not mail.can_send_codes:
        yield _report_email_disabled(config)
        return
    if not mail.is_enabled:
        yield make_note(
            "mail",
            tr("not configured; the gateway prints sign-in codes to its console"),
            tr("To send codes by email, set [mail] user and password (GMAIL_USER, GMAIL_APP_PASSWORD)."),
        )
        return
    from cloudgrpc.gateway.integrations.email_sender import diagnose

    try:
        fault = diagnose(replace(mail, timeout_s=min(mail.timeout_s, MAX_TIMEOUT_S)))
    except SettingsWrong as error:
        fault = str(error)
    if fault:
        yield make_problem("mail", tr("can't send sign-in codes: {reason}", reason=fault), format_email_advice(fault))
    elif is_relay_login(mail.sender or mail.user):
        yield make_problem(
            "mail",
            tr("the sender address is the mail relay's login name, so the relay won't deliver any emails"),
            tr("Set [mail] sender to a verified email address."),
        )
    elif not mail.user:
        yield make_ok(
            "mail", tr("the relay at {host}:{port} is responding; no email was sent", host=mail.host, port=mail.port)
        )
    else:
        yield make_ok(
            "mail",
            tr(
                "{user} can sign in to {host}:{port} over TLS; no email was sent",
                user=mail.user,
                host=mail.host,
                port=mail.port,
            ),
        )


def _report_email_disabled(config: Config) -> DoctorFinding:
    """Report on a server whose admin has chosen sign-in links. That's fine for a family, but not for customers."""
    message = tr("not used; users sign in with links from an admin")
    if not config.site.sells:
        return make_ok("mail", message)
    return make_note("mail", message, tr("{remedy:add_mail_server}"))


def is_relay_login(address: str) -> bool:
    """Return whether `address` is a relay login. The relay accepts it as a sender but delivers nothing."""
    return address.lower().endswith("@smtp-brevo.com")


def format_email_advice(fault: str) -> str:
    """Return advice for a mail server failure, based on the step and reason given in `fault`."""
    from cloudgrpc.gateway.integrations.smtp_connections import BACKOFF_MESSAGE, CONNECTING, SIGNING_IN, TIMED_OUT

    if BACKOFF_MESSAGE in fault:
        return tr("Wait a few minutes, then try again. You don't need to change any settings.")
    if SIGNING_IN in fault:
        return tr("Correct [mail] user and password. For Gmail, turn on 2-Step Verification and use an app password.")
    if fault.startswith(CONNECTING) and TIMED_OUT in fault:
        return tr(
            "Your hosting provider may be blocking this port. Try port 587, 2525 or 2465 instead ({cloudgrpc:setup} "
            "tries these automatically)."
        )
    return tr("Check [mail] host, port, security and ca_file, and make sure this machine can reach the mail server.")


def check_campay(config: Config) -> Iterator[DoctorFinding]:
    """Request a Campay token to test the credentials without moving any money, and check for clock skew.

    `campay.mode` is "" if payments aren't configured. A local sandbox (`is_local`) shares our clock, so the skew check
    is skipped for it.
    """
    campay = config.campay
    if not (campay.mode or config.site.sells):
        return
    if not campay.mode:
        yield make_note(
            "campay",
            tr("not configured; customers can't buy storage through Campay"),
            tr(
                "To use Campay, set [campay] username, password and base_url (CAMPAY_APP_USERNAME, …). To sell "
                "storage without it, see: {cloudgrpc:admin places}"
            ),
        )
        return
    # Imported here because the requests library is slow to load.
    from cloudgrpc.gateway.integrations.campay.check import probe

    try:
        result = probe(replace(campay, timeout_s=min(campay.timeout_s, MAX_TIMEOUT_S)))
    except SettingsWrong as error:
        yield make_problem("campay", translate(error), translate_advice(error))
        return
    if result.fault:
        yield make_problem(
            "campay", f"{campay.api_url}: {result.fault}", tr("Check [campay] username, password and base_url.")
        )
    else:
        yield make_ok(
            "campay",
            _format_success(campay),
        )
    if result.ahead_s is not None and not campay.is_local:
        yield check_clock_skew(result.ahead_s, "Campay")


def _format_success(campay: Campay) -> str:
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
