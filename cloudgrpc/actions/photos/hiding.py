"""Hide photos from the timeline, list hidden photos, and apply imported marks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.actions.files.searching import PAGE_USUAL, place_of, token_of
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.errors import InvalidField
from cloudgrpc.meta.photos import hiding, imported_marks

if TYPE_CHECKING:
    from collections.abc import Sequence, Sized

    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.photos.hiding import HiddenPage
    from cloudgrpc.meta.photos.imported_marks import AppliedMarks, ImportedMarks

# The maximum number of entries changed per request, which limits how long the drive stays locked.
MAX_CHANGED = 100
MAX_PAGE_SIZE = 200


class Hiding:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def mark(
        self, person: Person, entry_ids: Sequence[str], *, is_hidden: bool | None, keeps_choice: bool
    ) -> list[str]:
        """Hide or show entries. See `hiding.mark`."""
        _check_count(entry_ids, "file_ids")
        return await self._db.run(hiding.mark, person, entry_ids, is_hidden=is_hidden, keeps_choice=keeps_choice)

    async def choose_for_screenshots(self, person: Person, *, is_hidden: bool) -> None:
        await self._db.run(hiding.choose_for_screenshots, person, is_hidden=is_hidden)

    async def page(self, person: Person, page_size: int, page_token: str) -> tuple[HiddenPage, str]:
        """Return a page of hidden items and the next page token ("" on the last page). Raises: InvalidField."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, PAGE_USUAL)
        page = await self._db.read(hiding.page, person, place_of(page_token), limit)
        return page, token_of(page.last)

    async def import_marks(self, person: Person, photos: Sequence[ImportedMarks]) -> AppliedMarks:
        """Apply the marks in steps. A retry completes an interrupted request. Raises: OwnerOnly, InvalidField."""
        _check_count(photos, "photos")
        missing_ids = await self._db.run(imported_marks.apply, person, photos)
        ids_to_hide = await self._db.read(imported_marks.find_hidden, person, photos)
        hidden_ids = []
        for start in range(0, len(ids_to_hide), MAX_CHANGED):
            hidden_ids += await self._db.run(imported_marks.hide, person, ids_to_hide[start : start + MAX_CHANGED])
        return imported_marks.AppliedMarks(missing_ids, hidden_ids)


def _check_count(entries: Sized, field: str) -> None:
    if len(entries) > MAX_CHANGED:
        raise InvalidField(field=field, reason=f"must have at most {MAX_CHANGED} entries")
