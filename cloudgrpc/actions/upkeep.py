"""Run the cluster's maintenance tasks, each in its own loop and as often as the settings say.

Only the gateway that holds a lease in the database runs them. If two gateways ever run them at once, no harm is done,
because every step checks the current state in its own transaction.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError, DatabaseUnavailable
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.meta.transfers import lapsed, uploads
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.actions.replication.manager import ReplicationManager
    from cloudgrpc.config import Upkeep as Settings
    from cloudgrpc.meta.db import Database

    Chore = Callable[[], Awaitable[None]]

log = logging.getLogger(__name__)

EXPIRED_AT_ONCE = 100
DRIVES_AT_ONCE = 100  # examined for lapsed uploads and locks in one round
LEASE = "upkeep"


class LeaseState:
    """The last known state of a lease.

    `leads`: whether this gateway holds it; `until_s`: when to ask the database again, by the monotonic clock.
    """

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.leads = False
        self.until_s = 0.0


class Upkeep:
    """Runs the maintenance tasks of this gateway.

    `chores`: tasks that may create or delete data; `harmless`: tasks that do neither; `apart`: tasks by the name of
    their lease, so that each may run on another gateway. While `paused` returns True, no `chores` run, and no copies of
    chunks are made or deleted. `alert` also runs while the database fails, and then gets its error.
    """

    def __init__(
        self,
        database: Database,
        nodes: Nodes,
        replication: ReplicationManager,
        settings: Settings,
        *,
        chores: Sequence[Chore],
        harmless: Sequence[Chore],
        apart: Mapping[str, Chore],
        paused: Callable[[], Awaitable[bool]],
        alert: Callable[[DatabaseUnavailable | None], Awaitable[None]],
    ) -> None:
        self._alert = alert
        self._db = database
        self._nodes = nodes
        self._replication = replication
        self._chores = chores
        self._harmless = harmless
        self._separate = apart
        self._paused = paused
        self._settings = settings
        self._examined_id = ""  # the drive after which the search for lapsed uploads and locks continues
        self._holder = secrets.token_hex(8)
        self._leases = {lease: LeaseState() for lease in (LEASE, *apart)}
        # While this gateway was down or suspended, it may have missed heartbeats. So it gives every node time to send a
        # new one before it reports nodes as offline.
        self._awake_since = clock.monotonic()
        self._last_round = clock.monotonic()

    async def run(self) -> None:
        """Run all tasks until cancelled."""
        async with asyncio.TaskGroup() as rounds:
            for chore in (self._watch_nodes, self._replication.audit.round, *self._harmless):
                rounds.create_task(self._every(chore))
            for chore in (self._abandon_expired, self._end_lapsed, self._replication.note_drained, *self._chores):
                rounds.create_task(self._every(self._unless_paused(chore)))
            for lease, chore in self._separate.items():
                rounds.create_task(self._every(chore, lease=lease))
            rounds.create_task(self._maintain_copies())
            rounds.create_task(self._every(self._alert_once, lease=""))

    async def run_on_trial(self) -> None:
        """Only mark silent nodes as offline, which changes nothing outside the database."""
        await self._every(self._watch_nodes, lease="")

    async def _alert_once(self) -> None:
        try:
            if await self._leads(LEASE):
                await self._alert(None)
        except DatabaseUnavailable as error:  # nobody can hold the lease now
            await self._alert(error)

    async def _every(self, step: Chore, lease: str = LEASE) -> None:
        """Run a step each round in which this gateway holds the lease; "" needs none."""
        while True:
            await self._lead(lease, step)
            await asyncio.sleep(self._settings.round_s)

    async def _maintain_copies(self) -> None:
        """Restore, delete and move copies of chunks in rounds.

        The next round follows at once if work is left or requested, and otherwise after `round_s` seconds.
        """
        wanted = self._nodes.repair_wanted
        while True:
            wanted.clear()
            is_more = False

            async def tend() -> None:
                nonlocal is_more
                is_more = await self._replication.round()

            await self._lead(LEASE, self._unless_paused(tend))
            if not is_more:
                await _wait_for(wanted, self._settings.round_s)

    def _unless_paused(self, step: Chore) -> Chore:
        async def run() -> None:
            if not await self._paused():
                await step()

        return run

    async def _lead(self, lease: str, step: Chore) -> None:
        """Run the step if this gateway holds the lease. A failure is logged, and the next round tries again."""
        try:
            if not lease or await self._leads(lease):
                await step()
        except CloudError as error:
            log.warning("upkeep: %s", error)
        except Exception:
            log.exception("upkeep: a round failed and will be retried")

    async def _leads(self, lease: str) -> bool:
        """Return whether this gateway holds the lease.

        The database is asked once a round, and all steps of the round use its reply. A lease lasts at least three
        rounds.
        """
        state = self._leases[lease]
        round_s = self._settings.round_s
        async with state.lock:
            moment = clock.monotonic()
            if moment >= state.until_s:
                try:
                    state.leads = await self._db.run(nodes.take_lease, lease, self._holder, lease_us(round_s))
                except DatabaseUnavailable:
                    self._awake_since = clock.monotonic()  # heartbeats could not be recorded either
                    raise
                state.until_s = moment + round_s
            return state.leads

    async def _watch_nodes(self) -> None:
        silence = self._nodes.settings.offline_after_s
        moment = clock.monotonic()
        if moment - self._last_round > max(2 * self._settings.round_s, silence):
            self._awake_since = moment
        self._last_round = moment
        if moment - self._awake_since < silence:
            return
        late = await self._db.run(nodes.call_late, int(silence * 1_000_000))
        for node_id in late:
            log.warning("%s went offline: no heartbeat for %g s", node_id, silence)
        if late:
            self._nodes.forget_view()

    async def _abandon_expired(self) -> None:
        for upload_id in await self._db.read(uploads.expired, EXPIRED_AT_ONCE):
            if await self._db.run(uploads.abandon, upload_id):
                log.info("upload %s was abandoned: no data arrived", upload_id)
        await self._db.run(uploads.forget, int(self._settings.upload_record_s * 1_000_000))

    async def _end_lapsed(self) -> None:
        found, self._examined_id = await self._db.read(lapsed.drives, self._examined_id, DRIVES_AT_ONCE)
        for owner_id in found:
            await self._db.run(lapsed.end, owner_id)


def lease_us(round_s: float) -> int:
    return int(max(round_s * 3, 5) * 1_000_000)


async def _wait_for(wanted: asyncio.Event, seconds: float) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await wanted.wait()
