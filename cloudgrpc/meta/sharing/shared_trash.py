"""Find items a user deleted from other people's drives. They're in the owner's trash, but the user can restore them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL

from cloudgrpc.errors import Missing
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person, Reached


@dataclass(frozen=True)
class Origin:
    """The folder an item was deleted from. `names` is the path to it from the nearest folder that still exists."""

    nearest: Reached
    names: tuple[str, ...] = ()

    @property
    def seen_path(self) -> str:
        return "/".join([self.nearest.seen_path, *self.names])


def deleted_by(person: Person) -> Any:
    """Return the SQL condition for entries that the person moved to other people's trash."""
    # The last two conditions must be written exactly as in the partial index.
    return (Entry.deleted_by == person.account_id) & SQL("deleted_by <> ''") & Entry.trashed_at.is_null(False)


def owner_ids(person: Person) -> list[str]:
    return [one for (one,) in rows(Entry.select(Entry.account).distinct().where(deleted_by(person)))]


def origin(person: Person, folder_id: str) -> Origin | None:
    """Return the folder that the person deleted an item from, or None if they can no longer edit it.

    The folder still counts if they later deleted it too. In that case, the search moves on to the folder it was deleted
    from, collecting names along the way until it reaches a live folder.
    """
    names: tuple[str, ...] = ()
    for _ in range(tree.MAX_STEPS):
        try:
            folder = tree.reach_folder(person, folder_id)
        except Missing:
            way = tree.way_from_top(folder_id)
            top = Entry.get_or_none(Entry.entry_id == way[0][0], deleted_by(person)) if way else None
            if top is None:
                break
            folder_id = top.trashed_from_id or ""
            names = (*(name for _, name in way), *names)
        else:
            return Origin(folder, names) if folder.permission == "write" else None
    return None
