"""Find what a drive keeps of its past and counts in its quota: the trash, and the older versions of live files."""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL, fn

from cloudgrpc.meta.db import rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.models import Account, Entry, Version
from cloudgrpc.meta.prepared import Prepared, blank

if TYPE_CHECKING:
    from collections.abc import Iterator

FIRST_VERSIONS = 64  # each further read of older versions takes eight times as many


@dataclass(frozen=True)
class Past:
    trash_bytes: int
    version_bytes: int

    @property
    def total_bytes(self) -> int:
        return self.trash_bytes + self.version_bytes


@dataclass(frozen=True, order=True)
class Item:
    """An entry of the trash, or an older version of a file."""

    ended_at: int  # when it was deleted or replaced
    entry_id: str
    version_id: str  # "" for an entry of the trash
    size_bytes: int


def measure(owner_id: str) -> Past:
    """Add up the drive's past. This reads the whole trash, and the files that were ever replaced."""
    trash_bytes = sum(tree.bytes_below((Entry.account == owner_id) & Entry.trashed_at.is_null(False)).values())
    of_all, *of_deleted = (int(query.one(owner_id=owner_id)[0] or 0) for query in (_VERSION_BYTES, _TRASHED, _PURGED))
    return Past(trash_bytes, of_all - sum(of_deleted))


def oldest(owner_id: str, needed_bytes: int) -> list[Item]:
    """Return the items that were deleted or replaced first, until they hold `needed_bytes` or none is left."""
    found = []
    items = heapq.merge(_trash(owner_id), _versions(owner_id))
    while needed_bytes > 0 and (item := next(items, None)):
        if item.size_bytes:
            found.append(item)
            needed_bytes -= item.size_bytes
    return found


def holds(owner_id: str, needed_bytes: int) -> bool:
    """Return whether the past holds at least this much. Unlike `measure`, it stops as soon as that is known."""
    for source in (_trash, _versions):
        for item in source(owner_id):
            needed_bytes -= item.size_bytes
            if needed_bytes <= 0:
                return True
    return needed_bytes <= 0


def _trash(owner_id: str) -> Iterator[Item]:
    query = Entry.select(Entry.trashed_at, Entry.entry_id).order_by(Entry.trashed_at, Entry.entry_id)
    query = query.where((Entry.account == owner_id) & Entry.trashed_at.is_null(False))
    # The pages begin small, because each entry may be a large folder that must be added up.
    start, count = 0, 1
    while page := rows(query.offset(start).limit(count)):
        sizes = tree.bytes_below(Entry.entry_id.in_([entry_id for _, entry_id in page]))
        yield from (Item(trashed_at, entry_id, "", sizes.get(entry_id, 0)) for trashed_at, entry_id in page)
        start, count = start + count, min(4 * count, tree.IDS_PER_STATEMENT)


def _versions(owner_id: str) -> Iterator[Item]:
    root_id = Account.get_by_id(owner_id).root_id
    start, count = 0, FIRST_VERSIONS
    while True:
        found = _OLDEST_VERSIONS.all(owner_id=owner_id, limit=start + count)[start:]
        yield from (item for item in (Item(*row) for row in found) if tree.is_within(root_id, item.entry_id))
        if len(found) < count:
            return
        start, count = start + count, 8 * count


def _is_older() -> Any:
    # Each new version sets modified_at. With that condition, an index leaves out the files that were never replaced.
    is_changed = Entry.modified_at != Entry.created_at
    return is_changed & (Version.entry == Entry.entry_id) & (Version.version_id != Entry.version_id) & ~Version.is_extra


def _version_bytes() -> Any:
    return (
        Entry.select(fn.SUM(Version.size_bytes)).join(Version, on=_is_older()).where(Entry.account == blank("owner_id"))
    )


def _version_bytes_below(deleted_at: Any) -> Any:
    deleted = tree.below((Entry.account == blank("owner_id")) & deleted_at.is_null(False))
    return tree.entries_of(deleted, fn.SUM(Version.size_bytes)).join(Version, on=_is_older())


def _oldest_versions() -> Any:
    later = Version.alias()
    is_later = (later.entry == Version.entry) & (later.number > Version.number)
    replaced_at = later.select(later.created_at).where(is_later).order_by(later.number).limit(1)
    return (
        Entry.select(replaced_at.alias("replaced_at"), Entry.entry_id, Version.version_id, Version.size_bytes)
        .join(Version, on=_is_older())
        .where(Entry.account == blank("owner_id"))
        .order_by(SQL("replaced_at"), Entry.entry_id, Version.number)
        .limit(blank("limit"))
    )


_VERSION_BYTES = Prepared(_version_bytes)
_TRASHED = Prepared(lambda: _version_bytes_below(Entry.trashed_at))
_PURGED = Prepared(lambda: _version_bytes_below(Entry.purged_at))
_OLDEST_VERSIONS = Prepared(_oldest_versions)
