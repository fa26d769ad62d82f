"""The interface of the store that contains a node's chunks."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.common.chunks.base import ChunkData, ChunkStore

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path
    from typing import TypeVar

    from cloudgrpc.core.nodes.problems import NodeProblem
    from cloudgrpc.errors import CloudError
    from cloudgrpc.node.stores.folder import StoreIdentity

    Answer = TypeVar("Answer")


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
