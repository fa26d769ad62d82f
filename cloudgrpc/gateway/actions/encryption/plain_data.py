"""Encrypt existing unencrypted data, at a limited rate so that users' transfers stay fast.

First, a data key is assigned to each file version that lacks one. Then each chunk is read, encrypted and stored under a
new ID, which replaces the old ID in the database. If a step fails because nodes are offline or a master key is missing,
it's skipped and retried later.
"""

from __future__ import annotations

import asyncio
import logging
import random
import secrets
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import require_checksum
from cloudgrpc.common.system import clock
from cloudgrpc.core.encryption.sealing import ContentCipher
from cloudgrpc.core.monitoring.task_errors import TaskError
from cloudgrpc.core.nodes.health import LOW_SPACE_FRACTION
from cloudgrpc.core.replication import placement
from cloudgrpc.errors import CloudError, CopiesUnreachable, DatabaseUnavailable, QuorumMissed
from cloudgrpc.gateway.actions.nodes.nodes import ChunkPlacement
from cloudgrpc.gateway.actions.replication.chunk_copier import MAX_CONCURRENT_COPIES, Throttle
from cloudgrpc.gateway.chunks.replicated import ReplicatedStore, get_first_intact
from cloudgrpc.gateway.chunks.sealed_store import build_chunk
from cloudgrpc.gateway.meta.encryption import plain_data, sealing
from cloudgrpc.gateway.meta.encryption.plain_data import CopyRequirement, EncryptedChunk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.common.chunks.base import ChunkData, ChunkStore
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.encryption.plain_data import UnencryptedChunk

log = logging.getLogger(__name__)

MAX_RUN_S = 30.0

# How long to pause after a run that made no progress, unless other nodes come online.
IDLE_PAUSE_S = 60.0

# The number of versions that are assigned a data key concurrently.
KEY_BATCH_SIZE = 8

# The maximum number of chunks per query.
PAGE = 64

# The number of bytes that each new key or small chunk counts as against the rate limit, since their transactions take
# time too.
MIN_COST = 256 << 10


class BackgroundEncryptor:
    """Encrypts existing data in the background. `busy` returns the gateway's load from users, from 0 to 1."""

    def __init__(self, database: Database, nodes: NodeRegistry, config: Config, busy: Callable[[], float]) -> None:
        self._db = database
        self._nodes = nodes
        self._upkeep = config.upkeep
        self._throttle = Throttle(config.encryption.background_mib_s, busy)
        # The last ID that each pass attempted. The next run resumes after it, so that rows that keep failing don't hold
        # up the rest.
        self._last_version = ""
        self._last_answer = ""
        self._last_chunk = ""
        self._pause_until = 0.0
        self._online: frozenset[str] = frozenset()
        self._has_storage = True
        # Errors from the current run.
        self._failures: list[CloudError] = []

    @property
    def _grace_us(self) -> int:
        return int(self._upkeep.grace_s * 1_000_000)

    def get_error(self) -> TaskError | None:
        """Return the last error from the latest attempt to encrypt data."""
        return TaskError.from_exception(self._failures[-1]) if self._failures else None

    async def round(self) -> None:
        """Spend up to `MAX_RUN_S` encrypting any remaining unencrypted data."""
        if not sealing.is_encryption_enabled():
            return
        progress = await self._db.read(plain_data.read_progress)
        if not progress.is_left:
            self._failures.clear()
            if progress.is_begun and await self._db.run(plain_data.record_completion):
                log.info("all stored data is now encrypted")
            return
        online = frozenset(node.node_id for node in (await self._nodes.view()).values() if node.is_online)
        if clock.monotonic() < self._pause_until and online == self._online:
            return
        self._online = online
        if not progress.is_begun:
            await self._db.run(plain_data.record_start)
            log.info("encrypting existing unencrypted data in the background")
        done = await self._encrypt_until(clock.monotonic() + MAX_RUN_S)
        self._pause_until = 0.0 if done else clock.monotonic() + IDLE_PAUSE_S

    async def _encrypt_until(self, until: float) -> int:
        """Continue each pass until the deadline, and return the number of items completed."""
        self._failures.clear()
        self._last_version, version_count = await self._assign_keys(
            plain_data.find_keyless_versions, plain_data.assign_data_key, self._last_version, until
        )
        # A finished upload's record contains the file's digest, which needs to be encrypted too.
        self._last_answer, upload_count = await self._assign_keys(
            plain_data.find_keyless_uploads, plain_data.encrypt_upload_digest, self._last_answer, until
        )
        chunk_count = await self._encrypt_chunks(until)
        if self._failures:
            log.warning(
                "maintenance (sealing): couldn't encrypt %d items yet; last error: %s",
                len(self._failures),
                self._failures[-1],
            )
        return version_count + upload_count + chunk_count

    async def _encrypt_chunks(self, until: float) -> int:
        """Continue the pass over all chunks until it ends or time runs out. Return the number encrypted."""
        sealed = 0
        self._has_storage = True
        while self._may_continue(until):
            page = await self._db.read(plain_data.list_chunks, self._last_chunk, PAGE)
            sealed += await self._encrypt_page(page.chunks, until)
            # Restart the pass, to retry the chunks that there wasn't enough space for.
            if not self._has_storage:
                self._last_chunk = ""
            if not self._may_continue(until):
                break
            self._last_chunk = page.last
            if not page.last:
                break
        return sealed

    async def _assign_keys(
        self,
        find: Callable[[str, int], list[str]],
        assign: Callable[[str], int],
        after: str,
        until: float,
    ) -> tuple[str, int]:
        """Call `assign` on each row that `find` returns after the ID `after`, until the deadline.

        Return the last ID ("" if no rows are left) and the number of rows changed.
        """
        changed = 0
        while clock.monotonic() < until:
            row_ids = await self._db.read(find, after, KEY_BATCH_SIZE)
            changed += sum(await asyncio.gather(*(self._assign_key(assign, row_id) for row_id in row_ids)))
            if len(row_ids) < KEY_BATCH_SIZE:
                return "", changed
            after = row_ids[-1]
        return after, changed

    async def _assign_key(self, assign: Callable[[str], int], row_id: str) -> int:
        """Call `assign` on one row, subject to the rate limit, and return the number of rows changed.

        Errors are collected instead of raised, so that the other rows are still processed. Only a database outage
        aborts the run.
        """
        await self._throttle.acquire(MIN_COST)
        try:
            return await self._db.run(assign, row_id)
        except DatabaseUnavailable:
            raise
        except CloudError as error:
            self._failures.append(error)
            return 0

    async def _encrypt_page(self, chunks: Sequence[UnencryptedChunk], until: float) -> int:
        """Encrypt the chunks, a few at a time, until the deadline. Return the number encrypted."""
        queue = iter(chunks)
        sealed = 0

        async def encrypt_queued() -> None:
            nonlocal sealed
            while self._may_continue(until):
                unencrypted = next(queue, None)
                if not unencrypted:
                    break
                self._last_chunk = unencrypted.chunk_id
                if await self._try_encrypt_chunk(unencrypted):
                    sealed += 1

        try:
            async with asyncio.TaskGroup() as workers:
                for _ in range(MAX_CONCURRENT_COPIES):
                    workers.create_task(encrypt_queued())
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from failures
        return sealed

    def _may_continue(self, until: float) -> bool:
        return self._has_storage and clock.monotonic() < until

    async def _try_encrypt_chunk(self, unencrypted: UnencryptedChunk) -> bool:
        try:
            return await self._encrypt_chunk(unencrypted)
        except DatabaseUnavailable:
            raise
        except CloudError as error:
            self._failures.append(error)
            return False

    async def _encrypt_chunk(self, unencrypted: UnencryptedChunk) -> bool:
        """Store an encrypted chunk in place of the unencrypted one. Return False if that isn't possible yet.

        Raises: CopiesUnreachable, NodeUnavailable, ChunkMissing, ChunkCorrupt, QuorumMissed, MasterKeyMissing,
        KeyDamaged.
        """
        target = await self._choose_nodes(unencrypted.sealed_length)
        if target is None:
            return False
        await self._check_enough_nodes(unencrypted, target)
        await self._throttle.acquire(max(unencrypted.length, MIN_COST))
        chunk = await self._read_and_encrypt(unencrypted)
        await self._db.run(plain_data.plan_chunk, chunk.chunk_id, len(chunk.data))
        heard_at = {store.name: self._nodes.last_heartbeat_at(store.name) for store in target.stores}
        replicated = ReplicatedStore(target.stores, target.wanted, target.quorum, self._nodes.report)
        names = await replicated.put(chunk)
        for name in names:
            self._nodes.record_placement(name, len(chunk.data), heard_at[name])
        encrypted = EncryptedChunk(chunk.chunk_id, chunk.checksum, names)
        return await self._db.run(
            plain_data.swap_chunk, unencrypted, encrypted, CopyRequirement(target.wanted, target.quorum), self._grace_us
        )

    async def _check_enough_nodes(self, unencrypted: UnencryptedChunk, target: ChunkPlacement) -> None:
        """Check that the encrypted chunk can get as many copies as the original has on online nodes.

        With fewer copies it wouldn't replace the original, and every retry would use up more space on the nodes.

        Raises: QuorumMissed.
        """
        view = await self._nodes.view()
        readable = sum(node_id in view and view[node_id].is_online for node_id in unencrypted.holders)
        minimum = min(target.wanted, readable)
        if len(target.stores) < minimum:
            raise QuorumMissed(stored=len(target.stores), quorum=minimum)

    async def _read_and_encrypt(self, unencrypted: UnencryptedChunk) -> ChunkData:
        """Read an unencrypted chunk, trying suspect nodes last, and return it encrypted under a new ID."""
        view = await self._nodes.view()
        known = [view[node_id] for node_id in unencrypted.holders if node_id in view]
        online = sorted(
            (node for node in known if node.is_online), key=lambda node: self._nodes.is_suspect(node.node_id)
        )
        if not online:
            raise CopiesUnreachable(name=f"Chunk {unencrypted.chunk_id}")

        async def get(store: ChunkStore) -> ChunkData:
            return require_checksum(await store.get(unencrypted.chunk_id), unencrypted.checksum)

        chunk = await get_first_intact(map(self._nodes.store, online), unencrypted.chunk_id, get, self._nodes.report)
        return await asyncio.to_thread(
            build_chunk, ContentCipher(unencrypted.data_key), secrets.token_hex(16), unencrypted.position, [chunk.data]
        )

    async def _choose_nodes(self, length: int) -> ChunkPlacement | None:
        """Choose nodes for an encrypted chunk, or return None if too few nodes have enough free space.

        Unencrypted chunks are kept for the grace period, and there must still be space for users' uploads during that
        time, so nearly full nodes are skipped. Encryption resumes as the unencrypted chunks are deleted.
        """
        view = await self._nodes.view()
        wanted, quorum = await self._nodes.copy_counts()
        candidates = [
            node
            for node in (await self._nodes.find_writable_nodes()).values()
            if node.free_bytes - length >= LOW_SPACE_FRACTION * view[node.node_id].capacity_bytes
        ]
        ordered = placement.rank_candidates(candidates, length, [random.uniform(1e-9, 1) for _ in candidates])  # noqa: S311 - no secret
        if len(ordered) < quorum:
            if self._has_storage:
                log.warning(
                    "background encryption paused: %d nodes have enough free space, but %d are required",
                    len(ordered),
                    quorum,
                )
            self._has_storage = False
            return None
        return ChunkPlacement([self._nodes.store(view[node.node_id]) for node in ordered], wanted, quorum)
