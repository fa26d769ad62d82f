"""Ask nodes for their client-facing addresses and ticket keys.

Each gateway asks the nodes itself, so tickets and acknowledgements work with any gateway and the keys are never stored
in the database.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.node_registration import INBOUND
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from cloudgrpc.core.transfers.tickets import DirectAccess
    from cloudgrpc.gateway.actions.nodes.nodes import NodeClient, NodeRegistry
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

CACHE_TTL_S = 5.0

# How long a caller waits for a node to respond before falling back to its previous response.
PATIENCE_S = 1.0


@dataclass
class _DirectNodeState:
    # Replaced when the node registers again.
    store: NodeClient
    access: DirectAccess | None = None
    asking: asyncio.Task[None] | None = None
    waited_until: float = 0.0
    answered_at: float = -CACHE_TTL_S

    async def refresh(self) -> None:
        try:
            self.access = await self.store.direct_access()
        except CloudError:
            self.access = None
        self.answered_at = clock.monotonic()


class DirectNodes:
    def __init__(self, nodes: NodeRegistry) -> None:
        self._nodes = nodes
        self._known: dict[str, _DirectNodeState] = {}

    async def online(self) -> list[NodeState]:
        return [node for node in (await self._nodes.view()).values() if node.is_online]

    async def current(self) -> dict[str, DirectAccess]:
        """Return the online nodes that serve clients directly, by ID. Nodes that need a tunnel are excluded."""
        online = [node for node in await self.online() if self._nodes.get_route(node) == INBOUND]
        results = await asyncio.gather(*map(self._get_access, online))
        return {node.node_id: access for node, access in zip(online, results, strict=True) if access}

    async def _get_access(self, node: NodeState) -> DirectAccess | None:
        """Return a node's client-facing address and ticket keys, or None if they aren't known.

        Concurrent callers share one request, and stop waiting for it `PATIENCE_S` after it started. The node's clock
        reading in the result is advanced by the age of the response.
        """
        store = self._nodes.store(node)
        cached = self._known.get(node.node_id)
        now = clock.monotonic()
        if cached is None or cached.store is not store:
            cached = _DirectNodeState(store)
            self._known[node.node_id] = cached
        if cached.asking is None or (cached.asking.done() and now - cached.answered_at > CACHE_TTL_S):
            cached.asking = asyncio.create_task(cached.refresh())
            cached.waited_until = now + PATIENCE_S
        if not cached.asking.done():
            await asyncio.wait({cached.asking}, timeout=max(0.0, cached.waited_until - now))
        if cached.access is None:
            return None
        clock_ms = cached.access.clock_ms + int((clock.monotonic() - cached.answered_at) * 1000)
        return replace(cached.access, host=cached.access.host or node.host, clock_ms=clock_ms)
