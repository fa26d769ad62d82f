"""Fetch chunks from other nodes, reusing one connection for the copies made by an upload or repair."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.errors import NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.common.chunks.base import ChunkData

# Connections are short-lived because the source's certificate is only checked when connecting.
CONNECTION_LIFETIME_S = 3.0

# A node's ID, host and port.
Address = tuple[str, str, int]


class CopySource(Protocol):
    """Another node that chunks can be fetched from."""

    async def get(self, chunk_id: str) -> ChunkData: ...

    async def close(self) -> None: ...


@dataclass
class _SourceConnection:
    source: CopySource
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

    def __init__(self, reach: Callable[[str, str, int], CopySource]) -> None:
        self._reach = reach
        self._open: dict[Address, _SourceConnection] = {}
        # Keeps the tasks alive, because the event loop only holds weak references to them.
        self._keeping: set[asyncio.Task[None]] = set()

    async def get(self, address: Address, chunk_id: str) -> ChunkData:
        """Return a verified chunk. Raises: the source's error; NodeUnavailable."""
        connection = self._open.get(address) or self._connect(address)
        connection.users += 1
        try:
            return await connection.source.get(chunk_id)
        except NodeUnavailable:
            # Drop the connection, because gRPC would fail further requests on it even if the node is back.
            self._remove_from_pool(address, connection)
            raise
        finally:
            await connection.release()

    def _connect(self, address: Address) -> _SourceConnection:
        connection = _SourceConnection(self._reach(*address))
        self._open[address] = connection
        task = asyncio.create_task(self._expire_later(address, connection))
        self._keeping.add(task)
        task.add_done_callback(self._keeping.discard)
        return connection

    async def _expire_later(self, address: Address, connection: _SourceConnection) -> None:
        try:
            await asyncio.sleep(CONNECTION_LIFETIME_S)
        finally:
            self._remove_from_pool(address, connection)
            await connection.release()

    def _remove_from_pool(self, address: Address, connection: _SourceConnection) -> None:
        if self._open.get(address) is connection:
            del self._open[address]
