"""A connection that another thread can end at any moment, except during name resolution.

A socket's own timeout starts again with every byte, so it cannot limit a whole exchange.
"""

from __future__ import annotations

import contextlib
import socket
import threading
import time


class CancellableSocket:
    """Opens one connection at a time, which `cut` can end.

    `timeout_s` limits connecting, and then each read and write.
    """

    def __init__(self, timeout_s: float) -> None:
        self.timeout_s = timeout_s
        # This says why the connection was ended.
        self.cut_for = ""
        self._lock = threading.Lock()
        # This is a duplicate of the connection's socket, below any TLS.
        self._duplicate: socket.socket | None = None

    def open(self, host: str, port: int) -> socket.socket:
        """Connect as `socket.create_connection` does. `cut` can also end this while it connects. Raises: OSError.

        It keeps a duplicate of each socket, which `cut` shuts down from another thread. The addresses are tried in turn
        within `timeout_s`, and the last failure is raised.
        """
        fault = OSError("the hostname didn't resolve to an IP address")
        until = time.monotonic() + self.timeout_s
        addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        for left, (family, kind, protocol, _, address) in zip(range(len(addresses), 0, -1), addresses, strict=True):
            connection = socket.socket(family, kind, protocol)
            try:
                # Each address gets a share of the time, so that a dead one (often IPv6) leaves time for the next.
                connection.settimeout(max(0.001, until - time.monotonic()) / left)
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._keep_duplicate(connection)
                connection.connect(address)
            except OSError as error:
                connection.close()
                fault = error
            else:
                connection.settimeout(self.timeout_s)
                return connection
        raise fault

    def cut(self, reason: str) -> None:
        """End the connection and refuse new ones. `cut_for` keeps the first reason."""
        with self._lock:
            self.cut_for = self.cut_for or reason
            if self._duplicate is not None:
                # The socket may no longer be connected.
                with contextlib.suppress(OSError):
                    self._duplicate.shutdown(socket.SHUT_RDWR)

    def let_go(self) -> None:
        """Close the duplicate socket. `cut` can no longer end the connection."""
        with self._lock:
            if self._duplicate is not None:
                self._duplicate.close()
                self._duplicate = None

    def _keep_duplicate(self, connection: socket.socket) -> None:
        self.let_go()
        with self._lock:
            if self.cut_for:
                raise TimeoutError
            self._duplicate = connection.dup()
