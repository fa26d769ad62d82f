"""Build one page of a listing: apply its prefix, marker and delimiter to a sorted sequence of keys.

Python compares strings by code point, which is the same as S3's order of UTF-8 bytes.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator


MAX_PAGE_SIZE = 1000

# Adding this to a key gives the earliest key that could follow it.
FIRST_CHAR = "\x01"
# No name may contain this character, so adding it to a prefix gives a key after all those with that prefix.
_LAST_CHAR = "\U0010ffff"


@dataclass(frozen=True)
class ListingQuery:
    prefix: str = ""
    delimiter: str = ""
    # Only keys and common prefixes after this one are listed.
    marker: str = ""
    limit: int = MAX_PAGE_SIZE

    def find_common_prefix(self, key: str) -> str:
        """Return the prefix that's listed instead of this key, or "" if the key itself is listed."""
        position = key.find(self.delimiter, len(self.prefix)) if self.delimiter else -1
        return key[: position + len(self.delimiter)] if position >= 0 else ""


@dataclass
class ListingPage[T]:
    items: list[tuple[str, T]] = field(default_factory=list)
    prefixes: list[str] = field(default_factory=list)
    # The marker for the next page, or "" on the last page.
    next_marker: str = ""

    @property
    def size(self) -> int:
        return len(self.items) + len(self.prefixes)

    def add(self, key: str, item: T, common_prefix: str) -> str:
        """Add an item, or its common prefix if it has one. Return the marker for whatever comes next."""
        if common_prefix:
            self.prefixes.append(common_prefix)
        else:
            self.items.append((key, item))
        return common_prefix or key


@dataclass(frozen=True, order=True)
class ListedUpload:
    key: str
    # The upload ID that the client knows.
    name: str
    created_at: int


def build_page[T](query: ListingQuery, seek: Callable[[str], Iterator[tuple[str, T]]]) -> ListingPage[T]:
    """Return a page of the listing. `seek(start)` yields keys and their items in order, from `start` onwards."""
    page = ListingPage[T]()
    last = query.marker
    items = seek(max(query.prefix, query.marker))
    while query.limit and (item := next(items, None)) and item[0].startswith(query.prefix):
        key, value = item
        common_prefix = query.find_common_prefix(key)
        if (common_prefix or key) <= last:
            if common_prefix:
                # Don't read the rest of a prefix that has been listed. It could have millions of keys.
                items = seek(max(common_prefix + _LAST_CHAR, key + FIRST_CHAR))
        elif page.size < query.limit:
            last = page.add(key, value, common_prefix)
        else:
            page.next_marker = last
            break
    return page


def build_upload_page(
    query: ListingQuery, name_marker: str, uploads: Iterable[ListedUpload]
) -> ListingPage[ListedUpload]:
    """Return a page of multipart uploads. Several can have one key, so `name_marker` continues within the marker's."""
    page = ListingPage[ListedUpload]()
    last = query.marker
    for upload in sorted(uploads) if query.limit else ():
        common_prefix = query.find_common_prefix(upload.key)
        if common_prefix:
            is_listed = common_prefix <= last
        else:
            is_listed = (upload.key, upload.name) <= (query.marker, name_marker or _LAST_CHAR)
        if is_listed or not upload.key.startswith(query.prefix):
            continue
        if page.size == query.limit:
            page.next_marker = last
            break
        last = page.add(upload.key, upload, common_prefix)
    return page
