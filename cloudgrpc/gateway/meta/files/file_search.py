"""Search for files and folders anywhere under a folder, and list recent files and favourites."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, cast

from peewee import JOIN, SQL, ColumnBase, Expression, ModelSelect, NodeList, Select, fn

from cloudgrpc.core.files import categories
from cloudgrpc.core.paging import count_fitting
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import prefer_indexes, rows
from cloudgrpc.gateway.meta.files import damage, descriptions, favourites, files, marks, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.provenance import is_owners_own
from cloudgrpc.gateway.meta.photos import hidden_filter, received_photos
from cloudgrpc.gateway.meta.photos.models import Media, SideFile

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from cloudgrpc.core.files.name_patterns import NamePattern
    from cloudgrpc.core.search.readable_files import Gap
    from cloudgrpc.core.search.snippets import ContentMatch
    from cloudgrpc.gateway.meta.files.descriptions import File, Folder
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

# (timestamp, entry ID, parent ID, name)
DatedRow = tuple[int, str, str, str]

# The maximum number of entries read per call, not counting those that an index rules out by name.
LOOKED_AT = 5000


@dataclass(frozen=True)
class SearchFilter:
    """Search criteria. None and "" match everything."""

    name: NamePattern | None
    # "file" or "folder".
    kind: str
    # A lower-case MIME type prefix.
    mime_type: str
    larger_than: int | None  # bytes
    newer_than: int | None  # microseconds since 1970
    without_hidden_photos: bool = False
    older_than: int | None = None  # microseconds since 1970
    # A key of `categories.EXTENSIONS`.
    category: str = ""
    only_damaged: bool = False

    def matches_name(self, name: str) -> bool:
        """Check the criteria that `build_condition` can only approximate."""
        is_in_category = not self.category or categories.contains(self.category, name)
        return is_in_category and (self.name is None or self.name.matches(name))

    def build_date_condition(self, timestamp: ColumnBase) -> Any:
        """Return the condition that an SQL expression, in microseconds since 1970, is within the date range."""
        condition: Any = SQL("1 = 1")
        if self.newer_than is not None:
            condition &= timestamp > self.newer_than
        if self.older_than is not None:
            condition &= timestamp <= self.older_than
        return condition


@dataclass(frozen=True)
class SearchHit:
    entry: File | Folder
    # The path as the user sees it.
    path: str
    # Set only for favourites, because they can come from different drives.
    permission: str = ""
    # The video part of a Live Photo.
    motions: Sequence[File] = ()
    # The shared file or folder that a search of all shares found the entry in.
    share_entry_id: str = ""
    share_entry_name: str = ""
    # Set only by a search inside files.
    content_match: ContentMatch | None = None


@dataclass(frozen=True)
class PartlyReadFile:
    file_id: str
    path: str
    reason: Gap


@dataclass(frozen=True)
class SearchPage:
    hits: list[SearchHit]
    # The files whose contents couldn't be searched, because they haven't been read yet.
    unread_count: int = 0
    # The user's own matches that were omitted because they're hidden from Photos.
    hidden_count: int = 0
    # Whether some of the unread files won't be read until an admin allows downloading them.
    is_waiting_for_admin: bool = False
    # How many of the searched documents weren't fully read, and the first of them.
    partly_read_count: int = 0
    partly_read: tuple[PartlyReadFile, ...] = ()


def search(
    principal: Principal, folder_id: str, search_filter: SearchFilter, after: str, limit: int
) -> tuple[list[SearchHit], str]:
    """Return up to `limit` matching entries under a folder, ordered by ID and starting after `after`.

    The second return value is the `after` for the next call, or "" at the end. A page can be empty even if more pages
    follow.

    Raises: Missing.
    """
    folder = tree.resolve_folder(principal, folder_id)
    if search_filter.only_damaged and damage.is_server_intact():
        return [], ""
    prefer_indexes()
    entry_ids, last = _find_candidates(folder, search_filter, after)
    paths: dict[str, str] = {}
    for entry_id, names in _iter_matches(folder, entry_ids, search_filter):
        paths[entry_id] = f"{folder.path.rstrip('/')}/{'/'.join(names)}"
        if len(paths) > limit:
            break
    count = min(limit, count_fitting(len(path.encode()) for path in paths.values()))
    page_ids = list(paths)[:count]
    hits = load_results(principal, page_ids, paths, is_own=folder.is_own)
    return add_public_marks(principal, hits), page_ids[-1] if count < len(paths) else last


def list_recent(
    principal: Principal, after: tuple[int, str] | None, limit: int
) -> tuple[list[SearchHit], tuple[int, str] | None]:
    """Return a page of the user's own files, most recently stored first, in the format of `build_dated_page`.

    Files are ordered by when their newest version was stored. Hidden photos and Google sidecar files are excluded.
    """
    columns = Entry.modified_at, Entry.entry_id, Entry.parent, Entry.name
    query = Entry.select(*columns).where(
        Entry.account == principal.account_id, Entry.kind == SQL("'file'"), Entry.parent.is_null(False)
    )
    query = query.where(is_not_hidden(principal.account_id))
    prefer_indexes(for_order=True)
    hits, last = build_dated_page(
        principal, tree.resolve_folder(principal, ""), rows(paginate_by_time(query, after, limit + 1)), limit
    )
    return add_public_marks(principal, hits), last


def list_favourites(principal: Principal, after: str, limit: int) -> tuple[list[SearchHit], str]:
    """Return a page of the user's favourites, including those in other drives, in the format of `search`."""
    accessible, last = favourites.list_accessible(principal, after, limit)
    shown = accessible[: count_fitting(len(entry.seen_path.encode()) for entry in accessible)]
    results = [SearchHit(files.locate(entry, principal).entry, entry.seen_path, entry.permission) for entry in shown]
    descriptions.add_author_names([result.entry for result in results], principal)
    return add_public_marks(principal, results), shown[-1].entry_id if len(shown) < len(accessible) else last


def paginate_by_time(query: Select, after: tuple[int, str] | None, count: int) -> Select:
    """Paginate `query` by descending timestamp. The query must select the columns of `DatedRow`."""
    timestamp = query.selected_columns[0]
    if after:
        # `moment <= ...` is a separate condition so that the database can use an index.
        query = query.where(timestamp <= after[0], (timestamp < after[0]) | (Entry.entry_id < after[1]))
    return query.order_by(timestamp.desc(), Entry.entry_id.desc()).limit(count)


def build_dated_page(
    principal: Principal, folder: AccessibleEntry, dated_rows: list[DatedRow], limit: int
) -> tuple[list[SearchHit], tuple[int, str] | None]:
    """Build a page from the first `limit` rows of a `paginate_by_time` query, keeping only the files under the folder.
    `dated_rows` has `limit` + 1 rows if more follow. The second return value is the `after` for the next page, or None
    at the end. A page can be empty even if more pages follow.
    """
    paths = _get_paths_below(folder, dated_rows)

    # Very long paths can fill a message before the limit is reached.
    path_lengths = (len(paths.get(entry_id, "").encode()) for _, entry_id, _, _ in dated_rows)
    page_rows = dated_rows[: min(limit, count_fitting(path_lengths))]

    file_ids = [entry_id for _, entry_id, _, _ in page_rows if entry_id in paths]
    positions = {file_id: position for position, file_id in enumerate(file_ids)}
    # Skip the digests. They would account for most of the time it takes to read a list, and half of its size on the
    # wire.
    results = load_results(principal, list(positions), paths, is_own=folder.is_own, with_digests=False)
    results.sort(key=lambda result: positions[cast("File", result.entry).file_id])

    if len(page_rows) == len(dated_rows):
        return results, None
    last_at, last_id, _, _ = page_rows[-1]
    return results, (last_at, last_id)


def _get_paths_below(folder: AccessibleEntry, rows: list[DatedRow]) -> dict[str, str]:
    """Return the paths of the rows that are under the folder, keyed by entry ID."""
    ancestry = Ancestry()
    ancestry.load(parent_id for _, _, parent_id, _ in rows)
    paths = {}
    for _, entry_id, parent_id, name in rows:
        folder_names = ancestry.get_relative_names(parent_id, folder.entry_id)
        if folder_names is not None:
            paths[entry_id] = "/".join([folder.path.rstrip("/"), *folder_names, name])
    return paths


def get_files_by_id(principal: Principal, folder: AccessibleEntry, file_ids: list[str]) -> dict[str, File]:
    """Return files under the folder with the same details as `build_dated_page`, but without their paths."""
    results = load_results(principal, file_ids, dict.fromkeys(file_ids, ""), is_own=folder.is_own, with_digests=False)
    return {cast("File", result.entry).file_id: cast("File", result.entry) for result in results}


def _find_candidates(folder: AccessibleEntry, search_filter: SearchFilter, after: str) -> tuple[list[str], str]:
    """Return the sorted entry IDs to examine in this call, and the last of them ("" if no more remain).

    If the folder contains few entries, only those are read. Otherwise, to bound the duration of the call, read the next
    batch of entries from the whole drive whose names could match.
    """
    descendant_ids = None if folder.depth == 0 else _list_descendant_ids(folder.entry_id)
    if descendant_ids is not None:
        return sorted(entry_id for entry_id in descendant_ids if entry_id > after), ""
    like = "%".join(["", *(search_filter.name.key_parts if search_filter.name else ()), ""])
    ids = _list_ids_by_name(folder.owner_id, after, like, limit=LOOKED_AT)
    return ids, ids[-1] if len(ids) == LOOKED_AT else ""


def _list_descendant_ids(folder_id: str) -> list[str] | None:
    """Return the IDs of all of a folder's descendants, or None if there are more than `LOOKED_AT`.

    The folder is read one level at a time, so that the search can stop early in a large folder.
    """
    ids: list[str] = []
    folders = [folder_id]
    while folders:
        children: list[tuple[str, str]] = []
        for batch in tree.split_batches(folders):
            query = Entry.select(Entry.entry_id, Entry.kind).where(Entry.parent.in_(batch))
            children += rows(query.limit(LOOKED_AT + 1 - len(ids) - len(children)))
            if len(ids) + len(children) > LOOKED_AT:
                return None
        ids += [entry_id for entry_id, _ in children]
        folders = [entry_id for entry_id, kind in children if kind == "folder"]
    return ids


def is_not_hidden(owner_id: str) -> Any:
    """Return the condition that `Entry` is neither a hidden photo nor one of the owner's Google sidecar files."""
    sidecar = SideFile.select(SideFile.version).where(SideFile.version == Entry.version_id)
    is_sidecar = fn.EXISTS(sidecar.where(SideFile.taken_at.is_null(False), is_owners_own(Entry)))
    return ~is_hidden_photo(owner_id) & ~is_sidecar


def is_hidden_photo(owner_id: str) -> Any:
    """Return the condition that `Entry` is a photo or video that's hidden from Photos.

    A file request marks photos as hidden only to keep them out of the timeline, so its mark doesn't count here.
    """
    is_shown = hidden_filter.is_shown(owner_id, despite_mark=received_photos.is_hidden_on_arrival())
    photo = Media.select(Media.version).where(Media.version == Entry.version_id, Media.kind != "pdf")
    # With an EXISTS inside an OR, PostgreSQL might read every account's photos.
    is_not_photo = fn.COALESCE(photo, "") == ""
    return ~(is_not_photo | is_shown)


def _iter_matches(
    folder: AccessibleEntry, entry_ids: list[str], search_filter: SearchFilter
) -> Iterator[tuple[str, list[str]]]:
    """Yield the ID and path components of each matching entry under a folder, ordered by ID."""
    query = Entry.select(Entry.entry_id, Entry.parent, Entry.name)
    query = query.join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id)).where(
        build_condition(search_filter)
    )
    if search_filter.without_hidden_photos:
        query = query.where(is_not_hidden(folder.owner_id))
    ancestry = Ancestry()
    for batch in tree.split_batches(entry_ids):
        candidates = rows(query.where(Entry.entry_id.in_(batch)).order_by(Entry.entry_id))
        matching = [row for row in candidates if search_filter.matches_name(row[2])]
        ancestry.load(parent_id for _, parent_id, _ in matching)
        for entry_id, parent_id, name in matching:
            names = ancestry.get_relative_names(parent_id, folder.entry_id)
            if names is not None:
                yield entry_id, [*names, name]


def build_condition(search_filter: SearchFilter) -> Any:
    """Convert the search filter to a condition on `Entry` and `Version`, except the parts checked in Python."""
    condition = Entry.parent.is_null(False)
    if search_filter.kind:
        condition &= Entry.kind == search_filter.kind
    if search_filter.mime_type:
        condition &= fn.LOWER(fn.SUBSTR(Version.mime_type, 1, len(search_filter.mime_type))) == search_filter.mime_type
    if search_filter.larger_than is not None:
        condition &= Version.size_bytes > search_filter.larger_than
    if search_filter.only_damaged:
        condition &= damage.is_lost_or_null()
    if search_filter.category:
        condition &= may_have_extension(categories.EXTENSIONS[search_filter.category])
    return condition & search_filter.build_date_condition(
        fn.COALESCE(descriptions.MODIFIED_NS / 1000, Entry.modified_at)
    )


def may_have_extension(extensions: Iterable[str]) -> Expression:
    """Return the condition that `Entry` is a file whose last three characters fit one of these extensions."""
    # Use the sort key, which ends with the name, because it's indexed and the name isn't.
    ending = fn.LOWER(fn.SUBSTR(Entry.sort_key, fn.LENGTH(Entry.sort_key) - 2))
    return (Entry.kind == "file") & ending.in_(sorted({f".{extension}"[-3:] for extension in extensions}))


def add_public_marks(principal: Principal, hits: list[SearchHit]) -> list[SearchHit]:
    """Mark the results that are public, even through a folder above. A folder's list shows its audience instead."""
    if not principal.email:
        return hits
    ids = [hit.entry.file_id if isinstance(hit.entry, descriptions.File) else hit.entry.folder_id for hit in hits]
    public_ids = marks.filter_public(ids, Ancestry())

    def mark(hit: SearchHit) -> SearchHit:
        return replace(hit, entry=replace(hit.entry, marks=tuple(sorted({*hit.entry.marks, marks.PUBLIC}))))

    return [mark(hit) if entry_id in public_ids else hit for entry_id, hit in zip(ids, hits, strict=True)]


def load_results(
    principal: Principal, entry_ids: list[str], paths: dict[str, str], *, is_own: bool, with_digests: bool = True
) -> list[SearchHit]:
    """Load the entries' details and pair each with its path from `paths`. The order isn't preserved.

    `is_own` means that the user owns the entries, and so may see whether they're shared.
    """
    results = []
    for batch in tree.split_batches(entry_ids):
        listed = (_load_details if with_digests else _load_details_without_digests)(batch)
        folders, found_files = descriptions.convert_rows(listed, principal, is_own=is_own)
        results += [SearchHit(folder, paths[folder.folder_id]) for folder in folders]
        results += [SearchHit(file, paths[file.file_id]) for file in found_files]
    return results


@prepared.rows(descriptions.ListedEntryRow)
def _load_details(ids: Sequence[str]) -> ModelSelect[Entry]:
    return descriptions.entries_query().where(Entry.entry_id.in_(ids))


@prepared.rows(descriptions.ListedEntryRow)
def _load_details_without_digests(ids: Sequence[str]) -> ModelSelect[Entry]:
    return descriptions.entries_query(with_digests=False).where(Entry.entry_id.in_(ids))


# The `entry_account` index covers all of these columns.
@prepared.rows(str)
def _list_ids_by_name(owner_id: str, after: str, like: str, limit: int) -> ModelSelect[Entry]:
    return (
        Entry.select(Entry.entry_id)
        .where(Entry.account == owner_id, Entry.entry_id > after)
        # Spell out the operator, because peewee's `like` becomes GLOB on SQLite.
        .where(NodeList([Entry.sort_key, SQL("LIKE"), like]))
        .order_by(Entry.entry_id)
        .limit(limit)
    )
