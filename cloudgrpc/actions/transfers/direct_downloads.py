"""Issue tickets that let a client fetch chunks directly from nodes."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.replication.scrub import ExpectedChunk
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, DIRECT_THRESHOLD_BYTES, chunk_count
from cloudgrpc.core.transfers.tickets import PAGE_CHUNKS, READ, reading_order
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.files import chunk_lists

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.actions.nodes.direct_nodes import DirectNodes
    from cloudgrpc.actions.transfers.downloads import OpenDownload
    from cloudgrpc.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.core.transfers.tickets import DirectAccess

VERIFY_TIMEOUT_S = 3.0


@dataclass(frozen=True)
class NodeTicket:
    node_id: str
    access: DirectAccess
    ticket: str = field(repr=False)
    is_spare: bool = False
    onward: str = field(default="", repr=False)


@dataclass(frozen=True)
class ChunkTickets:
    position: int
    chunk_id: str
    tickets: Sequence[NodeTicket]


@dataclass(frozen=True)
class TicketPage:
    """Tickets for consecutive chunks. An empty page tells the client to go through the gateway."""

    data_key: bytes = field(default=b"", repr=False)
    chunks: Sequence[ChunkTickets] = ()


class DirectDownloads:
    def __init__(self, parts: TransferContext, direct_nodes: DirectNodes) -> None:
        self._db = parts.db
        self._nodes = parts.nodes
        self._direct_nodes = direct_nodes
        self._count = parts.meters.transferred_bytes.labels("out").inc

    async def issue_tickets(self, opened: OpenDownload) -> TicketPage:
        """Return tickets for the first chunks of the requested range.

        Unencrypted chunks don't get tickets, because clients can't verify them.
        """
        file = opened.file
        first = opened.offset // CHUNK_BYTES
        if file.seal is None or file.size_bytes <= DIRECT_THRESHOLD_BYTES or not opened.length:
            return TicketPage()
        # A ticket can be reused and passed on, and the gateway wouldn't be able to count that traffic.
        if opened.payer:
            return TicketPage()
        count = min(PAGE_CHUNKS, chunk_count(opened.end) - first)
        pieces = await self._db.quick_read(chunk_lists.list_chunks, file.version_id, first - 1, count, file.seal)
        # Missing chunks mean that the file is being purged.
        if len(pieces) != count:
            return TicketPage()
        direct = await self._direct_nodes.current()
        chunks = []
        for piece in pieces:
            holders = [one.node_id for one in piece.holders if piece.seal and one.is_good and one.node_id in direct]
            holders = sorted(reading_order(piece.chunk_id, holders), key=self._nodes.is_suspect)
            terms = (
                READ,
                piece.chunk_id,
                encrypted_chunk_bytes(file.size_bytes, piece.position),
                opened.reader.account_id,
            )
            tickets = [NodeTicket(one, direct[one], direct[one].issue_ticket(*terms)) for one in holders]
            chunks.append(ChunkTickets(piece.position, piece.chunk_id, tickets))
            # Count the bytes when the tickets are issued, because the gateway never finds out whether they're used.
            if tickets:
                start = piece.position * CHUNK_BYTES
                self._count(min(start + CHUNK_BYTES, opened.end) - max(start, opened.offset))
        return TicketPage(file.seal.data_key, chunks)

    async def verify_copy(self, opened: OpenDownload, node_id: str) -> None:
        """Ask a node to verify its copy of the first chunk in the requested range.

        Only the node's own response can mark that copy as bad.
        """
        node = (await self._nodes.view()).get(node_id)
        file = opened.file
        for piece in await self._db.read(
            chunk_lists.list_chunks, file.version_id, opened.offset // CHUNK_BYTES - 1, 1, file.seal
        ):
            if node is None or all(holder.node_id != node_id for holder in piece.holders):
                return
            claim = ExpectedChunk(chunk_id=piece.chunk_id, checksum=piece.checksum, length=piece.length)
            with suppress(CloudError, TimeoutError):
                (failure,) = (
                    await asyncio.wait_for(self._nodes.store(node).verify([claim]), VERIFY_TIMEOUT_S)
                ).outcomes
                if failure is not None:
                    self._nodes.report(node_id, piece.chunk_id, failure)


def encrypted_chunk_bytes(size_bytes: int, position: int) -> int:
    """Return the encrypted length of the chunk at `position` in a file of `size_bytes`."""
    return min(CHUNK_BYTES, size_bytes - position * CHUNK_BYTES) + TAG_BYTES
