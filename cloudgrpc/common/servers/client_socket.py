"""Read from and write to a client connection, and track how long it has been idle or too slow."""

from __future__ import annotations

import asyncio
import socket
import struct
import sys
from collections import deque
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system import clock

if TYPE_CHECKING:
    from collections.abc import Iterator

# The limit on received but unread bytes. Beyond this, the client has to wait.
MAX_UNREAD_BYTES = 256 << 10

# Each wake-up costs as much as encrypting 100 KiB, so let the kernel accumulate this much of a slow request body first.
MAX_GATHER_BYTES = 256 << 10

# The number of bytes that may have left the kernel but still be waiting for the rest of their TLS record.
TLS_RECORD_BYTES = 17 << 10

# How long a client may go without reading any of a response. File transfers have their own timeout.
STALL_TIMEOUT_S = 120.0

# The minimum speed. The time by which a transfer falls behind it counts as wasted (see `ClientSocket.wasted_s`).
MIN_BYTES_PER_S = 1000

# How long a large write may take to reach a phone, with no visible progress in the meantime.
WRITE_GRACE_S = 30.0

# How much of the time that a client spends waiting for the server counts towards `ClientSocket.wasted_s`.
SERVER_TIME_WEIGHT = 0.05

# The position of the acknowledged byte count in Linux's `tcp_info`.
BYTES_ACKED = struct.Struct("120xQ")


class ClientSocket(asyncio.Protocol):
    """A client's connection.

    `endpoints` contains the scheme and both addresses, under their ASGI keys. `gather_s` is the maximum time to wait
    for more bytes to accumulate. `is_proxy` says whether the client is a trusted proxy.
    """

    def __init__(self, endpoints: dict[str, Any], gather_s: float, *, is_proxy: bool) -> None:
        self.is_proxy = is_proxy
        self.endpoints = endpoints
        self._gather_s = gather_s
        # True while no request is being handled.
        self.is_idle = True
        self._transport: Any = None
        self._socket: Any = None
        self._received = deque[bytes]()
        # The read position within the first received buffer.
        self._offset = 0
        self._ahead_bytes = 0
        self._readable = asyncio.Event()
        self._writable = asyncio.Event()
        self._lost = asyncio.Event()
        self._writable.set()
        self._is_reading = False
        self._held_back_bytes = TLS_RECORD_BYTES if endpoints["scheme"] == "https" else 0
        self._useful_until = clock.monotonic()
        self._responding: asyncio.Task[Any] | None = None

    def switch_to_plain_http(self) -> None:
        """Record that the client didn't start a TLS handshake. Call this before any data is read."""
        self.endpoints["scheme"] = "http"
        self._held_back_bytes = 0

    def wasted_s(self, now: float) -> float:
        """Return how long the connection has been idle or too slow. Negative during a large write."""
        awaits_client = self.is_idle or self._is_reading or not self._writable.is_set()
        return (now - self._useful_until) * (1 if awaits_client else SERVER_TIME_WEIGHT)

    @contextmanager
    def idle(self) -> Iterator[None]:
        """Mark the connection as idle for this block, so that the client's bytes don't count as progress."""
        self.is_idle = True
        self._useful_until = clock.monotonic()
        yield
        self.is_idle = False
        self._useful_until = clock.monotonic()

    async def wait_for_data(self, expected_bytes: int = 0) -> None:
        """Wait until there's something to read.

        `expected_bytes` is how many bytes the client will send without waiting for a response.

        Raises: ConnectionError at the end of the stream.
        """
        while not self._received:
            if self._lost.is_set():
                raise ConnectionResetError
            self._readable.clear()
            self._is_reading = True
            try:
                await self._wait_readable(min(expected_bytes - self._held_back_bytes, MAX_GATHER_BYTES))
            finally:
                self._is_reading = False

    async def read(self, max_bytes: int, expected_bytes: int = 0) -> bytes:
        """Return the next bytes from the client, waiting as `wait_for_data` does. Raises: ConnectionError."""
        await self.wait_for_data(expected_bytes)
        data = self._received[0][self._offset : self._offset + max_bytes]
        self._offset += len(data)
        if self._offset == len(self._received[0]):
            self._offset = 0
            self._adjust_unread_count(-len(self._received.popleft()))
        self._record_progress(len(data), 0)
        return data

    def acknowledge(self) -> None:
        """Acknowledge what has arrived now, instead of after Linux's 40 ms delay.

        A client with Nagle's algorithm, such as Nextcloud's desktop app, holds back a small body until then.
        """
        if sys.platform == "linux" and not self._lost.is_set():
            # The socket may have just been closed.
            with suppress(OSError, ValueError):
                self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)

    def unread(self, data: bytes) -> None:
        """Push back the end of the most recent read, so that it's read again."""
        if self._offset >= len(data):
            self._offset -= len(data)
        else:
            self._received.appendleft(data[: len(data) - self._offset])
            self._adjust_unread_count(len(data) - self._offset)
            self._offset = 0

    def write(self, data: bytes | memoryview) -> None:
        if not self._transport.is_closing():
            self._transport.write(data)
            self._record_progress(len(data), WRITE_GRACE_S)

    async def drain(self) -> None:
        """Wait until the client can accept more data.

        Raises: CancelledError if the client has disconnected or stopped reading.
        """
        await self._wait_while_delivering(self._writable)
        if self._transport.is_closing():
            raise asyncio.CancelledError

    def get_delivered_bytes(self) -> int:
        """Return how many bytes the client has acknowledged, or 0 if the OS doesn't report it.

        TLS and the kernel buffer megabytes, so a slow client makes progress long before a write returns.
        """
        if sys.platform == "linux" and not self._lost.is_set():
            # The socket may have just been closed.
            with suppress(OSError, ValueError, struct.error):
                info = self._socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, BYTES_ACKED.size)
                return int(BYTES_ACKED.unpack(info)[0])
        return 0

    async def finish(self) -> None:
        """Close the connection, and wait until all buffered data has been sent."""
        self.close()
        await self._wait_while_delivering(self._lost)

    def cancel_when_lost(self, task: asyncio.Task[Any] | None) -> None:
        self._responding = task

    def is_lost(self) -> bool:
        return self._lost.is_set()

    async def wait_lost(self) -> None:
        await self._lost.wait()

    def close(self) -> None:
        """Close the connection once all buffered data has been sent."""
        if not self._transport.is_closing():
            self._transport.close()

    def abort(self) -> None:
        if self._transport and not self._lost.is_set():
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport
        self._socket = transport.get_extra_info("socket")

    def data_received(self, data: bytes) -> None:
        self._received.append(data)
        self._adjust_unread_count(len(data))
        self._readable.set()

    def connection_lost(self, _exc: Exception | None) -> None:
        for event in (self._lost, self._readable, self._writable):
            event.set()
        if self._responding:
            self._responding.cancel()

    def pause_writing(self) -> None:
        self._writable.clear()

    def resume_writing(self) -> None:
        self._writable.set()

    async def _wait_readable(self, min_bytes: int) -> None:
        """Wait for data. On Linux, let a large `min_bytes` accumulate first to save wake-ups (SO_RCVLOWAT).

        After `gather_s`, the threshold drops back to one byte, so that a slow sender isn't mistaken for a silent one.
        """
        if min_bytes <= TLS_RECORD_BYTES or sys.platform != "linux":
            await self._readable.wait()
            return
        self._set_low_watermark(min_bytes)
        timer = asyncio.get_running_loop().call_later(self._gather_s, self._set_low_watermark, 1)
        try:
            await self._readable.wait()
        finally:
            timer.cancel()
            self._set_low_watermark(1)

    def _set_low_watermark(self, min_bytes: int) -> None:
        if not self._transport.is_closing():
            # The socket may have just been closed.
            with suppress(OSError, ValueError):
                self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, min_bytes)

    async def _wait_while_delivering(self, event: asyncio.Event) -> None:
        """Wait for an event, aborting the connection if the client stops receiving data."""
        while not event.is_set():
            before = self.get_delivered_bytes()
            try:
                async with asyncio.timeout(STALL_TIMEOUT_S):
                    await event.wait()
            except TimeoutError:
                if self.get_delivered_bytes() <= before:
                    self.abort()
                    raise asyncio.CancelledError from None

    def _adjust_unread_count(self, delta_bytes: int) -> None:
        """Update the count of unread bytes, and pause reading while it exceeds `MAX_UNREAD_BYTES`."""
        was_full = self._ahead_bytes > MAX_UNREAD_BYTES
        self._ahead_bytes += delta_bytes
        if was_full != (self._ahead_bytes > MAX_UNREAD_BYTES) and not self._transport.is_closing():
            (self._transport.resume_reading if was_full else self._transport.pause_reading)()

    def _record_progress(self, moved_bytes: int, ahead_s: float) -> None:
        """Credit the connection with the time these bytes take at the minimum speed, up to `ahead_s` from now."""
        if not self.is_idle:
            self._useful_until = min(self._useful_until + moved_bytes / MIN_BYTES_PER_S, clock.monotonic() + ahead_s)
