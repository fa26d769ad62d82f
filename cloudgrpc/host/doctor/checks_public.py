"""Production checks for the HTTP endpoints: the web app and its TLS, Campay's webhook, and the metrics."""

from __future__ import annotations

import ssl
import time
from http import HTTPStatus
from typing import TYPE_CHECKING

from cloudgrpc.base import deployment
from cloudgrpc.common.language import tr, translate, translate_advice, trn
from cloudgrpc.common.network import home_address, rpc
from cloudgrpc.common.trust.certificate_authority import DAY_S
from cloudgrpc.common.trust.credentials import CERTS_FOLDER
from cloudgrpc.core.nodes.proxy_check import CHECK_PATH
from cloudgrpc.gateway.api.http import webhook
from cloudgrpc.gateway.integrations.address_probe import ProbeResult, fetch, probe
from cloudgrpc.gateway.process.proxy_readiness import idle_gateways
from cloudgrpc.host.doctor.checks_ports import WILDCARD_TO_LOOPBACK
from cloudgrpc.host.doctor.checks_trust import EXPIRY_WARNING_DAYS
from cloudgrpc.host.doctor.findings import DoctorFinding, make_note, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config

METRICS_MARKER = b"# HELP cloudgrpc_"


def check_tls(config: Config) -> Iterator[DoctorFinding]:
    """Check that nodes and customers reach the gateway over TLS, whether its own or a proxy's.

    `[web] port` is 0 if the web app is disabled. The gateway only uses its own certificate for the web app on a
    non-loopback address.
    """
    has_certificates = (config.data_folder / CERTS_FOLDER / "gateway.crt").exists()
    if has_certificates:
        yield make_ok("tls", tr("the gateway and nodes use certificates"))
    elif config.cluster.allow_plaintext:
        yield make_note(
            "tls",
            tr("traffic between the gateway and nodes isn't encrypted"),
            tr("Keep the gateway and nodes on a private network."),
        )
    if is_on_home_network(config):
        return
    if config.web.port:
        yield from _check_web_app(config, has_own_tls=has_certificates and not rpc.is_loopback(config.web_host))
    elif not has_certificates and config.gateway.has_proxy:
        yield make_note(
            "tls",
            tr("not checked because the proxy handles TLS"),
            tr("Check that cloudgrpc shell can connect with --tls."),
        )
    elif not has_certificates:
        yield make_problem(
            "tls", tr("users can't connect over TLS"), tr("Create certificates with: {cloudgrpc:certs init}")
        )


def _check_web_app(config: Config, *, has_own_tls: bool) -> Iterator[DoctorFinding]:
    """Fetch the web app at its public URL, check its certificate, and check that the metrics aren't exposed.

    `has_own_tls` means the gateway serves HTTPS itself. Otherwise a proxy does, and unless it's trusted, the gateway
    would mistake the proxy's IP address for every customer's.
    """
    url = config.web.public_url.rstrip("/")
    if not url.startswith("https:"):
        yield make_problem(
            "tls",
            tr("the web app has no public HTTPS URL"),
            tr("Serve the web app over HTTPS, and set [web] public_url."),
        )
        return
    if not has_own_tls and not config.gateway.has_proxy:
        yield make_problem(
            "tls",
            tr("everyone who connects through the proxy shares the same rate limit"),
            tr("Add the proxy's IP address to [gateway] trusted_proxies."),
        )
    page = probe(config)
    if not page.proxy_check:
        yield make_problem("tls", describe_result(page), tr("Check [web] public_url, the proxy and its certificate."))
        return
    message = trn(
        "{url} is responding; its certificate is trusted and expires in {n} day",
        "{url} is responding; its certificate is trusted and expires in {n} days",
        round(get_days_left(page)),
        url=url,
    )
    if get_days_left(page) < EXPIRY_WARNING_DAYS:
        yield make_note("tls", message, tr("Renew the web app's certificate."))
    else:
        yield make_ok("tls", message)
    if METRICS_MARKER in fetch(config, f"{url}/metrics").body:
        yield make_problem(
            "monitoring",
            tr("{url}/metrics is publicly accessible", url=url),
            tr("Configure your proxy to forward only {path} to [http] port.", path=webhook.PATH),
        )


def is_on_home_network(config: Config) -> bool:
    """Return whether the admin chose in `setup` to serve the web app over plain HTTP on a home network."""
    return bool(config.cluster.gateway_host) and config.web.public_url.startswith("http:")


def check_home_web_app(config: Config) -> Iterator[DoctorFinding]:
    """Check the web app on a home network, where the router can change the machine's IP address at any time."""
    if not is_on_home_network(config):
        return
    running = home_address.with_current_address(config)
    for warning in (*home_address.get_warnings(running), *home_address.get_hostname_warnings(running)):
        yield make_problem("page", translate(warning), translate_advice(warning))
    url = running.web.public_url
    # A container often can't reach the address that its port is published on.
    checked_url = f"http://127.0.0.1:{config.web.port}" if deployment.is_container() else url
    if error := diagnose_web_app(config, checked_url):
        advice = tr("{remedy:start_web_app}")
        yield make_problem("page", error, advice)
    else:
        yield make_ok("page", tr("{url} is responding on the home network (unencrypted)", url=url))


def diagnose_web_app(config: Config, url: str = "") -> str:
    """Return why a browser can't open the web app at `url` (default: the public URL), or "" if it can."""
    result = probe(config, url)
    return "" if result.proxy_check else describe_result(result)


def check_gateways(config: Config) -> Iterator[DoctorFinding]:
    """On a machine with several gateway processes, report any that the proxy isn't sending requests to.

    Each process has its own node port, numbered consecutively from the first, and a firewall may block the later ports.
    """
    if config.gateway.processes == 1:
        return
    for number in (idle := idle_gateways(config)):
        port = config.cluster_endpoint[1] + number - 1
        advice = tr("{remedy:connect_gateway}", port=port)
        yield make_problem(
            "gateway", tr("gateway {number} isn't running, or hasn't connected to all nodes", number=number), advice
        )
    if not idle:
        yield make_ok(
            "gateway",
            trn(
                "{n} gateway on this machine is in service",
                "all {n} gateways on this machine are in service",
                config.gateway.processes,
            ),
        )


def check_payments(config: Config) -> Iterator[DoctorFinding]:
    if config.campay.mode == "production":
        yield make_ok("payments", tr("live mode"))
    elif config.campay.mode:
        message = tr("{mode} mode: customers get storage without paying the real price", mode=config.campay.mode)
        yield make_problem(
            "payments", message, tr("Set [campay] base_url to https://www.campay.net/api and use a live Campay app.")
        )


def check_webhook(config: Config, url: str | None) -> Iterator[DoctorFinding]:
    """Check that the public URL of Campay's webhook leads to a gateway. `url` overrides the default URL.

    The request is unsigned, so it has no effect. The response body distinguishes the gateway's rejection from a
    proxy's.
    """
    if not config.campay.mode:
        return
    if not (config.campay.webhook_key and config.http.port):
        yield make_note(
            "webhook",
            tr("disabled, so payments take longer to be detected"),
            tr("Set [campay] webhook_key and [http] port."),
        )
        return
    url = url or config.web.public_url.rstrip("/") + webhook.PATH
    if not url.startswith("https://"):
        yield make_problem(
            "webhook", tr("no HTTPS URL is configured"), tr("Set [web] public_url, or pass --webhook https://…")
        )
        return
    response = fetch(config, url)
    if response.body.strip() == webhook.BAD_SIGNATURE_MESSAGE.encode():
        yield make_ok(
            "webhook",
            tr("{url} is reachable from this machine and points to a gateway that verifies signatures", url=url),
        )
    else:
        advice = tr(
            "Configure your proxy to forward {path} to [http] port. If the webhook is at a different URL, pass "
            "--webhook URL.",
            path=webhook.PATH,
        )
        yield make_problem("webhook", describe_result(response), advice)


def check_monitoring(config: Config) -> Iterator[DoctorFinding]:
    """Check that the gateway on this machine serves its Prometheus metrics.

    `WILDCARD_TO_LOOPBACK` maps a wildcard address such as 0.0.0.0 to the loopback address, which a client can connect
    to.
    """
    if not config.http.port:
        yield make_problem(
            "monitoring",
            tr("metrics aren't being served"),
            tr("Set [http] port, and configure Prometheus to scrape /metrics on that port."),
        )
        return
    url = (
        f"http://{rpc.address(WILDCARD_TO_LOOPBACK.get(config.http.host, config.http.host), config.http.port)}/metrics"
    )
    response = fetch(config, url)
    if METRICS_MARKER in response.body:
        yield make_ok("monitoring", tr("{url} is serving metrics", url=url))
    else:
        yield make_problem(
            "monitoring",
            tr("metrics unavailable: {reason}", reason=describe_result(response)),
            tr("Make sure the gateway is running with the current settings."),
        )


def describe_result(result: ProbeResult) -> str:
    """Say which status an address returned, or why it didn't respond."""
    url, is_probe, _ = result.url.partition(CHECK_PATH)
    if isinstance(result.cause, ssl.SSLCertVerificationError):
        return tr("{url} has an untrusted certificate: {reason}", url=url, reason=result.cause.verify_message)
    if not result.status:
        return tr("can't reach {url}: {reason}", url=url, reason=result.reason)
    if is_probe and result.status in {HTTPStatus.OK, HTTPStatus.NOT_FOUND}:
        return tr("{url} is serving something other than this server's web app", url=url)
    return tr("{url} returned {status}", url=url, status=result.status)


def get_days_left(result: ProbeResult) -> float:
    """Return the number of days until the server's certificate expires."""
    _, expires_s = result.validity
    return (expires_s - time.time()) / DAY_S
