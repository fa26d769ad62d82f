"""Test what the alerts and `doctor` say when the server's own HTTPS address stops working."""

import asyncio
import socket
from types import SimpleNamespace

import msgspec
import pytest
from pytest_httpserver import HTTPServer
from werkzeug import Response

from cloudgrpc import config
from cloudgrpc.core.nodes.proxy_check import ProxyCheck
from cloudgrpc.gateway.process.address_monitor import AddressMonitor
from cloudgrpc.gateway.process.alerting import AlertProbes
from cloudgrpc.host.doctor import checks_proxy
from support.processes.program import HOST
from support.servers.smtp import SelfSignedCertificate

pytestmark = pytest.mark.quick

FROM_GATEWAY = msgspec.json.encode(ProxyCheck("nonce", has_forwarded_for=True, untrusted_sender=""))


class FakeTunnel(HTTPServer):
    response = Response(FROM_GATEWAY)

    def dispatch(self, _request):
        return self.response


@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    return SelfSignedCertificate.make(tmp_path_factory.mktemp("tunnel"))


@pytest.fixture
def tunnel(certificate):
    with FakeTunnel(HOST, ssl_context=certificate.context()) as started:
        yield started


@pytest.fixture
def load_settings(tunnel, certificate, tmp_path):
    def load(host=HOST):
        values = {
            ("data", "folder"): str(tmp_path),
            ("web", "public_url"): f"https://{host}:{tunnel.port}",
            ("web", "port"): tunnel.port,
            ("gateway", "trusted_proxies"): [HOST],
            ("tls", "ca_file"): str(certificate.file),
        }
        return config.load(None, {}, values, tmp_path)

    return load


def list_warnings_after_restart(settings):
    monitor = AddressMonitor(settings)
    # The first probe may fail only because the gateway is still starting.
    assert monitor.check() == []
    return [warning.code for warning in monitor.check()]


def run_doctor(settings):
    return [finding.status for finding in checks_proxy.run_checks(settings)]


@pytest.mark.parametrize(("status", "first_finding"), [(502, "wrong"), (530, "wrong"), (200, "note")])
def test_alert_needs_earlier_success_at_same_address(tunnel, load_settings, status, first_finding):
    broken = Response("The router's own page", status)
    tunnel.response = broken
    assert (list_warnings_after_restart(load_settings()), run_doctor(load_settings())) == ([], [first_finding])

    tunnel.response = Response(FROM_GATEWAY)
    assert list_warnings_after_restart(load_settings()) == []

    tunnel.response = broken
    assert list_warnings_after_restart(load_settings()) == ["address_unreachable"]
    assert run_doctor(load_settings()) == ["wrong"]
    assert list_warnings_after_restart(load_settings("localhost")) == []


def test_isolated_failures_cause_no_warning(tunnel, load_settings):
    monitor = AddressMonitor(load_settings())
    for response in [Response(FROM_GATEWAY), Response("", 502)] * 2:
        tunnel.response = response
        assert monitor.check() == []


def test_dead_tunnel_is_confirmed_by_second_check_after_restart(tunnel, load_settings):
    """Any later, and its alert would be reported as resolved."""
    AddressMonitor(load_settings()).check()
    tunnel.response = Response("", 502)
    probes = AlertProbes(load_settings(), SimpleNamespace(campay=None, mail_fault=lambda: ""))
    for _ in range(2):
        asyncio.run(probes.refresh())
    assert "address_unreachable" in [warning.code for warning in asyncio.run(probes.get_warnings())]


def test_hostname_that_does_not_resolve_is_reported(load_settings, monkeypatch):
    settings = load_settings("localhost")
    resolve = socket.getaddrinfo

    def resolve_only_addresses(host, port, *_args, **_kwargs):
        return resolve(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)

    with monkeypatch.context() as resolver:
        resolver.setattr(socket, "getaddrinfo", resolve_only_addresses)
        assert (list_warnings_after_restart(settings), run_doctor(settings)) == ([], ["wrong"])
    assert list_warnings_after_restart(settings) == []
    monkeypatch.setattr(socket, "getaddrinfo", resolve_only_addresses)
    assert list_warnings_after_restart(settings) == ["address_unreachable"]
