"""Find the folders above many entries with few queries."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.meta import prepared
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence


class Ancestry:
    """A cache of entries and the folders above them. Use it only within one transaction."""

    def __init__(self) -> None:
        # For each ID, this holds the name, the parent's ID, and whether the entry is purged.
        self._known: dict[str, tuple[str, str | None, bool]] = {}

    def learn(self, entry_ids: Iterable[str]) -> None:
        """Read these entries and all folders above them."""
        wanted = set(entry_ids) - self._known.keys()
        while wanted:
            self._known |= {one: (name, parent, bool(purged)) for one, name, parent, purged in _links(sorted(wanted))}
            wanted = {parent for one in wanted if (parent := self._known[one][1]) is not None} - self._known.keys()

    def names_below(self, entry_id: str, top_id: str) -> list[str] | None:
        """Return the names on the path from `top_id` to the entry, without the name of `top_id` itself.

        Return None if the entry is not below `top_id`.
        """
        names = []
        while entry_id != top_id:
            name, parent_id, _ = self._known[entry_id]
            if parent_id is None:
                return None
            names.append(name)
            entry_id = parent_id
        return names[::-1]

    def ids_upwards(self, entry_id: str) -> list[str]:
        """Return the ID of the entry, followed by those of the folders above it."""
        ids = [entry_id]
        while (parent_id := self._known[ids[-1]][1]) is not None:
            ids.append(parent_id)
        return ids

    def is_purged(self, entry_id: str) -> bool:
        """Return whether the entry was permanently deleted, alone or with a folder above it.

        The entries of an unfinished copy count as deleted too, because they don't exist for the user yet.
        """
        while (parent_id := self._known[entry_id][1]) is not None:
            entry_id = parent_id
        return self._known[entry_id][2]


@prepared.rows(tuple[str, str, str | None, int])
def _links(ids: Sequence[str]) -> Any:
    # The only other entry without a parent that is neither trashed nor purged is a root folder, which has no name.
    is_unfinished_copy = Entry.parent.is_null() & Entry.trashed_at.is_null() & (Entry.name != "")
    query = Entry.select(Entry.entry_id, Entry.name, Entry.parent, Entry.purged_at.is_null(False) | is_unfinished_copy)
    return query.where(Entry.entry_id.in_(ids))
