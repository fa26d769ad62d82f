"""Find the target of an upload: a name in a folder, or a file that gets a new version."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import NameTaken, VersionMoved
from cloudgrpc.meta.files import tree, versions
from cloudgrpc.meta.files.changes import inside

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.meta.files.tree import Limits, Person, Reached

    Reach = Callable[[Person, str], Reached]  # raises: Missing


@dataclass(frozen=True)
class Target:
    """The file that an upload creates or replaces."""

    folder: Reached | None  # None when the client named the file itself
    existing_id: str | None  # ID of the existing file that gets a new version; None if a new file is created
    name: str
    owner_id: str
    owner_path: str  # path of the file in its owner's drive
    seen_path: str  # the same path as the uploader sees it, see `Reached.seen_path`

    @property
    def folder_id(self) -> str:
        return self.folder.entry_id if self.folder else ""

    def check_version(self, expected: int | None) -> None:
        """Check that the file's newest version has the number `expected`. Raises: VersionMoved.

        0 means that no file may exist, and None allows any version.
        """
        version = versions.newest_number(self.existing_id) if expected is not None and self.existing_id else 0
        if expected is not None and version != expected:
            raise VersionMoved(name=self.name, version=version, expected=expected)

    def check_place(self, limits: Limits) -> None:
        """Check that a new file would not be too deep in the drive, and its path not too long.

        Raises: TooDeep, PathTooLong.
        """
        if self.folder is not None and self.existing_id is None:
            tree.check_place(self.folder, self.name, limits)


def reach(person: Person, parent_id: str) -> Reached:
    """Return the folder to upload into, or the file to replace. Raises: Missing."""
    return tree.reach(person, parent_id, "Folder")


class Reaching:
    """Do the same as `reach`, but with a cache. Use it only in a transaction that has locked all drives concerned.

    The locks keep the cached results true until the transaction ends, unless the transaction itself changes them.
    """

    def __init__(self) -> None:
        self._reached: dict[tuple[str, str, str], Reached] = {}

    def __call__(self, person: Person, parent_id: str) -> Reached:
        """Return the cached or new result of `reach`. Raises: Missing."""
        key = person.account_id, tree.key_id_of(person), parent_id
        if key not in self._reached:
            self._reached[key] = reach(person, parent_id)
        return self._reached[key]


def find_target(person: Person, parent_id: str, name: str, reaching: Reach = reach) -> Target:
    """Find the file that an upload creates or replaces. Raises: Missing, ReadOnlyShare, NameTaken (by a folder)."""
    reached = reaching(person, parent_id).check_writable()
    if not reached.is_folder:
        return Target(None, reached.entry_id, reached.name, reached.owner_id, reached.owner_path, reached.seen_path)
    existing = tree.live_child(reached.entry_id, name)
    if existing is not None and existing.kind == "folder":
        raise NameTaken(name=name)
    return target_in(reached, name, existing.entry_id if existing else None)


def target_in(folder: Reached, name: str, existing_id: str | None = None) -> Target:
    owner_path, seen_path = inside(folder.owner_path, name), inside(folder.seen_path, name)
    return Target(folder, existing_id, name, folder.owner_id, owner_path, seen_path)
