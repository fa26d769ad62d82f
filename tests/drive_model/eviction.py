"""Check what a write to a full drive has deleted against what the manual says that it may delete.

The model doesn't predict which of the allowed items go.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from drive_model.invariants import require

if TYPE_CHECKING:
    from drive_model.history import ModelHistory
    from drive_model.model import ClusterModel, Entry


@dataclass
class Allowance:
    """What a write may delete to make room. By default, that's nothing."""

    versions: set[tuple[str, int]] = field(default_factory=set)  # file IDs and version numbers
    includes_trash: bool = False


def find_allowance(model: ClusterModel, file: Entry) -> Allowance:
    """Return what the owner's next version of a file may displace."""
    min_bytes, _ = model.used_bytes(file.owner)
    is_over_quota = min_bytes > model.quota_bytes(file.owner)
    may_auto_free = model.accounts[file.owner].has_auto_free and not is_over_quota
    allowance = Allowance(includes_trash=may_auto_free)
    for entry in model.files(file.owner) if may_auto_free else [file]:
        allowance.versions.update((entry.entry_id, version.number) for version in entry.versions[:-1])
    if may_auto_free and file.versions and not file.versions[-1].is_by_member:
        allowance.versions.add((file.entry_id, file.versions[-1].number))
    return allowance


def adopt_deletions(history: ModelHistory, owner: str, allowance: Allowance) -> None:
    """Check that the drive has lost nothing beyond the allowance, and remove what it has lost from the model."""
    model = history.model
    trashed_ids = {trashed.file_id for trashed in history.own_trash(owner)}
    for entry in model.trash(owner):
        if entry.entry_id not in trashed_ids:
            require(allowance.includes_trash, 1, f"{entry.name} was deleted from {owner}'s trash")
            model.purge(entry)
    for file in model.files(owner):
        numbers = list_version_numbers(history, file)
        for version in file.versions:
            may_be_gone = not version.is_promised or (file.entry_id, version.number) in allowance.versions
            message = f"version {version.number} of {owner}'s {model.path(file)} was deleted"
            require(version.number in numbers or may_be_gone, 1, message)
        file.versions = [version for version in file.versions if version.number in numbers]


def list_version_numbers(history: ModelHistory, file: Entry) -> set[int]:
    return {info.version for info in history.call(file.owner, "ListVersions", file_id=file.entry_id).versions}
