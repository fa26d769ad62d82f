"""Move an entry to another person's drive. An entry never changes its owner, so this is a copy and a deletion."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.files import changes, folder_copies, preconditions, saves, tree
from cloudgrpc.gateway.meta.files.copying import CopyTarget

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.changes import MoveTarget
    from cloudgrpc.gateway.meta.files.folder_copies import Draft
    from cloudgrpc.gateway.meta.files.tree import DriveLimits, Principal


def move(
    principal: Principal, entry_id: str, target: MoveTarget, limits: DriveLimits, draft: Draft | None
) -> tuple[str, str]:
    """Atomically copy an entry and move the original to its owner's trash. Return the copy's ID and path.

    Raises: see `copying.copy` and `changes.trash`.
    """
    folder_id = target.folder_id or ""
    tree.lock([tree.resolve_entry(principal, entry_id).owner_id, tree.resolve_folder(principal, folder_id).owner_id])
    source = tree.resolve_entry(principal, entry_id).check_movable("file_id")
    changes.check_version(source.version_id, source.name, target.expected_version)
    preconditions.check(target.expected_path, lambda: source.path, source.name)
    # While a large folder was being copied, a file may have been added, which would end up only in the trash, or
    # deleted, which would arrive anyway.
    if draft:
        folder_copies.check_source_unchanged(draft)
    copy = saves.copy(principal, entry_id, CopyTarget(folder_id, target.name, draft=draft, is_move=True), limits)
    saves.delete_original(principal, source, copy.entry_id, limits)
    return copy.entry_id, tree.resolve_entry(principal, copy.entry_id).path
