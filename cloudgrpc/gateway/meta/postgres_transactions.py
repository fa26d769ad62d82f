"""Run PostgreSQL transactions, retrying them when it's safe and limiting how many can wait for locks."""

from __future__ import annotations

import contextlib
import threading
import time
from dataclasses import replace
from typing import TYPE_CHECKING

import peewee
import psycopg2.errors

from cloudgrpc.gateway.meta.events import event_notifier
from cloudgrpc.gateway.meta.postgres_session import SNAPSHOT, TransactionTimeouts

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc import config
    from cloudgrpc.gateway.meta.postgres_pool import PostgresPool

MAX_ATTEMPTS = 4

# The share of the pool's connections that transactions can hold while waiting for a lock. Previously postponed
# transactions have a higher limit, so that new ones can't starve them.
WAITERS_PERCENT = 50
WAITERS_WITH_POSTPONED_PERCENT = 70

# The lock timeout for all other transactions.
BRIEF_WAIT_S = 0.02

# The longest a transaction stays in the server's lock queue before its gateway retries it. Without this limit, each
# waiting transaction from an unreachable gateway would get the lock in turn and hold it for `idle_timeout_s`. Acquiring
# a row lock can involve two such waits.
MAX_LOCK_WAIT_S = 1.5

# A deadlock, or a row that another transaction inserted or deleted after this one had looked for it.
CONFLICT_ERRORS = (
    psycopg2.errors.DeadlockDetected,
    psycopg2.errors.SerializationFailure,
    psycopg2.errors.UniqueViolation,
    psycopg2.errors.ForeignKeyViolation,
)

# A pooler's session is missing a prepared statement, or a migration changed the type of a statement's result column.
STALE_STATEMENT_ERRORS = (psycopg2.errors.InvalidSqlStatementName, psycopg2.errors.FeatureNotSupported)

TIMEOUT_ERRORS = (psycopg2.errors.LockNotAvailable, psycopg2.errors.QueryCanceled)
CONNECTION_ERRORS = (peewee.OperationalError, psycopg2.OperationalError, psycopg2.InterfaceError)


class TransactionPostponed(Exception):
    """The transaction was blocked by a lock and rolled back to free its connection. Retry it later."""


class TransactionRunner:
    """Runs functions as transactions in the calling thread."""

    def __init__(self, pool: PostgresPool, settings: config.Database) -> None:
        self._pool = pool
        self._write_timeouts = TransactionTimeouts(
            settings.lock_timeout_s, settings.statement_timeout_s, settings.idle_timeout_s
        )
        self._waiters = 0
        self._lock = threading.Lock()

    def read(self, work: Callable[[], object], deliver: Callable[[object], None]) -> None:
        """Run a read-only transaction, and deliver its result without waiting for the COMMIT, which can't change it."""
        is_delivered = False

        def run_once() -> None:
            nonlocal is_delivered
            if not is_delivered:
                deliver(work())
                is_delivered = True

        try:
            self._run_with_retries(run_once, SNAPSHOT, self._pool.read_timeouts)
        except peewee.PeeweeException, psycopg2.Error:
            if not is_delivered:
                raise

    def write(self, work: Callable[[], object], waited_s: float) -> object:
        """Run a transaction that may lock rows. `waited_s` is the time since it was first postponed, or 0.

        Only a limited number of transactions may wait for a lock, so that they can't use up all the connections. The
        rest only wait briefly. If the wait times out, the transaction is postponed, until the configured lock timeout
        has been used up.

        Raises: TransactionPostponed.
        """
        remaining_s = max(self._write_timeouts.lock_s - waited_s, BRIEF_WAIT_S)
        percent = WAITERS_WITH_POSTPONED_PERCENT if waited_s else WAITERS_PERCENT
        with self._take_waiter_slot(self._pool.size * percent // 100) as may_wait:
            lock_s = min(remaining_s, MAX_LOCK_WAIT_S) if may_wait else BRIEF_WAIT_S
            began_s = time.monotonic()
            try:
                return self._run_with_retries(work, None, replace(self._write_timeouts, lock_s=lock_s))
            except CONNECTION_ERRORS as error:
                # PostgreSQL may report a lock timeout as a cancellation if the lock is granted at the same moment. So a
                # cancellation that comes too early to be the statement timeout counts as a lock timeout.
                is_early = time.monotonic() - began_s < self._write_timeouts.statement_s
                is_lock = isinstance(_unwrap(error), TIMEOUT_ERRORS if is_early else psycopg2.errors.LockNotAvailable)
                if lock_s < remaining_s and is_lock:
                    raise TransactionPostponed from error
                raise

    @contextlib.contextmanager
    def _take_waiter_slot(self, limit: int) -> Iterator[bool]:
        """Try to take one of `limit` lock waiter slots for the duration of the block.

        Yield whether a slot was available. This never waits for a slot.
        """
        with self._lock:
            has_slot = self._waiters < limit
            if has_slot:
                self._waiters += 1
        try:
            yield has_slot
        finally:
            if has_slot:
                with self._lock:
                    self._waiters -= 1

    def _run_with_retries(
        self, work: Callable[[], object], isolation: str | None, timeouts: TransactionTimeouts
    ) -> object:
        """Run a transaction, retrying after a conflict, a broken connection or a failover.

        If the connection broke during the commit, the transaction isn't retried, because it may have been committed.
        """
        for tries_left in reversed(range(MAX_ATTEMPTS)):
            # Listeners must not be notified of events from an attempt that was rolled back.
            event_notifier.clear_mark()
            self._pool.connect(reuse_if_open=True)
            is_committing = False
            began_s = time.monotonic()
            try:
                with self._pool.atomic(isolation, timeouts):
                    result = work()
                    is_committing = True
            except (peewee.PeeweeException, psycopg2.Error) as error:
                if tries_left and isinstance(_unwrap(error), STALE_STATEMENT_ERRORS):
                    self._pool.lent.reset_statements()
                elif self._is_server_lost(_unwrap(error), is_read=isolation == SNAPSHOT):
                    self._pool.disconnect_server()
                    if is_committing or not tries_left:
                        raise peewee.OperationalError from error
                elif not tries_left or not isinstance(_unwrap(error), CONFLICT_ERRORS):
                    raise
            else:
                return result
            finally:
                self._pool.close()
            if time.monotonic() - began_s > timeouts.idle_s:
                # The attempt outlasted the server's idle timeout, which may have ended a large change that just spent
                # too long computing. This gateway is still alive, so allow the retry more idle time.
                timeouts = replace(timeouts, idle_s=min(4 * timeouts.idle_s, timeouts.statement_s))
            time.sleep(0.02)
        raise AssertionError("the last attempt always returns or raises")

    def _is_server_lost(self, error: Exception, *, is_read: bool) -> bool:
        if isinstance(error, psycopg2.errors.ReadOnlySqlTransaction):
            # A write in a read-only snapshot is a bug in our code, and says nothing about the server.
            return not is_read
        is_broken = isinstance(error, CONNECTION_ERRORS) or bool(self._pool.lent.closed)
        return is_broken and not isinstance(error, CONFLICT_ERRORS + TIMEOUT_ERRORS)


def is_connection_fault(error: Exception) -> bool:
    """Return whether an error is the connection's rather than one query's, so the transaction must be retried."""
    cause = _unwrap(error)
    # These are also connection errors by class, but they say nothing about the server.
    is_query_limit = isinstance(cause, (*TIMEOUT_ERRORS, psycopg2.errors.ProgramLimitExceeded))
    return isinstance(cause, CONNECTION_ERRORS + STALE_STATEMENT_ERRORS) and not is_query_limit


def _unwrap(error: Exception) -> Exception:
    """Return the driver's error, which peewee may have wrapped more than once."""
    while isinstance(inner := getattr(error, "orig", None), Exception):
        error = inner
    return error
