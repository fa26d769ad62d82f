"""Steps that list what takes up space in a drive, and delete duplicates."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from grpc import StatusCode

from drive_model.history import step
from drive_model.invariants import require
from drive_model.model import SIDECAR_EXTENSION

if TYPE_CHECKING:
    from drive_model.history import ModelHistory


@step(0.5)
def list_largest_files(history: ModelHistory) -> None:
    check_largest_files(history, history.owner())


def check_largest_files(history: ModelHistory, owner: str) -> None:
    history.say(f"{owner} lists the largest files")
    files = {file.entry_id: file for file in history.model.files(owner) if file.content and not file.is_backup_file}
    listed = history.call(owner, "ListLargestFiles", page_size=200).files
    require(sorted(item.file.file_id for item in listed) == sorted(files), 1, "other files are listed than exist")
    for item in listed:
        versions = files[item.file.file_id].versions
        min_bytes = sum(len(version.content) for version in versions if version.is_promised)
        max_bytes = sum(len(version.content) for version in versions)
        require(min_bytes <= item.freed_bytes <= max_bytes, 4, f"{item.path} would not free {item.freed_bytes} bytes")
    history.check()


@step(0.5)
def list_duplicates(history: ModelHistory) -> None:
    owner = history.owner()
    history.say(f"{owner} lists the duplicates")
    by_content = defaultdict(list)
    for file in history.model.files(owner):
        # Sidecar files don't count as duplicates, because each photo needs its own.
        if file.ending != SIDECAR_EXTENSION and not file.is_backup_file:
            by_content[file.content].append(file.entry_id)
    expected = sorted(sorted(ids) for content, ids in by_content.items() if content and len(ids) > 1)
    groups = history.call(owner, "ListDuplicates", page_size=200).groups
    listed = sorted(sorted(item.file.file_id for item in group.files) for group in groups)
    require(listed == expected, 4, f"the duplicates are {expected}, but {listed} are listed")
    history.check()


@step(1.5)
def trash_duplicate(history: ModelHistory) -> None:
    """Delete a file as a duplicate of one that may have since changed or been deleted, as a stale tab would."""
    model = history.model
    owner = history.owner()
    file = history.pick(model.files(owner))
    others = [entry for entry in model.owned_entries(owner) if entry is not file and not entry.is_folder]
    once_identical = [entry for entry in others if any(version.content == file.content for version in entry.versions)]
    kept = history.pick(once_identical or others)
    history.say(f"{owner} deletes {model.path(file)} as a duplicate of {model.path(kept)}")

    def delete() -> object:
        return history.call(owner, "TrashDuplicate", file_id=file.entry_id, kept_file_id=kept.entry_id)

    if model.is_live(kept) and kept.content == file.content and not kept.is_backup_file:
        delete()
        kept.is_hidden = kept.is_hidden or file.is_hidden
        file.trashed_at_s = history.drive.now_s
    else:
        require(history.attempt(delete, StatusCode.ABORTED) is None, 1, "the last copy was deleted")
    history.check()
