"""Confine kept items and extra versions to unused quota, and delete them when the pool is nearly full.

Neither counts towards the quota. `core.accounts.eviction` decides which go first.
"""

from __future__ import annotations

from collections import Counter
from typing import Any

from peewee import JOIN, SQL, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import eviction
from cloudgrpc.core.accounts.eviction import ContentKind, FreeableItem, Shortage
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import prefer_indexes, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import changes, kept_items, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy


def find_accounts_with_excess() -> list[str]:
    """Return the accounts whose kept items and extra versions don't fit, or that have too many kept items."""
    excess_bytes = {owner_id: int(excess or 0) for owner_id, excess in _list_extra_excess()}
    over_limit_ids = set()
    for usage in kept_items.list_usage():
        without_kept = excess_bytes.get(usage.owner_id, usage.used_bytes - usage.quota_bytes)
        excess_bytes[usage.owner_id] = without_kept + usage.size_bytes
        if usage.surplus_entries > 0:
            over_limit_ids.add(usage.owner_id)
    return sorted(over_limit_ids.union(owner_id for owner_id, excess in excess_bytes.items() if excess > 0))


def has_excess_kept(owner_id: str) -> bool:
    """Return whether a drive's kept items alone are more than it has room for."""
    usage = kept_items.get_usage(owner_id)
    return usage is not None and (usage.surplus_entries > 0 or usage.used_bytes + usage.size_bytes > usage.quota_bytes)


def sum_first_to_go(needed_bytes: int, limit: int) -> dict[str, int]:
    """Choose up to `limit` items across all drives that cover `needed_bytes`, and sum their sizes by owner."""
    sizes = Counter[str]()
    if needed_bytes:
        candidates = {
            ContentKind.KEPT_ITEM: kept_items.list_oldest_in_all_drives(limit),
            ContentKind.EXTRA_VERSION: _list_all_extra(limit),
        }
        for item in eviction.choose(Shortage.SPARE_SPACE, candidates, needed_bytes, limit):
            sizes[item.owner_id] += item.size_bytes
    return sizes


def sum_bytes_by_node() -> Counter[str]:
    """Return the disk space that each node would gain if all kept items and extra versions were deleted.

    A chunk that another version also uses frees nothing.
    """
    prefer_indexes()
    # The second condition makes the database use the index on kept items.
    kept = tree.subtree_cte(kept_items.IS_KEPT & (Entry.account > ""))
    in_kept_items = tree.select_entries(kept, Version.version_id).join(Version, on=(Version.entry == Entry.entry_id))
    version_ids = {version_id for (version_id,) in [*rows(in_kept_items), *rows(_select_extra(Version.version_id))]}
    references = Counter[str]()
    for batch in tree.split_batches(sorted(version_ids)):
        references.update(
            chunk_id for (chunk_id,) in rows(Extent.select(Extent.chunk).where(Extent.version.in_(batch)))
        )
    reference_count = Extent.select(fn.COUNT(SQL("*"))).where(Extent.chunk == Chunk.chunk_id)
    copies = Chunk.select(Chunk.chunk_id, reference_count, Chunk.length, Copy.node).join(Copy)
    sizes = Counter[str]()
    for batch in tree.split_batches(sorted(references)):
        for chunk_id, count, length, node_id in rows(copies.where(Chunk.chunk_id.in_(batch))):
            if int(count) == references[chunk_id]:
                sizes[node_id] += length
    return sizes


def free(owner_id: str, limit: int, min_bytes: int | None = None) -> bool:
    """Delete up to `limit` of a drive's kept items and extra versions. Return whether to call this again.

    Deletion stops once the rest fit in the unused quota, and at least `min_bytes` have been freed.
    """
    tree.lock([owner_id])
    if min_bytes is None and kept_items.erase_surplus(owner_id):
        return True
    account = Account.get_by_id(owner_id)
    kept = kept_items.get_usage(owner_id)
    extra_versions = _list_extra(owner_id)
    ancestry = Ancestry()
    ancestry.load(version.entry_id for version in extra_versions)
    # The extra versions of a purged file are about to be swept. Those in a kept item stay, and go with that item.
    retained = [version for version in extra_versions if not ancestry.is_purged(version.entry_id)]
    spare_bytes = sum(version.size_bytes for version in retained)
    if kept:
        top_ids = {version: ancestry.list_ids_to_root(version.entry_id)[-1] for version in extra_versions}
        kept_ids = set(kept_items.filter_kept(sorted(set(top_ids.values()))))
        spare_bytes += kept.size_bytes + sum(item.size_bytes for item, top_id in top_ids.items() if top_id in kept_ids)
    # The pool's share is 0 if the oldest items are empty. They have to go, or they would be chosen every time.
    pool_bytes = 0 if min_bytes is None else max(min_bytes, 1)
    needed_bytes = max(pool_bytes, account.used_bytes + spare_bytes - account.quota_bytes)
    candidates = {
        ContentKind.KEPT_ITEM: kept_items.list_oldest(owner_id, limit),
        # Erasing a kept item may free more than its `kept_bytes`, so measure again before moving on.
        ContentKind.EXTRA_VERSION: [] if kept else retained,
    }
    chosen = eviction.choose(Shortage.SPARE_SPACE, candidates, needed_bytes, limit)
    kept_items.erase([item.entry_id for item in chosen if not item.version_id])
    for version in (item for item in chosen if item.version_id):
        changes.delete_versions(owner_id, [version.version_id])
        path = tree.get_owner_path(version.entry_id)
        event = kinds.VersionsDropped(path=path, file_id=version.entry_id, versions=1, bytes=0)
        events.record(event, account_id=owner_id, by="")
    return bool(chosen) and sum(item.size_bytes for item in chosen) < needed_bytes


def _select_extra(*columns: Any) -> ModelSelect[Version]:
    # CROSS JOIN makes SQLite start with the index on extra versions.
    return Version.select(*columns).join(Entry, JOIN.CROSS).where(Version.is_extra, Version.entry == Entry.entry_id)


def _select_oldest_extra() -> ModelSelect[Version]:
    columns = Version.created_at.alias("ended_at"), Entry.entry_id, Version.version_id, Version.size_bytes
    return _select_extra(*columns, Entry.account.alias("owner_id")).order_by(Version.created_at, Version.number)


@prepared.number
def count_extra_versions(owner_id: str) -> ModelSelect[Version]:
    return _select_extra(fn.COUNT(Version.version_id)).where(Entry.account == owner_id)


@prepared.rows(FreeableItem)
def _list_extra(owner_id: str) -> ModelSelect[Version]:
    return _select_oldest_extra().where(Entry.account == owner_id)


@prepared.rows(FreeableItem)
def _list_all_extra(limit: int) -> ModelSelect[Version]:
    return _select_oldest_extra().where(Version.size_bytes > 0).limit(limit)


@prepared.rows(tuple[str, prepared.Sum])
def _list_extra_excess() -> ModelSelect[Version]:
    """Select by how much each account's extra versions exceed its unused quota, which is negative if they fit."""
    excess_bytes = fn.SUM(Version.size_bytes) + Account.used_bytes - Account.quota_bytes
    query = _select_extra(Account.account_id, excess_bytes).join(Account, JOIN.CROSS)
    return query.where(Entry.account == Account.account_id).group_by(Account.account_id)
