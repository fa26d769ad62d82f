"""Track the versions that use a drive's allowance for backup keys. The rule is in `core.accounts.backup_allowance`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import JOIN, Case, ColumnBase, ModelDelete, ModelInsert, ModelSelect, Value, fn

from cloudgrpc.core.accounts.backup_allowance import MAX_FILE_BYTES, MIN_FILE_BYTES
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files.models import AllowanceVersion, Entry, Version
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Sequence


@prepared.change
def record(owner_id: str, ids: Sequence[str]) -> ModelInsert:
    """Count these versions against the allowance, except any that was dropped because it changed nothing."""
    versions = Version.select(Version.version_id, Value(owner_id)).where(Version.version_id.in_(ids))
    return AllowanceVersion.insert_from(versions, [AllowanceVersion.version, AllowanceVersion.owner_id])


@prepared.deferred
def reset(owner_id: str) -> ModelDelete:
    """Give the whole allowance back to a drive that's within its quota."""
    return AllowanceVersion.delete().where(AllowanceVersion.owner_id == owner_id)


def sum_taken_bytes(owner_id: str) -> int:
    """Return how much of the allowance is in use, or may be once the access keys' small uploads have finished."""
    return sum_stored_bytes(owner_id) + _sum_arriving_bytes(owner_id)


@prepared.number
def sum_stored_bytes(owner_id: str) -> ModelSelect[AllowanceVersion]:
    # CROSS JOIN makes SQLite read the tables in this order.
    query = AllowanceVersion.select(_sum_counted(Version.size_bytes)).join(Version, JOIN.CROSS).join(Entry, JOIN.CROSS)
    query = query.where(Version.version_id == AllowanceVersion.version, Entry.entry_id == Version.entry)
    return query.where(AllowanceVersion.owner_id == owner_id, Entry.purged_at.is_null(), ~Version.is_extra)


@prepared.number
def _sum_arriving_bytes(owner_id: str) -> ModelSelect[Upload]:
    query = Upload.select(_sum_counted(Upload.size_bytes)).where(Upload.account == owner_id, Upload.state == "open")
    return query.where(Upload.actor_id == owner_id, Upload.key_id != "", Upload.size_bytes <= MAX_FILE_BYTES)


def _sum_counted(size_bytes: ColumnBase) -> ColumnBase:
    """Return the SQL for the sum of `backup_allowance.count_bytes`."""
    counted_bytes = Case(None, [(size_bytes < MIN_FILE_BYTES, MIN_FILE_BYTES)], size_bytes)
    return fn.COALESCE(fn.SUM(counted_bytes), 0).cast("BIGINT")
