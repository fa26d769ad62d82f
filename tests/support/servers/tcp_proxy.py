"""A proxy between clients and a gateway. It counts the bytes in each direction, and can pause them at a given byte."""

from __future__ import annotations

import queue
import socket
import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Self

from support.processes.program import HOST, PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

BLOCK_BYTES = 64 << 10


class TcpProxy:
    """A proxy that listens on a port and forwards every connection to the gateway.

    `up` controls traffic from the clients, and `down` controls traffic from the gateway.
    """

    def __init__(self, port: int, own_port: int = 0, connect: Callable[[], socket.socket] | None = None) -> None:
        """Start forwarding to the gateway at `port`, or through `connect` if it's given."""
        self.up = _ProxyDirection()
        self.down = _ProxyDirection()
        self.is_down = False  # if True, new connections are closed immediately
        self._connect = connect or (lambda: socket.create_connection((HOST, port)))
        self._sockets: list[socket.socket] = []
        self._pumps: list[threading.Thread] = []
        self._listener = socket.create_server((HOST, own_port))
        self.port: int = self._listener.getsockname()[1]
        self.address = f"{HOST}:{self.port}"
        self._accepting = threading.Thread(target=self._accept, daemon=True)
        self._accepting.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        # Without this, `accept` would return one more connection, which would never be closed.
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._accepting.join(PATIENCE_S)
        self.cut()  # otherwise a forwarding thread could read a new socket with the same descriptor
        for sock in self._sockets:
            sock.close()

    @property
    def connections(self) -> int:
        """The number of connections made so far."""
        return len(self._sockets) // 2

    def cut(self) -> None:
        """Close all connections, discarding any paused data. New connections are still accepted."""
        for sock in list(self._sockets):
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
        for direction in (self.up, self.down):
            direction.release()

    def drop(self) -> None:
        """Close all connections, and reject new ones until `is_down` is cleared."""
        self.is_down = True
        self.cut()

    def wait_idle(self) -> None:
        """Wait until all connections have closed and all their data has been forwarded."""
        for pump in self._pumps:
            pump.join(PATIENCE_S)
            assert not pump.is_alive(), "a connection goes on"

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                try:
                    if self.is_down:
                        raise ConnectionResetError
                    gateway = self._connect()
                except OSError:  # the gateway is offline
                    client.close()
                    continue
                self._sockets += [client, gateway]
                for direction, source, target in ((self.up, client, gateway), (self.down, gateway, client)):
                    pump = threading.Thread(target=direction.pump, args=(source, target), daemon=True)
                    pump.start()
                    self._pumps.append(pump)


class _ProxyDirection:
    def __init__(self) -> None:
        self.count = 0  # forwarded bytes
        self.reads = 0  # forwarded blocks; at least one per round trip
        self.bytes_s = 0  # speed limit per connection; 0 for no limit
        self.delay_s = 0.0  # added latency for new connections, which doesn't limit the speed
        self.garbles_after: int | None = None  # corrupt one byte in the first block after this many bytes
        self._limit: int | None = None
        self._is_held = threading.Event()
        self._goes_on = threading.Event()

    def hold_after(self, count: int) -> None:
        """Forward at most `count` more bytes, then pause until `release` is called."""
        self._is_held.clear()
        self._goes_on.clear()
        self._limit = self.count + count

    def wait_held(self) -> None:
        assert self._is_held.wait(PATIENCE_S), f"only {self.count} bytes came"

    def release(self) -> None:
        self._limit = None
        self._goes_on.set()

    def _read_blocks(self, source: socket.socket) -> Iterator[bytes]:
        """Yield each block `delay_s` after it arrived."""
        blocks = iter(lambda: source.recv(BLOCK_BYTES), b"")
        if not self.delay_s:
            yield from blocks
            return
        in_flight: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def receive() -> None:
            with suppress(OSError):
                for data in blocks:
                    in_flight.put((time.monotonic() + self.delay_s, data))
            in_flight.put(None)

        threading.Thread(target=receive, daemon=True).start()
        for due_at, data in iter(in_flight.get, None):
            time.sleep(max(0, due_at - time.monotonic()))
            yield data

    def pump(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            if self.delay_s:  # Nagle's algorithm would add a delay of its own
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for block in self._read_blocks(source):
                data = block
                if self._limit is not None and self.count + len(data) > self._limit:
                    self._is_held.set()
                    self._goes_on.wait()
                if self.bytes_s:
                    time.sleep(len(data) / self.bytes_s)
                if self.garbles_after is not None and self.count > self.garbles_after:
                    self.garbles_after, data = None, data[:-1] + bytes([data[-1] ^ 1])
                target.sendall(data)
                self.count += len(data)
                self.reads += 1
        for end in (source, target):
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
