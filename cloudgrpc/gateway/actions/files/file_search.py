"""Search for files and folders, and list photos by date, recent files and favourites."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core import field_errors, units
from cloudgrpc.core.files import categories
from cloudgrpc.core.files.name_patterns import NamePattern
from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.core.photos.captions import MAX_PER_CALL, Caption
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.actions.page_tokens import MAX_NUMBER, read_token, write_token
from cloudgrpc.gateway.meta.files import favourites, file_search, recent_files, word_search
from cloudgrpc.gateway.meta.files.file_search import SearchFilter, SearchPage
from cloudgrpc.gateway.meta.files.search_scopes import WordQuery
from cloudgrpc.gateway.meta.photos import captions, details, imported_captions, photo_dates
from cloudgrpc.gateway.meta.search import content_search, index_rows, photo_search

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.file_search import SearchHit
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter

MAX_PAGE_SIZE = 1000
DEFAULT_PAGE_SIZE = 100
MAX_MIME_TYPE_BYTES = 255

# The offset added to timestamps in page tokens. A token can't contain negative numbers, but a photo may predate 1970.
TIMESTAMP_OFFSET = MAX_NUMBER // 2


@dataclass(frozen=True)
class SearchTerms:
    """A request's search terms. "" and 0 match anything."""

    name: str
    kind: str
    mime_type: str
    larger_than: int
    newer_than: str
    without_hidden_photos: bool = False
    words: str = ""
    with_shares: bool = False
    category: str = ""
    only_damaged: bool = False
    older_than: str = ""
    in_contents: bool = False
    count_hidden: bool = False
    only_hidden: bool = False


class FileSearch:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def search(
        self, principal: Principal, folder_id: str, query: SearchTerms, page_size: int, page_token: str
    ) -> tuple[list[SearchHit], str]:
        """Return a page of matches under a folder, and the next page token ("" at the end).

        Raises: InvalidField, Missing.
        """
        page, token = await self.search_with_counts(principal, folder_id, query, page_size, page_token)
        return page.hits, token

    async def search_with_counts(
        self, principal: Principal, folder_id: str, query: SearchTerms, page_size: int, page_token: str
    ) -> tuple[SearchPage, str]:
        """Search like `search`, and also count the files that were unread or hidden."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        if query.in_contents:
            return await self._search_contents(principal, folder_id, _build_word_query(query), limit, page_token)
        if query.words or query.with_shares or query.only_hidden:
            return await self._search_names(principal, folder_id, _build_word_query(query), limit, page_token)
        (after,) = read_token(page_token, str) or ("",)
        results, last = await self._db.read(
            file_search.search, principal, folder_id, _build_filter(query), after, limit
        )
        return SearchPage(results), write_token(last) if last else ""

    async def can_search_contents(self) -> bool:
        return await self._db.quick_read(index_rows.is_enabled)

    async def _search_names(
        self, principal: Principal, folder_id: str, query: WordQuery, limit: int, page_token: str
    ) -> tuple[SearchPage, str]:
        after = read_token(page_token, int, str, str, str)
        page, last = await self._db.read(word_search.search, principal, folder_id, query, after, limit)
        return page, write_token(*last) if last else ""

    async def _search_contents(
        self, principal: Principal, folder_id: str, query: WordQuery, limit: int, page_token: str
    ) -> tuple[SearchPage, str]:
        values = read_token(page_token, int, str, str, str, int, str, str, str, int, str)
        cursor = content_search.Cursor(values[:4], values[4:8], *values[8:]) if values else content_search.Cursor()
        page, last = await self._db.read(content_search.search, principal, folder_id, query, cursor, limit)
        return page, write_token(*last.after, *last.until, last.score, last.entry_id) if last else ""

    async def list_photo_months(
        self, principal: Principal, photo_filter: PhotoFilter, page_token: str
    ) -> tuple[list[tuple[str, int]], SearchPage, str]:
        """Return each month's photo count, the unread count and the next page token. Raises: Missing."""
        months, page, last = await self._db.read(
            photo_search.list_months, principal, photo_filter, decode_page_token(page_token)
        )
        return months, page, encode_page_token(last)

    async def list_photos(
        self, principal: Principal, photo_filter: PhotoFilter, page_size: int, page_token: str
    ) -> tuple[list[SearchHit], str]:
        """Return a page of pictures and videos, newest first, paginated like `search`."""
        page, token = await self.list_photos_with_counts(principal, photo_filter, page_size, page_token)
        return page.hits, token

    async def list_photos_with_counts(
        self, principal: Principal, photo_filter: PhotoFilter, page_size: int, page_token: str
    ) -> tuple[SearchPage, str]:
        """List photos like `list_photos`, and also count those that a search of contents found unread."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        page, last = await self._db.read(
            photo_search.list_page, principal, photo_filter, decode_page_token(page_token), limit
        )
        return page, encode_page_token(last)

    async def get_photo_details(self, principal: Principal, file_id: str) -> details.PhotoDetails:
        """Return a photo's caption and, for a Live Photo, its video. Raises: Missing."""
        return await self._db.read(details.get_for_photo, principal, file_id)

    async def set_captions(
        self, principal: Principal, by_file_id: dict[str, Caption], import_folder: str, *, keeps_existing: bool
    ) -> tuple[list[str], list[str]]:
        """Store photo captions; see `imported_captions.store`. Raises: InvalidField."""
        if len(by_file_id) > MAX_PER_CALL:
            raise InvalidField(field="captions", reason=f"must have at most {MAX_PER_CALL} items")
        if import_folder:
            return await self._db.run(
                imported_captions.store, principal, by_file_id, import_folder, keeps_existing=keeps_existing
            )
        return await self._db.run(captions.store, principal, by_file_id, keeps_existing=keeps_existing), []

    async def set_photo_date(
        self, principal: Principal, file_id: str, taken_at: int | None, *, keeps_correction: bool
    ) -> None:
        """Correct the date a photo was taken; see `photo_dates.override_date`."""
        await self._db.run(photo_dates.override_date, principal, file_id, taken_at, keeps_correction=keeps_correction)

    async def list_recent(
        self, principal: Principal, page_size: int, page_token: str, *, with_shares: bool
    ) -> tuple[list[SearchHit], str]:
        """Return a page of the user's files, most recently stored first, paginated like `search`."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        list_page = recent_files.list_page if with_shares else file_search.list_recent
        results, last = await self._db.read(list_page, principal, decode_page_token(page_token), limit)
        return results, encode_page_token(last)

    async def list_favourites(
        self, principal: Principal, page_size: int, page_token: str
    ) -> tuple[list[SearchHit], str]:
        """Return a page of the user's favourites, paginated like `search`."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        (after,) = read_token(page_token, str) or ("",)
        results, last = await self._db.read(file_search.list_favourites, principal, after, limit)
        return results, write_token(last) if last else ""

    async def set_favourite(self, principal: Principal, entry_id: str, *, is_favourite: bool) -> None:
        """Add a file or folder to the user's favourites, or remove it. Raises: Missing."""
        await self._db.run(partial(favourites.mark, is_favourite=is_favourite), principal, entry_id)


def encode_page_token(cursor: tuple[int, str] | None) -> str:
    """Encode a (timestamp, ID) cursor as a page token. Return "" at the end of a list."""
    return write_token(cursor[0] + TIMESTAMP_OFFSET, cursor[1]) if cursor else ""


def decode_page_token(page_token: str) -> tuple[int, str] | None:
    """Decode a page token into a (timestamp, ID) cursor. Raises: InvalidField."""
    cursor = read_token(page_token, int, str)
    return (cursor[0] - TIMESTAMP_OFFSET, cursor[1]) if cursor else None


def _build_word_query(query: SearchTerms) -> WordQuery:
    """Raises: InvalidField."""
    words = SearchWords(query.words, "words")
    return WordQuery(words, _build_filter(query), query.with_shares, query.count_hidden, query.only_hidden)


def _build_filter(query: SearchTerms) -> SearchFilter:
    """Validate the search terms and convert them to a filter. Raises: InvalidField."""
    if query.kind not in {"", "file", "folder"}:
        raise InvalidField(field="kind", reason="must be file or folder")
    if query.category and query.category not in categories.EXTENSIONS:
        raise InvalidField(field="category", reason=f"must be one of {', '.join(categories.EXTENSIONS)}")
    if query.larger_than < 0:
        raise InvalidField(field="larger_than", reason=field_errors.NegativeValue())
    if len(query.mime_type) > MAX_MIME_TYPE_BYTES or not query.mime_type.isascii() or not query.mime_type.isprintable():
        raise InvalidField(
            field="mime_type", reason=f"must be at most {MAX_MIME_TYPE_BYTES} printable ASCII characters"
        )
    return SearchFilter(
        name=NamePattern(query.name, "name") if query.name else None,
        kind=query.kind,
        mime_type=query.mime_type.lower(),
        larger_than=query.larger_than or None,
        newer_than=units.parse_timestamp_us(query.newer_than, "newer_than") if query.newer_than else None,
        without_hidden_photos=query.without_hidden_photos,
        older_than=units.parse_timestamp_us(query.older_than, "older_than") if query.older_than else None,
        category=query.category,
        only_damaged=query.only_damaged,
    )
