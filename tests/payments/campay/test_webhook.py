"""Test which requests the webhook accepts and rejects, using a real HTTP server."""

from __future__ import annotations

import asyncio
import base64
import json
import socket
import time
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import jwt
import pytest
import requests

from cloudgrpc.common.servers.http_listener import HttpListener
from cloudgrpc.core.nodes.peers import TrustedProxies
from cloudgrpc.errors import DatabaseUnavailable, PortInUse
from cloudgrpc.gateway.api.http.webhook import MAX_BYTES, MAX_ID_CHARS, build_app
from cloudgrpc.gateway.integrations.campay.webhook import sign_claims
from support.processes.program import HOST
from support.runs.waiting import wait_until
from support.servers.campay_sandbox import WEBHOOK_KEY, SandboxServer, serving

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.errors import CloudError

PARAMS = {"status": "SUCCESSFUL", "reference": "r-1", "external_reference": "p-1", "amount": "10"}
HIGH_RATE_LIMIT = 6_000


class FakeWebhookHandler:
    """A stub for the gateway's payment handling. Records each notification and raises `failure` if it's set."""

    def __init__(self) -> None:
        self.rung: list[tuple[str, str]] = []
        self.failure: CloudError | None = None

    async def handle_webhook(self, external_reference: str, reference: str) -> None:
        self.rung.append((external_reference, reference))
        if self.failure is not None:
            raise self.failure

    async def record_webhook(self, *_: object, is_refused: bool) -> None:
        """Do nothing. The `doctor --trial` tests check the records of a real gateway."""


@pytest.fixture(scope="module")
def shared() -> Iterator[tuple[FakeWebhookHandler, str]]:
    receiver = FakeWebhookHandler()
    with serving(build_app(receiver, WEBHOOK_KEY, HIGH_RATE_LIMIT)) as port:
        yield receiver, f"http://{HOST}:{port}/webhooks/campay"


@pytest.fixture
def receiver(shared: tuple[FakeWebhookHandler, str]) -> FakeWebhookHandler:
    receiver, _ = shared
    receiver.rung.clear()
    receiver.failure = None
    return receiver


@pytest.fixture
def url(shared: tuple[FakeWebhookHandler, str]) -> str:
    return shared[1]


def signature(key: str = WEBHOOK_KEY, **claims: Any) -> str:
    return sign_claims({"iat": int(time.time()), **claims}, key)


def send_query(url: str, params: dict[str, Any]) -> int:
    return requests.get(url, params=params, timeout=10).status_code


def post_query(url: str, params: dict[str, Any]) -> int:
    return requests.post(url, params=params, timeout=10).status_code


def post_form(url: str, params: dict[str, Any]) -> int:
    return requests.post(url, data=params, timeout=10).status_code


def post_json(url: str, params: dict[str, Any]) -> int:
    return requests.post(url, json=params, timeout=10).status_code


SEND_FUNCTIONS = [send_query, post_query, post_form, post_json]


@pytest.mark.parametrize("way", SEND_FUNCTIONS)
def test_signed_webhook_is_accepted_as_query_form_or_json(
    receiver: FakeWebhookHandler, url: str, way: Callable[..., int]
) -> None:
    assert way(url, {**PARAMS, "signature": signature()}) == 200
    assert receiver.rung == [("p-1", "r-1")]


def part(fields: dict[str, Any]) -> str:
    return base64.urlsafe_b64encode(json.dumps(fields).encode()).rstrip(b"=").decode()


BAD_SIGNATURES = {
    "missing": None,
    "empty": "",
    "garbage": "garbage",
    "dots": "..",
    "another key": signature("another-key-of-thirty-two-letters"),
    "HS512": jwt.encode({"iat": 1}, jwt.Key.from_secret(WEBHOOK_KEY.encode().ljust(64, b"\0"), "HS512")),
    "none": f"{part({'alg': 'none', 'typ': 'JWT'})}.{part({'iat': 1})}.",
    "none, signed": f"{part({'alg': 'none', 'typ': 'JWT'})}.{part({'iat': 1})}.{signature().rpartition('.')[2]}",
    "expired": signature(exp=int(time.time()) - 60),
    "cut": signature()[:-4],
    "a header without end": base64.urlsafe_b64encode(b"[" * 3000).decode().rstrip("=") + ".e30.e30",
    "not ASCII": "ä.ö.ü",
}


@pytest.mark.parametrize("name", BAD_SIGNATURES)
def test_webhook_rejects_bad_signature(receiver: FakeWebhookHandler, url: str, name: str) -> None:
    for way in SEND_FUNCTIONS:
        params = PARAMS if BAD_SIGNATURES[name] is None else {**PARAMS, "signature": BAD_SIGNATURES[name]}
        assert way(url, params) == 403
    assert receiver.rung == []


def test_webhook_rejects_malformed_body(receiver: FakeWebhookHandler, url: str) -> None:
    for body in (b"{", b"[1]", b'{"signature": 1}', b"\xff\xfe", b"[" * 10_000, b"a=1&" * 3_000):
        for kind in ("application/json", "application/x-www-form-urlencoded"):
            assert requests.post(url, data=body, headers={"Content-Type": kind}, timeout=10).status_code == 403
    assert receiver.rung == []


def test_webhook_rejects_oversized_body_even_if_chunked(receiver: FakeWebhookHandler, url: str) -> None:
    params = {**PARAMS, "signature": signature(), "more": "x" * MAX_BYTES}
    assert post_form(url, params) == 413
    pieces = (b"x" * 1000 for _ in range(40))  # chunked, so there is no Content-Length
    assert requests.post(url, data=pieces, timeout=10).status_code == 413
    assert receiver.rung == []


def test_webhook_is_rate_limited(receiver: FakeWebhookHandler) -> None:
    with serving(build_app(receiver, WEBHOOK_KEY, 3)) as port:
        url = f"http://{HOST}:{port}/webhooks/campay"
        params = {**PARAMS, "signature": signature()}
        assert [send_query(url, params) for _ in range(4)] == [200, 200, 200, 429]
        refused = requests.get(url, params=params, timeout=10)
        assert 0 < int(refused.headers["Retry-After"]) <= 20
    assert len(receiver.rung) == 3


def test_bad_signatures_count_towards_the_rate_limit(receiver: FakeWebhookHandler) -> None:
    with serving(build_app(receiver, WEBHOOK_KEY, 2)) as port:
        url = f"http://{HOST}:{port}/webhooks/campay"
        assert [send_query(url, PARAMS) for _ in range(3)] == [403, 403, 429]


def test_rate_limit_behind_proxy_uses_address_seen_by_proxy(receiver: FakeWebhookHandler) -> None:
    with serving(build_app(receiver, WEBHOOK_KEY, 1, proxies=TrustedProxies(trusts_any_sender=True))) as port:
        url = f"http://{HOST}:{port}/webhooks/campay"
        params = {**PARAMS, "signature": signature()}

        def call(forwarded_for: str) -> int:
            return requests.get(url, params=params, headers={"X-Forwarded-For": forwarded_for}, timeout=10).status_code

        assert [call("9.9.9.9, 10.0.0.1"), call("8.8.8.8, 10.0.0.1"), call("10.0.0.2")] == [200, 429, 200]
        assert [call("10.0.0.2:50001"), call("junk"), call("other-junk")] == [429, 200, 429]


def test_webhook_returns_503_without_webhook_key(receiver: FakeWebhookHandler) -> None:
    with serving(build_app(receiver, "", HIGH_RATE_LIMIT)) as port:
        for signed in (signature(), jwt.encode({}, jwt.Key.from_secret("\0" * 64, "HS256"))):
            assert send_query(f"http://{HOST}:{port}/webhooks/campay", {**PARAMS, "signature": signed}) == 503
    assert receiver.rung == []


def test_webhook_returns_503_while_database_is_unavailable(receiver: FakeWebhookHandler, url: str) -> None:
    receiver.failure = DatabaseUnavailable(reason="away")
    assert send_query(url, {**PARAMS, "signature": signature()}) == 503
    receiver.failure = None
    assert send_query(url, {**PARAMS, "signature": signature()}) == 200


def test_other_paths_and_methods_are_rejected(receiver: FakeWebhookHandler, url: str) -> None:
    site = url.removesuffix("/webhooks/campay")
    for path in ("/", "/webhooks", "/webhooks/campay/", "/webhooks/campay/x", "/docs", "//"):
        assert requests.get(site + path, timeout=10, allow_redirects=False).status_code == 404
    assert requests.put(url, timeout=10).status_code == 405
    assert receiver.rung == []


def test_webhook_passes_on_and_logs_only_sanitised_ids(
    receiver: FakeWebhookHandler, url: str, caplog: pytest.LogCaptureFixture
) -> None:
    receiver.failure = DatabaseUnavailable(reason="away")
    params = {"external_reference": "p\n\x1b[31m" + "x" * 500, "reference": "r" * 500, "operator": "0xSECRET"}
    assert send_query(url, {**params, "signature": signature()}) == 503
    ((payment_id, reference),) = receiver.rung
    assert payment_id.isprintable()
    assert (len(payment_id), len(reference)) == (MAX_ID_CHARS - 2, MAX_ID_CHARS)
    assert payment_id in caplog.text
    assert "SECRET" not in caplog.text
    assert signature()[:20] not in caplog.text


def test_client_disconnect_during_body_is_ignored_silently(
    receiver: FakeWebhookHandler, url: str, caplog: pytest.LogCaptureFixture
) -> None:
    port = urlsplit(url).port
    with socket.create_connection((HOST, port)) as connection:
        connection.sendall(b"POST /webhooks/campay HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\nsignature=")
    assert send_query(url, {**PARAMS, "signature": signature()}) == 200
    assert len(receiver.rung) == 1
    assert caplog.records == []


@pytest.mark.parametrize("method", ["GET", "POST"])
def test_sandbox_calls_webhook_like_campay(receiver: FakeWebhookHandler, url: str, method: str) -> None:
    with SandboxServer(url) as campay:
        campay.sandbox.webhook_method = method
        response = requests.post(
            f"http://{HOST}:{campay.port}/api/token/",
            json={"username": campay.settings().username, "password": campay.settings().password},
            timeout=10,
        )
        request = {"amount": "10", "currency": "XAF", "from": "237670000014", "external_reference": "p-14"}
        collected = requests.post(
            f"http://{HOST}:{campay.port}/api/collect/",
            json=request,
            headers={"Authorization": f"Token {response.json()['token']}"},
            timeout=10,
        )
        reference = collected.json()["reference"]
        wait_until(lambda: len(receiver.rung) >= 2)
        # The sandbox calls the webhook twice for test numbers ending in 14.
        assert receiver.rung == [("p-14", reference)] * 2
        assert campay.sandbox.send_webhook(reference, signature="wrong") == 403
        assert campay.sandbox.send_webhook(reference, external_reference="nobody's") == 200
    assert len(receiver.rung) == 3


def test_port_in_use_error_names_setting_to_change(receiver: FakeWebhookHandler) -> None:
    with socket.create_server((HOST, 0)) as taken:
        port = taken.getsockname()[1]
        listener = HttpListener(build_app(receiver, WEBHOOK_KEY, HIGH_RATE_LIMIT), HOST, port, "[http] port")
        with pytest.raises(PortInUse, match=f"Port {port} ") as refused:
            asyncio.run(listener.start())
    assert refused.value.advice == "Use [http] port to choose a different port."
