"""Read the side files of Google Takeout in the background, for the dates of their photos."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from cloudgrpc.core.photos import takeout
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.files import chunk_lists
from cloudgrpc.meta.photos import dating

if TYPE_CHECKING:
    from cloudgrpc.actions.database.restore_mode import RestoreMode
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.meta.db import Database


class SideFiles:
    def __init__(self, database: Database, downloads: Downloads, restore_mode: RestoreMode) -> None:
        self._db = database
        self._downloads = downloads
        self._restore_mode = restore_mode
        self._after = ""  # so that files which cannot be read now hold up no others

    async def read_some(self) -> bool:
        """Read the next side files. Return whether any was read."""
        unread = await self._db.read(dating.unread_side_files, self._after)
        has_read = False
        self._after = unread[-1][0] if len(unread) == dating.PAGE else ""
        for version_id, name, owner_id in unread if unread and not await self._restore_mode.is_paused() else ():
            with contextlib.suppress(CloudError):
                pieces = await self._db.read(chunk_lists.pieces, version_id, -1, 1)
                content = b"".join([await self._downloads.piece(name, piece) for piece in pieces])
                await self._db.run(dating.note_side_file, version_id, owner_id, takeout.taken_at(content))
                has_read = True
        return has_read
