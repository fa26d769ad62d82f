"""Choose this gateway's route to each node: directly to the node's address, or through the tunnels the node opens.

The direct route is preferred, because clients and other nodes can then use it too. Each gateway decides for itself,
starting with the route that was detected when the node registered.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes.node_registration import INBOUND, TUNNEL
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.core.nodes.node_registration import NodeRegistration
    from cloudgrpc.meta.nodes.nodes import NodeState
    from cloudgrpc.network.tunnels import Tunnels

    Answers = Callable[[str, tuple[str, int], float], Awaitable[bool]]

log = logging.getLogger(__name__)

# Long enough for four round trips on a long-distance connection, but shorter than the node's registration timeout.
CALLBACK_S = 3.0

# Longer than the direct timeout, because a new tunnel may have to be opened first.
TUNNEL_S = 10.0

# The maximum backoff between attempts to reach an unresponsive address, which may belong to another machine.
LONGEST_PAUSE_S = 300.0


@dataclass
class _Decision:
    # The node's registration in the database at the time of the decision.
    registered: tuple[object, ...]
    way: str
    decided_at: float
    # When the node's direct address was last tried.
    tried_at: float


class Ways:
    """Chooses between the direct route and the tunnel for each node.

    `answers(node_id, place, timeout_s)` returns whether the node responds to a new connection at that host and port.
    """

    def __init__(self, tunnels: Tunnels, answers: Answers) -> None:
        self._tunnels = tunnels
        self._answers = answers
        self._decisions: dict[str, _Decision] = {}

    def of(self, node: NodeState) -> str:
        return self._decision(node).way

    def place(self, node: NodeState) -> tuple[str, int]:
        """Return the host and port that this gateway connects to."""
        return self._tunnels.place(_folder(node)) if self.of(node) == TUNNEL else (node.host, node.port)

    async def find(self, intro: NodeRegistration) -> str:
        """Detect the route to a registering node that opens tunnels."""
        return INBOUND if await self._answers(intro.node_id, (intro.host, intro.port), CALLBACK_S) else TUNNEL

    def forget(self, node_id: str) -> None:
        self._decisions.pop(node_id, None)

    async def review(self, node: NodeState, *, is_failing: bool) -> bool:
        """Switch to the other route if it's now better, and return whether the route changed.

        While a node is reached through its tunnel, its direct address is retried with increasing backoff.
        """
        decision = self._decision(node)
        moment = clock.monotonic()
        if decision.way == TUNNEL:
            pause_s = min(decision.tried_at - decision.decided_at, LONGEST_PAUSE_S)
            is_due = moment - decision.tried_at >= pause_s or (is_failing and not self._tunnels.has(_folder(node)))
        else:
            is_due = is_failing and self._tunnels.has(_folder(node))
        if not is_due:
            return False
        decision.tried_at = moment
        way = INBOUND if await self._answers(node.node_id, (node.host, node.port), CALLBACK_S) else TUNNEL
        if way == decision.way:
            return False
        if way == TUNNEL and not await self._answers(node.node_id, self._tunnels.place(_folder(node)), TUNNEL_S):
            return False
        decision.way = way
        decision.decided_at = moment
        if way == TUNNEL:
            log.warning("%s isn't responding at %s:%d; switching to its tunnel", node.node_id, node.host, node.port)
        else:
            log.info("%s is responding at %s:%d; no longer using its tunnel", node.node_id, node.host, node.port)
        return True

    def _decision(self, node: NodeState) -> _Decision:
        registered = (node.instance_id, node.host, node.port, node.way)
        known = self._decisions.get(node.node_id)
        if known is None or known.registered != registered:
            moment = clock.monotonic()
            known = _Decision(registered, node.way, moment, moment)
            self._decisions[node.node_id] = known
        return known


def _folder(node: NodeState) -> tuple[str, str]:
    return node.node_id, node.instance_id
