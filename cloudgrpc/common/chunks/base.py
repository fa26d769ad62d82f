"""The `ChunkData` type and the interface shared by all chunk stores.

The disk, bucket, remote node and replicated stores all implement `ChunkStore`.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

import xxhash

from cloudgrpc.common.network import wire
from cloudgrpc.errors import ChunkCorrupt, InvalidField

if TYPE_CHECKING:
    from collections.abc import Sequence


# The highest possible chunk ID. Listing the chunks after it needs almost no disk access, so it's a cheap way to check
# that a node's disk is readable.
LAST_ID = "f" * 32

CHUNK_ID = re.compile(r"[0-9a-f]{32}\Z")
CHECKSUM = re.compile(r"[0-9a-f]{32}\Z")


@dataclass
class ChunkData:
    """A chunk's data, the random ID that it's stored under, and its checksum in hex."""

    chunk_id: str
    data: bytes | memoryview
    checksum: str
    # The serialised StoreChunk request for this chunk, reused for every replica. If set, `data` is a view into it.
    wire: bytes | None = field(default=None, repr=False, compare=False)

    @classmethod
    def from_parts(cls, chunk_id: str, parts: Sequence[bytes | memoryview]) -> ChunkData:
        """Build a chunk that is ready to send. The parts are copied only once, straight into the node request."""
        checksum = compute_checksum(*parts)
        packed, data = wire.pack_store_request(chunk_id, parts, checksum)
        return cls(chunk_id, data, checksum, packed)


class ChunkStore(Protocol):
    """Stores chunks by ID. Every method validates its IDs with `check_id` before doing anything else."""

    @property
    def name(self) -> str:
        """The name that `put` returns for this store."""

    async def put(self, chunk: ChunkData) -> tuple[str, ...]:
        """Store a chunk durably, and return the names of the stores that now have it.

        This is idempotent: storing the same chunk again succeeds and changes nothing.

        Raises: InvalidField, ChunkRefused (data doesn't match the checksum), DiskFull, DiskFailed, NodeUnavailable.
        """

    async def get(self, chunk_id: str) -> ChunkData:
        """Return the chunk after verifying its bytes against its checksum.

        Raises: InvalidField, ChunkMissing, ChunkCorrupt, DiskFailed, NodeUnavailable.
        """

    async def delete(self, chunk_ids: Sequence[str]) -> list[str]:
        """Delete chunks, and return the IDs of any that couldn't be deleted.

        A chunk that doesn't exist counts as deleted. Raises: InvalidField, NodeUnavailable.
        """

    async def page(self, after: str, limit: int) -> list[str]:
        """Return up to `limit` stored chunk IDs after `after`, in order. Pass "" for the first page."""


class FetchingStore(ChunkStore, Protocol):
    """A store that can also return a chunk without verifying it."""

    async def fetch(self, chunk_id: str) -> ChunkData:
        """Return the chunk like `get`, but unverified. The caller must check the data against the checksum."""


def check_id(chunk_id: str, field: str = "chunk_id") -> str:
    """Validate a chunk ID and return it. An invalid ID must never be used in a path. Raises: InvalidField."""
    if not CHUNK_ID.match(chunk_id):
        raise InvalidField(field=field, reason="must be 32 hexadecimal digits")
    return chunk_id


def check_page_token(after: str) -> str:
    """Check that a page token is a chunk ID or "", and return it. Raises: InvalidField."""
    return check_id(after, "page_token") if after else after


def require_checksum(chunk: ChunkData, checksum: str) -> ChunkData:
    """Return the chunk if it has the expected checksum.

    Any other data under this ID counts as corruption, even if it matches the checksum stored with it.

    Raises: ChunkCorrupt.
    """
    if chunk.checksum != checksum:
        raise ChunkCorrupt(chunk_id=chunk.chunk_id)
    return chunk


def check_chunk(chunk: ChunkData) -> None:
    """Validate the format of a chunk's ID and checksum. The store itself verifies that the data matches.

    Raises: InvalidField.
    """
    check_id(chunk.chunk_id)
    if not CHECKSUM.match(chunk.checksum):
        raise InvalidField(field="checksum", reason="must be 32 hexadecimal digits")


def compute_checksum(*parts: bytes | memoryview) -> str:
    """Return the XXH3-128 checksum of the concatenated parts, in hex.

    This detects corruption but not tampering: someone could construct two chunks with the same checksum. It's the
    BLAKE3 digest of the whole content, checked by the client, that proves a file is what its owner uploaded. XXH3 was
    measured at 12 GiB/s, against 2.3 GiB/s for BLAKE3. Other Python threads can run during the computation.
    """
    checksum = xxhash.xxh3_128()
    for part in parts:
        checksum.update(part)
    return checksum.hexdigest()
