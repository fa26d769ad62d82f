"""List buckets and objects in S3's byte order, reading only about as many rows as a page has.

A folder sorts as its name followed by a slash, so "a.b/" comes before "a/". The index of normalised names has neither
that order nor the order of names that aren't normalised. Those entries have their own small index, `entry_s3_key`, and
the two are merged.
"""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, ColumnBase, ModelSelect

from cloudgrpc.core.s3.listing import FIRST_CHAR, ListingPage, ListingQuery, build_page
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import is_postgres, prefer_indexes
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.s3 import folders, lookup

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.s3.lookup import StoredObject

# The number of children read per query. A listing may need only one, so the first query is small.
FIRST_BATCH_SIZE = 16
BATCH_SIZE = 512


@dataclass(slots=True)
class _Child:
    # The name, followed by a slash for a folder.
    key: str
    entry_id: str
    # None for a folder.
    version_id: str | None
    total_bytes: int
    has_s3_marker: bool


def list_buckets(caller: Caller, query: ListingQuery) -> ListingPage[int]:
    """Return the folders in the caller's root folder, each with its creation time."""
    prefer_indexes(for_order=True)
    buckets = sorted(_list_folders(caller.root_id))
    return build_page(query, lambda start: (bucket for bucket in buckets if bucket[0] >= start))


def list_objects(caller: Caller, bucket: str, query: ListingQuery) -> ListingPage[StoredObject]:
    """Return a page of a bucket's files and folder markers. Raises: S3Missing."""
    path = query.prefix[: query.prefix.rfind("/") + 1]
    folder = lookup.find_below(lookup.find_bucket(caller, bucket), path)
    if folder is None:
        return ListingPage()
    prefer_indexes(for_order=True)

    def seek(start: str) -> Iterator[tuple[str, str]]:
        if not start.startswith(path):
            return
        # A bucket's own marker has no key.
        if path and start == path and folders.has_marker(folder.entry_id):
            yield path, folder.entry_id
        # PostgreSQL rejects NUL. No name contains it, so the next character gives the same keys.
        before_nul, nul, _ = start.removeprefix(path).partition("\0")
        yield from _walk(folder.entry_id, path, before_nul + (FIRST_CHAR if nul else ""), query)

    page = build_page(query, seek)
    objects = lookup.describe_all([entry_id for key, entry_id in page.items if not key.endswith("/")])
    objects |= lookup.describe_markers([entry_id for key, entry_id in page.items if key.endswith("/")])
    return ListingPage([(key, objects[entry_id]) for key, entry_id in page.items], page.prefixes, page.next_marker)


def _walk(folder_id: str, path: str, start: str, query: ListingQuery) -> Iterator[tuple[str, str]]:
    """Yield the key and entry ID of each object below the folder `path`, from the key `path + start` onwards.

    A subfolder whose objects all fall under one common prefix is yielded instead of them.
    """
    name, _, rest = start.partition("/")
    if rest and (first := _find_folder(folder_id, name)):
        yield from _walk(first, f"{path}{name}/", rest, query)
    files = _iter_batches(_list_normalised_files, folder_id, start)
    others = _iter_batches(_list_other_children, folder_id, start)
    for child in heapq.merge(files, others, key=lambda child: child.key):
        key = path + child.key
        is_listed_whole = child.version_id or query.find_common_prefix(key)
        if is_listed_whole or child.has_s3_marker:
            yield key, child.entry_id
        if not is_listed_whole:
            yield from _walk(child.entry_id, key, "", query)


def _find_folder(parent_id: str, name: str) -> str | None:
    children = _list_other_children(parent_id, f"{name}/", 1)
    return children[0].entry_id if children and children[0].key == f"{name}/" else None


def _iter_batches(
    list_children: Callable[[str, str, int], list[_Child]], folder_id: str, start: str
) -> Iterator[_Child]:
    """Yield a query's children from `start` onwards, except for hidden folders."""
    limit = FIRST_BATCH_SIZE
    while children := list_children(folder_id, start, limit):
        # A folder of size 0 may still contain empty files.
        maybe_hidden = {
            child.entry_id for child in children if not (child.version_id or child.total_bytes or child.has_s3_marker)
        }
        hidden_ids = maybe_hidden.difference(folders.filter_with_objects(sorted(maybe_hidden)))
        yield from (child for child in children if child.entry_id not in hidden_ids)
        if len(children) < limit:
            return
        start = children[-1].key + FIRST_CHAR
        limit = BATCH_SIZE


def _select_children(key: ColumnBase, folder_id: str, start: str, limit: int) -> ModelSelect[Entry]:
    query = Entry.select(key.alias("key"), Entry.entry_id, Entry.version_id, Entry.total_bytes, Entry.has_s3_marker)
    return query.where(Entry.parent == folder_id, key >= start).order_by(key).limit(limit)


@prepared.rows(_Child)
def _list_normalised_files(folder_id: str, start: str, limit: int) -> ModelSelect[Entry]:
    # Appending nothing stops SQLite from treating the two columns as interchangeable.
    is_normalised = Entry.name.concat("") == Entry.name_key
    return _select_children(Entry.name_key, folder_id, start, limit).where(Entry.kind == "file", is_normalised)


@prepared.rows(_Child)
def _list_other_children(folder_id: str, start: str, limit: int) -> ModelSelect[Entry]:
    # The key and the condition are written exactly as in the index.
    collation = ' COLLATE "C"' if is_postgres() else ""
    key = SQL(f"((name || CASE kind WHEN 'folder' THEN '/' ELSE '' END){collation})")
    return _select_children(key, folder_id, start, limit).where(SQL("(kind = 'folder' OR name <> name_key)"))


@prepared.rows(tuple[str, int])
def _list_folders(parent_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.name, Entry.created_at).where(Entry.parent == parent_id, Entry.kind == "folder")
