"""Serve stored chunks to `cloudgrpc export`, which decrypts them itself.

The chunks pass through the gateway because only the gateway can reach remote nodes behind tunnels. Some chunks may be
unencrypted, so the caller must prove that it has the secrets from the gateway's machine.
"""

from __future__ import annotations

import hmac
from contextlib import aclosing
from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

from cloudgrpc.common.chunks.base import check_id
from cloudgrpc.common.network.rpc import BATCH_BYTES, BATCH_FILES, PIECE_BYTES, SMALL_FILE_BYTES
from cloudgrpc.core.accounts import server_proof
from cloudgrpc.errors import ChunkMissing, CloudError, ExportNeedsSecrets, InvalidField
from cloudgrpc.gateway.actions.export.stored_chunks import search_nodes
from cloudgrpc.gateway.meta.export import records

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Sequence

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.backups.other_timelines import OtherTimelines
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.actions.transfers.download_buffer import DownloadBuffer
    from cloudgrpc.gateway.actions.transfers.fetches import ChunkFetches
    from cloudgrpc.gateway.actions.transfers.small_downloads import SmallDownloads
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk


@dataclass(frozen=True)
class ChunkPart:
    """A run of bytes from a stored chunk, or the code of the error that cut the chunk short."""

    data: bytes = b""
    is_last: bool = True
    error_code: str = ""


class Exports:
    def __init__(
        self,
        database: Database,
        fetches: ChunkFetches,
        small_downloads: SmallDownloads,
        digest_key: str,
        *,
        nodes: NodeRegistry,
        others: OtherTimelines,
    ) -> None:
        self._nodes = nodes
        self._others = others
        self._db = database
        self._fetches = fetches
        self._small_downloads = small_downloads
        self._proof = server_proof.for_export(digest_key)

    async def announce(self, admin: AdminIdentity, proof: str, account_ids: Sequence[str]) -> None:
        """Notify these accounts' owners of the export. Raises: ExportNeedsSecrets, InvalidField."""
        self._check_request(proof, "user_ids", len(account_ids))
        for account_id in account_ids:
            await self._db.run(records.announce, account_id, admin.name)

    async def read(self, proof: str, chunk_ids: Sequence[str]) -> AsyncGenerator[ChunkPart]:
        """Yield the parts of these chunks in order. Raises: ExportNeedsSecrets, InvalidField."""
        self._check_request(proof, "chunk_ids", len(chunk_ids))
        pieces = await self._db.read(records.find_stored_chunks, [check_id(chunk_id) for chunk_id in chunk_ids])
        small_chunks = await self._small_downloads.fetch(_select_small_pieces(pieces.values()))
        for chunk_id in chunk_ids:
            if chunk_id in small_chunks:
                yield ChunkPart(small_chunks[chunk_id])
            elif chunk_id in pieces:
                async with aclosing(self._stream_chunk(pieces[chunk_id])) as parts:
                    async for part in parts:
                        yield part
            else:
                yield ChunkPart(error_code=ChunkMissing.code)

    def read_restore_point(self, proof: str, name: str) -> AsyncIterator[bytes]:
        """Yield a restore point as a backup. Raises: ExportNeedsSecrets; as `OtherTimelines.read`."""
        self._check_request(proof, "restore_point", count=1)
        return self._others.read(name)

    async def search(self, proof: str, chunk_ids: Sequence[str]) -> AsyncGenerator[ChunkPart]:
        """Like `read`, but for a restore point's chunks, which the database may not list."""
        self._check_request(proof, "chunk_ids", len(chunk_ids))
        for chunk_id in list(map(check_id, chunk_ids)):
            try:
                data = await search_nodes(self._nodes, chunk_id, lambda chunk: bytes(chunk.data))
            except CloudError as error:
                yield ChunkPart(error_code=error.code)
                continue
            for offset in range(0, len(data) or 1, PIECE_BYTES):
                yield ChunkPart(data[offset : offset + PIECE_BYTES], is_last=offset + PIECE_BYTES >= len(data))

    async def _stream_chunk(self, chunk: VersionChunk) -> AsyncGenerator[ChunkPart]:
        """Yield the parts of one chunk, refetching it if the gateway evicted it because the caller was slow."""
        offset = 0
        while offset < chunk.length:
            # `is_proof` makes this a separate fetch from the nodes. A fetch shared with a download would return
            # decrypted bytes.
            #
            # The result can't be None: `acquire` only rejects read-aheads, and `earlier=0` means that this isn't one.
            buffer = cast("DownloadBuffer", await self._fetches.acquire(chunk, priority=None, is_proof=True, earlier=0))
            try:
                while offset < chunk.length:
                    data = await buffer.read(offset, PIECE_BYTES)
                    if data is None:
                        break
                    offset += len(data)
                    yield ChunkPart(bytes(data), is_last=offset == chunk.length)
            except CloudError as error:
                yield ChunkPart(error_code=error.code)
                return
            finally:
                self._fetches.release(chunk, buffer)

    def _check_request(self, proof: str, field: str, count: int) -> None:
        if not hmac.compare_digest(proof.encode(), self._proof.encode()):
            raise ExportNeedsSecrets
        if count > BATCH_FILES:
            raise InvalidField(field=field, reason=f"must have at most {BATCH_FILES} items")


def _select_small_pieces(chunks: Iterable[VersionChunk]) -> list[VersionChunk]:
    """Return as many of the small pieces as a node can deliver in one response."""
    batch = []
    free_bytes = BATCH_BYTES
    for chunk in chunks:
        if chunk.length <= min(SMALL_FILE_BYTES, free_bytes):
            free_bytes -= chunk.length
            batch.append(chunk)
    return batch
