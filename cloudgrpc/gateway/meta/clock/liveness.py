"""Keep liveness timestamps in memory, and save them every few minutes (write-behind).

Otherwise heartbeats, probe responses and clock checks would wear out an SD card. Writes are only deferred with SQLite,
which has a single gateway; gateways that share a PostgreSQL database need to see each other's timestamps. After a
crash, the stored timestamps are a few minutes old, as if the gateway had stopped that much earlier.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.nodes.models import Node

if TYPE_CHECKING:
    from peewee import Field


SAVE_INTERVAL_S = 300.0

# The furthest that a stored timestamp can lag behind. Must be less than `uptime.MIN_DOWNTIME_US`.
MAX_LAG_US = 360_000_000


@dataclass(frozen=True, eq=False)
class LivenessTimestamp:
    """A column whose updates can be deferred, and its table's primary key."""

    column: Field[Any]
    key: Any

    def get_latest(self, row_id: str, stored_at: int) -> int:
        """Return a row's up-to-date value, given the `stored_at` value read from the database."""
        return self._get_span(row_id, stored_at)[1]

    def defer(self, row_id: str, stored_at: int, moment: int) -> bool:
        """Record a new value in memory. Return False if the caller must write it to the database instead."""
        first_at, latest_at = self._get_span(row_id, stored_at)
        if is_deferring() and latest_at <= moment <= stored_at + MAX_LAG_US:
            _spans()[self, row_id] = first_at, moment
            return True
        if moment < latest_at:
            _spans().pop((self, row_id), None)
        return False

    def _get_span(self, row_id: str, stored_at: int) -> tuple[int, int]:
        first_at, latest_at = _spans().get((self, row_id), (stored_at, stored_at))
        return (first_at, latest_at) if first_at <= stored_at <= latest_at else (stored_at, stored_at)


HEARTBEAT = LivenessTimestamp(Node.last_heartbeat_at, Node.node_id)
PROBE_RESPONSE = LivenessTimestamp(Node.answered_at, Node.node_id)
CLOCK_CHECK = LivenessTimestamp(Clock.seen_at, Clock.name)

# Maps a column and row ID to a span: the value that was stored when deferring began, and the latest value. The latest
# value only applies while the database's value lies within the span. It therefore survives a rolled-back save, but is
# overridden by a restore or any later write.
_Spans = dict[tuple[LivenessTimestamp, str], tuple[int, int]]
_SPANS_BY_ENGINE: WeakKeyDictionary[object, _Spans] = WeakKeyDictionary()


def begin_deferring() -> None:
    """Start deferring timestamp writes. No other gateway may be using the open database."""
    _SPANS_BY_ENGINE[DATABASE.obj] = {}


def is_deferring() -> bool:
    return DATABASE.obj in _SPANS_BY_ENGINE


def save() -> None:
    """Write all deferred timestamps. A transaction must call this before comparing them in SQL."""
    for (timestamp, row_id), (first_at, latest_at) in _spans().items():
        column = timestamp.column
        update = column.model.update({column: latest_at})
        update.where(timestamp.key == row_id, column >= first_at, column < latest_at).execute()


def discard() -> None:
    """Discard the in-memory timestamps, which are in the future after the clock has been set back."""
    _spans().clear()


def _spans() -> _Spans:
    return _SPANS_BY_ENGINE.get(DATABASE.obj, {})
