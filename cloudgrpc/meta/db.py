"""Run functions on the metadata database, each as one transaction, in the database's own threads.

SQLite has one writer thread. It runs the queued calls in one commit, and returns all results after the commit. Readers
have their own connections. PostgreSQL has a pool with one connection per running call.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import functools
import logging
import mmap
import os
import sqlite3
import tempfile
import time
from collections import defaultdict
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

import peewee
import psycopg2
from psycopg2 import errorcodes

from cloudgrpc.errors import DatabaseDamaged, DatabaseUnavailable, SqliteTooOld, SqliteUnsupported
from cloudgrpc.meta import connection, prepared
from cloudgrpc.meta.events import event_notifier
from cloudgrpc.meta.events.event_notifier import EventNotifier, PostgresNotifier
from cloudgrpc.meta.lanes import Call, Lane
from cloudgrpc.meta.models import DATABASE
from cloudgrpc.meta.postgres_pool import PostgresPool
from cloudgrpc.meta.postgres_session import UNLIMITED, PostgresTransaction
from cloudgrpc.meta.postgres_statements import SqlStatement
from cloudgrpc.meta.postgres_transactions import TransactionPostponed, TransactionRunner
from cloudgrpc.system import clock
from cloudgrpc.system.fair_semaphore import FairSemaphore

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Future
    from pathlib import Path

    from cloudgrpc import config

log = logging.getLogger(__name__)

P = ParamSpec("P")
T = TypeVar("T")

# A call with its result or its error.
_Answer = tuple[Call, Any, BaseException | None]

SQLITE_READER_THREADS = 4
MAX_WRITES_PER_COMMIT = 256

# A batch of writes is committed early once it has used this much CPU time, because everyone waits for the commit.
COMMIT_AFTER_CPU_S = 0.1

# The maximum number of rows that a write should change, including rows changed by triggers. The tests enforce this
# limit. See `actions.large_operations` for how to split larger work into steps.
MAX_CHANGED_ROWS = 25_000

# The number of compiled statements cached by each SQLite connection.
STATEMENT_CACHE_SIZE = 512

POSTGRES_CONNECTIONS = 20

# The maximum number of concurrent reads per account.
MAX_READS_PER_ACCOUNT = 2

# The maximum number of running or queued reads. With fewer, the reader threads would have to wait for each iteration of
# a busy event loop.
MAX_SQLITE_READS = 128

LOCK_WAIT_S = 10

# A function that runs at the start of each of the current task's transactions and can reject it.
PRECONDITION: ContextVar[Callable[[], None] | None] = ContextVar("precondition", default=None)

# True while `Database.quick_read` is running a function directly in the event loop.
_IS_IN_LOOP: ContextVar[bool] = ContextVar("is_in_loop", default=False)

# The value of SQLite's `total_changes` above which the current write is too large for a savepoint. Only set while a
# write is running in one.
_SAVEPOINT_LIMIT: ContextVar[int | None] = ContextVar("savepoint_limit", default=None)

_CLOCK_US = "(extract(epoch FROM clock_timestamp()) * 1000000)::bigint"
_CLOCK = SqlStatement(f"SELECT {_CLOCK_US}")

# An error that Python's sqlite3 module can raise after a bit flip in a text value. It has no error code.
_NOT_UTF_8 = "Could not decode to UTF-8"
_DISK_FULL = "database or disk is full"

SQLITE_FILE = "metadata.sqlite3"

# Migrations 0017 and 0020 use DROP COLUMN, which was added in SQLite 3.35. Its early bugs were fixed in 3.35.5.
MIN_SQLITE_VERSION = (3, 35, 5)

# Without "fullfsync", macOS leaves commits in the disk's cache. SQLite falls back to fsync if a volume rejects it.
DURABILITY_PRAGMAS = {"synchronous": "full", "fullfsync": 1}

# Every commit empties the page caches of all other connections, so only the writer gains much from a large one.
READER_CACHE_KIB = 12_000
WRITER_CACHE_KIB = 64_000
PRAGMAS = {**DURABILITY_PRAGMAS, "journal_mode": "wal", "foreign_keys": 1, "cache_size": -READER_CACHE_KIB}

# The value that `PRAGMA temp_store` returns for MEMORY.
TEMP_STORE_MEMORY = 2


class _TooManyRows(Exception):
    """A function running in the event loop would block the loop for too long."""


class _NeedsTempFiles(Exception):
    """A write is too large for SQLite's in-memory temporary storage."""


class _TooLargeForSavepoint(Exception):
    """The write must be rerun at the start of a transaction, where it doesn't need a savepoint."""


class _SqliteEngine(peewee.SqliteDatabase):
    def execute_sql(self, sql: str, *args: Any, **kwargs: Any) -> Any:
        limit = _SAVEPOINT_LIMIT.get()
        if limit is not None and self.connection().total_changes > limit:  # type: ignore[no-untyped-call]
            _SAVEPOINT_LIMIT.set(None)
            raise _TooLargeForSavepoint
        return super().execute_sql(sql, *args, **kwargs)  # type: ignore[no-untyped-call]


class Database:
    """The open metadata database. `notifier` notifies listeners of events recorded in it."""

    def __init__(self, engine: peewee.Database, writers: Lane, readers: Lane, notifier: EventNotifier) -> None:
        self.engine = engine
        self.notifier = notifier
        # The number of `run` calls that failed because the database was unavailable.
        self.failed_writes = 0
        # The reason from the first error that indicated database corruption, or "".
        self.damage = ""
        self._writers = writers
        self._readers = readers
        # When reads and writes share the same threads, reserve some of the threads for writes.
        self.reads = FairSemaphore(
            readers.threads * 3 // 4 if readers is writers else MAX_SQLITE_READS, MAX_READS_PER_ACCOUNT
        )

    @property
    def lanes(self) -> dict[str, Lane]:
        """Return the call queues, keyed by the kind of call they run."""
        if self._readers is self._writers:
            return {"read and write": self._writers}
        return {"write": self._writers, "read": self._readers}

    @property
    def queued(self) -> int:
        """Return the number of waiting calls. An account's reads count as one, as they only delay that account."""
        return sum(lane.waiting for lane in self.lanes.values()) + self.reads.waiting_parties

    async def run(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run `function` as a single transaction and return its result.

        If the caller is cancelled, the transaction still runs to completion and CancelledError is raised afterwards. If
        `function` raises an exception, the transaction is rolled back and the exception is re-raised.

        Raises: DatabaseUnavailable.
        """
        precondition = PRECONDITION.get()

        def work() -> T:
            if precondition:
                precondition()
            return function(*args, **kwargs)

        try:
            return await self._await_result(self._writers.submit(work))
        except DatabaseUnavailable:
            self.failed_writes += 1
            raise

    async def read(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run the read-only `function` on a consistent snapshot. Raises the same errors as `run`.

        Accounts take turns using the reader threads.
        """
        with await self.reads.take():
            work = functools.partial(function, *args, **kwargs)
            return await self._await_result(self._readers.submit(work, is_read=True))

    async def quick_read(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run a small read like `read`. `function` must fetch only a few rows by index, or call `leave_loop_if`."""
        work = functools.partial(function, *args, **kwargs)
        engine = self.engine
        if isinstance(engine, peewee.SqliteDatabase) and not self._readers.is_closed:
            # Run it in the event loop, because switching threads costs more than reading a few rows.
            token = _IS_IN_LOOP.set(True)
            try:
                return _run_on_snapshot(engine, work)
            except _TooManyRows:
                pass
            except DatabaseDamaged as error:
                self._record_damage(error)
                raise
            finally:
                _IS_IN_LOOP.reset(token)
        return await self.read(work)

    async def _await_result(self, future: Future[T]) -> T:
        try:
            return await _wait_until_done(future)
        except DatabaseDamaged as error:
            self._record_damage(error)
            raise

    def _record_damage(self, error: DatabaseDamaged) -> None:
        self.damage = self.damage or str(error.reason)

    def call(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run `function` like `run`, but synchronously, for callers without an event loop."""
        return self._writers.submit(functools.partial(function, *args, **kwargs)).result()

    def reopen_sqlite(self, path: Path, *, is_exclusive: bool) -> None:
        """Reconnect to SQLite, optionally locking out other processes. Call this from the event loop's thread.

        Processes share the write-ahead log's index through a file. That file can't be created on a full disk, so even
        reads would fail. The "unix-excl" VFS keeps the index in memory instead. All connections must switch together.
        """
        name = f"{path.resolve().as_uri()}?vfs=unix-excl" if is_exclusive else str(path)
        with self._writers.disconnected(), self._readers.disconnected():
            self.engine.close()
            self.engine.database = name
            self.engine.connect_params["uri"] = is_exclusive

    def close(self) -> None:
        self._writers.close()
        if self._readers is not self._writers:
            self._readers.close()
            # Close the connection used by `quick_read`.
            self.engine.close()
        self.notifier.close()
        if isinstance(self.engine, PostgresPool):
            self.engine.disconnect_server()


def open_database(settings: config.Database, folder: Path) -> Database:
    """Open PostgreSQL if `settings` has a host, or SQLite in `folder` otherwise. Migrations aren't run.

    Raises: SqliteTooOld, SqliteUnsupported.
    """
    if settings.host:
        return _open_postgres(settings)
    check_sqlite()
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    check_file_system(folder)
    return _open_sqlite(folder / SQLITE_FILE)


def check_file_system(folder: Path) -> None:
    """Check that files in `folder` can be mapped into shared memory, as the write-ahead log's index is.

    FUSE file systems without a page cache can't, and SQLite would only report "disk I/O error". Other errors, such as a
    full disk, are left for SQLite to handle. Raises: SqliteUnsupported.
    """
    try:
        with tempfile.TemporaryFile(dir=folder) as file:
            file.truncate(mmap.PAGESIZE)
            mmap.mmap(file.fileno(), mmap.PAGESIZE).close()
    except OSError as error:
        if error.errno == errno.ENODEV:
            raise SqliteUnsupported(folder=folder) from error


def check_sqlite() -> None:
    """Check that this Python's SQLite library has the features that our statements need. Raises: SqliteTooOld."""
    if sqlite3.sqlite_version_info < MIN_SQLITE_VERSION:
        raise SqliteTooOld(version=sqlite3.sqlite_version, oldest=".".join(map(str, MIN_SQLITE_VERSION)))


def describe(settings: config.Database, folder: Path) -> str:
    if settings.host:
        return f"PostgreSQL {settings.name} on {connection.format_addresses(settings)}"
    return f"SQLite in {folder / SQLITE_FILE}"


def now() -> int:
    """Return the database's current time in microseconds since 1970. Call this inside a transaction.

    On PostgreSQL, a read transaction queries the clock only once, so the result only matches its snapshot if this is
    called before any other query. A write transaction queries the clock every time, because it may have waited for a
    lock.
    """
    if not is_postgres():
        return clock.wall_us()
    transaction = _postgres_transaction()
    if transaction and transaction.clock_at is not None:
        return transaction.clock_at
    moment: int = prepared.execute(_CLOCK, ()).fetchone()[0]
    if transaction and transaction.is_snapshot:
        transaction.clock_at = moment
    return moment


def clock_column() -> Any:
    """Return a column that selects `now`, saving a round trip. On SQLite it's NULL, so call `now` instead."""
    return peewee.SQL(_CLOCK_US if is_postgres() else "NULL")


def _postgres_transaction() -> PostgresTransaction | None:
    engine = DATABASE.obj
    return engine.lent.transaction if isinstance(engine, PostgresPool) else None


def is_postgres() -> bool:
    return isinstance(DATABASE.obj, peewee.PostgresqlDatabase)


def leave_loop_if(has_many_rows: Callable[[], bool]) -> None:
    """Make `Database.quick_read` rerun the current function in a thread if it's about to read many rows.

    The condition is only evaluated in the event loop, so it costs nothing in a worker thread.
    """
    if _IS_IN_LOOP.get() and has_many_rows():
        raise _TooManyRows


def require_temp_files() -> None:
    """Make SQLite's writer keep sorts, temporary tables and savepoint journals in files instead of memory.

    This can only be set before a transaction begins, so the current call is rolled back and rerun on its own.
    """
    if not is_postgres() and DATABASE.execute_sql("PRAGMA temp_store").fetchone()[0] == TEMP_STORE_MEMORY:
        raise _NeedsTempFiles


def refresh_stamps() -> None:
    """Update folders' change tokens to reflect the earlier calls in this commit.

    Call this before a write compares a change token. Only SQLite commits several calls together. On PostgreSQL, the
    drive's lock is held until the change tokens have been updated.
    """
    if not is_postgres():
        _apply_entry_changes(DATABASE.connection())


def disable_timeouts() -> None:
    """Let the current transaction run without timeouts and use table scans.

    Keepalives still end the transaction if this machine becomes unreachable.
    """
    if transaction := _postgres_transaction():
        transaction.timeouts = UNLIMITED


def prefer_indexes(*, for_order: bool = False) -> None:
    """Make the rest of the transaction look up rows one by one, as SQLite and prepared queries always do.

    PostgreSQL expects a folder traversal to find thousands of rows, and would scan whole tables to join them. With
    `for_order`, tables are also joined in the order written and the sort order comes from an index, so that a paginated
    query can stop early.
    """
    if transaction := _postgres_transaction():
        transaction.planning = "in_order" if for_order else "by_index"


def locked(query: peewee.ModelSelect[Any], only: type[peewee.Model] | None = None) -> peewee.ModelSelect[Any]:
    """Lock the query's rows until the transaction ends. SQLite has a single writer, so it needs no locks.

    `FOR NO KEY UPDATE` still lets other transactions insert rows that reference the locked ones. With a stronger lock,
    a node's heartbeat and uploads to that node would block each other. In a join, pass `only` to lock just one table.
    """
    return query.for_update("FOR NO KEY UPDATE", only) if is_postgres() else query  # type: ignore[arg-type]


def rows(query: Any) -> list[Any]:
    """Return the query's rows, each as a tuple of the selected columns."""
    return list(query.tuples())


async def _wait_until_done(future: Future[T]) -> T:
    """Await a database thread's result. Even if the task is cancelled, wait for the call to finish.

    The transaction can't be interrupted, so the caller's cleanup would otherwise run while it could still commit.
    """
    loop = asyncio.get_running_loop()
    done = asyncio.Event()

    def wake(_: object) -> None:
        # The event loop may already be closed.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(done.set)

    future.add_done_callback(wake)
    try:
        await done.wait()
    except asyncio.CancelledError:
        await done.wait()
        raise
    return future.result()


def _open_sqlite(path: Path) -> Database:
    # Without IMMEDIATE, a transaction that reads before it writes could fail with "database is locked" instead of
    # waiting.
    engine = _SqliteEngine(
        str(path),
        pragmas=PRAGMAS,
        timeout=LOCK_WAIT_S,
        lock_type="IMMEDIATE",
        check_same_thread=False,
        cached_statements=STATEMENT_CACHE_SIZE,
    )
    DATABASE.initialize(engine)
    notifier = EventNotifier()
    writers = Lane("sqlite-writer", 1, MAX_WRITES_PER_COMMIT, functools.partial(_commit_batch, engine, notifier))
    readers = Lane("sqlite-reader", SQLITE_READER_THREADS, 1, functools.partial(_read_snapshot, engine))
    return Database(engine, writers, readers, notifier)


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
            _apply_entry_changes(engine.connection())  # type: ignore[no-untyped-call]
    except Exception as error:  # noqa: BLE001 - the batch was rolled back: all its callers get the error
        unavailable = _translate_error(error)
        outcomes = [(call, None, unavailable) for call in calls]
        engine.close()
    else:
        notifier.on_commit()
    if temp_store == "FILE":
        outcomes = [(call, result, _mention_temp_folder(failure)) for call, result, failure in outcomes]
    _deliver_results(engine, notifier, outcomes)
    return calls[len(outcomes) :]


def _run_batch(engine: peewee.SqliteDatabase, transaction: Any, calls: list[Call]) -> list[_Answer]:
    """Run calls in order until the transaction's time limit is reached. Return the outcomes of those that ran."""
    answers: list[_Answer] = []
    has_work_to_keep = False
    cpu_s_by_account = defaultdict[str, float](float)
    for call in calls:
        if call.starts_transaction and answers:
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
            answers.append((call, None, _translate_error(error)))
        else:
            has_work_to_keep = True
            answers.append((call, result, None))

        cpu_s = time.thread_time() - began_s
        cpu_s_by_account[call.account] += cpu_s
        if sum(cpu_s_by_account.values()) > COMMIT_AFTER_CPU_S:
            _yield_to_others(calls[len(answers) :], cpu_s_by_account, is_slow=cpu_s > COMMIT_AFTER_CPU_S)
            break
    return answers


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


def _deliver_results(engine: peewee.SqliteDatabase, notifier: EventNotifier, outcomes: list[_Answer]) -> None:
    """Deliver the results to the callers, then separately rerun each call that asked for temporary files."""
    large_calls = []
    for call, result, failure in outcomes:
        if isinstance(failure, _NeedsTempFiles):
            large_calls.append(call)
        else:
            _set_result(call, result, failure)
    for call in large_calls:
        # Reconnect before and after this call, so that no setting or temporary file is left behind.
        engine.close()
        _commit_batch(engine, notifier, [call], temp_store="FILE")
        engine.close()


def _apply_entry_changes(conn: sqlite3.Connection) -> None:
    """Fire the trigger that updates folder change tokens and sizes. PostgreSQL does this itself on commit."""
    try:
        if conn.execute("SELECT 1 FROM entry_change LIMIT 1").fetchall():
            # Other triggers have queued changes in this table. Inserting a row with an empty entry ID applies them all.
            conn.execute("INSERT INTO entry_change (entry_id, added_bytes) VALUES ('', 0)")
    except sqlite3.OperationalError as error:
        # The table is missing until its migration has run.
        if "no such table" not in str(error):
            raise


def _read_snapshot(engine: peewee.SqliteDatabase, calls: list[Call]) -> None:
    for call in calls:
        try:
            result = _run_on_snapshot(engine, call.work)
        except Exception as error:  # noqa: BLE001 - the caller gets it
            _set_result(call, None, error)
        else:
            _set_result(call, result, None)


def _run_on_snapshot(engine: peewee.SqliteDatabase, work: Callable[[], T]) -> T:
    """Run a read-only function in its own transaction, so that all its queries see the same state."""
    try:
        conn: sqlite3.Connection = engine.connection()  # type: ignore[no-untyped-call]
        # Begin the transaction directly, because peewee's `atomic` would cost as much as a query.
        conn.execute("BEGIN")
        try:
            return work()
        finally:
            conn.rollback()
    except (peewee.PeeweeException, sqlite3.Error) as error:
        raise _translate_error(error)  # noqa: B904 - a translated error has its cause


def _open_postgres(settings: config.Database) -> Database:
    """Open PostgreSQL with one queue for both reads and writes. Each call runs in its own transaction."""
    engine = PostgresPool(settings)
    DATABASE.initialize(engine)
    notifier = PostgresNotifier(engine.new_connection)
    transactions = TransactionRunner(engine, settings)

    def serve(calls: list[Call]) -> None:
        (call,) = calls
        try:
            result = transactions.read(call.work) if call.is_read else transactions.write(call.work, call.waited_s)
        except TransactionPostponed:
            # The call was blocked by a lock and rolled back. Requeue it so that it doesn't hold a connection while
            # waiting.
            lane.postpone(call)
        except Exception as error:  # noqa: BLE001 - the caller gets it
            _set_result(call, None, _translate_error(error))
        else:
            notifier.on_commit()
            _set_result(call, result, None)

    lane = Lane("postgres", POSTGRES_CONNECTIONS, 1, serve)
    return Database(engine, lane, lane, notifier)


def _translate_error(error: Exception) -> Exception:
    """Convert an error that means the database isn't working to DatabaseUnavailable. Return others as is."""
    is_operational = isinstance(
        error, peewee.OperationalError | peewee.InterfaceError | sqlite3.OperationalError | psycopg2.OperationalError
    )
    is_damage = _is_damage(error)
    # The other DatabaseError subclasses indicate bugs in our own code.
    if is_operational or is_damage or type(error) is peewee.DatabaseError:
        reason = _root_cause_message(error)
        log.warning("database: %s", reason)
        unavailable = (DatabaseDamaged if is_damage else DatabaseUnavailable)(reason=reason)
        unavailable.__cause__ = error
        return unavailable
    return error


def _is_damage(error: BaseException) -> bool:
    """Return whether this driver or peewee error, or any error that led to it, reports data corruption."""
    if not isinstance(error, peewee.PeeweeException | sqlite3.Error | psycopg2.Error):
        return False
    if getattr(error, "pgcode", None) in {errorcodes.DATA_CORRUPTED, errorcodes.INDEX_CORRUPTED}:
        return True
    # Python raises this exact class, rather than a subclass, for SQLITE_CORRUPT and SQLITE_NOTADB.
    if type(error) is sqlite3.DatabaseError or str(error).startswith(_NOT_UTF_8):
        return True
    return error.__context__ is not None and _is_damage(error.__context__)


def _root_cause_message(error: BaseException) -> str:
    """Return the first error message in a chain. Later errors, such as a failed rollback, hide the cause."""
    while isinstance(error.__context__, peewee.PeeweeException | sqlite3.Error | psycopg2.Error):
        error = error.__context__
    if str(error).startswith(_NOT_UTF_8):
        # The rest of the message quotes the value, which could be a file name or a key.
        return str(error).partition(" with text ")[0]
    return next(iter(str(error).strip().splitlines()), "no reason given")


def _set_result(call: Call, result: object, failure: BaseException | None) -> None:
    if failure is None:
        call.future.set_result(result)
    else:
        call.future.set_exception(failure)
