"""A reference model of a drive, to compare with the real one. It uses plain dictionaries, so it's easy to get right.

Each operation raises the same error that the real operation should raise, and changes nothing if it fails.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.files import paths
from cloudgrpc.errors import (
    CloudError,
    FolderCycle,
    FolderNotEmpty,
    InvalidField,
    Missing,
    NameTaken,
    NotInTrash,
    OtherDrive,
    OwnerOnly,
    PathTooLong,
    PlaceGone,
    PlacePublished,
    QuotaExceeded,
    ReadOnlyShare,
    ShareUnknown,
    TooDeep,
    VersionMoved,
    VersionNewest,
    VersionUnknown,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.gateway.meta.files.tree import DriveLimits

RANK = {"": 0, "read": 1, "write": 2, "own": 3}


@dataclass
class ReferenceEntry:
    """A file or a folder."""

    entry_id: str
    owner: str
    name: str
    parent: str | None  # None for root folders and trashed entries
    versions: dict[int, tuple[str, int]] | None = None  # files only: (digest, size) by version number
    trashed_from: str | None = None
    deleted_by: str = ""
    made_by: dict[int, str] = field(default_factory=dict)  # uploader by version number
    # The numbers of the shares that gave access to the entry's folder when the entry was last deleted.
    shown_to: frozenset[int] = frozenset()

    @property
    def is_folder(self) -> bool:
        return self.versions is None

    @property
    def newest(self) -> int:
        return max(self.versions or {0: ("", 0)})


@dataclass(frozen=True)
class ReferenceEntryView:
    """An entry as one user sees it, with that user's permission."""

    thing: ReferenceEntry
    permission: str
    is_top: bool


@dataclass
class ReferenceDriveModel:
    limits: DriveLimits
    keep: int
    roots: dict[str, str] = field(default_factory=dict)  # root folder ID by user
    quotas: dict[str, int] = field(default_factory=dict)
    things: dict[str, ReferenceEntry] = field(default_factory=dict)
    shares: dict[tuple[str, str], str] = field(default_factory=dict)  # permission by (entry ID, grantee)
    # Each share gets a unique number, which stays the same when its permission changes.
    share_numbers: dict[tuple[str, str], int] = field(default_factory=dict)
    share_count: int = 0
    # Entries that were restored to a different folder and may move back once their own folder is restored. Maps the
    # entry ID to (user who restored it, original folder ID, name).
    displaced: dict[str, tuple[str, str, str]] = field(default_factory=dict)

    def join(self, person: str, root_id: str, quota: int) -> None:
        self.roots[person], self.quotas[person] = root_id, quota
        self.things[root_id] = ReferenceEntry(root_id, person, "", None)

    # Queries

    def chain(self, entry_id: str) -> Iterator[ReferenceEntry]:
        """Yield the entry, followed by each of its ancestors."""
        current_id: str | None = entry_id
        while current_id is not None:
            thing = self.things[current_id]
            yield thing
            current_id = thing.parent

    def children(self, folder_id: str) -> dict[str, ReferenceEntry]:
        return {thing.name: thing for thing in self.things.values() if thing.parent == folder_id}

    def subtree(self, entry_id: str) -> list[ReferenceEntry]:
        """Return the entry and all its descendants, with each folder before its contents."""
        return [self.things[entry_id]] + [
            descendant for child in self.children(entry_id).values() for descendant in self.subtree(child.entry_id)
        ]

    def path(self, entry_id: str) -> str:
        names = [thing.name for thing in self.chain(entry_id)]
        return "/".join(reversed(names)) or "/"

    def view(self, person: str, entry_id: str) -> ReferenceEntryView | None:
        entry_id = entry_id or self.roots[person]
        if entry_id not in self.things:
            return None
        chain = list(self.chain(entry_id))
        owner = chain[0].owner
        if chain[-1].entry_id != self.roots[owner]:
            return None
        if owner == person:
            return ReferenceEntryView(chain[0], "own", entry_id == self.roots[person])
        rights = [(RANK[self.shares.get((ancestor.entry_id, person), "")], step) for step, ancestor in enumerate(chain)]
        rank, step = max(rights)
        permission = next(name for name, level in RANK.items() if level == rank)
        return ReferenceEntryView(chain[0], permission, step == 0) if permission else None

    def used(self, person: str) -> int:
        return sum(
            size
            for thing in self.things.values()
            if thing.owner == person and thing.versions
            for _, size in thing.versions.values()
        )

    def trash_of(self, person: str) -> list[ReferenceEntry]:
        return [thing for thing in self.things.values() if thing.owner == person and self._is_trashed(thing)]

    def restorable(self, person: str) -> list[ReferenceEntry]:
        """Return the user's trash, plus entries they deleted from shared folders and can still restore."""
        return self.trash_of(person) + [
            entry for entry in self.things.values() if self._find_restore_folder(person, entry)
        ]

    def _find_restore_folder(self, person: str, thing: ReferenceEntry) -> ReferenceEntryView | None:
        """Return the nearest live ancestor of an entry that a member deleted, if they can edit that folder."""
        if thing.owner == person or thing.deleted_by != person or not self._is_trashed(thing):
            return None
        if thing.trashed_from not in self.things:
            return None
        if view := self.view(person, thing.trashed_from):
            return view if view.permission == "write" else None
        return self._find_restore_folder(person, list(self.chain(thing.trashed_from))[-1])

    def _is_trashed(self, thing: ReferenceEntry) -> bool:
        return thing.parent is None and thing.entry_id != self.roots[thing.owner]

    def is_in_trash_of(self, person: str, entry_id: str) -> bool:
        return entry_id in self.things and any(
            self._is_trashed(top) and top.owner == person for top in self.chain(entry_id)
        )

    # Mutations

    def make_folder(self, person: str, parent_id: str, name: str) -> Callable[[str], None]:
        """Return a callback that adds the folder to the model once its real ID is known.

        The other operations that create entries work the same way.
        """
        parent = self._require_writable(self._get_view(person, parent_id))
        _raise_if(not parent.is_folder, Missing)
        _raise_if(name in self.children(parent.entry_id), NameTaken)
        self._check_path_limits(parent, name)

        def made(entry_id: str) -> None:
            self.things[entry_id] = ReferenceEntry(entry_id, parent.owner, name, parent.entry_id)

        return made

    def upload(
        self, person: str, parent_id: str, name: str, content: tuple[str, int], expected: int | None
    ) -> Callable[[str], None]:
        parent = self._require_writable(self._get_view(person, parent_id))
        existing = self.children(parent.entry_id).get(name) if parent.is_folder else parent
        _raise_if(existing is not None and existing.is_folder, NameTaken)
        if existing is None:
            self._check_path_limits(parent, name)
        self._check_version(existing, expected)
        self._check_quota(parent.owner, content[1], person, existing)

        def made(entry_id: str) -> None:
            if existing is None:
                self.things[entry_id] = ReferenceEntry(
                    entry_id, parent.owner, name, parent.entry_id, {1: content}, made_by={1: person}
                )
            else:
                assert entry_id == existing.entry_id
                self._add_version(existing, content, person)

        return made

    def move(self, person: str, entry_id: str, folder_id: str | None, name: str, expected: int | None) -> None:
        moved = self._require_movable(person, entry_id)
        if folder_id is None:
            target = self.things[moved.parent or ""]
        else:
            target = self._require_writable(self._get_folder_view(person, folder_id))
        _raise_if(target.owner != moved.owner, OtherDrive)
        self._check_version(moved, expected)
        name = name or moved.name
        _raise_if(moved in self.chain(target.entry_id), FolderCycle)
        _raise_if(self.children(target.entry_id).get(name, moved) is not moved, NameTaken)
        self._check_path_limits(target, name, moved)
        moved.parent, moved.name = target.entry_id, name
        self.displaced.pop(moved.entry_id, None)

    def trash(self, person: str, entry_id: str, expected: int | None, *, only_empty: bool) -> None:
        thing = self._require_movable(person, entry_id)
        self._check_version(thing, expected)
        _raise_if(only_empty and bool(self.children(entry_id)), FolderNotEmpty)
        thing.shown_to = self._covering_shares(thing.parent or "")
        self.displaced.pop(entry_id, None)
        thing.parent, thing.trashed_from, thing.deleted_by = None, thing.parent, person

    def purge(self, person: str, entry_id: str) -> None:
        if not self.is_in_trash_of(person, entry_id):
            view = self._get_view(person, entry_id)
            _raise_if(view.permission != "own", OwnerOnly)
            _raise_if(view.is_top, InvalidField)
        self._remove(entry_id)

    def empty_trash(self, person: str) -> None:
        for thing in self.trash_of(person):
            self._remove(thing.entry_id)

    def restore(
        self, person: str, entry_id: str, folder_id: str | None, name: str, *, resolves_conflicts: bool
    ) -> None:
        fallback = self._find_restore_folder(person, self.things[entry_id]) if entry_id in self.things else None
        _raise_if(not fallback and not self.is_in_trash_of(person, entry_id), NotInTrash)
        thing = self.things[entry_id]
        former_id = thing.trashed_from or thing.parent or ""
        shown_to = thing.shown_to
        if thing.parent:
            shown_to = list(self.chain(entry_id))[-1].shown_to | self._covering_shares(thing.parent)
        if folder_id is not None:
            target = self._get_folder_view(person, folder_id)
            _raise_if(target.thing.owner != thing.owner, OtherDrive)
            self._require_writable(target)
        else:
            former_folder = self.view(person, former_id)
            _raise_if(former_folder is None and not resolves_conflicts, PlaceGone)
            if former_folder and self._is_published_since(person, former_id, shown_to):
                _raise_if(not resolves_conflicts, PlacePublished)
                former_folder = None
            target = former_folder or fallback or self._get_view(person, "")
        wanted_name = name = name or thing.name
        taken = self.children(target.thing.entry_id)
        _raise_if(name in taken and not resolves_conflicts, NameTaken)
        if name in taken:
            name = paths.find_free_name(name, taken.__contains__)
        self._check_path_limits(target.thing, name, thing)
        thing.parent, thing.trashed_from, thing.name = target.thing.entry_id, None, name
        thing.shown_to = shown_to
        self.displaced.pop(entry_id, None)
        if folder_id is None:
            if thing.parent != former_id:
                self.displaced[entry_id] = (person, former_id, wanted_name)
            self._move_displaced_back(person, thing)

    def _move_displaced_back(self, person: str, folder: ReferenceEntry) -> None:
        restored_ids = {thing.entry_id for thing in self.subtree(folder.entry_id)}
        for entry_id, (restorer, folder_id, name) in list(self.displaced.items()):
            if restorer != person or folder_id not in restored_ids or entry_id not in self.things:
                continue
            del self.displaced[entry_id]
            if not self._is_published_since(person, folder_id, self.things[entry_id].shown_to):
                with suppress(CloudError):
                    self.move(person, entry_id, folder_id, name, None)

    def _covering_shares(self, folder_id: str) -> frozenset[int]:
        ancestor_ids = {thing.entry_id for thing in self.chain(folder_id)}
        return frozenset(self.share_numbers[share] for share in self.shares if share[0] in ancestor_ids)

    def _is_published_since(self, person: str, folder_id: str, shown_to: frozenset[int]) -> bool:
        return self.things[folder_id].owner == person and not self._covering_shares(folder_id) <= shown_to

    def copy(
        self, person: str, entry_id: str, folder_id: str, name: str, *, replace: bool, expected: int | None
    ) -> Callable[[Callable[[str, str], str]], None]:
        """Return a callback that adds the copies to the model.

        The callback takes a function that looks up an entry's real ID from its folder ID and name.
        """
        source, target = (
            self._get_view(person, entry_id).thing,
            self._require_writable(self._get_folder_view(person, folder_id)),
        )
        name = name or source.name
        _raise_if(source.is_folder and source in self.chain(target.entry_id), FolderCycle)
        _raise_if(not name, InvalidField)
        existing = self.children(target.entry_id).get(name)
        _raise_if(
            existing is not None and (not replace or existing.is_folder or source.is_folder or existing is source),
            NameTaken,
        )
        _raise_if(expected is not None and (existing.newest if existing else 0) != expected, VersionMoved)
        if existing is None:
            self._check_path_limits(target, name, source)
        originals = self.subtree(entry_id)
        self._check_quota(
            target.owner,
            sum(entry.versions[entry.newest][1] for entry in originals if entry.versions),
            person,
            existing,
        )

        def made(id_of: Callable[[str, str], str]) -> None:
            if existing is not None and source.versions:
                self._add_version(existing, source.versions[source.newest], person)
                return
            copy_ids = {source.parent: target.entry_id}
            for entry in originals:
                parent_id = copy_ids[entry.parent]
                copy_name = name if entry is source else entry.name
                copy_ids[entry.entry_id] = copy_id = id_of(parent_id, copy_name)
                versions = {1: entry.versions[entry.newest]} if entry.versions else None
                self.things[copy_id] = ReferenceEntry(
                    copy_id, target.owner, copy_name, parent_id, versions, made_by={1: person}
                )

        return made

    def restore_version(self, person: str, file_id: str, number: int, expected: int | None, first: int) -> int:
        """Restore a previous version. `first` is the lowest version number that the user may see."""
        file = self._require_writable(self._get_file_view(person, file_id))
        assert file.versions is not None
        self._check_version(file, expected)
        _raise_if(number not in file.versions or number < first, VersionUnknown)
        content = file.versions[number]
        if content[0] != file.versions[file.newest][0]:
            self._check_quota(file.owner, content[1], person, file)
            self._add_version(file, content, person)
        return file.newest

    def delete_version(self, person: str, file_id: str, number: int) -> None:
        view = self._get_file_view(person, file_id)
        _raise_if(view.permission != "own", OwnerOnly)
        assert view.thing.versions is not None
        _raise_if(number not in view.thing.versions, VersionUnknown)
        _raise_if(number == view.thing.newest, VersionNewest)
        del view.thing.versions[number], view.thing.made_by[number]

    def share(self, person: str, entry_id: str, grantee: str, permission: str) -> None:
        view = self._get_view(person, entry_id)
        _raise_if(view.permission != "own", OwnerOnly)
        _raise_if(view.is_top, InvalidField)
        if (entry_id, grantee) not in self.shares:
            self.share_count += 1
            self.share_numbers[entry_id, grantee] = self.share_count
        self.shares[entry_id, grantee] = permission

    def unshare(self, person: str, entry_id: str, grantee: str) -> None:
        is_mine = entry_id in self.things and self.things[entry_id].owner == person
        _raise_if(not is_mine or (entry_id, grantee) not in self.shares, ShareUnknown)
        del self.shares[entry_id, grantee]

    # Checks

    def _get_view(self, person: str, entry_id: str) -> ReferenceEntryView:
        view = self.view(person, entry_id)
        if view is None:
            raise Missing(what=entry_id)
        return view

    def _get_folder_view(self, person: str, folder_id: str) -> ReferenceEntryView:
        view = self._get_view(person, folder_id)
        _raise_if(not view.thing.is_folder, Missing)
        return view

    def _get_file_view(self, person: str, file_id: str) -> ReferenceEntryView:
        view = self._get_view(person, file_id)
        _raise_if(view.thing.is_folder, Missing)
        return view

    def _require_writable(self, view: ReferenceEntryView) -> ReferenceEntry:
        _raise_if(view.permission == "read", ReadOnlyShare)
        return view.thing

    def _require_movable(self, person: str, entry_id: str) -> ReferenceEntry:
        view = self._get_view(person, entry_id)
        _raise_if(view.is_top and view.permission == "own", InvalidField)
        thing = self._require_writable(view)
        _raise_if(view.is_top, OwnerOnly)
        return thing

    def _check_version(self, thing: ReferenceEntry | None, expected: int | None) -> None:
        if expected is not None and not (thing and thing.is_folder):
            _raise_if((thing.newest if thing else 0) != expected, VersionMoved)

    def _check_quota(self, owner: str, size: int, person: str, replaced: ReferenceEntry | None) -> None:
        versions = (replaced and replaced.versions) or {}
        sizes = [versions[number][1] for number in sorted(versions) if versions[number][1]]
        # The latest version with content is never deleted for room.
        reclaimable = sum(sizes[:-1]) if person == owner else 0
        _raise_if(size > self.quotas[owner] - self.used(owner) + reclaimable, QuotaExceeded)

    def _check_path_limits(self, folder: ReferenceEntry, name: str, thing: ReferenceEntry | None = None) -> None:
        """Check the depth and length of the new path.

        If `thing` is being moved or copied there, check the new paths of its descendants too.
        """
        stem = "" if folder.parent is None else self.path(folder.entry_id)
        new_paths = [f"{stem}/{name}"]
        if thing is not None:
            cut = len(self.path(thing.entry_id)) if thing.parent else len(thing.name)
            new_paths += [
                f"{stem}/{name}{self.path(entry.entry_id)[cut:]}" for entry in self.subtree(thing.entry_id)[1:]
            ]
        _raise_if(any(path.count("/") - 1 > self.limits.max_depth for path in new_paths), TooDeep)
        _raise_if(any(len(path.encode()) > self.limits.max_path_bytes for path in new_paths), PathTooLong)

    def _add_version(self, file: ReferenceEntry, content: tuple[str, int], person: str) -> None:
        assert file.versions is not None
        self.displaced.pop(file.entry_id, None)
        number = file.newest + 1
        file.versions[number], file.made_by[number] = content, person
        by_owner = [version for version, uploader in file.made_by.items() if uploader == file.owner]
        kept = {*sorted(file.versions)[-self.keep :], *([max(by_owner)] if by_owner else [])}
        for version in file.versions.keys() - kept:
            del file.versions[version], file.made_by[version]
        while (excess := self.used(file.owner) - self.quotas[file.owner]) > 0:
            older = sorted(file.versions)
            version = next(
                version
                for version in older
                if sum(file.versions[other][1] for other in older if other <= version) >= excess
            )
            del file.versions[version], file.made_by[version]

    def _remove(self, entry_id: str) -> None:
        for thing in self.subtree(entry_id):
            del self.things[thing.entry_id]
            self.shares = {key: value for key, value in self.shares.items() if key[0] != thing.entry_id}


def _raise_if(condition: bool, error: type[CloudError]) -> None:
    if condition:
        raise error(**dict.fromkeys(ERROR_FIELDS, ""))


ERROR_FIELDS = [
    "name",
    "what",
    "field",
    "reason",
    "needed",
    "left",
    "quota",
    "depth",
    "most",
    "length",
    "version",
    "expected",
]
