"""Warn when the proxy or tunnel at the server's HTTPS address stops working."""

from __future__ import annotations

import socket
import ssl
import time
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.common.network.local_addresses import is_own_address
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.monitoring import admin_warnings

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning

TIMEOUT_S = 10.0
# Automatic renewal starts when a third of the certificate's lifetime is left, so renewal must have failed if only this
# fraction remains.
EXPIRY_WARNING_FRACTION = 1 / 6


class AddressMonitor:
    def __init__(self, config: Config) -> None:
        self._config = config
        self._failures_in_a_row = 0

    @property
    def is_unconfirmed(self) -> bool:
        """Whether the address has failed just once. That's normal at startup, until the proxy notices the gateway."""
        return self._failures_in_a_row == 1

    def check(self) -> list[AdminWarning]:
        """Probe the address, which blocks, and return its warnings."""
        # Imported lazily, because loading `requests` takes 0.1 s.
        from cloudgrpc.gateway.integrations import address_probe

        host = urlsplit(self._config.web.public_url).hostname or ""
        result = address_probe.probe(self._config, timeout_s=TIMEOUT_S)
        self._failures_in_a_row = 0 if result.proxy_check else self._failures_in_a_row + 1
        if isinstance(result.cause, ssl.SSLCertVerificationError):
            return [admin_warnings.ProxyUntrusted(host=host, error=result.cause.verify_message)]
        # If the address doesn't belong to this machine, a router may have refused the connection.
        if isinstance(result.cause, ConnectionRefusedError) and _is_local_host(host):
            return [admin_warnings.ProxyDown()]

        warnings: list[AdminWarning] = []
        if result.proxy_check:
            address_probe.record_success(self._config)
        elif not self.is_unconfirmed and address_probe.has_worked(self._config):
            error = result.reason or f"HTTP {result.status}"
            warnings.append(admin_warnings.AddressUnreachable(host=host, error=error))
        issued_s, expires_s = result.validity
        if result.certificate and expires_s - time.time() <= (expires_s - issued_s) * EXPIRY_WARNING_FRACTION:
            warnings.append(admin_warnings.ProxyCertificateExpiring(host=host, ends_at=int(expires_s) * SECOND_US))
        return warnings


def _is_local_host(host: str) -> bool:
    try:
        return any(is_own_address(str(info[4][0])) for info in socket.getaddrinfo(host, None))
    except OSError:
        return False
