"""Test the transport for outgoing HTTP requests, and that the sign-in, SMS and alert clients get its behaviour."""

from __future__ import annotations

import base64
import socket
import ssl
import subprocess
import threading
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

import pytest
from pytest_httpserver import HTTPServer

from cloudgrpc.common.network import rpc, tls_diagnosis
from cloudgrpc.config.settings import Alerts, Campay, Oidc
from cloudgrpc.errors import AlertNotSent
from cloudgrpc.gateway.integrations import alert_hooks, email_sender
from cloudgrpc.gateway.integrations.campay.http import CampayTransport
from cloudgrpc.gateway.integrations.campay.responses import NoCampayResponse
from cloudgrpc.gateway.integrations.http_transport import HttpFailure, HttpTransport, ResponseTooLarge
from cloudgrpc.gateway.integrations.oidc import OidcClient, ProviderFault
from support.servers.smtp import SelfSignedCertificate

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = pytest.mark.quick

HOST = "127.0.0.1"


@pytest.fixture(autouse=True)
def _plain_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy", "requests_ca_bundle", "curl_ca_bundle"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.fixture
def certificate(tmp_path: Path) -> SelfSignedCertificate:
    return SelfSignedCertificate.make(tmp_path, f"IP:{HOST}")


@pytest.fixture
def server() -> Iterator[HTTPServer]:
    with HTTPServer(HOST) as started:
        started.expect_request("/").respond_with_data("hello")
        yield started


@pytest.fixture
def tls_server(certificate: SelfSignedCertificate) -> Iterator[HTTPServer]:
    with HTTPServer(HOST, ssl_context=certificate.context()) as started:
        started.expect_request("/").respond_with_data("hello")
        yield started


@contextmanager
def endless_response(head: bytes, piece: bytes) -> Iterator[str]:
    """Yield the URL of a server that sends `head`, and then `piece` every few milliseconds until the client leaves."""
    done = threading.Event()

    def respond() -> None:
        with suppress(OSError), listener.accept()[0] as client:
            client.recv(4096)
            client.sendall(head)
            while not done.wait(0.005):
                client.sendall(piece)

    with socket.create_server((HOST, 0)) as listener:
        threading.Thread(target=respond, daemon=True).start()
        try:
            yield f"http://{HOST}:{listener.getsockname()[1]}/"
        finally:
            done.set()


def make_transport(timeout_s: float = 60, *, use_proxy: bool = True) -> HttpTransport:
    return HttpTransport(timeout_s=timeout_s, max_response_bytes=10_000, use_proxy=use_proxy)


def discover(url: str) -> str:
    """Return the error from looking for a sign-in provider at a server that isn't one."""
    with pytest.raises(ProviderFault) as fault:
        OidcClient(Oidc(issuer=url), "").discover()
    return str(fault.value)


def test_netrc_password_is_never_sent(server: HTTPServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "netrc").write_text("default login anna password private\n")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    alert_hooks.ping(Alerts(ping_url=server.url_for("/")))
    discover(server.url_for("/"))
    assert [request.headers.get("Authorization") for request, _ in server.log] == [None, None]


def test_credentials_in_url_are_sent(server: HTTPServer) -> None:
    alert_hooks.ping(Alerts(ping_url=f"http://anna:p%40ss@{HOST}:{server.port}/"))
    assert server.log[0][0].headers["Authorization"] == f"Basic {base64.b64encode(b'anna:p@ss').decode()}"


@pytest.mark.parametrize(
    ("use_proxy", "no_proxy", "body"), [(True, "", b"proxy"), (True, HOST, b"hello"), (False, "", b"hello")]
)
def test_proxy_variables_are_followed(
    server: HTTPServer, monkeypatch: pytest.MonkeyPatch, use_proxy: bool, no_proxy: str, body: bytes
) -> None:
    with endless_response(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nproxy", b"") as proxy_url:
        monkeypatch.setenv("HTTP_PROXY", proxy_url)
        monkeypatch.setenv("NO_PROXY", no_proxy)
        assert make_transport(use_proxy=use_proxy).send("GET", server.url_for("/")).body == body


@pytest.mark.parametrize("variable", ["REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"])
def test_ca_bundle_variable_applies_to_all_but_campay(
    tls_server: HTTPServer, certificate: SelfSignedCertificate, monkeypatch: pytest.MonkeyPatch, variable: str
) -> None:
    url = tls_server.url_for("/")
    assert "its certificate isn't trusted" in discover(url)
    monkeypatch.setenv(variable, str(certificate.file))
    alert_hooks.ping(Alerts(ping_url=url))
    assert "HTTP 500" in discover(url)
    with pytest.raises(NoCampayResponse, match="isn't trusted"):
        CampayTransport(Campay(base_url=url)).exchange("GET", "/")


def test_private_ca_in_ssl_cert_file_works_for_every_service(tls_server, certificate, monkeypatch):
    url = tls_server.url_for("/")
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate.file))
    alert_hooks.ping(Alerts(ping_url=url))
    assert "HTTP 500" in discover(url)
    CampayTransport(Campay(base_url=url)).exchange("GET", "/")


@pytest.mark.parametrize("source", ["SSL_CERT_FILE", "ca_file"])
def test_ca_made_with_openssl_defaults_is_trusted(tmp_path, monkeypatch, source):
    """Such a CA has no key usage extension, which Python's and urllib3's default contexts insist on."""
    ca = SelfSignedCertificate.make(tmp_path)
    issued = SelfSignedCertificate(tmp_path / "server.pem", tmp_path / "server.key")
    command = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=server"]
    command += ["-addext", f"subjectAltName=IP:{HOST}", "-CA", ca.file, "-CAkey", ca.key]
    subprocess.run([*command, "-out", issued.file, "-keyout", issued.key], check=True, capture_output=True)
    ca_file = str(ca.file) if source == "ca_file" else ""
    if not ca_file:
        monkeypatch.setenv(source, str(ca.file))
    with HTTPServer(HOST, ssl_context=issued.context()) as server:
        server.expect_request("/").respond_with_data("hello")
        transport = HttpTransport(timeout_s=60, max_response_bytes=100, trusted_cas=ca_file)
        assert transport.send("GET", server.url_for("/")).body == b"hello"
        shell_tls = rpc.Tls(roots=ca.file.read_bytes() if ca_file else b"", certificate=b"", key=b"")
        for context in (email_sender._create_tls_context(ca_file), tls_diagnosis._create_client_context(shell_tls)):
            with socket.create_connection((HOST, server.port)) as plain:
                context.wrap_socket(plain, server_hostname=HOST).close()


@pytest.mark.parametrize("source", ["SSL_CERT_FILE", "ca_file"])
def test_private_ca_does_not_vouch_for_another_hostname(tmp_path, monkeypatch, source):
    certificate = SelfSignedCertificate.make(tmp_path, "DNS:other.example")
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate.file))
    ca_file = str(certificate.file) if source == "ca_file" else ""
    with HTTPServer(HOST, ssl_context=certificate.context()) as server, pytest.raises(HttpFailure, match="mismatch"):
        HttpTransport(timeout_s=60, max_response_bytes=100, trusted_cas=ca_file).send("GET", server.url_for("/"))


def test_ca_file_replaces_the_other_cas(tls_server, certificate, tmp_path_factory, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate.file))
    other = str(SelfSignedCertificate.make(tmp_path_factory.mktemp("other")).file)
    with pytest.raises(HttpFailure, match="isn't trusted"):
        HttpTransport(timeout_s=60, max_response_bytes=100, trusted_cas=other).send("GET", tls_server.url_for("/"))
    assert len(email_sender._create_tls_context(other).get_ca_certs()) == 1


def test_unknown_ca_is_available_as_the_cause(tls_server: HTTPServer) -> None:
    with pytest.raises(HttpFailure) as failure:
        make_transport().send("GET", tls_server.url_for("/"))
    assert isinstance(failure.value.cause, ssl.SSLCertVerificationError)
    assert not failure.value.was_sent


def test_tls_context_is_used_unchanged_and_certificate_is_returned(
    tls_server: HTTPServer, certificate: SelfSignedCertificate
) -> None:
    context = ssl.create_default_context(cafile=certificate.file)
    before = context.cert_store_stats()
    transport = HttpTransport(timeout_s=60, max_response_bytes=100, trusted_cas=context)
    assert "notAfter" in (transport.send("GET", tls_server.url_for("/")).certificate or {})
    assert context.cert_store_stats() == before


@pytest.mark.parametrize("head", [b"HTTP/1.1 200 OK\r\nSlow: ", b"HTTP/1.1 200 OK\r\n\r\n"])
def test_deadline_ends_a_response_that_keeps_trickling(head: bytes) -> None:
    with endless_response(head, b"x") as url, pytest.raises(HttpFailure, match=r"timed out after 0\.2 s"):
        make_transport(timeout_s=0.2).send("GET", url)


def test_redirect_is_not_followed_and_its_body_is_limited() -> None:
    head = b"HTTP/1.1 302 Found\r\nLocation: /elsewhere\r\n\r\n"
    with endless_response(head, bytes(4000)) as url, pytest.raises(HttpFailure) as failure:
        make_transport().send("GET", url)
    assert isinstance(failure.value.cause, ResponseTooLarge)
    response = failure.value.partial_response
    assert response is not None
    assert (response.status, response.headers["location"], len(response.body)) == (302, "/elsewhere", 10_000)


def test_sms_with_broken_response_body_counts_as_sent() -> None:
    with endless_response(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", b"broken\r\n") as url:
        assert alert_hooks.send_request("GET", url, "[sms] url").is_success


def test_failure_does_not_quote_url_or_header(server: HTTPServer) -> None:
    for url, header in ((f"http://{HOST}:SECRET/SECRET", "a"), (server.url_for("/"), "SECRET\nSECRET")):
        with pytest.raises(AlertNotSent) as failure:
            alert_hooks.send_request("GET", url, "[sms] url", headers={"Key": header})
        assert "SECRET" not in str(failure.value)


@pytest.mark.parametrize("status", [200, 500])
def test_interim_responses_are_skipped(status: int) -> None:
    interim = b"HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n"
    with endless_response(interim + b"HTTP/1.1 %d Final\r\nContent-Length: 2\r\n\r\nhi" % status, b"") as url:
        response = make_transport().send("GET", url)
    assert (response.status, response.is_success, response.body) == (status, status == 200, b"hi")
