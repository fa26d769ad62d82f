"""Tell what a device moved to another drive apart from what it deleted. Both leave an entry in the trash.

For a deletion, `Entry.trashed_by` is the device's ID. For a move, it's followed by a space and the ID of the shared
entry through which the original's owner can reach the copy, if there is one. A move only counts as such while the owner
can still reach that entry. Otherwise they have lost the file, and restoring it doesn't make a duplicate.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import Cast, ModelSelect, fn

from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import actors, tree
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import AccessibleEntry, Principal

_SEPARATOR = " "


@dataclass(frozen=True)
class Whereabouts:
    """Where the entries went that a device put in a drive's trash."""

    # The shared entries in which the drive's owner can find the moved ones.
    destinations: list[AccessibleEntry]
    # The `Entry.trashed_by` values of the rest.
    deletion_marks: list[str]


def mark(principal: Principal, original: AccessibleEntry, copy_id: str) -> None:
    """Record that an entry that has just gone to the trash was moved to `copy_id`."""
    device_id = tree.get_device_id(principal)
    if not device_id:
        return
    copy = actors.find_entry(original.owner_id, copy_id)
    shared_id = Share.get_by_id(copy.share_id).entry_id if copy else ""
    prepared.update_row(Entry.entry_id, original.entry_id, trashed_by=f"{device_id}{_SEPARATOR}{shared_id}")


def locate(account_id: str, device_id: str, since_at: int) -> Whereabouts:
    """Work out where the entries went that a device has put in an account's trash since `since_at`."""
    destinations = []
    deletion_marks = []
    for trashed_by in sorted(_list_marks(account_id, device_id, since_at)):
        _, _, shared_id = trashed_by.partition(_SEPARATOR)
        if shared_id and (destination := actors.find_entry(account_id, shared_id)):
            destinations.append(destination)
        else:
            deletion_marks.append(trashed_by)
    return Whereabouts(destinations, deletion_marks)


def is_trashed_by(account_id: Any, device_id: Any, since_at: Any) -> Any:
    """Return a condition that is true if a device has deleted an `Entry`, or moved it away, since `since_at`."""
    prefix = Cast(device_id, "TEXT").concat(_SEPARATOR)
    is_by_device = fn.SUBSTR(Entry.trashed_by.concat(_SEPARATOR), 1, fn.LENGTH(prefix)) == prefix
    is_in_trash = (Entry.account == account_id) & Entry.trashed_at.is_null(False)
    return is_in_trash & (Entry.trashed_at >= since_at) & is_by_device


@prepared.rows(str)
def _list_marks(account_id: str, device_id: str, since_at: int) -> ModelSelect[Entry]:
    return Entry.select(Entry.trashed_by).distinct().where(is_trashed_by(account_id, device_id, since_at))
