"""Fetch chunks from other nodes, reusing one connection for the copies made by an upload or repair."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.errors import NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.chunks.base import Chunk

# Connections are short-lived because the source's certificate is only checked when connecting.
KEPT_S = 3.0

# A node's ID, host and port.
Address = tuple[str, str, int]


class Source(Protocol):
    """Another node that chunks can be fetched from."""

    async def get(self, chunk_id: str) -> Chunk: ...

    async def close(self) -> None: ...


@dataclass
class _Connection:
    source: Source
    # A reference count: one per request in progress, plus one for the task that keeps the connection open.
    users: int = 1

    async def release(self) -> None:
        self.users -= 1
        if not self.users:
            await self.source.close()


class CopySources:
    """A pool of short-lived connections to other nodes.

    `reach(node_id, host, port)` connects to a node. If `node_id` is "", any node at that address is accepted.
    """

    def __init__(self, reach: Callable[[str, str, int], Source]) -> None:
        self._reach = reach
        self._open: dict[Address, _Connection] = {}
        # Keeps the tasks alive, because the event loop only holds weak references to them.
        self._keeping: set[asyncio.Task[None]] = set()

    async def get(self, address: Address, chunk_id: str) -> Chunk:
        """Return a verified chunk. Raises: the source's error; NodeUnavailable."""
        connection = self._open.get(address) or self._connect(address)
        connection.users += 1
        try:
            return await connection.source.get(chunk_id)
        except NodeUnavailable:
            # Drop the connection, because gRPC would fail further requests on it even if the node is back.
            self._forget(address, connection)
            raise
        finally:
            await connection.release()

    def _connect(self, address: Address) -> _Connection:
        connection = _Connection(self._reach(*address))
        self._open[address] = connection
        task = asyncio.create_task(self._keep(address, connection))
        self._keeping.add(task)
        task.add_done_callback(self._keeping.discard)
        return connection

    async def _keep(self, address: Address, connection: _Connection) -> None:
        try:
            await asyncio.sleep(KEPT_S)
        finally:
            self._forget(address, connection)
            await connection.release()

    def _forget(self, address: Address, connection: _Connection) -> None:
        if self._open.get(address) is connection:
            del self._open[address]
