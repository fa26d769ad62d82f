"""Fetch chunks from other nodes. The copies of an upload or a repair share a connection."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.errors import NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.chunks.base import Chunk

# A connection is kept only briefly, because only a new one checks the source's certificate.
KEPT_S = 3.0

# An address is a node's ID, its host and its port.
Address = tuple[str, str, int]


class Source(Protocol):
    """Another node, from which chunks are fetched."""

    async def get(self, chunk_id: str) -> Chunk: ...

    async def close(self) -> None: ...


@dataclass
class _Connection:
    source: Source
    # The users are the connection's calls, and the task that keeps it open.
    users: int = 1

    async def release(self) -> None:
        self.users -= 1
        if not self.users:
            await self.source.close()


class CopySources:
    """`reach(node_id, host, port)` connects to a node. If `node_id` is "", any node at that address is accepted."""

    def __init__(self, reach: Callable[[str, str, int], Source]) -> None:
        self._reach = reach
        self._open: dict[Address, _Connection] = {}
        # This set keeps the tasks alive, because the event loop holds only weak references to them.
        self._keeping: set[asyncio.Task[None]] = set()

    async def get(self, address: Address, chunk_id: str) -> Chunk:
        """Return a verified chunk. Raises: the source's error; NodeUnavailable."""
        connection = self._open.get(address) or self._connect(address)
        connection.users += 1
        try:
            return await connection.source.get(chunk_id)
        except NodeUnavailable:
            # The connection is dropped, because gRPC would fail its next calls even if the node is back.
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
