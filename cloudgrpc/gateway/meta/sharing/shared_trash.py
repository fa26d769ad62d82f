"""Find items a user deleted from other people's drives. They're in the owner's trash, but the user can restore them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, Expression, ModelSelect

from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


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
    return _is_deleted_by(principal.account_id)


def find_former_folder_id(principal: Principal, entry_id: str) -> str | None:
    """Return the folder that an entry was in, or None unless the person moved it to someone else's trash."""
    row = _find_deleted(entry_id, principal.account_id)
    return None if row is None else row[0] or ""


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
            former_id = find_former_folder_id(principal, path[0][0]) if path else None
            if former_id is None:
                break
            folder_id = former_id
            names = (*(name for _, name in path), *names)
        else:
            return TrashOrigin(folder, names) if folder.permission == "write" else None
    return None


def _is_deleted_by(account_id: str) -> Expression:
    # The last two conditions must be written exactly as in the partial index.
    return (Entry.deleted_by == account_id) & SQL("deleted_by <> ''") & Entry.trashed_at.is_null(False)


@prepared.row(tuple[str | None])
def _find_deleted(entry_id: str, account_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.trashed_from_id).where(Entry.entry_id == entry_id, _is_deleted_by(account_id))
