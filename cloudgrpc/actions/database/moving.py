"""Hand the drive over to another server, and learn from the nodes whether another one has taken it over.

An old and a new server share no database, but they share the nodes. So each server stores its generation there as a
signed mark, which works as a fencing token. A server that finds the mark of a later generation stops all changes.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.actions.cached import Cached
from cloudgrpc.chunks.base import Chunk
from cloudgrpc.core.database.node_backups import MARKS, generation_of, mark_id
from cloudgrpc.errors import CloudError, DriveReplaced
from cloudgrpc.meta.database import moving, restore_mode, rollback
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.actions.database.node_backups import NodeBackups
    from cloudgrpc.actions.database.restore_mode import RestoreMode
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.nodes.nodes import NodeState

# A look at the nodes counts as recent for this long.
LOOK_S = 4.0

# A look waits this long for the nodes. The answers of slower nodes are still handled when they arrive.
PATIENCE_S = 0.5

# A node that reports no change is still asked this often, in case a new mark and a deletion cancel out in its figures.
UNCHANGED_LOOK_S = 900.0

# After this many intervals without a heartbeat, a node may be sending them to another server.
LATE_HEARTBEATS = 2

# At most this many marks are read from a node. Each restore leaves one.
MAX_MARKS = 100

# This is the highest chunk ID below those of the marks. A list of the IDs after it begins with the marks.
BEFORE_MARKS = f"{int(MARKS, 16) - 1:x}".ljust(32, "f")


@dataclass(frozen=True)
class _Look:
    """A completed look at a node's marks: when it began, and what was known of the node and the drive by then."""

    began_s: float
    facts: tuple[object, ...]


class Moving:
    """Stops and resumes the drive, and watches the marks on the nodes.

    `keys` returns the keys that sign marks, with the current one first, as for `BackupStore`.
    """

    def __init__(
        self,
        database: Database,
        nodes: Nodes,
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
        self._last_looks: dict[str, _Look] = {}
        self._looked = Cached(self.look, LOOK_S, initial=None)

    async def stop(self, operator: Operator) -> str:
        """Stop all changes, and return the name of the last backup. Raises: DriveReplaced; as `NodeBackups.make`."""
        async with self._lock:
            name = await self._db.run(moving.stop, operator.name)
            self._mode.forget()
            if not name:
                name = await self._backups.make(is_stopped=True, is_last=True)
                await self._db.run(moving.note_last_backup, name)
            return name

    async def cancel(self, operator: Operator, *, force: bool) -> None:
        """Accept changes again. Raises, unless `force` is set: DriveReplaced; as `NodeBackups.make`."""
        async with self._lock:
            self._last_looks.clear()
            await self.look(self._nodes.settings.node_timeout_s)
            state = await self._db.read(restore_mode.state)
            if not state.is_stopped:
                return
            if state.is_replaced and not force:
                raise DriveReplaced

            # A newer backup supersedes the one for the move, so that no server can take over from that one any more.
            await self._db.run(moving.note_last_backup, "")
            try:
                await self._backups.make(is_stopped=True)
            except CloudError:
                if not force:
                    raise
            await self._db.run(rollback.resume, operator.name, self._mode.grace_us, force=force)
            self._mode.forget()

    async def is_paused(self) -> bool:
        """Return `RestoreMode.is_paused`, after making sure by a recent look that no other server has taken over."""
        await self._looked.get()
        return await self._mode.is_paused()

    async def look(self, patience_s: float = PATIENCE_S) -> None:
        """Compare generations with the nodes that may have a new mark.

        A mark is stored like a chunk, so it changes the figures in its node's heartbeats. An idle node is not asked.
        """
        self._looks = {node_id: task for node_id, task in self._looks.items() if not task.done()}
        view = await self._nodes.view()
        state = await self._db.look(restore_mode.state)
        new = {}
        for node in view.values():
            facts = (node.instance_id, node.chunk_count, node.used_bytes, state.generation, state.restored_at)
            look = _Look(clock.monotonic(), facts)
            if node.node_id not in self._looks and self._is_due(node, look):
                new[node.node_id] = asyncio.create_task(self._look_at(node, look))
        self._looks |= new
        if new:
            await asyncio.wait(new.values(), timeout=patience_s)

    def _is_due(self, node: NodeState, look: _Look) -> bool:
        last = self._last_looks.get(node.node_id)
        if last is None or last.facts != look.facts:
            return True
        is_silent = node.heartbeat_age_s > LATE_HEARTBEATS * self._nodes.settings.heartbeat_s
        return is_silent or look.began_s - last.began_s >= UNCHANGED_LOOK_S

    async def _look_at(self, node: NodeState, look: _Look) -> None:
        """Read a node's marks.

        Stop if they show a later generation, and leave this drive's mark if the node lacks it.
        """
        # If the node or the database fails, the next look tries again.
        with suppress(CloudError):
            store = self._nodes.store(node)
            chunk_ids = await store.page(BEFORE_MARKS, MAX_MARKS)
            state = await self._db.look(restore_mode.state)
            keys = self._keys()
            marked_generation = generation_of(chunk_ids[:MAX_MARKS], state.cluster_id, keys)

            if marked_generation > state.generation and not state.is_replaced:
                await self._db.run(moving.hear, marked_generation)
                self._mode.forget()
            elif marked_generation < state.generation and state.restored_at is None:
                # The chunk's ID carries the generation and its signature, so the content does not matter.
                own_mark_id = mark_id(state.generation, state.cluster_id, keys[0])
                await store.put(Chunk.of_parts(own_mark_id, [b"mark"]))
            self._last_looks[node.node_id] = look
