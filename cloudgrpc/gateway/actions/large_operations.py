"""Split large operations into short transactions, so that other users can write in between.

These operations grow with the size of a drive, but no transaction may change more than `MAX_CHANGED_ROWS` rows.
There are two ways to stay within that limit:

- If stopping after any step leaves the drive valid, and the client can simply retry, call the step in a loop. Emptying
  the trash and importing photo marks work this way.
- If the work must be completed or undone even after a crash, have each step queue a job for the rest. Add a
  `continuations.Step` and its function below. Copies and deletions have their own job kinds, because queries need to
  find their folders (see `meta.files.detached`).
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, TypeVar

from cloudgrpc.common.system.fair_semaphore import FairSemaphore
from cloudgrpc.core import jobs
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.accounts import closed_accounts
from cloudgrpc.gateway.meta.files import authors, auto_free, copying, folder_copies, large_deletions, trash
from cloudgrpc.gateway.meta.files.folder_copies import CopyNeedsSteps
from cloudgrpc.gateway.meta.jobs import continuations
from cloudgrpc.gateway.meta.jobs.continuations import Step
from cloudgrpc.gateway.meta.links import links

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.common.system.fair_semaphore import Share
    from cloudgrpc.gateway.actions.jobs import Jobs
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.folder_copies import Draft, FolderCopy, Original, StepResult
    from cloudgrpc.gateway.meta.files.tree import DriveLimits

T = TypeVar("T")

# Each large copy keeps its folder listing in memory. Any further copies wait, with accounts taking turns.
MAX_CONCURRENT_COPIES = 2
MAX_CONCURRENT_COPIES_PER_ACCOUNT = 1


class LargeOperations:
    def __init__(self, database: Database, limits: DriveLimits, job_runner: Jobs) -> None:
        self._db = database
        self._jobs = job_runner
        self._copies = FairSemaphore(MAX_CONCURRENT_COPIES, MAX_CONCURRENT_COPIES_PER_ACCOUNT)
        self._steps: dict[Step, Callable[..., object]] = {
            Step.DISABLE_KEY_LINKS: links.continue_ending_key_links,
            Step.ERASE_ACCOUNT: closed_accounts.erase_contents,
            Step.FREE_STORAGE: auto_free.continue_repaying,
            Step.MOVE_FOLLOWERS: partial(trash.continue_moving_followers, limits),
            Step.SUSPEND_KEY_LINKS: links.suspend_for_key,
            Step.UPDATE_AUTHOR: authors.update_versions,
        }

    async def run_copying(self, request: Callable[[Draft | None], T]) -> T:
        """Run the transaction of a request that may copy a folder, and return its result.

        `request` is called with None. If the folder is large, it's called again with the finished draft of the copy.
        """
        try:
            return await self._db.run(partial(request, None))
        except CopyNeedsSteps as large:
            folder_copy = large.request
        with await self.wait_for_turn():
            return await self.copy_in_steps(folder_copy, request)

    async def wait_for_turn(self) -> Share:
        """Wait until another large copy may run. Call `copy_in_steps` inside a `with` block on the result."""
        return await self._copies.take()

    async def copy_in_steps(
        self,
        folder_copy: FolderCopy,
        finish: Callable[[Draft], T],
        take_step: Callable[[Draft, Sequence[Original]], StepResult] = folder_copies.take_step,
    ) -> T:
        """Fill a draft, then run the transaction `finish`, which attaches it. Discard the draft after any error."""
        listing = await self._db.read(folder_copies.list_originals, folder_copy.source)
        draft = await self._db.run(copying.begin_draft, folder_copy, listing)
        try:
            for batch in listing.batches():
                draft.add(await self._db.run(take_step, draft, batch))
            return await self._db.run(finish, draft)
        except BaseException:
            # If this fails too, the copy's job discards it later.
            with suppress(CloudError):
                await self._db.run(folder_copies.discard, draft.top_id)
                await finish_deletions(self._db, folder_copy.target.owner_id)
            raise

    async def round(self) -> None:
        """Discard abandoned copies and run the queued steps. Called during maintenance."""
        await self._jobs.run_due(jobs.COPY, self._discard)
        await self._jobs.run_due(jobs.CONTINUATION, self._continue)

    async def _discard(self, top_id: str) -> None:
        await self._db.run(folder_copies.discard, top_id)

    async def _continue(self, subject: str) -> None:
        await self._db.run(continuations.run, subject, self._steps)


async def finish_deletions(database: Database, owner_id: str = "") -> None:
    """Update the item counts and totals after large folders are permanently deleted, in one drive or all."""
    while contents := await database.read(large_deletions.count_next, owner_id):
        await database.run(large_deletions.finish, contents)
