"""Send emails over a small connection pool. Each email's deadline includes the time it spends in the queue."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import html
import logging
from email.headerregistry import Address, HeaderRegistry, UnstructuredHeader
from email.message import EmailMessage
from email.policy import SMTP as SMTP_POLICY
from email.utils import make_msgid
from functools import partial
from typing import TYPE_CHECKING, Any
from urllib.parse import quote
lazy import ssl

from aiosmtplib import SMTPConnectError, SMTPException, SMTPRecipientsRefused, SMTPResponseException

from cloudgrpc.base.languages import TranslatableText, to_tag
from cloudgrpc.base.text.invisible_characters import sanitise_for_log
from cloudgrpc.common.network import system_cas
from cloudgrpc.common.system import clock
from cloudgrpc.config import DEFAULT_COUNTRY
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.otp import VALID_US
from cloudgrpc.errors import MailBusy, MailFailed, SettingsWrong
from cloudgrpc.gateway.integrations.smtp_connections import (
    SIGN_IN_BACKOFF,
    TIMED_OUT,
    SmtpConnectionPool,
    SmtpSignInPaused,
)

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from email.policy import Policy

    from cloudgrpc.config import Mail

log = logging.getLogger(__name__)

# Gmail takes a second or two per email, but providers only allow a few concurrent connections per user.
MAX_CONNECTIONS = 4

# The maximum number of emails being sent or queued. The last in a full queue is sent just before the usual deadline.
MAX_PENDING_EMAILS = MAX_CONNECTIONS + 32

# How long an email waits for the connection in use before it uses another one.
CONNECTION_WAIT_S = 4.0

# The number of consecutive failures after which email is reported as not working.
FAILURE_THRESHOLD = 3

VALID_MINUTES = VALID_US // 60_000_000
# Maps aiosmtplib's exception names to smtplib's, which admins can look up.
SMTPLIB_ERROR_NAMES = {
    "SMTPConnectResponseError": "SMTPConnectError",
    "SMTPException": "SMTPNotSupportedError",
    "SMTPNotSupported": "SMTPNotSupportedError",
}


class EmailSender:
    """Sends sign-in codes and notifications. Raises: SettingsWrong if the trusted certificates can't be read."""

    def __init__(self, settings: Mail, share_s: float = CONNECTION_WAIT_S, country: str = DEFAULT_COUNTRY) -> None:
        self._country = country
        self._settings = settings
        self._connections = SmtpConnectionPool(settings, _create_tls_context(settings.ca_file), _domain(settings))
        self._share_s = min(share_s, settings.timeout_s / 4)
        self._send_lock = asyncio.Lock()
        self._slots = asyncio.Semaphore(MAX_CONNECTIONS)
        self._in_flight: set[EmailDelivery] = set()
        self._is_closed = False
        # The latest consecutive failures, excluding those caused by the recipient's address.
        self._faults: list[str] = []

    async def send_code(self, email: str, code: str, link: str = "", language: str = "") -> None:
        """Send a sign-in code and its link, and return once the mail server has accepted the email.

        Raises: MailBusy, MailFailed; the reason is logged.
        """
        await self._deliver(
            email, lambda: compose(self._settings, email, code, link, language, country=self._country), code, link
        )

    async def send_notification(self, email: str, subject: str, text: str, unsubscribe_url: str = "") -> None:
        """Send a plain-text email, in the same way as `send_code`.

        A POST to `unsubscribe_url` must unsubscribe the recipient from these emails.
        """

        def write() -> EmailMessage:
            message = _compose_plain(self._settings, email, subject, text)
            if unsubscribe_url:
                _add_unsubscribe_headers(message, unsubscribe_url)
            return message

        await self._deliver(email, write)

    async def _deliver(
        self, email: str, build_message: Callable[[], EmailMessage], code: str = "", link: str = ""
    ) -> None:
        """Send the email that `build_message` builds, and log any failure with its secrets redacted.

        `code` and `link` are only passed so that they can be redacted. Recent failures are recorded for `fault`, which
        is used to warn the admin, unless the recipient's address was the cause.

        Raises: MailBusy if the mail server is temporarily rejecting sign-ins; MailFailed.
        """
        delivery = EmailDelivery(self._settings.timeout_s)
        kind = "code" if code else "notice"
        try:
            await self._send(delivery, email, build_message())
        except (OSError, ValueError, SMTPException, _EmailNotSent, SmtpSignInPaused) as error:
            message = (
                f"couldn't email the {kind} to {email}: {delivery.step}: "
                f"{_describe_error(error, self._settings.timeout_s)}"
            )
            log.warning(
                "%s",
                message := sanitise_for_log(message, [*_list_secrets(self._settings), link.rpartition(".")[2], code]),
            )
            if not isinstance(error, SMTPRecipientsRefused | ValueError):
                self._faults = [*self._faults, message.partition(": ")[2]][-FAILURE_THRESHOLD:]
            # Not `from error`: the server's message may quote the code, and a traceback would show it.
            if isinstance(error, SmtpSignInPaused):
                raise MailBusy(seconds=self._connections.wait_s or int(SIGN_IN_BACKOFF.first_s)) from None
            raise MailFailed(email=email) from None
        self._faults = []

    def fault(self) -> str:
        """Return the latest error if the last few emails all failed, or "" otherwise."""
        return self._faults[-1] if len(self._faults) == FAILURE_THRESHOLD else ""

    def close(self) -> None:
        """Abort all deliveries in progress, so that the process doesn't wait for them on exit."""
        self._is_closed = True
        self._connections.close()
        for delivery in self._in_flight:
            if not delivery.deadline.expired():
                delivery.deadline.reschedule(0)

    async def _send(self, delivery: EmailDelivery, email: str, message: EmailMessage) -> None:
        """Wait in the queue, get a connection and send the email, all within the delivery's deadline.

        If the queue is full, the email is rejected immediately. `close` aborts a delivery by bringing its deadline
        forward, so a timeout after `close` means that the gateway is shutting down.
        """
        if len(self._in_flight) >= MAX_PENDING_EMAILS:
            raise _EmailNotSent(f"{MAX_PENDING_EMAILS} emails are already being sent")
        try:
            async with delivery.deadline:
                self._in_flight.add(delivery)
                async with self._wait_for_turn(), self._slots, self._connections.signed_in(delivery.report) as client:
                    delivery.report("sending the email")
                    # Pass the recipient explicitly. Otherwise the library would parse it from the header.
                    await client.send_message(message, sender=_sender(self._settings), recipients=[email])
        except TimeoutError:
            if self._is_closed:
                raise _EmailNotSent("the gateway is shutting down") from None
            raise
        finally:
            self._in_flight.discard(delivery)

    @contextlib.asynccontextmanager
    async def _wait_for_turn(self) -> AsyncIterator[None]:
        """Wait for earlier emails, so that a burst shares one connection. Go ahead if they take too long."""
        async with contextlib.AsyncExitStack() as turn:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._share_s):
                    await turn.enter_async_context(self._send_lock)
            yield


def compose_test(mail: Mail, email: str, code: str, language: str = "") -> EmailMessage:
    """Build the email that an admin sends to test their settings."""
    locale = Locale(language)
    text = locale.tr("Your server can send email. Alerts and a weekly report will be sent to this address.")
    return _compose_plain(mail, email, locale.tr("{code} is your test code", code=code), f"{text}\n")


def diagnose(
    settings: Mail,
    test_email: str = "",
    code: str = "",
    build_message: Callable[[Mail, str, str], EmailMessage] = compose_test,
) -> str:
    """Return why email can't be sent, including the step that failed, or "" if it works.

    This connects and signs in. If `test_email` is given, it also sends an email containing `code` to that address;
    `build_message` builds the email. Blocks for up to `timeout_s`, and for as long as name resolution takes.

    Raises: SettingsWrong, like `EmailSender`.
    """
    build_test_message = partial(build_message, settings, test_email, code)
    return asyncio.run(_diagnose(settings, _create_tls_context(settings.ca_file), test_email, build_test_message))


async def _diagnose(
    settings: Mail, tls: ssl.SSLContext, test_email: str, build_message: Callable[[], EmailMessage]
) -> str:
    """Run the check for `diagnose` on a dedicated connection.

    The result names the step that failed and never contains the password.
    """
    delivery = EmailDelivery(settings.timeout_s)
    try:
        with contextlib.closing(SmtpConnectionPool(settings, tls, _domain(settings))) as connections:
            async with delivery.deadline, connections.signed_in(delivery.report) as client:
                if test_email:
                    delivery.report("sending the email")
                    await client.send_message(build_message(), sender=_sender(settings), recipients=[test_email])
                return ""
    except (OSError, ValueError, SMTPException, SmtpSignInPaused) as error:
        return sanitise_for_log(
            f"{delivery.step}: {_describe_error(error, settings.timeout_s)}", _list_secrets(settings)
        )


class EmailDelivery:
    """A single exchange with the mail server. `step` describes what it's currently doing."""

    def __init__(self, timeout_s: float) -> None:
        self.step = "waiting in the queue"
        self.deadline = asyncio.timeout(timeout_s)

    def report(self, step: str) -> None:
        self.step = step


class _EmailNotSent(Exception):
    pass


def compose(
    mail: Mail, email: str, code: str, link: str = "", language: str = "", *, country: str = DEFAULT_COUNTRY
) -> EmailMessage:
    """Build the email that contains a sign-in code.

    The email has plain-text and HTML parts. If the recipient's `language` is unknown, the server's `country` determines
    it. `link` signs the user in without typing the code, and is omitted if it's "".

    Raises: ValueError if an email address or name isn't valid in a header.
    """
    locales = Locale(language).versions(country)
    values: dict[str, Any] = {"name": mail.sender_name, "code": code, "link": link, "minutes": VALID_MINUTES}
    subject = locales[0].tr(SUBJECT, **values)
    text = ""
    body = ""
    for locale in locales:
        texts = {name: locale.tr(english, **values) for name, english in SIGN_IN_MESSAGES.items()} | {
            "code": code,
            "link": link,
        }
        text += (TEXT + (link and TEXT_LINK) + TEXT_END).format(**texts)
        escaped = {name: html.escape(value) for name, value in texts.items()}
        body += (HTML + (link and HTML_LINK) + HTML_END).format(language=to_tag(locale.language), **escaped)
    page = HTML_PAGE.format(body)
    message = _compose_plain(mail, email, subject, text)
    message.add_alternative(page, subtype="html", cte="quoted-printable")
    return message


def _compose_plain(mail: Mail, email: str, subject: str, text: str) -> EmailMessage:
    """Build a plain-text email with all its headers.

    Raises: ValueError if the email address isn't safe to put in a header.
    """
    if "=?" in email:
        # Python would decode an encoded word in the address, which could inject a line break and an extra header.
        raise ValueError("the email address contains a MIME encoded word")
    name = mail.sender_name
    domain = _domain(mail)
    message = EmailMessage(policy=SMTP_POLICY)
    message["From"] = Address(name, username=_sender(mail).rpartition("@")[0], domain=domain)
    message["To"] = email
    message["Subject"] = subject
    message["Date"] = clock.utc_now()
    message["Message-ID"] = make_msgid(domain=domain)
    # This header prevents out-of-office replies.
    message["Auto-Submitted"] = "auto-generated"
    message.set_content(text, cte=None if text.isascii() else "quoted-printable")
    return message


def _add_unsubscribe_headers(message: EmailMessage, url: str) -> None:
    """Add the headers that make email clients show an "Unsubscribe" button (RFC 2369 and RFC 8058)."""
    ascii_url = quote(url, safe=":/?=[]%")
    make_header = HeaderRegistry(default_class=_UnfoldedHeader)
    message["List-Unsubscribe"] = make_header("List-Unsubscribe", f"<{ascii_url}>")
    # RFC 8058 only allows one-click unsubscribing over HTTPS. Without this header, the button opens the URL in a
    # browser.
    if url.startswith("https:"):
        message["List-Unsubscribe-Post"] = "List-Unsubscribe=One-Click"


class _UnfoldedHeader(UnstructuredHeader):
    """A header that stays on one line. Python would otherwise split a long URL into encoded words, which breaks it."""

    name: str

    def fold(self, *, policy: Policy) -> str:
        return f"{self.name}: {self}{policy.linesep}"


# Translators: Keep the code first, because phones show only the beginning of a subject.
SUBJECT = TranslatableText("{code} is your {name} code")

SIGN_IN_MESSAGES = {
    "intro": TranslatableText("Your sign-in code for {name}:"),
    "by_link": TranslatableText("Or sign in with this link. Don't share it with anyone."),
    "button": TranslatableText("Sign in"),
    "valid": TranslatableText("This code expires in {minutes} minutes. Don't share it with anyone."),
    "ignore": TranslatableText("If you didn't request this code, you can ignore this email."),
}
TEXT = "{intro}\n\n    {code}\n\n"
TEXT_LINK = "{by_link}\n\n{link}\n\n"
TEXT_END = "{valid}\n{ignore}\n\n"
HTML_PAGE = """\
<!DOCTYPE html>
<html>
<head><meta charset="utf-8"></head>
<body style="margin:0;padding:24px;font-family:Helvetica,Arial,sans-serif;font-size:16px;color:#222;background:#fff">
{}</body>
</html>
"""
HTML = """\
<div lang="{language}">
<p style="margin:0 0 16px">{intro}</p>
<p style="margin:0 0 16px;font-size:36px;font-weight:bold;letter-spacing:6px">{code}</p>
"""
HTML_LINK = """\
<p style="margin:0 0 24px"><a href="{link}" style="display:inline-block;padding:12px 20px;border-radius:4px;
background:#1f4488;color:#fff;font-weight:bold;text-decoration:none">{button}</a></p>
"""
HTML_END = '<p style="margin:0 0 8px">{valid}</p>\n<p style="margin:0 0 32px;color:#666">{ignore}</p>\n</div>\n'


def _list_secrets(mail: Mail) -> list[str]:
    """Return the password in every form that a server might echo back. These must never be logged."""
    password = mail.smtp_password
    encoded = [base64.b64encode(text.encode()).decode() for text in (f"\0{mail.user}\0{password}", password)]
    return [*encoded, password]


def _sender(mail: Mail) -> str:
    return mail.sender or mail.user


def _domain(mail: Mail) -> str:
    return _sender(mail).rpartition("@")[2]


def _create_tls_context(ca_file: str) -> ssl.SSLContext:
    try:
        return system_cas.create_default_context(ca_file)
    except OSError as error:
        raise SettingsWrong(faults=f"[mail] ca_file: {ca_file}: {error.strerror or error}") from error


def _describe_error(error: BaseException, timeout_s: float) -> str:
    """Describe a failure for the admin, including the mail server's code and message if it sent any."""
    if isinstance(error, SMTPConnectError) and error.__cause__:
        error = error.__cause__
    name = SMTPLIB_ERROR_NAMES.get(type(error).__name__, type(error).__name__)
    match error:
        case TimeoutError():
            return f"{TIMED_OUT} {timeout_s:g} s"
        case _EmailNotSent() | SmtpSignInPaused():
            return str(error)
        case SMTPRecipientsRefused(recipients=[rejection]):
            return f"{name}: {rejection.code} {rejection.message}"
        case SMTPResponseException(code=code, message=message):
            return f"{name}: {code} {message}"
        case UnicodeEncodeError():
            # This error's own message quotes a character, which may belong to the password.
            return f"{name}: [mail] user or password contains non-ASCII characters"
        case _:
            return f"{name}: {error}"
