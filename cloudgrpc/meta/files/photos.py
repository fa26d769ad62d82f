"""List the pictures and videos below a folder by the date when they were taken."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from datetime import date, timedelta
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.favourite_models import Favourite
from cloudgrpc.meta.files import searching, tree
from cloudgrpc.meta.models import Entry, Version

if TYPE_CHECKING:
    from cloudgrpc.meta.files.searching import Found
    from cloudgrpc.meta.files.tree import Person, Reached

TAKEN_AT = fn.COALESCE(Version.modified_ns / 1000, Version.created_at)
_ENDINGS = ("jpg", "jpeg", "png", "gif", "webp", "avif", "heic", "heif", "mp4", "m4v", "mov", "webm", "mkv", "3gp")
_FIRST_DAY = date(1, 1, 1)  # days count from here, because SQL rounds a negative quotient up
_FIRST_DAY_US = (_FIRST_DAY - date(1970, 1, 1)).days * DAY_US


@dataclass(frozen=True)
class PhotoFilter:
    """Which pictures and videos to list. Times are microseconds since 1970, and None is no limit."""

    folder_id: str = ""
    only_favourites: bool = False
    since: int | None = None
    before: int | None = None


def months(person: Person, wanted: PhotoFilter) -> list[tuple[str, int]]:
    """Return each month that has photos, as "2024-03", with their number. The newest comes first. Raises: Missing."""
    day = ((TAKEN_AT - _FIRST_DAY_US) / DAY_US).alias("day")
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
    query = _photos(person, folder, wanted, TAKEN_AT, Entry.entry_id, Entry.parent, Entry.name)
    return searching.newest_first(person, folder, query, after, limit)


def _photos(person: Person, folder: Reached, wanted: PhotoFilter, *columns: Any) -> Any:
    query = (
        tree.entries_of(tree.folders_below(Entry.entry_id == folder.entry_id), *columns, by=Entry.parent)
        .join(Version, on=(Version.version_id == Entry.version_id))
        .where(Entry.kind == "file", Version.link_target == "", _is_photo())
    )
    if wanted.only_favourites:
        marked = Favourite.select(Favourite.entry).where(Favourite.account == person.account_id)
        query = query.where(Entry.entry_id.in_(marked))
    if wanted.since is not None:
        query = query.where(wanted.since <= TAKEN_AT)
    return query if wanted.before is None else query.where(wanted.before > TAKEN_AT)


def _is_photo() -> Any:
    """Return the condition for pictures and videos: by their type, or by their name if the type says nothing."""
    mime_type = fn.LOWER(Version.mime_type)
    by_name = reduce(or_, (Entry.name_key.endswith(f".{ending}") for ending in _ENDINGS))
    by_type = fn.SUBSTR(mime_type, 1, len("image/")).in_(["image/", "video/"]) & (mime_type != "image/svg+xml")
    return by_type | (mime_type.in_(["", "application/octet-stream"]) & by_name)
