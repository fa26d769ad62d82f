"""Calculate a storage node's health score, and explain why the node isn't accepting new chunks."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes import problems

if TYPE_CHECKING:
    from cloudgrpc.config import Cluster
    from cloudgrpc.core.nodes.problems import NodeProblem

# Heartbeat intervals without a heartbeat before the score drops. This allows for a single lost heartbeat.
HEARTBEAT_GRACE_INTERVALS = 2

# The score drops when less than this fraction of the node's capacity is free.
LOW_SPACE_FRACTION = 0.1

# The score drops when a probe (a small request that uses the network and the node's disk) takes longer than this.
GOOD_LATENCY_S = 0.1

# The minimum latency factor. It's above the default `least_health`, so nodes that are merely busy still accept writes.
MIN_LATENCY_FACTOR = 0.4


@dataclass(frozen=True)
class NodeVitals:
    """The measurements used to score a node's health.

    `heartbeat_age_s` is the time since the last heartbeat. `silence_s` is the part of that time when this gateway was
    running and could have received another heartbeat. `latency_s` is how long a probe takes, or None before the first
    probe. `failing_s` is how long all of this gateway's probes have been failing.
    """

    heartbeat_age_s: float
    silence_s: float
    free_bytes: int
    capacity_bytes: int
    error_rate: float
    latency_s: float | None
    failing_s: float = 0.0


@dataclass(frozen=True)
class NodeHealth:
    """A node's health. `score` ranges from 0 (dead) to 1 (perfect).

    `problem` is the reason the node isn't accepting new chunks, or None if it is accepting them. `is_faulty` means that
    the problem is a fault, rather than a full disk or an admin's decision. `is_unreachable` means that the node is
    running but this gateway can't read from it. If the node is also marked offline, no other gateway can either.
    """

    score: float
    latency_s: float | None
    error_rate: float
    heartbeat_age_s: float
    problem: NodeProblem | None = None
    is_faulty: bool = False
    is_unreachable: bool = False

    @property
    def reason(self) -> str:
        return str(self.problem or "")


def evaluate(vitals: NodeVitals, settings: Cluster, barred: NodeProblem | None = None) -> NodeHealth:
    """Score an online node's health.

    The score is the product of four factors, each from 0 to 1:

    - heartbeat: 1 up to an age of twice `heartbeat_s`, then falls linearly to 0 at `offline_after_s`
    - space: 1 if at least 10% is free, then falls linearly to 0 when nothing is free
    - errors: 1 minus the fraction of recent requests to the node that failed
    - probe latency: 1 up to 0.1 s, then falls logarithmically to a minimum of 0.4 at `node_timeout_s`

    A node that scores below `least_health` gets no new chunks, and its lowest factor is reported as the reason.
    `barred` is any other reason to give it no new chunks, such as a read-only disk, and applies regardless of the
    score.
    """
    # Heartbeats are still arriving, but all of this gateway's probes have failed for at least the offline timeout.
    if vitals.failing_s >= settings.offline_after_s > vitals.heartbeat_age_s:
        return replace(
            assess_offline(vitals),
            problem=barred or problems.CutOffProblem(),
            is_faulty=not barred,
            is_unreachable=True,
        )
    capacity_problem = problems.CapacityNearlyReached(
        free_bytes=max(0, vitals.free_bytes), capacity_bytes=vitals.capacity_bytes
    )
    factors = {
        problems.FailingRequests(percent=round(vitals.error_rate * 100)): 1 - vitals.error_rate,
        problems.HighLatency(latency_s=round(vitals.latency_s or 0.0, 1)): _score_latency(
            vitals.latency_s, settings.node_timeout_s
        ),
        capacity_problem: _score_space(vitals),
        problems.LateHeartbeat(age_s=vitals.heartbeat_age_s): _score_heartbeat(vitals.silence_s, settings),
    }
    score = math.prod(factors.values())
    worst = None if barred or score >= settings.least_health else min(factors, key=factors.__getitem__)
    # A full disk doesn't mean that the node is faulty.
    is_faulty = worst is not None and worst is not capacity_problem
    return NodeHealth(score, vitals.latency_s, vitals.error_rate, vitals.heartbeat_age_s, worst or barred, is_faulty)


def assess_offline(vitals: NodeVitals) -> NodeHealth:
    """Return the health of an offline node."""
    problem = problems.OfflineProblem(age_s=vitals.heartbeat_age_s)
    return NodeHealth(0.0, vitals.latency_s, vitals.error_rate, vitals.heartbeat_age_s, problem)


def assess_unreachable(vitals: NodeVitals) -> NodeHealth:
    """Return the health of a node that is marked offline even though it's sending heartbeats."""
    return replace(assess_offline(vitals), problem=problems.UnreachableProblem(), is_unreachable=True)


def _score_heartbeat(silence_s: float, settings: Cluster) -> float:
    end = settings.offline_after_s
    start = min(HEARTBEAT_GRACE_INTERVALS * settings.heartbeat_s, end)
    if silence_s <= start:
        return 1.0
    return max(0.0, (end - silence_s) / (end - start)) if end > start else 0.0


def _score_space(vitals: NodeVitals) -> float:
    return min(1.0, max(0, vitals.free_bytes) / (LOW_SPACE_FRACTION * vitals.capacity_bytes))


def _score_latency(latency_s: float | None, timeout_s: float) -> float:
    if latency_s is None or latency_s <= GOOD_LATENCY_S:
        return 1.0
    if latency_s >= timeout_s:
        return MIN_LATENCY_FACTOR
    return 1 - (1 - MIN_LATENCY_FACTOR) * math.log(latency_s / GOOD_LATENCY_S) / math.log(timeout_s / GOOD_LATENCY_S)
