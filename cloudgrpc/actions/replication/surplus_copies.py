"""Mark surplus copies for deletion, but only after verifying that the remaining copies are intact."""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.actions.replication.chunk_copier import BATCH, Throttle
from cloudgrpc.core.replication import scrub
from cloudgrpc.core.replication.scrub import Claim
from cloudgrpc.core.replication.spread import surplus
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError, DiskFailed
from cloudgrpc.meta.replication import copies, spread
from cloudgrpc.meta.replication.spread import Spare

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.actions.replication.chunk_copier import Stop
    from cloudgrpc.core.replication.spread import Survey
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.replication.spread import Held
    from cloudgrpc.system.meters import Meters

    # Maps each chunk ID to the nodes whose copies should be deleted.
    Going = Mapping[str, Sequence[str]]

log = logging.getLogger(__name__)

# Larger than any chunk, so using it as a length limit matches every chunk.
LONGEST = 1 << 62


class SurplusCopies:
    """Marks surplus copies for deletion once enough other copies are known to be intact.

    `mib_s` is the maximum rate at which each node reads copies to verify them. `busy` returns the load that users are
    putting on the gateway, from 0 to 1.
    """

    def __init__(
        self, database: Database, nodes: Nodes, mib_s: float, busy: Callable[[], float], meters: Meters
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._throttles: defaultdict[str, Throttle] = defaultdict(lambda: Throttle(mib_s, busy))
        self._batch_bytes = Throttle(mib_s, busy).batch_bytes
        self._meters = meters

    async def give_up_surplus(self, survey: Survey, stop: Stop) -> int:
        """Mark one batch of surplus copies for deletion, and return how many were marked."""
        groups = [group for group in survey.groups if surplus(group.holders, survey.members, survey.wanted)]
        if not groups:
            return 0
        held = bounded(await self._db.read(spread.find, [(groups, LONGEST)], BATCH), self._batch_bytes)
        going = {one.chunk_id: surplus(one.holders, survey.members, survey.wanted) for one in held}
        return await self.give_up(survey, [one for one in held if going[one.chunk_id]], going, stop)

    async def give_up_leaving(self, survey: Survey, stop: Stop) -> int:
        """Mark copies on draining nodes for deletion if no file uses their chunks, and return the count.

        A copy on another node is kept until the chunk's grace period is over.
        """
        given_up = 0
        for member in survey.members.values():
            if member.is_online and not member.is_staying:
                held = await self._db.read(spread.unneeded_on, member.node_id, BATCH)
                held = bounded([one for one in held if self._keepers(survey, one, [])], self._batch_bytes)
                given_up += await self.give_up(survey, held, {one.chunk_id: [member.node_id] for one in held}, stop)
        return given_up

    async def give_up(self, survey: Survey, held: Sequence[Held], going: Going, stop: Stop) -> int:
        """Mark the copies in `going` for deletion if enough others are intact, and return the count."""
        if not held:
            return 0
        keepers = {one.chunk_id: self._keepers(survey, one, going[one.chunk_id]) for one in held}
        by_node: defaultdict[str, list[Claim]] = defaultdict(list)
        for one in held:
            for node_id in keepers[one.chunk_id]:
                by_node[node_id].append(Claim(one.chunk_id, one.checksum, one.length))
        read = await asyncio.gather(*(self._intact_on(node_id, claims, stop) for node_id, claims in by_node.items()))
        whole = dict(zip(by_node, read, strict=True))
        spares = [
            Spare(chunk_id, node_id, [keeper for keeper in keepers[chunk_id] if chunk_id in whole[keeper]])
            for chunk_id in keepers
            for node_id in going[chunk_id]
        ]
        given_up = await self._db.run(spread.give_up, spares, self._nodes.settings.replication_factor)
        self._meters.dropped_copies.inc(len(given_up))
        if given_up:
            log.info("marked %d surplus copies for deletion", len(given_up))
        return len(given_up)

    def _keepers(self, survey: Survey, held: Held, going: Sequence[str]) -> list[str]:
        """Return the nodes whose copies can be relied on once the nodes in `going` have deleted theirs."""
        members = survey.members
        return [
            node_id
            for node_id in held.holders
            if node_id not in going
            and node_id in members
            and members[node_id].is_online
            and members[node_id].is_staying
            and members[node_id].is_trusted
        ]

    async def _intact_on(self, node_id: str, claims: Sequence[Claim], stop: Stop) -> set[str]:
        """Return the IDs of the chunks that are intact on the node, and mark bad copies for repair."""
        whole: set[str] = set()
        view = await self._nodes.view()
        while claims and node_id in view and not stop():
            batch = scrub.batch(claims[: scrub.BATCH])
            claims = claims[len(batch) :]
            await self._throttles[node_id].let(sum(claim.length for claim in batch))
            try:
                verified = await self._nodes.store(view[node_id]).verify(batch)
            except CloudError as error:
                log.warning("couldn't verify %d copies on %s: %s", len(batch), node_id, error)
                break
            for claim, outcome in zip(batch, verified.outcomes, strict=True):
                if outcome is None:
                    whole.add(claim.chunk_id)
                elif isinstance(outcome, ChunkMissing | ChunkCorrupt | DiskFailed):
                    await self._db.run(copies.mark_bad, claim.chunk_id, node_id, outcome.code)
                    self._nodes.repair_wanted.set()
        return whole


def bounded(held: Sequence[Held], max_bytes: int) -> list[Held]:
    """Return the first chunks that fit in `max_bytes`, but always at least one."""
    found: list[Held] = []
    for one in held:
        max_bytes -= one.length
        if max_bytes < 0 and found:
            break
        found.append(one)
    return found
