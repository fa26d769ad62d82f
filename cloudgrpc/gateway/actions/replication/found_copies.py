"""Verify files that a node lists but that don't count as copies, so that a chunk isn't called lost while it exists."""

from __future__ import annotations

from itertools import compress
from typing import TYPE_CHECKING

from cloudgrpc.errors import NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from cloudgrpc.core.replication.scrub import ExpectedChunk
    from cloudgrpc.gateway.actions.nodes.nodes import NodeClient

# Small enough for a slow disk to respond within seconds, so that a dropped connection wastes little work.
CHUNKS_PER_REQUEST = 32


async def iter_intact(store: NodeClient, chunks: Sequence[ExpectedChunk]) -> AsyncIterator[list[str]]:
    """Have a node read these chunks without sending them, and yield the IDs of the intact ones in batches.

    Raises: CloudError if the node couldn't tell whether a chunk is intact.
    """
    while chunks:
        outcomes = (await store.verify(chunks[:CHUNKS_PER_REQUEST])).outcomes
        if intact := [chunk.chunk_id for chunk in compress(chunks, (error is None for error in outcomes))]:
            yield intact
        for error in outcomes:
            if isinstance(error, NodeUnavailable):
                raise error
        if not outcomes:
            raise NodeUnavailable(node_id=store.name, reason="it didn't verify any chunks")
        chunks = chunks[len(outcomes) :]
