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

from cloudgrpc.config import Web, load
from cloudgrpc.errors import Exit, SettingsWrong
from cloudgrpc.servers import http_connection
from cloudgrpc.trust.credentials import Credentials
from cloudgrpc.trust.gateway_credentials import HERE, certify
from cloudgrpc.trust.identity import THE_GATEWAY
from support.clients.cookie_client import Browser
from support.clients.file_transfers import MIB, content, someone
from support.clients.json_client import CALL_S, WebClient
from support.cluster import Cluster
from support.program import HOST, PATIENCE_S, free_port
from support.servers.campay_sandbox import serving
from support.settings import CALM
from support.tls_cluster import TlsCluster
from support.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    return make_shared_cluster(nodes=0, **{**CALM, "web_port": free_port()})


@pytest.fixture
def page(cluster: Cluster) -> WebClient:
    return WebClient(cluster)


def test_the_gateway_prints_the_address_to_open(cluster: Cluster, page: WebClient) -> None:
    assert f"  web         {page.address}\n" in cluster.gateway.out.read_text()


@pytest.mark.parametrize("address", ["/", "/files/Boutique/Notes%202026", "/preview/x?in=/files/a", "/trash"])
def test_every_address_of_the_page_opens_it(page: WebClient, address: str) -> None:
    response = page.get(address)
    assert response.headers["Content-Type"] == "text/html; charset=utf-8"
    assert "&quot;newAccountBytes&quot;: &quot;1073741824&quot;" in response.text


def test_no_script_runs_that_is_not_ours_and_no_other_site_may_frame_the_page(page: WebClient) -> None:
    headers = page.get("/").headers
    policy = dict(part.strip().split(" ", 1) for part in headers["Content-Security-Policy"].split(";"))
    assert policy["frame-ancestors"] == policy["base-uri"] == "'none'"
    assert policy["script-src"] == policy["default-src"] == policy["form-action"] == "'self'"
    assert policy["require-trusted-types-for"] == "'script'"
    assert headers["X-Content-Type-Options"] == "nosniff"
    assert headers["Referrer-Policy"] == headers["Cross-Origin-Opener-Policy"] == "same-origin"
    assert "Strict-Transport-Security" not in headers


def test_its_files_are_sent_once_and_compressed(page: WebClient) -> None:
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
def test_nothing_but_its_files_is_sent(cluster: Cluster, path: str) -> None:
    with socket.create_connection((HOST, int(str(cluster.settings["web_port"]))), timeout=CALL_S) as line:
        line.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n".encode())
        answer = b"".join(iter(lambda: line.recv(65536), b""))
    assert answer.startswith(b"HTTP/1.1 404") or b"<title>CloudGrpc</title>" in answer


def is_closed(line: socket.socket) -> bool:
    line.settimeout(0.05)
    try:
        return line.recv(1) == b""
    except TimeoutError:
        return False
    except ConnectionError:
        return True


@pytest.mark.parametrize("start", [b"", b"GET / HTTP/1.1\r\nHost: x\r\nX: "])
def test_a_client_whose_headers_never_end_is_cut_off(monkeypatch: pytest.MonkeyPatch, start: bytes) -> None:
    """The client either sends nothing or trickles in one byte at a time."""
    monkeypatch.setattr(http_connection, "HEADERS_S", 0.5)
    app = PlainTextResponse("a response")
    with serving(app) as port, socket.create_connection((HOST, port)) as line:
        line.sendall(start)
        with suppress(ConnectionError):
            wait_until(lambda: is_closed(line) or line.sendall(b"y" if start else b""), "the connection's end")
        assert requests.get(f"http://{HOST}:{port}", timeout=CALL_S).text == "a response"


def test_the_default_port_may_be_taken_and_any_other_may_not(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path, nodes=0, **CALM)
    try:
        with ExitStack() as taken:
            with suppress(OSError):  # another program may already be using the port
                taken.enter_context(closing(socket.create_server((HOST, Web().port))))
            gateway = cluster.start_gateway(web_port=Web().port)
            assert f"  web         unavailable because port {Web().port} is in use" in gateway.out.read_text()
            gateway.stop()
        other = free_port()
        with closing(socket.create_server((HOST, other))):
            gateway = cluster.start_gateway(ready=False, web_port=other)
            assert gateway.wait(PATIENCE_S) == Exit.NOT_NOW
        assert f"Port {other} on {HOST} is in use" in gateway.err.read_text()
        assert "[web] port" in gateway.err.read_text()
    finally:
        cluster.close()


def test_the_page_is_not_served_to_other_machines_in_plaintext(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path, nodes=0, **{**CALM, "web_port": free_port(), "web_host": "0.0.0.0"})
    try:
        gateway = cluster.start_gateway(ready=False)
        assert gateway.wait(PATIENCE_S) == Exit.NOT_NOW
        assert "Listening on 0.0.0.0 without TLS" in gateway.err.read_text()
    finally:
        cluster.close()


def test_other_machines_get_tls_and_a_renewed_certificate_without_a_restart(tmp_path: Path) -> None:
    port = free_port()
    cluster = TlsCluster(tmp_path, nodes=0, **{**CALM, "web_port": port, "web_host": "0.0.0.0"})
    address = f"https://{HOST}:{port}"
    try:
        cluster.start()
        assert re.search(rf"^  web +https://\S+:{port}$", cluster.gateway.out.read_text(), re.MULTILINE)
        response = requests.get(address, verify=str(cluster.ca), timeout=CALL_S)
        assert response.ok
        assert response.headers["Strict-Transport-Security"]
        before = serial_at(port)
        assert serial_at(port) == before
        certify(cluster.authority, Credentials(cluster.certs, THE_GATEWAY), HERE)
        cluster.wait(lambda: serial_at(port) != before, what="the renewed certificate")
        assert requests.get(address, verify=str(cluster.ca), timeout=CALL_S).ok
        signing_out = f"{address}/api/AuthService/Logout"
        headers = {"Origin": address}
        cookie = requests.post(signing_out, json={}, headers=headers, verify=str(cluster.ca), timeout=CALL_S).headers
        assert cookie["Set-Cookie"].startswith("__Host-cloudgrpc=")
        assert "Secure" in cookie["Set-Cookie"]
    finally:
        cluster.close()


def test_bodies_of_every_length_follow_each_other_on_one_tls_connection(tmp_path: Path) -> None:
    cluster = TlsCluster(tmp_path, nodes=1, **{**CALM, "web_port": free_port(), "web_host": "0.0.0.0"})
    with closing(cluster), Browser(user := someone(cluster.start())) as browser:
        browser.address = browser.address.replace("http:", "https:")
        browser.verify = str(cluster.ca)
        browser.cookies.set("__Host-cloudgrpc", user.token)
        for size in (1, 16_000, 16_385, MIB, 8 * MIB, 0, 3 * MIB + 1):
            file_id = browser.upload("a", content(size))["fileId"]
            assert browser.get(f"/files/{file_id}/a").content == content(size)


def serial_at(port: int) -> int:
    """Return the serial number of the certificate presented to a new connection."""
    return x509.load_pem_x509_certificate(ssl.get_server_certificate((HOST, port)).encode()).serial_number


@pytest.mark.parametrize(
    ("contact", "uri"),
    [("security+drive@example.org", "mailto:security+drive@example.org"), ("https://example.org/a%20b",) * 2],
)
def test_security_txt_names_the_operators_contact_and_expires_within_a_year(
    tmp_path: Path, contact: str, uri: str
) -> None:
    with closing(Cluster(tmp_path, nodes=0, web_security_contact=contact, **{**CALM, "web_port": free_port()})) as own:
        response = WebClient(own.start()).get("/.well-known/security.txt")
    assert response.headers["Content-Type"] == "text/plain; charset=utf-8"
    fields = dict(line.split(": ") for line in response.text.splitlines())
    assert fields["Contact"] == uri
    assert 0 < (datetime.fromisoformat(fields["Expires"]) - datetime.now(UTC)).days < 365


def test_without_a_contact_there_is_no_security_txt(cluster: Cluster) -> None:
    assert WebClient(cluster).get("/.well-known/security.txt").status_code == 404


@pytest.mark.parametrize("contact", ["nobody", "http://example.org", "https://example.org\nContact: tel:1"])
def test_a_security_contact_that_is_no_address_is_refused(tmp_path: Path, contact: str) -> None:
    with pytest.raises(SettingsWrong, match=r"\[web\] security_contact"):
        load(environment={"CLOUDGRPC_WEB_SECURITY_CONTACT": contact}, folder=tmp_path)


def test_behind_a_proxy_with_tls_cookies_are_secure_and_its_address_counts(tmp_path: Path) -> None:
    public = "https://drive.example.org"
    settings = {"web_port": free_port(), "web_public_url": public, "gateway_behind_proxy": True}
    cluster = Cluster(tmp_path, nodes=0, **{**CALM, **settings})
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
