"""Measure and list a drive's history, which counts towards its quota: the trash and previous versions of live files."""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from functools import lru_cache
from itertools import accumulate, chain, islice
from typing import TYPE_CHECKING, Any

from peewee import SQL, Expression, ModelSelect, Tuple, fn

from cloudgrpc.core.accounts import eviction
from cloudgrpc.core.accounts.eviction import ContentKind, FileVersion, FreeableItem, Shortage
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import kept_items, tree
from cloudgrpc.gateway.meta.files.holds import covers_trash, covers_version, list_timestamps
from cloudgrpc.gateway.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from collections.abc import Iterator, Set

# The maximum number of items that `can_free` adds up before it falls back to measuring the whole history.
QUICK_CHECK_ITEMS = 1000

# The number of previous versions fetched by the first query. Each later query fetches eight times as many.
FIRST_PAGE_VERSIONS = 64

# Every new version updates `modified_at`. The second condition makes SQLite use the partial index that covers only
# these entries.
WAS_REPLACED = (Entry.modified_at != Entry.created_at) & (Entry.version_id > "")


@dataclass(frozen=True)
class TrashAndVersionUsage:
    trash_bytes: int
    version_bytes: int
    # Trash that a hold protects from being deleted automatically to free storage. The owner can still delete it.
    held_trash_bytes: int

    @property
    def total_bytes(self) -> int:
        return self.trash_bytes + self.version_bytes


@dataclass(frozen=True)
class ReplaceableVersions:
    """The versions of one file that may be deleted to make room for its new version, oldest first."""

    versions: list[FileVersion]
    # See `eviction.find_protected`.
    protected_id: str | None
    # The size of the version being replaced, if it's among `versions`.
    newest_bytes: int

    @property
    def total_bytes(self) -> int:
        return sum(version.size_bytes for version in self.versions)


@dataclass
class _UsageCache:
    usage: TrashAndVersionUsage | None = None


def is_freeable() -> Expression:
    """Return the SQL condition for versions that may be deleted automatically to free storage."""
    return ~Version.is_extra & ~covers_version()


def find_replaceable(file_id: str | None, *, is_replaced: bool, may_auto_free: bool) -> ReplaceableVersions:
    """Return what the owner's new version of a file may displace. `is_replaced` is True once it has been added."""
    if not file_id:
        return ReplaceableVersions([], None, 0)
    versions = _list_file_versions(file_id)
    if is_replaced:
        versions = versions[:-1]
    kept_number = kept_items.get_last_replaced_number(file_id)
    protected = eviction.find_protected(versions, kept_number, may_auto_free=may_auto_free)
    allowed = [version for version in versions if version.is_freeable and version != protected]
    newest_bytes = sum(version.size_bytes for version in versions[-1:] if version in allowed)
    return ReplaceableVersions(allowed, protected.version_id if protected else None, newest_bytes)


@prepared.rows(FileVersion)
def _list_file_versions(file_id: str) -> ModelSelect[Version]:
    # `made_by` is "" for a link visitor, and for old versions, which date from when only owners could write.
    is_by_owner = (Version.made_by == Account.email) | ((Version.made_by == "") & ~Version.is_foreign)
    query = Version.select(Version.version_id, Version.number, Version.size_bytes)
    query = query.select_extend(is_by_owner.alias("is_by_owner"), is_freeable().alias("is_freeable"))
    query = query.join(Entry, on=(Entry.entry_id == Version.entry)).join(Account)
    return query.where(Version.entry == file_id).order_by(Version.number)


def measure(owner_id: str) -> TrashAndVersionUsage:
    """Add up the size of the drive's trash and previous versions.

    This reads the whole trash and every file that has ever been replaced. When a drive is full, each of a sync app's
    uploads is rejected inside the write transaction, so the result is cached until the drive changes.
    """
    cache = _get_cache(owner_id)
    if cache.usage is None:
        trash_bytes = sum(tree.sum_subtree_bytes(_is_freeable_trash(owner_id)).values())
        is_held = (Entry.account == owner_id) & Entry.trashed_at.is_null(False) & covers_trash()
        held_bytes = sum(tree.sum_subtree_bytes(is_held).values()) if list_timestamps(owner_id) else 0
        cache.usage = TrashAndVersionUsage(
            trash_bytes,
            _sum_version_bytes(owner_id) - _sum_trashed_versions(owner_id) - _sum_purged_versions(owner_id),
            held_bytes,
        )
    return cache.usage


def iter_oldest(owner_id: str) -> Iterator[FreeableItem]:
    """Yield the trash entries and previous versions that no hold protects, earliest deleted or replaced first."""
    return heapq.merge(_iter_trash(owner_id), _iter_previous_versions(owner_id))


def find_oldest(
    owner_id: str, needed_bytes: int, limit: int, protected_ids: Set[str | None] = frozenset()
) -> list[FreeableItem]:
    """Return up to `limit` items for `auto_free` to delete, except the versions in `protected_ids`.

    They add up to less than `needed_bytes` if there aren't enough.
    """
    history = (item for item in iter_oldest(owner_id) if item.version_id not in protected_ids)
    return eviction.choose(Shortage.AUTO_FREE, {ContentKind.HISTORY: history}, needed_bytes, limit)


def can_free(owner_id: str, needed_bytes: int) -> bool:
    """Return whether deleting the trash and previous versions could free at least `needed_bytes`.

    The first few items are usually enough, which avoids a call to `measure`.
    """
    if _get_cache(owner_id).usage is None:
        first_items = islice(chain(_iter_trash(owner_id), _iter_previous_versions(owner_id)), QUICK_CHECK_ITEMS)
        if any(total >= needed_bytes for total in accumulate((item.size_bytes for item in first_items), initial=0)):
            return True
    return measure(owner_id).total_bytes >= needed_bytes


def _get_cache(owner_id: str) -> _UsageCache:
    """Return the cache for `measure`. Any event in the drive, or a change to its holds, invalidates it."""
    state = _get_drive_state(owner_id)
    return _get_cache_for_state(owner_id, *state, *list_timestamps(owner_id)) if state else _UsageCache()


@lru_cache(maxsize=1024)
def _get_cache_for_state(_owner_id: str, *_state: int) -> _UsageCache:
    return _UsageCache()


def _is_freeable_trash(owner_id: str) -> Expression:
    return (Entry.account == owner_id) & Entry.trashed_at.is_null(False) & ~covers_trash()


def _iter_trash(owner_id: str) -> Iterator[FreeableItem]:
    """Yield the trash entries that aren't protected by a hold, with their sizes, oldest first."""
    query = Entry.select(Entry.trashed_at, Entry.entry_id).order_by(Entry.trashed_at, Entry.entry_id)
    query = query.where(_is_freeable_trash(owner_id))
    # Start with small pages, because any entry could be a large folder whose size has to be added up.
    remaining = query
    count = 1
    while page := rows(remaining.limit(count)):
        sizes = tree.sum_subtree_bytes(Entry.entry_id.in_([entry_id for _, entry_id in page]))
        yield from (FreeableItem(trashed_at, entry_id, "", sizes.get(entry_id, 0)) for trashed_at, entry_id in page)
        remaining = query.where(Tuple(Entry.trashed_at, Entry.entry_id) > Tuple(*page[-1]))
        count = min(4 * count, tree.IDS_PER_STATEMENT)


def _iter_previous_versions(owner_id: str) -> Iterator[FreeableItem]:
    """Yield previous versions of live files that may be deleted to free storage, earliest replaced first.

    Most callers only need the first few, so the pages start small. Versions of trashed files are counted as part of
    their trash entry.
    """
    root_id = Account.get_by_id(owner_id).root_id
    start = 0
    count = FIRST_PAGE_VERSIONS
    while True:
        page = _list_oldest_versions(owner_id, limit=start + count)[start:]
        yield from (
            item for item in (FreeableItem(*row) for row in page) if tree.is_ancestor_or_self(root_id, item.entry_id)
        )
        if len(page) < count:
            return
        start = start + count
        count = 8 * count


def _is_previous_version() -> Expression:
    return WAS_REPLACED & (Version.entry == Entry.entry_id) & (Version.version_id != Entry.version_id) & is_freeable()


@prepared.number
def _sum_version_bytes(owner_id: str) -> ModelSelect[Entry]:
    return (
        Entry.select(fn.SUM(Version.size_bytes))
        .join(Version, on=_is_previous_version())
        .where(Entry.account == owner_id)
    )


def _sum_version_bytes_below(deleted_at: Any, owner_id: str) -> ModelSelect[Entry]:
    deleted = tree.subtree_cte((Entry.account == owner_id) & deleted_at.is_null(False))
    return tree.select_entries(deleted, fn.SUM(Version.size_bytes)).join(Version, on=_is_previous_version())


@prepared.rows(tuple[int, str, str, int])
def _list_oldest_versions(owner_id: str, limit: int) -> ModelSelect[Entry]:
    """Return `FreeableItem` rows for previous versions that may be deleted to free storage, earliest replaced first."""
    later = Version.alias()
    is_later = (later.entry == Version.entry) & (later.number > Version.number)
    replaced_at = later.select(later.created_at).where(is_later).order_by(later.number).limit(1)
    return (
        Entry.select(replaced_at.alias("replaced_at"), Entry.entry_id, Version.version_id, Version.size_bytes)
        .join(Version, on=_is_previous_version())
        .where(Entry.account == owner_id)
        .order_by(SQL("replaced_at"), Entry.entry_id, Version.number)
        .limit(limit)
    )


# Every change to a drive records an event. The event's timestamp is needed too, because SQLite reuses IDs after a
# rollback.
@prepared.row(tuple[int, int, int])
def _get_drive_state(owner_id: str) -> ModelSelect[Event]:
    query = Event.select(Event.event_id, Event.at, Account.used_bytes)
    query = query.join(Account, on=(Account.account_id == Event.account_id))
    return query.where(Event.account_id == owner_id).order_by(Event.event_id.desc()).limit(1)


@prepared.number
def _sum_trashed_versions(owner_id: str) -> ModelSelect[Entry]:
    return _sum_version_bytes_below(Entry.trashed_at, owner_id)


@prepared.number
def _sum_purged_versions(owner_id: str) -> ModelSelect[Entry]:
    return _sum_version_bytes_below(Entry.purged_at, owner_id)
