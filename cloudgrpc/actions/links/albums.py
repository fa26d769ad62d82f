"""Album actions for the album's owner."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.core.files.link_terms import check_album_name
from cloudgrpc.core.paging import check_page_size, how_many_fit
from cloudgrpc.core.photos.search import check_words
from cloudgrpc.meta.files.tree import batches
from cloudgrpc.meta.links import albums, links

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.searching import Found
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.links.albums import ListedAlbum

# The maximum page sizes for albums and album members.
MAX_ALBUMS = 100
MAX_MEMBERS = 1000


class Albums:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def create(self, person: Person, name: str, entry_ids: Sequence[str]) -> ListedAlbum:
        """Create an album. Raises: InvalidField, and see `albums.create`."""
        return await self._db.run(albums.create, person, check_album_name(name), entry_ids)

    async def change(
        self, person: Person, album_id: str, name: str | None, added: Sequence[str], removed: Sequence[str]
    ) -> ListedAlbum:
        """Change an album's members, and rename it unless `name` is None. Raises: see `albums.change`."""
        name = "" if name is None else check_album_name(name)
        # Removing a member of an album with a link takes several statements, so a long list goes in steps.
        *earlier_batches, last_batch = list(batches(removed)) or [[]]
        for batch in earlier_batches:
            await self._db.run(albums.change, person, album_id, "", [], batch)
        return await self._db.run(albums.change, person, album_id, name, added, last_batch)

    async def delete(self, person: Person, album_id: str, if_match: str = "") -> None:
        while not await self._db.run(links.delete_album, person, album_id, if_match):
            # The first step has checked the token, and changed it by disabling links.
            if_match = ""

    async def find(self, person: Person, album_id: str) -> ListedAlbum:
        return await self._db.read(albums.find, person, album_id)

    async def mine(self, person: Person, size: int, token: str, words: str = "") -> tuple[list[ListedAlbum], str]:
        """Return a page of the person's albums, and the next page's token ("" after the last)."""
        limit = check_page_size(size, MAX_ALBUMS, MAX_ALBUMS)
        found, last = await self._db.read(albums.page, person, read_token(token, int, str), limit, check_words(words))
        return found, write_token(*last) if last else ""

    async def members(self, person: Person, album_id: str, size: int, token: str) -> tuple[list[Found], str]:
        """Return a page of album members, which may be empty even if more follow. Raises: AlbumUnknown."""
        limit = check_page_size(size, MAX_MEMBERS, MAX_MEMBERS)
        (after,) = read_token(token, int) or (0,)
        found, last = await self._db.read(albums.members_with_motions, person, album_id, after, limit)
        count = how_many_fit(len(one.path.encode()) for one in found.values())
        if count < len(found):
            last = list(found)[count - 1]
        return list(found.values())[:count], write_token(last) if last else ""
