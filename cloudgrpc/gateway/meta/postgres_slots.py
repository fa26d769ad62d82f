"""Share a PostgreSQL server's connections with other gateways and programs, without any setting.

A pool takes at most two thirds of the connections that nobody else is using. Busy gateways therefore end up with equal
shares, and some connections always stay free for `doctor` or for a gateway that's starting.
"""

from __future__ import annotations

import collections
import threading
import time
from typing import TYPE_CHECKING

import psycopg2

if TYPE_CHECKING:
    from psycopg2.extensions import cursor

# The most that one pool uses, which is also its number of threads.
MAX_CONNECTIONS = 20

# With only one, a backup would hold up every request.
MIN_CONNECTIONS = 2

FULL_MESSAGE = "all connections are in use"

# The server, the role and the database each have a limit, where -1 means none. `reserved_connections` is new in 16.
_TIGHTEST_LIMIT_SQL = """
SELECT allowed, taken FROM (
    SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
               - coalesce(current_setting('reserved_connections', true)::int, 0) AS allowed,
           (SELECT count(*)::int FROM pg_stat_activity WHERE datid IS NOT NULL AND usesysid IS NOT NULL) AS taken
    UNION ALL SELECT rolconnlimit, (SELECT count(*)::int FROM pg_stat_activity WHERE usename = rolname)
    FROM pg_roles WHERE rolname = session_user
    UNION ALL SELECT datconnlimit, (SELECT count(*)::int FROM pg_stat_activity WHERE datid = pg_database.oid)
    FROM pg_database WHERE datname = current_database()
) AS limits WHERE allowed >= 0 ORDER BY allowed - taken LIMIT 1
"""


def read_tightest_limit(cur: cursor) -> tuple[int, int]:
    """Return how many connections are allowed and in use, including this one, under the limit that has fewest left."""
    cur.execute(_TIGHTEST_LIMIT_SQL)
    ((allowed, taken),) = cur.fetchall()
    return allowed, taken


def compute_pool_size(available: int) -> int:
    """Return a pool's share of the connections that are free or already its own."""
    return max(MIN_CONNECTIONS, available * 2 // 3)


def compute_read_limit(pool_size: int) -> int:
    """Return how many of a pool's connections reads may use, so that slow ones can't stop every write."""
    return max(MIN_CONNECTIONS, pool_size * 3 // 4)


class ConnectionSlots:
    """A resizable semaphore that serves threads in order, so that a busy pool can't starve one of them."""

    def __init__(self) -> None:
        self.size = MIN_CONNECTIONS
        self.taken = 0
        self._changed = threading.Condition()
        self._waiters = collections.deque[int]()

    def take(self, deadline_s: float) -> None:
        """Wait for a slot until this monotonic time. Raises: psycopg2.OperationalError."""
        thread_id = threading.get_ident()

        def is_next() -> bool:
            return self._waiters[0] == thread_id and self.taken < self.size

        with self._changed:
            self._waiters.append(thread_id)
            try:
                if not self._changed.wait_for(is_next, deadline_s - time.monotonic()):
                    raise psycopg2.OperationalError(FULL_MESSAGE)
                self.taken += 1
            finally:
                self._waiters.remove(thread_id)
                self._changed.notify_all()

    def release(self) -> None:
        with self._changed:
            self.taken -= 1
            self._changed.notify_all()

    def resize(self, size: int) -> None:
        with self._changed:
            self.size = size
            self._changed.notify_all()
