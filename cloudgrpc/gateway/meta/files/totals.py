"""Keep totals for each drive, so that its storage usage and photo months are known without a file scan.

Triggers (triggers.sql) add each new entry, version and photo to `DriveTotal`, and track changes to them. Permanently
deleted items are subtracted here in advance, because the sweep that later deletes their rows doesn't lock the drive.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from datetime import date, timedelta
from typing import TYPE_CHECKING, Any

from peewee import EXCLUDED, JOIN, ColumnBase, ModelDelete, ModelInsert, ModelSelect, Select, fn

from cloudgrpc.core import jobs
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import detached, tree
from cloudgrpc.gateway.meta.files.models import DriveTotal, Entry, Version
from cloudgrpc.gateway.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

ENTRY = "entry"
TYPE = "type"
MONTH = "month"

# Count days from a very early date, because SQL rounds negative quotients up.
_FIRST_DAY = date(1, 1, 1)

DAY = (Media.taken_at + (date(1970, 1, 1) - _FIRST_DAY).days * DAY_US) / DAY_US


@dataclass
class DriveSums:
    """Counts and sizes, keyed by the kind and name of a `DriveTotal`."""

    counts: Counter[tuple[str, str]] = field(default_factory=Counter)
    sizes: Counter[tuple[str, str]] = field(default_factory=Counter)

    @property
    def size_bytes(self) -> int:
        return self.sizes.total()

    def add(self, kind: str, name: str, count: int, size_bytes: int = 0) -> None:
        self.counts[kind, name] += count
        self.sizes[kind, name] += size_bytes

    def names(self, kind: str) -> list[str]:
        return [name for total_kind, name in self.counts if total_kind == kind]


@dataclass(slots=True)
class _TotalsGroup:
    """An aggregated row: either entries without versions, or versions with the same properties."""

    kind: str
    is_newest: bool | None
    is_extra: bool | None
    mime_type: str | None
    day: int | None
    count: int
    size_bytes: int | None


def day_to_month(day: int) -> str:
    """Convert a `DAY` value to a month, such as "2024-03"."""
    return (_FIRST_DAY + timedelta(day)).isoformat()[:7]


def get_totals(account_id: str) -> DriveSums:
    """Return a drive's totals, including its trash but excluding detached folders (see `detached`)."""
    unreachable = _sum_groups(_sum_detached(account_id))
    totals = DriveSums()
    for kind, name, count, size_bytes in _list_stored(account_id):
        if reachable_count := count - unreachable.counts[kind, name]:
            totals.add(kind, name, reachable_count, size_bytes - unreachable.sizes[kind, name])
    return totals


def count_trash(account_id: str) -> DriveSums:
    """Compute the totals for a drive's trash."""
    return _sum_groups(_list_trash_groups(account_id))


def count_subtrees(entry_ids: Sequence[str]) -> DriveSums:
    """Compute the totals for entries and their descendants. The entries must not be nested in each other."""
    return _sum_groups(_list_subtree_groups(entry_ids))


def subtract(account_id: str, deleted: DriveSums) -> None:
    """Subtract permanently deleted items. The caller must have locked the drive."""
    _apply_delta(account_id, deleted, -1)


def remove_versions(account_id: str, version_ids: Sequence[str]) -> None:
    """Like `subtract`, but for previous versions."""
    subtract(account_id, _count_versions(version_ids))


def add(account_id: str, restored: DriveSums) -> None:
    """Undo `subtract` for a kept item that is being restored."""
    _apply_delta(account_id, restored, 1)


def add_versions(account_id: str, version_ids: Sequence[str]) -> None:
    """Undo `remove_versions` for versions that have just returned to their file."""
    add(account_id, _count_versions(version_ids))


def recount() -> None:
    """Recompute the totals for all drives. Data from an earlier release or a backup doesn't include them."""
    DriveTotal.delete().execute()
    for account_id, root_id in rows(Account.select(Account.account_id, Account.root_id).where(Account.root_id != "")):
        _apply_delta(
            account_id,
            _sum_groups(
                [*_list_subtree_groups([root_id]), *_list_trash_groups(account_id), *_sum_detached(account_id)]
            ),
            1,
        )


def _count_versions(version_ids: Sequence[str]) -> DriveSums:
    """Compute the totals for versions, but not for their file, which stays even if one of them is its newest."""
    totals = _sum_groups(_list_version_groups(version_ids))
    del totals.counts[ENTRY, "file"]
    return totals


def _sum_groups(groups: Iterable[_TotalsGroup]) -> DriveSums:
    """Add up groups of rows in the same way as the triggers.

    A file is counted as an entry once, through its newest version. Extra versions don't count towards the quota, so
    they aren't counted under any MIME type. Every version of a picture or video is counted in the month it was taken.
    """
    totals = DriveSums()
    for group in groups:
        # Folders have no versions. Nor does an editor's temporary file once `saves` has moved its only version to the
        # document, but that file still has to be subtracted.
        has_no_versions = group.mime_type is None
        if has_no_versions or group.is_newest:
            totals.add(ENTRY, group.kind, group.count)
        if group.mime_type is not None and not group.is_extra:
            totals.add(TYPE, group.mime_type, group.count, int(group.size_bytes or 0))
        if group.day is not None:
            totals.add(MONTH, day_to_month(group.day), group.count)
    return totals


def _apply_delta(account_id: str, delta: DriveSums, sign: int) -> None:
    for (kind, name), count in delta.counts.items():
        _increment(account_id, kind, name, count=sign * count, size=sign * delta.sizes[kind, name])
    _drop_empty(account_id)


def _group_entries(entries: Select, join: str) -> Select:
    """Extend a query that selects entry kinds so that it returns `_TotalsGroup` rows for the entries and versions."""
    is_newest = (Version.version_id == Entry.version_id).alias("is_newest")
    day = DAY.alias("day")
    sums = fn.COUNT(Entry.entry_id).alias("count"), fn.SUM(Version.size_bytes).alias("size_bytes")
    return (
        entries.select_extend(is_newest, Version.is_extra, Version.mime_type, day, *sums)
        .join(Version, join, on=(Version.entry == Entry.entry_id))
        .join(Media, JOIN.LEFT_OUTER, on=(Media.version == Version.version_id) & (Media.kind != "pdf"))
        .group_by(Entry.kind, is_newest, Version.is_extra, Version.mime_type, day)
    )


def _group_descendants(roots: ColumnBase) -> Select:
    return _group_entries(tree.select_entries(tree.subtree_cte(roots), Entry.kind), JOIN.LEFT_OUTER)


@prepared.rows(_TotalsGroup)
def _list_subtree_groups(ids: Sequence[str]) -> Any:
    return _group_descendants(Entry.entry_id.in_(ids))


@prepared.rows(_TotalsGroup)
def _list_trash_groups(account_id: str) -> Any:
    return _group_descendants((Entry.account == account_id) & Entry.trashed_at.is_null(False))


@prepared.rows(_TotalsGroup)
def _sum_detached(account_id: str) -> Any:
    # The concatenation stops the database from using the account index, which would read the whole drive.
    return _group_descendants(
        Entry.entry_id.in_(detached.select_entry_ids(jobs.COPY, jobs.DELETION))
        & (Entry.account.concat("") == account_id)
    )


@prepared.rows(_TotalsGroup)
def _list_version_groups(ids: Sequence[str]) -> Select:
    return _group_entries(Entry.select(Entry.kind), JOIN.INNER).where(Version.version_id.in_(ids))


@prepared.rows(tuple[str, str, int, int])
def _list_stored(account_id: str) -> ModelSelect[DriveTotal]:
    query = DriveTotal.select(DriveTotal.kind, DriveTotal.name, DriveTotal.item_count, DriveTotal.size_bytes)
    return query.where(DriveTotal.account == account_id, DriveTotal.item_count > 0)


@prepared.change
def _drop_empty(account_id: str) -> ModelDelete:
    return DriveTotal.delete().where(DriveTotal.account == account_id, DriveTotal.item_count == 0)


@prepared.change
def _increment(account_id: str, kind: str, name: str, count: int, size: int) -> ModelInsert:
    return DriveTotal.insert(account=account_id, kind=kind, name=name, item_count=count, size_bytes=size).on_conflict(
        conflict_target=[DriveTotal.account, DriveTotal.kind, DriveTotal.name],
        update={
            DriveTotal.item_count: DriveTotal.item_count + EXCLUDED.item_count,
            DriveTotal.size_bytes: DriveTotal.size_bytes + EXCLUDED.size_bytes,
        },
    )
