"""Look up files and folders and their details, by ID or by path."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files import paths
from cloudgrpc.errors import InvalidField, KeyDamaged, MasterKeyMissing, Missing, VersionUnknown
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import descriptions, tree
from cloudgrpc.meta.files.descriptions import File, Folder, Listed
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.prepared import records
from cloudgrpc.meta.sharing import shared_versions

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.meta.files.tree import Person, Reached


@dataclass(frozen=True)
class LocatedEntry:
    """A file or folder, with its path as the person sees it and their permission for it."""

    entry: File | Folder
    reached: Reached


def find_file(person: Person, file_id: str, version: int = 0) -> File:
    """Return the given version of a file that isn't in the trash. Version 0 means the newest.

    Raises: Missing, VersionUnknown.
    """
    reached = tree.reach_file(person, file_id)
    found = _numbered(version, reached.entry_id) if version else _newest(reached.entry_id)
    if not found:
        raise VersionUnknown(version=version, name=reached.name)
    is_older = version != 0 and found[0]["version_id"] != reached.version_id
    # A share member must not find out that there are versions from before the file was shared.
    if is_older and version < shared_versions.first_number(person, reached):
        raise VersionUnknown(version=version, name=reached.name)
    descriptions.mark_favourites(found, person)
    return descriptions.file_to_read(found[0], descriptions.own_shared(reached), person, is_top=reached.is_top)


def readable(file: Reached, person: Person) -> File:
    """Return a file like `find_file`, but without its sharing status."""
    return descriptions.unsealed(_newest(file.entry_id)[0], person, is_top=file.is_top)


def in_reached_folders(person: Person, file_ids: Sequence[str]) -> dict[str, File]:
    """Return the files whose folders the person can access, keyed by ID, in the same form as `readable`.

    The files in a batch usually share a few folders, so access is checked once per folder. Files with an unusable key
    are also omitted. For an omitted file, `find_file` either finds it or reports why it can't.
    """
    rows = _newest_of([tree.without_nul(file_id) for file_id in file_ids])
    parent_ids = {row["parent"] for row in rows if row["parent"]}
    reached_ids = {parent_id for parent_id in parent_ids if _reaches(person, parent_id)}
    found = {}
    for row in rows:
        if row["kind"] == "file" and row["parent"] in reached_ids:
            with suppress(KeyDamaged, MasterKeyMissing, Missing):
                found[row["entry_id"]] = descriptions.unsealed(row, person)
    return found


def describe(entry: Reached, person: Person | None = None) -> File | Folder:
    """Return an entry as it appears in a listing, but without child counts or sharing status."""
    row = _newest(entry.entry_id)[0]
    is_top = entry.is_top
    if entry.is_folder:
        return descriptions.folder_of(row, {}, set(), person, is_top=is_top)
    return descriptions.file_to_list(row, set(), person, is_top=is_top)


def find_with_trash(person: Person, file_id: str) -> File:
    """Return a file with its newest version, even if it is in the person's trash. Raises: Missing."""
    if tree.trashed_top(person, file_id) is None:
        return find_file(person, file_id)
    row = descriptions.with_version(descriptions.IS_NEWEST).where(Entry.entry_id == tree.without_nul(file_id)).first()
    if row is None:
        raise Missing(what=f"File {file_id}")
    return replace(descriptions.file_to_read(row, set(), person), is_trashed=True)


def resolve(person: Person, folder_id: str, names: Iterable[str], *, loosely: bool = False) -> LocatedEntry:
    """Return the entry at a path. The path starts at `folder_id`, which may be a file if `names` is empty.

    With `loosely`, a name that isn't found also matches one that differs only in its kinds of spaces or in text
    direction marks, which someone typing the name can't see.

    Raises: Missing, with the path up to the first name that wasn't found. InvalidField if several entries match.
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


def locate(reached: Reached, person: Person) -> LocatedEntry:
    """Return an entry with all its details."""
    row = _newest(reached.entry_id)[0]
    shared = descriptions.own_shared(reached)
    descriptions.mark_favourites([row], person)
    if reached.is_folder:
        if reached.path == "/":
            # An access key's folder is presented like any other root folder, so it has no name.
            row["name"] = ""
        counts = descriptions.child_counts([reached.entry_id])
        return LocatedEntry(descriptions.folder_of(row, counts, shared, person, is_top=reached.is_top), reached)
    count = descriptions.count_chunks(row["version_id"])
    return LocatedEntry(
        descriptions.file_to_list(row, shared, person, is_top=reached.is_top, chunk_count=count), reached
    )


@prepared.rows(Listed)
def _newest(entry_id: str) -> Any:
    return descriptions.listed().where(Entry.entry_id == entry_id)


@prepared.rows(Listed)
def _newest_of(entry_ids: Sequence[str]) -> Any:
    return descriptions.listed().where(Entry.entry_id.in_(entry_ids))


@prepared.rows(Listed)
def _numbered(number: int, entry_id: str) -> Any:
    return descriptions.with_version((Version.entry == Entry.entry_id) & (Version.number == number)).where(
        Entry.entry_id == entry_id
    )


def _reaches(person: Person, folder_id: str) -> bool:
    try:
        tree.reach(person, folder_id)
    except Missing:
        return False
    return True


def _lookalike(folder_id: str, name: str) -> tree.Child | None:
    """Return the child whose name differs only in its kinds of spaces or in direction marks, or None.

    Raises: InvalidField if several entries match.
    """
    key = paths.loose_key(name)
    # Let the database filter out most names in a large folder: those that don't have the same letters in the same
    # order.
    pattern = "".join(f"%{letter}" for letter in key if letter.isalnum()) + "%"
    query = Entry.select(*tree.CHILD_COLUMNS).where((Entry.parent == folder_id) & Entry.name_key.ilike(pattern))
    similar = records(tree.Child, query)
    found = [child for child in similar if paths.loose_key(child.name) == key]
    if len(found) > 1:
        raise InvalidField(
            field="path", reason=f"{len(found)} items have a name that looks like {name}; use an ID instead"
        )
    return found[0] if found else None
