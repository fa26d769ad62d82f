"""Determine the web app's URL."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust.gateway_credentials import WILDCARD_HOSTS, guess_gateway_host

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.process.credentials import GatewayCertificates


def get_web_app_url(config: Config, certificates: GatewayCertificates | None) -> str:
    """Return the URL at which users open the web app."""
    if config.web.public_url:
        return config.web.public_url
    host = config.web_host
    if host in WILDCARD_HOSTS:
        host = guess_gateway_host(config, certificates.credentials) if certificates else socket.gethostname()
    return f"{'https' if has_tls(config, certificates) else 'http'}://{rpc.address(host, config.web.port)}"


def has_tls(config: Config, certificates: GatewayCertificates | None) -> bool:
    """Return whether the gateway itself serves the web app over TLS.

    On loopback or a home network, a proxy may add TLS instead.
    """
    return certificates is not None and not rpc.is_loopback(config.web_host) and not config.web.has_home_http_url
