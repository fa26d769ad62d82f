"""Choose which node to read a chunk from: the fastest first, and also the next one if the first lags."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock

if TYPE_CHECKING:
    from cloudgrpc.common.chunks.lanes import TransferLane
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

# Nodes that can deliver within this time are treated as equally fast, and share the reads evenly.
EQUALLY_FAST_S = 0.25

LAG_S = 1.0


def rank(nodes: NodeRegistry, node: NodeState, length: int) -> tuple[bool, bool, bool, float, float]:
    """Return a sort key that puts the best node for reading `length` bytes first."""
    lane = nodes.store(node).line.inward
    expected_s = max(EQUALLY_FAST_S, lane.estimate_duration_s(length) + nodes.round_trip_s(node.node_id))
    return not node.is_online, nodes.is_suspect(node.node_id), lane.has_lagged, expected_s, random.random()  # noqa: S311 - no secret


class ReplicaRead:
    """A read of `length` bytes that has just started on `lane`."""

    def __init__(self, lane: TransferLane, length: int) -> None:
        self._lane = lane
        self._length = length
        self._began_at = clock.monotonic()
        self._longest_estimate_s = lane.estimate_duration_s()

    def lags_behind(self, other: TransferLane) -> bool:
        """Return whether it's worth asking another node as well. It isn't if both are equally slow."""
        expected_s = self._lane.estimate_duration_s()
        # The estimate shrinks as the connection's queue empties, so judge the elapsed time against the longest one.
        self._longest_estimate_s = max(self._longest_estimate_s, expected_s)
        is_overdue = clock.monotonic() - self._began_at > 2 * self._longest_estimate_s + LAG_S
        if is_overdue:
            self._lane.record_lag()
            return True
        # The read isn't overdue, so only ask the other node if the wait is long and it would be over twice as fast.
        return expected_s > 2 * max(other.estimate_duration_s(self._length), LAG_S)
