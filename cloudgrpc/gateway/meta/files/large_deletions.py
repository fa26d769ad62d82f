"""Subtract permanently deleted entries from their drive's item counts and totals.

Counting a large folder takes seconds, so it's done in a read after the deletion has committed. The folder can't change
in the meantime, because its DELETION job stops `purging` from touching it. The quota is always freed by the deletion
itself.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, cast

from cloudgrpc.core import jobs
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.files import detached, item_counts, totals, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.jobs import queue

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.accounts.item_limits import ItemCounts

# Counting this many entries takes about 30 ms.
MAX_COUNTED_BY_WRITER = 2000


@dataclass(frozen=True)
class DeletedContents:
    """The item counts and totals for everything in one deleted entry."""

    owner_id: str
    entry_id: str
    items: ItemCounts
    totals: totals.DriveSums
    purged_at: int


def subtract(owner_id: str, entry_ids: Sequence[str]) -> None:
    """Subtract entries being deleted from a locked drive, or queue jobs to do it if they contain too much."""
    if tree.has_more_descendants_than(entry_ids, MAX_COUNTED_BY_WRITER):
        for entry_id in entry_ids:
            queue.add(jobs.DELETION, entry_id)
    else:
        quota.adjust_item_counts(owner_id, -item_counts.count_subtrees(entry_ids))
        totals.subtract(owner_id, totals.count_subtrees(entry_ids))


def limit_batch(entry_ids: list[str]) -> list[str]:
    """Return as many entries from the start of the list as one transaction should delete, but at least one."""
    while len(entry_ids) > 1 and tree.has_more_descendants_than(entry_ids, MAX_COUNTED_BY_WRITER):
        entry_ids = entry_ids[: (len(entry_ids) + 3) // 4]
    return entry_ids


def count_next(owner_id: str = "") -> DeletedContents | None:
    """Count a deleted entry that hasn't been subtracted yet, in the given drive or in any drive.

    Call this in a read transaction.
    """
    found = _find_next_queued(owner_id)
    if found is None:
        return None
    its_owner_id, entry_id, purged_at = found
    prefer_indexes()
    return DeletedContents(
        its_owner_id, entry_id, item_counts.count_subtrees([entry_id]), totals.count_subtrees([entry_id]), purged_at
    )


def finish(contents: DeletedContents) -> None:
    """Subtract what `count_next` counted, unless another task has already done so."""
    tree.lock([contents.owner_id])
    if queue.get_state(jobs.DELETION, contents.entry_id) is None:
        return
    # A kept folder may have been restored, changed and deleted again since it was counted.
    is_same_deletion = (Entry.entry_id == contents.entry_id) & (Entry.purged_at == contents.purged_at)
    if not Entry.update(kept_entries=contents.items.entries).where(is_same_deletion).execute():
        return
    queue.remove(jobs.DELETION, contents.entry_id)
    # If the account was removed, its counters have already been reset.
    if Account.get_by_id(contents.owner_id).root_id:
        quota.adjust_item_counts(contents.owner_id, -contents.items)
        totals.subtract(contents.owner_id, contents.totals)


def cancel(entry_id: str) -> bool:
    """Remove the job of a kept entry that is being restored. Return whether it had one, and so is still counted."""
    if queue.get_state(jobs.DELETION, entry_id) is None:
        return False
    queue.remove(jobs.DELETION, entry_id)
    return True


@prepared.row(tuple[str, str, int])
def _find_next_queued(owner_id: str) -> ModelSelect[Entry]:
    is_queued = Entry.entry_id.in_(detached.select_entry_ids(jobs.DELETION))
    query = Entry.select(Entry.account, Entry.entry_id, Entry.purged_at)
    return query.where(is_queued, cast("Any", owner_id).in_(["", Entry.account])).limit(1)
