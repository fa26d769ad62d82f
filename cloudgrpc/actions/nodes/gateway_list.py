"""Let gateways discover each other, so that nodes can tunnel to all of them and one can take over from another."""

from __future__ import annotations

import asyncio
import math
import secrets
import socket
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.meta.nodes import live_gateways, nodes
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database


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
        # The monotonic time until which a gateway from an older release may be running. Until the first renewal, assume
        # that there is one.
        self._older_until = math.inf if address else 0.0

    @property
    def all_read_zstd(self) -> bool:
        """Whether all running gateways can read compressed chunks.

        This is false while an older gateway is running, as happens during a rolling upgrade.
        """
        return clock.monotonic() >= self._older_until

    async def renew(self, lease_us: int) -> None:
        """Renew this gateway's entry in the list, and fetch the other gateways."""
        if not self._address:
            return
        self.others, has_older = await self._db.run(nodes.announce_gateway, self._address, lease_us)
        if has_older:
            # Assume for a full lease period that the older gateway is still running, because a single check may miss
            # one that shares its address with a newer gateway.
            self._older_until = clock.monotonic() + lease_us / 1_000_000
        elif self._older_until == math.inf:
            self._older_until = 0.0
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
