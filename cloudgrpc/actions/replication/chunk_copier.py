"""Copy chunks between nodes, and limit the rate of background work so that users' transfers stay fast."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.replication.node_pace import LARGE_BYTES, NodePace
from cloudgrpc.core.replication import repair
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, ChunkRefused, CloudError, DiskFailed, DiskFull
from cloudgrpc.meta.replication import copies
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.core.replication.repair import CopyOrder
    from cloudgrpc.meta.db import Database

    Stop = Callable[[], bool]

log = logging.getLogger(__name__)

# This many copies are made at the same time.
AT_ONCE = 4

# The checks whether a node is free for a copy are this far apart.
LOOK_S = 0.2

# This many chunks are planned together.
BATCH = 2000

# A batch ends after this time. A new survey follows, because more urgent work may have appeared.
BATCH_S = 30.0


class Throttle:
    """Limits the rate of background work, and lowers it further while users transfer files.

    `busy`: returns how busy users keep the gateway, 0 to 1.
    """

    def __init__(self, mib_s: float, busy: Callable[[], float]) -> None:
        self.mib_s = mib_s
        self._busy = busy
        # The rate allows the next bytes at this time of the monotonic clock.
        self._free_at = 0.0

    @property
    def batch_bytes(self) -> int:
        """Return how many bytes the rate allows between two surveys."""
        return int(self.mib_s * (1 << 20) * BATCH_S)

    @property
    def is_free(self) -> bool:
        return self._free_at <= clock.monotonic()

    async def let(self, length: int) -> None:
        """Wait until the rate allows this many bytes."""
        moment = clock.monotonic()
        start = max(moment, self._free_at)
        self._free_at = start + length / (repair.adapted(self.mib_s, self._busy()) * (1 << 20))
        await asyncio.sleep(start - moment)


@dataclass(frozen=True)
class Carried:
    """The copy orders that succeeded and those that failed. Orders in neither list were not begun."""

    made: list[CopyOrder]
    failed: list[CopyOrder]


class ChunkCopier:
    def __init__(self, database: Database, nodes: Nodes) -> None:
        self._db = database
        self._nodes = nodes
        self._pace = NodePace(nodes)

    async def paused(self) -> set[str]:
        """Return the nodes that neither give nor take copies at this hour."""
        await self._pace.limits.refresh()
        return self._pace.limits.paused()

    async def carry(
        self, orders: Sequence[CopyOrder], throttle: Callable[[CopyOrder], Throttle], stop: Stop
    ) -> Carried:
        """Make copies in the given order, a few at once, until `stop` returns True. Those of busy nodes come later."""
        paused = await self.paused() if orders else set()
        view = await self._nodes.view()
        usable = view.keys() - paused
        open_orders = (replace(one, sources=tuple(filter(usable.__contains__, one.sources))) for one in orders)
        queue = [one for one in open_orders if one.sources and one.target in usable]
        carried = Carried([], [])

        async def work() -> None:
            while queue and not stop():
                if (order := self._take_free(queue)) is None:
                    await asyncio.sleep(LOOK_S)
                    continue
                source, target = (self._nodes.store(view[node_id]) for node_id in (order.sources[0], order.target))
                wait = throttle(order).let(order.length)
                is_made = await self._pace.copy(source, target, order.length, wait, partial(self._copy, order))
                (carried.made if is_made else carried.failed).append(order)

        try:
            async with asyncio.TaskGroup() as workers:
                for _ in range(AT_ONCE):
                    workers.create_task(work())
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from failures
        if carried.made:
            await self._db.run(copies.report_made, carried.made)
        return carried

    def _take_free(self, queue: list[CopyOrder]) -> CopyOrder | None:
        """Remove the first order whose nodes are free, and return it with the free source first."""
        busy = set()
        for index, order in enumerate(queue):
            if (kind := (order.sources, order.target, order.length >= LARGE_BYTES)) in busy:
                continue
            for source in [one for one in order.sources if not self._nodes.is_suspect(one)] or order.sources:
                if self._pace.is_free(source, order.target, order.length):
                    del queue[index]
                    return replace(order, sources=tuple(sorted(order.sources, key=source.__ne__)))
            busy.add(kind)
        return None

    async def _copy(self, order: CopyOrder) -> bool:
        """Copy a chunk from the first source that delivers it, and return whether the new copy was recorded."""
        view = await self._nodes.view()
        if order.target not in view:
            return False
        heard_at = self._nodes.heard_at(order.target)
        for source in sorted(order.sources, key=self._nodes.is_suspect):
            if source not in view:
                continue
            try:
                await self._nodes.copy(order.chunk_id, order.checksum, view[source], view[order.target])
            except (ChunkMissing, ChunkCorrupt, ChunkRefused):
                self._nodes.report(source, order.chunk_id, ChunkCorrupt(chunk_id=order.chunk_id))
            except DiskFull as error:
                self._nodes.report(order.target, order.chunk_id, error)
                return False
            except CloudError as error:
                # This gateway raised the error, not the target. So the target itself is unreachable.
                if not error.is_told:
                    self._nodes.report(order.target, order.chunk_id, error)
                    return False
                # Either node's disk may have failed, so no copy is marked as bad.
                if isinstance(error, DiskFailed):
                    log.warning("couldn't copy chunk %s from %s to %s: %s", order.chunk_id, source, order.target, error)
                    continue
                self._nodes.report(source, order.chunk_id, error)
            else:
                self._nodes.note_placed(order.target, order.length, heard_at)
                return await self._db.run(copies.add_good, order.chunk_id, order.target)
        return False
