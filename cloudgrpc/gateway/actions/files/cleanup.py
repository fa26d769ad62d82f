"""List the largest files and the duplicates in a user's drive, and delete duplicates."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.paging import check_page_size
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.files import duplicates, largest_files

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.deletion_effects import DeletableFile
    from cloudgrpc.gateway.meta.files.tree import Principal

# Small enough for a page to fit in one response, even with the longest possible paths.
MAX_PAGE_SIZE = 200
DEFAULT_PAGE_SIZE = 50


class StorageCleanup:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def list_largest(
        self, principal: Principal, page_size: int, page_token: str, *, only_videos: bool
    ) -> tuple[list[DeletableFile], str]:
        """Return a page of the largest files, and the next page token ("" at the end). Raises: InvalidField."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        start = _parse_page_token(page_token)
        files, next_position = await self._db.read(
            largest_files.list_largest, principal, start, limit, only_videos=only_videos
        )
        return files, write_token(*next_position) if next_position else ""

    async def list_duplicates(
        self, principal: Principal, page_size: int, page_token: str
    ) -> tuple[list[list[DeletableFile]], str]:
        """Return a page of duplicate groups, paginated like `list_largest`. A page can be empty even if more follow."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        groups, next_position = await self._db.read(
            duplicates.list_page, principal, _parse_page_token(page_token), limit
        )
        return groups, write_token(*next_position) if next_position else ""

    async def trash_duplicate(self, principal: Principal, file_id: str, kept_file_id: str) -> duplicates.LeftBehind:
        """Move a file to the trash if the kept file has the same content; see `duplicates.trash`."""
        return await self._db.run(duplicates.trash, principal, file_id, kept_file_id)


def _parse_page_token(page_token: str) -> largest_files.SizeCursor:
    values = read_token(page_token, int, int)
    return largest_files.SizeCursor(*values) if values else largest_files.START
