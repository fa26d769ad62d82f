"""Count entries, versions and WebDAV properties from their rows. `accounts.quota` keeps the running totals."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import JOIN, fn

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.items import NEW_FOLDER, NO_ITEMS, Items
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import detached, tree
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.webdav.models import DavProperties

if TYPE_CHECKING:
    from collections.abc import Sequence

_Row = tuple[str, int, int, int]


def within(entry_ids: Sequence[str]) -> Items:
    """Count the given entries and everything in them. No entry may be inside another."""
    return sum((one for _, one in _counted(_within(entry_ids))), NO_ITEMS)


def of_drives(account_ids: Sequence[str]) -> dict[str, Items]:
    """Count the items in each drive, including its trash but not its root folder. Omit removed accounts."""
    return {account_id: one + -NEW_FOLDER for account_id, one in _counted(_of_drives(account_ids))}


def _counted(found: list[_Row]) -> list[tuple[str, Items]]:
    return [
        (owner, Items(entries=entries, versions=versions, property_bytes=size))
        for owner, entries, versions, size in found
    ]


def _counts(tops: Any) -> Any:
    """Return a query that counts, by owner, the entries matching `tops` and everything inside them.

    The columns are the owner's ID, the number of entries, the number of versions that count towards the quota, and the
    size of the properties in bytes.
    """

    def total(value: Any) -> Any:
        return fn.COALESCE(fn.SUM(value), 0).cast("BIGINT")

    versions = Version.select(fn.COUNT(Version.entry)).where(Version.entry == Entry.entry_id, ~Version.is_extra)
    return (
        tree.entries_of(
            tree.below(tops),
            Entry.account,
            fn.COUNT(Entry.entry_id),
            total(fn.COALESCE(versions, 0)),
            total(tree.text_bytes(DavProperties.content)),
        )
        .join(DavProperties, JOIN.LEFT_OUTER, on=(DavProperties.entry == Entry.entry_id))
        .group_by(Entry.account)
    )


@prepared.rows(_Row)
def _within(ids: Sequence[str]) -> Any:
    return _counts(Entry.entry_id.in_(ids))


@prepared.rows(_Row)
def _of_drives(ids: Sequence[str]) -> Any:
    is_counted = Entry.purged_at.is_null() | Entry.entry_id.in_(detached.entry_ids(jobs.DELETION))
    return _counts(Entry.account.in_(ids) & Entry.parent.is_null() & is_counted)
