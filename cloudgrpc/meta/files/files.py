"""Read files and folders: their details, the contents of a folder, the chunks of a file, and storage use."""

from __future__ import annotations

import functools
import itertools
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Literal, NotRequired

from peewee import JOIN, Case, fn

from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.core.transfers import chunking
from cloudgrpc.errors import InvalidField, Missing, VersionUnknown
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, prefer_indexes
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import authors, digests, favourites, shared_versions, stamps, totals, tree
from cloudgrpc.meta.files.models import IS_CONTENT, Entry, Extent, Share, Version
from cloudgrpc.meta.links.models import Link
from cloudgrpc.meta.photos import media
from cloudgrpc.meta.photos.models import Media
from cloudgrpc.meta.prepared import records
from cloudgrpc.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    import peewee

    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.core.photos.media import MediaInfo
    from cloudgrpc.meta.files.tree import Person, Reached

    _PageQuery = prepared.Query[[str, str, str, str, int], list["Listed"]]

KINDS = ("folder", "file")  # lists show all folders first
MODIFIED_NS = fn.COALESCE(Version.modified_ns, Entry.modified_ns)  # of a file or a folder


@dataclass(slots=True)  # frozen, it would take five times as long to create, which long lists notice
class File:
    """A file with its newest version or the requested one. Times are microseconds since 1970."""

    file_id: str
    parent_id: str  # "" if the person may not see the parent
    name: str
    size_bytes: int
    mime_type: str
    digest: str  # "" if the person must not rely on it
    version: int
    created_at: int
    modified_at: int
    is_trashed: bool
    is_shared: bool
    version_id: str
    chunk_count: int = 0
    seal: Seal | None = field(default=None, repr=False, compare=False)  # None if not encrypted or not needed
    attributes: Attributes = NO_ATTRIBUTES
    claimed_digest: str = ""  # in place of `digest`: another person's claim, which can only make a download fail
    is_favourite: bool = False
    media: MediaInfo | None = None  # of a picture, video or PDF
    entry_number: int = 0
    made_by: str = ""  # see `authors.shown`


@dataclass(frozen=True)
class Folder:
    folder_id: str
    parent_id: str  # "" for the root folder, or if the person may not see the parent
    name: str
    created_at: int
    modified_at: int
    file_count: int = 0
    folder_count: int = 0
    is_trashed: bool = False
    is_shared: bool = False
    is_favourite: bool = False
    attributes: Attributes = NO_ATTRIBUTES
    entry_number: int = 0
    size_bytes: int = 0  # of the newest versions of all files below it
    stamp: str = ""  # changes with anything in or below it


@dataclass(frozen=True)
class LocatedEntry:
    """A file or folder, with its path and permission for the person."""

    entry: File | Folder
    reached: Reached


@dataclass(frozen=True)
class Page:
    folders: list[Folder]
    files: list[File]
    last: tuple[str, str, str] | None  # kind, key and ID of the last entry; None if no page follows
    rename_count: int = 0  # of the folder; 0 if the list has only one page


@dataclass(frozen=True)
class Holder:
    """A node with a copy of a chunk."""

    node_id: str
    is_good: bool


@dataclass(frozen=True)
class Piece:
    """A chunk of a version, with everything that is needed to read it.

    `holders` are the nodes with copies, except for copies that are about to be deleted.
    """

    position: int
    chunk_id: str
    length: int
    checksum: str
    holders: tuple[Holder, ...]
    seal: Seal | None = field(default=None, repr=False, compare=False)  # None if the chunk is not encrypted


@dataclass(frozen=True)
class StorageUsage:
    """An account's quota, and how much of it is used."""

    allocated_bytes: int
    used_bytes: int  # including what open uploads have reserved
    auto_free: bool = False
    freeable_bytes: int = 0  # the part of used_bytes that the owner's uploads may take; 0 without auto_free

    @property
    def kept_bytes(self) -> int:
        """Return the used storage that does not yield to the owner's uploads."""
        return self.used_bytes - self.freeable_bytes


@dataclass(frozen=True)
class Usage:
    """The use of an account's storage. Live files and folders are those outside the trash."""

    by_type: dict[str, int]  # bytes by MIME type
    total_files: int  # only live files
    total_folders: int  # only live folders, without the root folder
    live_bytes: int
    trash_bytes: int
    version_bytes: int  # older versions of live files
    reserved_bytes: int


class Listed(media.Columns):
    """A row of `listed`. For a folder, the columns of the version are None."""

    entry_id: str
    parent: str | None
    kind: str
    name: str
    created_at: int
    modified_at: int
    trashed_at: int | None
    entry_number: int
    stamp: int
    fingerprint: str | None
    total_bytes: int
    version_id: str
    number: int
    size_bytes: int
    mime_type: str
    modified_ns: int | None
    mode: int | None
    link_target: str | None
    creation_s: int | None
    made_by: str
    is_foreign: bool
    owner_id: str
    digest: NotRequired[str]  # this and the next three come only `with_digests`
    claimed_by: NotRequired[str]
    wrapped_key: NotRequired[str]
    owners_key: NotRequired[str]
    name_key: NotRequired[str]  # this or the next is the order of a page
    sort_key: NotRequired[str]
    is_favourite: NotRequired[bool]  # added by `_mark_favourites`


def find_file(person: Person, file_id: str, version: int = 0) -> File:
    """Return a file outside the trash, with the version of this number. 0 means the newest version.

    Raises: Missing, VersionUnknown.
    """
    reached = tree.reach_file(person, file_id)
    found = _numbered(version, reached.entry_id) if version else _newest(reached.entry_id)
    is_older = found and found[0]["version_id"] != reached.version_id
    if not found or (version and is_older and version < shared_versions.first_number(person, reached)):
        raise VersionUnknown(version=version, name=reached.name)
    _mark_favourites(found, person)
    return _file_to_read(found[0], _own_shared(reached), person, is_top=reached.is_top)


def readable(file: Reached, person: Person) -> File:
    """Return a file as `find_file` does, but without whether it is shared."""
    return unsealed(_newest(file.entry_id)[0], person, is_top=file.is_top)


def unsealed(row: Listed, person: Person, *, is_top: bool = False) -> File:
    """Return a row of `listed` as `readable` does. The caller must have checked the access."""
    seal = sealing.seal_of(row["owners_key"], row["wrapped_key"])
    count = chunking.chunk_count(row["size_bytes"])
    return _file_to_list(row, set(), person, is_top=is_top, chunk_count=count, seal=seal)


def describe(entry: Reached, person: Person | None = None) -> File | Folder:
    """Return an entry as a list does, but without counts and whether it is shared."""
    row = _newest(entry.entry_id)[0]
    is_top = entry.is_top
    if entry.is_folder:
        return _folder(row, {}, set(), person, is_top=is_top)
    return _file_to_list(row, set(), person, is_top=is_top)


def find_with_trash(person: Person, file_id: str) -> File:
    """Return a file with its newest version, even if it is in the person's trash. Raises: Missing."""
    if tree.trashed_top(person, file_id) is None:
        return find_file(person, file_id)
    row = _files(_IS_NEWEST).where(Entry.entry_id == tree.sound(file_id)).first()
    if row is None:
        raise Missing(what=f"File {file_id}")
    return replace(_file_to_read(row, set(), person), is_trashed=True)


def resolve(person: Person, folder_id: str, names: Iterable[str], *, loosely: bool = False) -> LocatedEntry:
    """Return the entry at a path. The path starts at `folder_id`, which may be a file if `names` is empty.

    `loosely`: where a name is missing, accept the entry that has the same `paths.loose_key`.
    Raises: Missing, with the path up to the first name that was not found. InvalidField if several entries fit.
    """
    reached = tree.reach(person, folder_id, "Folder")
    entry_id = reached.entry_id
    kind = reached.kind
    walked = ""
    for name in names:
        walked += f"/{name}"
        found = tree.live_child(entry_id, name) if kind == "folder" else None
        if found is None and loosely and kind == "folder":
            found = _lookalike(entry_id, name)
        if found is None:
            raise Missing(what=walked)
        entry_id = found.entry_id
        kind = found.kind
    return locate(tree.reach(person, entry_id) if walked else reached, person)


def page(
    person: Person,
    folder_id: str,
    *,
    with_trash: bool,
    after: tuple[str, str, str] | None,
    limit: int,
    prefix: str = "",
    with_digests: bool = True,
    kinds: Sequence[str] = KINDS,
    is_natural: bool = False,
) -> Page:
    """Return up to `limit` entries of a folder whose names begin with `prefix`. Folders come first, sorted by name.

    With `with_trash`, the folder's owner also gets the entries that were moved from it to the trash. `after` is
    `Page.last` of the previous page, or None for the first page. Decrypting the digests takes most of the time.
    `is_natural`: sort as people do, and not by code points. It allows no `prefix`.

    Raises: Missing.
    """
    folder = tree.reach_folder(person, folder_id)
    places = [False, True] if with_trash and folder.is_own and not tree.is_confined(person) else [False]
    start = paths.name_key(prefix)
    order: Literal["sort_key", "name_key"] = "sort_key" if is_natural else "name_key"
    found: list[Listed] = []
    for kind in kinds[KINDS.index(after[0]) if after else 0 :]:
        key, entry_id = max((start, ""), after[1:]) if after and after[0] == kind else (start, "")
        bounds = folder.entry_id, key, entry_id, start + "\U0010ffff", limit + 1 - len(found)
        # Each kind and each place has its own query. An index then returns the rows in order, so that few are read.
        queries = (_of_kind(kind, in_trash, bool(prefix), with_digests, is_natural) for in_trash in places)
        rows_of_kind = [row for query in queries for row in query(*bounds)]
        found += sorted(rows_of_kind, key=lambda row: (row[order], row["entry_id"]))
        if len(found) > limit:
            break
    more = len(found) > limit
    found = found[:limit]
    return Page(
        *views(found, person, is_own=folder.is_own),
        last=(found[-1]["kind"], found[-1][order], found[-1]["entry_id"]) if more else None,
        rename_count=rename_count(folder.entry_id) if more or after else 0,
    )


def order_column(*, is_natural: bool) -> Any:
    return Entry.sort_key if is_natural else Entry.name_key


@prepared.number
def rename_count(folder_id: str) -> Any:
    return Entry.select(Entry.rename_count).where(Entry.entry_id == folder_id)


def views(found: Sequence[Listed], person: Person | None, *, is_own: bool) -> tuple[list[Folder], list[File]]:
    """Convert rows of the query `listed` to folders and files.

    `is_own` says that the person owns them. Only the owner may see whether they are shared.
    """
    folder_ids = [row["entry_id"] for row in found if row["kind"] == "folder"]
    counts = _child_counts(folder_ids)
    shared = _shared_ids([row["entry_id"] for row in found]) if is_own else set()
    _mark_favourites(found, person)
    return (
        [_folder(row, counts, shared, person) for row in found if row["kind"] == "folder"],
        [_file_to_list(row, shared, person) for row in found if row["kind"] == "file"],
    )


def listed(*, with_digests: bool = True) -> Any:
    """Return a query for files and folders with the columns that `views` needs. The caller adds conditions."""
    return _files(_IS_NEWEST, JOIN.LEFT_OUTER, with_digests=with_digests)


def pieces(version_id: str, after: int, limit: int, seal: Seal | None = None) -> list[Piece]:
    """Return up to `limit` chunks of a version in order, beginning after the position `after`. -1 is the start.

    `seal` is the version's Seal, or None if the version was not encrypted when the file was looked up. If it has been
    encrypted since then, its Seal is read here.
    """
    found = _pieces(version_id, after, last=after + limit)
    grouped = itertools.groupby(found, key=lambda row: row[:5])
    extents = [(extent, _holders(copies)) for extent, copies in grouped]
    if seal is None and any(is_sealed for (*_, is_sealed), _ in extents):
        seal = sealing.seal_of(*_keys(version_id)[0])
    return [
        Piece(position, chunk_id, length, checksum, holders, seal if is_sealed else None)
        for (position, chunk_id, length, checksum, is_sealed), holders in extents
    ]


def storage_usage(account_id: str) -> StorageUsage:
    """Return the account's quota and how much of it is used."""
    account = Account.get_by_id(account_id)
    freeable_bytes = account.used_bytes - _live_bytes(account.root_id) if account.auto_free else 0
    return StorageUsage(
        account.quota_bytes, account.used_bytes + account.reserved_bytes, account.auto_free, freeable_bytes
    )


def usage(person: Person) -> Usage:
    """Return the use of the account's storage. This reads the trash, or for the key of one folder all that is in it."""
    prefer_indexes()
    if tree.is_confined(person):
        everything = totals.within([person.root_id])
        trash = totals.Totals()
        reserved_bytes = 0
    else:
        everything = totals.kept(person.account_id)
        trash = totals.of_trash(person.account_id)
        reserved_bytes = Account.get_by_id(person.account_id).reserved_bytes
    live = everything.counts - trash.counts
    live_bytes = _live_bytes(person.root_id)
    return Usage(
        by_type={name: everything.sizes[totals.TYPE, name] for name in everything.names(totals.TYPE)},
        total_files=live[totals.ENTRY, "file"],
        total_folders=max(0, live[totals.ENTRY, "folder"] - 1),  # the root folder does not count
        live_bytes=live_bytes,
        trash_bytes=trash.size_bytes,
        version_bytes=everything.size_bytes - trash.size_bytes - live_bytes,
        reserved_bytes=reserved_bytes,
    )


@prepared.number
def _live_bytes(folder_id: str) -> Any:
    """Return the size of the newest versions below a folder, without the changes of the running transaction."""
    return Entry.select(fn.MAX(Entry.total_bytes)).where(Entry.entry_id == folder_id)


_IS_NEWEST = Entry.version_id == Version.version_id


@prepared.rows(Listed)
def _newest(entry_id: str) -> Any:
    return listed().where(Entry.entry_id == entry_id)


@prepared.rows(Listed)
def _numbered(number: int, entry_id: str) -> Any:
    return _files((Version.entry == Entry.entry_id) & (Version.number == number)).where(Entry.entry_id == entry_id)


@prepared.exists
def _shared(entry_id: str, moment: int) -> Any:
    return _lasting(Share, [entry_id], moment) + _lasting(Link, [entry_id], moment)


@prepared.rows(str)
def _shared_of(moment: int, ids: Sequence[str]) -> Any:
    return _lasting(Share, ids, moment) + _lasting(Link, ids, moment)


@prepared.rows(tuple[str, str, int])
def _count_children(ids: Sequence[str]) -> Any:
    query = Entry.select(Entry.parent, Entry.kind, fn.COUNT(Entry.entry_id))
    return query.where(Entry.parent.in_(ids)).group_by(Entry.parent, Entry.kind)


@prepared.rows(tuple[int, str, int, str, int, str | None, str | None])
def _pieces(version_id: str, after: int, last: int) -> Any:
    return (
        Extent.select(
            Extent.position, Extent.chunk, Extent.length, Chunk.checksum, Chunk.is_sealed, Copy.node, Copy.state
        )
        .join(Chunk)
        .join(Copy, JOIN.LEFT_OUTER, on=(Copy.chunk == Chunk.chunk_id) & (Copy.state != "doomed"))
        .where((Extent.version == version_id) & (Extent.position > after) & (Extent.position <= last))
        .order_by(Extent.position)
    )


@prepared.rows(tuple[str, str])
def _keys(version_id: str) -> Any:
    query = Version.select(sealing.owners_key(Entry.account), Version.wrapped_key)
    return query.join(Entry).where(Version.version_id == version_id)


def _holders(copies: Iterable[tuple[Any, ...]]) -> tuple[Holder, ...]:
    """Return the nodes with copies of a chunk. A chunk without copies has a single row, in which the node is None."""
    return tuple(Holder(node_id, state == "good") for *_, node_id, state in copies if node_id is not None)


def _lookalike(folder_id: str, name: str) -> tree.Child | None:
    key = paths.loose_key(name)
    # The database leaves out most names of a large folder: those without the same letters in the same order.
    pattern = "".join(f"%{letter}" for letter in key if letter.isalnum()) + "%"
    query = Entry.select(*tree.CHILD_COLUMNS).where((Entry.parent == folder_id) & Entry.name_key.ilike(pattern))
    similar = records(tree.Child, query)
    found = [child for child in similar if paths.loose_key(child.name) == key]
    if len(found) > 1:
        raise InvalidField(field="path", reason=f"{len(found)} names look like {name}; use the ID of one")
    return found[0] if found else None


def locate(reached: Reached, person: Person) -> LocatedEntry:
    """Return an entry with all its details."""
    row = _newest(reached.entry_id)[0]
    shared = _own_shared(reached)
    _mark_favourites([row], person)
    if reached.is_folder:
        if reached.path == "/":
            row["name"] = ""  # the folder of an access key looks like any root folder
        counts = _child_counts([reached.entry_id])
        return LocatedEntry(_folder(row, counts, shared, person, is_top=reached.is_top), reached)
    count = _chunk_count(row["version_id"])
    return LocatedEntry(_file_to_list(row, shared, person, is_top=reached.is_top, chunk_count=count), reached)


@functools.cache
def _of_kind(kind: str, in_trash: bool, has_end: bool, with_digests: bool, is_natural: bool) -> _PageQuery:
    """Return a query for a folder's entries of one kind in the order of their names, after `key` and `entry_id`."""

    @prepared.rows(Listed)
    def build(folder_id: str, key: str, entry_id: str, end: str, limit: int) -> Any:
        order = order_column(is_natural=is_natural)
        is_trashed = (Entry.trashed_from_id == folder_id) & Entry.trashed_at.is_null(False)
        query = _files(_IS_NEWEST, JOIN.LEFT_OUTER, with_digests=with_digests).where(
            Entry.kind == kind,
            is_trashed if in_trash else Entry.parent == folder_id,
            order >= key,  # apart from the next condition, so that the database can use an index
            (order > key) | (Entry.entry_id > entry_id),
        )
        if has_end:
            query = query.where(Entry.name_key < end)
        return query.select_extend(order).order_by(order, Entry.entry_id).limit(limit)

    return build


def _files(version: peewee.Expression, join: str = JOIN.INNER, *, with_digests: bool = True) -> Any:
    sealed = (
        Version.digest,
        Version.claimed_by,
        Version.wrapped_key,
        sealing.owners_key(Entry.account).alias("owners_key"),
    )
    return (
        Entry.select(
            Entry.entry_id,
            Entry.parent.alias("parent"),
            Entry.kind,
            Entry.name,
            Entry.created_at,
            Entry.modified_at,
            Entry.trashed_at,
            Entry.entry_number,
            Entry.stamp,
            Case(Entry.kind, [("folder", stamps.FINGERPRINT)]).alias("fingerprint"),
            Entry.total_bytes,
            Version.version_id,
            Version.number,
            Version.size_bytes,
            Version.mime_type,
            MODIFIED_NS.alias("modified_ns"),
            fn.COALESCE(Version.mode, Entry.mode).alias("mode"),
            Version.link_target,
            Version.creation_s,
            Version.made_by,
            fn.COALESCE(Version.is_foreign, Entry.is_foreign).alias("is_foreign"),
            Entry.account.alias("owner_id"),
            *media.COLUMNS,
            *(sealed if with_digests else ()),
        )
        .join(Version, join, on=version)
        .join(Media, JOIN.LEFT_OUTER, on=(Media.version == Version.version_id))
        .dicts()
    )


def _file_to_read(row: Listed, shared: set[str], person: Person, *, is_top: bool = False) -> File:
    """Return a file whose content can be read, with its seal. Raises: MasterKeyMissing, KeyDamaged, Missing."""
    seal = sealing.seal_of(row["owners_key"], row["wrapped_key"])
    return _file_to_list(row, shared, person, is_top=is_top, chunk_count=_chunk_count(row["version_id"]), seal=seal)


def _file_to_list(
    row: Listed,
    shared: set[str],
    person: Person | None,
    *,
    is_top: bool = False,
    chunk_count: int = 0,
    seal: Seal | None = None,
) -> File:
    """Return a file for a list, which needs no `seal`."""
    digest = row.get("digest", "")
    if seal:
        digest = seal.open_digest(digest)
    elif digest:
        digest = sealing.listed_digest(row["owners_key"], row["wrapped_key"], digest)
    is_trusted = digests.is_trusted(row.get("claimed_by", ""), person)
    return File(
        file_id=row["entry_id"],
        parent_id=_parent(row, is_top=is_top),
        name=row["name"],
        size_bytes=row["size_bytes"],
        mime_type=row["mime_type"],
        digest=digest if is_trusted else "",
        claimed_digest="" if is_trusted else digest,
        version=row["number"],
        created_at=row["created_at"],
        modified_at=row["modified_at"],
        is_trashed=row["trashed_at"] is not None,
        is_shared=row["entry_id"] in shared,
        is_favourite=row.get("is_favourite", False),
        version_id=row["version_id"],
        chunk_count=chunk_count,
        seal=seal,
        attributes=_attributes(row, person),
        media=media.info(row),
        made_by=authors.shown(row["made_by"], person),
        entry_number=row["entry_number"],
    )


def _folder(
    row: Listed,
    counts: dict[tuple[str, str], int],
    shared: set[str],
    person: Person | None,
    *,
    is_top: bool = False,
) -> Folder:
    return Folder(
        folder_id=row["entry_id"],
        parent_id=_parent(row, is_top=is_top),
        name=row["name"],
        created_at=row["created_at"],
        modified_at=row["modified_at"],
        attributes=_attributes(row, person),
        entry_number=row["entry_number"],
        size_bytes=row["total_bytes"],
        stamp=stamps.digest(row["fingerprint"], row["entry_id"], row["stamp"], person and person.account_id),
        file_count=counts.get((row["entry_id"], "file"), 0),
        folder_count=counts.get((row["entry_id"], "folder"), 0),
        is_trashed=row["trashed_at"] is not None,
        is_shared=row["entry_id"] in shared,
        is_favourite=row.get("is_favourite", False),
    )


def _mark_favourites(found: Sequence[Listed], person: Person | None) -> None:
    marked = favourites.among(person, [row["entry_id"] for row in found])
    for row in found:
        row["is_favourite"] = row["entry_id"] in marked


def _attributes(row: Listed, person: Person | None) -> Attributes:
    # The visitor of a link has the owner's ID, but no address.
    is_owner = person is not None and person.email != "" and person.account_id == row["owner_id"]
    is_foreign = row["is_foreign"] or not is_owner
    return Attributes(row["modified_ns"], row["mode"], row["link_target"] or "", is_foreign, row["creation_s"])


def _parent(row: Listed, *, is_top: bool) -> str:
    return "" if is_top else row["parent"] or ""


@prepared.number
def _chunk_count(version_id: str) -> Any:
    return Extent.select(fn.COUNT(Extent.position)).where(Extent.version == version_id, IS_CONTENT)


def _own_shared(entry: Reached) -> set[str]:
    """Return what `_shared_ids` does for one entry, or nothing if the person does not own it."""
    return {entry.entry_id} if entry.is_own and _shared(entry.entry_id, now()) else set()


def _shared_ids(entry_ids: Sequence[str]) -> set[str]:
    """Return the IDs of those entries that are shared now, with somebody or by a public link."""
    return set(_shared_of(now(), entry_ids))


def _lasting(table: type[Share | Link], entry_ids: Sequence[str], moment: int) -> Any:
    is_lasting = table.until_at.is_null() | (table.until_at > moment)
    if table is Link:
        is_lasting &= Link.album.is_null()
    return table.select(table.entry).where(table.entry.in_(entry_ids) & is_lasting)


def _child_counts(folder_ids: Sequence[str]) -> dict[tuple[str, str], int]:
    """Count what lies directly in folders, by the folder's ID and the kind of entry."""
    return {(parent_id, kind): count for parent_id, kind, count in _count_children(folder_ids)}
