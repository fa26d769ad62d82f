"""Keep what a backup key deletes or replaces for a few days, by postponing the sweep of its rows.

A kept item is a permanently deleted entry, so it's in no list, quota, limit or export. `purging` skips it for as long
as its `kept_bytes` is set, and erasing it only clears that column. A replaced version is kept in an entry of
its own. `kept_restores` brings items back, and `spare_space` erases them when there's no room for them.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import JOIN, SQL, ColumnBase, ModelSelect, ModelUpdate, fn

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.accounts.eviction import FreeableItem
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import IS_CONTENT, Entry, Extent, Version
from cloudgrpc.gateway.meta.models import ROWS_PER_STEP, limit_condition
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal

IS_KEPT = Entry.kept_bytes.is_null(False)

# The literal lets the database use the partial index.
HAS_REPLACED_VERSIONS = IS_KEPT & SQL("replaced_file_id <> ''")


@dataclass(frozen=True)
class KeptUsage:
    """The totals of one drive's kept items, and the room that the drive has for them."""

    owner_id: str
    item_count: int
    entry_count: int
    size_bytes: int
    quota_bytes: int
    used_bytes: int

    @property
    def surplus_entries(self) -> int:
        return self.entry_count - item_limits.ENTRIES.for_quota(self.quota_bytes)


def find(principal: Principal, entry_id: str) -> Entry | None:
    """Return one of the user's kept items. A key that is restricted to one folder sees none, as with the trash."""
    if tree.is_confined(principal):
        return None
    entry: Entry | None = Entry.get_or_none(
        Entry.entry_id == tree.replace_nul(entry_id), Entry.account == principal.account_id, IS_KEPT
    )
    return entry


@prepared.rows(KeptUsage)
def list_usage() -> ModelSelect[Entry]:
    """Return the totals of every drive that has kept items."""
    return _select_usage(IS_KEPT & (Entry.account > ""))


@prepared.row(KeptUsage)
def get_usage(owner_id: str) -> ModelSelect[Entry]:
    """Return a drive's totals, or None if it has no kept items."""
    return _select_usage(IS_KEPT & (Entry.account == owner_id))


@prepared.rows(FreeableItem)
def list_oldest(owner_id: str, limit: int) -> ModelSelect[Entry]:
    return _select_oldest(limit).where(Entry.account == owner_id)


@prepared.rows(FreeableItem)
def list_oldest_in_all_drives(limit: int) -> ModelSelect[Entry]:
    return _select_oldest(limit).where(Entry.kept_at > 0)


@prepared.rows(str)
def filter_kept(ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.entry_id.in_(ids), IS_KEPT)


@prepared.number
def get_last_kept_at(owner_id: str) -> ModelSelect[Entry]:
    return Entry.select(fn.MAX(Entry.kept_at)).where(Entry.account == owner_id, IS_KEPT)


@prepared.number
def get_last_replaced_number(file_id: str) -> ModelSelect[Entry]:
    """Return the highest number among a file's kept versions, or 0."""
    number = Version.select(Version.number).where(Version.version_id == Entry.version_id)
    return Entry.select(fn.MAX(number)).where(Entry.replaced_file_id == file_id, HAS_REPLACED_VERSIONS)


@prepared.change
def erase(ids: Sequence[str]) -> ModelUpdate:
    """Let the sweep delete these kept items. The caller must have locked their drive, as for all functions below."""
    return Entry.update(kept_bytes=None).where(Entry.entry_id.in_(ids), IS_KEPT)


def erase_until(owner_id: str, until_at: int | None) -> bool:
    """Erase a batch of the items kept at or before `until_at`, or at any time. Return whether there may be more."""
    is_chosen = IS_KEPT & (Entry.account == owner_id)
    if until_at is not None:
        is_chosen &= Entry.kept_at <= until_at
    return bool(Entry.update(kept_bytes=None).where(limit_condition(Entry, is_chosen)).execute() == ROWS_PER_STEP)


def erase_replaced_versions(owner_id: str, entry_id: str) -> None:
    """Erase the kept versions of a file, or of all files in a folder, that the owner is permanently deleting."""
    if _has_replaced_versions(owner_id):
        contents = tree.subtree_cte(Entry.entry_id == entry_id)
        query = tree.select_entries(contents, Entry.entry_id, by=Entry.replaced_file_id).where(HAS_REPLACED_VERSIONS)
        erase([kept_id for (kept_id,) in rows(query)])


def erase_surplus(owner_id: str) -> bool:
    """Erase a batch of the oldest items beyond the drive's item limit. Return whether any were erased."""
    usage = get_usage(owner_id)
    surplus = usage.surplus_entries if usage else 0
    entry_ids = []
    for entry_id, entry_count in _list_oldest_counts(owner_id, min(surplus, ROWS_PER_STEP)) if surplus > 0 else ():
        if surplus > 0:
            entry_ids.append(entry_id)
            surplus -= entry_count
    return bool(erase(entry_ids))


def reconcile(moment: int) -> None:
    """Adapt the kept items to a database that has been restored from a backup.

    A later backup may need an item's chunks for a live file, so their grace period can't start before `moment`. An item
    whose chunks have been deleted since the backup is erased, or it would be reported as lost data.
    """
    contents = tree.subtree_cte(IS_KEPT)
    extents = (
        tree.select_entries(contents, Extent.chunk).join(Version, on=(Version.entry == Entry.entry_id)).join(Extent)
    )
    Chunk.update(released_at=moment).where(Chunk.chunk_id.in_(extents)).execute()
    has_copy = fn.EXISTS(Copy.select(SQL("1")).where(Copy.chunk == Extent.chunk, Copy.state == "good"))
    damaged = extents.select(contents.c.top_id).where(IS_CONTENT, ~has_copy).distinct()
    erase([entry_id for (entry_id,) in rows(damaged)])


def find_expired_owners(age_us: int) -> list[str]:
    """Return the accounts that have items older than `age_us`."""
    return sorted(set(_list_owners_until(confirmed_now() - age_us)))


def erase_expired(owner_id: str, age_us: int) -> bool:
    """Lock a drive and erase a batch of its items that are older than `age_us`. Return whether there may be more."""
    tree.lock([owner_id])
    return erase_until(owner_id, confirmed_now() - age_us)


def _select_usage(condition: ColumnBase) -> ModelSelect[Entry]:
    return (
        Entry.select(
            Entry.account.alias("owner_id"),
            fn.COUNT(Entry.kept_at).alias("item_count"),
            fn.SUM(Entry.kept_entries).cast("BIGINT").alias("entry_count"),
            fn.SUM(Entry.kept_bytes).cast("BIGINT").alias("size_bytes"),
            Account.quota_bytes,
            Account.used_bytes,
        )
        # CROSS JOIN makes SQLite start with the index on kept items.
        .join(Account, JOIN.CROSS)
        .where(condition, Account.account_id == Entry.account)
        .group_by(Entry.account, Account.quota_bytes, Account.used_bytes)
    )


def _select_oldest(limit: int) -> ModelSelect[Entry]:
    query = Entry.select(
        Entry.kept_at.alias("ended_at"),
        Entry.entry_id,
        SQL("''").alias("version_id"),
        Entry.kept_bytes.alias("size_bytes"),
        Entry.account.alias("owner_id"),
    )
    return query.where(IS_KEPT).order_by(Entry.kept_at, Entry.entry_id).limit(limit)


@prepared.rows(tuple[str, int])
def _list_oldest_counts(owner_id: str, limit: int) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.kept_entries).where(Entry.account == owner_id, IS_KEPT)
    return query.order_by(Entry.kept_at, Entry.entry_id).limit(limit)


@prepared.rows(str)
def _list_owners_until(until_at: int) -> ModelSelect[Entry]:
    return Entry.select(Entry.account).where(IS_KEPT, Entry.kept_at <= until_at)


@prepared.exists
def _has_replaced_versions(owner_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.account == owner_id, HAS_REPLACED_VERSIONS).limit(1)
