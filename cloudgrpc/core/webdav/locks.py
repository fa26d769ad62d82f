"""Decide which changes and new locks are blocked by a lock.

A lock belongs to a path, so it doesn't follow an entry that is moved.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Sequence

# The longest that a crashed client can keep a file locked.
MAX_TIMEOUT_S = 3600


@dataclass(frozen=True)
class LockOptions:
    is_exclusive: bool
    # Whether the lock also covers everything inside a folder.
    is_deep: bool
    # The client's XML description of its user.
    owner_xml: str
    # Time until the lock expires.
    seconds: int


@dataclass(frozen=True)
class PathLock:
    token: str
    # The only account allowed to use the lock token.
    holder_id: str
    # In the format returned by `lock_path`.
    path: str
    terms: LockOptions

    def covers(self, path: str) -> bool:
        return path == self.path or (self.terms.is_deep and path.startswith(self.path))

    def conflicts_with(self, other: PathLock) -> bool:
        overlaps = self.covers(other.path) or other.covers(self.path)
        return overlaps and (self.terms.is_exclusive or other.terms.is_exclusive)


def lock_path(names: Iterable[str]) -> str:
    """Return a path in the owner's drive, with a trailing slash so it's a prefix of its own contents only."""
    return "/" + "".join(f"{name_key(name)}/" for name in names)


def can_write(locks: Sequence[PathLock], path: str, held: Container[str]) -> bool:
    """Return whether the tokens in `held` allow changing content or properties.

    If there are several shared locks, the token of any one of them is enough.
    """
    covering = [lock for lock in locks if lock.covers(path)]
    return not covering or any(lock.token in held for lock in covering)


def can_add_or_remove(locks: Sequence[PathLock], path: str, held: Container[str]) -> bool:
    """Return whether the tokens allow creating or removing an entry.
    Doing so also changes the entry's parent folder and everything inside the entry.
    """
    parent = path[: path.rfind("/", 0, -1) + 1]
    below = {lock.path for lock in locks if lock.path.startswith(path)}
    return all(can_write(locks, affected, held) for affected in {parent, path, *below})
