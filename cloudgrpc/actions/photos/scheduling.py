"""Decide whose previews are made next. Every gateway takes part.

What somebody asks for has its own decoders, so it never waits behind the backlog. In both, accounts take turns.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from cloudgrpc.core.jobs import PREVIEW
from cloudgrpc.decoder import programs
from cloudgrpc.decoder.process import Decoder
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.photos import backlog
from cloudgrpc.system import clock
from cloudgrpc.system.shielding import shielded
from cloudgrpc.system.turns import Turns

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from cloudgrpc.actions.database.restore_mode import RestoreMode
    from cloudgrpc.actions.photos.making import Making
    from cloudgrpc.actions.photos.side_files import SideFiles
    from cloudgrpc.actions.replication.chunk_copier import Throttle
    from cloudgrpc.actions.upkeep import Step
    from cloudgrpc.config import Previews as Settings
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)
T = TypeVar("T")

# Two looks at an empty backlog are this far apart.
LOOK_S = 2.0

# Two looks for newly installed programs are this far apart.
PROGRAMS_S = 30.0

# An account whose turn takes longer than this skips later turns, so that slow files earn it no larger share.
TURN_S = 1.0

# One account may ask for this many previews at once, so that fetching and decoding overlap.
ASKED_OF_ONE = 2

# With one more decoder than that, the slow files of one account leave one to the others.
ASKED_AT_ONCE = ASKED_OF_ONE + 1


class Scheduler:
    """`throttle`: paces the reading for the backlog."""

    def __init__(
        self,
        database: Database,
        making: Making,
        side_files: SideFiles,
        *,
        restore_mode: RestoreMode,
        throttle: Throttle,
        settings: Settings,
    ) -> None:
        self._db = database
        self._making = making
        self._side_files = side_files
        self._fingerprint = ""
        self._restore_mode = restore_mode
        self._throttle = throttle
        self._background = [Decoder() for _ in range(settings.background_workers if settings.enabled else 0)]
        self._on_request = [Decoder() for _ in range(ASKED_AT_ONCE if settings.enabled else 0)]
        self._free = list(self._on_request)
        self.turns = Turns(ASKED_AT_ONCE, ASKED_OF_ONE)
        self._asked: set[asyncio.Task[Any]] = set()
        # This account had the last turn.
        self._account_id = ""
        # This holds the time that each account has taken beyond its turns.
        self._owed_s: defaultdict[str, float] = defaultdict(float)
        self._last_failure = ""
        self.is_enabled = settings.enabled

    async def make_now(self, account_id: str, version_id: str) -> None:
        """Try once to make a version's previews. If the caller leaves, only an attempt that has begun goes on.

        Raises: DriveRestored, and as `Making.attempt`.
        """
        await self._restore_mode.check()
        await self.with_decoder(account_id, partial(self._making.attempt, version_id, is_urgent=True))

    async def with_decoder(self, account_id: str, work: Callable[[Decoder], Coroutine[Any, Any, T]]) -> T:
        """Return the result of work that somebody waits for, in the account's turn."""
        turn = await self.turns.take(account=account_id)
        decoder = self._free.pop()
        task = asyncio.create_task(work(decoder))
        self._asked.add(task)

        def done(_: object) -> None:
            self._asked.discard(task)
            self._free.append(decoder)
            turn.release()

        task.add_done_callback(done)
        return await shielded(task)

    def workers(self) -> list[Step]:
        """Return for each background decoder a step that works on the backlog."""
        return [partial(self._work, decoder) for decoder in self._background]

    async def resume_supported(self) -> None:
        """Queue the files for which a program was installed or changed."""
        await self.note_decoders()
        for needs in await self._db.read(backlog.unsupported, programs.formats() if self.is_enabled else []):
            count = await self._db.run(backlog.resume, needs)
            log.info("a decoder for %s is now installed; generating previews for %d files", needs, count)

    async def retry(self) -> int:
        """Queue the previews that have failed and the copies of videos that were given up. Return their number."""
        return await self._db.run(backlog.retry)

    async def note_decoders(self) -> None:
        """Do as `retry` if a decoder has changed."""
        if not self.is_enabled:
            return
        fingerprint = programs.fingerprint()
        if fingerprint != self._fingerprint:
            if count := await self._db.run(backlog.note_decoders, fingerprint):
                log.info("a decoder has changed; retrying %d files that have no preview", count)
            self._fingerprint = fingerprint

    async def close(self) -> None:
        for task in self._asked:
            task.cancel()
        await asyncio.gather(*self._asked, return_exceptions=True)
        await asyncio.gather(*(decoder.close() for decoder in (*self._background, *self._on_request)))

    async def _work(self, decoder: Decoder) -> bool:
        """Read some side files and make some previews. Return False if there were none."""
        try:
            has_read = await self._side_files.read_some()
            has_made = await self._take_turn(decoder)
        except CloudError as error:
            # A failure is logged once, because it would be the same for each of thousands of files.
            if error.code != self._last_failure:
                log.warning("preview generation postponed: %s", error.code)
            self._last_failure = error.code
            return False
        return has_read or has_made

    async def _take_turn(self, decoder: Decoder) -> bool:
        """Work for the next account for about TURN_S. Return False if there is nothing to do."""
        due = await self._db.read(queue.next_due, PREVIEW, self._account_id)
        if due is None or await self._restore_mode.is_paused():
            self._owed_s.clear()
            return False
        account_id = due.account_id
        self._account_id = account_id
        # A turn that ends early with an error earns no credit, or a night without nodes would earn hours.
        self._owed_s[account_id] = max(self._owed_s[account_id], 0) - TURN_S
        while self._owed_s[account_id] < 0:
            # The turn begins with the job that was found above.
            due = due or await self._db.read(queue.next_due_of, PREVIEW, account_id)
            if due is None:
                self._owed_s[account_id] = 0
                break
            began = clock.monotonic()
            try:
                await self._throttle.let(await self._making.attempt(due.subject, decoder))
            finally:
                self._owed_s[account_id] += clock.monotonic() - began
            due = None
        return True
