"""Measure and list a drive's history, which counts towards its quota: the trash and previous versions of live files."""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from functools import lru_cache
from itertools import accumulate, chain, islice
from typing import TYPE_CHECKING, Any

from peewee import SQL, Tuple, fn

from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.events.models import Event
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.holds import covers_trash, covers_version, held_moments
from cloudgrpc.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from collections.abc import Iterator

# The maximum number of items that `holds` adds up before it falls back to measuring the whole history.
FIRST_ITEMS = 1000

# The number of previous versions fetched by the first query. Each later query fetches eight times as many.
FIRST_VERSIONS = 64

# Every new version updates `modified_at`. The second condition makes SQLite use the partial index that covers only
# these entries.
WAS_REPLACED = (Entry.modified_at != Entry.created_at) & (Entry.version_id > "")


@dataclass(frozen=True)
class Past:
    trash_bytes: int
    version_bytes: int
    # Trash that a hold protects from being deleted automatically to free storage. The owner can still delete it.
    held_trash_bytes: int

    @property
    def total_bytes(self) -> int:
        return self.trash_bytes + self.version_bytes


@dataclass(frozen=True, order=True)
class Item:
    """An entry in the trash, or a previous version of a file."""

    # When the item was deleted or replaced.
    ended_at: int
    entry_id: str
    # Empty for an entry in the trash.
    version_id: str
    size_bytes: int


@dataclass
class _Memo:
    past: Past | None = None


def may_make_way() -> Any:
    """Return the SQL condition for versions that may be deleted automatically to free storage."""
    return ~Version.is_extra & ~covers_version()


@prepared.rows(tuple[str, int, bool])
def of_file(file_id: str) -> Any:
    """Return (ID, size, is newest) for each version that may be deleted to free storage, oldest first."""
    query = Version.select(Version.version_id, Version.size_bytes, Version.version_id == Entry.version_id)
    query = query.join(Entry, on=(Entry.entry_id == Version.entry))
    return query.where(Version.entry == file_id, may_make_way()).order_by(Version.number)


def replaceable(file_id: str | None) -> tuple[int, int]:
    """Return the bytes that could be freed for a file's next version: (newest version, all versions)."""
    found = of_file(file_id) if file_id else []
    return sum(size for _, size, is_newest in found if is_newest), sum(size for _, size, _ in found)


def measure(owner_id: str) -> Past:
    """Add up the size of the drive's trash and previous versions.

    This reads the whole trash and every file that has ever been replaced. When a drive is full, each of a sync app's
    uploads is rejected inside the write transaction, so the result is cached until the drive changes.
    """
    memo = _memo(owner_id)
    if memo.past is None:
        trash_bytes = sum(tree.bytes_below(_is_free_trash(owner_id)).values())
        is_held = (Entry.account == owner_id) & Entry.trashed_at.is_null(False) & covers_trash()
        held_bytes = sum(tree.bytes_below(is_held).values()) if held_moments(owner_id) else 0
        memo.past = Past(trash_bytes, _version_bytes(owner_id) - _trashed(owner_id) - _purged(owner_id), held_bytes)
    return memo.past


def oldest(owner_id: str, needed_bytes: int, limit: int) -> list[Item]:
    """Return up to `limit` items that were deleted or replaced first, until they hold `needed_bytes` or none is left.

    The items are entries of the trash and older versions, which `auto_free` then deletes. What a hold protects for a
    rewind is left out.
    """
    found: list[Item] = []
    items = heapq.merge(_trash(owner_id), _versions(owner_id))
    while needed_bytes > 0 and len(found) < limit:
        item = next(items, None)
        if not item:
            break
        # Include empty items too, or every later call would read them again.
        found.append(item)
        needed_bytes -= item.size_bytes
    return found


def holds(owner_id: str, needed_bytes: int) -> bool:
    """Return whether deleting the trash and previous versions could free at least `needed_bytes`.

    The first few items are usually enough, which avoids a call to `measure`.
    """
    if _memo(owner_id).past is None:
        first = islice(chain(_trash(owner_id), _versions(owner_id)), FIRST_ITEMS)
        if any(total >= needed_bytes for total in accumulate((item.size_bytes for item in first), initial=0)):
            return True
    return measure(owner_id).total_bytes >= needed_bytes


def _memo(owner_id: str) -> _Memo:
    """Return the cache for `measure`. Any event in the drive, or a change to its holds, invalidates it."""
    state = _state(owner_id)
    return _memo_of_state(owner_id, *state, *held_moments(owner_id)) if state else _Memo()


@lru_cache(maxsize=1024)
def _memo_of_state(_owner_id: str, *_state: int) -> _Memo:
    return _Memo()


def _is_free_trash(owner_id: str) -> Any:
    return (Entry.account == owner_id) & Entry.trashed_at.is_null(False) & ~covers_trash()


def _trash(owner_id: str) -> Iterator[Item]:
    """Yield the trash entries that aren't protected by a hold, with their sizes, oldest first."""
    query = Entry.select(Entry.trashed_at, Entry.entry_id).order_by(Entry.trashed_at, Entry.entry_id)
    query = query.where(_is_free_trash(owner_id))
    # Start with small pages, because any entry could be a large folder whose size has to be added up.
    rest = query
    count = 1
    while page := rows(rest.limit(count)):
        sizes = tree.bytes_below(Entry.entry_id.in_([entry_id for _, entry_id in page]))
        yield from (Item(trashed_at, entry_id, "", sizes.get(entry_id, 0)) for trashed_at, entry_id in page)
        rest = query.where(Tuple(Entry.trashed_at, Entry.entry_id) > Tuple(*page[-1]))
        count = min(4 * count, tree.IDS_PER_STATEMENT)


def _versions(owner_id: str) -> Iterator[Item]:
    """Yield previous versions of live files that may be deleted to free storage, earliest replaced first.

    Most callers only need the first few, so the pages start small. Versions of trashed files are counted as part of
    their trash entry.
    """
    root_id = Account.get_by_id(owner_id).root_id
    start = 0
    count = FIRST_VERSIONS
    while True:
        found = _oldest_versions(owner_id, limit=start + count)[start:]
        yield from (item for item in (Item(*row) for row in found) if tree.is_within(root_id, item.entry_id))
        if len(found) < count:
            return
        start = start + count
        count = 8 * count


def _is_older() -> Any:
    return WAS_REPLACED & (Version.entry == Entry.entry_id) & (Version.version_id != Entry.version_id) & may_make_way()


@prepared.number
def _version_bytes(owner_id: str) -> Any:
    return Entry.select(fn.SUM(Version.size_bytes)).join(Version, on=_is_older()).where(Entry.account == owner_id)


def _version_bytes_below(deleted_at: Any, owner_id: str) -> Any:
    deleted = tree.below((Entry.account == owner_id) & deleted_at.is_null(False))
    return tree.entries_of(deleted, fn.SUM(Version.size_bytes)).join(Version, on=_is_older())


@prepared.rows(tuple[int, str, str, int])
def _oldest_versions(owner_id: str, limit: int) -> Any:
    """Return `Item` rows for previous versions that may be deleted to free storage, earliest replaced first."""
    later = Version.alias()
    is_later = (later.entry == Version.entry) & (later.number > Version.number)
    replaced_at = later.select(later.created_at).where(is_later).order_by(later.number).limit(1)
    return (
        Entry.select(replaced_at.alias("replaced_at"), Entry.entry_id, Version.version_id, Version.size_bytes)
        .join(Version, on=_is_older())
        .where(Entry.account == owner_id)
        .order_by(SQL("replaced_at"), Entry.entry_id, Version.number)
        .limit(limit)
    )


# Every change to a drive records an event. The event's timestamp is needed too, because SQLite reuses IDs after a
# rollback.
@prepared.row(tuple[int, int, int])
def _state(owner_id: str) -> Any:
    query = Event.select(Event.event_id, Event.at, Account.used_bytes)
    query = query.join(Account, on=(Account.account_id == Event.account_id))
    return query.where(Event.account_id == owner_id).order_by(Event.event_id.desc()).limit(1)


@prepared.number
def _trashed(owner_id: str) -> Any:
    return _version_bytes_below(Entry.trashed_at, owner_id)


@prepared.number
def _purged(owner_id: str) -> Any:
    return _version_bytes_below(Entry.purged_at, owner_id)
