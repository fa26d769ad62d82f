"""List a folder's contents in pages. Each page starts after the last key of the previous page (keyset pagination)."""

from __future__ import annotations

import functools
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

from cloudgrpc.core.files import paths
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import descriptions, tree
from cloudgrpc.gateway.meta.files.descriptions import File, Folder, ListedEntryRow
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos import sidecar_files

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ColumnBase, ModelSelect

    from cloudgrpc.gateway.meta.files.tree import Principal

    _PageQuery = prepared.PreparedQuery[[str, str, str, str, int], list[ListedEntryRow]]

# A listing shows all folders first, then all files.
KINDS = ("folder", "file")

# Sorts after every other character, so `prefix + LAST_CHARACTER` is an upper bound for names with that prefix.
LAST_CHARACTER = "\U0010ffff"


@dataclass(frozen=True)
class FolderPage:
    """One page of a folder's contents."""

    folders: list[Folder]
    files: list[File]

    # The cursor for the next page: the kind, sort key and ID of the last entry. None on the last page.
    last: tuple[str, str, str] | None

    # The number of renames in this folder (see `core.files.paged_lists`). 0 if the listing has only one page.
    rename_count: int = 0

    # The number of sidecar files omitted from this page.
    side_file_count: int = 0


def list_page(
    principal: Principal,
    folder_id: str,
    *,
    with_trash: bool,
    after: tuple[str, str, str] | None,
    limit: int,
    prefix: str = "",
    with_digests: bool = True,
    kinds: Sequence[str] = KINDS,
    is_natural: bool = False,
    with_side_files: bool = True,
) -> FolderPage:
    """Return up to `limit` entries in a folder whose names start with `prefix`: folders first, then by name.

    With `with_trash`, the folder's owner also gets the entries that were moved from the folder to the trash. `after` is
    the previous page's `FolderPage.last`, or None for the first page. Most of the time is spent decrypting digests.

    With `is_natural`, names are sorted in natural order rather than by code point. This can't be combined with
    `prefix`. Sidecar files count towards `limit` even when they are omitted, so a page may be empty even though more
    pages follow.

    Raises: Missing.
    """
    folder = tree.resolve_folder(principal, folder_id)
    include_trash = with_trash and folder.is_own and not tree.is_confined(principal)
    prefix_key = paths.name_key(prefix)
    end_key = prefix_key + LAST_CHARACTER
    order: Literal["sort_key", "name_key"] = "sort_key" if is_natural else "name_key"
    first_kind = KINDS.index(after[0]) if after else 0

    rows: list[ListedEntryRow] = []
    for kind in kinds[first_kind:]:
        start = (prefix_key, "")
        if after and after[0] == kind:
            start = max(start, after[1:])
        # Fetch one extra row to find out whether there is another page.
        fetch_count = limit + 1 - len(rows)

        # For each kind, query live entries and the trash separately. An index can then return each query's rows in
        # order, so few rows are read.
        rows_of_kind: list[ListedEntryRow] = []
        for in_trash in (False, True) if include_trash else (False,):
            query = _prepare_page_query(kind, in_trash, bool(prefix), with_digests, is_natural)
            rows_of_kind += query(folder.entry_id, *start, end_key, fetch_count)
        rows += sorted(rows_of_kind, key=lambda row: (row[order], row["entry_id"]))
        if len(rows) > limit:
            break

    has_more = len(rows) > limit
    rows = rows[:limit]
    folders, files = descriptions.convert_rows(rows, principal, is_own=folder.is_own)
    last = (rows[-1]["kind"], rows[-1][order], rows[-1]["entry_id"]) if has_more else None
    is_only_page = after is None and not has_more
    renames = 0 if is_only_page else rename_count(folder.entry_id)
    sidecar_ids = set() if with_side_files else sidecar_files.find_hidden_ids(files)
    visible_files = [file for file in files if file.file_id not in sidecar_ids]
    return FolderPage(folders, visible_files, last, rename_count=renames, side_file_count=len(sidecar_ids))


def order_column(*, is_natural: bool) -> ColumnBase:
    return Entry.sort_key if is_natural else Entry.name_key


@prepared.number
def rename_count(folder_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.rename_count).where(Entry.entry_id == folder_id)


@functools.cache
def _prepare_page_query(kind: str, in_trash: bool, has_end: bool, with_digests: bool, is_natural: bool) -> _PageQuery:
    """Return a query for a folder's entries of one kind, sorted by name, after `key` and `entry_id`."""

    @prepared.rows(ListedEntryRow)
    def build(folder_id: str, key: str, entry_id: str, end: str, limit: int) -> ModelSelect[Entry]:
        order = order_column(is_natural=is_natural)
        is_trashed = (Entry.trashed_from_id == folder_id) & Entry.trashed_at.is_null(False)
        query = descriptions.entries_query(with_digests=with_digests).where(
            Entry.kind == kind,
            is_trashed if in_trash else Entry.parent == folder_id,
            # Kept separate from the next condition so that the database can use an index.
            order >= key,
            (order > key) | (Entry.entry_id > entry_id),
        )
        if has_end:
            query = query.where(Entry.name_key < end)
        return query.select_extend(order).order_by(order, Entry.entry_id).limit(limit)

    return build
