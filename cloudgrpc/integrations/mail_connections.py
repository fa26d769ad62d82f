"""Connect and sign in to the mail server, and keep the connection for the next mail. Providers limit sign-ins."""

from __future__ import annotations

import asyncio
import contextlib
import math
import socket
from typing import TYPE_CHECKING, Any, cast

from aiohappyeyeballs import start_connection
from aiosmtplib import SMTP, SMTPException, SMTPNotSupported, SMTPRecipientsRefused, SMTPResponse

if TYPE_CHECKING:
    import ssl
    from collections.abc import AsyncIterator, Callable

    from cloudgrpc.config import Mail

# After this time the server's next address is tried as well, because the first one may be dead (often IPv6). RFC 8305
# recommends this value.
NEXT_ADDRESS_S = 0.25

# An unused connection is kept for this long. Servers wait five minutes (RFC 5321).
IDLE_S = 60.0

FIRST_PAUSE_S = 60
LONGEST_PAUSE_S = 900
# `doctor` chooses its advice by looking for these phrases in a failure.
ASKS_TO_WAIT = "the mail server asked the gateway to wait"
CONNECTING = "connecting to"
SIGNING_IN = "signing in as"
TIMED_OUT = "timed out after"


class SignInPaused(Exception):
    """The server refuses sign-ins for now, as with "454 4.7.0 Too many login attempts". The password may be right."""


class Connections:
    """The connections to one mail server. `domain`: the name with which they greet it."""

    def __init__(self, settings: Mail, tls: ssl.SSLContext, domain: str) -> None:
        self._settings = settings
        self._tls = tls
        self._domain = domain
        self._idle: dict[_Client, asyncio.TimerHandle] = {}
        self._pause_s = 0
        self._paused_until = 0.0

    @property
    def wait_s(self) -> int:
        """Return the seconds until the next attempt to sign in."""
        return max(0, math.ceil(self._paused_until - asyncio.get_running_loop().time()))

    @contextlib.asynccontextmanager
    async def signed_in(self, report: Callable[[str], None]) -> AsyncIterator[SMTP]:
        """Yield a client that is signed in. `report` gets each step in words. Raises: SignInPaused.

        A kept connection is used if it still works. After the block the connection is kept for the next mail, unless an
        error has left it in an unknown state.
        """
        client = await self._kept() or await self._new(report)
        try:
            yield client
        except (SMTPRecipientsRefused, SMTPNotSupported):
            # The connection is kept, because a wrong address must not cost another sign-in.
            self._keep(client)
            raise
        except BaseException:
            client.hang_up()
            raise
        self._keep(client)

    def close(self) -> None:
        for client in list(self._idle):
            self._drop(client)

    def _keep(self, client: _Client) -> None:
        self._idle[client] = asyncio.get_running_loop().call_later(IDLE_S, self._drop, client)

    def _drop(self, client: _Client) -> None:
        self._idle.pop(client).cancel()
        # The server may have hung up already.
        with contextlib.suppress(SMTPException):
            if client.protocol:
                client.protocol.write(b"QUIT\r\n")
        # Hanging up must wait, because uvloop sends at the end of an iteration.
        asyncio.get_running_loop().call_soon(client.hang_up)

    async def _kept(self) -> _Client | None:
        """Return an idle connection that still answers the harmless command RSET, or else None.

        The mail itself must not serve as the test, because sending it again after a failure could deliver it twice.
        """
        if not self._idle:
            return None
        client, timer = self._idle.popitem()
        timer.cancel()
        with contextlib.suppress(OSError, SMTPException), contextlib.ExitStack() as on_failure:
            on_failure.callback(client.hang_up)
            async with asyncio.timeout(self._settings.timeout_s / 4):
                await client.rset()
            on_failure.pop_all()
            return client
        return None

    async def _new(self, report: Callable[[str], None]) -> _Client:
        """Connect to the mail server, start TLS and sign in. `report` gets each step in words, for error messages.

        Raises: SignInPaused, without connecting, while the server's request to wait is still in force.
        """
        mail = self._settings
        if self.wait_s:
            raise SignInPaused(f"{ASKS_TO_WAIT} ({self.wait_s} s left)")
        client = _Client(
            hostname=mail.host,
            use_tls=mail.security == "ssl",
            # STARTTLS is a separate step below.
            start_tls=False,
            tls_context=self._tls,
            # Without this, the client would look up this machine's name, which can take long, and send it to the
            # server.
            local_hostname=self._domain,
            # The caller's deadline covers every step. The library's own timeout uses asyncio.wait_for, which in Python
            # 3.11 swallows a cancellation that arrives together with an answer.
            timeout=None,
        )
        report(f"{CONNECTING} {mail.host}:{mail.port}")
        connection = await _connect(mail.host, mail.port)
        try:
            await client.connect(sock=connection)
            if mail.security == "starttls":
                report("starting TLS")
                await client.starttls()
            if mail.user:
                report(f"{SIGNING_IN} {mail.user}")
                await self._sign_in(client)
            client.is_signed_in = True
        except BaseException:
            # The socket may no longer be connected.
            with contextlib.suppress(OSError):
                # The socket is shut down directly, because the client may have no transport yet.
                connection.shutdown(socket.SHUT_RDWR)
            client.hang_up()
            raise
        return client

    async def _sign_in(self, client: _Client) -> None:
        """Sign in. If the server asks to wait, pause all sign-ins with exponential backoff."""
        try:
            await client.login(self._settings.user.encode("ascii"), self._settings.smtp_password.encode("ascii"))
        except SignInPaused:
            if not self.wait_s:
                self._pause_s = min(LONGEST_PAUSE_S, 2 * self._pause_s or FIRST_PAUSE_S)
                self._paused_until = asyncio.get_running_loop().time() + self._pause_s
            raise
        self._pause_s = 0


class _Client(SMTP):
    is_signed_in = False

    async def execute_command(self, *args: bytes, **options: Any) -> SMTPResponse:
        """Stop at a temporary refusal. The library would try its next way to sign in, and report only that answer."""
        response = await super().execute_command(*args, **options)
        if not self.is_signed_in and 400 <= response.code < 500:
            raise SignInPaused(f"{ASKS_TO_WAIT}: {response.code} {response.message}")
        return response

    def hang_up(self) -> None:
        if self.transport is not None:
            # The transport is aborted, because closing TLS would wait for the server.
            cast("asyncio.Transport", self.transport).abort()
        self.close()


async def _connect(host: str, port: int) -> socket.socket:
    addresses = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    return await start_connection(addresses, happy_eyeballs_delay=NEXT_ADDRESS_S)
