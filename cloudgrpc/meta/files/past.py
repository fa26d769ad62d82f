"""Find what a drive keeps of its past and counts in its quota: the trash, and the older versions of live files."""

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

# `holds` adds up at most this many items before it measures the whole past.
FIRST_ITEMS = 1000

# The first read takes this many older versions. Each further read takes eight times as many.
FIRST_VERSIONS = 64

# Each new version sets modified_at. The second condition makes SQLite choose the index that has only such entries.
WAS_REPLACED = (Entry.modified_at != Entry.created_at) & (Entry.version_id > "")


@dataclass(frozen=True)
class Past:
    trash_bytes: int
    version_bytes: int
    # During a hold this trash is not deleted to free storage, but its owner can delete it.
    held_trash_bytes: int

    @property
    def total_bytes(self) -> int:
        return self.trash_bytes + self.version_bytes


@dataclass(frozen=True, order=True)
class Item:
    """An entry of the trash, or an older version of a file."""

    # The item was deleted or replaced at this time.
    ended_at: int
    entry_id: str
    # This is "" for an entry of the trash.
    version_id: str
    size_bytes: int


@dataclass
class _Memo:
    past: Past | None = None


def may_make_way() -> Any:
    """Return the condition for the versions that may be deleted automatically, to free storage."""
    return ~Version.is_extra & ~covers_version()


@prepared.rows(tuple[str, int, bool])
def of_file(file_id: str) -> Any:
    """Return the versions that may make way, the oldest first: ID, size, and whether it is the file's newest."""
    query = Version.select(Version.version_id, Version.size_bytes, Version.version_id == Entry.version_id)
    query = query.join(Entry, on=(Entry.entry_id == Version.entry))
    return query.where(Version.entry == file_id, may_make_way()).order_by(Version.number)


def replaceable(file_id: str | None) -> tuple[int, int]:
    """Return the bytes that may make way for a file's next version: of its newest version, and of all."""
    found = of_file(file_id) if file_id else []
    return sum(size for _, size, is_newest in found if is_newest), sum(size for _, size, _ in found)


def measure(owner_id: str) -> Past:
    """Add up the drive's past.

    This reads the whole trash, and the files that were ever replaced. A sync program on a full drive is refused for
    each of its files, inside the writer's transaction, so the result is remembered until the drive changes.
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
        # An empty item is returned, too. Otherwise every later call would read it again.
        found.append(item)
        needed_bytes -= item.size_bytes
    return found


def holds(owner_id: str, needed_bytes: int) -> bool:
    """Return whether deleting the trash and the older versions could free at least this much.

    The first items usually suffice, which avoids `measure`. The name has nothing to do with the module `holds`.
    """
    if _memo(owner_id).past is None:
        first = islice(chain(_trash(owner_id), _versions(owner_id)), FIRST_ITEMS)
        if any(total >= needed_bytes for total in accumulate((item.size_bytes for item in first), initial=0)):
            return True
    return measure(owner_id).total_bytes >= needed_bytes


def _memo(owner_id: str) -> _Memo:
    """Return the cache for `measure`. It is a new one after any event in the drive, or a change of its holds."""
    state = _state(owner_id)
    return _memo_of_state(owner_id, *state, *held_moments(owner_id)) if state else _Memo()


@lru_cache(maxsize=1024)
def _memo_of_state(_owner_id: str, *_state: int) -> _Memo:
    return _Memo()


def _is_free_trash(owner_id: str) -> Any:
    return (Entry.account == owner_id) & Entry.trashed_at.is_null(False) & ~covers_trash()


def _trash(owner_id: str) -> Iterator[Item]:
    """Yield the entries of the trash that no hold protects, the oldest first, each with its size."""
    query = Entry.select(Entry.trashed_at, Entry.entry_id).order_by(Entry.trashed_at, Entry.entry_id)
    query = query.where(_is_free_trash(owner_id))
    # The pages begin small, because each entry may be a large folder that must be added up.
    rest = query
    count = 1
    while page := rows(rest.limit(count)):
        sizes = tree.bytes_below(Entry.entry_id.in_([entry_id for _, entry_id in page]))
        yield from (Item(trashed_at, entry_id, "", sizes.get(entry_id, 0)) for trashed_at, entry_id in page)
        rest = query.where(Tuple(Entry.trashed_at, Entry.entry_id) > Tuple(*page[-1]))
        count = min(4 * count, tree.IDS_PER_STATEMENT)


def _versions(owner_id: str) -> Iterator[Item]:
    """Yield the older versions of live files that may be deleted to free storage, in the order of their replacement.

    Most callers need only the first few, so the reads begin small. Versions in the trash count with their entry.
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
    """Return the older versions that may be deleted to free storage, as `Item`, by the time of their replacement."""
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


# Every change of a drive records an event. Its time is needed too, because SQLite gives an ID again after a rollback.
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
