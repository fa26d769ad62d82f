"""Track entries that were restored before their folder, so that they can be moved back when the folder is restored too.

Apps restore multiple items one at a time, in any order. An item whose folder is still in the trash goes to the root
folder in the meantime.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree, undo_log
from cloudgrpc.gateway.meta.files.models import DisplacedEntry
from cloudgrpc.gateway.meta.jobs import continuations
from cloudgrpc.gateway.meta.jobs.continuations import Step
from cloudgrpc.gateway.meta.models import limit_condition

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal

# After this long, the owner is used to the new location, so the entry stays there.
MOVE_BACK_WINDOW_US = 3_600_000_000

# One transaction can restore 25 folders, and move this many displaced entries back into each.
FOLLOWERS_PER_STEP = 20


def remember(principal: Principal, entry_id: str, folder_id: str, name: str, trashed_at: int) -> None:
    """Record the folder and name that an entry should have been restored to. Call this after the restore."""
    DisplacedEntry.delete().where(DisplacedEntry.entry == entry_id).execute()
    DisplacedEntry.create(
        entry=entry_id,
        actor_id=principal.account_id,
        folder_id=folder_id,
        name=name,
        trashed_at=trashed_at,
        restored_at=now(),
    )


def pop_for_folder(principal: Principal, folder_id: str) -> list[DisplacedEntry]:
    """Remove and return the records of entries restored elsewhere while this folder was in the trash.

    This includes entries that belong in its subfolders. The caller moves them back. If there are more than
    `FOLLOWERS_PER_STEP`, a step is queued for the rest.

    Entries that have changed since they were restored, or were restored more than `MOVE_BACK_WINDOW_US` ago, stay where
    they are.
    """
    is_own = DisplacedEntry.actor_id == principal.account_id
    is_recent = DisplacedEntry.restored_at >= now() - MOVE_BACK_WINDOW_US
    DisplacedEntry.delete().where(limit_condition(DisplacedEntry, is_own & ~is_recent)).execute()
    folders = DisplacedEntry.select(DisplacedEntry.folder_id).distinct().where(is_own, is_recent)
    entries: list[DisplacedEntry] = []
    for original_id in [row.folder_id for row in folders]:
        if len(entries) < FOLLOWERS_PER_STEP and tree.is_ancestor_or_self(folder_id, original_id):
            waiting = DisplacedEntry.select().where(is_own, is_recent, DisplacedEntry.folder_id == original_id)
            entries += list(waiting.order_by(DisplacedEntry.restored_at).limit(FOLLOWERS_PER_STEP - len(entries)))
    if entries:
        DisplacedEntry.delete().where(DisplacedEntry.entry.in_([entry.entry_id for entry in entries])).execute()
    if len(entries) == FOLLOWERS_PER_STEP:
        continuations.add(Step.MOVE_FOLLOWERS, principal.account_id, folder_id)
    return [entry for entry in entries if not undo_log.has_changed(entry.entry_id, entry.restored_at + 1)]
