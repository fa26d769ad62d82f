"""Tell nodes where to reach this gateway, and let them join the cluster with a join code."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import (
    WILDCARD_HOSTS,
    guess_gateway_host,
    load_public_certificate,
    open_authority,
)
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.errors import AuthorityMissing
from cloudgrpc.gateway.actions.nodes.joining import JoinEndpoint, NodeCertificates

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.process.credentials import GatewayCertificates


def choose_listening_host(config: Config, certificates: GatewayCertificates | None) -> str:
    """Return the host that the gateway's main port listens on.

    If remote nodes join on this port without the proxy, a loopback host is widened to all interfaces. This only happens
    if TLS is enabled.
    """
    if certificates and config.accepts_remote_joins and rpc.is_loopback(config.gateway.host):
        return "0.0.0.0"
    return config.gateway.get_listen_host(config.gateway.host)


def get_address_for_nodes(config: Config, certificates: GatewayCertificates | None) -> str:
    """Return the address at which nodes reach this gateway."""
    host, port = (
        config.own_cluster_endpoint
        if certificates
        else (config.gateway.get_listen_host(config.gateway.host), config.gateway.port)
    )
    if host in WILDCARD_HOSTS and config.gateway.processes > 1 and _is_behind_public_proxy(config):
        host = urlsplit(config.web.public_url).hostname or ""
    elif host in WILDCARD_HOSTS:
        host = guess_gateway_host(config, certificates.credentials) if certificates else socket.gethostname()
    return rpc.address(host, port)


def build_joining(config: Config, database: Database, secret: AnySecret) -> NodeCertificates:
    """Create the component that creates join codes and issues certificates. Raises: SettingsWrong, LocalFile."""

    def build_endpoint() -> JoinEndpoint:
        credentials = Credentials.open(config.data_folder / CERTS_FOLDER, GATEWAY_IDENTITY)
        if credentials is None:
            raise AuthorityMissing
        if _is_behind_public_proxy(config):
            # The proxy has a publicly trusted certificate, so the join code doesn't specify a root and the node uses
            # its system CAs.
            url = urlsplit(config.web.public_url)
            return JoinEndpoint(url.hostname or "", url.port or 443, url.hostname or "", b"")
        root, name = load_public_certificate(config, credentials)
        host = config.cluster.gateway_host or guess_gateway_host(config, credentials)
        return JoinEndpoint(host, config.gateway.port, name, root)

    host, port = config.cluster_endpoint
    return NodeCertificates(
        database,
        open_authority(config),
        build_endpoint,
        secret,
        # If the host is empty, the node uses the host from its join code for the cluster port too.
        cluster_place=(host if config.cluster.listen and host not in WILDCARD_HOSTS else "", port),
        tries_per_hour=config.limits.join_tries_per_hour,
    )


def _is_behind_public_proxy(config: Config) -> bool:
    """Return whether other machines reach the cluster port directly, but the main port only via the proxy."""
    if config.cluster.gateway_host:
        return False
    is_hidden = rpc.is_loopback(config.gateway.host) and not rpc.is_loopback(config.cluster_endpoint[0])
    return is_hidden and config.gateway.has_proxy and config.web.public_url.startswith("https:")
