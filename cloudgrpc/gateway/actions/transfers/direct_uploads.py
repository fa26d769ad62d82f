"""Let a client send the chunks of a resumable upload directly to nodes.

tickets  record new chunk IDs and their nodes (transactions), and only then issue tickets for them
record   check acknowledgements, have nodes make missing copies, record chunks with a quorum (transaction)
"""

from __future__ import annotations

import asyncio
import logging
import random
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.replication import placement
from cloudgrpc.core.transfers.chunking import DIRECT_THRESHOLD_BYTES, count_chunks
from cloudgrpc.core.transfers.tickets import PAGE_CHUNKS, WRITE, ForwardingHop
from cloudgrpc.errors import CloudError, InvalidField, PoolFull
from cloudgrpc.gateway.actions.transfers.direct_downloads import (
    ChunkTickets,
    NodeTicket,
    TicketPage,
    encrypted_chunk_bytes,
)
from cloudgrpc.gateway.actions.transfers.upload_receiver import plan_chunk
from cloudgrpc.gateway.meta.replication import unused_chunks
from cloudgrpc.gateway.meta.transfers import direct_uploads, upload_sessions, uploads
from cloudgrpc.gateway.meta.transfers.uploads import StoredChunk

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.actions.nodes.direct_nodes import DirectNodes
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

# The maximum number of copies that one request makes concurrently.
COPIES_AT_ONCE = 4

# The maximum number of times a chunk is forwarded. More hops might not fit in a request's headers.
MAX_HOPS = 3


@dataclass(frozen=True)
class DeliveredChunk:
    """A chunk that a client claims to have sent. `receipts` contains the acknowledgements, keyed by node ID."""

    chunk_id: str
    checksum: str
    receipts: Mapping[str, str]


class DirectUploads:
    def __init__(self, context: TransferContext, direct_nodes: DirectNodes, settings: Drive) -> None:
        self._db = context.db
        self._nodes = context.nodes
        self._writer = context.writer
        self._direct_nodes = direct_nodes
        self._lease_us = int(settings.upload_days * 86400 * 1_000_000)
        self._count = context.metrics.transferred_bytes.labels("in").inc

    async def issue_tickets(
        self, principal: Principal, upload_id: str, positions: range, avoided: Collection[str]
    ) -> TicketPage:
        """Assign new IDs to the chunks at these positions, and return tickets for them.

        `avoided` lists the nodes that the client can't use. No tickets are issued for those nodes.

        The page is empty if unused chunks have to be deleted first. The client then uploads through the gateway, and
        waits.

        Raises: Missing, UploadEnded, ReadOnlyShare, InvalidField, NodesTooFew.
        """
        size_bytes, cipher = await self._db.quick_read(upload_sessions.find_writable, principal, upload_id)
        total = count_chunks(size_bytes)
        if not 0 <= positions.start < positions.stop <= min(total, positions.start + PAGE_CHUNKS):
            raise InvalidField(
                field="first, count", reason=f"must specify between 1 and {PAGE_CHUNKS} of the {total} chunks"
            )
        if cipher is None or size_bytes <= DIRECT_THRESHOLD_BYTES:
            return TicketPage()
        planned = [plan_chunk(position) for position in positions]
        lengths = {
            planned_chunk.chunk_id: encrypted_chunk_bytes(size_bytes, planned_chunk.position)
            for planned_chunk in planned
        }
        try:
            placements = await self._nodes.place_many(lengths.values())
        except PoolFull:
            return TicketPage()
        if not await self._writer.admit_tickets(upload_id, sum(lengths.values())):
            return TicketPage()
        await self._db.run(uploads.record_progress, upload_id, [], planned, self._lease_us)
        direct = await self._direct_nodes.current()
        view = await self._nodes.view()
        chunks = []
        for planned_chunk, placing in zip(planned, placements, strict=True):
            names = [store.name for store in placing.stores]
            usable = [name for name in names if name in direct and name not in avoided][: placing.wanted + 1]
            terms = WRITE, planned_chunk.chunk_id, lengths[planned_chunk.chunk_id], principal.account_id
            tickets = [
                NodeTicket(name, direct[name], direct[name].issue_ticket(*terms), name not in names[: placing.wanted])
                for name in usable
            ]
            chunks.append(
                ChunkTickets(
                    planned_chunk.position,
                    planned_chunk.chunk_id,
                    _chain_tickets(tickets, planned_chunk.chunk_id, view),
                )
            )
        chunk_nodes = [(chunk.chunk_id, ticket.node_id) for chunk in chunks for ticket in chunk.tickets]
        await self._db.run(unused_chunks.record_tickets, chunk_nodes)
        return TicketPage(cipher.data_key, chunks)

    async def record(
        self, principal: Principal, upload_id: str, deliveries: Sequence[DeliveredChunk], avoided: Collection[str]
    ) -> list[str]:
        """Record the chunks that reach their quorum, and return the IDs of the rest. This is idempotent.

        Raises: Missing, ReadOnlyShare, UploadEnded (including when a chunk no longer belongs to this upload).
        """
        size_bytes, _ = await self._db.quick_read(upload_sessions.find_writable, principal, upload_id)
        by_id = {item.chunk_id: item for item in deliveries}
        positions = await self._db.quick_read(direct_uploads.find_unrecorded, upload_id, list(by_id))
        direct = await self._direct_nodes.current()
        wanted, quorum = await self._nodes.copy_counts()
        semaphore = asyncio.Semaphore(COPIES_AT_ONCE)
        suspects = set(avoided)

        async def complete(item: DeliveredChunk) -> StoredChunk:
            """Keep only the nodes with valid acknowledgements, and have other nodes make the missing copies."""
            length = encrypted_chunk_bytes(size_bytes, positions[item.chunk_id])
            holders = tuple(
                node_id
                for node_id, receipt in item.receipts.items()
                if node_id in direct and direct[node_id].has_acknowledged(receipt, item.chunk_id, length, item.checksum)
            )
            chunk = StoredChunk(item.chunk_id, length - TAG_BYTES, item.checksum, holders)
            async with semaphore:
                return await self._replicate(chunk, wanted, suspects) if 0 < len(holders) < wanted else chunk

        chunks = await asyncio.gather(*(complete(by_id[chunk_id]) for chunk_id in positions))
        if stored := [item for item in chunks if len(item.node_ids) >= quorum]:
            await self._db.run(direct_uploads.record_acknowledgements, upload_id, stored, self._lease_us)
            self._count(sum(item.length for item in stored))
        return [item.chunk_id for item in chunks if len(item.node_ids) < quorum]

    async def _replicate(self, chunk: StoredChunk, wanted: int, suspects: set[str]) -> StoredChunk:
        """Have other nodes fetch the chunk from the first node that stores it. Add any that fail to `suspects`."""
        candidates = await self._nodes.find_writable_nodes()
        view = await self._nodes.view()
        holders = [view[node_id] for node_id in chunk.node_ids if node_id in view]
        others = [
            replace(node, is_suspect=node.is_suspect or node_id in suspects)
            for node_id, node in candidates.items()
            if node_id in view and node_id not in chunk.node_ids
        ]
        draws = [random.uniform(1e-9, 1) for _ in others]  # noqa: S311 - no secret
        zones = [placement.zone_key(node.node_id, node.failure_zone) for node in holders]
        # Don't try every node, because the problem may be with the source.
        for candidate in placement.rank_candidates(others, chunk.length + TAG_BYTES, draws, zones)[:wanted]:
            if not 0 < len(holders) < wanted:
                break
            source = holders[0]
            target = view[candidate.node_id]
            try:
                await self._nodes.copy(chunk.chunk_id, chunk.checksum, source, target)
            except CloudError as error:
                log.warning(
                    "%s couldn't fetch chunk %s from %s: %r", target.node_id, chunk.chunk_id, source.node_id, error
                )
                suspects.add(target.node_id)
            else:
                holders.append(target)
        return replace(chunk, node_ids=tuple(node.node_id for node in holders))


def _chain_tickets(tickets: Sequence[NodeTicket], chunk_id: str, view: Mapping[str, NodeState]) -> list[NodeTicket]:
    """Chain the tickets so that each node forwards the chunk to the next node that should store it.

    Nodes forward to the address that the cluster uses for the next node.
    """
    chain = list(tickets)
    for index in reversed(range(min(len(chain) - 1, MAX_HOPS))):
        current, following = chain[index : index + 2]
        source = view.get(current.node_id)
        target = view.get(following.node_id)
        if following.is_spare or source is None or target is None:
            continue
        if rpc.is_loopback(source.host) or not rpc.is_loopback(target.host):
            hop = ForwardingHop(target.node_id, target.host, following.access.port, following.ticket, following.onward)
            chain[index] = replace(current, onward=hop.sign(current.access.keys[0], chunk_id))
    return chain
