"""Find out whether a connection pooler ties each client to a server connection, as PgBouncer does by default."""

from __future__ import annotations

import socket
import threading
from contextlib import closing, suppress
from enum import Enum, auto
from typing import TYPE_CHECKING

import psycopg2

from cloudgrpc.gateway.meta.connection import build_parameters

if TYPE_CHECKING:
    from psycopg2.extensions import connection

    from cloudgrpc import config

# PgBouncer would make us wait for two minutes, and the server's own timeouts don't apply while it does.
WAIT_S = 3

# In transaction mode, one of two clients soon gets a server connection that it didn't have before.
ATTEMPTS = 10


class PoolerProblem(Enum):
    SESSION_MODE = auto()
    # Logins succeed, but queries wait. In session mode, this happens as soon as a gateway is busy.
    NO_FREE_CONNECTION = auto()


def find_problem(settings: config.Database) -> PoolerProblem | None:
    """Return the pooler's problem, or None if there's no pooler, it's set up correctly, or connecting fails."""
    try:
        with closing(_connect(settings)) as first:
            if _read_backend_pid(first) == first.info.backend_pid:
                return None
            with closing(_connect(settings)) as second:
                seen = {(_read_backend_pid(first), _read_backend_pid(second)) for _ in range(ATTEMPTS)}
    except TimeoutError:
        return PoolerProblem.NO_FREE_CONNECTION
    except psycopg2.Error:
        return None
    is_tied = len(seen) == 1 and len(set(*seen)) == 2
    return PoolerProblem.SESSION_MODE if is_tied else None


def _connect(settings: config.Database) -> connection:
    # libpq's check for a writable server may run a query, which would wait too.
    parameters = build_parameters(settings, "doctor")
    parameters.update(target_session_attrs="any", connect_timeout=WAIT_S)
    client: connection = psycopg2.connect(**parameters, dbname=settings.name)
    return client


def _read_backend_pid(client: connection) -> int:
    """Return the ID of the server process that runs this client's next query. Raises: TimeoutError, psycopg2.Error."""
    timed_out = threading.Event()
    with socket.socket(fileno=socket.dup(client.fileno())) as client_socket:

        def interrupt() -> None:
            timed_out.set()
            with suppress(OSError):
                client_socket.shutdown(socket.SHUT_RDWR)

        timer = threading.Timer(WAIT_S, interrupt)
        timer.start()
        try:
            with client, client.cursor() as cursor:
                cursor.execute("SELECT pg_backend_pid()")
                ((pid,),) = cursor.fetchall()
        except psycopg2.Error as error:
            if timed_out.is_set():
                raise TimeoutError from error
            raise
        finally:
            timer.cancel()
    return int(pid)
