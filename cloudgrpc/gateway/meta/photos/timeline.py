"""List the photos and videos in a folder and its subfolders by date taken."""

from __future__ import annotations

import functools
from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from peewee import JOIN, SQL, ColumnBase, Select, fn

from cloudgrpc.core.photos.search import PhotoSearch
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import prefer_indexes, rows
from cloudgrpc.gateway.meta.files import backup_files, file_search, totals, trash_and_versions, tree
from cloudgrpc.gateway.meta.files.models import Entry, Favourite, Version
from cloudgrpc.gateway.meta.photos import hidden_filter, live_photos
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.photos.search import apply_search

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.file_search import SearchHit
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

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
    def moment(self) -> ColumnBase:
        return Media.changed_at if self.is_by_change else Media.taken_at


class _TimelineFolder(NamedTuple):
    owner_id: str
    entry_id: str
    depth: int


def list_months(principal: Principal, photo_filter: PhotoFilter) -> list[tuple[str, int]]:
    """Return each month that has photos (as "2024-03") with its photo count, newest first. Raises: Missing."""
    folder = tree.resolve_folder(principal, photo_filter.folder_id)
    # Without this hint, PostgreSQL would start a search by kind or date from all entries, instead of from the few
    # matching photos.
    prefer_indexes(for_order=photo_filter.search != NO_SEARCH and photo_filter.uses_date_index)
    plain = replace(photo_filter, joins_live_photos=False)
    # For a whole drive with no filter, use the running totals to avoid reading every photo. They include Live Photo
    # videos, so subtract those unless they're listed separately.
    if folder.depth == 0 and plain == PhotoFilter(photo_filter.folder_id):
        counts = _count_drive_by_month(folder)
        if photo_filter.joins_live_photos:
            counts -= _count_by_month(
                _select_photos(principal.account_id, folder, plain).where(live_photos.has_still())
            )
    else:
        counts = _count_by_month(_select_photos(principal.account_id, folder, photo_filter))
    return sorted(counts.items(), reverse=True)


def list_page(
    principal: Principal, photo_filter: PhotoFilter, after: tuple[int, str] | None, limit: int
) -> tuple[list[SearchHit], tuple[int, str] | None]:
    """Return up to `limit` photos, newest first, starting after the cursor `after`.

    The second return value is the cursor for the next page (the last photo's date and ID), or None on the last page.

    Raises: Missing.
    """
    folder = tree.resolve_folder(principal, photo_filter.folder_id)
    if photo_filter.is_undecoded:
        undecoded = file_search.paginate_by_time(_select_undecoded(folder, photo_filter), after, limit + 1)
        return file_search.build_dated_page(principal, folder, rows(undecoded), limit)
    prefer_indexes(for_order=photo_filter.uses_date_index)
    page_rows = _read_page(principal, folder, photo_filter, after, limit + 1)
    photos, last = file_search.build_dated_page(principal, folder, page_rows, limit)
    return attach_live_videos(principal, folder, photos) if photo_filter.joins_live_photos else photos, last


def _read_page(
    principal: Principal, folder: AccessibleEntry, photo_filter: PhotoFilter, after: tuple[int, str] | None, count: int
) -> list[file_search.DatedRow]:
    # Search queries come in too many shapes to prepare each one.
    if photo_filter.search != NO_SEARCH:
        return rows(
            file_search.paginate_by_time(select_page_rows(principal.account_id, folder, photo_filter), after, count)
        )
    # The query is prepared once per filter shape. The shape only records whether each bound is set and whether the
    # folder is the root. The actual values are passed as parameters.
    bounds = photo_filter.since, photo_filter.before
    since, before = (None if bound is None else 1 for bound in bounds)
    shape = replace(photo_filter, folder_id="", since=since, before=before)
    query = _build_page_query(shape, min(folder.depth, 1), is_first=after is None)
    return query(principal.account_id, folder.owner_id, folder.entry_id, *bounds, *(after or (0, "")), count)


def select_page_rows(account_id: str, folder: AccessibleEntry | _TimelineFolder, photo_filter: PhotoFilter) -> Any:
    return _select_photos(account_id, folder, photo_filter).select(
        photo_filter.moment, Entry.entry_id, Entry.parent, Entry.name
    )


def attach_live_videos(principal: Principal, folder: AccessibleEntry, photos: list[SearchHit]) -> list[SearchHit]:
    """Attach each Live Photo's video to its still image, for files under `folder`."""
    ids = [cast("File", photo.entry).file_id for photo in photos]
    pairs = live_photos.find_videos(ids)
    videos = file_search.get_files_by_id(principal, folder, [video_id for _, video_id in pairs])
    motions = defaultdict[str, list["File"]](list)
    for still_id, video_id in pairs:
        motions[still_id] += [videos[video_id]] if video_id in videos else []
    return [replace(photo, motions=motions[photo_id]) for photo, photo_id in zip(photos, ids, strict=True)]


@functools.cache
def _build_page_query(
    shape: PhotoFilter, depth: int, *, is_first: bool
) -> prepared.PreparedQuery[..., list[file_search.DatedRow]]:
    """Prepare the query for all filters that set the same bounds as `shape`, whatever their values."""

    def build(*values: Any) -> Select:
        account_id, owner_id, folder_id, since, before, moment, entry_id, count = values
        filters = replace(shape, since=shape.since and since, before=shape.before and before)
        query = select_page_rows(account_id, _TimelineFolder(owner_id, folder_id, depth), filters)
        return file_search.paginate_by_time(query, None if is_first else (moment, entry_id), count)

    return prepared.rows(file_search.DatedRow)(build)


def _count_drive_by_month(root: AccessibleEntry) -> Counter[str]:
    """Count photos by month: the drive's totals, minus the trash, previous versions, hidden photos and backup files."""
    counts = totals.get_totals(root.owner_id).counts - totals.count_trash(root.owner_id).counts
    previous = _join_in_order(Entry, Version, Media).where(
        Entry.account == root.owner_id, trash_and_versions.WAS_REPLACED
    )
    previous = previous.where(Entry.version_id != Version.version_id)
    month_counts = Counter({name: count for (kind, name), count in counts.items() if kind == totals.MONTH})
    hidden_photos = _join_in_order(Entry, Version, Media).where(hidden_filter.is_hidden_file(root.owner_id))
    hidden_photos = hidden_photos.where(Entry.version_id == Version.version_id, ~backup_files.is_backup_file())
    backup_photos = Entry.select().join(Media, JOIN.CROSS).where(Media.version == Entry.version_id, Media.kind != "pdf")
    backup_photos = backup_photos.where(Entry.account == root.owner_id, backup_files.is_backup_file())
    return (
        month_counts
        - _count_by_month(_filter_by_folder(root, previous))
        - _count_by_month(_filter_by_folder(root, hidden_photos))
        - _count_by_month(_filter_by_folder(root, backup_photos))
    )


def _count_by_month(photos: Select) -> Counter[str]:
    day = totals.DAY.alias("day")
    counts: Counter[str] = Counter()
    for days, count in rows(photos.select(day, fn.COUNT(SQL("*"))).group_by(day)):
        counts[totals.day_to_month(days)] += count
    return counts


def _select_photos(account_id: str, folder: AccessibleEntry | _TimelineFolder, photo_filter: PhotoFilter) -> Select:
    """Return a query for the latest versions of the photos and videos under a folder that match the filter.

    `account_id` is the user whose favourites are used. They don't have to own the folder.
    """
    if photo_filter.only_favourites:
        favourite_ids = Favourite.select(Favourite.entry).where(Favourite.account == account_id)
        query = _join_in_order(Entry, Version, Media).where(hidden_filter.is_in(Entry.entry_id, favourite_ids))
    else:
        # Few entries match the search words, so a word search starts from entries. The other join order uses a date
        # index, so a page only reads its own rows.
        query = (
            _join_in_order(Entry, Version, Media)
            if photo_filter.search.words
            else _join_in_order(Media, Version, Entry)
        )
        if photo_filter.joins_live_photos:
            query = query.where(~live_photos.has_still())
    query = _filter_by_folder(
        folder, query.where(Media.account_id == folder.owner_id, Entry.version_id == Version.version_id)
    )
    query = query.where(backup_files.is_not_backup_version(folder.owner_id, Media.version))
    if photo_filter.with_hidden:
        query = query.where(~hidden_filter.is_in_locked_folder(folder.owner_id))
    else:
        query = query.where(hidden_filter.is_shown(folder.owner_id))
    return _filter_by_time(apply_search(query, folder.owner_id, photo_filter.search), photo_filter.moment, photo_filter)


def _select_undecoded(folder: AccessibleEntry, photo_filter: PhotoFilter) -> Select:
    """Return a query for files under a folder that have an image or video MIME type but no `Media` row.

    No index covers these files, so this scans every entry in the drive.
    """
    modified_at = fn.COALESCE(Version.modified_ns / 1000, Entry.modified_at)
    query = Entry.select(modified_at, Entry.entry_id, Entry.parent, Entry.name).where(Entry.account == folder.owner_id)
    query = query.join(Version, JOIN.CROSS).where(Version.version_id == Entry.version_id)
    is_decoded = fn.EXISTS(Media.select(Media.version).where(Media.version == Version.version_id, Media.kind != "pdf"))
    query = query.where(fn.LOWER(fn.SUBSTR(Version.mime_type, 1, 6)).in_(("image/", "video/")), ~is_decoded)
    query = query.where(~hidden_filter.is_in_locked_folder(folder.owner_id), ~backup_files.is_backup_file())
    return _filter_by_time(_filter_by_folder(folder, query), modified_at, photo_filter)


def _filter_by_time(query: Select, moment: Any, photo_filter: PhotoFilter) -> Select:
    if photo_filter.since is not None:
        query = query.where(moment >= photo_filter.since)
    return query if photo_filter.before is None else query.where(moment < photo_filter.before)


def _join_in_order(first: Any, *others: Any) -> Any:
    """Return a query joining photos and videos to their versions and entries.

    SQLite reads the tables in the order given.
    """
    query = first.select()
    for table in others:
        query = query.join(table, JOIN.CROSS)
    return query.where(Media.kind != "pdf", Version.version_id == Media.version, Entry.entry_id == Version.entry)


def _filter_by_folder(folder: AccessibleEntry | _TimelineFolder, query: Select) -> Select:
    """Restrict a query to the entries in a folder and its subfolders."""
    if folder.depth == 0:
        return tree.filter_live(query, folder.owner_id, folder.entry_id)

    # Concatenating turns the column into an expression, which stops the database from using an index on it.
    parent = Entry.parent.concat("")
    folders = tree.subfolders_cte(Entry.entry_id == folder.entry_id)
    return query.where(parent.in_(folders.select(folders.c.entry_id))).with_cte(folders)
