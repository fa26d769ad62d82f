"""Ask nodes for their client-facing addresses and ticket keys.

Each gateway asks the nodes itself, so tickets and acknowledgements work with any gateway and the keys are never stored
in the database.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes.node_registration import INBOUND
from cloudgrpc.errors import CloudError
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.actions.nodes.nodes import Nodes, NodeStore
    from cloudgrpc.core.transfers.tickets import DirectAccess
    from cloudgrpc.meta.nodes.nodes import NodeState

FRESH_S = 5.0

# How long a caller waits for a node to respond before falling back to its previous response.
PATIENCE_S = 1.0


@dataclass
class _Known:
    # Replaced when the node registers again.
    store: NodeStore
    access: DirectAccess | None = None
    asking: asyncio.Task[None] | None = None
    waited_until: float = 0.0
    answered_at: float = -FRESH_S

    async def ask(self) -> None:
        try:
            self.access = await self.store.direct_access()
        except CloudError:
            # This also happens if the node is too old to support the request.
            self.access = None
        self.answered_at = clock.monotonic()


class DirectNodes:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._known: dict[str, _Known] = {}

    async def online(self) -> list[NodeState]:
        return [node for node in (await self._nodes.view()).values() if node.is_online]

    async def current(self) -> dict[str, DirectAccess]:
        """Return the online nodes that serve clients directly, by ID. Nodes that need a tunnel are excluded."""
        online = [node for node in await self.online() if self._nodes.way(node) == INBOUND]
        found = await asyncio.gather(*map(self._access, online))
        return {node.node_id: access for node, access in zip(online, found, strict=True) if access}

    async def _access(self, node: NodeState) -> DirectAccess | None:
        """Return a node's client-facing address and ticket keys, or None if they aren't known.

        Concurrent callers share one request, and stop waiting for it `PATIENCE_S` after it started. The node's clock
        reading in the result is advanced by the age of the response.
        """
        store = self._nodes.store(node)
        known = self._known.get(node.node_id)
        now = clock.monotonic()
        if known is None or known.store is not store:
            known = _Known(store)
            self._known[node.node_id] = known
        if known.asking is None or (known.asking.done() and now - known.answered_at > FRESH_S):
            known.asking = asyncio.create_task(known.ask())
            known.waited_until = now + PATIENCE_S
        if not known.asking.done():
            await asyncio.wait({known.asking}, timeout=max(0.0, known.waited_until - now))
        if known.access is None:
            return None
        clock_ms = known.access.clock_ms + int((clock.monotonic() - known.answered_at) * 1000)
        return replace(known.access, host=known.access.host or node.host, clock_ms=clock_ms)
