"""Find items a user deleted from other people's drives. They're in the owner's trash, but the user can restore them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, Expression

from cloudgrpc.errors import Missing
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import AccessibleEntry, Principal


@dataclass(frozen=True)
class TrashOrigin:
    """The folder an item was deleted from. `names` is the path to it from the nearest folder that still exists."""

    nearest: AccessibleEntry
    names: tuple[str, ...] = ()

    @property
    def seen_path(self) -> str:
        return "/".join([self.nearest.seen_path, *self.names])


def deleted_by(principal: Principal) -> Expression:
    """Return the SQL condition for entries that the person moved to other people's trash."""
    # The last two conditions must be written exactly as in the partial index.
    return (Entry.deleted_by == principal.account_id) & SQL("deleted_by <> ''") & Entry.trashed_at.is_null(False)


def list_owner_ids(principal: Principal) -> list[str]:
    return [owner_id for (owner_id,) in rows(Entry.select(Entry.account).distinct().where(deleted_by(principal)))]


def find_origin(principal: Principal, folder_id: str) -> TrashOrigin | None:
    """Return the folder that the person deleted an item from, or None if they can no longer edit it.

    The folder still counts if they later deleted it too. In that case, the search moves on to the folder it was deleted
    from, collecting names along the way until it reaches a live folder.
    """
    names: tuple[str, ...] = ()
    for _ in range(tree.MAX_RECURSION_DEPTH):
        try:
            folder = tree.resolve_folder(principal, folder_id)
        except Missing:
            path = tree.get_path_entries(folder_id)
            top = Entry.get_or_none(Entry.entry_id == path[0][0], deleted_by(principal)) if path else None
            if top is None:
                break
            folder_id = top.trashed_from_id or ""
            names = (*(name for _, name in path), *names)
        else:
            return TrashOrigin(folder, names) if folder.permission == "write" else None
    return None
