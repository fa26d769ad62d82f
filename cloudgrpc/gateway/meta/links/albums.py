"""Group a user's own files and folders into albums, without copying them.

A trashed member stays in its albums, but is hidden until it's restored. When it's restored, it is removed from any
album that has been given a link in the meantime. A link to several entries has its own unlisted album, called a
selection, which is deleted along with its last link.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import JOIN, Case, ModelSelect, fn

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.photos import search
from cloudgrpc.errors import AlbumFull, AlbumUnknown, InvalidField, TooManyAlbums
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import audiences, change_tokens, descriptions, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.file_search import SearchHit
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links.models import Album, AlbumMember, Link
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.photos import hidden_filter, timeline
from cloudgrpc.gateway.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

MAX_NUMBER_DIGITS = 9

# The limit per album. The album's link page computes totals over all members.
MAX_MEMBERS = 10_000

# The SQL equivalent of `MediaInfo.has_tile`.
HAS_TILE = Media.kind.in_(("picture", "video")) & Media.state.in_(("waiting", "ready"))


@dataclass
class ListedAlbum:
    """An album with totals for its live members. `cover` is the first picture or video."""

    album_id: str
    name: str
    is_selection: bool
    created_at: int
    has_link: bool
    file_count: int = 0
    folder_count: int = 0
    size_bytes: int = 0
    cover: File | None = None
    # The dates of the oldest and newest picture or video.
    taken_between: tuple[int, int] | None = None

    @property
    def change_token(self) -> str:
        """The token that guards the album's deletion. It covers what the owner is shown."""
        contents = self.file_count, self.folder_count, self.size_bytes
        return change_tokens.hash_state(self.album_id, self.name, self.has_link, contents)


def create(principal: Principal, name: str, entry_ids: Sequence[str]) -> ListedAlbum:
    """Create an album, or a selection if `name` is "". Raises: TooManyAlbums, and see `change`.

    A selection is the unlisted album behind a link to several entries. It is named after its first entry, as in "a.jpg
    + 2".
    """
    tree.lock([principal.account_id])
    limit = quota.get_item_limit(principal.account_id, item_limits.ALBUMS)
    if Album.select().where(Album.account == principal.account_id).count() >= limit:
        raise TooManyAlbums(most=limit)
    album_id = new_id()
    other_count = len(set(entry_ids)) - 1
    display_name = name or tree.resolve_entry(principal, entry_ids[0]).name + (
        f" + {other_count}" if other_count else ""
    )
    Album.create(
        album_id=album_id, account=principal.account_id, name=display_name, is_selection=not name, created_at=now()
    )
    return change(principal, album_id, "", entry_ids, [])


def change(principal: Principal, album_id: str, name: str, added: Sequence[str], removed: Sequence[str]) -> ListedAlbum:
    """Add and remove members, and rename the album unless `name` is "".

    Naming a selection turns it into a regular album.

    Raises: AlbumUnknown, Missing, OwnerOnly, InvalidField for the root folder, AlbumFull.
    """
    tree.lock([principal.account_id])
    album_id = get_owned(principal, album_id).album_id
    if name:
        Album.update(name=name, is_selection=False).where(Album.album_id == album_id).execute()
    remove_members(album_id, removed)
    if added:
        _add(principal, album_id, added)
    return find(principal, album_id)


def get_owned(principal: Principal, album_id: str) -> Album:
    """Return one of the person's albums. Raises: AlbumUnknown."""
    album: Album | None = Album.get_or_none(
        Album.album_id == tree.replace_nul(album_id), Album.account == principal.account_id
    )
    if album is None:
        raise AlbumUnknown
    return album


def find(principal: Principal, album_id: str) -> ListedAlbum:
    """Return an album with its totals. Raises: AlbumUnknown."""
    return _summarise(principal, [get_owned(principal, album_id)])[0]


def list_page(
    principal: Principal, after: tuple[int, str] | None, limit: int, words: str = ""
) -> tuple[list[ListedAlbum], tuple[int, str] | None]:
    """Return up to `limit` albums, newest first, and the `after` cursor for the next page (or None).

    If `words` is given, return only albums whose names match that search.
    """
    query = Album.select().where(Album.account == principal.account_id, ~Album.is_selection)
    if after:
        query = query.where(Album.created_at <= after[0], (Album.created_at < after[0]) | (Album.album_id < after[1]))
    query = query.order_by(Album.created_at.desc(), Album.album_id.desc())
    albums = [album for album in query if search.matches(words, album.name)] if words else list(query.limit(limit + 1))
    last = albums[limit - 1] if len(albums) > limit else None
    return _summarise(principal, albums[:limit]), (last.created_at, last.album_id) if last else None


def list_members(
    principal: Principal, album_id: str, after: int, limit: int, *, backwards: bool = False, only_tiles: bool = False
) -> tuple[dict[int, SearchHit], int]:
    """Read the next `limit` members of an album. Return the live ones by number, and the next cursor.

    The cursor `after` is a member number, and the returned cursor is 0 after the last page. `backwards` reads in
    descending order. `only_tiles` selects the pictures and videos that have a thumbnail or are waiting for one.

    Raises: AlbumUnknown.
    """
    album = get_owned(principal, album_id)
    query = _select_members(AlbumMember.number, Entry.entry_id, Entry.parent, Entry.name).where(
        AlbumMember.album == album.album_id, AlbumMember.number < after if backwards else AlbumMember.number > after
    )
    query = query.where(HAS_TILE) if only_tiles else query
    member_rows = rows(query.order_by(AlbumMember.number.desc() if backwards else AlbumMember.number).limit(limit + 1))
    folders = _read_live_folder_paths(album, [parent_id for _, _, parent_id, _ in member_rows])
    live = [
        (number, child_id, f"{folders[parent]}/{name}")
        for number, child_id, parent, name in member_rows[:limit]
        if parent in folders
    ]
    entries = _load_entries(principal, [entry_id for _, entry_id, _ in live])
    by_number = {number: SearchHit(entries[entry_id], path) for number, entry_id, path in live}
    return by_number, member_rows[limit - 1][0] if len(member_rows) > limit else 0


def list_members_with_motions(
    principal: Principal, album_id: str, after: int, limit: int
) -> tuple[dict[int, SearchHit], int]:
    """Return `list_members` for the owner, adding each Live Photo's video even if it isn't in the album."""
    by_number, last = list_members(principal, album_id, after, limit)
    files = {number: member for number, member in by_number.items() if isinstance(member.entry, descriptions.File)}
    joined = timeline.attach_live_videos(principal, tree.resolve_folder(principal, ""), list(files.values()))
    return by_number | dict(zip(files, joined, strict=True)), last


def resolve_member(album_id: str, step: str) -> str | None:
    """Look up `find_member_entry_id` for a segment of a visitor's URL, which may be arbitrary text."""
    is_number = step.isascii() and step.isdigit() and len(step) <= MAX_NUMBER_DIGITS
    return find_member_entry_id(album_id, int(step)) if is_number else None


def find_member_entry_id(album_id: str, number: int) -> str | None:
    """Return the entry ID of the album member with this number, whether or not the entry is live."""
    is_match = (AlbumMember.album == album_id) & (AlbumMember.number == number)
    entry_id: str | None = AlbumMember.select(AlbumMember.entry).where(is_match).scalar()
    return entry_id


def delete_unlinked_selections(account_id: str) -> None:
    """Delete the account's selections that no longer have a link."""
    has_link = fn.EXISTS(Link.select(Link.link_id).where(Link.album == Album.album_id))
    Album.delete().where(Album.account == account_id, Album.is_selection, ~has_link).execute()


def check_fits(account_id: str, album_id: str, count: int) -> None:
    """Check that the album has space for `count` more members. Raises: AlbumFull."""
    members = AlbumMember.select().join(Album)
    limit = quota.get_item_limit(account_id, item_limits.ALBUM_MEMBERS)
    in_album, in_account = (
        members.where(scope).count() for scope in (Album.album_id == album_id, Album.account == account_id)
    )
    if in_album + count > MAX_MEMBERS or in_account + count > limit:
        raise AlbumFull(most=MAX_MEMBERS, in_all=limit)


def append(album_id: str, entry_id: str) -> None:
    """Append a new file that belongs to the album's owner. The caller has checked that there is space."""
    last = AlbumMember.select(fn.MAX(AlbumMember.number)).where(AlbumMember.album == album_id).scalar()
    AlbumMember.create(member_id=new_id(), album=album_id, entry=entry_id, number=(last or 0) + 1, added_at=now())


def transfer_memberships(file: AccessibleEntry, kept: AccessibleEntry) -> bool:
    """Add `kept` to the albums that show `file`, and return whether one was skipped because it has a link.

    A link would publish the name and future versions of `kept`. If `file` is a direct member of an album, `kept` takes
    its place.

    Raises: AlbumFull.
    """
    memberships = AlbumMember.select(AlbumMember.album, AlbumMember.entry, AlbumMember.number).join(Album)
    memberships = memberships.where(~Album.is_selection)
    done_ids = {album_id for album_id, _, _ in rows(memberships.where(AlbumMember.entry.in_(kept.path_ids)))}
    showing = memberships.where(AlbumMember.entry.in_(file.path_ids)).order_by(AlbumMember.entry != file.entry_id)
    linked_ids = audiences.find_linked_albums(kept.owner_id)
    has_skipped = False
    for album_id, entry_id, number in rows(showing):
        if album_id in done_ids:
            continue
        done_ids.add(album_id)
        if album_id in linked_ids:
            has_skipped = True
        elif entry_id == file.entry_id:
            _remove(album_id, [entry_id])
            AlbumMember.create(member_id=new_id(), album=album_id, entry=kept.entry_id, number=number, added_at=now())
        else:
            check_fits(kept.owner_id, album_id, 1)
            append(album_id, kept.entry_id)
    return has_skipped


def remove_subtree(album_id: str, entry: tree.StoredEntry) -> None:
    """Remove an entry and everything under it from an album. The drive must be locked.

    Restoring from the trash calls this for albums that were given a link after the deletion, so that their visitors
    don't see anything that was deleted before the link existed.
    """
    entry_ids = [entry.entry_id]
    if entry.kind == "folder":
        query = AlbumMember.select(Entry.entry_id, Entry.parent).join(Entry).where(AlbumMember.album == album_id)
        parent_ids = {member: parent_id for member, parent_id in rows(query) if parent_id}
        ancestry = Ancestry()
        ancestry.load(parent_ids.values())
        for member, parent_id in parent_ids.items():
            if ancestry.get_relative_names(parent_id, entry.entry_id) is not None:
                entry_ids.append(member)
    remove_members(album_id, entry_ids)


def remove_members(album_id: str, entry_ids: Sequence[str]) -> None:
    for batch in tree.split_batches(entry_ids):
        _remove(album_id, batch)


def _remove(album_id: str, entry_ids: Sequence[str]) -> None:
    """Remove entries from an album.

    If the album has a link, record revocations so that restoring a backup can't undo the removal.
    """
    is_removed = (AlbumMember.album == album_id) & AlbumMember.entry.in_(entry_ids)
    if Link.select().where(Link.album == album_id).exists():
        for member in list(AlbumMember.select().where(is_removed)):
            revocations.record(RevocationKind.ALBUM_MEMBER, member.member_id)
    AlbumMember.delete().where(is_removed).execute()


def _add(principal: Principal, album_id: str, entry_ids: Sequence[str]) -> None:
    """Append the entries that aren't members yet: folders first, pictures by date and others by name."""
    numbers = dict(rows(AlbumMember.select(AlbumMember.entry, AlbumMember.number).where(AlbumMember.album == album_id)))
    new_ids = [entry_id for entry_id in dict.fromkeys(entry_ids) if entry_id not in numbers]
    if new_ids:
        check_fits(principal.account_id, album_id, len(new_ids))
    entry_rows = []
    for batch in tree.split_batches(new_ids):
        query = Entry.select(Entry.kind != "folder", fn.COALESCE(Media.taken_at, 0), Entry.sort_key, Entry.entry_id)
        query = query.select_extend(Entry.parent).join(Media, JOIN.LEFT_OUTER, on=(Media.version == Entry.version_id))
        entry_rows += rows(query.where(Entry.entry_id.in_(batch), Entry.account == principal.account_id))
    folders = _read_live_folder_paths(get_owned(principal, album_id), [parent_id for *_, parent_id in entry_rows])
    for entry_id in set(new_ids) - {entry_id for *_, entry_id, parent_id in entry_rows if parent_id in folders}:
        # Raise the specific error that explains why the entry can't be added.
        tree.resolve_entry(principal, entry_id).check_own()
        raise InvalidField(
            field="file_ids", reason="can't include the root folder; select files or folders inside it instead"
        )
    numbered = enumerate(sorted(entry_rows), max(numbers.values(), default=0) + 1)
    moment = now()
    added = [(new_id(), album_id, entry_id, number, moment) for number, (*_, entry_id, _) in numbered]
    columns = [AlbumMember.member_id, AlbumMember.album, AlbumMember.entry, AlbumMember.number, AlbumMember.added_at]
    for start in range(0, len(added), tree.IDS_PER_STATEMENT):
        AlbumMember.insert_many(added[start : start + tree.IDS_PER_STATEMENT], columns).execute()


def _select_members(*columns: Any) -> ModelSelect[AlbumMember]:
    query = AlbumMember.select(*columns).join(Entry)
    return query.join(Media, JOIN.LEFT_OUTER, on=(Media.version == Entry.version_id))


def _read_live_folder_paths(album: Album, folder_ids: Sequence[str | None]) -> dict[str, str]:
    """Return the paths of the given folders, skipping trashed and deleted ones. The root's path is ""."""
    ancestry = Ancestry()
    unique_ids = set(filter(None, folder_ids))
    ancestry.load(unique_ids)
    names_by_id = {folder_id: ancestry.get_relative_names(folder_id, album.account.root_id) for folder_id in unique_ids}
    return {
        live_id: "".join(f"/{name}" for name in names) for live_id, names in names_by_id.items() if names is not None
    }


def _load_entries(principal: Principal, entry_ids: Sequence[str]) -> dict[str, File | descriptions.Folder]:
    entries: dict[str, File | descriptions.Folder] = {}
    for batch in tree.split_batches(entry_ids):
        query = descriptions.entries_query(with_digests=False).where(Entry.entry_id.in_(batch))
        folders, batch_files = descriptions.convert_rows(list(query), principal, is_own=bool(principal.email))
        entries |= {entry.folder_id: entry for entry in folders}
        entries |= {entry.file_id: entry for entry in batch_files}
    return entries


def _summarise(principal: Principal, albums: Sequence[Album]) -> list[ListedAlbum]:
    """Return one owner's albums with the counts, size, dates and cover of their live members.

    The query groups members by parent folder, because the folder determines whether the entries in it are live. The
    cover is the lowest-numbered picture or video that isn't hidden.
    """
    if not albums:
        return []
    album_ids = [album.album_id for album in albums]
    linked = {album_id for (album_id,) in rows(Link.select(Link.album).where(Link.album.in_(album_ids)))}
    by_id = {
        row.album_id: ListedAlbum(row.album_id, row.name, row.is_selection, row.created_at, row.album_id in linked)
        for row in albums
    }
    may_cover = HAS_TILE & hidden_filter.is_shown(principal.account_id)
    sums = fn.COUNT(Entry.entry_id), fn.COUNT(Version.version_id), fn.SUM(Entry.total_bytes), fn.SUM(Version.size_bytes)
    query = _select_members(
        AlbumMember.album, Entry.parent, *sums, fn.MIN(Case(None, [(may_cover, AlbumMember.number)]))
    )
    taken_at = Case(None, [(Media.kind != "pdf", Media.taken_at)])
    query = query.select_extend(fn.MIN(taken_at), fn.MAX(taken_at))
    query = query.join_from(Entry, Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
    groups = rows(query.where(AlbumMember.album.in_(album_ids)).group_by(AlbumMember.album, Entry.parent))
    folders = _read_live_folder_paths(albums[0], [group[1] for group in groups])
    cover_numbers = dict[str, int]()
    for album_id, parent_id, count, file_count, folder_bytes, file_bytes, first, oldest_at, newest_at in groups:
        if parent_id in folders:
            by_id[album_id].file_count += file_count
            by_id[album_id].folder_count += count - file_count
            by_id[album_id].size_bytes += int(folder_bytes) + int(file_bytes or 0)
            if oldest_at is not None:
                moments = [oldest_at, newest_at, *(by_id[album_id].taken_between or ())]
                by_id[album_id].taken_between = (min(moments), max(moments))
            if first:
                cover_numbers[album_id] = min(first, cover_numbers.get(album_id, first))
    covers = {album_id: find_member_entry_id(album_id, number) or "" for album_id, number in cover_numbers.items()}
    entries = _load_entries(principal, list(covers.values()))
    for album_id, entry_id in covers.items():
        if isinstance(cover := entries.get(entry_id), descriptions.File):
            by_id[album_id].cover = cover
    return list(by_id.values())
