"""Album actions for the album's owner."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.link_policy import check_album_name
from cloudgrpc.core.paging import check_page_size, count_fitting
from cloudgrpc.core.photos.search import check_words
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.files.tree import split_batches
from cloudgrpc.gateway.meta.links import albums, links

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.file_search import SearchHit
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.links.albums import ListedAlbum

# The maximum page sizes for albums and album members.
MAX_ALBUM_PAGE_SIZE = 100
MAX_MEMBER_PAGE_SIZE = 1000


class Albums:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def create(self, principal: Principal, name: str, entry_ids: Sequence[str]) -> ListedAlbum:
        """Create an album. Raises: InvalidField, and see `albums.create`."""
        return await self._db.run(albums.create, principal, check_album_name(name), entry_ids)

    async def change(
        self, principal: Principal, album_id: str, name: str | None, added: Sequence[str], removed: Sequence[str]
    ) -> ListedAlbum:
        """Change an album's members, and rename it unless `name` is None. Raises: see `albums.change`."""
        name = "" if name is None else check_album_name(name)
        # If the album has a link, removing each member takes several statements, so long lists are processed in
        # batches.
        *earlier_batches, last_batch = list(split_batches(removed)) or [[]]
        for batch in earlier_batches:
            await self._db.run(albums.change, principal, album_id, "", [], batch)
        return await self._db.run(albums.change, principal, album_id, name, added, last_batch)

    async def delete(self, principal: Principal, album_id: str, if_match: str = "") -> None:
        while not await self._db.run(links.delete_album, principal, album_id, if_match):
            # The first step already checked the token, and disabling links has changed it since.
            if_match = ""

    async def find(self, principal: Principal, album_id: str) -> ListedAlbum:
        return await self._db.read(albums.find, principal, album_id)

    async def list_own(
        self, principal: Principal, size: int, token: str, words: str = ""
    ) -> tuple[list[ListedAlbum], str]:
        """Return a page of the person's albums, and the next page's token ("" after the last)."""
        limit = check_page_size(size, MAX_ALBUM_PAGE_SIZE, MAX_ALBUM_PAGE_SIZE)
        page, last = await self._db.read(
            albums.list_page, principal, read_token(token, int, str), limit, check_words(words)
        )
        return page, write_token(*last) if last else ""

    async def list_members(
        self, principal: Principal, album_id: str, size: int, token: str
    ) -> tuple[list[SearchHit], str]:
        """Return a page of album members, which may be empty even if more follow. Raises: AlbumUnknown."""
        limit = check_page_size(size, MAX_MEMBER_PAGE_SIZE, MAX_MEMBER_PAGE_SIZE)
        (after,) = read_token(token, int) or (0,)
        page, last = await self._db.read(albums.list_members_with_motions, principal, album_id, after, limit)
        count = count_fitting(len(member.path.encode()) for member in page.values())
        if count < len(page):
            last = list(page)[count - 1]
        return list(page.values())[:count], write_token(last) if last else ""
