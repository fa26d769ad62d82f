"""Tell what a device moved to another drive apart from what it deleted. Both leave an entry in the trash.

For a move, `Entry.moved_to_id` is the shared entry through which the original's owner can reach the copy, or "" if
there is none. A move only counts as such while the owner can still reach that entry. Otherwise they have lost the file,
and restoring it doesn't make a duplicate.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import actors, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


@dataclass(frozen=True)
class Whereabouts:
    """Where the entries went that a device put in a drive's trash."""

    # The shared entries in which the drive's owner can find the moved ones.
    destinations: list[AccessibleEntry]
    # The `Entry.moved_to_id` values that the owner can't reach.
    unreachable_ids: list[str]
    # Whether any were deleted, or moved out of the owner's reach.
    has_losses: bool


def mark(principal: Principal, original: AccessibleEntry, copy_id: str) -> None:
    """Record that an entry that has just gone to the trash was moved to `copy_id`."""
    if not tree.get_device_id(principal):
        return
    copy = actors.find_entry(original.owner_id, copy_id)
    shared_id = Share.get_by_id(copy.share_id).entry_id if copy else ""
    prepared.update_row(Entry.entry_id, original.entry_id, moved_to_id=shared_id)


def locate(account_id: str, device_id: str, since_at: int) -> Whereabouts:
    """Work out where the entries went that a device has put in an account's trash since `since_at`."""
    destinations = []
    unreachable_ids = []
    moved_to_ids = _list_moved_to_ids(account_id, device_id, since_at)
    for shared_id in sorted(moved_to_id for moved_to_id in moved_to_ids if moved_to_id is not None):
        if shared_id and (destination := actors.find_entry(account_id, shared_id)):
            destinations.append(destination)
        else:
            unreachable_ids.append(shared_id)
    return Whereabouts(destinations, unreachable_ids, has_losses=len(destinations) < len(moved_to_ids))


def is_trashed_by(account_id: Any, device_id: Any, since_at: Any) -> Any:
    """Return a condition that is true if a device has deleted an `Entry`, or moved it away, since `since_at`."""
    is_in_trash = (Entry.account == account_id) & Entry.trashed_at.is_null(False)
    return is_in_trash & (Entry.trashed_at >= since_at) & (Entry.trashed_by == device_id)


@prepared.rows(str | None)
def _list_moved_to_ids(account_id: str, device_id: str, since_at: int) -> ModelSelect[Entry]:
    return Entry.select(Entry.moved_to_id).distinct().where(is_trashed_by(account_id, device_id, since_at))
