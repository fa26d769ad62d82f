"""Store one chunk on the wanted number of nodes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.chunks.replicated import ReplicatedStore
from cloudgrpc.errors import DiskFull, NodesTooFew, PoolFull, QuorumMissed

if TYPE_CHECKING:
    from cloudgrpc.actions.nodes.nodes import Nodes, Placing
    from cloudgrpc.chunks.base import Chunk
    from cloudgrpc.errors import CloudError


@dataclass(frozen=True)
class StoredCopies:
    """Where a chunk was stored. `node_ids`: nodes that have it on disk; `quorum`: how many copies were required."""

    node_ids: tuple[str, ...]
    quorum: int


async def store(nodes: Nodes, chunk: Chunk, placing: Placing | None = None) -> StoredCopies:
    """Choose nodes and send the chunk to all of them at once. A node that fails is replaced by another one.

    `placing`: the nodes, if they are chosen already. Raises: NodesTooFew, PoolFull, QuorumMissed.
    """
    placing = placing or await nodes.place(len(chunk.data))
    heard_at = {store.name: nodes.heard_at(store.name) for store in placing.stores}
    troubles: list[CloudError] = []

    def report(name: str, chunk_id: str, error: CloudError) -> None:
        troubles.append(error)
        nodes.report(name, chunk_id, error)

    try:
        names = await ReplicatedStore(placing.stores, placing.wanted, placing.quorum, report).put(chunk)
    except QuorumMissed as error:
        if not all(isinstance(trouble, DiskFull) for trouble in troubles):
            raise
        # The nodes had less free storage than they last reported.
        usable = len(placing.stores) - len(troubles)
        raise nodes.lack_of_nodes(len(chunk.data), usable, placing.quorum, set(heard_at)) from error
    for name in names:
        nodes.note_placed(name, len(chunk.data), heard_at[name])
    return StoredCopies(names, placing.quorum)


async def place_together(nodes: Nodes, length: int) -> Placing | None:
    """Choose the same nodes for small chunks, which saves calls. Return None if too few have room for all of them."""
    try:
        placing = await nodes.place(length)
    except (NodesTooFew, PoolFull):
        return None
    return placing if len(placing.stores) >= placing.wanted else None
