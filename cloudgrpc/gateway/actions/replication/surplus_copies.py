"""Mark surplus copies for deletion, but only after verifying that the remaining copies are intact."""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.core.replication import scrub
from cloudgrpc.core.replication.scrub import ExpectedChunk
from cloudgrpc.core.replication.spread import find_surplus
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError, DiskFailed
from cloudgrpc.gateway.actions.replication.chunk_copier import BATCH, Throttle
from cloudgrpc.gateway.meta.replication import copies, spread
from cloudgrpc.gateway.meta.replication.spread import SurplusCopy

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.core.replication.spread import CopyDistribution
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.actions.replication.chunk_copier import Stop
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.replication.spread import ChunkLocations

    # Maps each chunk ID to the nodes whose copies should be deleted.
    NodesByChunk = Mapping[str, Sequence[str]]

log = logging.getLogger(__name__)

# Larger than any chunk, so using it as a length limit matches every chunk.
ANY_LENGTH = 1 << 62


class SurplusCopies:
    """Marks surplus copies for deletion once enough other copies are known to be intact.

    `mib_s` is the maximum rate at which each node reads copies to verify them. `busy` returns the load that users are
    putting on the gateway, from 0 to 1.
    """

    def __init__(
        self, database: Database, nodes: NodeRegistry, mib_s: float, busy: Callable[[], float], metrics: ProcessMetrics
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._throttles: defaultdict[str, Throttle] = defaultdict(lambda: Throttle(mib_s, busy))
        self._batch_bytes = Throttle(mib_s, busy).batch_bytes
        self._metrics = metrics

    async def drop_surplus(self, distribution: CopyDistribution, stop: Stop) -> int:
        """Mark one batch of surplus copies for deletion, and return how many were marked."""
        groups = [
            group
            for group in distribution.groups
            if find_surplus(group.holders, distribution.members, distribution.wanted)
        ]
        if not groups:
            return 0
        chunks = limit_to_bytes(
            await self._db.read(spread.find_chunks, [(groups, ANY_LENGTH)], BATCH), self._batch_bytes
        )
        to_drop = {
            chunk.chunk_id: find_surplus(chunk.holders, distribution.members, distribution.wanted) for chunk in chunks
        }
        return await self.drop_copies(
            distribution, [chunk for chunk in chunks if to_drop[chunk.chunk_id]], to_drop, stop
        )

    async def drop_from_draining_nodes(self, distribution: CopyDistribution, stop: Stop) -> int:
        """Mark copies on draining nodes for deletion if no file uses their chunks, and return the count.

        A copy on another node is kept until the chunk's grace period is over.
        """
        dropped = 0
        for node in distribution.members.values():
            if node.is_online and not node.is_staying:
                chunks = await self._db.read(spread.find_unreferenced_on, node.node_id, BATCH)
                chunks = limit_to_bytes(
                    [chunk for chunk in chunks if self._find_reliable_nodes(distribution, chunk, [])], self._batch_bytes
                )
                dropped += await self.drop_copies(
                    distribution, chunks, {chunk.chunk_id: [node.node_id] for chunk in chunks}, stop
                )
        return dropped

    async def drop_copies(
        self, distribution: CopyDistribution, chunks: Sequence[ChunkLocations], to_drop: NodesByChunk, stop: Stop
    ) -> int:
        """Mark the copies in `to_drop` for deletion if enough others are intact, and return the count."""
        if not chunks:
            return 0
        keepers = {
            chunk.chunk_id: self._find_reliable_nodes(distribution, chunk, to_drop[chunk.chunk_id]) for chunk in chunks
        }
        by_node: defaultdict[str, list[ExpectedChunk]] = defaultdict(list)
        for chunk in chunks:
            for node_id in keepers[chunk.chunk_id]:
                by_node[node_id].append(ExpectedChunk(chunk.chunk_id, chunk.checksum, chunk.length))
        results = await asyncio.gather(
            *(self._verify_on_node(node_id, expected_chunks, stop) for node_id, expected_chunks in by_node.items())
        )
        intact = dict(zip(by_node, results, strict=True))
        surplus_copies = [
            SurplusCopy(chunk_id, node_id, [keeper for keeper in keepers[chunk_id] if chunk_id in intact[keeper]])
            for chunk_id in keepers
            for node_id in to_drop[chunk_id]
        ]
        dropped = await self._db.run(
            spread.mark_surplus_for_deletion, surplus_copies, self._nodes.settings.replication_factor
        )
        self._metrics.dropped_copies.inc(len(dropped))
        if dropped:
            log.info("marked %d surplus copies for deletion", len(dropped))
        return len(dropped)

    def _find_reliable_nodes(
        self, distribution: CopyDistribution, chunk: ChunkLocations, to_drop: Sequence[str]
    ) -> list[str]:
        """Return the nodes whose copies can be relied on once the nodes in `to_drop` have deleted theirs."""
        members = distribution.members
        return [
            node_id
            for node_id in chunk.holders
            if node_id not in to_drop
            and node_id in members
            and members[node_id].is_online
            and members[node_id].is_staying
            and members[node_id].is_trusted
        ]

    async def _verify_on_node(self, node_id: str, expected_chunks: Sequence[ExpectedChunk], stop: Stop) -> set[str]:
        """Return the IDs of the chunks that are intact on the node, and mark bad copies for repair."""
        intact: set[str] = set()
        view = await self._nodes.view()
        while expected_chunks and node_id in view and not stop():
            batch = scrub.take_batch(expected_chunks[: scrub.BATCH])
            expected_chunks = expected_chunks[len(batch) :]
            await self._throttles[node_id].acquire(sum(expected_chunk.length for expected_chunk in batch))
            try:
                verified = await self._nodes.store(view[node_id]).verify(batch)
            except CloudError as error:
                log.warning("couldn't verify %d copies on %s: %s", len(batch), node_id, error)
                break
            for expected_chunk, outcome in zip(batch, verified.outcomes, strict=True):
                if outcome is None:
                    intact.add(expected_chunk.chunk_id)
                elif isinstance(outcome, ChunkMissing | ChunkCorrupt | DiskFailed):
                    await self._db.run(copies.mark_bad, expected_chunk.chunk_id, node_id, outcome.code)
                    self._nodes.repair_requested.set()
        return intact


def limit_to_bytes(chunks: Sequence[ChunkLocations], max_bytes: int) -> list[ChunkLocations]:
    """Return the first chunks that fit in `max_bytes`, but always at least one."""
    selected: list[ChunkLocations] = []
    for chunk in chunks:
        max_bytes -= chunk.length
        if max_bytes < 0 and selected:
            break
        selected.append(chunk)
    return selected
