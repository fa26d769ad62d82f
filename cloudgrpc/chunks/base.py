"""The `ChunkData` type and the interface shared by all chunk stores.

The disk, bucket, remote node and replicated stores all implement `ChunkStore`.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

import xxhash

from cloudgrpc.errors import ChunkCorrupt, InvalidField
from cloudgrpc.network import wire

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path
    from typing import TypeVar

    from cloudgrpc.chunks.folder import StoreIdentity
    from cloudgrpc.core.nodes.problems import NodeProblem
    from cloudgrpc.errors import CloudError

    Answer = TypeVar("Answer")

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


@dataclass(frozen=True)
class DiskUsage:
    """The disk usage that a node reports in a heartbeat.

    `used_bytes` excludes chunk headers. `problem` is None as long as the disk accepts new chunks.
    """

    used_bytes: int
    chunk_count: int
    problem: NodeProblem | None

    @property
    def read_only(self) -> bool:
        return self.problem is not None

    @property
    def read_only_reason(self) -> str:
        return str(self.problem or "")


@dataclass(frozen=True)
class FreeSpace:
    """The free space on the underlying disk, and the number of damaged chunks in quarantine."""

    free_bytes: int
    quarantined: int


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


class NodeStore(ChunkStore, Protocol):
    """The store that contains a node's chunks."""

    capacity_bytes: int
    used_bytes: int
    chunk_count: int
    # The number of chunks that a scrub reads concurrently.
    reads_at_once: int

    @property
    def identity(self) -> StoreIdentity:
        """The node and cluster that the chunks belong to."""

    @property
    def path(self) -> Path | str:
        """The folder or URL where the chunks are stored."""

    async def put_each(self, chunks: Sequence[ChunkData]) -> list[CloudError | None]:
        """Store chunks with distinct IDs, and return None or an error for each. Raises: InvalidField."""

    async def get_as(self, chunk_id: str, make: Callable[[ChunkData], Answer]) -> Answer:
        """Call `make` with the chunk and return the result.

        The chunk's data is only valid until `make` returns. Raises: the same errors as `get`.
        """

    async def get_each(self, chunk_ids: Sequence[str], max_bytes: int) -> list[ChunkData | CloudError]:
        """For each ID, return the chunk, or the error that `get` would raise.

        Raises: InvalidField if an ID is invalid or the chunks total more than `max_bytes`.
        """

    async def adopt(self, cluster_id: str) -> None:
        """Assign this store to a cluster. Raises: NodeForeign, DiskFailed, NodeUnavailable."""

    async def usage(self) -> DiskUsage:
        """Return the usage to report in a heartbeat.

        Raises: NodeUnavailable if the node must not send a heartbeat.
        """

    async def free_space(self) -> FreeSpace:
        """Return the free space and the number of chunks in quarantine. Raises: DiskFailed."""

    def close(self) -> None:
        """Release the store so that other processes can use it."""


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
