"""Search for files and folders by name, type, size and age, and list photos by date, recent files and favourites."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.page_tokens import MAX_NUMBER, read_token, write_token
from cloudgrpc.core import faults, units
from cloudgrpc.core.files.name_patterns import NamePattern
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.core.photos.captions import MAX_PER_CALL, Caption
from cloudgrpc.errors import InvalidField
from cloudgrpc.meta.files import favourites, searching
from cloudgrpc.meta.files.searching import SearchFilter
from cloudgrpc.meta.photos import captions, dating, details, timeline

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.searching import Found
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.photos.timeline import PhotoFilter

MAX_PAGE_SIZE = 1000
PAGE_USUAL = 100
MIME_BYTES = 255

# The offset added to timestamps in page tokens. A token can't contain negative numbers, but a photo may predate 1970.
BEFORE_1970 = MAX_NUMBER // 2


@dataclass(frozen=True)
class Question:
    """A request's search terms. "" and 0 match anything."""

    name: str
    kind: str
    mime_type: str
    larger_than: int
    newer_than: str
    without_hidden_photos: bool = False


class Searching:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def search(
        self, person: Person, folder_id: str, question: Question, page_size: int, page_token: str
    ) -> tuple[list[Found], str]:
        """Return a page of matches under a folder, and the next page token ("" at the end).

        Raises: InvalidField, Missing.
        """
        limit = check_page_size(page_size, MAX_PAGE_SIZE, PAGE_USUAL)
        (after,) = read_token(page_token, str) or ("",)
        found, last = await self._db.read(searching.search, person, folder_id, _filter_of(question), after, limit)
        return found, write_token(last) if last else ""

    async def photo_months(self, person: Person, wanted: PhotoFilter) -> list[tuple[str, int]]:
        """Return each month that has photos, with its photo count, newest first. Raises: Missing."""
        return await self._db.read(timeline.months, person, wanted)

    async def photos(
        self, person: Person, wanted: PhotoFilter, page_size: int, page_token: str
    ) -> tuple[list[Found], str]:
        """Return a page of pictures and videos, newest first, paginated like `search`."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, PAGE_USUAL)
        found, last = await self._db.read(timeline.page, person, wanted, place_of(page_token), limit)
        return found, token_of(last)

    async def photo_details(self, person: Person, file_id: str) -> details.PhotoDetails:
        """Return a photo's caption and, for a Live Photo, its video. Raises: Missing."""
        return await self._db.read(details.of_photo, person, file_id)

    async def set_captions(self, person: Person, by_file_id: dict[str, Caption], *, keeps_existing: bool) -> list[str]:
        """Store photo captions; see `captions.store`. Raises: InvalidField."""
        if len(by_file_id) > MAX_PER_CALL:
            raise InvalidField(field="captions", reason=f"must have at most {MAX_PER_CALL} items")
        return await self._db.run(captions.store, person, by_file_id, keeps_existing=keeps_existing)

    async def set_photo_date(
        self, person: Person, file_id: str, taken_at: int | None, *, keeps_correction: bool
    ) -> None:
        """Correct the date a photo was taken; see `dating.correct`."""
        await self._db.run(dating.correct, person, file_id, taken_at, keeps_correction=keeps_correction)

    async def recent(self, person: Person, page_size: int, page_token: str) -> tuple[list[Found], str]:
        """Return a page of the user's files, most recently stored first, paginated like `search`."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, PAGE_USUAL)
        found, last = await self._db.read(searching.recent, person, place_of(page_token), limit)
        return found, token_of(last)

    async def favourites(self, person: Person, page_size: int, page_token: str) -> tuple[list[Found], str]:
        """Return a page of the user's favourites, paginated like `search`."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, PAGE_USUAL)
        (after,) = read_token(page_token, str) or ("",)
        found, last = await self._db.read(searching.favourite, person, after, limit)
        return found, write_token(last) if last else ""

    async def set_favourite(self, person: Person, entry_id: str, *, is_favourite: bool) -> None:
        """Add a file or folder to the user's favourites, or remove it. Raises: Missing."""
        await self._db.run(partial(favourites.mark, is_favourite=is_favourite), person, entry_id)


def token_of(place: tuple[int, str] | None) -> str:
    """Encode a (timestamp, ID) cursor as a page token. Return "" at the end of a list."""
    return write_token(place[0] + BEFORE_1970, place[1]) if place else ""


def place_of(page_token: str) -> tuple[int, str] | None:
    """Decode a page token into a (timestamp, ID) cursor. Raises: InvalidField."""
    place = read_token(page_token, int, str)
    return (place[0] - BEFORE_1970, place[1]) if place else None


def _filter_of(question: Question) -> SearchFilter:
    """Validate the search terms and convert them to a filter. Raises: InvalidField."""
    if question.kind not in {"", "file", "folder"}:
        raise InvalidField(field="kind", reason="must be file or folder")
    if question.larger_than < 0:
        raise InvalidField(field="larger_than", reason=faults.Negative())
    if len(question.mime_type) > MIME_BYTES or not question.mime_type.isascii() or not question.mime_type.isprintable():
        raise InvalidField(field="mime_type", reason=f"must be at most {MIME_BYTES} printable ASCII characters")
    return SearchFilter(
        name=NamePattern(question.name, "name") if question.name else None,
        kind=question.kind,
        mime_type=question.mime_type.lower(),
        larger_than=question.larger_than or None,
        newer_than=units.micros_of(question.newer_than, "newer_than") if question.newer_than else None,
        without_hidden_photos=question.without_hidden_photos,
    )
