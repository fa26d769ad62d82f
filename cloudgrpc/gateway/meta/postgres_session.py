"""Run each statement with the settings it needs, using as few extra statements and round trips as possible.

A session is configured once with the settings for a prepared read. A transaction only sends the settings that differ,
and sends them and its BEGIN together with its next query. A connection pooler may give each transaction a different
session, which other programs also use. So behind a pooler, each transaction first checks which session it has, and
sends all its settings as transaction-local.

A write whose result isn't needed can be deferred. It's then sent together with the next statement or the COMMIT.
"""

from __future__ import annotations

import functools
import math
import time
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal

import psycopg2.extensions

from cloudgrpc.gateway.meta import connection
from cloudgrpc.gateway.meta.postgres_statements import SqlStatement

if TYPE_CHECKING:
    from collections.abc import Sequence

    from psycopg2.extensions import cursor

Settings = dict[str, str]
Planning = Literal["free", "by_index", "in_order"]

STANDBY_MESSAGE = "the server is a read-only standby"

# The transaction mode in which all statements see the same state.
SNAPSHOT = "REPEATABLE READ READ ONLY"

# Unless generic plans are forced, PostgreSQL would still replan a third of the prepared statements on every run. JIT
# compilation takes longer than any of our queries takes to run.
GENERAL_SETTINGS = {"plan_cache_mode": "force_generic_plan", "jit": "off"}

# The default of 4 suits spinning disks, and would make PostgreSQL scan all of a small cluster's entries to find one.
SSD_COSTS = {"random_page_cost": "1.1"}

# The planner's methods for reading rows in bulk, which are only enabled for single-use plans. A cached plan must still
# be good after its tables have grown, so it has to look up rows one by one, as SQLite does. The plans for triggers and
# foreign keys are cached too.
_BULK_METHODS = ("enable_seqscan", "enable_bitmapscan", "enable_hashjoin", "enable_mergejoin", "enable_material")
_ANY_ORDER = {"enable_sort": "on", "join_collapse_limit": "8"}
PLANNER_SETTINGS: dict[Planning, Settings] = {
    "free": dict.fromkeys(_BULK_METHODS, "on") | _ANY_ORDER,
    "by_index": dict.fromkeys(_BULK_METHODS, "off") | _ANY_ORDER,
    "in_order": dict.fromkeys(_BULK_METHODS, "off") | {"enable_sort": "off", "join_collapse_limit": "1"},
}

# A plan made for an almost empty table may scan a whole index, and PostgreSQL only replaces it when it analyses that
# table. So a session discards its plans each time its prepared statements have run for this long in total. The worse a
# plan is, the sooner it's replaced.
REPLAN_S = 15.0

# A transaction isn't retried if its COMMIT gets no response. So writes are only deferred this soon after the server
# last responded in it. Otherwise the COMMIT could be the first to find that the session had timed out.
MAX_DEFER_S = 0.5
MAX_DEFERRED_WRITES = 64

_SET = SqlStatement("SELECT set_config(name, value, %s) FROM unnest(%s, %s) AS setting (name, value)", order=range(3))


@dataclass(frozen=True)
class TransactionTimeouts:
    """How long a transaction may wait for a lock, run a statement, and idle between statements (0: no limit)."""

    lock_s: float
    statement_s: float
    idle_s: float

    @functools.cached_property
    def settings(self) -> Settings:
        limits = {"lock": self.lock_s, "statement": self.statement_s, "idle_in_transaction_session": self.idle_s}
        return {f"{name}_timeout": str(math.ceil(limit * 1000)) for name, limit in limits.items()}


UNLIMITED = TransactionTimeouts(0, 0, 0)


@dataclass
class PostgresTransaction:
    """A transaction that only begins on the server when its first query is sent."""

    is_snapshot: bool
    timeouts: TransactionTimeouts
    # The planning mode for all further statements. If None, it depends on the kind of statement.
    planning: Planning | None = None
    # The settings known to be in effect on the server.
    settings: Settings = field(default_factory=dict)
    # The cached server time (see `db.now`), and the monotonic time at which it arrived.
    clock_at: int | None = None
    clock_read_s: float = 0.0
    # The SQL of the writes that haven't been sent yet.
    deferred: list[bytes] = field(default_factory=list)
    # The monotonic time of the server's last response.
    responded_s: float = -math.inf
    # In a snapshot that several reads share, the result of each prepared query so far, keyed by its SQL.
    results: dict[bytes, cursor] | None = None

    @property
    def can_defer(self) -> bool:
        """Whether a write may wait. Migrations and restores, which have no timeouts, handle their writes' errors."""
        return (
            not self.is_snapshot
            and self.timeouts is not UNLIMITED
            and len(self.deferred) < MAX_DEFERRED_WRITES
            and time.monotonic() < self.responded_s + MAX_DEFER_S
        )


class Session(connection.PostgresConnection):
    """A connection that tracks the settings and prepared statements of its server session."""

    server: tuple[str, int]
    # A sequence number that the pool assigns when it opens the connection.
    number: int
    # The monotonic time at which the hostname was last resolved.
    resolved_s: float
    # The monotonic time at which it was last returned to the pool.
    returned_s: float
    transaction: PostgresTransaction | None = None

    def set_up(self, default_timeouts: TransactionTimeouts) -> None:
        """Make a new connection ready for transactions. Raises: psycopg2.Error."""
        cur = self.cursor()
        cur.execute("SELECT source FROM pg_settings WHERE name = 'random_page_cost'")
        ((cost_source,),) = cur.fetchall()
        self.is_pooled = connection.is_pooled(self)
        self._general = GENERAL_SETTINGS | (SSD_COSTS if cost_source == "default" else {})
        self._prepared = set[str]()
        # The total time spent in prepared statements since the plans were last discarded.
        self._spent_s = 0.0
        # The session-level settings, which persist across transactions.
        self._lasting: Settings = {}
        # A primary can only become a standby by restarting, which closes its sessions, so one check is enough.
        self._is_known_primary = False
        if not self.is_pooled:
            self._lasting = self._general | default_timeouts.settings | PLANNER_SETTINGS["by_index"]
            cur.execute(_SET.sql, (False, list(self._lasting), list(self._lasting.values())))

    def begin(self, timeouts: TransactionTimeouts, *, is_snapshot: bool) -> None:
        """Begin a transaction. Reject a standby, because it may not reflect recent revocations."""
        self.transaction = PostgresTransaction(is_snapshot, timeouts, settings=self._lasting)
        if self._is_known_primary:
            return
        cur = self.cursor()
        cur.execute(f"{self._begin_sql(self.transaction)}SELECT pg_is_in_recovery(), pg_backend_pid()")
        ((is_standby, backend_pid),) = cur.fetchall()
        if is_standby:
            raise psycopg2.OperationalError(STANDBY_MESSAGE)
        if self.is_pooled:
            self._prepared = _get_prepared_names(self.server, backend_pid)
        else:
            self._is_known_primary = True

    def start_shared_read(self, timeouts: TransactionTimeouts) -> None:
        """Let the next read in this snapshot reuse earlier reads' results, but not their planning or timeouts."""
        if transaction := self.transaction:
            transaction.planning = None
            transaction.timeouts = timeouts
            transaction.results = transaction.results or {}

    def end(self, *, commits: bool) -> None:
        """Commit or roll back the transaction, unless it was never started on the server."""
        try:
            if self.is_idle:
                return
            if commits:
                fires_triggers = self.transaction and not self.transaction.is_snapshot
                self._send((self._build_preamble("by_index") if fires_triggers else "") + "COMMIT")
            else:
                self.cursor().execute("ROLLBACK")
        finally:
            self.transaction = None

    def run_unprepared(self, sql: str, parameters: Sequence[object]) -> cursor:
        """Run an unprepared statement, which the server plans for a single use."""
        transaction = self.transaction
        if transaction is None:
            return self._send(sql, parameters)
        if sql.startswith("ROLLBACK TO"):
            # Rolling back also undoes any settings changed since the savepoint.
            transaction.settings = {}
            # Writes from before the savepoint were sent with it, so these all came later.
            transaction.deferred.clear()
            return self._send(sql)
        # Only queries may scan whole tables, because other statements may fire triggers, whose plans are cached.
        # The exceptions are migrations and restores, which run without timeouts and need scans.
        may_scan = sql.startswith(("SELECT", "WITH", "(")) or transaction.timeouts == UNLIMITED
        planning = transaction.planning or ("free" if may_scan else "by_index")
        return self._send(self._build_preamble(planning) + sql, parameters)

    def run_prepared(self, statement: SqlStatement, arguments: Sequence[object], *, may_defer: bool) -> cursor | None:
        """Run a prepared statement, whose plan the server caches. Return None if it was deferred."""
        if self.transaction is None:
            return self.run_unprepared(statement.sql, statement.parameters(arguments))
        planning = self.transaction.planning or "by_index"
        execute_sql = self._execute_sql(statement, arguments, planning)
        if may_defer and self.transaction.can_defer:
            self.transaction.deferred.append(
                self.cursor().mogrify(self._build_preamble(planning) + execute_sql, arguments)
            )
            return None
        results = self.transaction.results
        if results is None:
            return self._send_prepared(execute_sql, arguments, planning)
        key = self.cursor().mogrify(execute_sql, arguments)
        if key not in results:
            results[key] = self._send_prepared(execute_sql, arguments, planning)
        elif results[key].rownumber:
            results[key].scroll(0, "absolute")
        return results[key]

    def _send_prepared(self, execute_sql: str, arguments: Sequence[object], planning: Planning) -> cursor:
        if self._spent_s >= REPLAN_S:
            execute_sql = f"DISCARD PLANS; {execute_sql}"
            self._spent_s = 0
        began_s = time.monotonic()
        try:
            return self._send(self._build_preamble(planning) + execute_sql, arguments)
        finally:
            self._spent_s += time.monotonic() - began_s

    def open_raw_cursor(self) -> cursor:
        """Start the transaction on the server if necessary, and return a raw driver cursor, which COPY needs."""
        preamble = self._build_preamble("by_index")
        if preamble or (self.transaction and self.transaction.deferred):
            self._send(f"{preamble}SELECT")
        return self.cursor()

    def reset_statements(self) -> None:
        """Reset all prepared statements after the server rejects one. Call this between transactions."""
        self._prepared.clear()
        _get_prepared_names.cache_clear()
        self.cursor().execute("DEALLOCATE ALL")

    @property
    def is_idle(self) -> bool:
        return not self.closed and self.get_transaction_status() == psycopg2.extensions.TRANSACTION_STATUS_IDLE

    @property
    def is_aborted(self) -> bool:
        """Whether a statement has failed, so that the server rejects the rest of the transaction."""
        return self.get_transaction_status() == psycopg2.extensions.TRANSACTION_STATUS_INERROR

    def _send(self, sql: str, parameters: Sequence[object] | None = None) -> cursor:
        """Run the deferred writes and then `sql`, in one round trip."""
        cur = self.cursor()
        transaction = self.transaction
        if transaction and transaction.deferred:
            statements = [*transaction.deferred, cur.mogrify(sql, parameters)]
            transaction.deferred.clear()
            cur.execute(b"; ".join(statements))
        else:
            cur.execute(sql, parameters)
        if transaction and not self.is_idle:
            transaction.responded_s = time.monotonic()
        return cur

    def _build_preamble(self, planning: Planning) -> str:
        """Return the SQL that must precede the next statement. The caller must send it."""
        transaction = self.transaction
        if transaction is None:
            return ""
        wanted = self._general | transaction.timeouts.settings | PLANNER_SETTINGS[planning]
        if wanted == transaction.settings:
            return self._begin_sql(transaction)
        changed = {name: value for name, value in wanted.items() if transaction.settings.get(name) != value}
        arguments = (True, list(changed), list(changed.values()))
        transaction.settings = wanted
        setting = self.cursor().mogrify(self._execute_sql(_SET, arguments, "by_index"), arguments).decode()
        return f"{self._begin_sql(transaction)}{setting}; "

    def _begin_sql(self, transaction: PostgresTransaction) -> str:
        if not self.is_idle:
            return ""
        return f"BEGIN ISOLATION LEVEL {SNAPSHOT}; " if transaction.is_snapshot else "BEGIN; "

    def _execute_sql(self, statement: SqlStatement, arguments: Sequence[object], planning: Planning) -> str:
        """Return the SQL that executes a statement, preparing it first if the session doesn't have it yet."""
        cur = self.cursor()
        variant = statement.for_server(arguments, cur, planning)
        if variant.name not in self._prepared and self.is_pooled:
            # Another gateway may have prepared it in this session.
            cur.execute("SELECT name FROM pg_prepared_statements")
            self._prepared.update(name for (name,) in cur)
        if variant.name not in self._prepared:
            # PREPARE can block on a migration's locks, so it needs the timeouts. A rollback doesn't undo it.
            preamble = "" if statement is _SET else self._build_preamble(planning)
            self._send(preamble + variant.prepare_sql)
            self._prepared.add(variant.name)
        return variant.execute_sql


@functools.lru_cache(maxsize=256)
def _get_prepared_names(_server: tuple[str, int], _backend_pid: int) -> set[str]:
    """Return the statement names believed to be prepared in a pooler's session.

    The set may be wrong, because a later session can get the same process ID.
    """
    return set()
