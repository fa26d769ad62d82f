"""Connect and sign in to the mail server. Connections are reused between emails, because providers limit sign-ins."""

from __future__ import annotations

import asyncio
import contextlib
import math
import socket
from typing import TYPE_CHECKING, Any, cast

from aiohappyeyeballs import start_connection
from aiosmtplib import SMTP, SMTPException, SMTPNotSupported, SMTPRecipientsRefused, SMTPResponse

from cloudgrpc.core.backoff import Backoff

if TYPE_CHECKING:
    import ssl
    from collections.abc import AsyncIterator, Callable

    from cloudgrpc.config import Mail

# The delay before also trying the server's next address, in case the first is unreachable (often IPv6). RFC 8305
# recommends this value.
HAPPY_EYEBALLS_DELAY_S = 0.25

# How long an idle connection is kept open. Servers wait five minutes (RFC 5321).
IDLE_TIMEOUT_S = 60.0

SIGN_IN_BACKOFF = Backoff(first_s=60, max_s=900)
# `doctor` chooses its advice by looking for these phrases in a failure.
BACKOFF_MESSAGE = "the mail server asked the gateway to wait"
CONNECTING = "connecting to"
SIGNING_IN = "signing in as"
TIMED_OUT = "timed out after"


class SmtpSignInPaused(Exception):
    """The mail server is temporarily rejecting sign-ins, for example with "454 4.7.0 Too many login attempts".

    The password may still be correct.
    """


class SmtpConnectionPool:
    """A pool of connections to one mail server. `domain`: the hostname sent in the SMTP greeting."""

    def __init__(self, settings: Mail, tls: ssl.SSLContext, domain: str) -> None:
        self._settings = settings
        self._tls = tls
        self._domain = domain
        self._idle: dict[_SmtpClient, asyncio.TimerHandle] = {}
        self._pauses = 0
        self._paused_until = 0.0

    @property
    def wait_s(self) -> int:
        """Return the number of seconds until signing in can be attempted again."""
        return max(0, math.ceil(self._paused_until - asyncio.get_running_loop().time()))

    @contextlib.asynccontextmanager
    async def signed_in(self, report: Callable[[str], None]) -> AsyncIterator[SMTP]:
        """Yield a signed-in client. `report` is called with a description of each step.

        An idle connection is reused if it still works. After the block, the connection is kept for the next email,
        unless an error has left it in an unknown state.

        Raises: SmtpSignInPaused.
        """
        client = await self._take_idle() or await self._open_client(report)
        try:
            yield client
        except SMTPRecipientsRefused, SMTPNotSupported:
            # Keep the connection, so that a bad email address doesn't cost another sign-in.
            self._release(client)
            raise
        except BaseException:
            client.disconnect()
            raise
        self._release(client)

    def close(self) -> None:
        for client in list(self._idle):
            self._drop(client)

    def _release(self, client: _SmtpClient) -> None:
        self._idle[client] = asyncio.get_running_loop().call_later(IDLE_TIMEOUT_S, self._drop, client)

    def _drop(self, client: _SmtpClient) -> None:
        self._idle.pop(client).cancel()
        # The server may have hung up already.
        with contextlib.suppress(SMTPException):
            if client.protocol:
                client.protocol.write(b"QUIT\r\n")
        # Defer the disconnect, because uvloop only sends data at the end of a loop iteration.
        asyncio.get_running_loop().call_soon(client.disconnect)

    async def _take_idle(self) -> _SmtpClient | None:
        """Return an idle connection that still responds to the harmless RSET command, or None.

        The email itself can't be used to test the connection, because retrying after a failure could deliver it twice.
        """
        if not self._idle:
            return None
        client, timer = self._idle.popitem()
        timer.cancel()
        with contextlib.suppress(OSError, SMTPException), contextlib.ExitStack() as on_failure:
            on_failure.callback(client.disconnect)
            async with asyncio.timeout(self._settings.timeout_s / 4):
                await client.rset()
            on_failure.pop_all()
            return client
        return None

    async def _open_client(self, report: Callable[[str], None]) -> _SmtpClient:
        """Connect to the mail server, start TLS and sign in.

        `report` is called with a description of each step, for use in error messages.

        Raises: SmtpSignInPaused, without connecting, if the server asked us to wait and the pause isn't over yet.
        """
        mail = self._settings
        if self.wait_s:
            raise SmtpSignInPaused(f"{BACKOFF_MESSAGE} ({self.wait_s} s left)")
        client = _SmtpClient(
            hostname=mail.host,
            use_tls=mail.security == "ssl",
            # STARTTLS is a separate step below.
            start_tls=False,
            tls_context=self._tls,
            # Without this, the client would look up this machine's hostname, which can be slow, and send it to the
            # server.
            local_hostname=self._domain,
            # The caller's deadline covers every step.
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
                # Shut down the socket directly, because the client may not have a transport yet.
                connection.shutdown(socket.SHUT_RDWR)
            client.disconnect()
            raise
        return client

    async def _sign_in(self, client: _SmtpClient) -> None:
        """Sign in. If the server asks us to wait, pause all sign-ins with exponential backoff."""
        try:
            await client.login(self._settings.user.encode("ascii"), self._settings.smtp_password.encode("ascii"))
        except SmtpSignInPaused:
            if not self.wait_s:
                self._pauses += 1
                self._paused_until = asyncio.get_running_loop().time() + SIGN_IN_BACKOFF.delay_s(self._pauses)
            raise
        self._pauses = 0


class _SmtpClient(SMTP):
    is_signed_in = False

    async def execute_command(self, *args: bytes, **options: Any) -> SMTPResponse:
        """Raise SmtpSignInPaused on a temporary (4xx) rejection before sign-in is complete.

        Otherwise the library would try its next authentication method, and only report that response.
        """
        response = await super().execute_command(*args, **options)
        if not self.is_signed_in and 400 <= response.code < 500:
            raise SmtpSignInPaused(f"{BACKOFF_MESSAGE}: {response.code} {response.message}")
        return response

    def disconnect(self) -> None:
        if self.transport is not None:
            # Abort the transport, because a clean TLS shutdown would wait for the server.
            cast("asyncio.Transport", self.transport).abort()
        self.close()


async def _connect(host: str, port: int) -> socket.socket:
    addresses = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    return await start_connection(addresses, happy_eyeballs_delay=HAPPY_EYEBALLS_DELAY_S)
