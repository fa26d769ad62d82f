"""List the most recently stored files in a user's drive and in the shares they've accepted."""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, cast

from peewee import SQL, ModelSelect

from cloudgrpc.core.paging import count_fitting
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import prefer_indexes, rows
from cloudgrpc.gateway.meta.files import descriptions, file_search, files, tree
from cloudgrpc.gateway.meta.files.file_search import SearchHit
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.sharing import sharing

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal

# When a file was stored, and its ID.
Cursor = tuple[int, str]

# Only this many of the newest shares are read.
MAX_SHARES = tree.IDS_PER_STATEMENT

# Reading all of a large folder is slow, so for this many of the largest shares, try the owner's newest files first.
LARGEST_SHARES = 3
NEWEST_FILES_EXAMINED = 2000


def list_page(principal: Principal, after: Cursor | None, limit: int) -> tuple[list[SearchHit], Cursor | None]:
    """Return a page like `file_search.list_recent`, merged with the files in the user's accepted shares."""
    shares, _ = sharing.list_received(principal, None, MAX_SHARES, ACCEPTED)
    shared_rows = _read_shared([share.entry_id for share in shares], after, limit + 1) if shares else []
    own, own_last = file_search.list_recent(principal, after, limit)
    if not shared_rows:
        return own, own_last

    # A source with more pages is only complete down to its last row, so the merged page has to stop there.
    shared_last = shared_rows[limit - 1][:2] if len(shared_rows) > limit else None
    last = max(filter(None, (own_last, shared_last)), default=None)
    shared = _load_shared(principal, [row for row in shared_rows if not last or row[:2] >= last])
    hits = sorted((hit for hit in own + shared if not last or _get_cursor(hit) >= last), key=_get_cursor, reverse=True)
    count = min(limit, count_fitting(len(hit.path.encode()) for hit in hits))
    return hits[:count], _get_cursor(hits[count - 1]) if count < len(hits) else last


def _get_cursor(hit: SearchHit) -> Cursor:
    return hit.entry.modified_at, cast("File", hit.entry).file_id


def _read_shared(shared_ids: list[str], after: Cursor | None, count: int) -> list[tuple[int, str, str]]:
    """Return the time, ID and owner of the newest files in these shares, newest first."""
    # A file can be in several shares, because shares can be nested.
    found = set[tuple[int, str, str]]()
    remaining_ids = set(shared_ids)
    prefer_indexes()
    largest = Entry.select(Entry.entry_id, Entry.account).where(Entry.entry_id.in_(shared_ids), Entry.kind == "folder")
    for folder_id, owner_id in rows(largest.order_by(Entry.total_bytes.desc()).limit(LARGEST_SHARES)):
        newest = _find_among_newest(folder_id, owner_id, after)
        if len(newest) >= count:
            found.update(newest[:count])
            remaining_ids.remove(folder_id)

    columns = Entry.modified_at, Entry.entry_id, Entry.account
    is_shared = Entry.entry_id.in_(sorted(remaining_ids))
    in_folders = tree.select_entries(tree.subfolders_cte(is_shared), *columns, by=Entry.parent).distinct()
    for query in (in_folders, Entry.select(*columns).where(is_shared)) if remaining_ids else ():
        found.update(rows(file_search.paginate_by_time(query.where(Entry.kind == SQL("'file'")), after, count)))
    return sorted(found, reverse=True)[:count]


def _find_among_newest(folder_id: str, owner_id: str, after: Cursor | None) -> list[tuple[int, str, str]]:
    """Filter the owner's newest files to those under the folder, in the format of `_read_shared`."""
    prefer_indexes(for_order=True)
    query = Entry.select(Entry.modified_at, Entry.entry_id, Entry.parent)
    query = query.where(Entry.account == owner_id, Entry.kind == SQL("'file'"))
    newest = rows(file_search.paginate_by_time(query, after, NEWEST_FILES_EXAMINED))
    prefer_indexes()
    folders = tree.subfolders_cte(Entry.entry_id == folder_id)
    folder_ids = {entry_id for (entry_id,) in rows(tree.select_entries(folders, Entry.entry_id))}
    return [(stored_at, file_id, owner_id) for stored_at, file_id, parent_id in newest if parent_id in folder_ids]


def _load_shared(principal: Principal, shared_rows: list[tuple[int, str, str]]) -> list[SearchHit]:
    """Load the files as the user may see them, leaving out the photos that their owners have hidden."""
    ids_by_owner = defaultdict[str, list[str]](list)
    for _, file_id, owner_id in shared_rows:
        ids_by_owner[owner_id].append(file_id)
    hits = []
    for owner_id, file_ids in ids_by_owner.items():
        for file_id in _filter_not_hidden(owner_id, file_ids):
            # The share may have just expired.
            with suppress(Missing):
                entry = tree.resolve_entry(principal, file_id)
                file = replace(cast("File", files.locate(entry, principal).entry), digest="", claimed_digest="")
                share_id, share_name = entry.path_entries[entry.hidden]
                hits.append(
                    SearchHit(
                        file, entry.seen_path, entry.permission, share_entry_id=share_id, share_entry_name=share_name
                    )
                )
    descriptions.add_author_names([hit.entry for hit in hits], principal)
    return hits


@prepared.rows(str)
def _filter_not_hidden(owner_id: str, ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.entry_id.in_(ids), file_search.is_not_hidden(owner_id))
