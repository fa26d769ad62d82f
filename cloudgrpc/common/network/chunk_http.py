"""The subset of HTTP/1.1 used to transfer chunks between clients and nodes.

    GET /chunks/ID    Ticket                                      -> 200, the encrypted chunk
    PUT /chunks/ID    Ticket, Checksum, Content-Length, Onward    -> 200, Receipt, Onward-Receipts

The standard library has no deadline for a whole message, so a peer that trickles data could tie up a thread, and h11
copies message bodies. TLS runs on memory buffers, because an SSLSocket makes a system call for every 16 KiB, which uses
50% more CPU time.
"""

from __future__ import annotations

import os
import select
import socket
import ssl
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc

if TYPE_CHECKING:
    from collections.abc import Callable

PATH = "/chunks/"
MAX_HEAD_BYTES = 2048

# Larger pieces wouldn't fit in the CPU cache.
PIECE_BYTES = 256 << 10


def tune(connected: socket.socket, *, is_loopback: bool) -> None:
    """Set the socket options for a new connection. Raises: OSError."""
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if is_loopback:
        # Where BBR is the default, its timers use 40% of the sender's CPU time, and loopback doesn't need pacing.
        with suppress(AttributeError, OSError):
            connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")


def connect(host: str, port: int, context: ssl.SSLContext | None, name: str, timeout_s: float) -> ChunkConnection:
    """Connect to a node. If `context` is given, the node's certificate must match `name`. Raises: OSError."""
    try:
        connection = ChunkConnection(socket.create_connection((host.strip("[]"), port), timeout_s))
    except ValueError as error:
        raise ConnectionError("the node's address is invalid") from error
    try:
        tune(connection.socket, is_loopback=rpc.is_loopback(host))
        if context:
            connection.set_timeouts(timeout_s, timeout_s)
            connection.start_tls(context, name)
    except BaseException:
        connection.close()
        raise
    return connection


def create_client_context(ca_certificates: bytes) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=ca_certificates.decode())
    return context


class ChunkConnection:
    """One end of a connection. Methods raise OSError on failure, or TimeoutError if a time limit is exceeded."""

    def __init__(self, connected: socket.socket) -> None:
        self.socket = connected
        # Unread bytes that arrived along with a message's headers.
        self._ahead = b""
        self._silence_s = 0.0
        self._ends_at = 0.0
        self._tls: ssl.SSLObject | None = None
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()

    def start_tls(self, context: ssl.SSLContext, name: str | None = None) -> None:
        """Perform the TLS handshake, as a client of the server `name`, or as the server if `name` is None."""
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=name is None, server_hostname=name)
        while True:
            try:
                return self._tls.do_handshake()
            except ssl.SSLWantReadError:
                pass
            finally:
                # After a failure, this sends the TLS alert that explains it.
                self._send_raw(self._outgoing.read())
            self._receive_records()

    def set_timeouts(self, total_s: float, silence_s: float) -> None:
        """Set an overall time limit and an idle timeout for the operations that follow."""
        self._ends_at = time.monotonic() + total_s
        self._silence_s = silence_s

    def read_head(self) -> tuple[list[str], dict[str, str]]:
        """Return the three parts of the start line, and the headers keyed by lower-case name."""
        while b"\r\n\r\n" not in self._ahead:
            if len(self._ahead) >= MAX_HEAD_BYTES:
                raise ConnectionError("the headers are too long")
            buffer = memoryview(bytearray(MAX_HEAD_BYTES - len(self._ahead)))
            self._ahead += buffer[: self._receive(buffer)]
        head, _, self._ahead = self._ahead.partition(b"\r\n\r\n")
        start_line, *lines = head.decode("latin-1").split("\r\n")
        parts = start_line.split(" ", 2)
        if len(parts) != 3:
            raise ConnectionError("the data received isn't valid HTTP")
        pairs = (line.partition(":") for line in lines)
        return parts, {name.lower(): value.strip() for name, _, value in pairs}

    def read_body(self, buffer: memoryview) -> None:
        filled = min(len(self._ahead), len(buffer))
        buffer[:filled] = self._ahead[:filled]
        self._ahead = self._ahead[filled:]
        while filled < len(buffer):
            filled += self._receive(buffer[filled:])

    def send_head(self, first: str, length: int, **headers: str) -> None:
        header_lines = (f"{name.replace('_', '-')}: {value}" for name, value in headers.items() if value)
        lines = [first, f"content-length: {length}", *header_lines]
        self.send("\r\n".join([*lines, "", ""]).encode())

    def send(self, data: bytes | memoryview, on_sent: Callable[[int], None] = lambda _: None) -> None:
        """Send `data`, calling `on_sent` with the number of bytes in each write, including TLS overhead."""
        for start in range(0, len(data), PIECE_BYTES):
            piece = data[start : start + PIECE_BYTES]
            if self._tls:
                self._tls.write(piece)
                piece = self._outgoing.read()
            self._send_raw(piece, on_sent)

    def send_file(self, descriptor: int, offset: int, length: int) -> None:
        end = offset + length
        while offset < end:
            if self._tls:
                piece = os.pread(descriptor, min(PIECE_BYTES, end - offset), offset)
                self.send(piece)
                sent = len(piece)
            else:
                sent = self._send_without_copy(descriptor, offset, end - offset)
            if not sent:
                raise ConnectionError("unexpected end of file")
            offset += sent

    def interrupt(self) -> None:
        """Shut down the socket, so that the thread using the connection gets an error."""
        with suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.socket.close()

    def _send_raw(self, data: bytes | memoryview, on_sent: Callable[[int], None] = lambda _: None) -> None:
        remaining = memoryview(data)
        # Not `sendall`, because its timeout would apply to the whole piece rather than to idle time.
        while remaining:
            self._set_timeout()
            sent = self.socket.send(remaining)
            remaining = remaining[sent:]
            on_sent(sent)

    def _send_without_copy(self, descriptor: int, offset: int, length: int) -> int:
        """Wait until the socket is writable, call sendfile once, and return how many bytes it sent."""
        writable = select.poll()
        writable.register(self.socket, select.POLLOUT)
        while writable.poll(self._set_timeout() * 1000):
            with suppress(BlockingIOError):
                return os.sendfile(self.socket.fileno(), descriptor, offset, length)
        raise TimeoutError

    def _receive(self, buffer: memoryview) -> int:
        """Read the available data into the start of `buffer`, and return the number of bytes read."""
        if self._tls is None:
            self._set_timeout()
            return _raise_if_closed(self.socket.recv_into(buffer))
        filled = 0
        length = len(buffer)
        read = self._tls.read
        while not filled:
            try:
                # Each call returns at most 16 KiB.
                while filled < length:
                    filled += _raise_if_closed(read(length - filled, buffer[filled:]))  # type: ignore[arg-type]  # it returns a count
            except ssl.SSLWantReadError:
                if not filled:
                    self._receive_records()
        return filled

    def _receive_records(self) -> None:
        self._set_timeout()
        _raise_if_closed(self._incoming.write(self.socket.recv(PIECE_BYTES)))

    def _set_timeout(self) -> float:
        timeout_s = min(self._silence_s, self._ends_at - time.monotonic())
        if timeout_s <= 0:
            raise TimeoutError
        if timeout_s != self.socket.gettimeout():
            self.socket.settimeout(timeout_s)
        return timeout_s


def _raise_if_closed(count: int) -> int:
    if not count:
        raise ConnectionError("the connection was closed")
    return count
