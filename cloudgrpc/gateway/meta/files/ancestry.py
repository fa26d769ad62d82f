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


def trace_paths(entry_ids: Sequence[str], ancestry: Ancestry | None = None) -> dict[str, list[str]]:
    """Return the IDs from the root down to each entry. An entry in the trash counts as being where it was deleted."""
    known = ancestry or Ancestry()
    known.load(entry_ids)
    origins: dict[str, str] = {}
    top_ids = {known.list_ids_to_root(entry_id)[-1] for entry_id in entry_ids}
    while top_ids:
        found = dict(_list_trash_origins(sorted(top_ids)))
        origins |= found
        known.load(found.values())
        top_ids = {known.list_ids_to_root(folder_id)[-1] for folder_id in found.values()} - origins.keys()

    def trace(entry_id: str) -> list[str]:
        ids = known.list_ids_to_root(entry_id)
        while (folder_id := origins.get(ids[-1])) and folder_id not in ids:
            ids += known.list_ids_to_root(folder_id)
        return ids[::-1]

    return {entry_id: trace(entry_id) for entry_id in entry_ids}


@prepared.rows(tuple[str, str])
def _list_trash_origins(ids: Sequence[str]) -> ModelSelect[Entry]:
    """Select the trashed or kept entries among `ids`, each with the folder it was deleted from, if that exists."""
    folder = Entry.alias()
    query = Entry.select(Entry.entry_id, folder.entry_id).join(folder, on=(folder.entry_id == Entry.trashed_from_id))
    return query.where(Entry.entry_id.in_(ids), Entry.trashed_at.is_null(False) | Entry.kept_bytes.is_null(False))


@prepared.rows(tuple[str, str, str | None, int, int])
def _select_entries(ids: Sequence[str]) -> ModelSelect[Entry]:
    # Root folders are the only other parentless entries that aren't trashed or purged, and they have no name.
    is_unfinished_copy = Entry.parent.is_null() & Entry.trashed_at.is_null() & (Entry.name != "")
    is_purged = Entry.purged_at.is_null(False) | is_unfinished_copy
    query = Entry.select(Entry.entry_id, Entry.name, Entry.parent, is_purged, Entry.kept_bytes.is_null(False))
    return query.where(Entry.entry_id.in_(ids))
