"""Rename entries in a backup that have the same name as another entry in their folder.

A damaged index can hide a file, causing the client app to upload it again. The change log then contains both entries,
which an intact database would reject. Similarly, an export that skips a damaged segment can see a deleted file next to
its replacement.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.backups.backup_format import TableRows
from cloudgrpc.core.files.paths import find_free_name, name_key

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.core.backups.backup_format import BackupHeader


class DuplicateNames:
    """Finds duplicate names in one pass over a backup. The first entry keeps its name; the rest get a number."""

    def __init__(self, parts: Iterable[BackupHeader | TableRows]) -> None:
        # Hashes use far less memory than a million names would. A collision only causes an unnecessary rename.
        self._taken = set[int]()
        self.entry_ids = set[str]()
        for part in parts:
            for entry, _ in _iter_live_entries(part):
                path_hash = hash((entry["parent_id"], entry["name_key"]))
                if path_hash in self._taken:
                    self.entry_ids.add(entry["entry_id"])
                self._taken.add(path_hash)

    def rename(self, parts: Iterable[BackupHeader | TableRows]) -> Iterator[BackupHeader | TableRows]:
        """Yield the parts of the same backup, with the duplicates renamed."""
        for part in parts:
            for entry, row in _iter_live_entries(part):
                if entry["entry_id"] in self.entry_ids:
                    name = self._reserve_unique_name(entry["parent_id"], entry["name"])
                    changes = {"name": name, "name_key": name_key(name), "sort_key": sort_key(name)}
                    row[:] = [changes.get(column, value) for column, value in entry.items()]
            yield part

    def _reserve_unique_name(self, parent_id: str, name: str) -> str:
        unique = find_free_name(name, lambda other: hash((parent_id, name_key(other))) in self._taken)
        self._taken.add(hash((parent_id, name_key(unique))))
        return unique


def _iter_live_entries(part: BackupHeader | TableRows) -> Iterator[tuple[dict[str, Any], list[Any]]]:
    """Yield each entry that has a parent folder, both as a dict keyed by column name and as the raw row."""
    if isinstance(part, TableRows) and part.heading.table == "entry":
        for row in part.rows:
            entry = dict(zip(part.heading.columns, row, strict=True))
            if entry["parent_id"] is not None:
                yield entry, row
