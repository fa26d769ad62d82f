"""Look up what a link's visitors see. Folder entries are addressed by name, and album members by number."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import Missing
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import descriptions, files
from cloudgrpc.meta.files.descriptions import File, Folder
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.links import albums, gate
from cloudgrpc.meta.photos import hidden, side_files
from cloudgrpc.text.collation import sort_key

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.links.visits import Guest

# Read several members at a time, because some may be in the trash.
LOOK_AHEAD = 8


@dataclass(frozen=True)
class Item:
    """An entry and the last segment of its URL."""

    step: str
    entry: File | Folder


def resolve(guest: Guest, names: Sequence[str]) -> File | Folder:
    """Return the entry at a path within the link. Raises: Missing, ContentTakenDown.

    An album is returned as a folder.
    """
    entry = _resolve(guest, names)
    if isinstance(entry, File):
        gate.admit(guest, entry)
        # A direct link to a sidecar file still shows its page, which explains why the file can't be downloaded.
        if names and guest.hide_position and side_files.among([entry]):
            raise Missing(what=entry.name)
    return entry


def withheld(guest: Guest, entries: Sequence[File | Folder]) -> list[File]:
    """Return the files that the link won't serve: taken-down files, and sidecars if it hides locations."""
    found = [one for one in entries if isinstance(one, File)]
    given_ids = set(gate.admit_all(guest, found))
    if guest.hide_position:
        given_ids -= side_files.among(found)
    return [one for one in found if one.file_id not in given_ids]


def cover(guest: Guest, tiles: Sequence[Item]) -> Item | None:
    """Return the first picture that isn't hidden. Messaging apps automatically show it to a whole chat."""
    by_id = {tile.entry.file_id: tile for tile in tiles if isinstance(tile.entry, File)}
    shown_ids = set(_shown_among(guest.account_id, list(by_id)))
    return next((tile for file_id, tile in by_id.items() if file_id in shown_ids), None)


@prepared.rows(str)
def _shown_among(owner_id: str, ids: Sequence[str]) -> Any:
    return Entry.select(Entry.entry_id).where(Entry.entry_id.in_(ids), hidden.is_shown(owner_id))


def _resolve(guest: Guest, names: Sequence[str]) -> File | Folder:
    """Return the entry at a path within the link. Raises: Missing.

    In an album, the first path segment is a member number.
    """
    if not guest.is_of_album:
        return files.resolve(guest, "", names).entry
    if not names:
        album = albums.find(guest, guest.root_id)
        at = album.created_at
        counts = (album.file_count, album.folder_count)
        return Folder(album.album_id, "", album.name, at, at, *counts, size_bytes=album.size_bytes)
    number = names[0]
    if entry_id := albums.member_at(guest.root_id, number):
        return files.resolve(guest, entry_id, names[1:]).entry
    raise Missing(what=number)


def album_page(guest: Guest, after: int, limit: int) -> tuple[list[Item], int]:
    """Return the next live members (at least one, if any are left) and the next cursor (0 at the end)."""
    while True:
        found, after = albums.members(guest, guest.root_id, after, limit)
        if found or not after:
            return [Item(str(number), one.entry) for number, one in found.items()], after


def neighbour(guest: Guest, names: Sequence[str], file: File, *, backwards: bool) -> str:
    """Return the last URL segment of the next picture or video (the previous one if `backwards`), or "".

    The segment is a member number if `file` is a direct member of an album, and otherwise a name in the same folder.
    `names` is the path of `file` within the link.
    """
    if guest.is_of_album and len(names) == 1:
        after = int(names[0])
        while True:
            found, after = albums.members(guest, guest.root_id, after, LOOK_AHEAD, backwards=backwards, only_tiles=True)
            if found or not after:
                return str(next(iter(found), ""))
    if not file.parent_id:
        return ""
    key = sort_key(file.name)
    query = descriptions.listed(with_digests=False).where(
        Entry.parent == file.parent_id,
        Entry.kind == "file",
        Entry.sort_key < key if backwards else Entry.sort_key > key,
        albums.HAS_TILE,
    )
    row = query.order_by(Entry.sort_key.desc() if backwards else Entry.sort_key).first()
    return row["name"] if row else ""
