"""Store small files together that arrive in separate requests, so that they share commits and calls to nodes.

As in a group commit, the first file waits for nothing. Those that arrive while it is stored form the next group.
"""

from __future__ import annotations

import asyncio
import weakref
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.meta.files.tree import key_id_of

if TYPE_CHECKING:
    from cloudgrpc.actions.transfers.small_uploads import SmallFile, SmallUploads
    from cloudgrpc.meta.transfers.uploads import Answer

    Storing = asyncio.Task[list[Answer | CloudError]]

FILE_BYTES, FILES_MOST = 64 << 10, 32  # a group with its encrypted copy fits into one slot of the memory budget


@dataclass
class _Sender:
    """The groups of one person or access key, which are stored one after another."""

    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    files: list[SmallFile] = field(default_factory=list)  # of the newest group
    storing: Storing | None = None  # of the newest group; None once that takes no more files


class UploadGroups:
    def __init__(self, uploads: SmallUploads) -> None:
        self._uploads = uploads
        self._senders: weakref.WeakValueDictionary[tuple[str, str], _Sender] = weakref.WeakValueDictionary()

    async def upload(self, file: SmallFile) -> Answer:
        """Store a file of at most FILE_BYTES. Raises: as `Uploads.upload`."""
        person = file.wish.person
        sender = self._senders.setdefault((person.account_id, key_id_of(person)), _Sender())
        if sender.storing is None or len(sender.files) == FILES_MOST:
            sender.files = []
            sender.storing = asyncio.create_task(self._store(person.account_id, sender, sender.files))
        place = len(sender.files)
        sender.files.append(file)
        outcome = (await asyncio.shield(sender.storing))[place]
        if isinstance(outcome, CloudError):
            raise outcome
        return outcome

    async def _store(self, account_id: str, sender: _Sender, files: list[SmallFile]) -> list[Answer | CloudError]:
        async with sender.turn:
            if sender.files is files:
                sender.storing = None
            return await self._uploads.upload(account_id, files)
