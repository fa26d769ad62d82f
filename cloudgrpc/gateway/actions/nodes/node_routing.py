"""Choose this gateway's route to each node: directly to the node's address, or through the tunnels the node opens.

The direct route is preferred, because clients and other nodes can then use it too. Each gateway decides for itself,
starting with the route that was detected when the node registered.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.node_registration import INBOUND, TUNNEL

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.common.network.tunnels import Tunnels
    from cloudgrpc.core.nodes.node_registration import NodeRegistration
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

    ConnectionCheck = Callable[[str, tuple[str, int], float], Awaitable[bool]]

log = logging.getLogger(__name__)

# Long enough for four round trips on a long-distance connection, but shorter than the node's registration timeout.
DIRECT_TIMEOUT_S = 3.0

# Longer than the direct timeout, because a new tunnel may have to be opened first.
TUNNEL_TIMEOUT_S = 10.0

# The maximum backoff between attempts to reach an unresponsive address, which may belong to another machine.
MAX_BACKOFF_S = 300.0


@dataclass
class _RouteDecision:
    # The node's registration in the database at the time of the decision.
    registered: tuple[object, ...]
    way: str
    decided_at: float
    # When the node's direct address was last tried.
    tried_at: float


class NodeRouter:
    """Chooses between the direct route and the tunnel for each node.

    `answers(node_id, place, timeout_s)` returns whether the node responds to a new connection at that host and port.
    """

    def __init__(self, tunnels: Tunnels, answers: ConnectionCheck) -> None:
        self._tunnels = tunnels
        self._answers = answers
        self._decisions: dict[str, _RouteDecision] = {}

    def get_route(self, node: NodeState) -> str:
        return self._get_decision(node).way

    def get_address(self, node: NodeState) -> tuple[str, int]:
        """Return the host and port that this gateway connects to."""
        return (
            self._tunnels.ensure_local_address(_tunnel_key(node))
            if self.get_route(node) == TUNNEL
            else (node.host, node.port)
        )

    async def find(self, registration: NodeRegistration) -> str:
        """Detect the route to a registering node that opens tunnels."""
        return (
            INBOUND
            if await self._answers(registration.node_id, (registration.host, registration.port), DIRECT_TIMEOUT_S)
            else TUNNEL
        )

    def forget(self, node_id: str) -> None:
        self._decisions.pop(node_id, None)

    async def reconsider_route(self, node: NodeState, *, is_failing: bool) -> bool:
        """Switch to the other route if it's now better, and return whether the route changed.

        While a node is reached through its tunnel, its direct address is retried with increasing backoff.
        """
        decision = self._get_decision(node)
        now_s = clock.monotonic()
        if decision.way == TUNNEL:
            backoff_s = min(decision.tried_at - decision.decided_at, MAX_BACKOFF_S)
            is_due = now_s - decision.tried_at >= backoff_s or (is_failing and not self._tunnels.has(_tunnel_key(node)))
        else:
            is_due = is_failing and self._tunnels.has(_tunnel_key(node))
        if not is_due:
            return False
        decision.tried_at = now_s
        route = INBOUND if await self._answers(node.node_id, (node.host, node.port), DIRECT_TIMEOUT_S) else TUNNEL
        if route == decision.way:
            return False
        if route == TUNNEL and not await self._answers(
            node.node_id, self._tunnels.ensure_local_address(_tunnel_key(node)), TUNNEL_TIMEOUT_S
        ):
            return False
        decision.way = route
        decision.decided_at = now_s
        if route == TUNNEL:
            log.warning("%s isn't responding at %s:%d; switching to its tunnel", node.node_id, node.host, node.port)
        else:
            log.info("%s is responding at %s:%d; no longer using its tunnel", node.node_id, node.host, node.port)
        return True

    def _get_decision(self, node: NodeState) -> _RouteDecision:
        registered = (node.instance_id, node.host, node.port, node.way)
        decision = self._decisions.get(node.node_id)
        if decision is None or decision.registered != registered:
            now_s = clock.monotonic()
            decision = _RouteDecision(registered, node.way, now_s, now_s)
            self._decisions[node.node_id] = decision
        return decision


def _tunnel_key(node: NodeState) -> tuple[str, str]:
    return node.node_id, node.instance_id
