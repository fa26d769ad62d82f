"""Record where a team's entries were moved, so that a restore can return them to Managers only.

Every move in the team's drive counts, because an entry can get there inside a folder that moves later. Like a
revocation, a placement outlives its entry, and is kept for `revocations.RETENTION_US`. See `placement_replay`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import Case, Insert, ModelDelete

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups.models import TeamPlacement
from cloudgrpc.gateway.meta.db import now

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry


def record(entry_id: str, folder: AccessibleEntry) -> None:
    store(entry_id=entry_id, account_id=folder.owner_id, folder_ids=" ".join(folder.path_ids), recorded_at=now())


@prepared.deferred
def store(*, entry_id: str, account_id: str, folder_ids: str, recorded_at: int) -> Insert:
    """Add or replace a placement. Its timestamp increases with each change, even if the clock was set back."""
    last_at = TeamPlacement.recorded_at
    next_at = Case(None, [(last_at < recorded_at, recorded_at)], last_at + 1)
    row = TeamPlacement.insert(entry_id=entry_id, account_id=account_id, folder_ids=folder_ids, recorded_at=recorded_at)
    return row.on_conflict(
        conflict_target=[TeamPlacement.entry_id], update={TeamPlacement.folder_ids: folder_ids, last_at: next_at}
    )


@prepared.change
def sweep(before: int) -> ModelDelete:
    return TeamPlacement.delete().where(TeamPlacement.recorded_at < before)
