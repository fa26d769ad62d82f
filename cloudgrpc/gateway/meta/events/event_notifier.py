"""Notify listeners of new events once the transaction that recorded them has been committed.

    events.record --marks its thread--> the writer, after the commit --> the listener in this process
                                                                     --> NOTIFY, at most 10 a second --> other gateways

Sending NOTIFY inside the writing transaction would serialise all commits in the database, so it's sent after the
commit, on a separate connection. It's lost if the gateway crashes in between, so listeners must also poll for new
events periodically.
"""

from __future__ import annotations

import contextlib
import logging
import select
import socket
import threading
from typing import TYPE_CHECKING

import psycopg2

from cloudgrpc.gateway.meta.connection import is_pooled

if TYPE_CHECKING:
    from collections.abc import Callable

    from psycopg2.extensions import connection

log = logging.getLogger(__name__)

CHANNEL = "cloudgrpc_events"

# The minimum interval between NOTIFY commands, and between checks for other gateways' notifications.
MIN_INTERVAL_S = 0.1

RETRY_S = 2.0

# The polling interval behind a connection pooler, which doesn't deliver notifications.
POOLED_POLL_MS = 500

# Tracks whether the thread's current transaction has recorded an event.
_THREAD = threading.local()


def mark() -> None:
    """Mark this thread's current transaction as having recorded an event."""
    _THREAD.is_marked = True


def clear_mark() -> None:
    """Clear this thread's mark. Call this when a transaction starts, and after notifying the listener."""
    _THREAD.is_marked = False


class EventNotifier:
    """Notifies a listener in this process."""

    def __init__(self) -> None:
        self._listener: Callable[[], None] | None = None

    def set_listener(self, listener: Callable[[], None] | None) -> None:
        """Set the listener, or pass None to remove it.

        The listener must return quickly. It may be called from any thread, and even when there's no new event.
        """
        self._listener = listener

    def on_commit(self) -> None:
        """Notify the listener if the transaction that this thread just committed recorded an event."""
        if getattr(_THREAD, "is_marked", False):
            clear_mark()
            self.notify()

    def notify(self) -> None:
        if (listener := self._listener) is not None:
            listener()

    def close(self) -> None:
        pass


class PostgresNotifier(EventNotifier):
    """Notifies all gateways that share a PostgreSQL database. Connects on the first call to `set_listener` or
    `notify`.
    """

    def __init__(self, connect: Callable[[], connection]) -> None:
        super().__init__()
        self._connect = connect
        self._is_open = False
        self._is_closed = threading.Event()
        # True until the other gateways have been notified of the latest events.
        self._must_notify = False
        self._lock = threading.Lock()
        self._wake_sender, self._wake_receiver = socket.socketpair()
        self._wake_sender.setblocking(False)
        self._thread = threading.Thread(target=self._loop, name="event-notifier", daemon=True)

    def set_listener(self, listener: Callable[[], None] | None) -> None:
        super().set_listener(listener)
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
        # If the socket is full, the thread will wake up anyway. If it's closed, the thread has already exited.
        with contextlib.suppress(OSError):
            self._wake_sender.send(b"!")

    def _loop(self) -> None:
        """Keep a notification connection open until `close` is called, reconnecting whenever it fails."""
        is_logged = False
        while not self._is_closed.is_set():
            try:
                with contextlib.closing(self._connect()) as database:
                    is_logged = False
                    self._serve(database)
            except psycopg2.Error as error:
                # Only warn once per outage.
                if not is_logged:
                    log.warning("events from other gateways are delayed because PostgreSQL isn't responding: %s", error)
                is_logged = True
                self._is_closed.wait(RETRY_S)

    def _serve(self, database: connection) -> None:
        """Send this gateway's NOTIFY commands, and call the local listener when other gateways send theirs.

        `super().notify()` only calls the local listener. Connection poolers don't deliver notifications, so behind a
        pooler the listener is called periodically and checks for events itself.
        """
        database.autocommit = True
        has_pooler = is_pooled(database)
        with database.cursor() as cursor:
            # Behind a pooler, LISTEN would stay active in a session that's reused by other clients.
            if not has_pooler:
                cursor.execute(f"LISTEN {CHANNEL}")
            # Notifications sent before LISTEN are lost, so have the listeners check for events now.
            super().notify()
            # select() fails for file descriptors above 1023, which a busy gateway will have.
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
                self._is_closed.wait(MIN_INTERVAL_S)

    def _drain(self) -> None:
        with contextlib.suppress(BlockingIOError):
            self._wake_receiver.recv(4096, socket.MSG_DONTWAIT)
