"""Read what an owner needs to know about some entries before they share them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple

from peewee import JOIN

from cloudgrpc.errors import Missing
from cloudgrpc.meta.db import now, prefer_indexes, rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.ancestry import Ancestry
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.links import albums
from cloudgrpc.meta.links.models import AlbumMember, Link
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import AccessibleEntry, Principal

# The maximum number of files and folders to read.
MAX_ENTRIES = 5000


class ContainedFile(NamedTuple):
    file_id: str
    name: str
    mime_type: str


@dataclass(frozen=True)
class SharedContents:
    files: list[ContainedFile]
    # False if there are more than `MAX_ENTRIES`, in which case `files` is truncated.
    is_complete: bool
    has_file_request: bool
    is_shared_indirectly: bool


def read(person: Principal, entry_ids: Sequence[str], album_id: str) -> SharedContents:
    """Describe the user's own entries, or the members of their album. Raises: Missing, OwnerOnly, AlbumUnknown."""
    prefer_indexes()
    is_shared_indirectly = False
    if album_id:
        members = AlbumMember.select(AlbumMember.entry).where(
            AlbumMember.album == albums.get_owned(person, album_id).album_id
        )
        top_ids = _filter_own_live(person, [entry_id for (entry_id,) in rows(members)])
    elif len(entry_ids) == 1:
        entry = tree.resolve_entry(person, entry_ids[0]).check_own()
        top_ids = [entry.entry_id]
        is_shared_indirectly = _is_shared_indirectly(entry)
    else:
        top_ids = _filter_own_live(person, [tree.replace_nul(entry_id) for entry_id in entry_ids])
        if len(top_ids) < len(set(entry_ids)):
            raise Missing(what="One of the files")
    files, is_complete = _list_files(top_ids)
    return SharedContents(files, is_complete, _has_file_request(person, top_ids), is_shared_indirectly)


def _filter_own_live(person: Principal, entry_ids: Sequence[str]) -> list[str]:
    query = Entry.select(Entry.entry_id)
    batches = tree.split_batches(sorted(set(entry_ids)))
    existing = [entry_id for batch in batches for (entry_id,) in rows(query.where(Entry.entry_id.in_(batch)))]
    ancestry = Ancestry()
    ancestry.load(existing)
    return [entry_id for entry_id in existing if ancestry.relative_names(entry_id, person.root_id) is not None]


def _list_files(top_ids: list[str]) -> tuple[list[ContainedFile], bool]:
    """Return the files at or below these entries, level by level, and whether that's all of them."""
    query = Entry.select(Entry.entry_id, Entry.name, Version.mime_type)
    query = query.join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
    files: dict[str, ContainedFile] = {}
    left = MAX_ENTRIES
    column: Any = Entry.entry_id
    ids = top_ids
    while ids:
        folder_ids = []
        for batch in tree.split_batches(ids):
            for entry_id, name, mime_type in rows(query.where(column.in_(batch)).limit(left + 1)):
                if not left:
                    return list(files.values()), False
                left -= 1
                if mime_type is None:
                    folder_ids.append(entry_id)
                else:
                    files[entry_id] = ContainedFile(entry_id, name, mime_type)
        column, ids = Entry.parent, folder_ids
    return list(files.values()), True


def _has_file_request(person: Principal, top_ids: list[str]) -> bool:
    """Return whether one of these entries, or a folder inside it, has a file request, even an expired one."""
    query = Link.select(Link.entry).where(Link.account == person.account_id, Link.access == "drop")
    folder_ids = [folder_id for (folder_id,) in rows(query.where(Link.album.is_null()))]
    ancestry = Ancestry()
    ancestry.load(folder_ids)
    tops = set(top_ids)
    return any(not tops.isdisjoint(ancestry.ids_to_root(folder_id)) for folder_id in folder_ids)


def _is_shared_indirectly(entry: AccessibleEntry) -> bool:
    """Return whether others can open the entry through a folder or album that contains it."""
    above = entry.path_ids[:-1]
    shares = Share.select().where(Share.entry.in_(above), Share.until_at.is_null() | (Share.until_at > now()))
    links = Link.select().where(Link.access != "drop", Link.until_at.is_null() | (Link.until_at > now()))
    album_ids = AlbumMember.select(AlbumMember.album).where(AlbumMember.entry.in_(entry.path_ids))
    return any(
        query.exists() for query in (shares, links.where(Link.entry.in_(above)), links.where(Link.album.in_(album_ids)))
    )
