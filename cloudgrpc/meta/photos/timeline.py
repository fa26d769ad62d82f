"""List the photos and videos in a folder and its subfolders by date taken."""

from __future__ import annotations

import functools
from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from peewee import JOIN, fn

from cloudgrpc.core.photos.search import PhotoSearch
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import prefer_indexes, rows
from cloudgrpc.meta.files import past, searching, totals, tree
from cloudgrpc.meta.files.models import Entry, Favourite, Version
from cloudgrpc.meta.photos import hidden, live_photos
from cloudgrpc.meta.photos.models import Media
from cloudgrpc.meta.photos.search import narrowed

if TYPE_CHECKING:
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.searching import Found
    from cloudgrpc.meta.files.tree import Person, Reached

NO_SEARCH = PhotoSearch()


@dataclass(frozen=True)
class PhotoFilter:
    """Which photos and videos to list. Times use the same format as `Media.taken_at`, and None means no limit."""

    folder_id: str = ""
    only_favourites: bool = False
    since: int | None = None
    before: int | None = None
    # Whether to sort by modification time instead, which is how sync apps paginate.
    is_by_change: bool = False
    # Whether to include hidden photos, except those in the folder for locked photos.
    with_hidden: bool = False
    # Whether to list only files that have an image or video MIME type but no `Media` row, sorted by modification time.
    is_undecoded: bool = False
    # Whether to attach Live Photo videos to their still images instead of listing them separately.
    joins_live_photos: bool = False
    search: PhotoSearch = NO_SEARCH

    @property
    def uses_date_index(self) -> bool:
        """Whether the query starts from a date index rather than from favourites or captions."""
        return not self.only_favourites and not self.search.words

    @property
    def moment(self) -> Any:
        return Media.changed_at if self.is_by_change else Media.taken_at


class _Folder(NamedTuple):
    owner_id: str
    entry_id: str
    depth: int


def months(person: Person, wanted: PhotoFilter) -> list[tuple[str, int]]:
    """Return each month that has photos (as "2024-03") with its photo count, newest first. Raises: Missing."""
    folder = tree.reach_folder(person, wanted.folder_id)
    # Otherwise PostgreSQL would start a search by kind or date from all entries, instead of the few matching photos.
    prefer_indexes(for_order=wanted.search != NO_SEARCH and wanted.uses_date_index)
    plain = replace(wanted, joins_live_photos=False)
    # For a whole drive with no filter, use the running totals to avoid reading every photo. They include Live Photo
    # videos, so subtract those unless they're listed separately.
    if folder.depth == 0 and plain == PhotoFilter(wanted.folder_id):
        counts = _months_of_drive(folder)
        if wanted.joins_live_photos:
            counts -= _by_month(_photos(person.account_id, folder, plain).where(live_photos.has_still()))
    else:
        counts = _by_month(_photos(person.account_id, folder, wanted))
    return sorted(counts.items(), reverse=True)


def page(
    person: Person, wanted: PhotoFilter, after: tuple[int, str] | None, limit: int
) -> tuple[list[Found], tuple[int, str] | None]:
    """Return up to `limit` photos, newest first, starting after the cursor `after`.

    The second return value is the cursor for the next page (the last photo's date and ID), or None on the last page.

    Raises: Missing.
    """
    folder = tree.reach_folder(person, wanted.folder_id)
    if wanted.is_undecoded:
        undecoded = searching.falling(_undecoded(folder, wanted), after, limit + 1)
        return searching.newest_first(person, folder, rows(undecoded), limit)
    prefer_indexes(for_order=wanted.uses_date_index)
    read = _read_page(person, folder, wanted, after, limit + 1)
    found, last = searching.newest_first(person, folder, read, limit)
    return with_motions(person, folder, found) if wanted.joins_live_photos else found, last


def _read_page(
    person: Person, folder: Reached, wanted: PhotoFilter, after: tuple[int, str] | None, count: int
) -> list[searching.Dated]:
    # Search queries come in too many shapes to prepare each one.
    if wanted.search != NO_SEARCH:
        return rows(searching.falling(_dated(person.account_id, folder, wanted), after, count))
    # The query is prepared once per filter shape. The shape only records whether each bound is set and whether the
    # folder is the root. The actual values are passed as parameters.
    bounds = wanted.since, wanted.before
    since, before = (None if one is None else 1 for one in bounds)
    shape = replace(wanted, folder_id="", since=since, before=before)
    query = _page_query(shape, min(folder.depth, 1), is_first=after is None)
    return query(person.account_id, folder.owner_id, folder.entry_id, *bounds, *(after or (0, "")), count)


def _dated(account_id: str, folder: Reached | _Folder, wanted: PhotoFilter) -> Any:
    return _photos(account_id, folder, wanted).select(wanted.moment, Entry.entry_id, Entry.parent, Entry.name)


def with_motions(person: Person, folder: Reached, found: list[Found]) -> list[Found]:
    """Attach each Live Photo's video to its still image, for files under `folder`."""
    ids = [cast("File", one.entry).file_id for one in found]
    pairs = live_photos.motions(ids)
    videos = searching.files_by_id(person, folder, [video_id for _, video_id in pairs])
    motions = defaultdict[str, list["File"]](list)
    for still_id, video_id in pairs:
        motions[still_id] += [videos[video_id]] if video_id in videos else []
    return [replace(one, motions=motions[one_id]) for one, one_id in zip(found, ids, strict=True)]


@functools.cache
def _page_query(shape: PhotoFilter, depth: int, *, is_first: bool) -> prepared.Query[..., list[searching.Dated]]:
    """Prepare the query for all filters that set the same bounds as `shape`, whatever their values."""

    def build(*values: Any) -> Any:
        account_id, owner_id, folder_id, since, before, moment, entry_id, count = values
        wanted = replace(shape, since=shape.since and since, before=shape.before and before)
        query = _dated(account_id, _Folder(owner_id, folder_id, depth), wanted)
        return searching.falling(query, None if is_first else (moment, entry_id), count)

    return prepared.rows(searching.Dated)(build)


def _months_of_drive(root: Reached) -> Counter[str]:
    """Count photos per month from the drive's totals, minus the trash, previous versions and hidden photos."""
    counts = totals.kept(root.owner_id).counts - totals.of_trash(root.owner_id).counts
    older = _joined(Entry, Version, Media).where(Entry.account == root.owner_id, past.WAS_REPLACED)
    older = older.where(Entry.version_id != Version.version_id)
    found = Counter({name: count for (kind, name), count in counts.items() if kind == totals.MONTH})
    unshown = _joined(Entry, Version, Media).where(hidden.is_hidden_file(root.owner_id))
    unshown = unshown.where(Entry.version_id == Version.version_id)
    return found - _by_month(_below(root, older)) - _by_month(_below(root, unshown))


def _by_month(photos: Any) -> Counter[str]:
    day = totals.DAY.alias("day")
    counts: Counter[str] = Counter()
    for days, count in rows(photos.select(day, fn.COUNT(Entry.entry_id)).group_by(day)):
        counts[totals.month_of(days)] += count
    return counts


def _photos(account_id: str, folder: Reached | _Folder, wanted: PhotoFilter) -> Any:
    """Return a query for the latest versions of the photos and videos under a folder that match the filter.

    `account_id` is the user whose favourites are used. They don't have to own the folder.
    """
    if wanted.only_favourites:
        favourite_ids = Favourite.select(Favourite.entry).where(Favourite.account == account_id)
        query = _joined(Entry, Version, Media).where(hidden.is_in(Entry.entry_id, favourite_ids))
    else:
        # Few entries match the search words, so a word search starts from entries. The other join order uses a date
        # index, so a page only reads its own rows.
        query = _joined(Entry, Version, Media) if wanted.search.words else _joined(Media, Version, Entry)
        if wanted.joins_live_photos:
            query = query.where(~live_photos.has_still())
    query = _below(folder, query.where(Media.account_id == folder.owner_id, Entry.version_id == Version.version_id))
    if wanted.with_hidden:
        query = query.where(~hidden.is_in_locked_folder(folder.owner_id))
    else:
        query = query.where(hidden.is_shown(folder.owner_id))
    return _between(narrowed(query, folder.owner_id, wanted.search), wanted.moment, wanted)


def _undecoded(folder: Reached, wanted: PhotoFilter) -> Any:
    """Return a query for files under a folder that have an image or video MIME type but no `Media` row.

    No index covers these files, so this scans every entry in the drive.
    """
    moment = fn.COALESCE(Version.modified_ns / 1000, Entry.modified_at)
    query = Entry.select(moment, Entry.entry_id, Entry.parent, Entry.name).where(Entry.account == folder.owner_id)
    query = query.join(Version, JOIN.CROSS).where(Version.version_id == Entry.version_id)
    is_decoded = fn.EXISTS(Media.select(Media.version).where(Media.version == Version.version_id, Media.kind != "pdf"))
    query = query.where(fn.LOWER(fn.SUBSTR(Version.mime_type, 1, 6)).in_(("image/", "video/")), ~is_decoded)
    query = query.where(~hidden.is_in_locked_folder(folder.owner_id))
    return _between(_below(folder, query), moment, wanted)


def _between(query: Any, moment: Any, wanted: PhotoFilter) -> Any:
    if wanted.since is not None:
        query = query.where(moment >= wanted.since)
    return query if wanted.before is None else query.where(moment < wanted.before)


def _joined(first: Any, *others: Any) -> Any:
    """Return a query joining photos and videos to their versions and entries.

    SQLite reads the tables in the order given.
    """
    query = first.select()
    for table in others:
        query = query.join(table, JOIN.CROSS)
    return query.where(Media.kind != "pdf", Version.version_id == Media.version, Entry.entry_id == Version.entry)


def _below(folder: Reached | _Folder, query: Any) -> Any:
    """Restrict a query to the entries in a folder and its subfolders."""
    if folder.depth == 0:
        return tree.only_live(query, folder.owner_id, folder.entry_id)

    # Concatenating turns the column into an expression, which stops the database from using an index on it.
    parent = Entry.parent.concat("")
    folders = tree.folders_below(Entry.entry_id == folder.entry_id)
    return query.where(parent.in_(folders.select(folders.c.entry_id))).with_cte(folders)
