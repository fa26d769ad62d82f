"""Record rejected requests as events: who called which method, and from where.

Successful changes aren't recorded here, since each one records its event in its own transaction. Repeats within a
minute are only counted, so that an attacker can't fill the database. The count is included in the next event.
"""

from __future__ import annotations

import asyncio
import logging
from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.event_kinds import RequestRejected as RefusedCall
from cloudgrpc.core.event_kinds import is_recorded
from cloudgrpc.core.nodes.node_registration import sanitise_line
from cloudgrpc.core.nodes.peers import CURRENT_PEER, PeerInfo
from cloudgrpc.errors import CATALOGUE, CloudError
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.common.servers.rejected_requests import RejectedRequest
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# A rejection that repeats within this time is counted instead of recorded.
REPEAT_WINDOW_S = 60.0

MAX_TRACKED_KEYS = 10_000

# The maximum number of rejections that a node may report per `REPEAT_WINDOW_S`.
MAX_REPORTS_PER_NODE = 20


class RequestAudit:
    def __init__(self, database: Database) -> None:
        self._db = database
        # Maps each error and host to the time of the last event and the number of repeats since then.
        self._recorded: dict[tuple[str, str], tuple[float, int]] = {}
        # Maps each node to the start of its current `REPEAT_WINDOW_S` window and the number of rejections since then.
        self._reported: dict[str, tuple[float, int]] = {}
        self._writing: set[asyncio.Task[None]] = set()

    def record_rejection(self, method: str, error: CloudError, connection_peer: PeerInfo | None = None) -> None:
        """Record a rejection in the background, so that the caller doesn't have to wait.

        `connection_peer` is the peer of a rejected connection, or None for a rejected request.
        """
        if is_recorded(error):
            peer = connection_peer or CURRENT_PEER.get()
            # Rejected connections differ only in their reason, so include the reason in the key.
            key = (error.code, f"{peer.host}: {error}" if connection_peer else peer.host)
            self._record_or_count(
                key, RefusedCall(error=error.code, method=method, reason=str(error), node_id=""), peer
            )

    def reported(self, node_id: str, reports: Iterable[RejectedRequest]) -> None:
        """Record the rejections in a node's heartbeat. Validate every field, since a node can send anything."""
        since, count = self._reported.get(node_id, (-REPEAT_WINDOW_S, 0))
        if clock.monotonic() - since >= REPEAT_WINDOW_S:
            since = clock.monotonic()
            count = 0
        for report in islice(reports, MAX_REPORTS_PER_NODE - count):
            if report.error_code in CATALOGUE and is_recorded(CATALOGUE[report.error_code]):
                method = sanitise_line(report.method)
                reason = sanitise_line(report.message)
                peer = PeerInfo(host=sanitise_line(report.peer))
                rejection = RefusedCall(error=report.error_code, method=method, reason=reason, node_id=node_id)
                self._record_or_count((report.error_code, f"{peer.host} at {rejection}"), rejection, peer)
                count += 1
        self._reported[node_id] = since, count

    def _record_or_count(self, key: tuple[str, str], rejection: RefusedCall, peer: PeerInfo) -> None:
        """Record a rejection in the background, or just count it if `key` was recorded within `REPEAT_WINDOW_S`."""
        now = clock.monotonic()
        recorded_at, repeats = self._recorded.get(key, (-REPEAT_WINDOW_S, 0))
        if now - recorded_at < REPEAT_WINDOW_S:
            self._recorded[key] = recorded_at, repeats + 1
            return
        if len(self._recorded) >= MAX_TRACKED_KEYS:
            self._recorded.clear()
        self._recorded[key] = now, 0
        rejection.repeated = repeats
        task = asyncio.create_task(self._write(rejection, peer))
        self._writing.add(task)
        task.add_done_callback(self._writing.discard)

    async def close(self) -> None:
        await asyncio.gather(*self._writing)

    async def _write(self, rejection: RefusedCall, peer: PeerInfo) -> None:
        try:
            await self._db.run(events.record, rejection, peer=peer)
        except CloudError as failure:
            log.warning("couldn't record an event for a rejected %s request: %s", rejection.method, failure)
