"""Run SQLite's writes on one thread, several to a transaction (group commit).

Callers only get their results after the commit, and one call's failure doesn't undo the others.
"""

from __future__ import annotations

import functools
import os
import sqlite3
import time
from collections import defaultdict
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

import peewee

from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.db_errors import translate_error
from cloudgrpc.gateway.meta.events import event_notifier
from cloudgrpc.gateway.meta.lanes import Call, Lane
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.events.event_notifier import EventNotifier

# A call with its result or its error.
_Outcome = tuple[Call, Any, BaseException | None]

MAX_WRITES_PER_COMMIT = 256

# A batch of writes is committed early once it has used this much CPU time, because everyone waits for the commit.
COMMIT_AFTER_CPU_S = 0.1

# The maximum number of rows that a write should change, including rows changed by triggers. The tests enforce this
# limit. See `actions.large_operations` for how to split larger work into steps.
MAX_CHANGED_ROWS = 25_000

# Every commit empties the page caches of all other connections, so only the writer gains much from a large one.
WRITER_CACHE_KIB = 64_000

# The value that `PRAGMA temp_store` returns for MEMORY.
TEMP_STORE_MEMORY = 2

_DISK_FULL = "database or disk is full"

# The value of SQLite's `total_changes` above which the current write is too large for a savepoint. Only set while a
# write is running in one.
_SAVEPOINT_LIMIT: ContextVar[int | None] = ContextVar("savepoint_limit", default=None)


class _NeedsTempFiles(Exception):
    """A write is too large for SQLite's in-memory temporary storage."""


class _TooLargeForSavepoint(Exception):
    """The write must be rerun at the start of a transaction, where it doesn't need a savepoint."""


class SqliteEngine(peewee.SqliteDatabase):
    """Interrupts a write that has grown too large for its savepoint."""

    def execute_sql(self, sql: str, *args: Any, **kwargs: Any) -> Any:
        limit = _SAVEPOINT_LIMIT.get()
        if limit is not None and self.connection().total_changes > limit:  # type: ignore[no-untyped-call]
            _SAVEPOINT_LIMIT.set(None)
            raise _TooLargeForSavepoint
        return super().execute_sql(sql, *args, **kwargs)  # type: ignore[no-untyped-call]


def start(engine: SqliteEngine, notifier: EventNotifier) -> Lane:
    """Return the queue of the writer thread."""
    return Lane("sqlite-writer", 1, MAX_WRITES_PER_COMMIT, functools.partial(_commit_batch, engine, notifier))


def require_temp_files() -> None:
    """Roll back the current call and rerun it on its own, unless it already keeps temporary data in files."""
    if DATABASE.execute_sql("PRAGMA temp_store").fetchone()[0] == TEMP_STORE_MEMORY:
        raise _NeedsTempFiles


def _commit_batch(
    engine: peewee.SqliteDatabase, notifier: EventNotifier, calls: list[Call], temp_store: str = "MEMORY"
) -> list[Call]:
    """Run a batch of writes in one transaction (group commit), so that they share one flush to the disk.

    No caller gets its result before the commit has succeeded. The notifier then wakes the listeners for events.
    Return the calls that have to wait for the next commit.
    """
    event_notifier.clear_mark()
    try:
        if engine.connect(reuse_if_open=True):
            # `temp_store` defaults to MEMORY, because otherwise each savepoint would write its pages to a file.
            DATABASE.execute_sql(f"PRAGMA temp_store = {temp_store}")
            DATABASE.execute_sql(f"PRAGMA cache_size = -{WRITER_CACHE_KIB}")
        with engine.atomic() as transaction:
            outcomes = _run_batch(engine, transaction, calls)
            apply_entry_changes(engine.connection())  # type: ignore[no-untyped-call]
    except Exception as error:  # noqa: BLE001 - the batch was rolled back: all its callers get the error
        unavailable = translate_error(error)
        outcomes = [(call, None, unavailable) for call in calls]
        engine.close()
    else:
        notifier.on_commit()
    if temp_store == "FILE":
        outcomes = [(call, result, _mention_temp_folder(failure)) for call, result, failure in outcomes]
    _deliver_results(engine, notifier, outcomes)
    return calls[len(outcomes) :]


def _run_batch(engine: peewee.SqliteDatabase, transaction: Any, calls: list[Call]) -> list[_Outcome]:
    """Run calls in order until the transaction's time limit is reached. Return the outcomes of those that ran."""
    outcomes: list[_Outcome] = []
    has_work_to_keep = False
    cpu_s_by_account = defaultdict[str, float](float)
    for call in calls:
        if call.starts_transaction and outcomes:
            break
        began_s = time.thread_time()
        try:
            result = _run_in_savepoint(engine, call) if has_work_to_keep else call.work()
        except _TooLargeForSavepoint:
            call.starts_transaction = True
            break
        except Exception as error:
            if not engine.connection().in_transaction:  # type: ignore[no-untyped-call]
                # The disk is full or failing, and SQLite has already rolled back the whole batch.
                raise
            if not has_work_to_keep:
                # This also begins the next transaction.
                transaction.rollback()
            outcomes.append((call, None, translate_error(error)))
        else:
            has_work_to_keep = True
            outcomes.append((call, result, None))

        cpu_s = time.thread_time() - began_s
        cpu_s_by_account[call.account] += cpu_s
        if sum(cpu_s_by_account.values()) > COMMIT_AFTER_CPU_S:
            _yield_to_others(calls[len(outcomes) :], cpu_s_by_account, is_slow=cpu_s > COMMIT_AFTER_CPU_S)
            break
    return outcomes


def _yield_to_others(waiting: list[Call], cpu_s_by_account: dict[str, float], *, is_slow: bool) -> None:
    """Move the busiest account's calls to the back of the queue.

    This way, an account that sends many concurrent requests only delays itself.
    """
    busiest = max(cpu_s_by_account, key=cpu_s_by_account.__getitem__)
    for call in waiting:
        if call.account == busiest:
            call.move_to_back(starts_transaction=is_slow)


def _run_in_savepoint(engine: peewee.SqliteDatabase, call: Call) -> object:
    """Run a call so that its failure doesn't undo the earlier calls of the transaction. Raises: _TooLargeForSavepoint.

    Inside a savepoint, SQLite keeps the journal of every statement until the savepoint ends. In memory that journal is
    a linked list, which each statement walks, so a large write would take quadratic time and gigabytes of memory.
    """
    with engine.atomic():
        _SAVEPOINT_LIMIT.set(engine.connection().total_changes + MAX_CHANGED_ROWS)  # type: ignore[no-untyped-call]
        try:
            return call.work()
        finally:
            _SAVEPOINT_LIMIT.set(None)


def _mention_temp_folder(failure: BaseException | None) -> BaseException | None:
    """Mention the temporary folder in a "disk is full" error.

    SQLite doesn't say which disk is full, and an admin would only check the one with the database.
    """
    if not isinstance(failure, DatabaseUnavailable) or str(failure.reason) != _DISK_FULL:
        return failure
    folder = os.environ.get("SQLITE_TMPDIR") or os.environ.get("TMPDIR") or "/var/tmp"  # noqa: S108 - SQLite's choice
    return DatabaseUnavailable(
        reason=(
            f"{_DISK_FULL}; check the free space in the data folder and in {folder}, or set SQLITE_TMPDIR to use a "
            "different temporary folder"
        )
    )


def _deliver_results(engine: peewee.SqliteDatabase, notifier: EventNotifier, outcomes: list[_Outcome]) -> None:
    """Deliver the results to the callers, then separately rerun each call that asked for temporary files."""
    large_calls = []
    for call, result, failure in outcomes:
        if isinstance(failure, _NeedsTempFiles):
            large_calls.append(call)
        else:
            call.resolve(result, failure)
    for call in large_calls:
        # Reconnect before and after this call, so that no setting or temporary file is left behind.
        engine.close()
        _commit_batch(engine, notifier, [call], temp_store="FILE")
        engine.close()


def apply_entry_changes(conn: sqlite3.Connection) -> None:
    """Fire the trigger that updates folder change tokens and sizes. PostgreSQL does this itself on commit."""
    try:
        if conn.execute("SELECT 1 FROM entry_change LIMIT 1").fetchall():
            # Other triggers have queued changes in this table. Inserting a row with an empty entry ID applies them all.
            conn.execute("INSERT INTO entry_change (entry_id, added_bytes) VALUES ('', 0)")
    except sqlite3.OperationalError as error:
        # The table is missing until its migration has run.
        if "no such table" not in str(error):
            raise
