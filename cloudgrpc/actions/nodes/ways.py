"""Decide how this gateway reaches each node: at the node's own address, or through the tunnels that the node opens.

The own address is preferred, because clients and other nodes can then use it, too. Every gateway decides for itself,
and begins with the way that was found when the node registered.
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

# This allows four round trips on a distant line, and is less than a node waits for its registration.
CALLBACK_S = 3.0

# This timeout is longer, because a new tunnel may have to be opened first.
TUNNEL_S = 10.0

# An address that does not answer is called ever less often, up to this pause. It may belong to another machine.
LONGEST_PAUSE_S = 300.0


@dataclass
class _Decision:
    # This is what the database said when the decision was made.
    registered: tuple[object, ...]
    way: str
    decided_at: float
    # The node's own address was last tried at this time.
    tried_at: float


class Ways:
    """`answers(node_id, place, timeout_s)` returns whether the node answers a new connection at that host and port."""

    def __init__(self, tunnels: Tunnels, answers: Answers) -> None:
        self._tunnels = tunnels
        self._answers = answers
        self._decisions: dict[str, _Decision] = {}

    def of(self, node: NodeState) -> str:
        return self._decision(node).way

    def place(self, node: NodeState) -> tuple[str, int]:
        """Return the host and port to which this gateway connects."""
        return self._tunnels.place(_folder(node)) if self.of(node) == TUNNEL else (node.host, node.port)

    async def find(self, intro: NodeRegistration) -> str:
        """Return the way to a node that is registering, and that opens tunnels."""
        return INBOUND if await self._answers(intro.node_id, (intro.host, intro.port), CALLBACK_S) else TUNNEL

    def forget(self, node_id: str) -> None:
        self._decisions.pop(node_id, None)

    async def review(self, node: NodeState, *, is_failing: bool) -> bool:
        """Change to the other way if it is better now, and return whether it was.

        The own address of a node with tunnels is tried less and less often.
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
