"""Group small files that arrive in separate requests, so that they share commits and requests to nodes.

As in a group commit, the first file doesn't wait. Files that arrive while it's being stored form the next group. That
group waits briefly, so that the connections that have just received a response can add their next files. Otherwise, the
client's connections would stay split into two smaller groups that take turns.
"""

from __future__ import annotations

import asyncio
import weakref
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.meta.files.tree import get_key_id
from cloudgrpc.system.shielding import shielded

if TYPE_CHECKING:
    from cloudgrpc.actions.transfers.small_uploads import SmallFile, SmallUploads
    from cloudgrpc.meta.transfers.uploads import UploadResult

    Storing = asyncio.Task[list[UploadResult | CloudError]]

# These limits ensure that a group is never larger than a batch.
MAX_FILE_BYTES = 64 << 10
MAX_FILES = 32
MAX_WAIT_S = 0.02


@dataclass
class _SenderQueue:
    """The upload groups of one user or access key, which are stored one after another."""

    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    # The files in the latest group.
    files: list[SmallFile] = field(default_factory=list)
    # The task that stores the latest group, or None once that group has stopped accepting files.
    storing: Storing | None = None
    # The number of files expected in the latest group.
    expected: int = 0
    is_whole: asyncio.Event = field(default_factory=asyncio.Event)


class UploadGroups:
    def __init__(self, uploads: SmallUploads) -> None:
        self._uploads = uploads
        self._senders: weakref.WeakValueDictionary[tuple[str, str], _SenderQueue] = weakref.WeakValueDictionary()

    async def upload(self, file: SmallFile) -> UploadResult:
        """Store a file of at most MAX_FILE_BYTES. Raises: the same errors as `Uploads.upload`."""
        person = file.request.person
        sender = self._senders.setdefault((person.account_id, get_key_id(person)), _SenderQueue())
        if sender.storing is None or len(sender.files) == MAX_FILES:
            sender.files = []
            sender.storing = asyncio.create_task(self._store(person.account_id, sender, sender.files))
        index = len(sender.files)
        sender.files.append(file)
        if len(sender.files) >= sender.expected:
            sender.is_whole.set()
        outcome = (await shielded(sender.storing))[index]
        if isinstance(outcome, CloudError):
            raise outcome
        return outcome

    async def _store(
        self, account_id: str, sender: _SenderQueue, files: list[SmallFile]
    ) -> list[UploadResult | CloudError]:
        """Store a group after the sender's previous group, waiting briefly for any files that are still expected."""
        async with sender.turn:
            if len(files) < sender.expected:
                sender.is_whole.clear()
                with suppress(TimeoutError):
                    async with asyncio.timeout(MAX_WAIT_S):
                        await sender.is_whole.wait()
            if sender.files is files:
                sender.storing = None
            outcomes = await self._uploads.upload(account_id, files)
            sender.expected = min(MAX_FILES, len(files) + (len(sender.files) if sender.storing else 0))
            # The timer holds a reference to the sender, which keeps it in `_senders` until its next files have had time
            # to arrive.
            asyncio.get_running_loop().call_later(MAX_WAIT_S, lambda: sender)
            return outcomes
