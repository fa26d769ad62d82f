"""Report how much of an account's quota is used, and by what."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import ModelSelect, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.files import spare_space, totals, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.transfers import reservations

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal


@dataclass(frozen=True)
class StorageUsage:
    """An account's quota, and how much of it is used."""

    allocated_bytes: int
    # Includes storage reserved by uploads in progress.
    used_bytes: int
    auto_free: bool = False
    # The part of `used_bytes` that can be freed for the owner's uploads: space that other people have reserved but not
    # filled, plus the trash and previous versions if `auto_free` is on.
    freeable_bytes: int = 0

    @property
    def kept_bytes(self) -> int:
        """The used storage that can't be freed automatically for the owner's uploads."""
        return self.used_bytes - self.freeable_bytes


@dataclass(frozen=True)
class StorageBreakdown:
    """A breakdown of an account's storage usage. Live files and folders are those that aren't in the trash."""

    # Bytes used per MIME type.
    by_type: dict[str, int]
    # The number of live files.
    total_files: int
    # The number of live folders, excluding the root folder.
    total_folders: int
    live_bytes: int
    trash_bytes: int
    # The total size of the previous versions of live files.
    version_bytes: int
    reserved_bytes: int
    trashed_files: int
    previous_versions: int


def get_summary(account_id: str) -> StorageUsage:
    """Return the account's quota and how much of it is used."""
    account = Account.get_by_id(account_id)
    may_auto_free = account.auto_free and quota.get_balance(account_id).may_auto_free
    freeable_bytes = account.used_bytes - _get_live_bytes(account.root_id) if may_auto_free else 0
    if account.reserved_bytes:
        freeable_bytes += sum(reservation.unsent_bytes for reservation in reservations.list_reclaimable(account_id))
    return StorageUsage(
        account.quota_bytes, account.used_bytes + account.reserved_bytes, account.auto_free, freeable_bytes
    )


def get_breakdown(principal: Principal) -> StorageBreakdown:
    """Return the account's storage usage by MIME type, and by live files, previous versions and trash.

    The drive's running totals include the trash, so it's counted here and subtracted. An access key that is restricted
    to a folder only gets that folder's usage, which is computed by counting all of its contents.
    """
    prefer_indexes()
    if tree.is_confined(principal):
        overall = totals.count_subtrees([principal.root_id])
        trash = totals.DriveSums()
        reserved_bytes = 0
        extra_versions = 0
    else:
        overall = totals.get_totals(principal.account_id)
        trash = totals.count_trash(principal.account_id)
        reserved_bytes = Account.get_by_id(principal.account_id).reserved_bytes
        extra_versions = spare_space.count_extra_versions(principal.account_id)
    live = overall.counts - trash.counts
    live_bytes = _get_live_bytes(principal.root_id)
    live_versions = sum(live[totals.TYPE, name] for name in overall.names(totals.TYPE))
    return StorageBreakdown(
        by_type={name: overall.sizes[totals.TYPE, name] for name in overall.names(totals.TYPE)},
        total_files=live[totals.ENTRY, "file"],
        # Exclude the root folder.
        total_folders=max(0, live[totals.ENTRY, "folder"] - 1),
        live_bytes=live_bytes,
        trash_bytes=trash.size_bytes,
        version_bytes=overall.size_bytes - trash.size_bytes - live_bytes,
        reserved_bytes=reserved_bytes,
        trashed_files=trash.counts[totals.ENTRY, "file"],
        previous_versions=max(0, live_versions - live[totals.ENTRY, "file"]) + extra_versions,
    )


@prepared.number
def _get_live_bytes(folder_id: str) -> ModelSelect[Entry]:
    """Return the size of the newest versions under a folder, excluding the current transaction's changes."""
    return Entry.select(fn.MAX(Entry.total_bytes)).where(Entry.entry_id == folder_id)
