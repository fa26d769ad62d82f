"""Look up the ancestors of many entries with few queries."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from peewee import ModelSelect


class Ancestry:
    """A cache of entries and their ancestors. Only valid within one transaction."""

    def __init__(self) -> None:
        # Maps each ID to the entry's name, its parent's ID, whether it's purged and whether it's a kept item.
        self._known: dict[str, tuple[str, str | None, bool, bool]] = {}

    def load(self, entry_ids: Iterable[str]) -> None:
        """Load these entries and all their ancestors into the cache."""
        missing = set(entry_ids) - self._known.keys()
        while missing:
            self._known |= {
                entry_id: (name, parent, bool(purged), bool(kept))
                for entry_id, name, parent, purged, kept in _select_entries(sorted(missing))
            }
            missing = {
                parent for entry_id in missing if (parent := self._known[entry_id][1]) is not None
            } - self._known.keys()

    def get_relative_names(self, entry_id: str, top_id: str) -> list[str] | None:
        """Return the names on the path from `top_id` to the entry, excluding the name of `top_id` itself.

        Return None if the entry isn't inside `top_id`.
        """
        names = []
        while entry_id != top_id:
            name, parent_id, *_ = self._known[entry_id]
            if parent_id is None:
                return None
            names.append(name)
            entry_id = parent_id
        return names[::-1]

    def list_ids_to_root(self, entry_id: str) -> list[str]:
        """Return the entry's ID, followed by the IDs of its ancestors."""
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

    def is_erased(self, entry_id: str) -> bool:
        """Return whether the entry is purged, and can't be restored as a kept item either (see `kept_items`)."""
        _, _, is_purged, is_kept = self._known[self.list_ids_to_root(entry_id)[-1]]
        return is_purged and not is_kept


@prepared.rows(tuple[str, str, str | None, int, int])
def _select_entries(ids: Sequence[str]) -> ModelSelect[Entry]:
    # Root folders are the only other parentless entries that aren't trashed or purged, and they have no name.
    is_unfinished_copy = Entry.parent.is_null() & Entry.trashed_at.is_null() & (Entry.name != "")
    is_purged = Entry.purged_at.is_null(False) | is_unfinished_copy
    query = Entry.select(Entry.entry_id, Entry.name, Entry.parent, is_purged, Entry.kept_bytes.is_null(False))
    return query.where(Entry.entry_id.in_(ids))
