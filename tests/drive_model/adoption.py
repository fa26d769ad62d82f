"""Update the model to match the server's tree, for operations where the server can choose the result.

The invariant checks then verify the server's result: nothing may appear that the model doesn't know about, and no
version may be lost.
"""

from __future__ import annotations

from collections import Counter
from datetime import datetime
from typing import TYPE_CHECKING

from drive_model import kept_items, trees
from drive_model.invariants import require
from drive_model.model import Version

if TYPE_CHECKING:
    from drive_model.history import ModelHistory
    from drive_model.model import Entry


def adopt_tree(history: ModelHistory, owner: str) -> None:
    tree = trees.from_gateway(history.drive, history.users[owner])
    entries = history.model.entries
    for entry_id, item in tree.items():
        require(entry_id in entries, 1, f"{item} was permanently deleted, or was never there")
        entry = entries[entry_id]
        entry.parent_id = item.parent_id
        entry.name = item.name
        entry.trashed_at_s = None
        if not entry.is_folder and item.version_number != entry.versions[-1].number:
            _adopt_version_numbers(history, entry)
    if tree.keys() != {entry.entry_id for entry in history.model.live_entries(owner)}:
        for trashed in history.own_trash(owner):
            entries[trashed.file_id].trashed_at_s = datetime.fromisoformat(trashed.deleted_at).timestamp()
    difference = trees.describe_difference(trees.from_model(history.model, owner), tree)
    require(not difference, 1, f"{owner}'s drive {difference}")


def adopt_rewound_kept_items(history: ModelHistory, owner: str) -> None:
    """Record the kept items that a rewind has brought back. Call this before `adopt_tree`."""
    model = history.model
    if not model.kept_items(owner):
        return
    tree = trees.from_gateway(history.drive, history.users[owner])
    trashed_ids = {trashed.file_id for trashed in history.own_trash(owner)}
    for item in model.kept_items(owner):
        if item.top.entry_id in trashed_ids or any(entry.entry_id in tree for entry in item.entries):
            model.revive(item)
    kept_ids = kept_items.list_ids(history.drive, history.users[owner])
    for item in model.kept_items(owner):
        if item.replaced_file_id in tree and item.top.entry_id not in kept_ids:
            listed = history.call(owner, "ListVersions", file_id=item.replaced_file_id).versions
            known = model.entries[item.replaced_file_id].versions
            # Compare counts, because the file may have the same content in another version.
            new_sizes = Counter(info.file_size for info in listed) - Counter(len(version.content) for version in known)
            if any(len(version.content) in new_sizes for version in item.top.versions):
                model.return_versions(item)


def _adopt_version_numbers(history: ModelHistory, file: Entry) -> None:
    """Update a file's version numbers in the model, since a rewind gives an earlier version the next number."""
    listed = history.call(file.owner, "ListVersions", file_id=file.entry_id).versions
    sizes = {info.version: info.file_size for info in listed}
    remaining = [version for version in file.versions if version.number in sizes]
    removed = [version for version in file.versions if version.number not in sizes]
    contents = {len(version.content): version.content for version in file.versions}
    for number in sorted(sizes.keys() - {version.number for version in remaining}):
        require(sizes[number] in contents, 1, f"{file.name} has a version of {sizes[number]} bytes that nobody wrote")
        remaining.append(Version(number, contents[sizes[number]]))
    kept_contents = {version.content for version in remaining}
    lost = [version.number for version in removed if version.is_promised and version.content not in kept_contents]
    require(not lost, 1, f"the rewind deleted the versions {lost} of {file.name}")
    file.versions = remaining
    file.apply_version_limit()
