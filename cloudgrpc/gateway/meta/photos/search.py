"""Filter a timeline query down to the photos that match a search.

Word searches scan all the captions in one drive. This avoids a full-text index, which each database engine would build
and tokenise differently.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import SQL, ColumnBase, NodeList, Select

from cloudgrpc.core.photos.search import build_key_parts
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos import hidden_filter, media
from cloudgrpc.gateway.meta.photos.models import Media, StoredCaption

if TYPE_CHECKING:
    from cloudgrpc.core.photos.search import PhotoSearch

_NOTHING = SQL("1 = 0")


def apply_search(photos: Select, owner_id: str, search: PhotoSearch) -> Select:
    """Add a search's conditions to a query on `Entry` and `Media`."""
    if search.words:
        # With a join, PostgreSQL might rescan all captions for each photo.
        owned = StoredCaption.select(StoredCaption.entry).where(StoredCaption.account_id == owner_id)
        photos = photos.where(hidden_filter.is_in(Entry.entry_id, owned.where(_has_words(search.words))))
    if search.kind == "screenshot":
        photos = photos.where(hidden_filter.is_screenshot(Entry))
    elif search.kind:
        photos = photos.where(Media.kind == search.kind)
    if search.year or search.month:
        photos = photos.where(_is_on_date(owner_id, search))
    return photos


def _has_words(words: str) -> ColumnBase:
    # Spell out LIKE, because peewee's `like` becomes GLOB on SQLite.
    conditions = [NodeList([StoredCaption.search_key, SQL("LIKE"), f"%{part}%"]) for part in build_key_parts(words)]
    return NodeList(conditions or [_NOTHING], glue=" AND ", parens=True)


def _is_on_date(owner_id: str, search: PhotoSearch) -> ColumnBase:
    first_year, last_year = (search.year, search.year) if search.year else media.get_year_range(owner_id)
    spans = filter(None, map(search.get_period_in_year, range(first_year, last_year + 1)))
    conditions = [Media.taken_at.between(start_at, end_at - 1) for start_at, end_at in spans]
    return NodeList(conditions or [_NOTHING], glue=" OR ", parens=True)
