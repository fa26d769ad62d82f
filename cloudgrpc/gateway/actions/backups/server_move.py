"""Hand the cluster over to another server, and detect through the nodes when another server has taken over.

The old and new servers don't share a database, but they do share the nodes. Each server stores its generation on the
nodes as a signed mark, which acts as a fencing token. A server that finds a mark from a later generation stops
accepting changes.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.common.system import clock
from cloudgrpc.core.backups.node_backups import MARK_PREFIX, find_latest_generation, mark_id
from cloudgrpc.errors import CloudError, DriveReplaced
from cloudgrpc.gateway.actions.read_cache import ReadCache
from cloudgrpc.gateway.meta.backups import restore_mode, rollback, server_move

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.backups.node_backups import NodeBackups
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

# How long the result of checking the nodes is cached.
CHECK_CACHE_S = 4.0

# How long a check waits for the nodes. Slower responses are still handled when they arrive.
PATIENCE_S = 0.5

# How often to check a node that reports no changes, in case a new mark and a deletion cancel out in its statistics.
IDLE_CHECK_INTERVAL_S = 900.0

# A node that has missed this many heartbeats may be sending them to another server.
MAX_MISSED_HEARTBEATS = 2

# The maximum number of marks to read from a node. Each restore leaves one.
MAX_MARKS = 100

# The highest chunk ID below the marks, so that a listing after this ID starts with the marks.
BEFORE_MARKS = f"{int(MARK_PREFIX, 16) - 1:x}".ljust(32, "f")


@dataclass(frozen=True)
class _MarkerCheck:
    """A completed check of a node's marks: its start time, and the state of the node and cluster at that time."""

    began_s: float
    facts: tuple[object, ...]


class ServerMove:
    """Stops and resumes the server, and watches the marks on the nodes.

    `keys` returns the keys that sign marks, current key first, as for `BackupStore`.
    """

    def __init__(
        self,
        database: Database,
        nodes: NodeRegistry,
        backups: NodeBackups,
        mode: RestoreMode,
        keys: Callable[[], Sequence[bytes]],
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._backups = backups
        self._mode = mode
        self._keys = keys
        self._lock = asyncio.Lock()
        self._looks: dict[str, asyncio.Task[None]] = {}
        self._last_checks: dict[str, _MarkerCheck] = {}
        self._marker_cache = ReadCache(self.check_marks, CHECK_CACHE_S, initial=None)

    async def stop(self, admin: AdminIdentity) -> str:
        """Stop accepting changes, and return the final backup's name.

        Raises: DriveReplaced; as `NodeBackups.create`.
        """
        async with self._lock:
            name = await self._db.run(server_move.stop, admin.name)
            self._mode.invalidate()
            if not name:
                name = await self._backups.create(is_stopped=True, is_last=True)
                await self._db.run(server_move.record_last_backup, name)
            return name

    async def cancel(self, admin: AdminIdentity, *, force: bool) -> Literal["open", "moving", "replaced"]:
        """Accept changes again, and return the state that the server was in.

        Raises, unless `force` is set: DriveReplaced; as `NodeBackups.create`.
        """
        async with self._lock:
            self._last_checks.clear()
            await self.check_marks(self._nodes.settings.node_timeout_s)
            state = await self._db.read(restore_mode.get_state)
            if not state.is_stopped:
                return "open"
            if state.is_replaced and not force:
                raise DriveReplaced

            # A newer backup supersedes the one made for the move, so that no server can use it to take over any more.
            await self._db.run(server_move.record_last_backup, "")
            try:
                await self._backups.create(is_stopped=True)
            except CloudError:
                if not force:
                    raise
            await self._db.run(rollback.resume, admin.name, self._mode.grace_us, force=force)
            self._mode.invalidate()
            return "replaced" if state.is_replaced else "moving"

    async def is_paused(self) -> bool:
        """Return `RestoreMode.is_paused`, after making sure there was a recent check for a takeover."""
        await self._marker_cache.get()
        return await self._mode.is_paused()

    async def check_marks(self, timeout_s: float = PATIENCE_S) -> None:
        """Compare generations with any nodes that may have a new mark.

        A mark is stored like a chunk, so it changes the statistics in the node's heartbeats. Idle nodes aren't queried.
        """
        self._looks = {node_id: task for node_id, task in self._looks.items() if not task.done()}
        view = await self._nodes.view()
        state = await self._db.quick_read(restore_mode.get_state)
        new_tasks = {}
        for node in view.values():
            facts = (node.instance_id, node.chunk_count, node.used_bytes, state.generation, state.restored_at)
            check = _MarkerCheck(clock.monotonic(), facts)
            if node.node_id not in self._looks and self._is_due(node, check):
                new_tasks[node.node_id] = asyncio.create_task(self._check_node(node, check))
        self._looks |= new_tasks
        if new_tasks:
            await asyncio.wait(new_tasks.values(), timeout=timeout_s)

    def _is_due(self, node: NodeState, check: _MarkerCheck) -> bool:
        last = self._last_checks.get(node.node_id)
        if last is None or last.facts != check.facts:
            return True
        is_silent = node.heartbeat_age_s > MAX_MISSED_HEARTBEATS * self._nodes.settings.heartbeat_s
        return is_silent or check.began_s - last.began_s >= IDLE_CHECK_INTERVAL_S

    async def _check_node(self, node: NodeState, check: _MarkerCheck) -> None:
        """Read a node's marks.

        Stop the server if they show a later generation. Store this server's mark if the node doesn't have it.
        """
        # If the node or the database fails, the next check retries.
        with suppress(CloudError):
            store = self._nodes.store(node)
            chunk_ids = await store.page(BEFORE_MARKS, MAX_MARKS)
            state = await self._db.quick_read(restore_mode.get_state)
            keys = self._keys()
            marked_generation = find_latest_generation(chunk_ids[:MAX_MARKS], state.cluster_id, keys)

            if marked_generation > state.generation and not state.is_replaced:
                await self._db.run(server_move.observe_generation, marked_generation)
                self._mode.invalidate()
            elif marked_generation < state.generation and state.restored_at is None:
                # The generation and its signature are in the chunk ID, so the content doesn't matter.
                own_mark_id = mark_id(state.generation, state.cluster_id, keys[0])
                await store.put(ChunkData.from_parts(own_mark_id, [b"mark"]))
            self._last_checks[node.node_id] = check
