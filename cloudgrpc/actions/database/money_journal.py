"""Keep on the nodes what has changed in payments and vouchers since the last backup, and replay it after a restore.

Each journal holds all these changes, so it replaces the earlier ones.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.database.node_backups import next_name
from cloudgrpc.core.monitoring.concerns import Concern, MoneyUnsaved
from cloudgrpc.errors import BackupUnreadable, CloudError
from cloudgrpc.meta.database import node_backups, restore_mode
from cloudgrpc.meta.payments import money_changes
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.actions.database.backup_store import BackupStore, Found
    from cloudgrpc.actions.database.backups import Backups
    from cloudgrpc.actions.database.node_backups import NodeBackups
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)

WAIT_S = 3.0  # how long a caller waits for the nodes
LATE_S = 60.0  # a journal that has failed for so long is a warning


class MoneyJournal:
    """`store`: of the journals. `is_on`: whether the gateway makes backups on the nodes."""

    def __init__(
        self,
        database: Database,
        backups: Backups,
        series: NodeBackups,
        store: BackupStore,
        nodes: Nodes,
        *,
        is_on: bool,
    ) -> None:
        self._db = database
        self._backups = backups
        self._series = series
        self._store = store
        self._nodes = nodes
        self._is_on = is_on
        self._lock = asyncio.Lock()
        self._rounds: set[asyncio.Task[None]] = set()
        # of the last journal: its name, and the IDs of its changes
        self._name = ""
        self._saved = set[str]()
        self._failure: tuple[float, str] | None = None  # since when, and why
        self._replayed: tuple[int, set[str]] | None = None  # for which restore, and from which nodes
        self._waits_until_s: dict[int, float] = {}  # by restore

    async def round(self) -> None:
        """Write a journal if something has changed. A failure is logged, and the next round tries again."""
        async with self._lock:
            try:
                await self._write()
                self._failure = None
            except CloudError as error:
                self._failure = self._failure[0] if self._failure else clock.monotonic(), str(error)
                log.warning("the latest payments and vouchers are not on the nodes: %s", error)

    async def hurry(self) -> None:
        """Write the journal now, and wait a moment for it. No other system knows of vouchers."""
        self._rounds.add(task := asyncio.create_task(self.round()))
        task.add_done_callback(self._rounds.discard)
        await asyncio.wait([task], timeout=WAIT_S)

    async def replay(self) -> bool:
        """After a restore, take over the later money from the nodes that are online. Raises: BackupUnreadable.

        Return False while it is worth waiting for further nodes.
        """
        if not await self._db.read(restore_mode.is_restored):
            return True
        async with self._lock:
            state = await self._db.read(restore_mode.state)
            if state.restored_at is None or state.backup_made_at is None:
                return True
            self._nodes.forget_view()
            view = await self._nodes.view()
            online = {node_id for node_id, node in view.items() if node.is_online}
            if self._replayed != (state.restored_at, online):
                self._replayed = state.restored_at, await self._replay(state.backup_made_at)
            patience_s = 2 * self._nodes.settings.offline_after_s
            until_s = self._waits_until_s.setdefault(state.restored_at, clock.monotonic() + patience_s)
            return online == {*view} or clock.monotonic() >= until_s

    async def whole(self, found: Found) -> set[str]:
        """Return the backups that have all their chunks. If the database is lost, the latest manifest knows them."""
        if not found.backups or (await self._db.read(node_backups.series)).made_at:
            return set(await self._series.held())
        newest = found.backups[0]
        manifests = [one.manifest for one in (newest, *(await self._store.find()).backups)]
        return {newest.name, *(max(manifests, key=lambda one: one.made_at).whole or ())}

    async def concerns(self) -> list[Concern]:
        if self._failure and clock.monotonic() - self._failure[0] >= LATE_S:
            return [MoneyUnsaved(error=self._failure[1])]
        return []

    async def _write(self) -> None:
        changes = set(await self._db.read(money_changes.ids)) if self._is_on else set()
        if changes <= self._saved or not await self._nodes.view() or await self._db.read(restore_mode.is_read_only):
            return
        now_s = int(clock.wall_s())
        earlier = self._name or next_name("", now_s - int(LATE_S), "")  # or each restart would leave one behind
        name = next_name(self._name, now_s, secrets.token_hex(2))
        async with self._backups.journal() as (file, made):
            await self._store.spread(name, made, file, await self._series.held())
        self._name = name
        self._saved = changes
        log.debug("the nodes have the journal of %d changed payments and vouchers", len(changes))
        await self._store.delete(lambda one: one < earlier)

    async def _replay(self, backup_made_at: int) -> set[str]:
        """Replay the newest backup, unless it was restored, and the journals. Return the nodes that answered."""
        journals = await self._store.find()
        newest = (await self._series.find()).backups[:1]
        files = [(self._store, one) for one in journals.backups]
        files += [(self._series.store, one) for one in newest if one.manifest.made_at != backup_made_at]
        # The latest first, because an earlier one may have buyers who were removed since.
        for store, one in sorted(files, key=lambda file: file[1].manifest.made_at, reverse=True):
            try:
                await self._backups.replay(store.read(one))
            except BackupUnreadable:
                if one in journals.backups[:1]:  # an unreadable backup may be why an older one was restored
                    raise
        if any(name > next_name("", backup_made_at // SECOND_US, "") for name in journals.unreadable):
            raise BackupUnreadable(reason="later payments need a newer recovery kit; --force opens without them")
        return journals.answered
