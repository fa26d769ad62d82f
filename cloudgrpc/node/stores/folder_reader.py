"""Read the chunks in a node's folder without modifying it.

Unlike DiskStore, this doesn't lock the folder or quarantine anything, so it can be used on a failing or read-only disk,
or on the folder of a running node.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.chunks.base import CHUNK_ID, check_id
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, DiskFailed
from cloudgrpc.node.stores.disk import HEADER, verify_chunk
from cloudgrpc.node.stores.folder import PREFIXES, StoreIdentity

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.common.chunks.base import ChunkData


class FolderReader:
    """The read-only part of a ChunkStore. All methods block."""

    def __init__(self, path: Path) -> None:
        self.name = str(path)
        self._path = path
        self._damaged_ids: set[str] = set()

    def identity(self) -> StoreIdentity | None:
        """Return the node's identity, or None if identity.json is missing or damaged."""
        try:
            return msgspec.json.decode((self._path / "identity.json").read_bytes(), type=StoreIdentity)
        except OSError, ValueError:
            return None

    def cluster_id(self) -> str | None:
        identity = self.identity()
        return identity.cluster_id if identity else None

    def read(self, chunk_id: str) -> ChunkData:
        """Read a chunk and verify its checksum. Raises: ChunkMissing, ChunkCorrupt, DiskFailed."""
        try:
            content = self._path.joinpath(check_id(chunk_id)[:2], chunk_id).read_bytes()
        except FileNotFoundError:
            raise ChunkMissing(chunk_id=chunk_id) from None
        except OSError as error:
            raise DiskFailed(node_id=self.name, reason=describe_os_error(error)) from error
        return verify_chunk(chunk_id, content[: HEADER.size], memoryview(content)[HEADER.size :])

    async def get(self, chunk_id: str) -> ChunkData:
        """Read a chunk, treating an unreadable file as a damaged chunk so that the caller keeps using the disk."""
        try:
            return self.read(chunk_id)
        except (ChunkCorrupt, DiskFailed) as error:
            self._damaged_ids.add(chunk_id)
            raise ChunkCorrupt(chunk_id=chunk_id) from error

    async def page(self, after: str, limit: int) -> list[str]:
        """List chunk IDs, omitting any that `get` found to be damaged, as if they had been quarantined."""
        chunk_ids: list[str] = []
        for prefix in PREFIXES:
            if prefix >= after[:2] and len(chunk_ids) < limit:
                with suppress(OSError):
                    names = {path.name for path in (self._path / prefix).iterdir()} - self._damaged_ids
                    chunk_ids += sorted(name for name in names if name > after and CHUNK_ID.match(name))
        return chunk_ids[:limit]
