"""Track the IP address of a node that listens on all interfaces."""

from __future__ import annotations

import asyncio
import contextlib
import socket

from cloudgrpc.common.network import rpc

LOOPBACK_BY_WILDCARD = {"0.0.0.0": "127.0.0.1", "::": "::1", "[::]": "::1"}
REFRESH_INTERVAL_S = 10.0


class LocalAddressTracker:
    """The node's address.

    `host` is the address it listens on or, if that's a wildcard, its source address when connecting to one of
    `gateways`.
    """

    def __init__(self, listen_host: str, gateways: str) -> None:
        self._is_fixed = listen_host not in LOOPBACK_BY_WILDCARD
        self.gateways = gateways
        self.host = listen_host if self._is_fixed else socket.gethostname()

    async def refresh(self) -> None:
        """Update `host`. Leave it unchanged if no gateway's hostname resolves, or there's no route to any."""
        if self._is_fixed:
            return
        if address := await asyncio.to_thread(_find_source_address, self.gateways):
            self.host = address

    async def keep_refreshed(self) -> None:
        """Refresh the address until cancelled. This isn't done in heartbeats, because DNS lookups can be slow."""
        while True:
            await asyncio.sleep(REFRESH_INTERVAL_S)
            await self.refresh()


def _find_source_address(gateways: str) -> str | None:
    for host, port in rpc.places(gateways):
        with contextlib.suppress(OSError):
            for family, kind, *_, address in socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_DGRAM):
                # Connecting a UDP socket doesn't send anything. It just makes the OS pick the local address.
                with contextlib.suppress(OSError), socket.socket(family, kind) as probe:
                    probe.connect(address)
                    return str(probe.getsockname()[0])
    return None
