"""Handle remote names that the local disk can't store during a sync.

The server is case-sensitive and allows almost any character, but many file systems don't. A download has to skip such
names, and a later upload must not mistake the missing files for deletions.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.disk_names import NO_LINKS, DiskFolder, folded, twin_words
from cloudgrpc.core.files.sync import Action, Kind, Step, in_order, is_within
from cloudgrpc.system import files

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.client.transfers.sync_sides import LocalSide
    from cloudgrpc.core.files.sync import Item, Key


def fitting(steps: Sequence[Step], local: LocalSide) -> list[Step]:
    """Adjust a download's steps to skip names that the disk can't store, giving a reason for each.

    If the disk can't tell a new name apart from one that is due to be deleted, the deletion runs first.
    """
    unfit, in_the_way = _conflicts(steps, local)
    adjusted = [step for step in steps if not (unfit and is_within(step.item.key, unfit))]
    # Report an unstorable folder once, and drop its contents silently.
    for step in steps:
        if step.item.key in unfit:
            adjusted.append(Step(Action.LEAVE, step.item, reason=unfit[step.item.key]))
    # CLEAR deletes like DELETE, but runs before the steps that create anything.
    return in_order(replace(step, action=Action.CLEAR) if step.item.key in in_the_way else step for step in adjusted)


def _conflicts(steps: Sequence[Step], local: LocalSide) -> tuple[dict[Key, str], set[Key]]:
    """Return the new items that can't be stored (with reasons), and the deleted items blocking a new name."""
    new_by_folder = _by_folder(step.item for step in steps if step.action in {Action.MAKE, Action.SEND})
    present_by_folder = _by_folder(local.items) if new_by_folder else {}
    deleted = {step.item.key for step in steps if step.action is Action.DELETE}
    unfit: dict[Key, str] = {}
    in_the_way: set[Key] = set()
    for folder_key, new_items in new_by_folder.items():
        if unfit and is_within(folder_key, unfit):
            continue
        folder = _folder_of(new_items[0], local)
        present = present_by_folder.get(folder_key, [])
        staying = [item for item in present if item.key not in deleted]
        leaving = [item for item in present if item.key in deleted]

        faults = folder.faults(_names(new_items), _names(staying))
        for item in new_items:
            if fault := faults.get(item.names[-1]):
                unfit[item.key] = fault

        if not leaving:
            continue
        arriving_names = {folded(item.names[-1]) for item in new_items if item.key not in unfit}
        for item in leaving:
            if folded(item.names[-1]) in arriving_names and folder.ignores_case:
                in_the_way.add(item.key)
    return unfit, in_the_way


def excused(drive: Sequence[Item], local: LocalSide) -> dict[Key, Step]:
    """Return a LEAVE step for each remote item that is only missing because the disk can't store it."""
    local_keys = {item.key for item in local.items}
    steps: dict[Key, Step] = {}
    for folder_key, items in _by_folder(drive).items():
        missing = [item for item in items if item.key not in local_keys and item.kind is not Kind.EXCLUDED]
        if not missing:
            continue
        # A folder's LEAVE step already covers everything below it.
        if steps and is_within(folder_key, steps):
            continue
        excuses = _folder_of(items[0], local).excuses(_names(items), _names(missing))
        for item in missing:
            is_unsupported_link = item.attributes.link_target and not files.HAS_LINKS
            reason = NO_LINKS if is_unsupported_link else excuses.get(item.names[-1])
            if reason:
                steps[item.key] = Step(Action.LEAVE, item, reason=reason)
    return steps


def sparing_twins(steps: Sequence[Step], drive: Sequence[Item], local: LocalSide) -> list[Step]:
    """Adjust an upload's steps to avoid deleting items whose name exists locally in a different case.

    If the server has "A" and the disk has "a", a download may simply have skipped "A", so no one deleted it.
    Alternatively, the user may have renamed "A" to "a". In that case the steps move all of its content, and the
    deletion goes ahead.
    """
    reasons = _deletions_with_twins(steps, local)
    if not reasons:
        return in_order(steps)

    moved = {step.origin.key for step in steps if step.action is Action.MOVE and step.origin}
    holding_unmoved_content: set[Key] = set()
    for item in drive:
        if item.size and item.key not in moved:
            holding_unmoved_content.update(item.key[:length] for length in range(len(item.key) + 1))

    adjusted = []
    for step in steps:
        key = step.item.key
        if key in reasons and key in holding_unmoved_content:
            adjusted.append(Step(Action.LEAVE, step.item, reason=reasons[key]))
        else:
            adjusted.append(step)
    return in_order(adjusted)


def _deletions_with_twins(steps: Sequence[Step], local: LocalSide) -> dict[Key, str]:
    """Return a reason for each pending deletion whose path the disk can't tell apart from a local item's."""
    deleted = [step.item for step in steps if step.action is Action.DELETE and step.item.key]
    if not deleted:
        return {}
    local_keys = {item.key for item in local.items}
    names_by_folded_path = {(key[:-1], folded(key[-1])): key[-1] for key in local_keys if key}

    reasons = {}
    for item in deleted:
        # The clash may be in a parent folder's name, so check the first path component that is missing locally.
        depth = next(depth for depth in range(len(item.key)) if item.key[: depth + 1] not in local_keys)
        twin = names_by_folded_path.get((item.key[:depth], folded(item.key[depth])))
        if twin and DiskFolder(local.path_of(item.names[:depth])).ignores_case:
            reasons[item.key] = twin_words(twin)
    return reasons


def _folder_of(item: Item, local: LocalSide) -> DiskFolder:
    return DiskFolder(local.path_of(item.names[:-1]))


def _names(items: Iterable[Item]) -> list[str]:
    return [item.names[-1] for item in items]


def _by_folder(items: Iterable[Item]) -> dict[Key, list[Item]]:
    """Group items by their folder's key, with parent folders before their subfolders."""
    groups: dict[Key, list[Item]] = defaultdict(list)
    for item in items:
        if item.names:
            groups[item.key[:-1]].append(item)
    return dict(sorted(groups.items(), key=lambda group: len(group[0])))
