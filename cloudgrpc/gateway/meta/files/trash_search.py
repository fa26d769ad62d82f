"""Search the trash by name and former path, including inside the user's deleted folders."""

from __future__ import annotations

from dataclasses import replace
from functools import reduce
from operator import attrgetter, or_
from typing import TYPE_CHECKING, NamedTuple

from peewee import SQL, NodeList

from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import changes, trash, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.files.search_scopes import is_one_of
from cloudgrpc.gateway.meta.prepared import fetch_records
from cloudgrpc.gateway.meta.sharing import shared_trash

if TYPE_CHECKING:
    from cloudgrpc.core.files.search_words import SearchWords
    from cloudgrpc.gateway.meta.files.trash import TrashRecord
    from cloudgrpc.gateway.meta.files.tree import Principal


class _DeletedFolder(NamedTuple):
    path: str
    # The folder that was moved to the trash, which is this one or an ancestor.
    top_id: str
    trashed_at: int


def search(principal: Principal, words: SearchWords, after_id: str, limit: int) -> tuple[list[TrashRecord], str]:
    """Return up to `limit` matches in order of ID, and the next `after_id`, or "" at the end. A page may be empty.

    A match has every word in its path and at least one in its name, so a folder's name doesn't match all its contents.
    A share member can only restore a folder as a whole, so folders in other people's trash aren't searched inside.

    Raises: AccessKeyConfined.
    """
    trash.check_unconfined(principal)
    if not words.all:
        return [], ""
    folders = _read_deleted_folders(principal.account_id)
    # Spell out the operator, because peewee's `like` becomes GLOB on SQLite.
    likes = [
        NodeList([Entry.sort_key, SQL("LIKE"), "%".join(["", *parts, ""])])
        for spellings in words.list_key_parts(words.all)
        for parts in spellings
    ]
    query = trash.select_rows(principal, Entry.trashed_path, Entry.trashed_at).where(reduce(or_, likes))
    # The concatenation stops the database from walking every drive's entries in the primary key's order.
    unindexed_id = Entry.entry_id.concat("")
    query = query.where(unindexed_id > tree.replace_nul(after_id)).order_by(unindexed_id).limit(limit + 1)
    sources = [
        (Entry.account == principal.account_id) & Entry.trashed_at.is_null(False),
        shared_trash.deleted_by(principal),
        is_one_of(Entry.parent, list(folders)),
    ]
    found = [row for source in sources for row in fetch_records(trash.TrashRow, query.where(source))]
    found.sort(key=attrgetter("entry_id"))

    candidates = []
    top_ids = {}
    for row in found[:limit]:
        if folder := folders.get(row.parent_id or ""):
            candidates.append(replace(row, folder_path=folder.path, deleted_at=folder.trashed_at))
            top_ids[row.entry_id] = folder.top_id
        else:
            candidates.append(row)
    records, count = trash.build_page(principal, candidates)
    matches = [
        replace(record, deleted_with_id=top_ids.get(record.entry_id, ""))
        for record in records
        if not words.find_missing(words.all, record.path) and words.find_missing(words.all, record.name) != words.all
    ]
    return matches, found[count - 1].entry_id if len(found) > count else ""


def _read_deleted_folders(owner_id: str) -> dict[str, _DeletedFolder]:
    """Return every folder in a drive's trash, at any depth, by ID."""
    cte = tree.subfolders_cte((Entry.account == owner_id) & Entry.trashed_at.is_null(False))
    query = tree.select_entries(cte, Entry.entry_id, Entry.parent, Entry.name, Entry.trashed_path, Entry.trashed_at)
    folders: dict[str, _DeletedFolder] = {}
    for folder_id, parent_id, name, trashed_path, trashed_at in rows(query.order_by(cte.c.step)):
        parent = folders[parent_id] if parent_id else _DeletedFolder(trashed_path, folder_id, trashed_at)
        folders[folder_id] = parent._replace(path=changes.join_path(parent.path, name))
    return folders
