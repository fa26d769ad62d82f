"""Test how the gateway serves the web app: at which URLs, with which headers, and to whom."""

from __future__ import annotations

import re
import socket
import ssl
from contextlib import ExitStack, closing, suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import pytest
import requests
from cryptography import x509
from starlette.responses import PlainTextResponse

from cloudgrpc.base.deployment import RUNNING_LOCK
from cloudgrpc.common.servers import http_connection
from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.gateway_credentials import LOOPBACK_NAMES, certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.config import Web, load
from cloudgrpc.errors import Exit, SettingsWrong
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import MIB, content, new_user
from support.clients.json_client import CALL_S, WebClient
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import HOST, PATIENCE_S, free_port
from support.runs.waiting import wait_until
from support.servers.campay_sandbox import serving

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=0, **{**IDLE, "web_port": free_port()})


@pytest.fixture
def page(cluster: LocalCluster) -> WebClient:
    return WebClient(cluster)


def test_gateway_prints_web_app_url(cluster: LocalCluster, page: WebClient) -> None:
    assert f"  web         {page.address}\n" in cluster.gateway.out.read_text()


@pytest.mark.parametrize("address", ["/", "/files/Boutique/Notes%202026", "/preview/x?in=/files/a", "/trash"])
def test_every_client_side_route_serves_web_app(page: WebClient, address: str) -> None:
    response = requests.get(page.address + address, headers={"Accept": "text/html"}, timeout=CALL_S)
    assert response.headers["Content-Type"] == "text/html; charset=utf-8"
    assert "&quot;newAccountBytes&quot;: &quot;1073741824&quot;" in response.text


def test_security_headers_block_foreign_scripts_and_framing(page: WebClient) -> None:
    headers = page.get("/").headers
    policy = dict(part.strip().split(" ", 1) for part in headers["Content-Security-Policy"].split(";"))
    assert policy["frame-ancestors"] == policy["base-uri"] == "'none'"
    assert policy["script-src"] == policy["default-src"] == policy["form-action"] == "'self'"
    assert policy["require-trusted-types-for"] == "'script'"
    assert headers["X-Content-Type-Options"] == "nosniff"
    assert headers["Referrer-Policy"] == headers["Cross-Origin-Opener-Policy"] == "same-origin"
    assert "Strict-Transport-Security" not in headers


def test_static_files_are_cached_and_compressed(page: WebClient) -> None:
    addresses = re.findall(r'(?:src|href)="(/static/[^"]+)"', page.get("/").text)
    assert addresses
    for address in addresses:
        first = page.get(address)
        assert first.ok
        assert "immutable" in first.headers["Cache-Control"]
        plain = page.get(address.partition("?")[0])
        assert plain.headers["Cache-Control"] == "no-cache"
        again = page.get(address.partition("?")[0], headers={"If-None-Match": first.headers["ETag"]})
        assert (again.status_code, again.content) == (304, b"")
        if address.partition("?")[0].endswith((".js", ".css")):
            for encoding in ("zstd", "gzip", "identity"):
                sent = page.get(address, headers={"Accept-Encoding": encoding})
                assert (sent.headers.get("Content-Encoding", "identity"), sent.content) == (encoding, first.content)


@pytest.mark.parametrize("path", ["/static/", "/static/../web_app.py", "/static/%2e%2e%2fdeno.json", "/static/x%00"])
def test_files_outside_static_folder_are_not_served(cluster: LocalCluster, path: str) -> None:
    with socket.create_connection((HOST, int(str(cluster.settings["web_port"]))), timeout=CALL_S) as sock:
        sock.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n".encode())
        response = b"".join(iter(lambda: sock.recv(65536), b""))
    assert response.startswith((b"HTTP/1.1 403", b"HTTP/1.1 404"))


def is_closed(sock: socket.socket) -> bool:
    sock.settimeout(0.05)
    try:
        return sock.recv(1) == b""
    except TimeoutError:
        return False
    except ConnectionError:
        return True


@pytest.mark.parametrize("start", [b"", b"GET / HTTP/1.1\r\nHost: x\r\nX: "])
def test_client_that_never_finishes_headers_is_disconnected(monkeypatch: pytest.MonkeyPatch, start: bytes) -> None:
    """The client either sends nothing or trickles in one byte at a time."""
    monkeypatch.setattr(http_connection, "HEADERS_S", 0.5)
    app = PlainTextResponse("a response")
    with serving(app) as port, socket.create_connection((HOST, port)) as sock:
        sock.sendall(start)
        with suppress(ConnectionError):
            wait_until(lambda: is_closed(sock) or sock.sendall(b"y" if start else b""), "the connection's end")
        assert requests.get(f"http://{HOST}:{port}", timeout=CALL_S).text == "a response"


@pytest.mark.release
def test_web_port_in_use_is_fatal_unless_it_is_the_default_of_a_plain_gateway(tmp_path: Path) -> None:
    cluster = LocalCluster(tmp_path, nodes=0, **IDLE)
    try:
        with ExitStack() as taken:
            with suppress(OSError):  # another program may already be using the port
                taken.enter_context(closing(socket.create_server((HOST, Web().port))))
            gateway = cluster.start_gateway(web_port=Web().port)
            assert f"  web         unavailable because port {Web().port} is in use" in gateway.out.read_text()
            gateway.stop()
            # `serve` would wait for its web app for ever.
            (cluster.data / RUNNING_LOCK).touch()
            (cluster.data / "config.toml").write_text("[site]\nsells = false\n")
            gateway = cluster.start_gateway(ready=False, web_port=Web().port)
            assert gateway.wait(PATIENCE_S) == Exit.NOT_NOW
            assert f"Port {Web().port} on {HOST} is in use" in gateway.err.read_text()
            (cluster.data / RUNNING_LOCK).unlink()
        other = free_port()
        with closing(socket.create_server((HOST, other))):
            gateway = cluster.start_gateway(ready=False, web_port=other)
            assert gateway.wait(PATIENCE_S) == Exit.NOT_NOW
        assert f"Port {other} on {HOST} is in use" in gateway.err.read_text()
        assert "[web] port" in gateway.err.read_text()
    finally:
        cluster.close()


def test_web_app_is_not_served_to_other_machines_without_tls(tmp_path: Path) -> None:
    cluster = LocalCluster(tmp_path, nodes=0, **{**IDLE, "web_port": free_port(), "web_host": "0.0.0.0"})
    try:
        gateway = cluster.start_gateway(ready=False)
        assert gateway.wait(PATIENCE_S) == Exit.NOT_NOW
        assert "Listening on 0.0.0.0 without TLS" in gateway.err.read_text()
    finally:
        cluster.close()


def test_public_web_app_uses_tls_and_reloads_certificate_without_restart(tmp_path: Path) -> None:
    port = free_port()
    cluster = TlsCluster(tmp_path, nodes=0, **{**IDLE, "web_port": port, "web_host": "0.0.0.0"})
    address = f"https://{HOST}:{port}"
    try:
        cluster.start()
        assert re.search(rf"^  web +https://\S+:{port}$", cluster.gateway.out.read_text(), re.MULTILINE)
        response = requests.get(address, verify=str(cluster.ca), timeout=CALL_S)
        assert response.ok
        assert response.headers["Strict-Transport-Security"]
        before = fetch_cert_serial(port)
        assert fetch_cert_serial(port) == before
        certify(cluster.authority, Credentials(cluster.certs, GATEWAY_IDENTITY), LOOPBACK_NAMES)
        cluster.wait(lambda: fetch_cert_serial(port) != before, what="the renewed certificate")
        assert requests.get(address, verify=str(cluster.ca), timeout=CALL_S).ok
        logout_url = f"{address}/api/AuthService/Logout"
        headers = {"Origin": address}
        cookie = requests.post(logout_url, json={}, headers=headers, verify=str(cluster.ca), timeout=CALL_S).headers
        assert cookie["Set-Cookie"].startswith("__Host-cloudgrpc=")
        assert "Secure" in cookie["Set-Cookie"]
    finally:
        cluster.close()


def test_bodies_of_various_sizes_work_on_one_tls_connection(tmp_path: Path) -> None:
    cluster = TlsCluster(tmp_path, nodes=1, **{**IDLE, "web_port": free_port(), "web_host": "0.0.0.0"})
    with closing(cluster), CookieClient(user := new_user(cluster.start())) as browser:
        browser.address = browser.address.replace("http:", "https:")
        browser.verify = str(cluster.ca)
        browser.cookies.set("__Host-cloudgrpc", user.token)
        for size in (1, 16_000, 16_385, MIB, 8 * MIB, 0, 3 * MIB + 1):
            file_id = browser.upload("a", content(size))["fileId"]
            assert browser.get(f"/files/{file_id}/a").content == content(size)


def fetch_cert_serial(port: int) -> int:
    """Return the serial number of the certificate presented to a new connection."""
    return x509.load_pem_x509_certificate(ssl.get_server_certificate((HOST, port)).encode()).serial_number


@pytest.mark.parametrize(
    ("contact", "uri"),
    [("security+drive@example.org", "mailto:security+drive@example.org"), ("https://example.org/a%20b",) * 2],
)
def test_security_txt_lists_admin_contact_and_expires_within_a_year(tmp_path: Path, contact: str, uri: str) -> None:
    with closing(
        LocalCluster(tmp_path, nodes=0, web_security_contact=contact, **{**IDLE, "web_port": free_port()})
    ) as own:
        response = WebClient(own.start()).get("/.well-known/security.txt")
    assert response.headers["Content-Type"] == "text/plain; charset=utf-8"
    fields = dict(line.split(": ") for line in response.text.splitlines())
    assert fields["Contact"] == uri
    assert 0 < (datetime.fromisoformat(fields["Expires"]) - datetime.now(UTC)).days < 365


def test_security_txt_is_not_served_without_contact(cluster: LocalCluster) -> None:
    assert WebClient(cluster).get("/.well-known/security.txt").status_code == 404


@pytest.mark.parametrize("contact", ["nobody", "http://example.org", "https://example.org\nContact: tel:1"])
def test_invalid_security_contact_is_rejected(tmp_path: Path, contact: str) -> None:
    with pytest.raises(SettingsWrong, match=r"\[web\] security_contact"):
        load(environment={"CLOUDGRPC_WEB_SECURITY_CONTACT": contact}, folder=tmp_path)


def test_tls_proxy_enables_hsts_and_forwarded_ip_is_used(tmp_path: Path) -> None:
    public = "https://drive.example.org"
    settings = {"web_port": free_port(), "web_public_url": public, "gateway_behind_proxy": True}
    cluster = LocalCluster(tmp_path, nodes=0, **{**IDLE, **settings})
    try:
        cluster.start()
        assert f"  web         {public}\n" in cluster.gateway.out.read_text()
        page = WebClient(cluster)
        page.session.headers.update({"Origin": public, "X-Forwarded-For": "1.2.3.4, 203.0.113.9"})
        response = page.post("AuthService/SendOTP", json={"email": "b@example.org"})
        assert response.ok, response.text
        assert response.headers["Strict-Transport-Security"]
        (details,) = cluster.rows("SELECT details FROM event WHERE kind = 'code.made'")
        assert "203.0.113.9" in details[0]
    finally:
        cluster.close()
