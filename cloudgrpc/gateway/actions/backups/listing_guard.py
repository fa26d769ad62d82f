"""Keep listings from sync apps after startup, until the database has been compared with every remote node.

A sync app deletes the local files that a listing lacks, unless the server's fingerprint has changed. The fingerprint
changes once a node shows that the database is outdated. The server's own disks may have been reverted along with the
database, so they can't show that it's current.
"""

from __future__ import annotations

import asyncio
import contextvars
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.machine_clocks import read_clock_id
from cloudgrpc.errors import CloudError, DatabaseUnchecked
from cloudgrpc.gateway.meta.backups import restore_mode

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.actions.backups.timelines import Timelines
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

# How long after startup a remote node is waited for. After a power cut, its machine and router have to boot too.
NODES_TIMEOUT_S = 180.0

# How long a listing waits for a comparison, so that an ordinary restart doesn't show an error in the apps.
COMPARISON_TIMEOUT_S = 10.0


class ListingGuard:
    def __init__(
        self,
        database: Database,
        timelines: Timelines,
        nodes: NodeRegistry,
        is_local: Callable[[NodeState], bool],
        *,
        has_change_log: bool,
    ) -> None:
        self.started_at = clock.wall_us()
        self._db = database
        self._timelines = timelines
        self._nodes = nodes
        self._is_local = is_local
        self._deadline_s = clock.monotonic() + NODES_TIMEOUT_S
        self.is_open = not has_change_log
        self._comparison: asyncio.Task[None] | None = None

    async def check(self) -> None:
        """Check that a sync app may see a listing. Call this before reading any of it. Raises: DatabaseUnchecked."""
        if self.is_open:
            return
        if unchecked := await self._list_unchecked():
            if self._comparison is None or self._comparison.done():
                # The comparison is shared, so it must not inherit this request's account or preconditions.
                self._comparison = asyncio.create_task(self._compare(unchecked), context=contextvars.Context())
            await asyncio.wait([self._comparison], timeout=COMPARISON_TIMEOUT_S)
            if await self._list_unchecked():
                raise DatabaseUnchecked
        self.is_open = True

    async def close(self) -> None:
        if self._comparison:
            self._comparison.cancel()
            await asyncio.gather(self._comparison, return_exceptions=True)

    async def _list_unchecked(self) -> list[NodeState]:
        """Return the nodes to wait for. An outdated database can't tell which of them are online or have the log."""
        # A restore has already changed the fingerprint.
        if clock.monotonic() >= self._deadline_s or await self._db.read(restore_mode.is_restored):
            return []
        nodes = (await self._nodes.view()).values()
        remote = [node for node in nodes if node.machine != read_clock_id() and not self._is_local(node)]
        return [node for node in remote if node.node_id not in self._timelines.checked_ids]

    async def _compare(self, unchecked: list[NodeState]) -> None:
        # The "timelines" maintenance task makes the same comparison, and reports its failures.
        with suppress(CloudError):
            # A probe isn't enough, because it misses segments that are older than one shipped since startup.
            if any(await asyncio.gather(*(self._timelines.probe(node) for node in unchecked if node.is_online))):
                await self._timelines.compare()
