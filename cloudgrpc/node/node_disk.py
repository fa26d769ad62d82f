"""Serve a node's chunks: store, list, verify and delete them in bounded batches, and copy chunks from other nodes."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc import config
from cloudgrpc.common.chunks.base import check_chunk, check_id, check_page_token
from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.maintenance_limits import MaintenanceLimits, is_within_hours
from cloudgrpc.core.nodes.node_registration import NODE_ID
from cloudgrpc.core.replication.scrub import VerificationResult
from cloudgrpc.errors import ChunkCorrupt, CloudError, DiskFailed, InvalidField, ListTooLong, NodeUnavailable
from cloudgrpc.node.copy_sources import CopySource, CopySources

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.common.chunks.base import ChunkData
    from cloudgrpc.node.stores.base import NodeStore

MAX_PAGE = 50_000
MAX_DELETE = 10_000
MAX_VERIFY = 1000
MAX_GET = 64
MAX_GET_BYTES = 3 << 20

# Far more than a gateway sends in one request. Without a limit, a message could contain two million empty chunks.
MAX_PUT = 1000

# The number of IDs that fit in a 4 MiB response. Each ID takes 34 bytes, and 64 bytes are reserved for other fields.
MAX_UNPAGED_IDS = ((4 << 20) - 64) // 34


@dataclass(frozen=True)
class ChunkIdPage:
    chunk_ids: Sequence[str]
    total: int
    # Empty on the last page.
    next_token: str


class NodeDisk:
    """Serves this node's chunks.

    `reach(node_id, host, port)` connects to another node. If `node_id` is "", any node at that address is accepted.
    """

    def __init__(
        self, store: NodeStore, reach: Callable[[str, str, int], CopySource], settings: config.Node | None = None
    ) -> None:
        self.store = store
        self._settings = settings or config.Node()
        self._sources = CopySources(reach)

    def upkeep_limits(self) -> MaintenanceLimits:
        is_paused = not is_within_hours(self._settings.upkeep_hours, clock.utc_now().astimezone().hour)
        return MaintenanceLimits(is_paused, self._settings.repair_mib_s, self._settings.scrub_mib_s)

    async def put_each(self, chunks: Sequence[ChunkData]) -> list[CloudError | None]:
        """Store several chunks independently. For each chunk, return None on success or the error on failure.

        Raises: InvalidField if there are too many chunks, in which case nothing is stored.
        """
        if len(chunks) > MAX_PUT:
            raise InvalidField(field="chunks", reason=f"must have at most {MAX_PUT} items per request")
        unique = {chunk.chunk_id: chunk for chunk in reversed(chunks)}
        outcomes = dict(zip(unique, await self.store.put_each(list(unique.values())), strict=True))
        for duplicate in (chunk for chunk in chunks if chunk is not unique[chunk.chunk_id]):
            (outcomes[duplicate.chunk_id],) = await self.store.put_each([duplicate])
        return [outcomes[chunk.chunk_id] for chunk in chunks]

    async def get_each(self, chunk_ids: Sequence[str]) -> list[ChunkData | CloudError]:
        """Return the chunk or an error for each ID.

        Raises: InvalidField if there are too many chunks or they are too large.
        """
        if len(chunk_ids) > MAX_GET:
            raise InvalidField(field="chunk_ids", reason=f"must have at most {MAX_GET} items per request")
        return await self.store.get_each(chunk_ids, MAX_GET_BYTES)

    async def verify(self, claims: Sequence[tuple[str, str]]) -> VerificationResult:
        """Read chunks, and verify each against both its own checksum and the expected checksum.

        `claims` contains pairs of chunk ID and expected checksum ("" for none). The store quarantines damaged files. A
        file that matches its own checksum but not the expected one is kept, because the expected checksum may be wrong:
        it could come from another cluster's database.

        Raises: InvalidField before anything is read; NodeUnavailable.
        """
        if len(claims) > MAX_VERIFY:
            raise InvalidField(field="chunks", reason=f"must have at most {MAX_VERIFY} items per request")
        for chunk_id, _ in claims:
            check_id(chunk_id)
        outcomes: list[CloudError | None] = []
        bytes_read = 0
        batch_size = self.store.reads_at_once
        for start in range(0, len(claims), batch_size):
            reads = [self._verify_one(*claim) for claim in claims[start : start + batch_size]]
            for outcome, length in await asyncio.gather(*reads):
                if isinstance(outcome, NodeUnavailable):
                    # Fail the whole request. Otherwise, a scrub would skip chunks that it hasn't read.
                    raise outcome
                outcomes.append(outcome)
                bytes_read += length
        return VerificationResult(outcomes, bytes_read)

    async def _verify_one(self, chunk_id: str, expected: str) -> tuple[CloudError | None, int]:
        try:
            checksum, length = await self.store.get_as(chunk_id, lambda chunk: (chunk.checksum, len(chunk.data)))
        except CloudError as error:
            return error, 0
        return None if expected in {"", checksum} else ChunkCorrupt(chunk_id=chunk_id), length

    async def list_ids(self, node_id: str, page_size: int, page_token: str) -> ChunkIdPage:
        """Return a page of chunk IDs, or all of them if `page_size` is 0. Raises: InvalidField, ListTooLong."""
        check_page_token(page_token)
        if node_id not in {"", self.store.name}:
            raise InvalidField(field="node_id", reason=f"doesn't match this node, which is {self.store.name}")
        if not 0 <= page_size <= MAX_PAGE:
            raise InvalidField(field="page_size", reason=f"must be between 0 and {MAX_PAGE}")
        limit = page_size or MAX_UNPAGED_IDS
        ids = await self.store.page(page_token, limit + 1)
        if len(ids) <= limit:
            return ChunkIdPage(ids, self.store.chunk_count, "")
        if not page_size:
            raise ListTooLong
        return ChunkIdPage(ids[:limit], self.store.chunk_count, ids[limit - 1])

    async def delete_one(self, chunk_id: str) -> None:
        """Delete a chunk. Raises: DiskFailed if it couldn't be deleted."""
        if await self.store.delete([chunk_id]):
            raise DiskFailed(node_id=self.store.name, reason=f"couldn't delete chunk {chunk_id}")

    async def delete_many(self, chunk_ids: Sequence[str]) -> list[str]:
        """Delete chunks, and return the IDs of any that couldn't be deleted. Raises: InvalidField."""
        if len(chunk_ids) > MAX_DELETE:
            raise InvalidField(field="chunk_ids", reason=f"must have at most {MAX_DELETE} items per request")
        return await self.store.delete(chunk_ids)

    async def copy_from_node(self, wanted: ChunkData, source_id: str, host: str, port: int) -> int:
        """Fetch a chunk from the node at `host:port`, store it on this node, and return its length.

        `wanted` has the chunk's ID and checksum, but no data.

        Raises: ChunkCorrupt if the source has different data under this ID.
        """
        check_chunk(wanted)
        if not host or not 1 <= port <= 65535:
            raise InvalidField(field="source_host, source_port", reason="must be another node's address")
        if source_id and not NODE_ID.match(source_id):
            raise InvalidField(field="source_node_id", reason="isn't a valid node ID")
        chunk = await self._sources.get((source_id, host, port), wanted.chunk_id)
        if chunk.checksum != wanted.checksum:
            raise ChunkCorrupt(chunk_id=wanted.chunk_id)
        await self.store.put(chunk)
        return len(chunk.data)
