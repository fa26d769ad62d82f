"""Free storage for new data by deleting previous versions and, if the owner has opted in, the oldest items in the
trash.

The quota check lets such a change exceed the quota; the excess is called the overdraft. `free_file_versions` and
`repay_overdraft` then run in the transaction that stores the data, so a change that is rejected or aborted deletes
nothing.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import eviction
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import changes, trash_and_versions, tree
from cloudgrpc.gateway.meta.jobs import continuations
from cloudgrpc.gateway.meta.jobs.continuations import ITEMS_PER_STEP, Step

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal

MAX_QUEUED_PATH_LENGTH = 400


def set_enabled(principal: Principal, *, is_on: bool) -> None:
    """Turn `auto_free` on or off for the person's drive, and record an event if the setting changed."""
    if (
        Account.update(auto_free=is_on, overdrawn_quota_bytes=None)
        .where(Account.account_id == principal.account_id, Account.auto_free != is_on)
        .execute()
    ):
        changes.record(kinds.AutoFreeChanged(enabled=is_on), principal, principal.account_id)


def free_file_versions(owner_id: str, file_id: str) -> None:
    """Delete a file's oldest versions if its new version has put a drive without `auto_free` over quota.

    The version that it replaced stays. This does nothing if `repay_overdraft` will free storage from the whole drive
    instead.
    """
    balance = quota.get_balance(owner_id)
    if balance.is_repaying or not balance.overdraft_bytes:
        return
    versions = trash_and_versions.find_replaceable(file_id, is_replaced=True, may_auto_free=False).versions
    if chosen := eviction.choose_file_versions(versions, balance.overdraft_bytes):
        size = changes.delete_versions(owner_id, [version.version_id for version in chosen])
        event = kinds.VersionsDropped(
            path=tree.get_owner_path(file_id), file_id=file_id, versions=len(chosen), bytes=size
        )
        events.record(event, account_id=owner_id, by="")


def repay_overdraft(principal: Principal, owner_id: str, path: str, replaced_ids: Sequence[str] = ()) -> None:
    """Bring a locked drive back within its quota if the person's change at `path` has overdrawn it.

    This permanently deletes trash and previous versions, oldest first. It only applies to the owner's own changes, and
    only if the quota check granted an overdraft because of `auto_free`. `path` appears in the event, and `replaced_ids`
    lists the files that got a new version. If there are many items to delete, the drive stays overdrawn for a few
    seconds while later steps delete the rest.
    """
    balance = quota.get_balance(owner_id)
    if principal.account_id != owner_id or not balance.is_repaying:
        return
    owed_bytes = balance.overdraft_bytes
    protected_ids = {
        trash_and_versions.find_replaceable(file_id, is_replaced=True, may_auto_free=True).protected_id
        for file_id in (replaced_ids if owed_bytes else ())
    }
    items = trash_and_versions.find_oldest(owner_id, owed_bytes, ITEMS_PER_STEP, protected_ids)
    is_covered = sum(item.size_bytes for item in items) >= owed_bytes
    # Delete nothing unless the trash and previous versions can cover the whole overdraft.
    if items and (is_covered or (len(items) == ITEMS_PER_STEP and trash_and_versions.can_free(owner_id, owed_bytes))):
        _delete(owner_id, items, owed_bytes, path)
    else:
        quota.end_overdraft(owner_id)


def continue_repaying(owner_id: str, owed_bytes: int, path: str) -> None:
    """Run the next step of `repay_overdraft`.

    It frees no more than `owed_bytes`, even if the quota has been lowered in the meantime.
    """
    tree.lock([owner_id])
    if not Account.select().where(Account.account_id == owner_id, Account.root_id != "", Account.auto_free).exists():
        return
    owed_bytes = min(owed_bytes, quota.get_balance(owner_id).overdraft_bytes)
    if items := trash_and_versions.find_oldest(owner_id, owed_bytes, ITEMS_PER_STEP):
        _delete(owner_id, items, owed_bytes, path)
    else:
        quota.end_overdraft(owner_id)


def _delete(owner_id: str, items: Sequence[eviction.FreeableItem], owed_bytes: int, path: str) -> None:
    """Permanently delete trash and previous versions. Queue another step if they don't cover `owed_bytes`."""
    size = sum(item.size_bytes for item in items)
    by_file = defaultdict[str, list[str]](list)
    for item in items:
        if item.version_id:
            by_file[item.entry_id].append(item.version_id)
    for version_ids in by_file.values():
        changes.delete_versions(owner_id, version_ids)
    trashed = [item.entry_id for item in items if not item.version_id]
    changes.drop_entries(owner_id, trashed)
    freed = kinds.StorageFreed(path=path, entries=len(trashed), versions=len(items) - len(trashed), bytes=size)
    events.record(freed, account_id=owner_id, by="")
    if size < owed_bytes:
        # Job subjects are indexed, and a full path could be too long for the index.
        continuations.add(Step.FREE_STORAGE, owner_id, owed_bytes - size, path[-MAX_QUEUED_PATH_LENGTH:])
    else:
        quota.end_overdraft(owner_id)
