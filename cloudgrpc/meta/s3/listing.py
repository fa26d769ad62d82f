"""List buckets and objects in S3's byte order, reading only about as many rows as a page has.

A folder sorts as its name followed by a slash, so "a.b/" comes before "a/". The index of normalised names has neither
that order nor the order of names that aren't normalised. Those entries have their own small index, `entry_s3_key`, and
the two are merged.
"""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, ColumnBase, ModelSelect, fn

from cloudgrpc.core.s3.listing import FIRST_CHAR, ListingPage, ListingQuery, build_page
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import is_postgres, prefer_indexes
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.s3 import lookup

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.s3.lookup import StoredObject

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


def list_buckets(caller: Caller, query: ListingQuery) -> ListingPage[int]:
    """Return the folders in the caller's root folder, each with its creation time."""
    prefer_indexes(for_order=True)
    folders = sorted(_list_folders(caller.root_id))
    return build_page(query, lambda start: (folder for folder in folders if folder[0] >= start))


def list_objects(caller: Caller, bucket: str, query: ListingQuery) -> ListingPage[StoredObject]:
    """Return a page of a bucket's files. Folders with no file below them are left out. Raises: S3Missing."""
    path = query.prefix[: query.prefix.rfind("/") + 1]
    folder = lookup.find_below(lookup.find_bucket(caller, bucket), path)
    if folder is None:
        return ListingPage()
    prefer_indexes(for_order=True)

    def seek(start: str) -> Iterator[tuple[str, _Child]]:
        if not start.startswith(path):
            return iter(())
        # PostgreSQL rejects NUL. No name contains it, so the next character gives the same keys.
        before_nul, nul, _ = start.removeprefix(path).partition("\0")
        return _walk(folder.entry_id, path, before_nul + (FIRST_CHAR if nul else ""), query)

    page = build_page(query, seek)
    objects = lookup.describe_all([child.entry_id for _, child in page.items])
    items = [(key, objects[child.version_id or ""]) for key, child in page.items]
    return ListingPage(items, page.prefixes, page.next_marker)


def has_files(folder_id: str) -> bool:
    return bool(_filter_with_files([folder_id]))


def _walk(folder_id: str, path: str, start: str, query: ListingQuery) -> Iterator[tuple[str, _Child]]:
    """Yield the files below the folder whose key is `path`, from the key `path + start` onwards.

    A subfolder whose files all fall under one common prefix is yielded instead of them.
    """
    name, _, rest = start.partition("/")
    if rest and (first := _find_folder(folder_id, name)):
        yield from _walk(first, f"{path}{name}/", rest, query)
    files = _iter_batches(_list_normalised_files, folder_id, start)
    others = _iter_batches(_list_other_children, folder_id, start)
    for child in heapq.merge(files, others, key=lambda child: child.key):
        key = path + child.key
        if child.version_id or query.find_common_prefix(key):
            yield key, child
        else:
            yield from _walk(child.entry_id, key, "", query)


def _find_folder(parent_id: str, name: str) -> str | None:
    children = _list_other_children(parent_id, f"{name}/", 1)
    return children[0].entry_id if children and children[0].key == f"{name}/" else None


def _iter_batches(
    list_children: Callable[[str, str, int], list[_Child]], folder_id: str, start: str
) -> Iterator[_Child]:
    """Yield a query's children from `start` onwards, except for folders with no file below them."""
    limit = FIRST_BATCH_SIZE
    while children := list_children(folder_id, start, limit):
        # A folder of size 0 may still contain empty files.
        maybe_empty = {child.entry_id for child in children if not (child.version_id or child.total_bytes)}
        empty_ids = maybe_empty.difference(_filter_with_files(sorted(maybe_empty)))
        yield from (child for child in children if child.entry_id not in empty_ids)
        if len(children) < limit:
            return
        start = children[-1].key + FIRST_CHAR
        limit = BATCH_SIZE


def _select_children(key: ColumnBase, folder_id: str, start: str, limit: int) -> ModelSelect[Entry]:
    query = Entry.select(key.alias("key"), Entry.entry_id, Entry.version_id, Entry.total_bytes)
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


@prepared.rows(str)
def _filter_with_files(ids: Sequence[str]) -> ModelSelect[Entry]:
    """Return the folders that have a file somewhere below them."""
    folders = tree.subfolders_cte(Entry.entry_id.in_(ids))
    file = Entry.alias()
    has_file = fn.EXISTS(file.select(file.entry_id).where(file.parent == folders.c.entry_id, file.kind == "file"))
    return Entry.select(folders.c.top_id).from_(folders).where(has_file).distinct().with_cte(folders)
