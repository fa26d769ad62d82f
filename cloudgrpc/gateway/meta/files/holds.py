"""Preserve a drive's state at a point in time that its owner may soon rewind to, much as a legal hold preserves
records.

During a hold, neither the version limit nor a full drive deletes anything that was replaced or trashed since that time.
A hold starts for one of two reasons. Either a device may be in the middle of a mass change (see `DeletingKey.held_at`),
or the drive was just rewound and its owner may want to undo that or choose a different restore point (see
`RewindHold`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, ColumnBase, Expression, ModelDelete, ModelInsert, SelectBase, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import DeletingKey
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.files.models import Entry, RewindHold, Version

if TYPE_CHECKING:
    from collections.abc import Callable


@prepared.rows(int)
def list_timestamps(owner_id: str) -> SelectBase:
    """Return the points in time that a drive's holds protect."""
    device_holds = DeletingKey.select(DeletingKey.held_at).where(
        DeletingKey.account == owner_id, DeletingKey.held_at > 0
    )
    rewind_holds = RewindHold.select(RewindHold.held_at).where(RewindHold.account == owner_id)
    return device_holds.union_all(rewind_holds)


@prepared.change
def add_for_rewind(owner_id: str, held_at: int, until_at: int) -> ModelInsert:
    query = RewindHold.insert(account=owner_id, held_at=held_at, until_at=until_at)
    return query.on_conflict(conflict_target=[RewindHold.account, RewindHold.held_at], update={"until_at": until_at})


def release_all(owner_id: str) -> None:
    """Release all holds on a drive."""
    DeletingKey.update(held_at=None).where(DeletingKey.account == owner_id).execute()
    RewindHold.delete().where(RewindHold.account == owner_id).execute()


def release_expired() -> None:
    """Release expired rewind holds. Device holds are released by `list_mass_changes`."""
    _delete_expired(confirmed_now())


def covers_version() -> Expression:
    """Return a condition that is true if the `Version` of an `Entry` is protected by a hold.

    This covers every version that was still the newest at the hold's point in time, or was added later. A rewind may
    need these versions, so they aren't deleted to free storage.
    """

    def was_not_replaced_before(held_at: Any) -> ColumnBase:
        later = Version.alias()
        successors = later.select(SQL("1")).where(
            later.entry == Version.entry, later.number > Version.number, later.created_at < held_at
        )
        return ~fn.EXISTS(successors)

    return _has_hold(was_not_replaced_before)


def covers_trash() -> Expression:
    """Return a condition that is true if an `Entry` was deleted during a hold."""
    return _has_hold(lambda held_at: held_at <= Entry.trashed_at)


def _has_hold(condition_for: Callable[[Any], Any]) -> Expression:
    """Return a condition that is true if the drive of an `Entry` has a hold that matches `condition_for`."""
    device_holds = DeletingKey.select(SQL("1")).where(
        DeletingKey.account == Entry.account, DeletingKey.held_at > 0, condition_for(DeletingKey.held_at)
    )
    rewind_holds = RewindHold.select(SQL("1")).where(
        RewindHold.account == Entry.account, condition_for(RewindHold.held_at)
    )
    return fn.EXISTS(device_holds) | fn.EXISTS(rewind_holds)


@prepared.change
def _delete_expired(moment: int) -> ModelDelete:
    return RewindHold.delete().where(RewindHold.until_at <= moment)
