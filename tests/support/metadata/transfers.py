"""The gateway's data transfer components, set up with in-memory nodes."""

from __future__ import annotations

import asyncio
import random
from pathlib import Path
from tempfile import gettempdir
from typing import TYPE_CHECKING, Any

from blake3 import blake3

from cloudgrpc import config
from cloudgrpc.actions.files.trash import Trash
from cloudgrpc.actions.nodes.node_watch import NodeWatch
from cloudgrpc.actions.nodes.nodes import Nodes
from cloudgrpc.actions.replication.garbage_collection import GarbageCollector
from cloudgrpc.actions.replication.reclaiming import Reclaiming
from cloudgrpc.actions.strangers.gate import Gate
from cloudgrpc.actions.strangers.meter import Meter
from cloudgrpc.actions.transfers.budget import MEMORY_PER_BYTE, Budget
from cloudgrpc.actions.transfers.downloads import Downloads
from cloudgrpc.actions.transfers.intake import Parts
from cloudgrpc.actions.transfers.small_uploads import SmallUploads
from cloudgrpc.actions.transfers.storing import Storing
from cloudgrpc.actions.transfers.upload_sessions import UploadSessions
from cloudgrpc.actions.transfers.uploads import Uploads
from cloudgrpc.chunks.cache import ChunkCache
from cloudgrpc.chunks.line import Line
from cloudgrpc.core.nodes.upkeep_limits import UpkeepLimits
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import (
    ChunkMissing,
    CloudError,
    NodeUnavailable,
)
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.system.meters import Meters
from support.metadata.meta_database import Meta, introduction, upload_request
from support.servers.memory_store import MemoryStore
from support.waiting import until

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence

    from cloudgrpc.chunks.base import Chunk
    from cloudgrpc.core.replication.scrub import Claim, Verified
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.transfers.upload_sessions import Session
    from cloudgrpc.meta.transfers.uploads import Answer

PIECE = 1 << 20
FILM = random.Random(1).randbytes(3 * CHUNK_BYTES + 5)  # four chunks
DIGEST = f"blake3:{blake3(FILM).hexdigest()}"


class FakeNode(MemoryStore):
    """A node that records which chunks are read from it, and that can be made unreachable."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.line = Line("", 0, lambda: asyncio.sleep(0, result=True))
        self.reads: list[str] = []
        self.is_away = False
        self.limits = UpkeepLimits()
        self.puts_begun = 0
        self.held_puts: asyncio.Event | None = None  # if set, puts block on this event
        self.held_reads: dict[str, asyncio.Event] = {}

    async def put(self, chunk: Chunk) -> tuple[str, ...]:
        self.puts_begun += 1
        if self.held_puts is not None:
            await self.held_puts.wait()
        return await super().put(chunk)

    async def get(self, chunk_id: str) -> Chunk:
        await self._reach(chunk_id)
        return await super().get(chunk_id)

    async def fetch(self, chunk_id: str) -> Chunk:
        await self._reach(chunk_id)
        if chunk_id not in self.chunks:
            raise ChunkMissing(chunk_id=chunk_id)
        return self.chunks[chunk_id]

    async def fetch_each(self, chunk_ids: Sequence[str]) -> list[Chunk | CloudError]:
        return [await self.fetch(chunk_id) for chunk_id in chunk_ids]

    async def _reach(self, chunk_id: str) -> None:
        if self.is_away:
            raise NodeUnavailable(node_id=self.name, reason="away")
        if chunk_id in self.held_reads:
            await self.held_reads[chunk_id].wait()
        self.reads.append(chunk_id)

    async def copy_from(self, chunk_id: str, checksum: str, host: str, port: int, source_id: str = "") -> None:
        raise AssertionError("nobody repairs here")

    async def verify(self, claims: Sequence[Claim]) -> Verified:
        raise AssertionError("nobody scrubs here")

    async def upkeep_limits(self) -> UpkeepLimits:
        return self.limits

    async def close(self) -> None:
        pass


class Gateway:
    """One gateway's data transfer components. Several gateways can share the same nodes and database."""

    def __init__(
        self,
        database: Meta,
        stores: dict[str, FakeNode],
        reached: Database | None = None,
        cache: ChunkCache | None = None,
        spool_folder: Path | None = None,
    ) -> None:
        """Create the components. If `reached` is given, they use it instead of the real database."""
        self.stores = stores
        self.nodes = Nodes(
            database.database,
            config.Cluster(offline_after_s=3600),  # fake nodes don't send heartbeats
            database.run(cluster_id),
            NodeWatch(),
            lambda node: stores[node.node_id],
        )
        self.budget = Budget(MEMORY_PER_BYTE * (128 << 20))
        used = reached or database.database
        collector = GarbageCollector(used, self.nodes, config.Upkeep())
        storing = Storing(
            used, self.nodes, Reclaiming(used, self.nodes, collector, Trash(used, config.Drive()), config.Config())
        )
        self.cache = cache or ChunkCache(Path(gettempdir()), 0, 0)
        parts = Parts(
            used,
            self.nodes,
            storing,
            self.budget,
            self.cache,
            20,
            Meters(),
            spool_folder or Path(gettempdir()),
            0.05,
            gate=Gate(used, Meter(used, config.Links())),
        )
        self.downloads = Downloads(parts)
        self.uploads = Uploads(parts, config.Drive())
        self.small_uploads = SmallUploads(parts, config.Drive(), lambda _: None)
        self.sessions = UploadSessions(parts, self.downloads, config.Drive())

    @property
    def reads(self) -> int:
        return sum(len(store.reads) for store in self.stores.values())

    async def put(self, person: Caller, session: Session, first: int, count: int, sent: bytes | None = None) -> int:
        """Send `count` chunks, starting at position `first`. The data comes from `FILM` unless `sent` is given."""
        if sent is None:
            sent = FILM[first * CHUNK_BYTES : (first + count) * CHUNK_BYTES]
        return await self.sessions.put(person, session.upload_id, first, count, reader(cut(sent)))

    async def whole_budget(self) -> None:
        """Wait until the whole memory budget has been released."""
        await until(lambda: not any(pool.taken for pool in self.budget.pools.values()))


def cluster_id() -> str:
    return "0" * 32


def cut(sent: bytes) -> Iterator[memoryview]:
    return (memoryview(sent)[start : start + PIECE] for start in range(0, len(sent), PIECE))


def reader(pieces: Iterable[memoryview]) -> Callable[[], Awaitable[memoryview]]:
    coming = iter(pieces)

    async def read() -> memoryview:
        return next(coming, memoryview(b""))

    return read


def hanging_up(pieces: Iterable[memoryview], hung_up: asyncio.Event) -> Callable[[], Awaitable[memoryview]]:
    """Return a reader that yields the pieces, sets `hung_up`, and then blocks forever."""
    coming = iter(pieces)

    async def read() -> memoryview:
        for piece in coming:
            return piece
        hung_up.set()
        await asyncio.Event().wait()
        raise AssertionError("it was not ended")

    return read


def three_nodes(database: Meta) -> dict[str, FakeNode]:
    """Replace the registered node with three in-memory nodes, and return them by name."""
    database.sql("DELETE FROM node")
    made = {name: FakeNode(name) for name in ("node1", "node2", "node3")}
    for name in made:
        database.run(nodes.register, introduction(name))
    return made


async def begin(gateway: Gateway, person: Caller, size: int = len(FILM), **options: Any) -> Session:
    return await gateway.sessions.begin(upload_request(person, "film", size, **options), "")


async def downloaded(gateway: Gateway, person: Caller, file_id: str) -> bytes:
    got: list[bytes] = []

    async def write(piece: memoryview) -> None:
        got.append(bytes(piece))

    await gateway.downloads.send(await gateway.downloads.open(person, file_id), write)
    return b"".join(got)


async def stored_film(gateway: Gateway, person: Caller) -> Answer:
    return await gateway.uploads.upload(upload_request(person, "film", len(FILM)), reader(cut(FILM)))


def hold_reading(stores: dict[str, FakeNode], chunk_id: str) -> asyncio.Event:
    """Block all reads of this chunk until the returned event is set."""
    held = asyncio.Event()
    for store in stores.values():
        store.held_reads[chunk_id] = held
    return held
