"""Group small files that arrive in separate requests, so that they share commits and requests to nodes.

As in a group commit, the first file doesn't wait. Files that arrive while it's being stored form the next group. That
group waits briefly, so that the connections that have just received a response can add their next files. Otherwise, the
client's connections would stay split into two smaller groups that take turns.

If the nodes are far away, a group spends most of its time waiting for them, so the next group starts before it ends.
Uploads of the same file are still stored in the order they arrived.
"""

from __future__ import annotations

import asyncio
import weakref
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, cast

from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.files.tree import get_key_id

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.transfers.small_uploads import SmallFile, SmallUploads
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest, UploadResult

    Storing = asyncio.Task[list[UploadResult | CloudError]]

# A file's folder ID and name key.
Target = tuple[str, str]

# These limits ensure that a group is never larger than a batch.
MAX_FILE_BYTES = 256 << 10
MAX_GROUP_BYTES = 2 << 20
MAX_FILES = 32
MAX_WAIT_S = 0.02

# How long a sender may take to send its next files and still be expected. rclone makes two other requests first.
NEXT_FILES_S = 0.25

# How long a group waits for earlier groups before running alongside them. With nearby nodes, groups finish sooner than
# this, and overlapping would only make them smaller.
OVERLAP_AFTER_S = 0.05
# A per-account limit. It's well below MAX_CONCURRENT_BATCHES_PER_ACCOUNT, because each additional device can still run
# one group after the limit is reached.
MAX_OVERLAPPING_GROUPS = 5


@dataclass
class _SenderQueue:
    """The upload groups of one user or access key, which start one after another."""

    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    # The files in the latest group.
    files: list[SmallFile] = field(default_factory=list)
    # The task that stores the latest group, or None once that group has stopped accepting files.
    storing: Storing | None = None
    # The number of files expected in the latest group.
    expected: int = 0
    is_complete: asyncio.Event = field(default_factory=asyncio.Event)
    # The files of each unfinished group.
    targets: dict[Storing, set[Target]] = field(default_factory=dict)
    # The groups that have finished waiting and are being stored.
    running: set[Storing] = field(default_factory=set)

    def has_space_for(self, file: SmallFile) -> bool:
        """Return whether this file fits in the latest group."""
        size_bytes = sum(len(member.content) for member in (*self.files, file))
        return len(self.files) < MAX_FILES and size_bytes <= MAX_GROUP_BYTES

    def find_groups_with(self, targets: set[Target]) -> set[Storing]:
        return {group for group, own_targets in self.targets.items() if own_targets & targets}


class UploadGroups:
    def __init__(self, uploads: SmallUploads) -> None:
        self._uploads = uploads
        self._senders: weakref.WeakValueDictionary[tuple[str, str], _SenderQueue] = weakref.WeakValueDictionary()
        # The number of running groups per account.
        self._running: Counter[str] = Counter()

    async def upload(self, file: SmallFile) -> UploadResult:
        """Store a file of at most MAX_FILE_BYTES. Raises: the same errors as `Uploads.upload`."""
        principal = file.request.principal
        sender = self._senders.setdefault(_get_sender_key(file.request), _SenderQueue())
        if sender.storing is None or not sender.has_space_for(file):
            # The previous group is full, so it needn't wait for more files.
            sender.is_complete.set()
            sender.files = []
            sender.storing = asyncio.create_task(self._store(principal.account_id, sender, sender.files))
        index = len(sender.files)
        sender.files.append(file)
        sender.targets.setdefault(sender.storing, set()).add(_get_target(file.request))
        if len(sender.files) >= sender.expected:
            sender.is_complete.set()
        outcome = (await run_shielded(sender.storing))[index]
        if isinstance(outcome, CloudError):
            raise outcome
        return outcome

    async def wait_for_earlier(self, request: UploadRequest) -> None:
        """Wait for the sender's grouped uploads of the same file, so that they can't overwrite this newer one."""
        sender = self._senders.get(_get_sender_key(request))
        if sender and (earlier := sender.find_groups_with({_get_target(request)})):
            await asyncio.wait(earlier)

    async def _store(
        self, account_id: str, sender: _SenderQueue, files: list[SmallFile]
    ) -> list[UploadResult | CloudError]:
        """Wait for the group's turn, then store its files."""
        task = cast("Storing", asyncio.current_task())
        try:
            async with sender.turn:
                await self._wait_to_start(account_id, sender, files)
                if sender.files is files:
                    sender.storing = None
                # A client that gives up on a request retries it while we're still storing the first attempt. If that
                # attempt finished last, it would replace the retry's newer content.
                same_files = sender.find_groups_with({_get_target(file.request) for file in files})
                if earlier := same_files & sender.running:
                    await asyncio.wait(earlier)
                sender.running.add(task)
            self._running[account_id] += 1
            try:
                outcomes = await self._uploads.upload(account_id, files)
            finally:
                self._running -= Counter([account_id])
        finally:
            sender.running.discard(task)
            del sender.targets[task]
        sender.expected = min(MAX_FILES, len(files) + (len(sender.files) if sender.storing else 0))
        # The timer holds a reference to the sender, which keeps it in `_senders` until its next files have had time to
        # arrive.
        asyncio.get_running_loop().call_later(NEXT_FILES_S, lambda: sender)
        return outcomes

    async def _wait_to_start(self, account_id: str, sender: _SenderQueue, files: list[SmallFile]) -> None:
        """Wait briefly for the sender's running groups, and then for any files that are still expected."""
        if sender.running:
            await asyncio.wait(sender.running, timeout=OVERLAP_AFTER_S)
        while sender.running and self._running[account_id] >= MAX_OVERLAPPING_GROUPS:
            await asyncio.wait(sender.running, return_when=asyncio.FIRST_COMPLETED)
        if not sender.running and sender.files is files and len(files) < sender.expected:
            sender.is_complete.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(MAX_WAIT_S):
                    await sender.is_complete.wait()


def _get_sender_key(request: UploadRequest) -> tuple[str, str]:
    return request.principal.account_id, get_key_id(request.principal)


def _get_target(request: UploadRequest) -> Target:
    return request.parent_id, name_key(request.name)
