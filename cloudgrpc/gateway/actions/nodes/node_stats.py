"""Track this gateway's requests to each node: the recent error rate and the probe latency."""

from __future__ import annotations

import logging
import math
from collections import defaultdict
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.common.chunks.base import LAST_ID
from cloudgrpc.common.system.clock import monotonic
from cloudgrpc.errors import CloudError, DiskFailed, NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

log = logging.getLogger(__name__)

# The decay time constant: a request of this age has 1/e the weight of a new one.
DECAY_TIME_S = 60.0

# An error rate needs at least three recent requests. The threshold is below 3 because a request's weight starts to
# decay from 1 as soon as it's made.
MIN_REQUESTS = 2.5
# A failed request decays to this weight after just over two minutes.
NEGLIGIBLE_FAILURE_WEIGHT = 0.1


class ProbeableStore(Protocol):
    """A store that can be probed with a small request."""

    async def page(self, after: str, limit: int) -> list[str]: ...


class DecayingSum:
    """A sum in which each amount decays exponentially with age."""

    def __init__(self) -> None:
        self._sum = 0.0
        self._at = 0.0

    def add(self, amount: float, moment: float) -> None:
        self._sum = self.value_at(moment) + amount
        self._at = moment

    def value_at(self, moment: float) -> float:
        return self._sum * math.exp(-max(0.0, moment - self._at) / DECAY_TIME_S)


class _NodeRequestHistory:
    """Recent requests and probes for one node."""

    def __init__(self) -> None:
        self.requests = DecayingSum()
        self.failures = DecayingSum()
        self.probes = DecayingSum()
        self.probe_s = DecayingSum()
        # When the node last responded to a probe, or None if there has been another request since then.
        self.idle_since: float | None = None


class NodeStats:
    """Records the outcomes of requests to nodes. `clock` must be monotonic and return seconds."""

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._records: defaultdict[str, _NodeRequestHistory] = defaultdict(_NodeRequestHistory)
        # `reset_history` doesn't clear this. Otherwise, a node that registers often would never count as failing.
        self._failing_since: dict[str, float] = {}
        self._awake_since = clock()
        self._round_at = clock()
        # The nodes that have responded to at least one probe.
        self.answered: set[str] = set()

    def record_request(self, node_id: str, error: CloudError | None) -> None:
        """Record the outcome of a request to a node.

        A missing chunk, a full disk or a rejected request doesn't count as a node failure.
        """
        history = self._records[node_id]
        now_s = self._clock()
        history.requests.add(1, now_s)
        history.idle_since = None
        if isinstance(error, NodeUnavailable | DiskFailed):
            history.failures.add(1, now_s)

    def error_rate(self, node_id: str) -> float:
        """Return the fraction of recent requests that failed (0 to 1), or 0 if there were too few requests."""
        history = self._records[node_id]
        now_s = self._clock()
        calls = history.requests.value_at(now_s)
        return min(1.0, history.failures.value_at(now_s) / calls) if calls >= MIN_REQUESTS else 0.0

    def latency_s(self, node_id: str) -> float | None:
        """Return the average latency of recent probes, or None before the first one."""
        history = self._records[node_id]
        now_s = self._clock()
        probes = history.probes.value_at(now_s)
        return history.probe_s.value_at(now_s) / probes if probes else None

    def failing_s(self, node_id: str) -> float:
        """Return how long all probes of the node have been failing."""
        since = self._failing_since.get(node_id)
        return 0.0 if since is None else min(self._clock() - since, self.awake_s)

    def is_probe_due(self, node_id: str, idle_interval_s: float) -> bool:
        """Return whether to probe a node in this run. Idle, responsive nodes are only probed occasionally."""
        history = self._records[node_id]
        now_s = self._clock()
        has_failed_recently = (
            node_id in self._failing_since or history.failures.value_at(now_s) > NEGLIGIBLE_FAILURE_WEIGHT
        )
        if has_failed_recently or history.idle_since is None:
            return True
        return now_s - history.idle_since >= idle_interval_s

    def make_probes_due(self) -> None:
        for history in self._records.values():
            history.idle_since = None

    def prune_failures(self, node_ids: Collection[str]) -> None:
        """Discard probe failures for nodes that aren't in `node_ids`, because they are no longer probed."""
        self._failing_since = {node_id: since for node_id, since in self._failing_since.items() if node_id in node_ids}

    def reset_history(self, node_id: str) -> None:
        """Discard the request history of a node that has restarted or become reachable again.

        Earlier requests don't reflect its current health.
        """
        self._records.pop(node_id, None)

    @property
    def awake_s(self) -> float:
        """Return how long this gateway has been able to receive heartbeats."""
        return self._clock() - self._awake_since

    def start_probe_run(self, max_gap_s: float) -> None:
        """Record the start of a probe run.

        If the previous run started more than `max_gap_s` ago, this gateway was suspended in between.
        """
        now_s = self._clock()
        if now_s - self._round_at > max_gap_s:
            self._awake_since = now_s
        self._round_at = now_s

    async def probe(self, node_id: str, store: ProbeableStore) -> bool:
        """Send a small request that reads the node's disk, and return whether it succeeded."""
        started_at = self._clock()
        try:
            await store.page(LAST_ID, 1)
        except CloudError as error:
            log.debug("%s didn't respond to a probe: %s", node_id, error)
            self._failing_since.setdefault(node_id, self._clock())
            return False
        self._failing_since.pop(node_id, None)
        self.answered.add(node_id)
        history = self._records[node_id]
        now_s = self._clock()
        history.idle_since = now_s
        history.probes.add(1, now_s)
        history.probe_s.add(now_s - started_at, now_s)
        return True
