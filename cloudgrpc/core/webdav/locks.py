"""Decide which changes and further locks a lock prevents. A lock belongs to a path, so it does not follow a move."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Sequence

# A client that has crashed blocks a file for at most this long.
LONGEST_S = 3600


@dataclass(frozen=True)
class LockTerms:
    is_exclusive: bool
    # The lock also covers everything below a folder.
    is_deep: bool
    # The client describes its user with this XML.
    owner_xml: str
    # The lock expires after this time.
    seconds: int


@dataclass(frozen=True)
class Lock:
    token: str
    # Only this account may use the lock's token.
    holder_id: str
    # The path has the form of `lock_path`.
    path: str
    terms: LockTerms

    def covers(self, path: str) -> bool:
        return path == self.path or (self.terms.is_deep and path.startswith(self.path))

    def conflicts_with(self, other: Lock) -> bool:
        overlaps = self.covers(other.path) or other.covers(self.path)
        return overlaps and (self.terms.is_exclusive or other.terms.is_exclusive)


def lock_path(names: Iterable[str]) -> str:
    """Return a path in the owner's drive. It ends with a slash, so that it is a prefix of exactly its contents."""
    return "/" + "".join(f"{name_key(name)}/" for name in names)


def may_write(locks: Sequence[Lock], path: str, held: Container[str]) -> bool:
    """Return whether the tokens `held` allow a change of content or properties. One of several shared locks does."""
    covering = [lock for lock in locks if lock.covers(path)]
    return not covering or any(lock.token in held for lock in covering)


def may_add_or_remove(locks: Sequence[Lock], path: str, held: Container[str]) -> bool:
    """Return whether the tokens allow creating or removing an entry, which also changes its folder and contents."""
    parent = path[: path.rfind("/", 0, -1) + 1]
    below = {lock.path for lock in locks if lock.path.startswith(path)}
    return all(may_write(locks, one, held) for one in {parent, path, *below})
