"""A pool of connections to the PostgreSQL primary, for use by peewee.

peewee's own pool holds a single lock while it connects and checks idle connections. If a server became unreachable, all
threads would have to wait through one network timeout after another.
"""

from __future__ import annotations

import contextlib
import itertools
import logging
import os
import queue
import socket
import time
from typing import TYPE_CHECKING, Any

import peewee
import psycopg2

from cloudgrpc.meta import connection
from cloudgrpc.meta.postgres_session import SNAPSHOT, STANDBY_MESSAGE, UNLIMITED, Session, TransactionTimeouts

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc import config
    from cloudgrpc.meta.postgres_statements import SqlStatement

# How often the hostname is resolved again. A connection is only closed if the hostname now points elsewhere, because a
# new connection has to prepare all its statements again.
RESOLVE_S = 300

# A context manager that converts psycopg2 errors to peewee errors.
_PEEWEE_ERRORS = peewee.__exception_wrapper__  # type: ignore[attr-defined]

_QUERY_LOG = logging.getLogger("peewee")


class PostgresPool(peewee.PostgresqlDatabase):
    """Lends each thread a connection from `connect` until `close`. The thread count limits the pool size."""

    def __init__(self, settings: config.Database) -> None:
        super().__init__(
            settings.name, **connection.build_parameters(settings, "gateway") | {"connection_factory": Session}
        )
        self._settings = settings
        # The threads share only the queue, which has its own lock.
        self._lock = contextlib.nullcontext()
        # The oldest idle connection is used first, so a few connections do most of the work and only they cache many
        # plans.
        self._idle = queue.PriorityQueue[tuple[int, Session]]()
        self._numbers = itertools.count()
        self._servers = settings.servers
        self.read_timeouts = TransactionTimeouts(
            settings.lock_timeout_s, settings.scan_timeout_s, settings.scan_timeout_s
        )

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

    def execute_prepared(self, statement: SqlStatement, arguments: Sequence[object]) -> Any:
        if _QUERY_LOG.isEnabledFor(logging.DEBUG):
            _QUERY_LOG.debug((statement.sql, statement.parameters(arguments)))
        with _PEEWEE_ERRORS:
            return self.lent.run_prepared(statement, arguments)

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
            idle.close()

    def _take_idle(self) -> Session | None:
        try:
            _, oldest = self._idle.get_nowait()
        except queue.Empty:
            return None
        return oldest

    def _connect(self) -> Session:
        while idle := self._take_idle():
            if not _has_address_changed(idle):
                return idle
            idle.close()
        session = self.open_connection()
        session.number = next(self._numbers)
        session.set_up(self.read_timeouts)
        return session

    def _close(self, conn: Any) -> None:
        if conn.is_idle:
            self._idle.put((conn.number, conn))
        else:
            conn.close()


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
