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
from cloudgrpc.doctor.checks_integrations import look_at_mail
from cloudgrpc.errors import InvalidField, MailBusy, MailFailed, SettingsWrong
from cloudgrpc.integrations import mail
from cloudgrpc.integrations.mail import Mailer, compose
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.grpc_user import CALL_S, User, refused
from support.program import HOST, PATIENCE_S, free_port
from support.servers.smtp import PASSWORD, USER, Certificate, MailServer
from support.waiting import until, wait_until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.cluster import Cluster
    from support.moved_clock import MovedClock

pytestmark = pytest.mark.slow

CODE = "550123"
ALICE = "alice@example.org"
SOON_S = 0.2  # a timeout that is meant to expire
FOREVER_S = 100.0  # a timeout that never expires in real time
HEADERS = ["From", "To", "Subject", "Date", "Message-ID", "Auto-Submitted", "MIME-Version", "Content-Type"]


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Certificate:
    return Certificate.make(tmp_path_factory.mktemp("tls"))


@pytest.fixture
def server(certificate: Certificate) -> Iterator[MailServer]:
    with MailServer(certificate) as server:
        yield server


@pytest.fixture
def log(caplog: pytest.LogCaptureFixture) -> Iterator[list[str]]:
    """Collect the mailer's log lines. After the test, check that none contains a code or a password."""
    lines: list[str] = []
    handler = logging.Handler()
    handler.emit = lambda record: lines.append(f"{record.levelname} {handler.format(record)}")  # type: ignore[method-assign]
    logger = logging.getLogger(mail.__name__)
    logger.addHandler(handler)
    yield lines
    logger.removeHandler(handler)
    assert [line for line in lines if CODE in line or PASSWORD in line] == []


def send(settings: Mail, email: str = ALICE, code: str = CODE) -> None:
    async def once() -> None:
        with closing(Mailer(settings)) as mailer:
            await mailer.send_code(email, code)

    asyncio.run(once())


def fail(settings: Mail, email: str = ALICE) -> float:
    """Send a code, check that sending fails, and return the elapsed time in seconds."""
    started = time.monotonic()
    with pytest.raises(MailFailed) as failed:
        send(settings, email)
    # The cause could contain the password, and a traceback would print it.
    assert failed.value.__cause__ is None
    assert failed.value.__suppress_context__
    assert email in str(failed.value)
    return time.monotonic() - started


def hung_up(server: MailServer) -> None:
    """Wait until the server has no open connections."""
    wait_until(lambda: not server.transports, "the client hanging up")


# Delivered messages


def test_a_notice_with_an_https_address_offers_unsubscribing_by_one_click(server: MailServer) -> None:
    async def once() -> None:
        with closing(Mailer(server.settings())) as mailer:
            await mailer.send_notice(ALICE, "News", "Text", "https://drive.example.org/unsubscribe?token=1")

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
    server: MailServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, pasted: str, expected: str
) -> None:
    monkeypatch.setattr("support.servers.smtp.PASSWORD", expected)
    (tmp_path / ".env").write_text(f"GMAIL_APP_PASSWORD={pasted}\n", encoding="utf-8")
    send(server.settings(password=load(environment={}, folder=tmp_path).mail.password))
    assert len(server.received) == 1


@pytest.mark.parametrize("security", ["ssl", "starttls"])
def test_a_code_arrives_under_tls_and_as_the_user(certificate: Certificate, security: str, log: list[str]) -> None:
    with MailServer(certificate, security) as server:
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


def test_the_sender_may_be_another_than_the_user(server: MailServer) -> None:
    send(server.settings(sender="codes@drive.example.net"))
    (received,) = server.received
    assert received.sender == "codes@drive.example.net"
    assert received.message["From"] == "CloudGrpc <codes@drive.example.net>"
    assert received.message["Message-ID"].endswith("@drive.example.net>")
    assert received.message["Subject"] == f"{CODE} is your CloudGrpc code"


def test_a_server_is_known_by_its_name_as_well(server: MailServer) -> None:
    send(server.settings(host="localhost"))
    assert len(server.received) == 1


def test_many_codes_at_once_each_reach_their_owner(server: MailServer) -> None:
    async def all_of_them() -> None:
        with closing(Mailer(server.settings(timeout_s=FOREVER_S), share_s=FOREVER_S)) as mailer:
            await asyncio.gather(*(mailer.send_code(f"p{n}@example.org", f"{n:06}") for n in range(mail.AT_ONCE)))

    asyncio.run(all_of_them())
    told = {received.recipients[0]: received.code for received in server.received}
    assert told == {f"p{n}@example.org": f"{n:06}" for n in range(mail.AT_ONCE)}
    assert len(server.passwords) == 1


def test_a_connection_is_kept_until_it_breaks_or_stays_unused(clock: MovedClock, server: MailServer) -> None:
    server.refused.add("nobody@example.org")

    async def burst() -> None:
        with closing(Mailer(server.settings(timeout_s=FOREVER_S))) as mailer:
            with pytest.raises(MailFailed):
                await mailer.send_code("nobody@example.org", CODE)
            await mailer.send_code(ALICE, CODE)
            assert len(server.passwords) == 1
            for transport in list(server.transports):
                server.loop.call_soon_threadsafe(transport.abort)
            await mailer.send_code(ALICE, CODE)
            clock.advance(FOREVER_S)
            await asyncio.to_thread(hung_up, server)

    asyncio.run(burst())
    assert len(server.received) == len(server.passwords) == 2


def test_too_many_login_attempts_are_a_wait_and_no_wrong_password(clock: MovedClock, server: MailServer) -> None:
    server.is_throttling = True
    (finding,) = look_at_mail(Config(mail=server.settings()))
    assert finding.to_do.startswith("Wait")

    async def waiting() -> None:
        with closing(Mailer(server.settings())) as mailer:
            for _ in range(3):
                with pytest.raises(MailBusy):
                    await mailer.send_code(ALICE, CODE)
            assert len(server.passwords) == 2
            server.is_throttling = False
            clock.advance(FOREVER_S)
            await mailer.send_code(ALICE, CODE)

    asyncio.run(waiting())


# Server errors


def test_a_wrong_password_is_told_to_the_operator_only(server: MailServer, log: list[str]) -> None:
    fail(server.settings(password="another-secret"))
    (line,) = log
    assert line.startswith(
        f"WARNING couldn't email the code to {ALICE}: signing in as {USER}: SMTPAuthenticationError: 535 "
    )
    assert "Username and Password not accepted" in line
    assert "another-secret" not in line
    assert server.received == []


def test_a_refused_recipient_is_logged_with_the_servers_reply(server: MailServer, log: list[str]) -> None:
    server.refused.add(ALICE)
    fail(server.settings())
    assert f"sending the email: SMTPRecipientsRefused: 550 5.1.1 <{ALICE}>: no such mailbox" in log[0]


@pytest.mark.parametrize("security", ["ssl", "starttls"])
def test_a_certificate_that_nobody_vouches_for_gets_no_password(
    certificate: Certificate, tmp_path_factory: pytest.TempPathFactory, security: str, log: list[str]
) -> None:
    other = Certificate.make(tmp_path_factory.mktemp("other"))
    with MailServer(certificate, security) as server:
        for ca_file in ("", str(other.file)):
            fail(server.settings(ca_file=ca_file))
    assert all("SSLCertVerificationError" in line and "certificate verify failed" in line for line in log)
    assert len(log) == 2
    assert server.passwords == []


def test_a_certificate_for_another_machine_gets_no_password(tmp_path: Path, log: list[str]) -> None:
    with MailServer(Certificate.make(tmp_path, names="DNS:mail.example.org")) as server:
        fail(server.settings())
    assert server.passwords == []
    assert "IP address mismatch" in log[0]


def test_without_starttls_no_password_is_told(certificate: Certificate, log: list[str]) -> None:
    """A man-in-the-middle may have stripped STARTTLS from the server's response."""
    with MailServer(certificate, "plain") as server:
        fail(server.settings(security="starttls"))
    assert server.passwords == []
    assert "starting TLS: SMTPNotSupportedError" in log[0]


def test_an_unreachable_mail_server_is_logged_with_its_address(certificate: Certificate, log: list[str]) -> None:
    port = free_port()
    fail(Mail(host=HOST, port=port, user=USER, password=PASSWORD, ca_file=str(certificate.file)))
    assert f"connecting to {HOST}:{port}: ConnectionRefusedError" in log[0]


def test_a_name_that_does_not_exist(log: list[str]) -> None:
    fail(Mail(host="mail.invalid", user=USER, password=PASSWORD, timeout_s=5))
    assert "connecting to mail.invalid:465: " in log[0]


def test_what_a_server_quotes_of_the_code_or_the_password_is_not_logged(server: MailServer, log: list[str]) -> None:
    server.quotes = "mail"
    fail(server.settings())
    server.quotes = "password"
    fail(server.settings())
    assert "554 5.7.1 looks like spam: … is your CloudGrpc code" in log[0]
    assert log[1].endswith("535 5.7.8 wrong: AUTH PLAIN …, …, …")


def test_a_password_outside_ascii_fails_and_stays_out_of_the_log(server: MailServer, log: list[str]) -> None:
    fail(server.settings(password="geheimß"))
    assert "ß" not in log[0]
    assert "xdf" not in log[0]
    assert "non-ASCII characters" in log[0]


def test_certificates_that_cannot_be_read_are_told_at_the_start(tmp_path: Path) -> None:
    missing, nonsense = tmp_path / "missing.pem", tmp_path / "nonsense.pem"
    nonsense.write_text("no certificate")
    for file in (missing, nonsense):
        with pytest.raises(SettingsWrong, match=r"\[mail\] ca_file: .*" + file.name):
            Mailer(Mail(user=USER, ca_file=str(file)))


# Unresponsive servers


@pytest.mark.parametrize("manner", ["silent", "trickling"])
@pytest.mark.parametrize("speaks", ["ssl", "starttls"])
def test_a_server_that_keeps_us_waiting_is_left_at_the_deadline(
    certificate: Certificate, manner: str, speaks: str, log: list[str]
) -> None:
    with MailServer(certificate, speaks) as server:
        server.manner = manner
        # With "ssl", the client starts TLS immediately, so the handshake hangs against a silent server that expects
        # STARTTLS.
        for security in {"ssl", speaks} if manner == "silent" else {speaks}:
            assert fail(server.settings(timeout_s=SOON_S, security=security)) >= SOON_S
            hung_up(server)
    assert all(line.endswith(f"connecting to {HOST}:{server.port}: timed out after {SOON_S} s") for line in log)


@pytest.fixture
def deaf() -> Iterator[int]:
    """Return a port on which connection attempts hang, because its listen backlog is full."""
    with closing(socket.socket()) as full, closing(socket.socket()) as first, closing(socket.socket()) as second:
        full.bind((HOST, 0))
        full.listen(0)
        for line in (first, second):  # the first connection fills the backlog, and the second waits forever
            line.setblocking(False)
            line.connect_ex(full.getsockname())
        yield full.getsockname()[1]


def test_a_machine_that_does_not_answer_at_all_is_left_at_the_deadline(deaf: int, log: list[str]) -> None:
    took = fail(Mail(host=HOST, port=deaf, user=USER, password=PASSWORD, timeout_s=SOON_S))
    assert took >= SOON_S
    assert "timed out after" in log[0]


@pytest.mark.timeout(FOREVER_S / 2)
def test_a_cancelled_mail_stops_while_it_is_still_connecting(deaf: int) -> None:
    async def hang_up() -> None:
        mailer = Mailer(Mail(host=HOST, port=deaf, user=USER, timeout_s=FOREVER_S))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(mailer.send_code(ALICE, CODE), SOON_S)

    asyncio.run(hang_up())


def test_a_hanging_send_holds_up_nobody_else(server: MailServer, log: list[str]) -> None:
    server.stuck.add(ALICE)

    async def beside() -> None:
        # With only one executor thread, the test would hang if sending an email used that thread.
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        with closing(Mailer(server.settings(timeout_s=FOREVER_S), share_s=0.01)) as mailer:
            hanging = [asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(mail.CONNECTIONS - 1)]
            await until(lambda: len(server.passwords) >= len(hanging))
            await asyncio.to_thread(int)
            await mailer.send_code("bob@example.org", CODE)
            assert not any(task.done() for task in hanging)
            for task in hanging:
                task.cancel()
            assert all(isinstance(end, asyncio.CancelledError) for end in await _ends(hanging))

    asyncio.run(beside())
    assert server.mail_to("bob@example.org").code == CODE


def test_connections_are_free_again_after_a_deadline(clock: MovedClock, server: MailServer, log: list[str]) -> None:
    server.stuck.add(ALICE)

    async def after() -> None:
        with closing(Mailer(server.settings(timeout_s=FOREVER_S), share_s=0.01)) as mailer:
            stuck = [asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(mail.CONNECTIONS)]
            await until(lambda: [each.step for each in mailer._under_way] == ["sending the email"] * mail.CONNECTIONS)
            clock.advance(FOREVER_S)
            assert all(isinstance(end, MailFailed) for end in await _ends(stuck))
            await mailer.send_code("bob@example.org", CODE)

    asyncio.run(after())
    assert server.mail_to("bob@example.org").code == CODE
    assert all("sending the email: timed out after 100 s" in line for line in log)


def test_a_cancelled_mail_frees_its_connection_for_the_next(server: MailServer) -> None:
    server.stuck.add(ALICE)

    async def hang_up() -> None:
        with closing(Mailer(server.settings(timeout_s=FOREVER_S), share_s=0.01)) as mailer:
            callers = [asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(mail.CONNECTIONS)]
            await until(lambda: len(server.passwords) >= len(callers))
            for caller in callers:
                caller.cancel()
            await _ends(callers)
            async with asyncio.timeout(PATIENCE_S):
                await mailer.send_code("bob@example.org", CODE)

    asyncio.run(hang_up())


def test_too_many_at_once_fail_without_waiting(clock: MovedClock, server: MailServer, log: list[str]) -> None:
    server.manner = "silent"

    async def flood() -> None:
        with closing(Mailer(server.settings(timeout_s=FOREVER_S))) as mailer:
            waiting = [asyncio.create_task(mailer.send_code(ALICE, CODE)) for _ in range(mail.AT_ONCE)]
            await asyncio.sleep(0)
            async with asyncio.timeout(PATIENCE_S):
                with pytest.raises(MailFailed):
                    await mailer.send_code("bob@example.org", CODE)
            assert not any(task.done() for task in waiting)
            clock.advance(FOREVER_S)
            async with asyncio.timeout(PATIENCE_S):  # the timeout includes the wait for a free connection
                assert all(isinstance(end, MailFailed) for end in await _ends(waiting))

    asyncio.run(flood())
    assert f"bob@example.org: waiting in the queue: {mail.AT_ONCE} emails are already being sent" in log[0]
    assert len(log) == mail.AT_ONCE + 1


def test_a_mailer_that_is_closed_leaves_no_connection(server: MailServer) -> None:
    server.stuck.add(ALICE)

    async def close() -> None:
        mailer = Mailer(server.settings(timeout_s=FOREVER_S))
        sending = asyncio.create_task(mailer.send_code(ALICE, CODE))
        await until(lambda: server.passwords)
        mailer.close()
        assert isinstance((await _ends([sending]))[0], MailFailed)

        await asyncio.to_thread(hung_up, server)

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
def test_an_address_brings_no_header_and_no_recipient(server: MailServer, email: str, log: list[str]) -> None:
    fail(server.settings(), email)
    assert server.received == []
    assert log[0].count("\n") == 0


@given(st.text(string.ascii_lowercase + string.digits + "!#$%&'*+/=?^_`{|}~.-é名", min_size=1, max_size=64))
def test_every_other_address_stands_in_one_header_as_it_is(local: str) -> None:
    with suppress(InvalidField):
        email = check_email(f"{local}@example.org")
        assume("=?" not in email)
        composed = compose(Mail(user=USER), email, CODE)
        head = composed.as_bytes().partition(b"\r\n\r\n")[0].replace(b"\r\n ", b" ").split(b"\r\n")
        assert [line.partition(b":")[0].decode() for line in head] == HEADERS
        assert [address.addr_spec.replace('"', "") for address in composed["To"].addresses] == [email]


# A gateway that sends codes by email


def test_a_person_enrolls_by_the_code_in_the_mail(make_cluster: Callable[..., Cluster], server: MailServer) -> None:
    mailing = make_cluster(nodes=1, limits_codes_per_day=2, **server.variables())
    assert not mailing.auth.SendOTP(pb.SendOTPRequest(email=ALICE), timeout=CALL_S).is_printed
    code = server.mail_to(ALICE).code
    proof = mailing.auth.VerifyOTP(pb.VerifyOTPRequest(email=ALICE, otp=code), timeout=CALL_S).verification_token
    enrolled = mailing.auth.Enroll(
        pb.EnrollRequest(email=ALICE, full_name="Alice", verification_token=proof), timeout=CALL_S
    )
    assert User(mailing, ALICE, enrolled.user_id, enrolled.session_token).names() == []
    assert "Only existing accounts can receive emails" in admin(mailing, "--status")
    stranger, alice = (
        mailing.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S) for email in ("x@example.org", ALICE)
    )
    assert stranger.accounts_only
    assert str(stranger).replace("x@example.org", ALICE) == str(alice)
    mailing.wait(lambda: len(server.received) == 2)
    for email in ("x@example.org", ALICE):
        with refused("RESOURCE_EXHAUSTED", "mail_budget_spent"):
            mailing.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
    said = mailing.gateway.out.read_text()
    assert f"  email       {HOST}:{server.port} as {USER}\n" in said
    for told in (said, mailing.gateway.err.read_text()):
        assert code not in told
        assert PASSWORD not in told


def test_a_mail_that_cannot_be_sent_is_told_and_asking_again_is_no_fault(
    make_cluster: Callable[..., Cluster], server: MailServer
) -> None:
    cluster = make_cluster(nodes=0, limits_codes_per_day=1, **server.variables(password="another-secret"))
    for _ in range(2):
        with refused("UNAVAILABLE", "mail_failed") as errors:
            cluster.auth.SendOTP(pb.SendOTPRequest(email=ALICE), timeout=CALL_S)
        assert ALICE in str(errors[0])
    assert "535 5.7.8 Username and Password not accepted" in cluster.gateway.err.read_text()
    assert "another-secret" not in cluster.gateway.err.read_text() + cluster.gateway.out.read_text()


def test_a_gateway_stops_soon_though_a_mail_hangs(make_cluster: Callable[..., Cluster], server: MailServer) -> None:
    mailing = make_cluster(nodes=0, **server.variables(timeout_s=FOREVER_S))
    server.stuck.add(ALICE)
    asking = mailing.auth.SendOTP.future(pb.SendOTPRequest(email=ALICE), timeout=CALL_S)
    mailing.wait(lambda: server.passwords, what="the mail under way")
    assert mailing.stop_gateway() == 0  # shutdown doesn't wait for the stuck email
    assert asking.exception() is not None


async def _ends(tasks: list[Any]) -> list[Any]:
    return await asyncio.gather(*tasks, return_exceptions=True)
