"""Handle remote names that the local disk can't store during a sync.

The server is case-sensitive and allows almost any character, but many file systems don't. A download has to skip such
names, and a later upload must not mistake the missing files for deletions.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.disk_names import SYMLINKS_UNSUPPORTED, DiskFolder, fold_name, format_name_clash_reason
from cloudgrpc.core.files.sync import SyncAction, SyncItemKind, SyncStep, is_within, sort_steps
from cloudgrpc.system import files

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.client.transfers.sync_sides import LocalSide
    from cloudgrpc.core.files.sync import Key, SyncItem


def skip_unstorable(steps: Sequence[SyncStep], local: LocalSide) -> list[SyncStep]:
    """Adjust a download's steps to skip names that the disk can't store, giving a reason for each.

    If the disk can't tell a new name apart from one that is due to be deleted, the deletion runs first.
    """
    unstorable, blocking = _find_conflicts(steps, local)
    adjusted = [step for step in steps if not (unstorable and is_within(step.item.key, unstorable))]
    # Report an unstorable folder once, and drop its contents silently.
    for step in steps:
        if step.item.key in unstorable:
            adjusted.append(SyncStep(SyncAction.LEAVE, step.item, reason=unstorable[step.item.key]))
    # CLEAR deletes like DELETE, but runs before the steps that create anything.
    return sort_steps(
        replace(step, action=SyncAction.CLEAR) if step.item.key in blocking else step for step in adjusted
    )


def _find_conflicts(steps: Sequence[SyncStep], local: LocalSide) -> tuple[dict[Key, str], set[Key]]:
    """Return the new items that can't be stored (with reasons), and the deleted items blocking a new name."""
    new_by_folder = _group_by_folder(step.item for step in steps if step.action in {SyncAction.MAKE, SyncAction.SEND})
    present_by_folder = _group_by_folder(local.items) if new_by_folder else {}
    to_delete = {step.item.key for step in steps if step.action is SyncAction.DELETE}
    unstorable: dict[Key, str] = {}
    blocking: set[Key] = set()
    for folder_key, new_items in new_by_folder.items():
        # An unstorable folder is skipped whole, so its contents need no checks.
        if unstorable and is_within(folder_key, unstorable):
            continue
        folder = _parent_folder(new_items[0], local)
        present = present_by_folder.get(folder_key, [])
        kept_items = [item for item in present if item.key not in to_delete]
        deleted_items = [item for item in present if item.key in to_delete]

        errors = folder.find_name_errors(_names(new_items), _names(kept_items))
        for item in new_items:
            if reason := errors.get(item.names[-1]):
                unstorable[item.key] = reason

        # On a case-insensitive disk, an old "A" has to be deleted before a new "a" can be created.
        if not deleted_items:
            continue
        new_folded_names = {fold_name(item.names[-1]) for item in new_items if item.key not in unstorable}
        for item in deleted_items:
            if fold_name(item.names[-1]) in new_folded_names and folder.ignores_case:
                blocking.add(item.key)
    return unstorable, blocking


def protect_unstorable(remote_items: Sequence[SyncItem], local: LocalSide) -> dict[Key, SyncStep]:
    """Return a LEAVE (skip) step for each remote item that is only missing locally because the disk can't store it.

    Without these steps, an upload would assume that the user had deleted the items, and delete them on the server too.
    """
    local_keys = {item.key for item in local.items}
    steps: dict[Key, SyncStep] = {}
    for folder_key, items in _group_by_folder(remote_items).items():
        missing = [item for item in items if item.key not in local_keys and item.kind is not SyncItemKind.EXCLUDED]
        if not missing:
            continue
        # A folder's LEAVE step already covers everything below it.
        if steps and is_within(folder_key, steps):
            continue
        reasons = _parent_folder(items[0], local).explain_missing(_names(items), _names(missing))
        for item in missing:
            is_unsupported_link = item.attributes.link_target and not files.HAS_LINKS
            reason = SYMLINKS_UNSUPPORTED if is_unsupported_link else reasons.get(item.names[-1])
            if reason:
                steps[item.key] = SyncStep(SyncAction.LEAVE, item, reason=reason)
    return steps


def protect_case_clashes(
    steps: Sequence[SyncStep], remote_items: Sequence[SyncItem], local: LocalSide
) -> list[SyncStep]:
    """Adjust an upload's steps to avoid deleting items whose name exists locally in a different case.

    If the server has "A" and the disk has "a", a download may simply have skipped "A", so no one deleted it.
    Alternatively, the user may have renamed "A" to "a". In that case the steps move all of its content, and the
    deletion goes ahead.
    """
    reasons = _find_clashing_deletions(steps, local)
    if not reasons:
        return sort_steps(steps)

    # Find what can't be deleted without losing data: non-empty files that no step moves, and the folders above them.
    moved = {step.origin.key for step in steps if step.action is SyncAction.MOVE and step.origin}
    keys_with_unmoved_content: set[Key] = set()
    for item in remote_items:
        if item.size and item.key not in moved:
            keys_with_unmoved_content.update(item.key[:length] for length in range(len(item.key) + 1))

    adjusted = []
    for step in steps:
        key = step.item.key
        if key in reasons and key in keys_with_unmoved_content:
            adjusted.append(SyncStep(SyncAction.LEAVE, step.item, reason=reasons[key]))
        else:
            adjusted.append(step)
    return sort_steps(adjusted)


def _find_clashing_deletions(steps: Sequence[SyncStep], local: LocalSide) -> dict[Key, str]:
    """Return a reason for each pending deletion whose path the disk can't tell apart from a local item's."""
    # A key is a tuple of path components. The synced folder's own key is empty, so it has no name that could clash.
    to_delete = [step.item for step in steps if step.action is SyncAction.DELETE and step.item.key]
    if not to_delete:
        return {}
    local_keys = {item.key for item in local.items}
    names_by_folded_path = {(key[:-1], fold_name(key[-1])): key[-1] for key in local_keys if key}

    reasons = {}
    for item in to_delete:
        # The clash may be in a parent folder's name, so check the first path component that is missing locally.
        depth = next(depth for depth in range(len(item.key)) if item.key[: depth + 1] not in local_keys)
        clashing_name = names_by_folded_path.get((item.key[:depth], fold_name(item.key[depth])))
        if clashing_name and DiskFolder(local.path_of(item.names[:depth])).ignores_case:
            reasons[item.key] = format_name_clash_reason(clashing_name)
    return reasons


def _parent_folder(item: SyncItem, local: LocalSide) -> DiskFolder:
    return DiskFolder(local.path_of(item.names[:-1]))


def _names(items: Iterable[SyncItem]) -> list[str]:
    return [item.names[-1] for item in items]


def _group_by_folder(items: Iterable[SyncItem]) -> dict[Key, list[SyncItem]]:
    """Group items by their folder's key, with parent folders before their subfolders."""
    groups: dict[Key, list[SyncItem]] = defaultdict(list)
    for item in items:
        if item.names:
            groups[item.key[:-1]].append(item)
    return dict(sorted(groups.items(), key=lambda group: len(group[0])))
