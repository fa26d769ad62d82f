"""Tests for the Campay client, against the sandbox and against faulty servers.

Each failure must be correctly classified as definite or unclear, and no payment may be sent twice.
"""

from __future__ import annotations

import asyncio
import json
import re
import socket
import threading
import time
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import UTC, datetime, timedelta
from operator import itemgetter
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import pytest
from pytest_httpserver import HTTPServer
from werkzeug import Request, Response

from cloudgrpc.config import Campay as Settings
from cloudgrpc.core.payments.payment_states import CampayRecord
from cloudgrpc.errors import (
    AmountRefused,
    CampayDown,
    CloudError,
    MobileMoneyDown,
    PaymentRefused,
    PhoneWrong,
    SettingsWrong,
)
from cloudgrpc.gateway.integrations.campay import client as module
from cloudgrpc.gateway.integrations.campay.client import CampayClient, CollectOutcomeUnknown, CollectResult
from cloudgrpc.gateway.integrations.campay.http import MAX_RESPONSE_BYTES
from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until
from support.servers.campay_sandbox import PASSWORD, USERNAME, SandboxServer
from support.servers.smtp import SelfSignedCertificate

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow


PHONE = "237670000001"
TOKEN = "the-token-of-this-test"
SHORT_TIMEOUT_S = 0.4  # for tests that wait for the timeout to expire
MAX_ATTEMPTS = 10
TODAY = datetime.now(UTC)


@pytest.fixture(scope="module")
def shared_sandbox() -> Iterator[SandboxServer]:
    with SandboxServer() as server:
        yield server


@pytest.fixture
def server(shared_sandbox: SandboxServer) -> SandboxServer:
    shared_sandbox.reset()
    return shared_sandbox


@pytest.fixture(scope="module")
def shared_http_server() -> Iterator[HTTPServer]:
    """Start one server for all tests, because stopping it takes half a second."""
    with HTTPServer(host=HOST) as server:
        yield server


@pytest.fixture
def blank_server(shared_http_server: HTTPServer) -> HTTPServer:
    """Return a server with no responses set up. The test defines them."""
    shared_http_server.clear()
    return shared_http_server


@pytest.fixture
def stub(blank_server: HTTPServer) -> HTTPServer:
    """Return a server that only handles /api/token/. The test defines the other responses."""
    blank_server.expect_request("/api/token/").respond_with_json({"token": TOKEN, "expires_in": 3600})
    return blank_server


@pytest.fixture(autouse=True)
def log(caplog: pytest.LogCaptureFixture) -> Iterator[pytest.LogCaptureFixture]:
    """Check after each test that no log contains a phone number, a token or a password."""
    yield caplog
    messages = [record.getMessage() for record in caplog.records if record.name.startswith("cloudgrpc")]
    assert [line for line in messages if PHONE in line or PASSWORD in line or TOKEN in line] == []


def make_settings(port: int, **changes: Any) -> Settings:
    defaults = {"base_url": f"http://{HOST}:{port}/api", "username": USERNAME, "password": PASSWORD, "timeout_s": 10.0}
    return Settings(**{**defaults, **changes})


def run_with_client[T](config: Settings, operation: Callable[[CampayClient], Awaitable[T]]) -> T:
    """Run one operation with a new client and return its result."""

    async def once() -> T:
        with closing(CampayClient(config)) as campay:
            return await operation(campay)

    return asyncio.run(once())


def collect(config: Settings, phone: str = PHONE, amount_xaf: int = 10, payment_id: str = "p-1") -> CollectResult:
    return run_with_client(
        config, lambda campay: campay.collect(payment_id, amount_xaf, phone, f"Starter, payment {payment_id}")
    )


def get_transaction(config: Settings, reference: str) -> CampayRecord | None:
    return run_with_client(config, lambda campay: campay.get_transaction(reference))


def find_reference(config: Settings, payment_id: str, days_ago: int = 0) -> str | None:
    then = TODAY - timedelta(days=days_ago)
    return run_with_client(config, lambda campay: campay.find(payment_id, then, then))


def expect_unclear(config: Settings, **overrides: Any) -> str:
    with pytest.raises(CollectOutcomeUnknown) as raised:
        collect(config, **overrides)
    assert overrides.get("phone", PHONE) not in str(raised.value)
    return str(raised.value)


def expect_timeout(config: Settings, **overrides: Any) -> None:
    """Check that a collect request that times out is reported as unclear.

    Retry if the machine was too busy to even send the request in time.
    """
    for _ in range(MAX_ATTEMPTS):
        with suppress(MobileMoneyDown):
            assert expect_unclear(config, **overrides) == f"timed out after {SHORT_TIMEOUT_S:g} s"
            return
    raise AssertionError("nothing was ever sent")


def expect_rejected(config: Settings, kind: type[CloudError], **overrides: Any) -> str:
    with pytest.raises(kind) as raised:
        collect(config, **overrides)
    assert overrides.get("phone", PHONE) not in str(raised.value)
    return str(raised.value)


def wait_for_status(config: Settings, reference: str, status: str) -> CampayRecord:
    return wait_until(lambda: (record := get_transaction(config, reference)).status == status and record, status)


# The sandbox's test numbers


@pytest.mark.parametrize(("phone", "ussd"), [("237670000001", "*126#"), ("237690000010", "#150*50#")])
def test_sandbox_number_succeeds_immediately(server: SandboxServer, phone: str, ussd: str) -> None:
    collected = collect(server.settings(), phone)
    assert collected.ussd_code == ussd
    record = get_transaction(server.settings(), collected.reference)
    paid = {"operator_reference": record.operator_reference, "fee_cents": 20}
    assert record == CampayRecord(collected.reference, "p-1", 10, "XAF", "SUCCESSFUL", **paid)
    assert record.operator_reference.isdecimal()
    assert server.sandbox.transactions[collected.reference].phone == phone


@pytest.mark.parametrize(
    ("number", "statuses"),
    [
        ("11", ["FAILED"]),
        ("13", ["SUCCESSFUL"]),
        ("14", ["SUCCESSFUL"]),
        ("15", ["SUCCESSFUL"]),
        ("19", ["FAILED", "SUCCESSFUL"]),
        ("99", ["SUCCESSFUL"]),
    ],
)
def test_sandbox_number_goes_through_expected_statuses(server: SandboxServer, number: str, statuses: list[str]) -> None:
    reference = collect(server.settings(), f"2376700000{number}").reference
    record = wait_for_status(server.settings(), reference, statuses[-1])
    assert bool(record.reason) == (statuses[-1] == "FAILED")
    assert [line for line in server.told if reference in line] == [
        f"transaction {reference}: {status}" for status in statuses
    ]


def test_pending_sandbox_number_stays_pending_until_settled(server: SandboxServer) -> None:
    reference = collect(server.settings(), "237670000012", payment_id="p-12").reference
    wait_for_status(server.settings(), collect(server.settings(), "237670000019").reference, "SUCCESSFUL")
    assert wait_for_status(server.settings(), reference, "PENDING")
    server.sandbox.settle(reference, "FAILED")
    assert wait_for_status(server.settings(), reference, "FAILED").amount_xaf == 10


def test_collect_with_late_response_is_unclear_and_found_in_history(server: SandboxServer) -> None:
    expect_timeout(server.settings(timeout_s=SHORT_TIMEOUT_S), phone="237670000016")
    wait_until(lambda: find_reference(server.settings(), "p-1"))
    reference = find_reference(server.settings(), "p-1")
    assert reference is not None
    assert wait_for_status(server.settings(), reference, "SUCCESSFUL").external_reference == "p-1"
    assert server.sandbox.requests["/collect/"] == 1


@pytest.mark.parametrize(("number", "is_made"), [("17", False), ("18", True), ("22", True)])
def test_collect_without_readable_response_is_unclear_and_not_retried(
    server: SandboxServer, number: str, is_made: bool
) -> None:
    expect_unclear(server.settings(), phone=f"2376700000{number}")
    assert server.sandbox.requests["/collect/"] == 1
    reference = find_reference(server.settings(), "p-1")
    assert (reference is not None) == is_made
    if reference is not None:
        assert wait_for_status(server.settings(), reference, "SUCCESSFUL")


def test_collect_is_rejected_for_insufficient_balance(server: SandboxServer) -> None:
    assert "Insufficient balance" in expect_rejected(server.settings(), PaymentRefused, phone="237670000020")
    assert server.sandbox.transactions == {}


def test_sandbox_number_can_succeed_with_different_amount(server: SandboxServer) -> None:
    record = get_transaction(server.settings(), collect(server.settings(), "237690000021").reference)
    assert record is not None
    assert (record.amount_xaf, record.status) == (11, "SUCCESSFUL")


@pytest.mark.parametrize(
    ("asked", "kind"),
    [
        ({"phone": "67000000"}, PhoneWrong),
        ({"phone": "237620000001"}, PhoneWrong),
        ({"amount_xaf": 0}, AmountRefused),
        ({"amount_xaf": 1_000_001}, AmountRefused),
    ],
)
def test_collect_rejects_invalid_phone_or_amount(
    server: SandboxServer, asked: dict[str, Any], kind: type[CloudError]
) -> None:
    expect_rejected(server.settings(), kind, **asked)
    assert server.sandbox.transactions == {}


# Restarting the sandbox


def test_sandbox_restart_keeps_and_resumes_transactions(tmp_path: Path) -> None:
    journal = tmp_path / "data" / "campay_sandbox.jsonl"
    with SandboxServer(pace=1, journal=journal) as first:
        late = collect(first.settings(), "237670000013", payment_id="late").reference
        done = collect(first.settings(), payment_id="done").reference
        wait_for_status(first.settings(), done, "SUCCESSFUL")
    assert journal.stat().st_mode & 0o077 == 0
    with journal.open("a") as torn:
        torn.write('{"reference": "to')
    for _ in range(2):
        with SandboxServer(pace=0.01, journal=journal) as again:
            assert wait_for_status(again.settings(), done, "SUCCESSFUL").external_reference == "done"
            assert find_reference(again.settings(), "late") == late
            wait_for_status(again.settings(), late, "SUCCESSFUL")


# History and balance


def test_history_search_finds_payment_only_within_date_range(server: SandboxServer) -> None:
    reference = collect(server.settings(), payment_id="p-1").reference
    collect(server.settings(), payment_id="p-11")
    assert find_reference(server.settings(), "p-1") == reference
    assert find_reference(server.settings(), "p-1", days_ago=10) is None
    assert find_reference(server.settings(), "p") is None


@pytest.mark.parametrize("includes_last_day", [True, False])
def test_history_is_complete_even_if_campay_truncates_long_lists(stub: HTTPServer, *, includes_last_day: bool) -> None:
    days = [(TODAY - timedelta(days=age)).date().isoformat() for age in range(10)]

    def newest_three(request: Request) -> Response:
        start, end = itemgetter("start_date", "end_date")(request.get_json())
        within = [day for day in days if start <= day < end or (includes_last_day and day == end)]
        entries = [{"reference_uuid": f"r-{day}", "external_reference": f"p-{day}"} for day in within[:3]]
        return Response(json.dumps({"data": entries}))

    stub.expect_request("/api/history/").respond_with_handler(newest_three)
    since = TODAY - timedelta(days=9)
    listed = run_with_client(make_settings(stub.port), lambda campay: campay.list_transactions(since, TODAY))
    assert sorted(entry.reference for entry in listed) == sorted(f"r-{day}" for day in days)
    assert (
        run_with_client(make_settings(stub.port), lambda campay: campay.find(f"p-{days[-1]}", since, TODAY))
        == f"r-{days[-1]}"
    )


def test_history_spanning_decades_uses_limited_number_of_requests(server: SandboxServer) -> None:
    reference = collect(server.settings()).reference
    listed = run_with_client(
        server.settings(), lambda campay: campay.list_transactions(datetime.fromtimestamp(0, UTC), datetime.now(UTC))
    )
    assert [entry.reference for entry in listed] == [reference]
    assert server.sandbox.requests["/history/"] <= module.MAX_HISTORY_REQUESTS


def test_balance_is_amount_paid_minus_fee(server: SandboxServer) -> None:
    collect(server.settings(), amount_xaf=900)
    collect(server.settings(), "237670000012", amount_xaf=50)
    assert run_with_client(server.settings(), CampayClient.get_balance) == 882


def test_unknown_transaction_returns_none(server: SandboxServer) -> None:
    for reference in ("unknown", "ü ?#&", "r-1?x"):
        assert get_transaction(server.settings(), reference) is None


def test_transaction_reference_cannot_reach_other_endpoints(server: SandboxServer) -> None:
    for reference in ("../balance", "a/b", "..", ""):
        with pytest.raises(CampayDown):
            get_transaction(server.settings(), reference)
    assert server.sandbox.requests["/balance/"] == 0


def test_transaction_404_from_non_campay_page_raises_campay_down(stub: HTTPServer) -> None:
    for body in ("<h1>Not Found</h1>", "[]"):
        stub.expect_oneshot_request("/api/transaction/r-1/").respond_with_data(body, status=404)
        with pytest.raises(CampayDown):
            get_transaction(make_settings(stub.port), "r-1")


# Tokens


def test_concurrent_requests_fetch_one_token(server: SandboxServer) -> None:
    async def often(campay: CampayClient) -> None:
        await asyncio.gather(*(campay.get_balance() for _ in range(8)))

    run_with_client(server.settings(), often)
    assert (server.sandbox.requests["/token/"], server.sandbox.requests["/balance/"]) == (1, 8)


def test_rejected_token_is_renewed_once_for_concurrent_requests(server: SandboxServer) -> None:
    async def after(campay: CampayClient) -> None:
        await campay.get_balance()
        server.sandbox.revoke_tokens()
        await asyncio.gather(*(campay.get_balance() for _ in range(4)))

    run_with_client(server.settings(), after)
    assert server.sandbox.requests["/token/"] == 2


def test_collect_is_retried_once_after_401(server: SandboxServer) -> None:
    async def after(campay: CampayClient) -> CollectResult:
        await campay.get_balance()
        server.sandbox.revoke_tokens()
        return await campay.collect("p-1", 10, PHONE, "Starter")

    reference = run_with_client(server.settings(), after).reference
    assert list(server.sandbox.transactions) == [reference]
    assert server.sandbox.requests["/collect/"] == 2


def test_token_is_renewed_before_it_expires(server: SandboxServer, monkeypatch: pytest.MonkeyPatch) -> None:
    server.sandbox.token_s = 300

    async def later(campay: CampayClient) -> None:
        await campay.get_balance()
        await campay.get_balance()
        now = time.monotonic
        # Only the client's clock advances, so the sandbox still accepts the old token.
        with monkeypatch.context() as clock:
            clock.setattr(module, "time", SimpleNamespace(monotonic=lambda: now() + 290))
            await campay.get_balance()

    run_with_client(server.settings(), later)
    # The token was renewed early, so the sandbox didn't reject any requests.
    assert (server.sandbox.requests["/token/"], server.sandbox.requests["/balance/"]) == (2, 3)


def test_repeatedly_rejected_token_fails_the_request(stub: HTTPServer) -> None:
    stub.expect_request("/api/collect/").respond_with_json({"detail": f"Invalid token {TOKEN}"}, status=401)
    message = expect_rejected(make_settings(stub.port), MobileMoneyDown)
    assert "Invalid token …" in message
    assert len(stub.log) == 4


def test_wrong_password_is_reported_and_nothing_is_charged(server: SandboxServer) -> None:
    config = server.settings(password="another-pass-Word")
    assert "get a token: HTTP 400: Unable to log in" in expect_rejected(config, MobileMoneyDown)
    with pytest.raises(CampayDown, match="get a token"):
        get_transaction(config, "r-1")
    assert server.sandbox.requests["/collect/"] == 0


@pytest.mark.parametrize(
    "body", ["", "[]", "{}", '{"token": 7}', '{"token": ""}', '{"token": "a\\nb"}', "[" * 100_000, "<h1>"]
)
def test_unreadable_token_response_is_treated_as_no_token(blank_server: HTTPServer, body: str) -> None:
    blank_server.expect_request("/api/token/").respond_with_data(body)
    assert "get a token: the response has no valid token" in expect_rejected(
        make_settings(blank_server.port), MobileMoneyDown
    )


def test_requests_waiting_on_failed_token_fetch_do_not_fetch_again() -> None:
    async def many(campay: CampayClient) -> list[Any]:
        calls = [campay.get_balance() for _ in range(4)]
        return await asyncio.gather(*calls, return_exceptions=True)

    with closing(socket.create_server((HOST, 0))) as listener:
        results = run_with_client(make_settings(listener.getsockname()[1], timeout_s=SHORT_TIMEOUT_S), many)
        assert all(isinstance(end, CampayDown) for end in results)
        listener.setblocking(False)
        listener.accept()[0].close()
        with pytest.raises(BlockingIOError):
            listener.accept()


# Unexpected responses to /collect/


def test_collect_request_includes_amount_phone_reference_and_token(stub: HTTPServer) -> None:
    stub.expect_request("/api/collect/").respond_with_json({"reference": "r-1", "ussd_code": None, "operator": "mtn"})
    assert collect(make_settings(stub.port)) == CollectResult("r-1", "")
    request = stub.log[-1][0]
    assert json.loads(request.data) == {
        "amount": "10",
        "currency": "XAF",
        "from": PHONE,
        "description": "Starter, payment p-1",
        "external_reference": "p-1",
    }
    assert request.headers["Authorization"] == f"Token {TOKEN}"


@pytest.mark.parametrize("status", [200, 400, 403, 500, 503])
@pytest.mark.parametrize(
    ("body", "kind"),
    [
        ({"message": f"ER101 {PHONE}"}, PhoneWrong),
        ({"errors": [{"code": "ER102"}]}, PhoneWrong),
        ({"ER201": ""}, AmountRefused),
        ("<h1>ER301</h1>", PaymentRefused),
    ],
)
def test_campay_error_code_is_definite_regardless_of_http_status(
    stub: HTTPServer, status: int, body: Any, kind: type[CloudError]
) -> None:
    data = body if isinstance(body, str) else json.dumps(body)
    stub.expect_request("/api/collect/").respond_with_data(data, status=status)
    expect_rejected(make_settings(stub.port), kind)


@pytest.mark.parametrize(
    ("status", "kind"),
    [
        (400, PaymentRefused),
        (402, PaymentRefused),
        (422, PaymentRefused),
        (403, MobileMoneyDown),
        (429, MobileMoneyDown),
    ],
)
def test_other_rejections_include_campays_message(stub: HTTPServer, status: int, kind: type[CloudError]) -> None:
    message = f"No\r\nmore of {PHONE} with {PASSWORD}"
    stub.expect_request("/api/collect/").respond_with_json({"message": message}, status=status)
    assert "No more of 23767*****01 with …. You haven't been charged" in expect_rejected(make_settings(stub.port), kind)


@pytest.mark.parametrize(
    ("status", "body"),
    [
        (500, '{"message": "ER999"}'),
        (502, "<h1>Bad Gateway</h1>"),
        (408, "{}"),
        (200, ""),
        (200, "{}"),
        (200, "[]"),
        (200, '{"reference": null}'),
        (200, '{"reference": 7}'),
        (200, '{"reference": ""}'),
        (200, '{"reference": "a\\nb"}'),
        (200, '{"reference": "r-1"'),
        (201, "\xff"),
        (204, ""),
    ],
)
def test_collect_response_without_reference_is_unclear(stub: HTTPServer, status: int, body: str) -> None:
    stub.expect_request("/api/collect/").respond_with_data(body, status=status)
    assert f"HTTP {status} response has no reference" in expect_unclear(make_settings(stub.port))
    assert len(stub.log) == 2


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
def test_redirect_is_unclear_and_not_followed(stub: HTTPServer, status: int) -> None:
    elsewhere = {"Location": f"http://{HOST}:{stub.port}/elsewhere/"}
    stub.expect_request("/api/collect/").respond_with_data("", status=status, headers=elsewhere)
    expect_unclear(make_settings(stub.port))
    assert [request.path for request, _ in stub.log] == ["/api/token/", "/api/collect/"]


def test_oversized_response_is_unclear(stub: HTTPServer) -> None:
    stub.expect_request("/api/collect/").respond_with_data("x" * (MAX_RESPONSE_BYTES + 1))
    assert expect_unclear(make_settings(stub.port)) == "the response is too large"


@pytest.mark.parametrize("body", ["", "[]", "{}", '{"data": {}}', '{"total_balance": "much"}', '{"status": "PENDING"}'])
def test_unreadable_lookup_responses_raise_campay_down(stub: HTTPServer, body: str) -> None:
    for path in ("/api/transaction/r-1/", "/api/history/", "/api/balance/"):
        stub.expect_request(path).respond_with_data(body)
    for lookup in (
        lambda: get_transaction(make_settings(stub.port), "r-1"),
        lambda: find_reference(make_settings(stub.port), "p-1"),
    ):
        with pytest.raises(CampayDown):
            lookup()
    with pytest.raises(CampayDown):
        run_with_client(make_settings(stub.port), CampayClient.get_balance)


def test_netrc_does_not_override_token(stub: HTTPServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    netrc = tmp_path / "netrc"
    netrc.write_text(f"machine {HOST} login somebody password else\n")
    monkeypatch.setenv("NETRC", str(netrc))
    stub.expect_request("/api/collect/").respond_with_json({"reference": "r-1"})
    collect(make_settings(stub.port))
    assert stub.log[-1][0].headers["Authorization"] == f"Token {TOKEN}"


# Servers that are down, don't respond or disconnect


@contextmanager
def silent_server() -> Iterator[int]:
    """Start a server that accepts connections but never responds, and yield its port."""
    with closing(socket.create_server((HOST, 0))) as listener:
        yield listener.getsockname()[1]


@pytest.fixture
def stalled_port() -> Iterator[int]:
    """Return a port that doesn't even accept connections, because its backlog is full."""
    with closing(socket.socket()) as full, closing(socket.socket()) as first, closing(socket.socket()) as second:
        full.bind((HOST, 0))
        full.listen(0)
        for sock in (first, second):  # the first connection fills the backlog, and the second waits forever
            sock.setblocking(False)
            sock.connect_ex(full.getsockname())
        yield full.getsockname()[1]


class FaultyCampayServer:
    """A server that handles `/token/` itself, and passes the socket for any other request to `action`."""

    def __init__(self, action: Callable[[socket.socket], None]) -> None:
        self.requests = 0
        self._action = action
        self._line = socket.create_server((HOST, 0))
        self.port: int = self._line.getsockname()[1]
        self._thread = threading.Thread(target=self._serve)

    def __enter__(self) -> FaultyCampayServer:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._line.shutdown(socket.SHUT_RDWR)
        self._line.close()
        self._thread.join(10)

    def _serve(self) -> None:
        while True:
            try:
                sock, _ = self._line.accept()
            except OSError:
                return
            with sock, suppress(OSError):  # the client may have closed the connection
                head = read_request(sock)
                if b"/token/" in head:
                    body = json.dumps({"token": TOKEN, "expires_in": 3600}).encode()
                    sock.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
                elif head:
                    self.requests += 1
                    self._action(sock)


def read_request(sock: socket.socket) -> bytes:
    """Read a full request and return its headers. Closing a connection with unread data would reset it."""
    data = b""
    while b"\r\n\r\n" not in data:
        piece = sock.recv(65536)
        if not piece:
            return b""
        data += piece
    head, _, body = data.partition(b"\r\n\r\n")
    length = re.search(rb"(?i)content-length: ([0-9]+)", head)
    while length and len(body) < int(length[1]):
        body += sock.recv(65536)
    return head


def reset(sock: socket.socket) -> None:
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")


def hang_up(sock: socket.socket) -> None:
    pass


def send_partial_body(sock: socket.socket) -> None:
    sock.sendall(b'HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{"reference": "r-1"}')


def send_non_http(sock: socket.socket) -> None:
    sock.sendall(b"SMTP ready\r\n\r\n")


@pytest.mark.parametrize("action", [reset, hang_up, send_partial_body, send_non_http])
def test_connection_lost_after_request_is_unclear_and_not_retried(action: Callable[..., None]) -> None:
    with FaultyCampayServer(action) as server:
        expect_unclear(make_settings(server.port))
        assert server.requests == 1


def trickle_head(sock: socket.socket) -> None:
    trickle(sock, b"HTTP/1.1 200 OK\r\nX-Long: ")


def trickle_body(sock: socket.socket) -> None:
    trickle(sock, b'HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{"reference": "r-1"}')


def trickle(sock: socket.socket, head: bytes) -> None:
    """Send one byte at a time, so that the socket's own timeout never fires."""
    with suppress(OSError):  # the client closes the connection
        sock.sendall(head)
        while True:
            sock.sendall(b" ")
            time.sleep(0.02)


def say_nothing(sock: socket.socket) -> None:
    with suppress(OSError):
        sock.recv(1)  # blocks until the client closes the connection


@pytest.mark.parametrize("action", [trickle_head, trickle_body, say_nothing])
def test_request_to_slow_server_times_out_at_deadline(action: Callable[..., None]) -> None:
    with FaultyCampayServer(action) as server:
        started = time.monotonic()
        expect_timeout(make_settings(server.port, timeout_s=SHORT_TIMEOUT_S))
        assert time.monotonic() - started >= SHORT_TIMEOUT_S


def test_unreachable_server_means_nothing_was_charged(stalled_port: int) -> None:
    assert "Connection refused. You haven't been charged" in expect_rejected(
        make_settings(free_port()), MobileMoneyDown
    )
    assert "timed out after 0.4 s" in expect_rejected(
        make_settings(stalled_port, timeout_s=SHORT_TIMEOUT_S), MobileMoneyDown
    )
    nowhere = make_settings(1, base_url="https://campay.invalid/api", timeout_s=5)
    assert "get a token: " in expect_rejected(nowhere, MobileMoneyDown)


def test_server_stopping_between_token_and_collect_is_definite_failure() -> None:
    """The server stops after issuing a token. Nothing was collected, so the failure is definite."""

    async def in_between(campay: CampayClient) -> None:
        await campay.get_balance()
        running.close()
        await campay.collect("p-1", 10, PHONE, "Starter")

    with ExitStack() as running:
        config = running.enter_context(SandboxServer()).settings()
        with pytest.raises(MobileMoneyDown, match="Connection refused"):
            run_with_client(config, in_between)


# TLS


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> dict[str, SelfSignedCertificate]:
    names = {"good": f"IP:{HOST}", "elsewhere": "DNS:campay.example"}
    return {
        name: SelfSignedCertificate.make(tmp_path_factory.mktemp(name), alt_name) for name, alt_name in names.items()
    }


@pytest.fixture(scope="module")
def secure(request: pytest.FixtureRequest, certificates: dict[str, SelfSignedCertificate]) -> Iterator[HTTPServer]:
    with HTTPServer(host=HOST, ssl_context=certificates[request.param].context()) as server:
        server.expect_request("/api/token/").respond_with_json({"token": TOKEN, "expires_in": 3600})
        server.expect_request("/api/collect/").respond_with_json({"reference": "r-1"})
        yield server


def tls_settings(server: HTTPServer, authority: SelfSignedCertificate | None) -> Settings:
    ca_file = str(authority.file) if authority else ""
    return make_settings(0, base_url=f"https://{HOST}:{server.port}/api", ca_file=ca_file)


@pytest.mark.parametrize("secure", ["good"], indirect=True)
def test_trusted_certificate_is_accepted(secure: HTTPServer, certificates: dict[str, SelfSignedCertificate]) -> None:
    assert collect(tls_settings(secure, certificates["good"])).reference == "r-1"


@pytest.mark.parametrize(
    ("secure", "authority"), [("good", None), ("good", "elsewhere"), ("elsewhere", "elsewhere")], indirect=["secure"]
)
def test_untrusted_certificate_is_reported_before_anything_is_sent(
    secure: HTTPServer, authority: str | None, certificates: dict[str, SelfSignedCertificate]
) -> None:
    config = tls_settings(secure, certificates[authority] if authority else None)
    before = len(secure.log)
    assert "its certificate isn't trusted: " in expect_rejected(config, MobileMoneyDown)
    assert len(secure.log) == before


def test_nothing_is_sent_to_server_without_tls(stub: HTTPServer) -> None:
    expect_rejected(make_settings(0, base_url=f"https://{HOST}:{stub.port}/api"), MobileMoneyDown)
    assert stub.log == []


def test_unreadable_ca_file_is_reported_at_startup(tmp_path: Path) -> None:
    with pytest.raises(SettingsWrong, match=r"\[campay\] ca_file: .*missing\.pem"):
        CampayClient(make_settings(1, ca_file=str(tmp_path / "missing.pem")))


# Cancellation, closing and queueing


@contextmanager
def occupy_threads(pool: module.RequestThreadPool) -> Iterator[None]:
    """Keep every thread in the pool busy."""
    free = threading.Event()
    for _ in range(module.THREADS):
        pool._threads.submit(free.wait)
    try:
        yield
    finally:
        free.set()


def test_collect_is_still_sent_after_caller_cancels(server: SandboxServer) -> None:
    async def leave(campay: CampayClient) -> None:
        with occupy_threads(campay._collect_pool):
            task = asyncio.create_task(campay.collect("p-1", 10, PHONE, "Starter"))
            await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
        await asyncio.to_thread(wait_until, lambda: server.sandbox.transactions)

    run_with_client(server.settings(), leave)
    assert server.sandbox.requests["/collect/"] == 1


@pytest.mark.timeout(50)  # shorter than the requests' own timeout
def test_closing_client_aborts_running_requests() -> None:
    started = threading.Event()

    def stay(sock: socket.socket) -> None:
        started.set()
        say_nothing(sock)

    async def close(campay: CampayClient) -> None:
        task = asyncio.create_task(campay.collect("p-1", 10, PHONE, "Starter"))
        await asyncio.to_thread(started.wait, 10)
        campay.close()
        with pytest.raises(CollectOutcomeUnknown, match="the gateway is shutting down"):
            await task
        with pytest.raises(MobileMoneyDown, match="the gateway is shutting down"):
            await campay.collect("p-2", 10, PHONE, "Starter")

    with FaultyCampayServer(stay) as server:
        run_with_client(make_settings(server.port, timeout_s=100), close)


def test_request_that_times_out_in_queue_is_not_sent(server: SandboxServer) -> None:
    async def queue(campay: CampayClient) -> None:
        with occupy_threads(campay._collect_pool):
            task = asyncio.create_task(campay.collect("p-1", 10, PHONE, "Starter"))
            await asyncio.sleep(SHORT_TIMEOUT_S)
        with pytest.raises(MobileMoneyDown, match=r"after 0\.1 s in the queue"):
            await task

    run_with_client(server.settings(timeout_s=0.1), queue)
    assert server.sandbox.transactions == {}


def test_collect_does_not_wait_behind_lookups(server: SandboxServer) -> None:
    async def buy(campay: CampayClient) -> str:
        with occupy_threads(campay._lookup_pool):
            lookups = [asyncio.create_task(campay.get_balance()) for _ in range(module.MAX_PENDING_REQUESTS)]
            await asyncio.sleep(0)
            reference = (await campay.collect("p-1", 10, PHONE, "Starter")).reference
        await asyncio.gather(*lookups)
        return reference

    assert run_with_client(server.settings(), buy) in server.sandbox.transactions


def test_request_over_concurrency_limit_fails_while_others_keep_running() -> None:
    async def flood(campay: CampayClient) -> None:
        calls = [
            asyncio.create_task(campay.collect("p-0", 10, PHONE, "Starter")) for _ in range(module.MAX_PENDING_REQUESTS)
        ]
        await asyncio.sleep(0)
        with pytest.raises(MobileMoneyDown, match="already in progress"):
            await campay.collect("p-1", 10, PHONE, "Starter")
        assert not any(call.done() for call in calls)
        campay.close()
        await asyncio.gather(*calls, return_exceptions=True)

    with silent_server() as port:
        run_with_client(make_settings(port, timeout_s=100), flood)
