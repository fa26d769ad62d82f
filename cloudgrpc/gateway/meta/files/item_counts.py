"""Count entries, versions and WebDAV properties from their rows. `accounts.quota` keeps the running totals."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import JOIN, ColumnBase, ModelSelect, fn

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.item_limits import NEW_FOLDER, NO_ITEMS, ItemCounts
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import detached, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.webdav.models import DavProperties

if TYPE_CHECKING:
    from collections.abc import Sequence

_Row = tuple[str, int, int, int]


def count_subtrees(entry_ids: Sequence[str]) -> ItemCounts:
    """Count the given entries and everything in them. No entry may be inside another."""
    return sum((counts for _, counts in _rows_to_items(_select_subtree_counts(entry_ids))), NO_ITEMS)


def count_drives(account_ids: Sequence[str]) -> dict[str, ItemCounts]:
    """Count the items in each drive, including its trash but not its root folder. Omit removed accounts."""
    return {
        account_id: counts + -NEW_FOLDER for account_id, counts in _rows_to_items(_select_drive_counts(account_ids))
    }


def _rows_to_items(rows: list[_Row]) -> list[tuple[str, ItemCounts]]:
    return [
        (owner, ItemCounts(entries=entries, versions=versions, property_bytes=size))
        for owner, entries, versions, size in rows
    ]


def _counts_query(tops: Any) -> ModelSelect[Entry]:
    """Return a query that counts, by owner, the entries matching `tops` and everything inside them.

    The columns are the owner's ID, the number of entries, the number of versions that count towards the quota, and the
    size of the properties in bytes.
    """

    def total(value: Any) -> ColumnBase:
        return fn.COALESCE(fn.SUM(value), 0).cast("BIGINT")

    versions = Version.select(fn.COUNT(Version.entry)).where(Version.entry == Entry.entry_id, ~Version.is_extra)
    return (
        tree.select_entries(
            tree.subtree_cte(tops),
            Entry.account,
            fn.COUNT(Entry.entry_id),
            total(fn.COALESCE(versions, 0)),
            total(tree.text_bytes(DavProperties.content)),
        )
        .join(DavProperties, JOIN.LEFT_OUTER, on=(DavProperties.entry == Entry.entry_id))
        .group_by(Entry.account)
    )


@prepared.rows(_Row)
def _select_subtree_counts(ids: Sequence[str]) -> ModelSelect[Entry]:
    return _counts_query(Entry.entry_id.in_(ids))


@prepared.rows(_Row)
def _select_drive_counts(ids: Sequence[str]) -> ModelSelect[Entry]:
    is_counted = Entry.purged_at.is_null() | Entry.entry_id.in_(detached.select_entry_ids(jobs.DELETION))
    return _counts_query(Entry.account.in_(ids) & Entry.parent.is_null() & is_counted)
