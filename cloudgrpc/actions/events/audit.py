"""Record refused calls as events: who called which method, and from where.

Successful changes are recorded elsewhere: each records its event in its own transaction.
Repeats within a minute are only counted, so that an attacker cannot fill the database. The next event has the count.
"""

from __future__ import annotations

import asyncio
import logging
from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.core.event_kinds import Refused as RefusedCall
from cloudgrpc.core.event_kinds import is_recorded
from cloudgrpc.core.nodes.node_registration import reason_line
from cloudgrpc.core.nodes.peers import VISITOR, Visitor
from cloudgrpc.errors import CATALOGUE, CloudError
from cloudgrpc.meta.events import events
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.actions.nodes.refusals import Refused
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)

# A refusal that repeats within this time is only counted.
QUIET_S = 60.0

MAX_NAMES = 10_000

# One node may report this many refusals within QUIET_S.
MAX_REPORTED = 20


class Audit:
    def __init__(self, database: Database) -> None:
        self._db = database
        # For each error and host, this holds the time of the last event and the number of repeats since then.
        self._recorded: dict[tuple[str, str], tuple[float, int]] = {}
        # For each node, this holds the start of its current period of QUIET_S, and the number of refusals since then.
        self._reported: dict[str, tuple[float, int]] = {}
        self._writing: set[asyncio.Task[None]] = set()

    def refused(self, method: str, error: CloudError, visitor: Visitor | None = None) -> None:
        """Record a refusal in the background, so that the caller need not wait.

        `visitor`: the peer of a refused connection, None for a refused call.
        """
        if is_recorded(error):
            caller = visitor or VISITOR.get()
            # Refused connections differ only in their reason, so the reason is part of the key.
            key = (error.code, f"{caller.host}: {error}" if visitor else caller.host)
            self._note(key, RefusedCall(error=error.code, method=method, reason=str(error), node_id=""), caller)

    def reported(self, node_id: str, refused: Iterable[Refused]) -> None:
        """Record the refusals in a node's heartbeat. Check every field, because a node can send anything."""
        since, count = self._reported.get(node_id, (-QUIET_S, 0))
        if clock.monotonic() - since >= QUIET_S:
            since = clock.monotonic()
            count = 0
        for one in islice(refused, MAX_REPORTED - count):
            if one.error_code in CATALOGUE and is_recorded(CATALOGUE[one.error_code]):
                method = reason_line(one.method)
                reason = reason_line(one.message)
                visitor = Visitor(host=reason_line(one.peer))
                refusal = RefusedCall(error=one.error_code, method=method, reason=reason, node_id=node_id)
                self._note((one.error_code, f"{visitor.host} at {refusal}"), refusal, visitor)
                count += 1
        self._reported[node_id] = since, count

    def _note(self, key: tuple[str, str], refusal: RefusedCall, visitor: Visitor) -> None:
        """Record a refusal in the background, or only count it if one with this key was recorded within QUIET_S."""
        moment = clock.monotonic()
        recorded_at, repeats = self._recorded.get(key, (-QUIET_S, 0))
        if moment - recorded_at < QUIET_S:
            self._recorded[key] = recorded_at, repeats + 1
            return
        if len(self._recorded) >= MAX_NAMES:
            self._recorded.clear()
        self._recorded[key] = moment, 0
        refusal.repeated = repeats
        task = asyncio.create_task(self._write(refusal, visitor))
        self._writing.add(task)
        task.add_done_callback(self._writing.discard)

    async def close(self) -> None:
        await asyncio.gather(*self._writing)

    async def _write(self, refusal: RefusedCall, visitor: Visitor) -> None:
        try:
            await self._db.run(events.record, refusal, visitor=visitor)
        except CloudError as failure:
            log.warning("couldn't record an event for a rejected %s request: %s", refusal.method, failure)
