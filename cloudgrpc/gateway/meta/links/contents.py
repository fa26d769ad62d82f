"""Look up what a link's visitors see. Folder entries are addressed by name, and album members by number."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import descriptions, files
from cloudgrpc.gateway.meta.files.descriptions import File, Folder
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links import access_check, albums
from cloudgrpc.gateway.meta.photos import hidden_filter, sidecar_files

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal

# Read several members at a time, because some may be in the trash.
LOOK_AHEAD = 8


@dataclass(frozen=True)
class LinkItem:
    """An entry and the last segment of its URL."""

    step: str
    entry: File | Folder


def resolve(visitor: VisitorPrincipal, names: Sequence[str]) -> File | Folder:
    """Return the entry at a path within the link. Raises: Missing, ContentTakenDown.

    An album is returned as a folder.
    """
    entry = _resolve(visitor, names)
    if isinstance(entry, File):
        access_check.authorise(visitor, entry)
        # If the link hides locations, treat a sidecar file inside it as missing. A link to the sidecar file itself
        # (`names` is empty) still shows its page, which explains why the file can't be downloaded.
        if names and visitor.hide_position and sidecar_files.find_ids([entry]):
            raise Missing(what=entry.name)
    return entry


def find_withheld(visitor: VisitorPrincipal, entries: Sequence[File | Folder]) -> list[File]:
    """Return the files that the link won't serve: taken-down files, and sidecars if it hides locations."""
    file_entries = [entry for entry in entries if isinstance(entry, File)]
    allowed_ids = set(access_check.authorise_all(visitor, file_entries))
    if visitor.hide_position:
        allowed_ids -= sidecar_files.find_ids(file_entries)
    return [entry for entry in file_entries if entry.file_id not in allowed_ids]


def choose_cover(visitor: VisitorPrincipal, items: Sequence[LinkItem]) -> LinkItem | None:
    """Return the first picture that isn't hidden. Messaging apps automatically show it to a whole chat."""
    by_id = {item.entry.file_id: item for item in items if isinstance(item.entry, File)}
    shown_ids = set(_filter_visible(visitor.account_id, list(by_id)))
    return next((item for file_id, item in by_id.items() if file_id in shown_ids), None)


@prepared.rows(str)
def _filter_visible(owner_id: str, ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.entry_id.in_(ids), hidden_filter.is_shown(owner_id))


def _resolve(visitor: VisitorPrincipal, names: Sequence[str]) -> File | Folder:
    """Return the entry at a path within the link. Raises: Missing.

    In an album, the first path segment is a member number.
    """
    if not visitor.is_of_album:
        return files.resolve(visitor, "", names).entry
    if not names:
        album = albums.find(visitor, visitor.root_id)
        created_at = album.created_at
        counts = (album.file_count, album.folder_count)
        return Folder(album.album_id, "", album.name, created_at, created_at, *counts, size_bytes=album.size_bytes)
    number = names[0]
    if entry_id := albums.resolve_member(visitor.root_id, number):
        return files.resolve(visitor, entry_id, names[1:]).entry
    raise Missing(what=number)


def list_album_page(visitor: VisitorPrincipal, after: int, limit: int) -> tuple[list[LinkItem], int]:
    """Return the next live members (at least one, if any are left) and the next cursor (0 at the end)."""
    while True:
        members, after = albums.list_members(visitor, visitor.root_id, after, limit)
        if members or not after:
            return [LinkItem(str(number), member.entry) for number, member in members.items()], after


def find_neighbour(visitor: VisitorPrincipal, names: Sequence[str], file: File, *, backwards: bool) -> str:
    """Return the last URL segment of the next picture or video (the previous one if `backwards`), or "".

    The segment is a member number if `file` is a direct member of an album, and otherwise a name in the same folder.
    `names` is the path of `file` within the link.
    """
    if visitor.is_of_album and len(names) == 1:
        after = int(names[0])
        while True:
            members, after = albums.list_members(
                visitor, visitor.root_id, after, LOOK_AHEAD, backwards=backwards, only_tiles=True
            )
            if members or not after:
                return str(next(iter(members), ""))
    if not file.parent_id:
        return ""
    key = sort_key(file.name)
    query = descriptions.entries_query(with_digests=False).where(
        Entry.parent == file.parent_id,
        Entry.kind == "file",
        Entry.sort_key < key if backwards else Entry.sort_key > key,
        albums.HAS_TILE,
    )
    row = query.order_by(Entry.sort_key.desc() if backwards else Entry.sort_key).first()
    return row["name"] if row else ""
