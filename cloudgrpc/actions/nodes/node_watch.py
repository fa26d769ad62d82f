"""Measure this gateway's calls to each node: the share that failed recently, and the latency of a small call."""

from __future__ import annotations

import logging
import math
from collections import defaultdict
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.chunks.base import LAST_ID
from cloudgrpc.errors import CloudError, DiskFailed, NodeUnavailable
from cloudgrpc.system.clock import monotonic

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

log = logging.getLogger(__name__)

# A call of this age counts 1/e as much as one that is made now.
MEMORY_S = 60.0

# An error rate is computed from at least three recent calls. The limit is lower than 3, because a call begins to count
# less than 1 as soon as it was made.
FEWEST_CALLS = 2.5
# A failed call has decayed to this weight after a little more than two minutes.
FORGOTTEN_FAILURES = 0.1


class Probed(Protocol):
    """A store that can answer a small call."""

    async def page(self, after: str, limit: int) -> list[str]: ...


class DecayingSum:
    """A sum in which each amount counts less and less with its age."""

    def __init__(self) -> None:
        self._sum = 0.0
        self._at = 0.0

    def add(self, amount: float, moment: float) -> None:
        self._sum = self.at(moment) + amount
        self._at = moment

    def at(self, moment: float) -> float:
        return self._sum * math.exp(-max(0.0, moment - self._at) / MEMORY_S)


class _Record:
    """The recent calls and probes of one node."""

    def __init__(self) -> None:
        self.calls = DecayingSum()
        self.failures = DecayingSum()
        self.probes = DecayingSum()
        self.probe_s = DecayingSum()
        # This is when the node last answered a probe, or None if another call was made to it since.
        self.idle_since: float | None = None


class NodeWatch:
    """Records how calls to nodes went. `clock`: returns seconds, and never goes back."""

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._records: defaultdict[str, _Record] = defaultdict(_Record)
        # `forget` leaves this alone. Otherwise a node that often registers would never count as failing.
        self._failing_since: dict[str, float] = {}
        self._awake_since = clock()
        self._round_at = clock()
        # These nodes have answered a probe at least once.
        self.answered: set[str] = set()

    def note(self, node_id: str, error: CloudError | None) -> None:
        """Record how a call to the node ended. A missing chunk, a full disk or a refusal is no failure of the node."""
        record = self._records[node_id]
        moment = self._clock()
        record.calls.add(1, moment)
        record.idle_since = None
        if isinstance(error, NodeUnavailable | DiskFailed):
            record.failures.add(1, moment)

    def error_rate(self, node_id: str) -> float:
        """Return the share of recent calls that failed, from 0 to 1. It is 0 if there were too few calls."""
        record = self._records[node_id]
        moment = self._clock()
        calls = record.calls.at(moment)
        return min(1.0, record.failures.at(moment) / calls) if calls >= FEWEST_CALLS else 0.0

    def latency_s(self, node_id: str) -> float | None:
        """Return the average latency of recent probes, or None before the first one."""
        record = self._records[node_id]
        moment = self._clock()
        probes = record.probes.at(moment)
        return record.probe_s.at(moment) / probes if probes else None

    def failing_s(self, node_id: str) -> float:
        """Return for how long all probes of the node have failed."""
        since = self._failing_since.get(node_id)
        return 0.0 if since is None else min(self._clock() - since, self.awake_s)

    def is_probe_due(self, node_id: str, idle_interval_s: float) -> bool:
        """Return whether to probe a node in this round. One that is idle and answers is probed only now and then."""
        record = self._records[node_id]
        moment = self._clock()
        has_failed_lately = node_id in self._failing_since or record.failures.at(moment) > FORGOTTEN_FAILURES
        if has_failed_lately or record.idle_since is None:
            return True
        return moment - record.idle_since >= idle_interval_s

    def make_probes_due(self) -> None:
        for record in self._records.values():
            record.idle_since = None

    def keep_failures_of(self, node_ids: Collection[str]) -> None:
        """Forget the failed probes of all other nodes, because they are no longer probed."""
        self._failing_since = {one: since for one, since in self._failing_since.items() if one in node_ids}

    def forget(self, node_id: str) -> None:
        """Forget earlier calls to a node that restarted or is reachable again: they do not show its present health."""
        self._records.pop(node_id, None)

    @property
    def awake_s(self) -> float:
        """Return for how long this gateway has been able to receive heartbeats."""
        return self._clock() - self._awake_since

    def begin_round(self, asleep_s: float) -> None:
        """Note a round of probes. If the last began more than `asleep_s` ago, this gateway was suspended meanwhile."""
        moment = self._clock()
        if moment - self._round_at > asleep_s:
            self._awake_since = moment
        self._round_at = moment

    async def probe(self, node_id: str, store: Probed) -> bool:
        """Make a small call that reads the node's disk, and return whether it succeeded."""
        began = self._clock()
        try:
            await store.page(LAST_ID, 1)
        except CloudError as error:
            log.debug("%s didn't respond to a probe: %s", node_id, error)
            self._failing_since.setdefault(node_id, self._clock())
            return False
        self._failing_since.pop(node_id, None)
        self.answered.add(node_id)
        record = self._records[node_id]
        moment = self._clock()
        record.idle_since = moment
        record.probes.add(1, moment)
        record.probe_s.add(moment - began, moment)
        return True
