"""Fetch the small files that an account is downloading concurrently in one request per node.

As in a group commit, nothing waits for a group to fill up. The first file is fetched immediately, and any that are
requested in the meantime form the next group. Accounts don't share groups, so one slow node delays no one else.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.common.network.rpc import BATCH_BYTES, BATCH_FILES
from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.gateway.actions.transfers.replica_selection import LAG_S
from cloudgrpc.gateway.actions.transfers.small_downloads import decrypt_content

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.transfers.small_downloads import SmallDownloads
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk

MAX_FILE_BYTES = BATCH_BYTES // BATCH_FILES

# How long a group waits for the previous one. Groups overlap if their node is far away.
MAX_TURN_WAIT_S = 0.02


@dataclass
class _DownloadGroup:
    chunks: list[VersionChunk] = field(default_factory=list)
    is_open: bool = True
    # Returns the stored bytes by chunk ID.
    fetch: asyncio.Task[dict[str, bytes]] = field(init=False)


class DownloadGroups:
    def __init__(self, downloader: SmallDownloads) -> None:
        self._small_downloads = downloader
        # Each account's latest unfinished group.
        self._latest: dict[str, _DownloadGroup] = {}

    async def read(self, account_id: str, chunk: VersionChunk) -> bytes | None:
        """Return the verified content of a small file's only chunk, or None if the caller must fetch it."""
        if chunk.length > MAX_FILE_BYTES:
            return None
        group = self._latest.get(account_id)
        if group is None or not group.is_open or len(group.chunks) == BATCH_FILES:
            previous_fetch = group.fetch if group else None
            group = self._latest[account_id] = _DownloadGroup()
            group.fetch = asyncio.create_task(self._fetch(account_id, group, previous_fetch))
        group.chunks.append(chunk)
        # One client that disconnects mustn't cancel the whole group.
        stored = await run_shielded(group.fetch)
        return decrypt_content(chunk, stored.get(chunk.chunk_id))

    async def _fetch(
        self, account_id: str, group: _DownloadGroup, previous_fetch: asyncio.Task[dict[str, bytes]] | None
    ) -> dict[str, bytes]:
        try:
            if previous_fetch:
                await asyncio.wait([previous_fetch], timeout=MAX_TURN_WAIT_S)
            group.is_open = False
            # If a node lags, leave each file to an ordinary download, which also asks another node.
            with suppress(TimeoutError):
                async with asyncio.timeout(LAG_S):
                    return await self._small_downloads.fetch(group.chunks)
            return {}
        finally:
            if self._latest.get(account_id) is group:
                del self._latest[account_id]
