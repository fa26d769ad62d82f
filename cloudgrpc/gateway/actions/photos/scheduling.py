"""Decide which account's previews to generate next. Every gateway takes part.

On-demand requests have their own decoders, so they never wait behind the backlog. Accounts take turns in both queues.
"""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from cloudgrpc.common.system.fair_semaphore import FairSemaphore
from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.jobs import PREVIEW
from cloudgrpc.gateway.actions.job_turns import JobTurns
from cloudgrpc.gateway.actions.jobs import PostponementLog
from cloudgrpc.gateway.actions.photos.decoding_policy import LANDLOCK
from cloudgrpc.gateway.decoder import programs
from cloudgrpc.gateway.decoder.process import Decoder
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.photos import backlog

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from cloudgrpc.config import Previews as Settings
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.maintenance import Step
    from cloudgrpc.gateway.actions.photos.preview_generation import PreviewGenerator
    from cloudgrpc.gateway.actions.photos.sidecar_files import SidecarFiles
    from cloudgrpc.gateway.actions.replication.chunk_copier import Throttle
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)
T = TypeVar("T")

# The polling interval while the backlog is empty.
POLL_INTERVAL_S = 2.0

# The interval between checks for newly installed decoders.
DECODER_CHECK_INTERVAL_S = 30.0

# The number of concurrent on-demand previews per account, which lets fetching and decoding overlap.
MAX_ON_DEMAND_PER_ACCOUNT = 2

# One extra decoder, so that a single account's slow files always leave a decoder for other accounts.
MAX_ON_DEMAND = MAX_ON_DEMAND_PER_ACCOUNT + 1


class PreviewScheduler:
    """Schedules preview generation. `throttle` limits the read rate for the backlog."""

    def __init__(
        self,
        database: Database,
        generator: PreviewGenerator,
        side_files: SidecarFiles,
        *,
        restore_mode: RestoreMode,
        throttle: Throttle,
        settings: Settings,
        workers: int,
    ) -> None:
        self._db = database
        self._generator = generator
        self._side_files = side_files
        self._fingerprint = ""
        self._restore_mode = restore_mode
        self._throttle = throttle
        self._background = [Decoder() for _ in range(workers if settings.enabled else 0)]
        self._on_request = [Decoder() for _ in range(MAX_ON_DEMAND if settings.enabled else 0)]
        self._free = list(self._on_request)
        self.semaphore = FairSemaphore(MAX_ON_DEMAND, MAX_ON_DEMAND_PER_ACCOUNT)
        self._asked: set[asyncio.Task[Any]] = set()
        self._backlog_turns = JobTurns(database, PREVIEW, restore_mode.is_paused)
        self._postponements = PostponementLog("preview generation")
        self.is_enabled = settings.enabled

    async def generate_now(self, account_id: str, version_id: str) -> None:
        """Make one attempt to generate a version's previews.

        If the caller is cancelled, the attempt only continues if it has already started.

        Raises: DriveRestored, and the errors of `PreviewGenerator.attempt`.
        """
        await self._restore_mode.check()
        await self.run_with_decoder(account_id, partial(self._generator.attempt, version_id, is_urgent=True))

    async def run_with_decoder(self, account_id: str, work: Callable[[Decoder], Coroutine[Any, Any, T]]) -> T:
        """Wait for the account's turn, run `work` with an on-demand decoder, and return its result."""
        slot = await self.semaphore.take(account=account_id)
        decoder = self._free.pop()
        task = asyncio.create_task(work(decoder))
        self._asked.add(task)

        def on_done(_: object) -> None:
            self._asked.discard(task)
            self._free.append(decoder)
            slot.release()

        task.add_done_callback(on_done)
        return await run_shielded(task)

    async def is_busy(self) -> bool:
        """Return whether a user is waiting for a decoder, or this gateway has previews to generate."""
        return bool(self._asked) or (bool(self._background) and await self._db.read(queue.is_any_due, PREVIEW))

    def build_worker_steps(self) -> list[Step]:
        """Return one step per background decoder, each of which works through the backlog."""
        return [partial(self._process_backlog, decoder) for decoder in self._background]

    async def resume_supported(self) -> None:
        """Requeue files whose decoder has been installed or changed."""
        await self.retry_if_decoders_changed()
        supported = [*programs.list_supported_formats(), *([] if self._generator.policy.skips_visitors else [LANDLOCK])]
        for needs in await self._db.read(backlog.filter_unsupported, supported if self.is_enabled else []):
            count = await self._db.run(backlog.resume, needs)
            log.info("%s is now supported; generating previews for %d files", needs, count)

    async def retry(self) -> int:
        """Requeue failed previews and video copies that were given up, and return how many there are."""
        return await self._db.run(backlog.retry)

    async def retry_if_decoders_changed(self) -> None:
        """Requeue failed jobs, as `retry` does, if a decoder has changed."""
        if not self.is_enabled:
            return
        fingerprint = programs.compute_fingerprint()
        if fingerprint != self._fingerprint:
            if count := await self._db.run(backlog.register_decoders, fingerprint):
                log.info("a decoder has changed; retrying %d files that have no preview", count)
            self._fingerprint = fingerprint

    async def close(self) -> None:
        for task in self._asked:
            task.cancel()
        await asyncio.gather(*self._asked, return_exceptions=True)
        await asyncio.gather(*(decoder.close() for decoder in (*self._background, *self._on_request)))

    async def _process_backlog(self, decoder: Decoder) -> bool:
        """Read some sidecar files and generate some previews. Return False if there were none."""
        with self._postponements.catching():
            has_read = await self._side_files.read_batch()
            has_made = await self._backlog_turns.take(partial(self._attempt, decoder))
            return has_read or has_made
        return False

    async def _attempt(self, decoder: Decoder, version_id: str) -> None:
        await self._throttle.acquire(await self._generator.attempt(version_id, decoder))
