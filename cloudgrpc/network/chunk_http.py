"""Speak the part of HTTP/1.1 in which chunks travel between clients and nodes.

    GET /chunks/ID    Ticket                              -> 200, the encrypted chunk
    PUT /chunks/ID    Ticket, Checksum, Content-Length    -> 200, Receipt

The standard library has no deadline for a whole message, so a trickling peer could hold a thread. h11 copies bodies.
"""

from __future__ import annotations

import os
import select
import socket
import ssl
import time
from contextlib import suppress

PATH = "/chunks/"
HEAD_BYTES = 2048
PIECE_BYTES = 256 << 10


def tune(connected: socket.socket, *, is_loopback: bool) -> None:
    """Set the options of a new connection. Raises: OSError."""
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if is_loopback:
        # Where BBR is the default, its timers take two fifths of a sender's CPU time, and here no line needs pacing.
        with suppress(AttributeError, OSError):
            connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")


class ChunkConnection:
    """One end of a connection. Methods raise OSError, which is a TimeoutError once the allowed time is over."""

    def __init__(self, connected: socket.socket) -> None:
        self.socket = connected
        self._ahead = b""  # arrived together with a head
        self._silence_s = self._ends_at = 0.0

    def allow(self, total_s: float, silence_s: float) -> None:
        """Limit the time of all that follows, and of each pause in it."""
        self._ends_at, self._silence_s = time.monotonic() + total_s, silence_s

    def read_head(self) -> tuple[list[str], dict[str, str]]:
        """Return the three parts of the first line, and the headers by their names in lower case."""
        while b"\r\n\r\n" not in self._ahead:
            if len(self._ahead) >= HEAD_BYTES:
                raise ConnectionError("the headers are too long")
            buffer = memoryview(bytearray(HEAD_BYTES - len(self._ahead)))
            self._ahead += buffer[: self._receive(buffer)]
        head, _, self._ahead = self._ahead.partition(b"\r\n\r\n")
        first, *lines = head.decode("latin-1").split("\r\n")
        parts = first.split(" ", 2)
        if len(parts) != 3:
            raise ConnectionError("this is not HTTP")
        pairs = (line.partition(":") for line in lines)
        return parts, {name.lower(): value.strip() for name, _, value in pairs}

    def read_body(self, buffer: memoryview) -> None:
        at = min(len(self._ahead), len(buffer))
        buffer[:at], self._ahead = self._ahead[:at], self._ahead[at:]
        if isinstance(self.socket, ssl.SSLSocket):
            at += self._receive_records(self.socket, buffer[at:])
        while at < len(buffer):
            at += self._receive(buffer[at:])

    def send_head(self, first: str, length: int, **headers: str) -> None:
        lines = [first, f"content-length: {length}", *(f"{name}: {value}" for name, value in headers.items())]
        self.send("\r\n".join([*lines, "", ""]).encode())

    def send(self, data: bytes | memoryview) -> None:
        self._set_timeout()
        self.socket.sendall(data)

    def send_file(self, descriptor: int, offset: int, length: int) -> None:
        end = offset + length
        while offset < end:
            if isinstance(self.socket, ssl.SSLSocket):
                piece = os.pread(descriptor, min(PIECE_BYTES, end - offset), offset)
                self.send(piece)
                sent = len(piece)
            else:
                sent = self._send_without_copy(descriptor, offset, end - offset)
            if not sent:
                raise ConnectionError("the file ends early")
            offset += sent

    def interrupt(self) -> None:
        """Make the thread that uses the connection fail."""
        with suppress(OSError):
            # SSLSocket's own method would drop the encryption while that thread may still send.
            socket.socket.shutdown(self.socket, socket.SHUT_RDWR)

    def _send_without_copy(self, descriptor: int, offset: int, length: int) -> int:
        writable = select.poll()
        writable.register(self.socket, select.POLLOUT)
        while writable.poll(self._set_timeout() * 1000):
            with suppress(BlockingIOError):
                return os.sendfile(self.socket.fileno(), descriptor, offset, length)
        raise TimeoutError

    def _receive(self, buffer: memoryview) -> int:
        self._set_timeout()
        if count := self.socket.recv_into(buffer):
            return count
        raise ConnectionError("the connection has ended")

    def _receive_records(self, secured: ssl.SSLSocket, buffer: memoryview) -> int:
        """Receive while the deadline is far. TLS brings only 16 KiB with each call, so the loop must be short."""
        at, length, until = 0, len(buffer), self._ends_at - self._set_timeout()
        while at < length and time.monotonic() < until and (count := secured.recv_into(buffer[at:], length - at)):
            at += count
        return at

    def _set_timeout(self) -> float:
        timeout_s = min(self._silence_s, self._ends_at - time.monotonic())
        if timeout_s <= 0:
            raise TimeoutError
        if timeout_s != self.socket.gettimeout():
            self.socket.settimeout(timeout_s)
        return timeout_s
