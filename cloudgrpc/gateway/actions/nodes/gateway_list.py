"""Let gateways discover each other, so that nodes can tunnel to all of them and one can take over from another."""

from __future__ import annotations

import asyncio
import secrets
import socket
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.nodes import live_gateways, nodes

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database


class GatewayList:
    """Tracks the other gateways.

    `address` is where nodes reach this gateway, or "" if the database only supports one gateway.
    """

    def __init__(self, database: Database, address: str) -> None:
        self.others: list[str] = []
        # The hostnames of the other gateways that were serving when the database last responded.
        self.serving_hosts: set[str] = set()
        self.hostname = socket.gethostname()
        self._db = database
        self._address = address
        self.process_id = secrets.token_hex(8)
        self._has_withdrawn = False
        # Stops a renewal in progress from bringing back a withdrawn lease.
        self._lease_lock = asyncio.Lock()

    async def renew(self, lease_us: int) -> None:
        """Renew this gateway's entry in the list, and fetch the other gateways."""
        if not self._address:
            return
        self.others = await self._db.run(nodes.announce_gateway, self._address, lease_us)
        async with self._lease_lock:
            if not self._has_withdrawn:
                self.serving_hosts = await self._db.run(live_gateways.renew, self.process_id, self.hostname, lease_us)

    async def withdraw(self) -> bool:
        """Record that this gateway is stopping, and refresh `serving_hosts`. Return False if the database fails."""
        if not self._address:
            return True
        self._has_withdrawn = True
        with suppress(CloudError):
            async with self._lease_lock:
                self.serving_hosts = await self._db.run(live_gateways.withdraw, self.process_id)
            return True
        return False
