"""Follow the address of a node that listens on all addresses."""

from __future__ import annotations

import asyncio
import contextlib
import socket

from cloudgrpc.network import rpc

LOOPBACK_OF = {"0.0.0.0": "127.0.0.1", "::": "::1", "[::]": "::1"}
LOOK_S = 10.0


class OwnAddress:
    """`host` is the one that the node listens on, or else that from which it connects to one of `gateways`."""

    def __init__(self, listen_host: str, gateways: str) -> None:
        self._is_fixed = listen_host not in LOOPBACK_OF
        self.gateways = gateways
        self.host = listen_host if self._is_fixed else socket.gethostname()

    async def look(self) -> None:
        """Update `host`. It stays as it is while there is no route to a gateway, or no name resolves."""
        if self._is_fixed:
            return
        if found := await asyncio.to_thread(_source_address, self.gateways):
            self.host = found

    async def follow(self) -> None:
        """Look until cancelled. Heartbeats do not do it, because a name server may take long."""
        while True:
            await asyncio.sleep(LOOK_S)
            await self.look()


def _source_address(gateways: str) -> str | None:
    for host, port in rpc.places(gateways):
        with contextlib.suppress(OSError):
            for family, kind, *_, address in socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_DGRAM):
                # Connecting a datagram socket sends nothing. It only makes the system choose the local address.
                with contextlib.suppress(OSError), socket.socket(family, kind) as probe:
                    probe.connect(address)
                    return str(probe.getsockname()[0])
    return None
