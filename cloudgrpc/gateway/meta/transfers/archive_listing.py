"""List everything that goes into an archive from one snapshot, so that a later move can't hide or repeat a file."""

from __future__ import annotations

import zlib
from itertools import groupby, islice
from operator import attrgetter
from typing import TYPE_CHECKING, NamedTuple

import msgspec
from peewee import JOIN, fn

from cloudgrpc.core.files.archive_names import FolderNames
from cloudgrpc.errors import ArchiveTooLarge, Missing
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.files import descriptions, files, tree
from cloudgrpc.gateway.meta.files.descriptions import File, Folder
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.photos import sidecar_files

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal

# Limited because an archive's compressed table of contents stays in memory until the archive is complete.
MAX_ENTRIES = 100_000

# The number of photo sidecar files allowed on top of that: one per entry.
MAX_SIDECARS = MAX_ENTRIES

MEMBERS_PER_PAGE = 250


class ArchiveMember(msgspec.Struct, frozen=True, array_like=True):
    """A file or folder in an archive."""

    # Folder paths end with a slash.
    path: str
    entry_id: str
    size_bytes: int
    modified_at: int
    modified_ns: int | None
    mode: int | None
    link_target: str
    is_foreign: bool
    # The name for a note that replaces the file if its location can't be removed. Only set for links that hide it.
    note_name: str = ""

    @classmethod
    def from_entry(cls, path: str, entry: File | Folder, note_name: str = "") -> ArchiveMember:
        attributes = entry.attributes
        return cls(
            path,
            get_entry_id(entry),
            entry.size_bytes if isinstance(entry, File) else 0,
            entry.modified_at,
            attributes.modified_ns,
            attributes.mode,
            attributes.link_target,
            # SQLite returns a number.
            bool(attributes.is_foreign),
            note_name,
        )

    @property
    def is_folder(self) -> bool:
        return self.path.endswith("/")

    @property
    def note_path(self) -> str:
        folder, slash, _ = self.path.rpartition("/")
        return folder + slash + self.note_name


_PAGE_DECODER = msgspec.msgpack.Decoder(list[ArchiveMember])


class _Row(NamedTuple):
    # The selected folder that the entry is in. An entry has two rows if one selected folder is inside another.
    top_id: str
    parent_id: str
    file_id: str
    kind: str
    name: str
    size_bytes: int
    modified_at: int
    modified_ns: int | None
    mode: int | None
    is_foreign: bool


def get_entry_id(entry: File | Folder) -> str:
    return entry.file_id if isinstance(entry, File) else entry.folder_id


def find_entries(principal: Principal, entry_ids: Sequence[str]) -> list[File | Folder]:
    """Return the selected entries, except for sidecar files that a link withholds. Raises: Missing."""
    entries = [files.resolve(principal, entry_id, []).entry for entry_id in entry_ids]
    if _can_see_sidecars(principal):
        return entries
    sidecar_ids = sidecar_files.find_ids([entry for entry in entries if isinstance(entry, File)])
    return [entry for entry in entries if get_entry_id(entry) not in sidecar_ids]


def check_size(selected: Sequence[File | Folder]) -> None:
    """Check that these entries and their contents fit in one archive. Raises: ArchiveTooLarge."""
    folder_ids = _list_folder_ids(selected)
    excess = len(selected) + tree.count_descendants(folder_ids, MAX_ENTRIES + MAX_SIDECARS) - MAX_ENTRIES
    if excess > MAX_SIDECARS or (excess > 0 and excess > sidecar_files.count_below(folder_ids)):
        raise ArchiveTooLarge(most=MAX_ENTRIES)


def has_more_members_than(selected: Sequence[File | Folder], limit: int) -> bool:
    return len(selected) > limit or tree.has_more_descendants_than(_list_folder_ids(selected), limit - len(selected))


def list_pages(principal: Principal, selected: Sequence[File | Folder]) -> list[bytes]:
    """Return an archive's members in packed pages, each folder before its contents. Raises: Missing, ArchiveTooLarge.

    The pages are also compressed, because each member repeats its folder's path of up to 4 KiB.
    """
    members = _iter_members(principal, selected)
    pages = []
    while page := list(islice(members, MEMBERS_PER_PAGE)):
        pages.append(zlib.compress(msgspec.msgpack.encode(page), level=1))
        # The folders may have grown since `check_size`.
        if (len(pages) - 1) * MEMBERS_PER_PAGE > MAX_ENTRIES + MAX_SIDECARS:
            raise ArchiveTooLarge(most=MAX_ENTRIES)
    return pages


def unpack_page(page: bytes | memoryview) -> list[ArchiveMember]:
    return _PAGE_DECODER.decode(zlib.decompress(page))


def is_readable(principal: Principal, entry_id: str) -> bool:
    try:
        tree.resolve_entry(principal, entry_id)
    except Missing:
        return False
    return True


def _iter_members(principal: Principal, selected: Sequence[File | Folder]) -> Iterator[ArchiveMember]:
    top_names = FolderNames()
    # The root folder has no name, so its contents go at the top level of the archive.
    named = [entry for entry in selected if entry.name]
    top_paths = dict.fromkeys(_list_folder_ids(selected), "")
    chosen = _choose_names(principal, top_names, [entry.name for entry in named])
    for entry, (name, note_name) in zip(named, chosen, strict=True):
        member = ArchiveMember.from_entry(name if isinstance(entry, File) else f"{name}/", entry, note_name)
        if member.is_folder:
            top_paths[member.entry_id] = member.path
        yield member

    # Check access on this snapshot, so that the archive has no name that was created after the user lost access.
    owner_ids = {top_id: tree.resolve_folder(principal, top_id).owner_id for top_id in top_paths}
    # Each subfolder's parent and name. Whole paths could take 4 KiB each.
    subfolders: dict[tuple[str, str], tuple[str, str]] = {}

    def build_path(top_id: str, folder_id: str) -> str:
        path = ""
        while folder_id != top_id:
            folder_id, folder_name = subfolders[top_id, folder_id]
            path = f"{folder_name}/{path}"
        return top_paths[top_id] + path

    for (top_id, parent_id), group in groupby(_iter_rows(list(top_paths)), attrgetter("top_id", "parent_id")):
        children = _omit_withheld(principal, list(group))
        parent_path = build_path(top_id, parent_id)
        folder_names = FolderNames() if parent_path else top_names
        chosen = _choose_names(principal, folder_names, [child.name for child in children])
        # A link visitor has the owner's account ID, but no email address.
        is_owner = bool(principal.email) and principal.account_id == owner_ids[top_id]
        for child, (name, note_name) in zip(children, chosen, strict=True):
            path = parent_path + name
            if child.kind == "folder":
                subfolders[top_id, child.file_id] = parent_id, name
                path += "/"
            is_foreign = bool(child.is_foreign) or not is_owner
            # A symlink gets its target when it's opened.
            yield ArchiveMember(
                path,
                child.file_id,
                child.size_bytes,
                child.modified_at,
                child.modified_ns,
                child.mode,
                "",
                is_foreign,
                note_name,
            )


def _choose_names(principal: Principal, folder_names: FolderNames, names: Sequence[str]) -> list[tuple[str, str]]:
    """Return each entry's name in the archive, and its note's. Notes come last, so they never take a file's name."""
    chosen = folder_names.add_all(names)
    if _can_see_sidecars(principal):
        return [(name, "") for name in chosen]
    return list(zip(chosen, folder_names.add_all([f"{name}.txt" for name in chosen]), strict=True))


def _iter_rows(folder_ids: Sequence[str]) -> Iterator[_Row]:
    """Yield everything inside these folders, one level at a time, with each folder's children together."""
    prefer_indexes()
    for batch in tree.split_batches(folder_ids):
        folders = tree.subfolders_cte(Entry.entry_id.in_(batch))
        columns = (
            folders.c.top_id,
            Entry.parent,
            Entry.entry_id,
            Entry.kind,
            Entry.name,
            fn.COALESCE(Version.size_bytes, 0),
            Entry.modified_at,
            descriptions.MODIFIED_NS,
            fn.COALESCE(Version.mode, Entry.mode),
            fn.COALESCE(Version.is_foreign, Entry.is_foreign),
        )
        query = (
            tree.select_entries(folders, *columns, by=Entry.parent)
            .join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
            .order_by(folders.c.step, folders.c.top_id, Entry.parent, Entry.kind.desc(), Entry.name_key)
        )
        yield from map(_Row._make, DATABASE.execute(query))


def _omit_withheld(principal: Principal, children: list[_Row]) -> list[_Row]:
    if _can_see_sidecars(principal):
        return children
    sidecar_ids = sidecar_files.find_hidden_ids([child for child in children if child.kind == "file"])
    return [child for child in children if child.file_id not in sidecar_ids]


def _can_see_sidecars(principal: Principal) -> bool:
    return not (isinstance(principal, VisitorPrincipal) and principal.hide_position)


def _list_folder_ids(selected: Sequence[File | Folder]) -> list[str]:
    return [entry.folder_id for entry in selected if isinstance(entry, Folder)]
