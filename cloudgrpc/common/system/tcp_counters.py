"""Ask Linux how many bytes this process's TCP connections to an address have transferred.

gRPC only reports a message once it is complete, so only the kernel knows whether a large message is making progress.
"""

from __future__ import annotations

import contextlib
import os
import socket
import struct
import sys
import time
from collections.abc import Callable, Collection

# An IP address and a port.
Address = tuple[str, int]

Peers = Callable[[], Collection[Address]]

# tcpi_bytes_acked and tcpi_bytes_received in `struct tcp_info`, since Linux 4.1. See tcp(7).
TCP_INFO = struct.Struct("=120xQQ")

# The minimum interval between scans of all open file descriptors.
SCAN_INTERVAL_S = 1.0

RESOLVE_S = 60.0

# The DNS limit. Python takes minutes to encode a huge name, and blocks every other thread while it does.
MAX_HOSTNAME_LENGTH = 255


class TcpCounters:
    """Byte counters for the TCP connections to `host:port`, or for the tunnels that carry them."""

    def __init__(self, host: str, port: int, carriers: Peers = tuple) -> None:
        """Count traffic to `host:port`, or to the peers returned by `carriers` if there are any.

        A carrier is a connection, such as a tunnel, that carries the traffic for that address.
        """
        self._host = host.strip("[]")
        self._port = port
        self._carriers = carriers
        self._addresses: set[str] = set()
        # Keyed by each connection's file descriptor and its two ports.
        self._counts: dict[tuple[int, int], tuple[int, int]] = {}
        self._searched_at = -RESOLVE_S
        self._resolved_at = -RESOLVE_S
        self._was_still = True

    def moved(self) -> tuple[int, int] | None:
        """Return the bytes received and the bytes acknowledged by the peer since the last call.

        Return None if the system doesn't provide these counters or there is no connection. This may block, so call it
        in a thread.
        """
        if sys.platform != "linux":
            return None

        # Scanning all open file descriptors is expensive, so only do it if the known connections were idle.
        descriptors = [descriptor for descriptor, _ in self._counts]
        if self._was_still and time.monotonic() - self._searched_at >= SCAN_INTERVAL_S:
            descriptors = self._scan_descriptors()
        peers = self._carriers() or {(address, self._port) for address in self._addresses}

        earlier_counts = self._counts
        readings = [self._read(descriptor, peers) for descriptor in descriptors]
        self._counts = dict(reading for reading in readings if reading)

        # The first reading of a connection only sets its baseline.
        received = 0
        acknowledged = 0
        for connection, (total_received, total_acknowledged) in self._counts.items():
            if connection in earlier_counts:
                earlier_received, earlier_acknowledged = earlier_counts[connection]
                received += max(0, total_received - earlier_received)
                acknowledged += max(0, total_acknowledged - earlier_acknowledged)
        self._was_still = received == 0 and acknowledged == 0
        return (received, acknowledged) if self._counts else None

    def restart(self) -> None:
        """Reset the counters, so that the next call to `moved` only sets a baseline."""
        self._counts = {}
        self._was_still = True
        self._searched_at = -RESOLVE_S

    def _scan_descriptors(self) -> list[int]:
        """Return all of this process's open file descriptors, for the caller to search for its connections.

        Also resolve the hostname again, at most once every `RESOLVE_S` seconds. Previous addresses are kept, because
        connections to them may still be open.
        """
        self._searched_at = time.monotonic()
        with contextlib.suppress(OSError, UnicodeError):
            if self._searched_at - self._resolved_at >= RESOLVE_S and len(self._host) <= MAX_HOSTNAME_LENGTH:
                self._resolved_at = self._searched_at
                self._addresses |= {str(info[4][0]) for info in socket.getaddrinfo(self._host, self._port)}
        try:
            return [int(name) for name in os.listdir("/proc/self/fd")]  # noqa: PTH208 - faster without Path objects
        except OSError:
            return []

    def _read(self, descriptor: int, peers: Collection[Address]) -> tuple[tuple[int, int], tuple[int, int]] | None:
        """Return a connection's key and its total bytes received and acknowledged, read from TCP_INFO.

        Return None unless the descriptor is a TCP connection to one of `peers`. The key includes both ports, because a
        later connection may reuse the descriptor.
        """
        # Borrow the descriptor instead of duplicating it. If it belonged to SQLite, closing the duplicate would release
        # SQLite's locks.
        try:
            borrowed = socket.socket(fileno=descriptor)
        except OSError:
            return None
        try:
            peer = borrowed.getpeername() if borrowed.family in {socket.AF_INET, socket.AF_INET6} else ("", 0)
            if (peer[0].removeprefix("::ffff:"), peer[1]) not in peers:
                return None
            acknowledged, received = TCP_INFO.unpack(
                borrowed.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, TCP_INFO.size)
            )
            return (descriptor, borrowed.getsockname()[1] << 16 | peer[1]), (received, acknowledged)
        except OSError, struct.error:
            return None
        finally:
            borrowed.detach()
