"""A connection that another thread can abort at any time, except during name resolution.

A socket's own timeout restarts with every byte, so it can't enforce a deadline for a whole request.
"""

from __future__ import annotations

import contextlib
import socket
import threading
import time


class CancellableSocket:
    """Opens one connection at a time, which `abort` can abort.

    `timeout_s` applies to connecting, and then to each read and write.
    """

    def __init__(self, timeout_s: float) -> None:
        self.timeout_s = timeout_s
        # Why the connection was aborted.
        self.cut_for = ""
        self._lock = threading.Lock()
        # A duplicate of the connection's raw socket, below any TLS layer.
        self._duplicate: socket.socket | None = None

    def open(self, host: str, port: int) -> socket.socket:
        """Connect like `socket.create_connection`, but let `abort` abort the attempt. Raises: OSError.

        A duplicate of each socket is kept, so that `abort` can shut it down from another thread. The addresses are
        tried in turn, all within `timeout_s`. If none works, the last error is raised.
        """
        last_error = OSError("the hostname didn't resolve to an IP address")
        deadline = time.monotonic() + self.timeout_s
        addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        for remaining, (family, kind, protocol, _, address) in zip(
            range(len(addresses), 0, -1), addresses, strict=True
        ):
            connection = socket.socket(family, kind, protocol)
            try:
                # Each address gets a share of the time, so that a dead one (often IPv6) leaves time for the next.
                connection.settimeout(max(0.001, deadline - time.monotonic()) / remaining)
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._keep_duplicate(connection)
                connection.connect(address)
            except OSError as error:
                connection.close()
                last_error = error
            else:
                connection.settimeout(self.timeout_s)
                return connection
        raise last_error

    def abort(self, reason: str) -> None:
        """Abort the connection and prevent new ones. `cut_for` keeps the first reason given."""
        with self._lock:
            self.cut_for = self.cut_for or reason
            if self._duplicate is not None:
                # The socket may no longer be connected.
                with contextlib.suppress(OSError):
                    self._duplicate.shutdown(socket.SHUT_RDWR)

    def release(self) -> None:
        """Close the duplicate socket. After this, `abort` can no longer abort the connection."""
        with self._lock:
            if self._duplicate is not None:
                self._duplicate.close()
                self._duplicate = None

    def _keep_duplicate(self, connection: socket.socket) -> None:
        self.release()
        with self._lock:
            if self.cut_for:
                raise TimeoutError
            self._duplicate = connection.dup()
