"""A pool of connections to the PostgreSQL primary, for use by peewee.

peewee's own pool holds a single lock while it connects and checks idle connections. If a server became unreachable, all
threads would have to wait through one network timeout after another.
"""

from __future__ import annotations

import bisect
import contextlib
import itertools
import logging
import os
import socket
import threading
import time
from typing import TYPE_CHECKING, Any

import peewee
import psycopg2

from cloudgrpc.gateway.meta import connection
from cloudgrpc.gateway.meta.postgres_session import SNAPSHOT, STANDBY_MESSAGE, UNLIMITED, Session, TransactionTimeouts
from cloudgrpc.gateway.meta.postgres_slots import (
    MAX_CONNECTIONS,
    MIN_CONNECTIONS,
    ConnectionSlots,
    compute_pool_size,
    read_tightest_limit,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc import config
    from cloudgrpc.gateway.meta.postgres_statements import SqlStatement

# How often the hostname is resolved again. A connection is only closed if the hostname now points elsewhere, because a
# new connection has to prepare all its statements again.
RESOLVE_S = 300

# How long a call waits for a connection. Clients give most requests 10 s, so they still get the reason.
CONNECTION_WAIT_S = 8
FULL_RETRY_S = 0.2

# How often the server is asked how many connections it has left.
RESIZE_S = 5

# How long an unused connection stays open.
SPARE_S = 300

# How long a rejected login is remembered. A quiet gateway may not try again for a long time.
REJECTION_S = 900

log = logging.getLogger(__name__)

# A context manager that converts psycopg2 errors to peewee errors.
_PEEWEE_ERRORS = peewee.__exception_wrapper__  # type: ignore[attr-defined]

_QUERY_LOG = logging.getLogger("peewee")


class PostgresPool(peewee.PostgresqlDatabase):
    """Lends each thread a connection from `connect` until `close`."""

    def __init__(self, settings: config.Database) -> None:
        parameters = connection.build_parameters(settings, "gateway")
        parameters["connection_factory"] = Session
        super().__init__(settings.name, **parameters)
        self._settings = settings
        # Disable peewee's lock, which it would hold while connecting.
        self._lock = contextlib.nullcontext()
        # The oldest idle connection is used first, so a few connections do most of the work and only they cache many
        # plans.
        self._idle = list[Session]()
        self._idle_lock = threading.Lock()
        # All open connections, whether idle or lent.
        self._sessions = set[Session]()
        self._slots = ConnectionSlots()
        self._resized_s = 0.0
        self._rejection = ""
        self._rejected_s = 0.0
        self._numbers = itertools.count()
        self._servers = settings.servers
        self.read_timeouts = TransactionTimeouts(
            settings.lock_timeout_s, settings.scan_timeout_s, settings.scan_timeout_s
        )

    @property
    def size(self) -> int:
        """The number of transactions that can currently run concurrently."""
        return min(self._slots.size, MAX_CONNECTIONS)

    @property
    def login_rejection(self) -> str:
        """The server's message if it has been rejecting new connections although it isn't full, or ""."""
        return self._rejection if time.monotonic() < self._rejected_s + REJECTION_S else ""

    def begin(self, isolation_level: str | None = None, timeouts: TransactionTimeouts = UNLIMITED) -> None:
        with _PEEWEE_ERRORS:
            self.lent.begin(timeouts, is_snapshot=isolation_level == SNAPSHOT)

    def commit(self) -> None:
        with _PEEWEE_ERRORS:
            self.lent.end(commits=True)

    def rollback(self) -> None:
        with _PEEWEE_ERRORS:
            self.lent.end(commits=False)

    def cursor(self, *_: object, **__: object) -> Any:
        return self.lent.open_raw_cursor()

    def execute_sql(self, sql: str, params: Any = None) -> Any:
        _QUERY_LOG.debug((sql, params))
        with _PEEWEE_ERRORS:
            return self.lent.run_unprepared(sql, params or ())

    def execute_prepared(self, statement: SqlStatement, arguments: Sequence[object], *, may_defer: bool = False) -> Any:
        if _QUERY_LOG.isEnabledFor(logging.DEBUG):
            _QUERY_LOG.debug((statement.sql, statement.parameters(arguments)))
        with _PEEWEE_ERRORS:
            return self.lent.run_prepared(statement, arguments, may_defer=may_defer)

    def open_connection(self) -> Session:
        """Open a connection to the primary that is not part of the pool. Raises: psycopg2.Error."""
        errors = []
        for server in self._servers:
            try:
                session = self._connect_to(server)
            except psycopg2.Error as error:
                errors.append(error)
            else:
                # Try this server first from now on. An unreachable server ahead of it would cost every new connection a
                # timeout.
                self._servers = sorted(self._servers, key=server.__ne__)
                return session
        # Prefer an error about an incorrect password, name or certificate, because waiting won't fix it.
        raise max(errors, key=lambda error: connection.is_misconfigured(str(error), self._settings))

    def _connect_to(self, server: tuple[str, int]) -> Session:
        """Connect to one server. Raise psycopg2.OperationalError if it's a standby and we need to write.

        We ask the server with SQL whether it's writable. libpq's own check trusts what a connection pooler reports on
        connecting, which may date from before a failover.
        """
        wanted = self.connect_params["target_session_attrs"]
        # Accept any server at first. If that one is read-only, connect again and require a writable one, which makes
        # libpq try the hostname's other addresses.
        for attrs in ("any", wanted) if wanted else (None,):
            parameters = (
                self.connect_params | connection.format_hosts_and_ports([server]) | {"target_session_attrs": attrs}
            )
            session: Session = psycopg2.connect(dbname=self.database, **parameters)
            session.autocommit = True
            session.server = server
            session.resolved_s = time.monotonic()
            cursor = session.cursor()
            cursor.execute(f"{connection.SERVER_KEEPALIVES}; SHOW transaction_read_only")
            if wanted in {None, "any"} or cursor.fetchone() == ("off",):
                return session
            session.close()
        raise psycopg2.OperationalError(STANDBY_MESSAGE)

    @property
    def lent(self) -> Session:
        """The current thread's connection."""
        borrowed: Session = self.connection()  # type: ignore[no-untyped-call]
        return borrowed

    def disconnect_server(self) -> None:
        """Close this thread's connection and the idle ones, which go to the same server, and try that server last."""
        if not self.is_closed():
            self._servers = sorted(self._servers, key=self.lent.server.__eq__)
            self.lent.close()
        self.close()
        while idle := self._take_idle():
            self._discard(idle)

    def _take_idle(self) -> Session | None:
        with self._idle_lock:
            return self._idle.pop(0) if self._idle else None

    def _discard(self, session: Session) -> None:
        self._sessions.discard(session)
        session.close()

    def _connect(self) -> Session:
        """Borrow a connection, waiting if the pool or the server has none left. Raises: psycopg2.Error."""
        deadline_s = time.monotonic() + CONNECTION_WAIT_S
        while True:
            self._slots.take(deadline_s)
            try:
                return self._reuse_or_open()
            except Exception as error:
                self._slots.release()
                if not self._adapt_to_failure(str(error)) or time.monotonic() > deadline_s:
                    raise
            time.sleep(FULL_RETRY_S)

    def _adapt_to_failure(self, reason: str) -> bool:
        """Limit the pool after a failed attempt to connect. Return whether it's worth waiting for a connection."""
        if connection.is_full(reason):
            self._slots.resize(compute_pool_size(len(self._sessions)))
            return True
        rejection = connection.find_rejection(reason)
        if not (rejection and self._sessions):
            return False
        # The password may have changed, so the open connections can't be replaced. If the server is just full and says
        # so in another language, `_resize` finds that out.
        if not self.login_rejection:
            log.warning("PostgreSQL rejected a new connection, so only the open ones are being used: %s", rejection)
        self._rejection = rejection
        self._rejected_s = time.monotonic()
        self._slots.resize(max(MIN_CONNECTIONS, len(self._sessions)))
        return True

    def _reuse_or_open(self) -> Session:
        while idle := self._take_idle():
            if not _has_address_changed(idle):
                return idle
            self._discard(idle)
        session = self.open_connection()
        self._rejection = ""
        session.number = next(self._numbers)
        session.set_up(self.read_timeouts)
        self._sessions.add(session)
        self._resize(session)
        return session

    def _close(self, conn: Any) -> None:
        """Take back a borrowed connection."""
        try:
            if conn.is_idle and time.monotonic() > self._resized_s + RESIZE_S:
                self._resize(conn)
            if conn.is_idle:
                conn.returned_s = time.monotonic()
                with self._idle_lock:
                    bisect.insort(self._idle, conn, key=lambda session: session.number)
                    self._close_spares()
            else:
                self._discard(conn)
        finally:
            self._slots.release()

    def _resize(self, session: Session) -> None:
        """Adjust the pool's size to the connections that the server has left."""
        self._resized_s = time.monotonic()
        size = MAX_CONNECTIONS
        # A pooler makes its clients wait by itself. If the server hides its statistics, we rely on its rejections.
        if not session.is_pooled:
            with contextlib.suppress(psycopg2.Error):
                allowed, taken = read_tightest_limit(session.cursor())
                size = compute_pool_size(allowed - taken + len(self._sessions))
                if taken >= allowed:
                    self._rejection = ""
        self._slots.resize(size)

    def _close_spares(self) -> None:
        """Close idle connections that exceed the pool's size or are no longer used. The caller holds `_idle_lock`."""
        while self._idle and len(self._sessions) > MIN_CONNECTIONS and not self.login_rejection:
            is_unused = time.monotonic() > self._idle[-1].returned_s + SPARE_S
            if not is_unused and len(self._sessions) <= self._slots.size:
                break
            self._discard(self._idle.pop())


def _has_address_changed(session: Session) -> bool:
    """Return whether the hostname no longer resolves to this connection's address."""
    host, port = session.server
    if host.startswith("/") or time.monotonic() < session.resolved_s + RESOLVE_S:
        return False
    session.resolved_s = time.monotonic()
    try:
        addresses = {info[4][0] for info in socket.getaddrinfo(host, port)}
        with socket.socket(fileno=os.dup(session.fileno())) as sock:
            return sock.getpeername()[0] not in addresses
    except OSError:
        # Keep a working connection through a DNS failure. A broken one is replaced on its next statement.
        return False
