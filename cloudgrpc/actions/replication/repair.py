"""Repair: restore missing copies from node to node at a limited rate, starting with the chunks with the fewest
copies.
"""

from __future__ import annotations

import logging
import random
from typing import TYPE_CHECKING

from cloudgrpc.actions.replication.chunk_copier import BATCH, Throttle
from cloudgrpc.chunks.base import expected
from cloudgrpc.core.replication import repair
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.replication import copies
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.actions.replication.chunk_copier import Carried, ChunkCopier, Stop
    from cloudgrpc.core.replication.repair import CopyOrder
    from cloudgrpc.core.replication.spread import Survey
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.replication.copies import Doubt
    from cloudgrpc.system.meters import Meters

log = logging.getLogger(__name__)

# The maximum number of bad copies rechecked per run.
DOUBTS = 64

# The minimum interval between two checks of the same bad copy.
RECHECK_S = 60.0


class RepairBackoff:
    """Delays the next repair attempt for a chunk that couldn't be copied. The delay grows with each failure."""

    def __init__(self) -> None:
        self._failures: dict[str, int] = {}
        self._until: dict[str, float] = {}

    def waiting(self) -> frozenset[str]:
        moment = clock.monotonic()
        return frozenset(chunk_id for chunk_id, until in self._until.items() if until > moment)

    def note(self, carried: Carried) -> None:
        moment = clock.monotonic()
        for chunk_id in {order.chunk_id for order in carried.failed}:
            self._failures[chunk_id] = self._failures.get(chunk_id, 0) + 1
            self._until[chunk_id] = moment + repair.setback_s(self._failures[chunk_id])
        # Entries also expire, because there's no notification when another gateway makes the copy or it's no longer
        # needed.
        over = {chunk_id for chunk_id, until in self._until.items() if until + repair.LONGEST_SETBACK_S < moment}
        for chunk_id in over | {order.chunk_id for order in carried.made}:
            self._failures.pop(chunk_id, None)
            self._until.pop(chunk_id, None)


class Repair:
    """Restores missing copies.

    `fast` throttles copies of chunks that have too few readable copies. `slow` throttles copies of chunks that have
    enough, but need to move off a node or spread across more zones.
    """

    def __init__(
        self, database: Database, nodes: Nodes, copier: ChunkCopier, meters: Meters, *, fast: Throttle, slow: Throttle
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._copier = copier
        self._fast = fast
        self._slow = slow
        self._meters = meters
        self._checked_at: dict[tuple[str, str], float] = {}
        self._backoff = RepairBackoff()
        # The chunk ID after which the scan of bad copies resumes.
        self._bad_after = ""

    async def make_missing(self, survey: Survey, stop: Stop) -> tuple[bool, bool]:
        """Restore one batch of missing copies.

        Return whether to continue immediately with another batch, and whether this batch had any copies to make.

        Chunks whose last attempt just failed come last, as do chunks whose only copies are on nodes that failed
        recently. They're only tried when there's nothing else to do, because retrying them would delay the other
        chunks.
        """
        # Only ask the nodes for their maintenance hours when there's work to do, to avoid traffic on idle nodes'
        # connections.
        paused = await self._copier.paused() if survey.lacks_copies else set()
        survey = survey.without(paused).without_targets(paused)
        suspects = self._suspects(survey)
        orders = await self._plan(survey.without(suspects), self._backoff.waiting())
        is_last = not orders
        if is_last and (suspects or self._backoff.waiting()):
            orders = await self._plan(survey)

        def stop_or_replan() -> bool:
            return stop() or (not is_last and not self._suspects(survey) <= suspects)

        carried = await self._copier.carry(
            orders, lambda one: self._fast if one.is_urgent else self._slow, stop_or_replan
        )
        self._backoff.note(carried)
        made = carried.made
        self._meters.repaired_copies.inc(len(made))
        self._meters.repaired_bytes.inc(sum(order.length for order in made))
        if made:
            log.info("restored %d missing copies", len(made))
        return bool(made or (carried.failed and not is_last)), bool(orders)

    async def examine_bad(self) -> None:
        """Remove a batch of replaced bad copies, and recheck bad copies whose chunks have no good copy left."""
        if (span := await self._db.read(copies.next_bad, self._bad_after, BATCH)) is None:
            return
        self._bad_after = span.last
        factor = self._nodes.settings.replication_factor
        if needless := await self._db.read(copies.needless_bad, factor, BATCH, span):
            await self._db.run(copies.drop_bad, needless, factor)
        moment = clock.monotonic()
        self._checked_at = {pair: at for pair, at in self._checked_at.items() if moment - at < RECHECK_S}
        for doubt in await self._db.read(copies.doubts, DOUBTS, span):
            if (doubt.chunk_id, doubt.node_id) not in self._checked_at:
                self._checked_at[doubt.chunk_id, doubt.node_id] = moment
                await self._recheck(doubt)

    def _suspects(self, survey: Survey) -> set[str]:
        return {node_id for node_id in survey.members if self._nodes.is_suspect(node_id)}

    async def _plan(self, survey: Survey, waiting: Collection[str] = frozenset()) -> list[CopyOrder]:
        """Choose sources and targets for one batch of under-replicated chunks, excluding those in `waiting`."""
        view = await self._nodes.view()
        online = frozenset(node.node_id for node in view.values() if node.is_online)
        zones = {node.node_id: node.failure_zone for node in view.values()}
        short = await self._db.read(copies.short, survey, BATCH, waiting)
        if not short:
            return []
        paused = await self._copier.paused()
        takers = {node_id: one for node_id, one in (await self._nodes.takers()).items() if node_id not in paused}
        return repair.plan(short, takers, online, lambda: random.uniform(1e-9, 1), zones)  # noqa: S311 - no secret

    async def _recheck(self, doubt: Doubt) -> None:
        """Mark a bad copy as good if it's readable again, for example because a missing disk or folder is back."""
        view = await self._nodes.view()
        if doubt.node_id not in view:
            return
        store = self._nodes.store(view[doubt.node_id])
        try:
            expected(await store.get(doubt.chunk_id), doubt.checksum)
        except CloudError as error:
            log.warning(
                "chunk %s has no intact copy; the copy on %s is still unreadable: %s",
                doubt.chunk_id,
                doubt.node_id,
                error,
            )
        else:
            if await self._db.run(copies.add_good, doubt.chunk_id, doubt.node_id):
                log.info("the copy of chunk %s on %s is readable again", doubt.chunk_id, doubt.node_id)
