"""Keep the search index up to date, by sweeping each drive whose change token has moved.

Uploads don't know about the index, so they cost the same with or without it.
"""

from __future__ import annotations

import asyncio
import logging
import math
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.system import clock
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.search import index_rows, index_state, index_upgrade, sweep

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState
    from cloudgrpc.gateway.meta.search.index_state import IndexState
    from cloudgrpc.gateway.meta.search.sweep import IndexProgress

log = logging.getLogger(__name__)

# A sweep reads all of a drive's file rows, so a drive that keeps changing is only swept this often.
SWEEP_INTERVAL_S = 15.0
# A drive with unread files is swept again after this long, because repair moves copies without changing the drive.
RECHECK_INTERVAL_S = 600.0
# A large drive rests in proportion to the time that its sweep took, so that it uses at most 4% of a core.
LARGE_DRIVE_ENTRIES = 10_000
REST_PER_SWEEP = 24

# The most files that one sweep queues, copies or deletes. It's more than can be read between two sweeps.
FILES_PER_SWEEP = 1000
COPIES_PER_TRANSACTION = 10

# How long after the gateway starts a node's first heartbeat may still arrive.
HEARTBEAT_PATIENCE_S = 60.0


class SearchIndexer:
    """Decides which files are read.

    `is_local` returns whether a node is on the gateway's machine, and `is_paused` whether the cluster is read-only.
    """

    def __init__(
        self,
        database: Database,
        nodes: NodeRegistry,
        *,
        is_on: bool,
        is_local: Callable[[NodeState], bool],
        is_paused: Callable[[], Awaitable[bool]],
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._is_on = is_on
        self._is_local = is_local
        self._is_paused = is_paused
        self._started_s = clock.monotonic()
        # What the last sweeps assumed. If it changes, every drive is swept again.
        self._premises: tuple[object, ...] = ()
        # Each account's change token at its last sweep, and the bytes that were waiting for the admin.
        self._swept_tokens: dict[str, int] = {}
        self._waiting_bytes: dict[str, int] = {}
        # How many previews each account was waiting for at its last sweep.
        self._previews_to_come: dict[str, int] = {}
        # When to sweep again the accounts that had unread files.
        self._rechecks_s: dict[str, float] = {}
        # When each large drive may be swept again, on the monotonic clock.
        self._resting_until_s: dict[str, float] = {}
        # The accounts that have more unread files than their last sweep queued.
        self._backlogs: set[str] = set()
        # The last version whose older rows were reviewed, or None once all have been.
        self._reviewed_id: str | None = ""
        # Set when jobs have been queued.
        self.has_queued = asyncio.Event()

    def has_backlog(self) -> bool:
        return bool(self._backlogs)

    async def measure_progress(self) -> IndexProgress:
        return await self._db.read(sweep.measure_progress)

    async def get_waiting_bytes(self) -> int:
        """Return how much was waiting for the admin at the last sweep."""
        state = await self._db.read(index_state.get_state)
        return state.waiting_bytes if state else 0

    async def allow_downloads(self, operator: str) -> None:
        await self._db.run(index_state.allow_downloads, operator)

    async def run_once(self) -> bool:
        """Sweep the drives that need it, or delete the index if it's off. Return whether to run again immediately."""
        state = await self._db.read(index_state.get_state)
        # This also runs while the cluster is read-only, so that the first upload after a restore counts as new.
        if self._is_on != (state is not None):
            await self._db.run(index_state.apply_setting, is_on=self._is_on)
            state = await self._db.read(index_state.get_state)
        if await self._is_paused():
            return False
        if state is None:
            while await self._db.read(index_state.has_leftovers) and not await self._db.read(index_rows.is_enabled):
                await self._db.run(index_state.delete_leftovers)
            return False

        local_ids, knows_all_nodes = await self._update_local_nodes()
        is_reviewing = await self._review_old_rows()
        premises = state.created_at, state.may_download, local_ids, is_reviewing
        if premises != self._premises:
            self._premises = premises
            self._swept_tokens.clear()
        has_more = await self._sweep_drives()
        if knows_all_nodes:
            await self._report_waiting(state)
        return has_more or is_reviewing

    async def _review_old_rows(self) -> bool:
        """Review some of the rows that an older release stored, and return whether more remain."""
        if self._reviewed_id is not None:
            files = await self._db.read(index_upgrade.list_old_files, self._reviewed_id, FILES_PER_SWEEP)
            for file in files:
                await self._db.run(index_upgrade.review, file)
            self._reviewed_id = files[-1].version_id if len(files) == FILES_PER_SWEEP else None
        return self._reviewed_id is not None

    async def _update_local_nodes(self) -> tuple[frozenset[str], bool]:
        """Return the nodes on the server's own disks, and whether every node has had time to say where it stores."""
        stored_ids = frozenset(await self._db.read(index_state.list_local_nodes))
        nodes = await self._nodes.view()
        reports = self._nodes.stores_on_disk
        local_ids = frozenset(
            node_id
            for node_id, node in nodes.items()
            if (reports[node_id] and self._is_local(node) if node_id in reports else node_id in stored_ids)
        )
        if local_ids != stored_ids:
            await self._db.run(index_state.set_local_nodes, local_ids)
        has_waited = clock.monotonic() - self._started_s > HEARTBEAT_PATIENCE_S
        return local_ids, has_waited or nodes.keys() <= reports.keys()

    async def _sweep_drives(self) -> bool:
        drives = await self._db.read(sweep.list_change_tokens)
        tokens = {owner_id: token for owner_id, token, _ in drives}
        self._resting_until_s = {key: at for key, at in self._resting_until_s.items() if at > clock.monotonic()}
        self._swept_tokens = {key: token for key, token in self._swept_tokens.items() if key in tokens}
        self._waiting_bytes = {key: size for key, size in self._waiting_bytes.items() if key in tokens}
        self._rechecks_s = {key: due_s for key, due_s in self._rechecks_s.items() if key in tokens}
        self._previews_to_come = {key: count for key, count in self._previews_to_come.items() if key in tokens}
        self._backlogs &= tokens.keys()
        has_more = False
        failure = None
        for owner_id, token, entry_count in drives:
            if owner_id in self._resting_until_s:
                continue
            if self._swept_tokens.get(owner_id) == token and not await self._needs_another_sweep(owner_id):
                continue
            self._swept_tokens.pop(owner_id, None)
            started_s = clock.monotonic()
            try:
                if await self._sweep_drive(owner_id):
                    has_more = True
                else:
                    self._swept_tokens[owner_id] = token
                    if entry_count > LARGE_DRIVE_ENTRIES:
                        rest_s = min(REST_PER_SWEEP * (clock.monotonic() - started_s), RECHECK_INTERVAL_S)
                        self._resting_until_s[owner_id] = clock.monotonic() + rest_s
            except DatabaseUnavailable:
                raise
            except Exception as error:  # noqa: BLE001 - raised once the other drives have been swept
                failure = failure or error
        if failure:
            raise failure
        return has_more

    async def _needs_another_sweep(self, owner_id: str) -> bool:
        """Return whether to sweep a drive that hasn't changed."""
        if clock.monotonic() >= self._rechecks_s.get(owner_id, math.inf):
            return True
        previews = self._previews_to_come.get(owner_id)
        if previews and await self._db.read(sweep.count_previews_to_come, owner_id) != previews:
            return True
        return owner_id in self._backlogs and await self._db.read(sweep.count_due_jobs, owner_id) < FILES_PER_SWEEP // 2

    async def _sweep_drive(self, owner_id: str) -> bool:
        """Bring a drive's index closer to its files. Return whether another sweep could do more right now."""
        self._previews_to_come[owner_id] = await self._db.read(sweep.count_previews_to_come, owner_id)
        result = await self._db.read(sweep.sweep, owner_id, FILES_PER_SWEEP)
        self._waiting_bytes[owner_id] = result.waiting_bytes
        has_unread = result.unread or result.waiting_bytes
        self._rechecks_s[owner_id] = clock.monotonic() + RECHECK_INTERVAL_S if has_unread else math.inf
        is_full = len(result.unread) == FILES_PER_SWEEP
        self._backlogs = self._backlogs | {owner_id} if is_full else self._backlogs - {owner_id}

        # Copy before deleting, because a copy's source may be one of the stale versions.
        copies = [(file.source_id, file.version_id) for file in result.unread if file.source_id]
        copied_ids: set[str] = set()
        for start in range(0, len(copies), COPIES_PER_TRANSACTION):
            copied_ids |= await self._db.run(index_rows.copy_all, copies[start : start + COPIES_PER_TRANSACTION])
        if unqueued := [file for file in result.unread if not file.is_queued and file.version_id not in copied_ids]:
            await self._db.run(sweep.add_jobs, owner_id, unqueued)
            self.has_queued.set()

        for start in range(0, len(result.stale_ids), index_rows.VERSIONS_PER_DELETION):
            await self._db.run(index_rows.delete, result.stale_ids[start : start + index_rows.VERSIONS_PER_DELETION])
        if result.has_lost_key:
            await self._db.run(sweep.drop_lost_key, owner_id)
            return True
        return (is_full and bool(copied_ids)) or len(result.stale_ids) == FILES_PER_SWEEP

    async def _report_waiting(self, state: IndexState) -> None:
        waiting_bytes = sum(self._waiting_bytes.values())
        if waiting_bytes != state.waiting_bytes and await self._db.run(index_state.record_waiting, waiting_bytes):
            log.warning(
                "content search needs to download up to %s of existing files; to start, run: %s",
                format_size(waiting_bytes),
                format_command("admin search-index --start"),
            )
