"""Keep a sync away from the names that the drive has and the local disk cannot hold.

The drive tells "a" from "A" and allows nearly every character, but many disks do not. A download must skip such names.
A later upload must then not mistake their absence for a deletion.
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
    """Return the steps of a download, in which those that the disk cannot take are left out with a reason.

    If the disk cannot tell a new name from one that is to be deleted, the deletion comes first.
    """
    unfit, in_the_way = _conflicts(steps, local)
    adjusted = [step for step in steps if not (unfit and is_within(step.item.key, unfit))]
    # An unfit folder is reported once, and its contents are dropped silently.
    for step in steps:
        if step.item.key in unfit:
            adjusted.append(Step(Action.LEAVE, step.item, reason=unfit[step.item.key]))
    # CLEAR deletes like DELETE, but runs before the steps that create anything.
    return in_order(replace(step, action=Action.CLEAR) if step.item.key in in_the_way else step for step in adjusted)


def _conflicts(steps: Sequence[Step], local: LocalSide) -> tuple[dict[Key, str], set[Key]]:
    """Return the new items that the disk cannot take, with reasons, and the deleted items that block a new name."""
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
    """Return a step that spares each item of the drive that is missing here only because the disk cannot hold it."""
    local_keys = {item.key for item in local.items}
    steps: dict[Key, Step] = {}
    for folder_key, items in _by_folder(drive).items():
        missing = [item for item in items if item.key not in local_keys and item.kind is not Kind.EXCLUDED]
        if not missing:
            continue
        # The step for an excused folder covers everything below it.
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
    """Return the steps of an upload, without the deletion of items whose name exists locally in another case.

    If the drive has "A" and the disk has its twin "a", a download may have skipped "A", so nobody has deleted it. But
    the user may also have renamed "A" to "a". Then the steps move all of its content, and the deletion stays.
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
    """Return a reason for each item to delete whose path the disk cannot tell from that of a local item."""
    deleted = [step.item for step in steps if step.action is Action.DELETE and step.item.key]
    if not deleted:
        return {}
    local_keys = {item.key for item in local.items}
    names_by_folded_path = {(key[:-1], folded(key[-1])): key[-1] for key in local_keys if key}

    reasons = {}
    for item in deleted:
        # The twin can be that of a folder above the item, so look at the first name in its path that is missing here.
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
    """Group items by the key of their folder. A folder's group comes before the groups of the folders in it."""
    groups: dict[Key, list[Item]] = defaultdict(list)
    for item in items:
        if item.names:
            groups[item.key[:-1]].append(item)
    return dict(sorted(groups.items(), key=lambda group: len(group[0])))
