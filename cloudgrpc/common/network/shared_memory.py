"""Send chunks between a gateway and a node on the same Linux machine through shared memory.

Sending a chunk over gRPC takes more CPU time than encrypting and storing it. Here, the same messages are copied into
a buffer that both processes have mapped, and a Unix socket only announces them. The node still does all the disk I/O,
so a disk that hangs can't stall the gateway.

A connection has its own buffer, and handles one request at a time. If the gateway gives up on a request, it discards
the connection, because the node may still be using the buffer.

Each connection starts with a `ShareMemory` call, so it gets the same authentication as any other request:

    gateway   listens on a new abstract socket, and calls ShareMemory with two random tokens
    node      connects, sends the buffer's descriptor with `node_token`, and responds
    gateway   checks that token, and sends `gateway_token` with every request

The tokens are needed because any process on the machine can see an abstract socket's name.
"""

from __future__ import annotations

import asyncio
import hmac
import math
import mmap
import os
import secrets
import socket
import struct
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.common.system import clock, memory_files
from cloudgrpc.errors import CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    # Takes a method's name and its serialised request, and returns the serialised response. Raises: CloudError.
    RequestHandler = Callable[[str, memoryview], Awaitable[bytes]]
    # Calls ShareMemory, and returns whether the node connected, or None if the node couldn't be asked.
    Invite = Callable[[pb.ShareMemoryRequest], Awaitable[bool | None]]

# Enough for the largest chunk and its message. Only the pages that are used take up memory.
BUFFER_BYTES = 5 << 20
# Per node. Further concurrent requests use gRPC, so a small chunk never waits for a buffer.
MAX_CONNECTIONS = 5
IDLE_S = 10.0
# How long to use only gRPC after a node couldn't connect, for example because it's in another container.
RETRY_S = 600.0

TOKEN_BYTES = 16
# The gateway's token, the method's name and the message's length.
REQUEST_HEADER = struct.Struct(f">{TOKEN_BYTES}s32pI")
# Whether the request succeeded, and the message's length. After a failure, the message is a StoreOutcome.
RESPONSE_HEADER = struct.Struct(">?I")


@dataclass(eq=False)
class _Connection:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    # Unmapped when its last view is released, which may be after the connection has closed.
    buffer: memoryview
    token: bytes

    def send(self, header: bytes, message: bytes) -> None:
        self.buffer[: len(message)] = message
        self.writer.write(header)

    def close(self) -> None:
        self.writer.close()
        # An exception's traceback may keep this object alive until the next garbage collection.
        self.buffer.release()


class SharedMemoryClient:
    """The gateway's connections to the node that listens on `port`."""

    def __init__(self, port: int, invite: Invite) -> None:
        self._port = port
        self._invite = invite
        self._connections: set[_Connection] = set()
        # The unused connections, each with the timer that will close it. The last one is reused first.
        self._idle: dict[_Connection, asyncio.TimerHandle] = {}
        self._request_count = 0
        self._retry_at = -math.inf

    async def call(self, method: str, request: bytes) -> bytes | None:
        """Return the node's response, or None if the caller must send the request over gRPC.

        In that case, the node may already have handled it. Raises: the node's error.
        """
        if self._request_count >= MAX_CONNECTIONS or len(request) > BUFFER_BYTES or clock.monotonic() < self._retry_at:
            return None
        self._request_count += 1
        try:
            connection = self._take_idle() or await self._connect()
            return await self._exchange(connection, method, request) if connection else None
        finally:
            self._request_count -= 1

    def close(self) -> None:
        """Close every connection. Requests in progress return None."""
        self._retry_at = math.inf
        for connection in list(self._connections):
            self._discard(connection)

    async def _exchange(self, connection: _Connection, method: str, request: bytes) -> bytes | None:
        try:
            connection.send(REQUEST_HEADER.pack(connection.token, method.encode(), len(request)), request)
            is_success, length = RESPONSE_HEADER.unpack(await connection.reader.readexactly(RESPONSE_HEADER.size))
        except EOFError, OSError:
            self._discard(connection)
            return None
        except BaseException:
            self._discard(connection)
            raise
        if connection not in self._connections:
            # `close` was called just after the response arrived.
            return None
        response = bytes(connection.buffer[:length])
        self._idle[connection] = asyncio.get_running_loop().call_later(IDLE_S, self._discard, connection)
        if is_success:
            return response
        outcome = pb.StoreOutcome.FromString(response)
        raise rpc.reported_error(outcome.error_code, "INTERNAL", outcome.message, "the node")

    def _take_idle(self) -> _Connection | None:
        while self._idle:
            connection, timer = self._idle.popitem()
            timer.cancel()
            if not (connection.reader.at_eof() or connection.writer.is_closing()):
                return connection
            self._discard(connection)
        return None

    def _discard(self, connection: _Connection) -> None:
        if timer := self._idle.pop(connection, None):
            timer.cancel()
        self._connections.discard(connection)
        connection.close()

    async def _connect(self) -> _Connection | None:
        invitation = pb.ShareMemoryRequest(
            socket_id=secrets.token_bytes(TOKEN_BYTES),
            node_token=secrets.token_bytes(TOKEN_BYTES),
            gateway_token=secrets.token_bytes(TOKEN_BYTES),
        )
        with suppress(OSError), _create_socket() as listener:
            listener.bind(_get_address(self._port, invitation))
            listener.listen()
            is_connected = await self._invite(invitation)
            if is_connected is None:
                return None
            if is_connected:
                connection = await _accept(listener, invitation)
                self._connections.add(connection)
                return connection
        self._retry_at = max(self._retry_at, clock.monotonic() + RETRY_S)
        return None


class SharedMemoryServer:
    """A node's connections to the gateways on its machine. Set `port` to the node's port once it's known."""

    def __init__(self) -> None:
        self.port = 0
        self._tasks: set[asyncio.Task[None]] = set()

    async def connect(self, invitation: pb.ShareMemoryRequest, handle: RequestHandler) -> bool:
        """Connect to the gateway and start handling its requests. Return False if it can't be reached this way."""
        if not memory_files.IS_SUPPORTED:
            return False
        try:
            with ExitStack() as on_failure, ExitStack() as always:
                peer = on_failure.enter_context(_create_socket())
                peer.connect(_get_address(self.port, invitation))
                descriptor = memory_files.create("chunks")
                always.callback(os.close, descriptor)
                os.ftruncate(descriptor, BUFFER_BYTES)
                socket.send_fds(peer, [invitation.node_token], [descriptor])
                connection = await _open_connection(peer, descriptor, invitation)
                on_failure.pop_all()
        except OSError:
            return False
        task = asyncio.create_task(_serve(connection, handle))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return True

    async def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def _serve(connection: _Connection, handle: RequestHandler) -> None:
    try:
        # Keep reading during a request, to cancel it if the gateway gives up. Otherwise, abandoned requests and their
        # sockets would pile up for as long as a disk hangs.
        async with asyncio.TaskGroup() as requests:
            while True:
                token, method, length = REQUEST_HEADER.unpack(await connection.reader.readexactly(REQUEST_HEADER.size))
                if not hmac.compare_digest(token, connection.token):
                    return
                requests.create_task(_respond(connection, handle, method.decode(), length))
    except* EOFError, OSError:
        # The gateway no longer needs this connection.
        pass
    finally:
        connection.close()


async def _respond(connection: _Connection, handle: RequestHandler, method: str, length: int) -> None:
    try:
        with connection.buffer[:length] as message:
            is_success, response = True, await handle(method, message)
    except CloudError as error:
        is_success, response = False, pb.StoreOutcome(error_code=error.code, message=str(error)).SerializeToString()
    if not connection.writer.is_closing():
        connection.send(RESPONSE_HEADER.pack(is_success, len(response)), response)


async def _accept(listener: socket.socket, invitation: pb.ShareMemoryRequest) -> _Connection:
    """Accept the connection that the node has already made. Raises: OSError."""
    with ExitStack() as on_failure, ExitStack() as always:
        peer = on_failure.enter_context(listener.accept()[0])
        peer.setblocking(False)
        token, descriptors, _, _ = socket.recv_fds(peer, TOKEN_BYTES, maxfds=1)
        for descriptor in descriptors:
            always.callback(os.close, descriptor)
        if not descriptors or not hmac.compare_digest(token, invitation.node_token):
            raise ConnectionRefusedError
        connection = await _open_connection(peer, descriptors[0], invitation)
        on_failure.pop_all()
        return connection


async def _open_connection(peer: socket.socket, descriptor: int, invitation: pb.ShareMemoryRequest) -> _Connection:
    buffer = memoryview(mmap.mmap(descriptor, BUFFER_BYTES, trackfd=False))
    reader, writer = await asyncio.open_unix_connection(sock=peer)
    return _Connection(reader, writer, buffer, invitation.gateway_token)


def _create_socket() -> socket.socket:
    return socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)


def _get_address(port: int, invitation: pb.ShareMemoryRequest) -> str:
    """Return the socket's abstract name. It includes the port, so a node behind a proxy keeps using that proxy."""
    return f"\0cloudgrpc-{port}-{invitation.socket_id.hex()}"
