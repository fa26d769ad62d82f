"""List the pictures and videos below a folder by the date when they were taken."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from datetime import date, timedelta
from typing import TYPE_CHECKING, Any

from peewee import JOIN, fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.favourite_models import Favourite
from cloudgrpc.meta.files import searching, tree
from cloudgrpc.meta.media_models import Media
from cloudgrpc.meta.models import Entry, Version

if TYPE_CHECKING:
    from cloudgrpc.meta.files.searching import Found
    from cloudgrpc.meta.files.tree import Person, Reached

_FIRST_DAY = date(1, 1, 1)  # days count from here, because SQL rounds a negative quotient up
_FIRST_DAY_US = (_FIRST_DAY - date(1970, 1, 1)).days * DAY_US


@dataclass(frozen=True)
class PhotoFilter:
    """Which pictures and videos to list. Times are as `Media.taken_at`, and None is no limit."""

    folder_id: str = ""
    only_favourites: bool = False
    since: int | None = None
    before: int | None = None
    is_by_change: bool = False  # by the time of change instead, by which the sync apps page; it has no index

    @property
    def moment(self) -> Any:
        return fn.COALESCE(Version.modified_ns / 1000, Entry.modified_at) if self.is_by_change else Media.taken_at


def months(person: Person, wanted: PhotoFilter) -> list[tuple[str, int]]:
    """Return each month that has photos, as "2024-03", with their number. The newest comes first. Raises: Missing."""
    day = ((Media.taken_at - _FIRST_DAY_US) / DAY_US).alias("day")
    query = _photos(person, tree.reach_folder(person, wanted.folder_id), wanted, day, fn.COUNT(Entry.entry_id))
    counts: Counter[str] = Counter()
    for days, count in rows(query.group_by(day)):
        counts[(_FIRST_DAY + timedelta(days)).isoformat()[:7]] += count
    return sorted(counts.items(), reverse=True)


def page(
    person: Person, wanted: PhotoFilter, after: tuple[int, str] | None, limit: int
) -> tuple[list[Found], tuple[int, str] | None]:
    """Return up to `limit` photos, the newest first, beginning after `after`. Raises: Missing.

    The second value is the `after` of the next page: the last photo's date and ID. It is None at the end.
    """
    folder = tree.reach_folder(person, wanted.folder_id)
    query = _photos(person, folder, wanted, wanted.moment, Entry.entry_id, Entry.parent, Entry.name)
    return searching.newest_first(person, folder, query, after, limit)


def _photos(person: Person, folder: Reached, wanted: PhotoFilter, *columns: Any) -> Any:
    folders = tree.folders_below(Entry.entry_id == folder.entry_id)
    # CROSS JOIN makes SQLite begin with the index of dates, so that a page reads only its own rows.
    query = (
        Media.select(*columns)
        .join_from(Media, Version, JOIN.CROSS)
        .join_from(Version, Entry, JOIN.CROSS)
        .where(Media.account_id == folder.owner_id, Media.kind != "pdf", Version.version_id == Media.version)
        .where(Entry.entry_id == Version.entry, Entry.version_id == Version.version_id)
        .where(Entry.parent.concat("").in_(folders.select(folders.c.entry_id)))  # as an expression, it uses no index
        .with_cte(folders)
    )
    if wanted.only_favourites:
        marked = Favourite.select(Favourite.entry).where(Favourite.account == person.account_id)
        query = query.where(Version.entry.in_(marked))
    if wanted.since is not None:
        query = query.where(wanted.moment >= wanted.since)
    return query if wanted.before is None else query.where(wanted.moment < wanted.before)
