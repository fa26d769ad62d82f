"""Find what a person deleted in other people's drives. It lies in the owner's trash, and the person may restore it."""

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
    """The folder that something was deleted from: `names` lead to it from the nearest folder that is still there."""

    nearest: Reached
    names: tuple[str, ...] = ()

    @property
    def seen_path(self) -> str:
        return "/".join([self.nearest.seen_path, *self.names])


def deleted_by(person: Person) -> Any:
    """Return the condition for the entries that the person moved to the trash of others."""
    # The last two conditions must be written exactly as in the partial index.
    return (Entry.deleted_by == person.account_id) & SQL("deleted_by <> ''") & Entry.trashed_at.is_null(False)


def owner_ids(person: Person) -> list[str]:
    return [one for (one,) in rows(Entry.select(Entry.account).distinct().where(deleted_by(person)))]


def origin(person: Person, folder_id: str) -> Origin | None:
    """Return the folder that the person deleted something from, or None if they may no longer change it.

    A folder that they deleted afterwards still counts. The search then continues at the folder from which that one was
    deleted, and collects the names on the way, until it reaches a live folder.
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
