"""Update the model to match the server's tree, for operations where the server can choose the result.

The invariants then check that choice: nothing may appear that the model doesn't know about, and no version may be lost.
"""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING

from drive_model import trees
from drive_model.invariants import require
from drive_model.model import Version

if TYPE_CHECKING:
    from drive_model.history import History
    from drive_model.model import Entry


def adopt_tree(history: History, owner: str) -> None:
    tree = trees.listed(history.drive, history.users[owner])
    entries = history.model.entries
    for entry_id, item in tree.items():
        require(entry_id in entries, 1, f"{item} was permanently deleted, or was never there")
        entry = entries[entry_id]
        entry.parent_id = item.parent_id
        entry.name = item.name
        entry.trashed_at_s = None
        if not entry.is_folder and item.version_number != entry.versions[-1].number:
            _adopt_numbers(history, entry)
    if tree.keys() != {entry.entry_id for entry in history.model.live(owner)}:
        for trashed in history.own_trash(owner):
            entries[trashed.file_id].trashed_at_s = datetime.fromisoformat(trashed.deleted_at).timestamp()
    difference = trees.difference(trees.expected(history.model, owner), tree)
    require(not difference, 1, f"{owner}'s drive {difference}")


def _adopt_numbers(history: History, file: Entry) -> None:
    """Update a file's version numbers in the model, since a rewind gives an earlier version the next number."""
    listed = history.call(file.owner, "ListVersions", file_id=file.entry_id).versions
    sizes = {one.version: one.file_size for one in listed}
    staying = [version for version in file.versions if version.number in sizes]
    others = [version for version in file.versions if version.number not in sizes]
    contents = {len(version.content): version.content for version in file.versions}
    for number in sorted(sizes.keys() - {version.number for version in staying}):
        require(sizes[number] in contents, 1, f"{file.name} has a version of {sizes[number]} bytes that nobody wrote")
        staying.append(Version(number, contents[sizes[number]]))
    kept = {version.content for version in staying}
    lost = [version.number for version in others if version.is_promised and version.content not in kept]
    require(not lost, 1, f"the rewind deleted the versions {lost} of {file.name}")
    file.versions = staying
    file.apply_version_limit()
