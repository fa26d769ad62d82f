"""Keep the wanted number of copies of every chunk, spread evenly over the nodes.

Each round begins with a survey of all copies. Then missing copies are restored and surplus ones deleted. If there were
none of either kind, copies are moved from full nodes to emptier ones. While the time is unconfirmed, only a drain
deletes copies.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.actions.replication.chunk_copier import BATCH_S
from cloudgrpc.core.replication.repair import rest_s
from cloudgrpc.meta.clock.confirmed import is_confirmed
from cloudgrpc.meta.nodes import node_admin
from cloudgrpc.meta.replication import spread

if TYPE_CHECKING:
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.actions.replication.chunk_copier import Stop
    from cloudgrpc.actions.replication.rebalance import Rebalance
    from cloudgrpc.actions.replication.repair import Repair
    from cloudgrpc.actions.replication.surplus_copies import SurplusCopies
    from cloudgrpc.config import Upkeep
    from cloudgrpc.meta.db import Database

SURVEYS_APART = 2  # the pause between two surveys is at least this many times as long as a survey takes


class ReplicationManager:
    def __init__(
        self,
        database: Database,
        nodes: Nodes,
        settings: Upkeep,
        *,
        repair: Repair,
        extras: SurplusCopies,
        rebalance: Rebalance,
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._delay_us = int(settings.repair_delay_s * 1_000_000)
        self._repair = repair
        self._surplus = extras
        self._rebalance = rebalance
        self._signs: tuple[object, ...] = ()
        self._rest_until = 0.0
        self._is_wanted = False
        self._not_before = 0.0  # no survey before this time, even if work was reported: it can take seconds

    async def round(self, is_wanted: bool) -> bool:
        """Process one batch of each kind, and return whether there may be more to do at once.

        `is_wanted`: whether something has reported work. If not, and the last round found nothing to do, rounds are
        skipped for some time unless the nodes change.
        """
        self._is_wanted |= is_wanted
        if time.monotonic() < self._not_before:
            return False
        signs = await self._db.read(spread.signs, self._delay_us)
        if signs == self._signs and not self._is_wanted and time.monotonic() < self._rest_until:
            return False
        self._signs, self._is_wanted = signs, False
        await self._repair.look_at_doubts()
        return await self._maintain()

    async def note_drained(self) -> None:
        for node in (await self._nodes.view()).values():
            if node.draining_at is not None:
                await self._db.run(node_admin.note_drained, node.node_id)

    async def _maintain(self) -> bool:
        paused = await self._repair.paused()
        began = time.monotonic()
        factor, takers = self._nodes.settings.replication_factor, list((await self._nodes.takers()).keys() - paused)
        survey = await self._db.read(spread.look, factor, self._delay_us, takers)
        survey_s = time.monotonic() - began
        self._not_before = time.monotonic() + SURVEYS_APART * survey_s
        is_more, is_short = await self._repair.make_missing(survey, self._stop_after(began + BATCH_S))
        given_up, may_delete = 0, await self._db.read(is_confirmed)
        if may_delete:
            given_up = await self._surplus.give_up_surplus(survey, self._stop_after(time.monotonic() + BATCH_S))
        given_up += await self._surplus.give_up_leaving(survey, self._stop_after(time.monotonic() + BATCH_S))
        if is_short or given_up or not may_delete:
            # Missing copies that could not be made are retried soon, since a node may be away only briefly.
            return self._plan_next_round(is_more or given_up > 0, survey_s)
        until = self._stop_after(time.monotonic() + BATCH_S)
        moved = await self._rebalance.even_out(survey, factor, self._delay_us, takers, until)
        return self._plan_next_round(moved > 0, time.monotonic() - began)

    def _plan_next_round(self, is_more: bool, survey_s: float) -> bool:
        """Return whether to continue at once. If not, set how long to rest."""
        self._rest_until = 0.0 if is_more else time.monotonic() + rest_s(survey_s)
        return is_more

    def _stop_after(self, moment: float) -> Stop:
        def stop() -> bool:
            now = time.monotonic()
            return now > moment or (self._nodes.repair_wanted.is_set() and now > self._not_before)

        return stop
