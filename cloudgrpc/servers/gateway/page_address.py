"""Determine the web app's URL."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING

from cloudgrpc.network import rpc
from cloudgrpc.trust.gateway_credentials import EVERYWHERE, reached_at

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.servers.gateway.credentials import GatewayTrust


def page_address(config: Config, trust: GatewayTrust | None) -> str:
    """Return the URL at which users open the web app."""
    if config.web.public_url:
        return config.web.public_url
    host = config.web_host
    if host in EVERYWHERE:
        host = reached_at(config, trust.credentials) if trust else socket.gethostname()
    return f"{'https' if has_tls(config, trust) else 'http'}://{rpc.address(host, config.web.port)}"


def has_tls(config: Config, trust: GatewayTrust | None) -> bool:
    """Return whether the gateway itself serves the web app over TLS.

    On loopback or a home network, a proxy may add TLS instead.
    """
    return trust is not None and not rpc.is_loopback(config.web_host) and not config.web.is_plain_at_home
