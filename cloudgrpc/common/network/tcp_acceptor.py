"""Accept TCP connections in an event loop without losing any on cancellation.

The loop's own `sock_accept` passes the connection through a future, and leaks it if that future is cancelled.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import socket

log = logging.getLogger(__name__)

# How long the listener pauses after failing to accept, for example because it ran out of file descriptors.
RETRY_S = 0.1


async def accept(listener: socket.socket) -> tuple[socket.socket, tuple[Any, ...]]:
    """Wait for the next connection, and return it with the peer's address. Both sockets are non-blocking.

    The caller must hand the connection over to its owner before awaiting anything else.
    """
    while True:
        try:
            accepted, peer = listener.accept()
        except BlockingIOError:
            await wait_until_readable(listener)
        except OSError as error:
            log.debug("couldn't accept a client connection: %s", error)
            await asyncio.sleep(RETRY_S)
        else:
            accepted.setblocking(False)
            return accepted, peer


async def wait_until_readable(sock: socket.socket) -> None:
    loop = asyncio.get_running_loop()
    is_readable = asyncio.Event()
    loop.add_reader(sock.fileno(), is_readable.set)
    try:
        await is_readable.wait()
    finally:
        loop.remove_reader(sock.fileno())
