"""Notify listeners of new events, after the transaction that recorded them was committed.

    events.record --marks its thread--> the writer, after the commit --> the listener in this process
                                                                     --> NOTIFY, at most 10 a second --> other gateways

A NOTIFY in the writing transaction would make all commits in the database wait for each other. So it is sent after the
commit, on its own connection. It is lost if the gateway crashes in between, so listeners must also check for new events
from time to time.
"""

from __future__ import annotations

import contextlib
import logging
import select
import socket
import threading
from typing import TYPE_CHECKING

import psycopg2

from cloudgrpc.meta.connection import is_pooled

if TYPE_CHECKING:
    from collections.abc import Callable

    from psycopg2.extensions import connection

log = logging.getLogger(__name__)

CHANNEL = "cloudgrpc_events"

# Two NOTIFY commands are at least this far apart, and so are two checks for those of other gateways.
GAP_S = 0.1

RETRY_S = 2.0

# Behind a connection pooler, which delivers no notifications, the checks for events are this far apart.
POOLED_POLL_MS = 500

# This notes whether the thread's current transaction has recorded an event.
_THREAD = threading.local()


def mark() -> None:
    """Note that this thread's current transaction recorded an event."""
    _THREAD.is_marked = True


def forget() -> None:
    """Clear the mark of this thread. Call this when a transaction begins, and after the listener was notified."""
    _THREAD.is_marked = False


class EventNotifier:
    """Notify a listener in this process."""

    def __init__(self) -> None:
        self._listener: Callable[[], None] | None = None

    def hear(self, listener: Callable[[], None] | None) -> None:
        """Set the listener, or remove it with None.

        It is called on any thread, must return quickly, and may be called without a new event.
        """
        self._listener = listener

    def committed(self) -> None:
        """Notify the listener if this thread's transaction, which was just committed, recorded an event."""
        if getattr(_THREAD, "is_marked", False):
            forget()
            self.notify()

    def notify(self) -> None:
        if (listener := self._listener) is not None:
            listener()

    def close(self) -> None:
        pass


class PostgresNotifier(EventNotifier):
    """Notify all gateways of one PostgreSQL database. The first `hear` or `notify` opens the connection."""

    def __init__(self, connect: Callable[[], connection]) -> None:
        super().__init__()
        self._connect = connect
        self._is_open = False
        self._is_closed = threading.Event()
        # This is true while the other gateways were not notified of the latest events.
        self._must_notify = False
        self._lock = threading.Lock()
        self._wake_sender, self._wake_receiver = socket.socketpair()
        self._wake_sender.setblocking(False)
        self._thread = threading.Thread(target=self._loop, name="event-notifier", daemon=True)

    def hear(self, listener: Callable[[], None] | None) -> None:
        super().hear(listener)
        if listener is not None:
            self._open()

    def notify(self) -> None:
        super().notify()
        self._must_notify = True
        self._open()
        self._wake()

    def close(self) -> None:
        with self._lock:
            self._is_closed.set()
            if self._is_open:
                self._wake()
                self._thread.join()
            self._wake_sender.close()
            self._wake_receiver.close()

    def _open(self) -> None:
        with self._lock:
            if not self._is_open and not self._is_closed.is_set():
                self._is_open = True
                self._thread.start()

    def _wake(self) -> None:
        # If the socket is full, the thread wakes anyway. If it is closed, the thread has ended.
        with contextlib.suppress(OSError):
            self._wake_sender.send(b"!")

    def _loop(self) -> None:
        """Keep a connection for notifications open until `close`, and connect again whenever it fails."""
        is_logged = False
        while not self._is_closed.is_set():
            try:
                with contextlib.closing(self._connect()) as database:
                    is_logged = False
                    self._serve(database)
            except psycopg2.Error as error:
                # One warning is enough, however long the database is unavailable.
                if not is_logged:
                    log.warning("events from other gateways are delayed because PostgreSQL isn't responding: %s", error)
                is_logged = True
                self._is_closed.wait(RETRY_S)

    def _serve(self, database: connection) -> None:
        """Send this gateway's NOTIFY commands, and call the local listener for those of other gateways.

        `super().notify()` calls only the local listener. A connection pooler delivers no notifications, so behind one
        the listener is called at intervals, and checks for events itself.
        """
        database.autocommit = True
        has_pooler = is_pooled(database)
        with database.cursor() as cursor:
            # Behind a pooler, LISTEN would stay active in a session that is lent to others.
            if not has_pooler:
                cursor.execute(f"LISTEN {CHANNEL}")
            # Notifications from before LISTEN are lost, so the listeners check for events now.
            super().notify()
            # select() would fail for descriptors above 1023, which a busy gateway has.
            poller = select.poll()
            for source in (database, self._wake_receiver):
                poller.register(source, select.POLLIN)
            while not self._is_closed.is_set():
                poller.poll(POOLED_POLL_MS if has_pooler else None)
                self._drain()
                database.poll()
                if self._must_notify:
                    self._must_notify = False
                    cursor.execute(f"NOTIFY {CHANNEL}")
                if has_pooler or any(notice.pid != database.info.backend_pid for notice in database.notifies):
                    super().notify()
                database.notifies.clear()
                self._is_closed.wait(GAP_S)

    def _drain(self) -> None:
        with contextlib.suppress(BlockingIOError):
            self._wake_receiver.recv(4096, socket.MSG_DONTWAIT)
