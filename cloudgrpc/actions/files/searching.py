"""Search files and folders by name, type, size and age."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.core import units
from cloudgrpc.core.files.name_patterns import name_matcher
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.errors import InvalidField
from cloudgrpc.meta.files import searching
from cloudgrpc.meta.files.searching import SearchFilter

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.searching import Found
    from cloudgrpc.meta.files.tree import Person

MAX_PAGE_SIZE = 1000
PAGE_USUAL = 100
MIME_BYTES = 255


@dataclass(frozen=True)
class Question:
    """The search terms of a request. "" and 0 match anything."""

    name: str
    kind: str
    mime_type: str
    larger_than: int
    newer_than: str


class Searching:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def search(
        self, person: Person, folder_id: str, question: Question, page_size: int, page_token: str
    ) -> tuple[list[Found], str]:
        """Return a page of the matches below a folder, and the next page's token ("" after the last).

        Raises: InvalidField, Missing.
        """
        limit = check_page_size(page_size, MAX_PAGE_SIZE, PAGE_USUAL)
        (after,) = read_token(page_token, str) or ("",)
        found, last = await self._db.read(searching.search, person, folder_id, _filter_of(question), after, limit)
        return found, write_token(last) if last else ""


def _filter_of(question: Question) -> SearchFilter:
    """Check the search terms and return them as a filter. Raises: InvalidField."""
    if question.kind not in {"", "file", "folder"}:
        raise InvalidField(field="kind", reason="must be file or folder")
    if question.larger_than < 0:
        raise InvalidField(field="larger_than", reason="must not be negative")
    if len(question.mime_type) > MIME_BYTES or not question.mime_type.isascii() or not question.mime_type.isprintable():
        raise InvalidField(field="mime_type", reason=f"must be at most {MIME_BYTES} printable ASCII characters")
    return SearchFilter(
        is_named=name_matcher(question.name, "name") if question.name else None,
        kind=question.kind,
        mime_type=question.mime_type.lower(),
        larger_than=question.larger_than or None,
        newer_than=units.micros_of(question.newer_than, "newer_than") if question.newer_than else None,
    )
