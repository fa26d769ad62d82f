"""Let gateways learn each other's addresses for nodes, so that a node can open tunnels to all of them."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.meta.nodes import nodes

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)


class GatewayList:
    """`address`: where nodes reach this gateway, or "" if the database allows no other gateway."""

    def __init__(self, database: Database, address: str) -> None:
        self.others: list[str] = []
        self._db = database
        self._address = address

    async def run(self, round_s: float, lease_us: int) -> None:
        """Keep this gateway in the list and read the others, until cancelled."""
        while self._address:
            try:
                self.others = await self._db.run(nodes.list_gateway, self._address, lease_us)
            except CloudError as error:
                log.debug("the list of gateways was not read: %s", error)
            await asyncio.sleep(round_s)
        await asyncio.get_running_loop().create_future()
