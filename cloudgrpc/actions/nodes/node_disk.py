"""Serve a node's chunks: store, list, verify and delete them in bounded batches, and copy chunks from other nodes."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc import config
from cloudgrpc.actions.nodes.copy_sources import CopySources, Source
from cloudgrpc.chunks.base import check_after, check_chunk, check_id
from cloudgrpc.core.nodes.node_registration import NODE_ID
from cloudgrpc.core.nodes.upkeep_limits import UpkeepLimits, is_within
from cloudgrpc.core.replication.scrub import Verified
from cloudgrpc.errors import ChunkCorrupt, CloudError, DiskFailed, InvalidField, ListTooLong, NodeUnavailable
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.chunks.base import Chunk, NodeStore

MAX_PAGE = 50_000
MAX_DELETE = 10_000
MAX_VERIFY = 1000
MAX_GET = 64
MAX_GET_BYTES = 3 << 20

# This is far more than gateways send at once. Without a limit, a message could hold two million empty chunks.
MAX_PUT = 1000

# How many IDs fit in a reply of 4 MiB. Each ID takes 34 bytes, and 64 bytes are left for the other fields.
MAX_WHOLE_LIST = ((4 << 20) - 64) // 34


@dataclass(frozen=True)
class IdPage:
    chunk_ids: Sequence[str]
    total: int
    # The token is "" on the last page.
    next_token: str


class NodeDisk:
    """Serves the chunks of this node.

    `reach(node_id, host, port)`: connects to another node. If `node_id` is "", any node at that address is accepted.
    """

    def __init__(
        self, store: NodeStore, reach: Callable[[str, str, int], Source], settings: config.Node | None = None
    ) -> None:
        self.store = store
        self._settings = settings or config.Node()
        self._sources = CopySources(reach)

    def upkeep_limits(self) -> UpkeepLimits:
        is_paused = not is_within(self._settings.upkeep_hours, clock.utc_now().astimezone().hour)
        return UpkeepLimits(is_paused, self._settings.repair_mib_s, self._settings.scrub_mib_s)

    async def put_each(self, chunks: Sequence[Chunk]) -> list[CloudError | None]:
        """Store several chunks independently. Return for each chunk None, or the error if it could not be stored.

        Raises: InvalidField if there are too many chunks. None is stored then.
        """
        if len(chunks) > MAX_PUT:
            raise InvalidField(field="chunks", reason=f"must have at most {MAX_PUT} items per request")
        firsts = {chunk.chunk_id: chunk for chunk in reversed(chunks)}
        outcomes = dict(zip(firsts, await self.store.put_each(list(firsts.values())), strict=True))
        for duplicate in (chunk for chunk in chunks if chunk is not firsts[chunk.chunk_id]):
            (outcomes[duplicate.chunk_id],) = await self.store.put_each([duplicate])
        return [outcomes[chunk.chunk_id] for chunk in chunks]

    async def get_each(self, chunk_ids: Sequence[str]) -> list[Chunk | CloudError]:
        """Return for each ID the chunk or the error. Raises: InvalidField if they are too many or too large."""
        if len(chunk_ids) > MAX_GET:
            raise InvalidField(field="chunk_ids", reason=f"must have at most {MAX_GET} items per request")
        return await self.store.get_each(chunk_ids, MAX_GET_BYTES)

    async def verify(self, claims: Sequence[tuple[str, str]]) -> Verified:
        """Read chunks, and compare each with its own checksum and with the claimed one.

        `claims`: chunk IDs with their claimed checksums, "" for none. The store moves damaged files to quarantine. A
        file that matches its own checksum but not the claimed one stays, because the claim may be wrong: it may come
        from the database of another cluster. Raises: InvalidField before anything is read; NodeUnavailable.
        """
        if len(claims) > MAX_VERIFY:
            raise InvalidField(field="chunks", reason=f"must have at most {MAX_VERIFY} items per request")
        for chunk_id, _ in claims:
            check_id(chunk_id)
        outcomes: list[CloudError | None] = []
        bytes_read = 0
        at_once = self.store.reads_at_once
        for start in range(0, len(claims), at_once):
            reads = [self._verify_one(*claim) for claim in claims[start : start + at_once]]
            for outcome, length in await asyncio.gather(*reads):
                if isinstance(outcome, NodeUnavailable):
                    # The whole call fails, or a scrub would pass over chunks that it has not read.
                    raise outcome
                outcomes.append(outcome)
                bytes_read += length
        return Verified(outcomes, bytes_read)

    async def _verify_one(self, chunk_id: str, claimed: str) -> tuple[CloudError | None, int]:
        try:
            checksum, length = await self.store.get_as(chunk_id, lambda chunk: (chunk.checksum, len(chunk.data)))
        except CloudError as error:
            return error, 0
        return None if claimed in {"", checksum} else ChunkCorrupt(chunk_id=chunk_id), length

    async def list_ids(self, node_id: str, page_size: int, page_token: str) -> IdPage:
        """Return a page of chunk IDs. `page_size`: 0 for all in one page. Raises: InvalidField, ListTooLong."""
        check_after(page_token)
        if node_id not in {"", self.store.name}:
            raise InvalidField(field="node_id", reason=f"doesn't match this node, which is {self.store.name}")
        if not 0 <= page_size <= MAX_PAGE:
            raise InvalidField(field="page_size", reason=f"must be between 0 and {MAX_PAGE}")
        limit = page_size or MAX_WHOLE_LIST
        ids = await self.store.page(page_token, limit + 1)
        if len(ids) <= limit:
            return IdPage(ids, self.store.chunk_count, "")
        if not page_size:
            raise ListTooLong
        return IdPage(ids[:limit], self.store.chunk_count, ids[limit - 1])

    async def delete_one(self, chunk_id: str) -> None:
        """Delete a chunk. Raises: DiskFailed if it is still there."""
        if await self.store.delete([chunk_id]):
            raise DiskFailed(node_id=self.store.name, reason=f"couldn't delete chunk {chunk_id}")

    async def delete_many(self, chunk_ids: Sequence[str]) -> list[str]:
        """Delete chunks, and return the IDs of those that are still there. Raises: InvalidField."""
        if len(chunk_ids) > MAX_DELETE:
            raise InvalidField(field="chunk_ids", reason=f"must have at most {MAX_DELETE} items per request")
        return await self.store.delete(chunk_ids)

    async def copy_here(self, wanted: Chunk, source_id: str, host: str, port: int) -> int:
        """Fetch a chunk from the node at `host:port` and store it here. Return its length.

        `wanted`: the chunk's ID and checksum, without its bytes.
        Raises: ChunkCorrupt if the source has other bytes under this ID.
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
