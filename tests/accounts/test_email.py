"""Test emailing sign-in codes: the message, misbehaving email servers, and a gateway that sends codes."""

from __future__ import annotations

import asyncio
import logging
import socket
import string
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from cloudgrpc.config import Config, Mail, load
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.errors import InvalidField, MailBusy, MailFailed, SettingsWrong
from cloudgrpc.gateway.integrations import email_sender
from cloudgrpc.gateway.integrations.email_sender import EmailSender, compose
from cloudgrpc.host.doctor import checks_integrations
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.grpc_user import CALL_S, GrpcUser, rejected
from support.processes.program import HOST, PATIENCE_S, free_port
from support.runs.waiting import async_wait_until, wait_until
from support.servers.smtp import PASSWORD, USER, SelfSignedCertificate, SmtpServer

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster
    from support.clusters.moved_clock import MovedClock

pytestmark = pytest.mark.slow

CODE = "550123"
ALICE = "alice@example.org"
SHORT_TIMEOUT_S = 0.2  # a timeout that is meant to expire
LONG_TIMEOUT_S = 100.0  # a timeout that never expires in real time
HEADERS = ["From", "To", "Subject", "Date", "Message-ID", "Auto-Submitted", "MIME-Version", "Content-Type"]


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> SelfSignedCertificate:
    return SelfSignedCertificate.make(tmp_path_factory.mktemp("tls"))


@pytest.fixture
def server(certificate: SelfSignedCertificate) -> Iterator[SmtpServer]:
    with SmtpServer(certificate) as server:
        yield server


@pytest.fixture
def log(caplog: pytest.LogCaptureFixture) -> Iterator[list[str]]:
    """Collect the mailer's log lines. After the test, check that none contains a code or a password."""
    lines: list[str] = []
    handler = logging.Handler()
    handler.emit = lambda record: lines.append(f"{record.levelname} {handler.format(record)}")  # type: ignore[method-assign]
    logger = logging.getLogger(email_sender.__name__)
    logger.addHandler(handler)
    yield lines
    logger.removeHandler(handler)
    assert [line for line in lines if CODE in line or PASSWORD in line] == []


def send(settings: Mail, email: str = ALICE, code: str = CODE) -> None:
    async def once() -> None:
        with closing(EmailSender(settings)) as mailer:
            await mailer.send_code(email, code)

    asyncio.run(once())


def expect_failure(settings: Mail, email: str = ALICE) -> float:
    """Send a code, check that sending fails, and return the elapsed time in seconds."""
    started = time.monotonic()
    with pytest.raises(MailFailed) as failed:
        send(settings, email)
    # The cause could contain the password, and a traceback would print it.
    assert failed.value.__cause__ is None
    assert failed.value.__suppress_context__
    assert email in str(failed.value)
    return time.monotonic() - started


def wait_for_disconnect(server: SmtpServer) -> None:
    """Wait until the server has no open connections."""
    wait_until(lambda: not server.transports, "the client hanging up")


# Delivered messages


def test_notification_with_https_url_offers_one_click_unsubscribe(server: SmtpServer) -> None:
    async def once() -> None:
        with closing(EmailSender(server.settings())) as mailer:
            await mailer.send_notification(ALICE, "News", "Text", "https://drive.example.org/unsubscribe?token=1")

    asyncio.run(once())
    assert server.received[-1].message["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"


@pytest.mark.parametrize(
    ("pasted", "expected"),
    [
        ("abcd\u00a0efgh\u00a0ijkl\u00a0mnop", "abcdefghijklmnop"),
        ("abcd efgh\u202fijkl mnop\u00a0", "abcdefghijklmnop"),
        # Keep ordinary spaces: Gmail ignores them, and with other providers they may be part of the password.
        ("abcd efgh ijkl mnop", "abcd efgh ijkl mnop"),
    ],
)
def test_gmail_app_password_can_be_pasted_with_non_breaking_spaces(
    server: SmtpServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, pasted: str, expected: str
) -> None:
    monkeypatch.setattr("support.servers.smtp.PASSWORD", expected)
    (tmp_path / ".env").write_text(f"GMAIL_APP_PASSWORD={pasted}\n", encoding="utf-8")
    send(server.settings(password=load(environment={}, folder=tmp_path).mail.password))
    assert len(server.received) == 1


@pytest.mark.parametrize("security", ["ssl", "starttls"])
def test_code_is_sent_over_tls_from_smtp_user(
    certificate: SelfSignedCertificate, security: str, log: list[str]
) -> None:
    with SmtpServer(certificate, security) as server:
        send(server.settings(sender_name="Drive of Åsa & Co"))
    (received,) = server.received
    assert (received.sender, received.recipients) == (USER, [ALICE])
    assert received.message["From"] == f"Drive of Åsa & Co <{USER}>"
    assert received.message["To"] == ALICE
    assert received.message["Subject"] == f"{CODE} is your Drive of Åsa & Co code"
    assert received.message["Auto-Submitted"] == "auto-generated"
    assert abs(received.message["Date"].datetime.timestamp() - time.time()) < 60
    assert received.message["Message-ID"].endswith("@example.org>")
    for kind in ("plain", "html"):
        assert CODE in received.part(kind)
        assert "expires in 5 minutes" in received.part(kind)
        assert "request this code, you can ignore" in received.part(kind)
    assert "Drive of Åsa & Co:" in received.part("plain")
    assert "Drive of Åsa &amp; Co:" in received.part("html")
    assert server.passwords == [PASSWORD]
    assert log == []


def test_sender_can_differ_from_smtp_user(server: SmtpServer) -> None:
    send(server.settings(sender="codes@drive.example.net"))
    (received,) = server.received
    assert received.sender == "codes@drive.example.net"
    assert received.message["From"] == "CloudGrpc <codes@drive.example.net>"
    assert received.message["Message-ID"].endswith("@drive.example.net>")
    assert received.message["Subject"] == f"{CODE} is your CloudGrpc code"


def test_email_server_can_be_addressed_by_hostname(server: SmtpServer) -> None:
    send(server.settings(host="localhost"))
    assert len(server.received) == 1


def test_concurrent_codes_each_reach_their_recipient(server: SmtpServer) -> None:
    async def all_of_them() -> None:
        with closing(EmailSender(server.settings(timeout_s=LONG_TIMEOUT_S), share_s=LONG_TIMEOUT_S)) as mailer:
            await asyncio.gather(
                *(mailer.send_code(f"p{n}@example.org", f"{n:06}") for n in range(email_sender.MAX_PENDING_EMAILS))
            )

    asyncio.run(all_of_them())
    codes = {received.recipients[0]: received.code for received in server.received}
    assert codes == {f"p{n}@example.org": f"{n:06}" for n in range(email_sender.MAX_PENDING_EMAILS)}
    assert len(server.passwords) == 1


def test_connection_is_reused_until_broken_or_idle(clock: MovedClock, server: SmtpServer) -> None:
    server.refused.add("nobody@example.org")

    async def burst() -> None:
        with closing(EmailSender(server.settings(timeout_s=LONG_TIMEOUT_S))) as mailer:
            with pytest.raises(MailFailed):
                await mailer.send_code("nobody@example.org", CODE)
            await mailer.send_code(ALICE, CODE)
            assert len(server.passwords) == 1
            for transport in list(server.transports):
                server.loop.call_soon_threadsafe(transport.abort)
            await mailer.send_code(ALICE, CODE)
            clock.advance(LONG_TIMEOUT_S)
            await asyncio.to_thread(wait_for_disconnect, server)

    asyncio.run(burst())
    assert len(server.received) == len(server.passwords) == 2


def test_login_throttling_causes_backoff_not_wrong_password_error(clock: MovedClock, server: SmtpServer) -> None:
    server.is_throttling = True
    (finding,) = checks_integrations.check_email(Config(mail=server.settings()))
    assert finding.to_do.startswith("Wait")

    async def waiting() -> None:
        with closing(EmailSender(server.settings())) as mailer:
            for _ in range(3):
                with pytest.raises(MailBusy):
                    await mailer.send_code(ALICE, CODE)
            assert len(server.passwords) == 2
            server.is_throttling = False
            clock.advance(LONG_TIMEOUT_S)
            await mailer.send_code(ALICE, CODE)

    asyncio.run(waiting())


# Server errors


def test_wrong_smtp_password_is_reported_only_in_log(server: SmtpServer, log: list[str]) -> None:
    expect_failure(server.settings(password="another-secret"))
    (line,) = log
    assert line.startswith(
        f"WARNING couldn't email the code to {ALICE}: signing in as {USER}: SMTPAuthenticationError: 535 "
    )
    assert "Username and Password not accepted" in line
    assert "another-secret" not in line
    assert server.received == []


def test_rejected_recipient_is_logged_with_server_response(server: SmtpServer, log: list[str]) -> None:
    server.refused.add(ALICE)
    expect_failure(server.settings())
    assert f"sending the email: SMTPRecipientsRefused: 550 5.1.1 <{ALICE}>: no such mailbox" in log[0]


@pytest.mark.parametrize("security", ["ssl", "starttls"])
@pytest.mark.sample
def test_password_is_not_sent_to_server_with_untrusted_certificate(
    certificate: SelfSignedCertificate, tmp_path_factory: pytest.TempPathFactory, security: str, log: list[str]
) -> None:
    other = SelfSignedCertificate.make(tmp_path_factory.mktemp("other"))
    with SmtpServer(certificate, security) as server:
        for ca_file in ("", str(other.file)):
            expect_failure(server.settings(ca_file=ca_file))
    assert all("SSLCertVerificationError" in line and "certificate verify failed" in line for line in log)
    assert len(log) == 2
    assert server.passwords == []


@pytest.mark.sample
def test_password_is_not_sent_to_server_with_certificate_for_other_host(tmp_path: Path, log: list[str]) -> None:
    with SmtpServer(SelfSignedCertificate.make(tmp_path, names="DNS:mail.example.org")) as server:
        expect_failure(server.settings())
    assert server.passwords == []
    assert "IP address mismatch" in log[0]


@pytest.mark.sample
def test_password_is_not_sent_without_starttls(certificate: SelfSignedCertificate, log: list[str]) -> None:
    """A man-in-the-middle may have stripped STARTTLS from the server's response."""
    with SmtpServer(certificate, "plain") as server:
        expect_failure(server.settings(security="starttls"))
    assert server.passwords == []
    assert "starting TLS: SMTPNotSupportedError" in log[0]


def test_unreachable_email_server_is_logged_with_its_address(
    certificate: SelfSignedCertificate, log: list[str]
) -> None:
    port = free_port()
    expect_failure(Mail(host=HOST, port=port, user=USER, password=PASSWORD, ca_file=str(certificate.file)))
    assert f"connecting to {HOST}:{port}: ConnectionRefusedError" in log[0]


def test_unresolvable_hostname_is_logged(log: list[str]) -> None:
    expect_failure(Mail(host="mail.invalid", user=USER, password=PASSWORD, timeout_s=5))
    assert "connecting to mail.invalid:465: " in log[0]


@pytest.mark.sample
def test_code_and_password_echoed_by_server_are_redacted_in_log(server: SmtpServer, log: list[str]) -> None:
    server.quotes = "mail"
    expect_failure(server.settings())
    server.quotes = "password"
    expect_failure(server.settings())
    assert "554 5.7.1 looks like spam: … is your CloudGrpc code" in log[0]
    assert log[1].endswith("535 5.7.8 wrong: AUTH PLAIN …, …, …")


def test_non_ascii_password_fails_and_is_not_logged(server: SmtpServer, log: list[str]) -> None:
    expect_failure(server.settings(password="geheimß"))
    assert "ß" not in log[0]
    assert "xdf" not in log[0]
    assert "non-ASCII characters" in log[0]


def test_unreadable_ca_file_is_reported_at_startup(tmp_path: Path) -> None:
    missing, nonsense = tmp_path / "missing.pem", tmp_path / "nonsense.pem"
    nonsense.write_text("no certificate")
    for file in (missing, nonsense):
        with pytest.raises(SettingsWrong, match=r"\[mail\] ca_file: .*" + file.name):
            EmailSender(Mail(user=USER, ca_file=str(file)))


# Unresponsive servers


@pytest.mark.parametrize("manner", ["silent", "trickling"])
@pytest.mark.parametrize("speaks", ["ssl", "starttls"])
def test_send_times_out_on_silent_or_slow_server(
    certificate: SelfSignedCertificate, manner: str, speaks: str, log: list[str]
) -> None:
    with SmtpServer(certificate, speaks) as server:
        server.manner = manner
        # With "ssl", the client starts TLS immediately, so the handshake hangs against a silent server that expects
        # STARTTLS.
        for security in {"ssl", speaks} if manner == "silent" else {speaks}:
            assert expect_failure(server.settings(timeout_s=SHORT_TIMEOUT_S, security=security)) >= SHORT_TIMEOUT_S
            wait_for_disconnect(server)
    assert all(
        line.endswith(f"connecting to {HOST}:{server.port}: timed out after {SHORT_TIMEOUT_S} s") for line in log
    )


@pytest.fixture
def blocked_port() -> Iterator[int]:
    """Return a port on which connection attempts hang, because its listen backlog is full."""
    with closing(socket.socket()) as full, closing(socket.socket()) as first, closing(socket.socket()) as second:
        full.bind((HOST, 0))
        full.listen(0)
        for client in (first, second):  # the first connection fills the backlog, and the second waits forever
            client.setblocking(False)
            client.connect_ex(full.getsockname())
        yield full.getsockname()[1]


def test_send_times_out_when_connection_is_not_accepted(blocked_port: int, log: list[str]) -> None:
    elapsed_s = expect_failure(
        Mail(host=HOST, port=blocked_port, user=USER, password=PASSWORD, timeout_s=SHORT_TIMEOUT_S)
    )
    assert elapsed_s >= SHORT_TIMEOUT_S
    assert "timed out after" in log[0]


@pytest.mark.timeout(LONG_TIMEOUT_S / 2)
def test_send_can_be_cancelled_while_connecting(blocked_port: int) -> None:
    async def hang_up() -> None:
        mailer = EmailSender(Mail(host=HOST, port=blocked_port, user=USER, timeout_s=LONG_TIMEOUT_S))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(mailer.send_code(ALICE, CODE), SHORT_TIMEOUT_S)

    asyncio.run(hang_up())


def test_stuck_send_does_not_block_other_sends(server: SmtpServer, log: list[str]) -> None:
    server.stuck.add(ALICE)

    async def beside() -> None:
        # With only one executor thread, the test would hang if sending an email used that thread.
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        with closing(EmailSender(server.settings(timeout_s=LONG_TIMEOUT_S), share_s=0.01)) as mailer:
            hanging = [
                asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(email_sender.MAX_CONNECTIONS - 1)
            ]
            await async_wait_until(lambda: len(server.passwords) >= len(hanging))
            await asyncio.to_thread(int)
            await mailer.send_code("bob@example.org", CODE)
            assert not any(task.done() for task in hanging)
            for task in hanging:
                task.cancel()
            assert all(isinstance(result, asyncio.CancelledError) for result in await _gather_results(hanging))

    asyncio.run(beside())
    assert server.mail_to("bob@example.org").code == CODE


def test_connections_are_released_after_timeout(clock: MovedClock, server: SmtpServer, log: list[str]) -> None:
    server.stuck.add(ALICE)

    async def after() -> None:
        with closing(EmailSender(server.settings(timeout_s=LONG_TIMEOUT_S), share_s=0.01)) as mailer:
            stuck = [asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(email_sender.MAX_CONNECTIONS)]
            await async_wait_until(
                lambda: (
                    [delivery.step for delivery in mailer._in_flight]
                    == ["sending the email"] * email_sender.MAX_CONNECTIONS
                )
            )
            clock.advance(LONG_TIMEOUT_S)
            assert all(isinstance(result, MailFailed) for result in await _gather_results(stuck))
            await mailer.send_code("bob@example.org", CODE)

    asyncio.run(after())
    assert server.mail_to("bob@example.org").code == CODE
    assert all("sending the email: timed out after 100 s" in line for line in log)


def test_cancelled_send_releases_its_connection(server: SmtpServer) -> None:
    server.stuck.add(ALICE)

    async def hang_up() -> None:
        with closing(EmailSender(server.settings(timeout_s=LONG_TIMEOUT_S), share_s=0.01)) as mailer:
            callers = [asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(email_sender.MAX_CONNECTIONS)]
            await async_wait_until(lambda: len(server.passwords) >= len(callers))
            for caller in callers:
                caller.cancel()
            await _gather_results(callers)
            async with asyncio.timeout(PATIENCE_S):
                await mailer.send_code("bob@example.org", CODE)

    asyncio.run(hang_up())


def test_send_over_concurrency_limit_fails_immediately(clock: MovedClock, server: SmtpServer, log: list[str]) -> None:
    server.manner = "silent"

    async def flood() -> None:
        with closing(EmailSender(server.settings(timeout_s=LONG_TIMEOUT_S))) as mailer:
            waiting = [
                asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(email_sender.MAX_PENDING_EMAILS)
            ]
            await asyncio.sleep(0)
            async with asyncio.timeout(PATIENCE_S):
                with pytest.raises(MailFailed):
                    await mailer.send_code("bob@example.org", CODE)
            assert not any(task.done() for task in waiting)
            clock.advance(LONG_TIMEOUT_S)
            async with asyncio.timeout(PATIENCE_S):  # the timeout includes the wait for a free connection
                assert all(isinstance(result, MailFailed) for result in await _gather_results(waiting))

    asyncio.run(flood())
    assert (
        f"bob@example.org: waiting in the queue: {email_sender.MAX_PENDING_EMAILS} emails are already being sent"
        in log[0]
    )
    assert len(log) == email_sender.MAX_PENDING_EMAILS + 1


def test_closing_mailer_closes_its_connections(server: SmtpServer) -> None:
    server.stuck.add(ALICE)

    async def close() -> None:
        mailer = EmailSender(server.settings(timeout_s=LONG_TIMEOUT_S))
        sending = asyncio.create_task(mailer.send_code(ALICE, CODE))
        await async_wait_until(lambda: server.passwords)
        mailer.close()
        assert isinstance((await _gather_results([sending]))[0], MailFailed)

        await asyncio.to_thread(wait_for_disconnect, server)

    asyncio.run(close())


# Header injection through email addresses


@pytest.mark.parametrize(
    "email",
    [
        # Python 3.11 would decode this into a line break and an extra header.
        "=?utf-8?q?x=0abcc=3a_mallory=40example.org?=@example.org",
        "=?utf-8?q?mallory=40example.org=2c_x?=@example.org",
        "alice@example.org\r\nBcc: mallory@example.org",
        "alice@example.org\nBcc: mallory@example.org",
    ],
)
def test_email_address_cannot_inject_header_or_recipient(server: SmtpServer, email: str, log: list[str]) -> None:
    expect_failure(server.settings(), email)
    assert server.received == []
    assert log[0].count("\n") == 0


@given(st.text(string.ascii_lowercase + string.digits + "!#$%&'*+/=?^_`{|}~.-é名", min_size=1, max_size=64))
def test_valid_email_address_appears_unchanged_in_single_header(local: str) -> None:
    with suppress(InvalidField):
        email = check_email(f"{local}@example.org")
        assume("=?" not in email)
        composed = compose(Mail(user=USER), email, CODE)
        # Like the SMTP client, use UTF-8 headers only for an address that needs them.
        sent = composed.as_bytes(policy=composed.policy.clone(utf8=not email.isascii()))
        head = sent.partition(b"\r\n\r\n")[0].replace(b"\r\n ", b" ").split(b"\r\n")
        assert [line.partition(b":")[0].decode() for line in head] == HEADERS
        assert [address.addr_spec.replace('"', "") for address in composed["To"].addresses] == [email]


# A gateway that sends codes by email


def test_user_enrolls_with_emailed_code(make_cluster: Callable[..., LocalCluster], server: SmtpServer) -> None:
    cluster = make_cluster(nodes=1, limits_codes_per_day=2, **server.variables())
    assert not cluster.auth.SendOTP(pb.SendOTPRequest(email=ALICE), timeout=CALL_S).is_printed
    code = server.mail_to(ALICE).code
    proof = cluster.auth.VerifyOTP(pb.VerifyOTPRequest(email=ALICE, otp=code), timeout=CALL_S).verification_token
    enrolled = cluster.auth.Enroll(
        pb.EnrollRequest(email=ALICE, full_name="Alice", verification_token=proof), timeout=CALL_S
    )
    assert GrpcUser(cluster, ALICE, enrolled.user_id, enrolled.session_token).names() == []
    assert "Only existing accounts can receive emails" in admin(cluster, "--status")
    stranger, alice = (
        cluster.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S) for email in ("x@example.org", ALICE)
    )
    assert stranger.accounts_only
    assert str(stranger).replace("x@example.org", ALICE) == str(alice)
    cluster.wait(lambda: len(server.received) == 2)
    for email in ("x@example.org", ALICE):
        with rejected("RESOURCE_EXHAUSTED", "mail_budget_spent"):
            cluster.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
    stdout = cluster.gateway.out.read_text()
    assert f"  email       {HOST}:{server.port} as {USER}\n" in stdout
    for output in (stdout, cluster.gateway.err.read_text()):
        assert code not in output
        assert PASSWORD not in output


def test_send_failure_is_reported_and_retry_is_not_rate_limited(
    make_cluster: Callable[..., LocalCluster], server: SmtpServer
) -> None:
    cluster = make_cluster(nodes=0, limits_codes_per_day=1, **server.variables(password="another-secret"))
    for _ in range(2):
        with rejected("UNAVAILABLE", "mail_failed") as errors:
            cluster.auth.SendOTP(pb.SendOTPRequest(email=ALICE), timeout=CALL_S)
        assert ALICE in str(errors[0])
    assert "535 5.7.8 Username and Password not accepted" in cluster.gateway.err.read_text()
    assert "another-secret" not in cluster.gateway.err.read_text() + cluster.gateway.out.read_text()


def test_gateway_stops_promptly_despite_stuck_email(
    make_cluster: Callable[..., LocalCluster], server: SmtpServer
) -> None:
    cluster = make_cluster(nodes=0, **server.variables(timeout_s=LONG_TIMEOUT_S))
    server.stuck.add(ALICE)
    pending = cluster.auth.SendOTP.future(pb.SendOTPRequest(email=ALICE), timeout=CALL_S)
    cluster.wait(lambda: server.passwords, what="the mail under way")
    assert cluster.stop_gateway() == 0  # shutdown doesn't wait for the stuck email
    assert pending.exception() is not None


async def _gather_results(tasks: list[Any]) -> list[Any]:
    return await asyncio.gather(*tasks, return_exceptions=True)
