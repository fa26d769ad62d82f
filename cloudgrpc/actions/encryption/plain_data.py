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

from cloudgrpc.actions.nodes.nodes import Placing
from cloudgrpc.actions.replication.chunk_copier import AT_ONCE, Throttle
from cloudgrpc.chunks.base import expected
from cloudgrpc.chunks.replicated import ReplicatedStore, first_whole
from cloudgrpc.chunks.sealed import build_chunk
from cloudgrpc.core.encryption.sealing import Seal
from cloudgrpc.core.nodes.health import AMPLE_SHARE
from cloudgrpc.core.replication import placement
from cloudgrpc.errors import CloudError, CopiesUnreachable, DatabaseUnavailable, QuorumMissed
from cloudgrpc.meta.encryption import plain_data, sealing
from cloudgrpc.meta.encryption.plain_data import Copies, Sealed
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.chunks.base import Chunk, ChunkStore
    from cloudgrpc.config import Config
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.encryption.plain_data import Plain

log = logging.getLogger(__name__)

ROUND_S = 30.0

# How long to pause after a run that made no progress, unless other nodes come online.
REST_S = 60.0

# The number of versions that are assigned a data key concurrently.
KEYS_AT_ONCE = 8

# The maximum number of chunks per query.
PAGE = 64

# The number of bytes that each new key or small chunk counts as against the rate limit, since their transactions take
# time too.
MIN_COST = 256 << 10


class Sealer:
    """Encrypts existing data in the background. `busy` returns the gateway's load from users, from 0 to 1."""

    def __init__(self, database: Database, nodes: Nodes, config: Config, busy: Callable[[], float]) -> None:
        self._db = database
        self._nodes = nodes
        self._grace_us = int(config.upkeep.grace_s * 1_000_000)
        self._throttle = Throttle(config.encryption.background_mib_s, busy)
        # The last ID that each pass attempted. The next run resumes after it, so that rows that keep failing don't hold
        # up the rest.
        self._last_version = ""
        self._last_answer = ""
        self._last_chunk = ""
        self._rest_until = 0.0
        self._online: frozenset[str] = frozenset()
        self._has_storage = True
        # Errors from the current run.
        self._failures: list[CloudError] = []

    async def round(self) -> None:
        """Spend up to `ROUND_S` encrypting any remaining unencrypted data."""
        if not sealing.seals_new():
            return
        todo = await self._db.read(plain_data.look)
        if not todo.is_left:
            if todo.is_begun and await self._db.run(plain_data.end):
                log.info("all stored data is now encrypted")
            return
        online = frozenset(node.node_id for node in (await self._nodes.view()).values() if node.is_online)
        if clock.monotonic() < self._rest_until and online == self._online:
            return
        self._online = online
        if not todo.is_begun:
            await self._db.run(plain_data.begin)
            log.info("encrypting existing unencrypted data in the background")
        done = await self._encrypt_until(clock.monotonic() + ROUND_S)
        self._rest_until = 0.0 if done else clock.monotonic() + REST_S

    async def _encrypt_until(self, until: float) -> int:
        """Continue each pass until the deadline, and return the number of items completed."""
        self._failures.clear()
        self._last_version, given = await self._give_keys(
            plain_data.versions, plain_data.give_key, self._last_version, until
        )
        # A finished upload's record contains the file's digest, which needs to be encrypted too.
        self._last_answer, remembered = await self._give_keys(
            plain_data.answers, plain_data.seal_answer, self._last_answer, until
        )
        sealed = await self._seal_chunks(until)
        if self._failures:
            log.warning("couldn't encrypt %d items yet; last error: %s", len(self._failures), self._failures[-1])
        return given + remembered + sealed

    async def _seal_chunks(self, until: float) -> int:
        """Continue the pass over all chunks until it ends or time runs out. Return the number encrypted."""
        sealed = 0
        self._has_storage = True
        while self._may_continue(until):
            page = await self._db.read(plain_data.chunks, self._last_chunk, PAGE)
            sealed += await self._seal_all(page.chunks, until)
            # Restart the pass, to retry the chunks that there wasn't enough space for.
            if not self._has_storage:
                self._last_chunk = ""
            if not self._may_continue(until):
                break
            self._last_chunk = page.last
            if not page.last:
                break
        return sealed

    async def _give_keys(
        self,
        find: Callable[[str, int], list[str]],
        give: Callable[[str], int],
        after: str,
        until: float,
    ) -> tuple[str, int]:
        """Call `give` on each row that `find` returns after the ID `after`, until the deadline.

        Return the last ID ("" if no rows are left) and the number of rows changed.
        """
        given = 0
        while clock.monotonic() < until:
            found = await self._db.read(find, after, KEYS_AT_ONCE)
            given += sum(await asyncio.gather(*(self._give_key(give, one) for one in found)))
            if len(found) < KEYS_AT_ONCE:
                return "", given
            after = found[-1]
        return after, given

    async def _give_key(self, give: Callable[[str], int], row_id: str) -> int:
        """Call `give` on one row, subject to the rate limit, and return the number of rows changed.

        Errors are collected instead of raised, so that the other rows are still processed. Only a database outage
        aborts the run.
        """
        await self._throttle.let(MIN_COST)
        try:
            return await self._db.run(give, row_id)
        except DatabaseUnavailable:
            raise
        except CloudError as error:
            self._failures.append(error)
            return 0

    async def _seal_all(self, chunks: Sequence[Plain], until: float) -> int:
        """Encrypt the chunks, a few at a time, until the deadline. Return the number encrypted."""
        queue = iter(chunks)
        sealed = 0

        async def work() -> None:
            nonlocal sealed
            while self._may_continue(until):
                plain = next(queue, None)
                if not plain:
                    break
                self._last_chunk = plain.chunk_id
                if await self._try_to_seal(plain):
                    sealed += 1

        try:
            async with asyncio.TaskGroup() as workers:
                for _ in range(AT_ONCE):
                    workers.create_task(work())
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from failures
        return sealed

    def _may_continue(self, until: float) -> bool:
        return self._has_storage and clock.monotonic() < until

    async def _try_to_seal(self, plain: Plain) -> bool:
        try:
            return await self._seal(plain)
        except DatabaseUnavailable:
            raise
        except CloudError as error:
            self._failures.append(error)
            return False

    async def _seal(self, plain: Plain) -> bool:
        """Store an encrypted chunk in place of the unencrypted one. Return False if that isn't possible yet.

        Raises: CopiesUnreachable, NodeUnavailable, ChunkMissing, ChunkCorrupt, QuorumMissed, MasterKeyMissing,
        KeyDamaged.
        """
        placing = await self._place(plain.sealed_length)
        if placing is None:
            return False
        await self._check_enough_nodes(plain, placing)
        await self._throttle.let(max(plain.length, MIN_COST))
        chunk = await self._read_and_seal(plain)
        await self._db.run(plain_data.plan, chunk.chunk_id, len(chunk.data))
        heard_at = {store.name: self._nodes.heard_at(store.name) for store in placing.stores}
        replicated = ReplicatedStore(placing.stores, placing.wanted, placing.quorum, self._nodes.report)
        names = await replicated.put(chunk)
        for name in names:
            self._nodes.note_placed(name, len(chunk.data), heard_at[name])
        sealed = Sealed(chunk.chunk_id, chunk.checksum, names)
        return await self._db.run(
            plain_data.swap, plain, sealed, Copies(placing.wanted, placing.quorum), self._grace_us
        )

    async def _check_enough_nodes(self, plain: Plain, placing: Placing) -> None:
        """Check that the encrypted chunk can get as many copies as the original has on online nodes.

        With fewer copies it wouldn't replace the original, and every retry would use up more space on the nodes.

        Raises: QuorumMissed.
        """
        view = await self._nodes.view()
        readable = sum(node_id in view and view[node_id].is_online for node_id in plain.holders)
        minimum = min(placing.wanted, readable)
        if len(placing.stores) < minimum:
            raise QuorumMissed(stored=len(placing.stores), quorum=minimum)

    async def _read_and_seal(self, plain: Plain) -> Chunk:
        """Read an unencrypted chunk, trying suspect nodes last, and return it encrypted under a new ID."""
        view = await self._nodes.view()
        known = [view[node_id] for node_id in plain.holders if node_id in view]
        online = sorted((node for node in known if node.is_online), key=lambda one: self._nodes.is_suspect(one.node_id))
        if not online:
            raise CopiesUnreachable(name=f"Chunk {plain.chunk_id}")

        async def get(store: ChunkStore) -> Chunk:
            return expected(await store.get(plain.chunk_id), plain.checksum)

        chunk = await first_whole(map(self._nodes.store, online), plain.chunk_id, get, self._nodes.report)
        return await asyncio.to_thread(
            build_chunk, Seal(plain.data_key), secrets.token_hex(16), plain.position, [chunk.data]
        )

    async def _place(self, length: int) -> Placing | None:
        """Choose nodes for an encrypted chunk, or return None if too few nodes have enough free space.

        Unencrypted chunks are kept for the grace period, and there must still be space for users' uploads during that
        time, so nearly full nodes are skipped. Encryption resumes as the unencrypted chunks are deleted.
        """
        view = await self._nodes.view()
        wanted, quorum = await self._nodes.copies()
        ample = [
            one
            for one in (await self._nodes.takers()).values()
            if one.free_bytes - length >= AMPLE_SHARE * view[one.node_id].capacity_bytes
        ]
        ordered = placement.order(ample, length, [random.uniform(1e-9, 1) for _ in ample])  # noqa: S311 - no secret
        if len(ordered) < quorum:
            if self._has_storage:
                log.warning(
                    "background encryption paused: %d nodes have enough free space, but %d are required",
                    len(ordered),
                    quorum,
                )
            self._has_storage = False
            return None
        return Placing([self._nodes.store(view[one.node_id]) for one in ordered], wanted, quorum)
