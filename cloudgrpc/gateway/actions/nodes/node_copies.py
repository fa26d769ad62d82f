"""Copy a chunk from one node to another. If the target can't reach the source, the gateway relays the chunk."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.common.chunks.base import ChunkStore
from cloudgrpc.common.network import rpc
from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.node_registration import TUNNEL
from cloudgrpc.errors import ChunkCorrupt, CloudError, NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

# Each relayed copy holds a chunk in the gateway's memory.
MAX_CONCURRENT_RELAYS = 4

# After a target fails to reach a source, how long to wait before asking it to try again.
DIRECT_RETRY_DELAY_S = 600.0


class CopyingStore(ChunkStore, Protocol):
    """A node's chunk store that can fetch chunks from other nodes."""

    async def copy_from(self, chunk_id: str, checksum: str, host: str, port: int, source_id: str = "") -> None: ...


class NodeCopies:
    def __init__(self, store: Callable[[NodeState], CopyingStore], get_route: Callable[[NodeState], str]) -> None:
        self._store = store
        self._get_route = get_route
        self._relays = asyncio.Semaphore(MAX_CONCURRENT_RELAYS)
        self._relay_until: dict[tuple[str, str], float] = {}

    async def copy(self, chunk_id: str, checksum: str, source: NodeState, target: NodeState) -> None:
        """Have the target fetch a chunk from the source, or relay it if the target can't reach the source.

        Raises: the same errors as `copy_from`. `is_told` is set on errors from the source and errors reported by the
        target. If it isn't set, this gateway couldn't reach the target.
        """
        pair = source.node_id, target.node_id
        is_at_gateway = rpc.is_loopback(source.host) and self._get_route(target) == TUNNEL
        if self._get_route(source) == TUNNEL or is_at_gateway or clock.monotonic() < self._relay_until.get(pair, 0):
            await self._relay(chunk_id, checksum, source, target)
            return
        try:
            await self._store(target).copy_from(chunk_id, checksum, source.host, source.port, source.node_id)
        except NodeUnavailable as error:
            if not error.is_told:
                raise
            await self._relay(chunk_id, checksum, source, target)
            self._relay_until[pair] = clock.monotonic() + DIRECT_RETRY_DELAY_S

    async def _relay(self, chunk_id: str, checksum: str, source: NodeState, target: NodeState) -> None:
        """Read a chunk from the source, verify it, and write it to the target.

        Errors from the source are re-raised using `with_message`, which sets `is_told`. This lets the caller
        distinguish them from a failure to reach the target.
        """
        async with self._relays:
            try:
                chunk = await self._store(source).get(chunk_id)
                if chunk.checksum != checksum:
                    raise ChunkCorrupt(chunk_id=chunk_id)
            except CloudError as error:
                raise type(error).with_message(str(error)) from error
            await self._store(target).put(chunk)
