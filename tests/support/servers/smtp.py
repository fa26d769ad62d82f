"""Run a real mail server on this machine, with TLS and authentication.

It stores emails in memory, and fails on demand.
"""

from __future__ import annotations

import asyncio
import email
import email.policy
import re
import ssl
import subprocess
from base64 import b64encode
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, cast

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session

from cloudgrpc.config import Mail
from support.processes.program import HOST, PATIENCE_S, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from email.message import EmailMessage
    from pathlib import Path

USER = "drive@example.org"
PASSWORD = "app pass-Word"
OK = "250 OK"
TRICKLE_S = 0.02  # delay between bytes; each byte resets the client's socket timeout, so it never expires


@dataclass(frozen=True)
class SelfSignedCertificate:
    """A self-signed certificate, which clients can trust as its own certificate authority."""

    file: Path
    key: Path

    @classmethod
    def make(cls, folder: Path, names: str = f"IP:{HOST},DNS:localhost") -> SelfSignedCertificate:
        certificate = cls(folder / "mail.pem", folder / "mail.key")
        args = [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "2",
            "-subj",
            "/CN=mail",
        ]
        command = [
            *args,
            "-addext",
            f"subjectAltName={names}",
            "-out",
            str(certificate.file),
            "-keyout",
            str(certificate.key),
        ]
        subprocess.run(command, check=True, capture_output=True)
        return certificate

    def context(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.file, self.key)
        return context


@dataclass(frozen=True)
class ReceivedEmail:
    """A received email, with its envelope sender and recipients."""

    sender: str
    recipients: list[str]
    message: EmailMessage

    def part(self, kind: str) -> str:
        """Return the text of the `plain` or the `html` part."""
        body = self.message.get_body((kind,))
        assert body is not None
        return str(cast("EmailMessage", body).get_content())

    @property
    def link(self) -> str:
        """The sign-in link."""
        (url,) = set(re.findall(r"\S+/signin#\S+", self.part("plain")))
        return str(url)

    @property
    def code(self) -> str:
        """The sign-in code, which is at the start of the subject."""
        match = re.match(r"\d{6}\b", str(self.message["Subject"]))
        assert match, f"no code in {self.message['Subject']!r}"
        return match.group()


class SmtpServer(Controller):
    """A test mail server.

    `security` is "ssl" or "starttls", as in the program's settings, or "plain" for a server without TLS.

    These attributes can be changed at any time:

        refused     recipients that the server rejects as unknown
        stuck       recipients that make the server stop responding
        manner      "polite" (normal), "silent" (accept connections but never respond)
                    or "trickling" (send one byte at a time, forever)
        quotes      "password" or "mail": reject every password or email, and echo the received text in the error
    """

    def __init__(
        self, certificate: SelfSignedCertificate, security: str = "ssl", host: str = HOST, port: int = 0
    ) -> None:
        self.certificate = certificate
        self.security = security
        self.refused: set[str] = set()
        self.stuck: set[str] = set()
        self.manner = "polite"
        self.quotes = ""
        self.is_relay = False  # accept email without authentication
        self.is_throttling = False  # reject every login, as Gmail does after too many attempts
        self.received: list[ReceivedEmail] = []
        self.passwords: list[str] = []  # all passwords that clients have sent
        self.connections = 0
        self.transports: set[asyncio.Transport] = set()
        tls = certificate.context()
        super().__init__(
            self,
            hostname=host,
            port=port or free_port(),
            ssl_context=tls if security == "ssl" else None,
            tls_context=tls if security == "starttls" else None,
            require_starttls=security == "starttls",
            # aiosmtpd doesn't treat an implicit TLS connection as encrypted.
            auth_require_tls=security == "starttls",
            authenticator=self._authenticate,
            server_hostname="mail.test",
            ready_timeout=PATIENCE_S,
        )

    def __enter__(self) -> SmtpServer:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        asyncio.run_coroutine_threadsafe(self._close_connections(), self.loop).result(PATIENCE_S)
        self.stop()

    def settings(self, **changes: Any) -> Mail:
        """Return the settings that the program needs to use this server."""
        defaults: dict[str, Any] = {"host": HOST, "port": self.port, "user": USER, "password": PASSWORD}
        defaults |= {"ca_file": str(self.certificate.file), "timeout_s": 10.0}
        if self.security != "plain":
            defaults["security"] = self.security
        return Mail(**{**defaults, **changes})

    def variables(self, **changes: Any) -> dict[str, object]:
        """Return the same settings as arguments for a cluster: `make_cluster(**server.variables())`."""
        mail = self.settings(**changes)
        return {f"mail_{key}": value for key in mail.__struct_fields__ if (value := getattr(mail, key)) != ""}

    def mail_to(self, address: str, after: int = 0) -> ReceivedEmail:
        """Wait for a new email to this address, and return it.

        `after` is the number of emails that the address had already received.
        """
        return wait_until(
            lambda: [mail for mail in self.received if address in mail.recipients][after:], f"mail for {address}"
        )[-1]

    # Methods that aiosmtpd calls

    def factory(self) -> asyncio.BaseProtocol:
        self.connections += 1
        if self.manner == "polite":
            return _NormalSmtpProtocol(self, **self.SMTP_kwargs)
        return _StallingSmtpProtocol(self.transports, is_trickling=self.manner == "trickling")

    def _authenticate(
        self, server: SMTP, session: Session, envelope: Envelope, mechanism: str, auth: LoginPassword
    ) -> AuthResult:
        self.passwords.append(auth.password.decode())
        if self.is_throttling:
            return AuthResult(success=False, handled=False, message="454 4.7.0 Too many login attempts")
        if self.quotes == "password":
            plain = b64encode(b"\0" + auth.login + b"\0" + auth.password).decode()
            response = (
                f"535 5.7.8 wrong: AUTH PLAIN {plain}, {b64encode(auth.password).decode()}, {auth.password.decode()}"
            )
            return AuthResult(success=False, handled=False, message=response)
        if (auth.login.decode(), auth.password.decode()) == (USER, PASSWORD):
            return AuthResult(success=True)
        response = "535 5.7.8 Username and Password not accepted"
        return AuthResult(success=False, handled=False, message=response)

    async def handle_MAIL(  # noqa: N802
        self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        if not (session.authenticated or self.is_relay):
            return "530 5.7.0 Authentication required"
        envelope.mail_from = address
        return OK

    async def handle_RCPT(  # noqa: N802
        self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        if address in self.stuck:
            await asyncio.Event().wait()
        if address in self.refused:
            return f"550 5.1.1 <{address}>: no such mailbox"
        envelope.rcpt_tos.append(address)
        return OK

    async def handle_DATA(self, server: SMTP, session: Session, envelope: Envelope) -> str:  # noqa: N802
        assert isinstance(envelope.content, bytes)
        message = email.message_from_bytes(envelope.content, policy=email.policy.SMTP)
        if self.quotes == "mail":
            return f"554 5.7.1 looks like spam: {message['Subject']}"
        self.received.append(ReceivedEmail(str(envelope.mail_from), list(envelope.rcpt_tos), message))
        return OK

    async def _close_connections(self) -> None:
        """Close all connections.

        Otherwise, connections that are still being established would stay open when the event loop stops.
        """
        assert self.server is not None
        self.server.close()
        await asyncio.sleep(0)  # accepted connections get their transports in this step
        for transport in self.transports:
            transport.abort()
        pending = asyncio.all_tasks() - {asyncio.current_task()}
        for task in pending:
            task.cancel()
        await asyncio.gather(*pending, return_exceptions=True)
        await asyncio.sleep(0)  # the aborted connections are closed in this step


class _NormalSmtpProtocol(SMTP):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.event_handler.transports.add(transport)
        super().connection_made(transport)

    def connection_lost(self, error: Exception | None) -> None:
        self.event_handler.transports.discard(self.transport)
        super().connection_lost(error)


class _StallingSmtpProtocol(asyncio.Protocol):
    """A protocol that never responds, or sends a greeting that never ends."""

    def __init__(self, transports: set[asyncio.Transport], *, is_trickling: bool) -> None:
        self._transports = transports
        self._is_trickling = is_trickling

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        self._transports.add(self._transport)
        if self._is_trickling:
            self._trickle("220-mail.test ")

    def connection_lost(self, error: Exception | None) -> None:
        self._transports.discard(self._transport)

    def _trickle(self, words: str) -> None:
        if self._transport.is_closing():
            return
        self._transport.write(words[:1].encode())
        asyncio.get_running_loop().call_later(TRICKLE_S, self._trickle, words[1:] or "and ")
