"""Check the reverse proxy: which senders the gateway trusts, and what the proxy does to requests."""

from __future__ import annotations

import socket
from contextlib import suppress
from http import HTTPStatus
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.common.language import tr, translate_advice
from cloudgrpc.common.network import rpc
from cloudgrpc.core.monitoring.admin_warnings import AddressUnreachable
from cloudgrpc.errors import ProxyUntrusted
from cloudgrpc.gateway.integrations.address_probe import TIMEOUT_S, ProbeResult, fetch, has_worked, probe
from cloudgrpc.host.doctor.checks_ports import WILDCARD_TO_LOOPBACK
from cloudgrpc.host.doctor.checks_public import describe_result, is_on_home_network
from cloudgrpc.host.doctor.findings import DoctorFinding, make_note, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.core.nodes.proxy_check import ProxyCheck

PROXY = "proxy"
# Just over nginx's default limit.
LARGE_BODY_BYTES = (1 << 20) + 1


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    yield from _check_exposed_ports(config)
    if config.web.port and config.web.public_url and _is_web_port_open(config):
        yield from _check_public_url(config)


def _check_exposed_ports(config: Config) -> Iterator[DoctorFinding]:
    """Warn if other machines can reach a port that trusts X-Forwarded-For from any sender."""
    gateway = config.gateway
    if not gateway.behind_proxy or gateway.trusted_proxies:
        return
    listeners = [(config.web_host, config.web.port), (config.http.host, config.http.port)]
    if not config.cluster.gateway_host:
        listeners.append((gateway.host, gateway.port))
    exposed = [rpc.address(host, port) for host, port in listeners if port and not rpc.is_loopback(host)]
    if exposed:
        yield make_note(
            PROXY,
            tr(
                "anyone who can reach {addresses} directly can fake their IP address and avoid rate limits",
                addresses=", ".join(exposed),
            ),
            tr("Add the proxy's IP address to [gateway] trusted_proxies."),
        )


def _is_web_port_open(config: Config) -> bool:
    host = WILDCARD_TO_LOOPBACK.get(config.web_host, config.web_host).strip("[]")
    try:
        socket.create_connection((host, config.web.port), TIMEOUT_S).close()
    except OSError:
        return False
    return True


def _check_public_url(config: Config) -> Iterator[DoctorFinding]:
    """Send requests through the proxy."""
    public_url = config.web.public_url.rstrip("/")
    response = probe(config)
    url = response.url
    check = response.proxy_check
    if check is None:
        yield from _explain_failure(config, response)
        return
    findings = list(_check_forwarding(check))
    if check == fetch(config, url).proxy_check:
        message = tr(
            "a cache in front of {url} stores private responses, so it can serve old versions and disabled links",
            url=public_url,
        )
        advice = tr("Turn off caching in your proxy or CDN. In Nginx Proxy Manager, turn off Cache Assets.")
        findings.append(make_problem(PROXY, message, advice))
    if fetch(config, url, bytes(LARGE_BODY_BYTES)).status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
        message = tr("the proxy rejects requests over 1 MB, so WebDAV and sync apps can't upload larger files")
        findings.append(make_problem(PROXY, message, tr("Remove the limit. In nginx, set client_max_body_size 0.")))
    yield from findings
    if not findings and check.has_forwarded_for:
        yield make_ok(
            PROXY, tr("{url} forwards clients' IP addresses and doesn't cache private responses", url=public_url)
        )


def _check_forwarding(check: ProxyCheck) -> Iterator[DoctorFinding]:
    if check.has_forwarded_for and check.untrusted_sender:
        yield _report_untrusted(check.untrusted_sender)
    elif not check.has_forwarded_for and not check.untrusted_sender:
        yield make_note(
            PROXY,
            tr("the proxy doesn't forward clients' IP addresses, which rate limits depend on"),
            tr("Configure your proxy to set the X-Forwarded-For header."),
        )


def _explain_failure(config: Config, response: ProbeResult) -> Iterator[DoctorFinding]:
    with suppress(msgspec.DecodeError, UnicodeDecodeError):
        error = msgspec.json.decode(response.body, type=_ErrorResponse)
        if error.error == ProxyUntrusted.code:
            yield _report_untrusted(str(error.facts.get("sender")))
            return
    # The `page` check reports on a home address.
    if is_on_home_network(config):
        return
    if response.is_dead or has_worked(config):
        yield make_problem(PROXY, describe_result(response), translate_advice(AddressUnreachable(host="", error="")))
    else:
        advice = tr("Some servers can't reach their own address. To test it, open it on a phone with Wi-Fi off.")
        yield make_note(PROXY, describe_result(response), advice)


class _ErrorResponse(msgspec.Struct):
    error: str
    facts: dict[str, object]


def _report_untrusted(sender: str) -> DoctorFinding:
    return make_problem(
        PROXY,
        tr("the gateway doesn't trust the proxy at {address}", address=sender),
        tr("Add the proxy's IP address to [gateway] trusted_proxies."),
    )
