"""Copy files and folders as new rows that refer to the same chunks. No chunk is read or sent."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from peewee import JOIN, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import items
from cloudgrpc.core.files.folder_history import Change
from cloudgrpc.errors import CopyTooLarge, FolderCycle, InvalidField, NameTaken, VersionMoved
from cloudgrpc.meta.accounts import quota
from cloudgrpc.meta.db import now
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import auto_free, provenance, purging, tree, versions
from cloudgrpc.meta.files.changes import inside, record
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.files.names import name_columns
from cloudgrpc.meta.files.new_versions import Twin, add_copies
from cloudgrpc.meta.links import gate
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.photos import captions
from cloudgrpc.meta.prepared import records

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import AccountKey
    from cloudgrpc.meta.files.tree import Child, Limits, Person, Reached

# A folder that is copied may contain this many files and folders.
MAX_ENTRIES = 100_000


@dataclass(frozen=True)
class CopyTo:
    """The target of a copy."""

    # The ID "" stands for the root folder.
    folder_id: str
    # With "", the copy keeps the name.
    name: str = ""
    # If a file of that name exists, it gets the content as a new version.
    replace: bool = False
    # This must be the existing file's newest version. With 0 no file may exist, and None accepts any.
    expected_version: int | None = None


@dataclass(frozen=True)
class Copied:
    # This is the ID of the copy.
    entry_id: str
    files: int
    folders: int
    size_bytes: int


@dataclass(frozen=True)
class _Descendant:
    """A file or folder inside the copied folder, with its newest version."""

    entry_id: str
    parent_id: str
    # A folder has None, because it has no bytes and no key.
    version_id: str | None
    size_bytes: int
    wrapped_key: str


class _Rewrapping:
    """Wrap the data keys of copied files with the key of the account that gets the copies.

    If source and target belong to the same account, the wrapped keys do not change.
    """

    def __init__(self, from_id: str, to_id: str) -> None:
        self._from_id = from_id
        self._to_id = to_id

    def key(self, wrapped_key: str) -> str:
        if self._from_id == self._to_id or not wrapped_key:
            return wrapped_key
        return sealing.rewrapped(wrapped_key, self._from, self._to)

    @cached_property
    def _from(self) -> str:
        return sealing.wrapped_of(self._from_id)

    @cached_property
    def _to(self) -> AccountKey:
        return sealing.account_key(self._to_id)


def copy(person: Person, entry_id: str, to: CopyTo, limits: Limits, keep: int) -> Copied:
    """Copy a file, or a folder with everything in it. Only the newest version of each file is copied.

    If the copy replaces an existing file, `keep` is the number of versions that this file may have.

    Raises: Missing, ReadOnlyShare (the target folder), NameTaken, VersionMoved, FolderCycle, CopyTooLarge,
    QuotaExceeded, TooDeep, PathTooLong, InvalidField, TooManyEntries, TooManyVersions, and as `gate.check_copy`.
    """
    tree.lock([tree.reach(person, entry_id).owner_id, tree.reach_folder(person, to.folder_id).owner_id])
    source = tree.reach(person, entry_id)
    # A member who joined by an invitation link must not copy content that an operator has taken down.
    gate.check_copy(person, source)
    target = tree.reach_folder(person, to.folder_id).check_writable()
    name = to.name or source.name
    if source.is_folder and tree.is_within(source.entry_id, target.entry_id):
        raise FolderCycle(name=source.name or "The root folder")
    if not name:
        raise InvalidField(field="new_name", reason="must not be empty for a copy of a root folder")
    existing = tree.live_child(target.entry_id, name)
    _check_existing(source, existing, to, name)
    if existing is not None:
        copied = _replace(person, source, existing, target, keep)
    else:
        height, longest = tree.extent_below(source.entry_id) if source.is_folder else (0, 0)
        tree.check_place(target, name, limits, height, longest)
        copied = (_copy_folder if source.is_folder else _copy_file)(person, source, target, name)
    _record(person, source, target, name, copied, action="changed" if existing else "added")
    # With `auto_free`, the copy may have exceeded the quota. The oldest trash and versions then make room.
    auto_free.repay(person, target.owner_id, inside(target.owner_path, name))
    return copied


def copy_onto(person: Person, source: Reached, file: Reached, keep: int) -> None:
    """Give a file the content of another, even if the person cannot reach its folder. Raises: QuotaExceeded.

    The caller must have locked both drives and checked the access. It then prunes, and repays an overdraft.
    """
    gate.check_copy(person, source)
    _, size_bytes = _add_version(person, source, file, file, keep)
    _record(person, source, file, "", Copied(file.entry_id, 1, 0, size_bytes), action="changed")


def _record(person: Person, source: Reached, target: Reached, name: str, copied: Copied, *, action: str) -> None:
    """Record the event of a copy in the target's drive.

    `target` is the copy's folder, or the overwritten file itself if `name` is "". `action` is "added" or "changed", for
    the history of folders.
    """
    if source.owner_id == target.owner_id:
        source_path = source.owner_path
    else:
        # The owner of the target may have no right to know the source's path.
        source_path = source.seen_path if target.is_own else source.name
    path, seen_path = (inside(one, name) if name else one for one in (target.owner_path, target.seen_path))
    event = kinds.Copied(
        source=source_path,
        path=path,
        entry_id=copied.entry_id,
        files=copied.files,
        folders=copied.folders,
        bytes=copied.size_bytes,
    )
    change = Change(action, target.way_to(copied.entry_id, name) if name else target.way)
    record(event, person, target.owner_id, seen_path, source.seen_path, change=change)


def _check_existing(source: Reached, existing: Child | None, to: CopyTo, name: str) -> None:
    """Check that an entry of that name may be replaced, if there is one. Raises: NameTaken, VersionMoved."""
    if existing is not None:
        can_replace = to.replace and {source.kind, existing.kind} == {"file"} and existing.entry_id != source.entry_id
        if not can_replace:
            raise NameTaken(name=name)
    version = versions.newest_number(existing.entry_id) if existing else 0
    if to.expected_version is not None and version != to.expected_version:
        raise VersionMoved(name=name, version=version, expected=to.expected_version)


def _replace(person: Person, source: Reached, existing: Child, target: Reached, keep: int) -> Copied:
    number, size_bytes = _add_version(person, source, existing, target, keep)
    keep = versions.limit_for(person, target.owner_id, keep)
    versions.prune(target.owner_id, existing.entry_id, inside(target.owner_path, existing.name), number, keep)
    return Copied(existing.entry_id, 1, 0, size_bytes)


def _add_version(person: Person, source: Reached, file: Child | Reached, target: Reached, keep: int) -> tuple[int, int]:
    """Add the source's content to `file` as its newest version. Return that version's number and size.

    `target` is the file or its folder, and says whose drive pays. `keep` is how many versions a file may have. The
    quota already counts on the versions that this one pushes out, so the caller must prune them.
    """
    version = Version.get_by_id(source.version_id)
    owner_id = target.owner_id
    freed = versions.freed_by_next(owner_id, file.entry_id, person, keep)
    quota.add(owner_id, items.NEW_VERSION, pushes_out=freed > 0, actor_id=person.account_id)
    is_overdrawn = quota.charge(person, owner_id, file.name, version.size_bytes, freed, file_id=file.entry_id)
    wrapped_key = _Rewrapping(source.owner_id, owner_id).key(version.wrapped_key)
    is_foreign = _is_foreign(source, target)
    number = versions.add(
        person, owner_id, file.entry_id, version.version_id, wrapped_key, source=source, is_foreign=is_foreign
    )
    added = Version.get(entry=file.entry_id, number=number)
    versions.inherit_mode(added, Version.get_by_id(file.version_id))
    if added.is_dirty():
        added.save(only=added.dirty_fields)
    # The owner may exceed the quota if deleting older versions of this file makes up for it.
    if is_overdrawn:
        auto_free.make_way(owner_id, file.entry_id)
    return number, version.size_bytes


def _is_foreign(source: Reached, target: Reached) -> bool:
    """Return whether the modes and links of a copy are not its owner's choice."""
    return not (source.is_own and target.is_own)


def _copy_file(person: Person, source: Reached, target: Reached, name: str) -> Copied:
    """Charge the target's quota, and create a file in `target` with the source's newest version as its first."""
    version = Version.get_by_id(source.version_id)
    quota.add(target.owner_id, items.NEW_FILE, actor_id=person.account_id)
    quota.charge(person, target.owner_id, name, version.size_bytes)
    entry_id = _make_top(source, target, name)
    wrapped_key = _Rewrapping(source.owner_id, target.owner_id).key(version.wrapped_key)
    is_foreign = _is_foreign(source, target)
    versions.add(
        person, target.owner_id, entry_id, version.version_id, wrapped_key, source=source, is_foreign=is_foreign
    )
    captions.pass_on(source.entry_id, entry_id)
    return Copied(entry_id, 1, 0, version.size_bytes)


def _copy_folder(person: Person, source: Reached, target: Reached, name: str) -> Copied:
    """Charge the target's quota, and copy a folder into `target` with the newest version of each file in it."""
    descendants = _descendants(source)
    size = sum(one.size_bytes for one in descendants)
    files = sum(one.version_id is not None for one in descendants)
    quota.add(target.owner_id, items.Items(entries=len(descendants) + 1, versions=files), actor_id=person.account_id)
    quota.charge(person, target.owner_id, name, size)
    # Each copy also deletes rows of permanently deleted entries, or a loop that copies and deletes would outrun upkeep.
    # The number is doubled, because the sweep handles a folder twice.
    purging.sweep_for_copy(target.owner_id, 2 * (len(descendants) + 1))
    top_id = _make_top(source, target, name)
    twins = _twins(source.entry_id, top_id, descendants, _Rewrapping(source.owner_id, target.owner_id))
    add_copies(twins, target.owner_id, person.email, now(), is_foreign=_is_foreign(source, target))
    return Copied(top_id, files, len(twins) - files + 1, size)


def _descendants(source: Reached) -> list[_Descendant]:
    """Return everything below a folder, parents before their children. Raises: CopyTooLarge."""
    found = tree.below(Entry.entry_id == source.entry_id)
    query = (
        tree.entries_of(
            found,
            Entry.entry_id,
            Entry.parent,
            Entry.version_id,
            fn.COALESCE(Version.size_bytes, 0).alias("size_bytes"),
            fn.COALESCE(Version.wrapped_key, "").alias("wrapped_key"),
        )
        .join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
        .where(found.c.step > 0)
        .order_by(found.c.step)
        .limit(MAX_ENTRIES + 1)
    )
    descendants = records(_Descendant, query)
    if len(descendants) > MAX_ENTRIES:
        raise CopyTooLarge(name=source.name, most=MAX_ENTRIES)
    return descendants


def _twins(source_id: str, top_id: str, descendants: Sequence[_Descendant], rewrapping: _Rewrapping) -> list[Twin]:
    """Choose the IDs, the parent and the wrapped data key for the copy of each descendant.

    `top_id` is the copy of the folder `source_id`. Parents must come before their children.
    """
    folders = {source_id: top_id}
    twins = []
    for one in descendants:
        twin_id = new_id()
        if one.version_id is None:
            folders[one.entry_id] = twin_id
        version_id = new_id() if one.version_id else None
        key = rewrapping.key(one.wrapped_key)
        twins.append(Twin(twin_id, one.version_id, version_id, key, one.entry_id, folders[one.parent_id]))
    return twins


def _make_top(source: Reached, target: Reached, name: str) -> str:
    """Create the row of the copied file, or of the top folder, still without contents. Return its ID."""
    moment = now()
    original = provenance.original_for_copy(source.entry_id)
    entry = Entry.create(
        entry_id=new_id(),
        account=target.owner_id,
        parent=target.entry_id,
        kind=source.kind,
        **name_columns(name),
        created_at=moment,
        modified_at=moment,
        modified_ns=original.modified_ns,
        mode=original.mode,
        is_hidden=original.is_hidden,
        is_foreign=original.is_foreign or _is_foreign(source, target),
    )
    return str(entry.entry_id)
