"""Keep a sync away from what the drive has and the local disk cannot hold."""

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

    If the disk takes a new name for one that is to be deleted, the deletion comes first.
    """
    new = _by_folder(step.item for step in steps if step.action in {Action.MAKE, Action.SEND})
    here = _by_folder(local.items) if new else {}
    going = {step.item.key for step in steps if step.action is Action.DELETE}
    unfit: dict[Key, str] = {}
    in_the_way: set[Key] = set()
    for key, items in new.items():
        if unfit and is_within(key, unfit):
            continue
        folder = DiskFolder(local.path_of(items[0].names[:-1]))
        present = here.get(key, [])
        staying = [item.names[-1] for item in present if item.key not in going]
        faults = folder.faults([item.names[-1] for item in items], staying)
        unfit |= {item.key: faults[item.names[-1]] for item in items if item.names[-1] in faults}
        if leaving := [item for item in present if item.key in going]:
            wanted = {folded(item.names[-1]) for item in items if item.key not in unfit}
            in_the_way |= {item.key for item in leaving if folded(item.names[-1]) in wanted and folder.ignores_case}
    kept = [step for step in steps if not (unfit and is_within(step.item.key, unfit))]
    left = [Step(Action.LEAVE, step.item, reason=unfit[step.item.key]) for step in steps if step.item.key in unfit]
    return in_order(replace(step, action=Action.CLEAR) if step.item.key in in_the_way else step for step in kept + left)


def excused(drive: Sequence[Item], local: LocalSide) -> dict[Key, Step]:
    """Return a step for each item of the drive that no download could have brought. Nobody has deleted these."""
    here = {item.key for item in local.items}
    steps: dict[Key, Step] = {}
    for key, items in _by_folder(drive).items():
        missing = [item for item in items if item.key not in here and item.kind is not Kind.EXCLUDED]
        if not missing or (steps and is_within(key, steps)):
            continue
        folder = DiskFolder(local.path_of(items[0].names[:-1]))
        excuses = folder.excuses([item.names[-1] for item in items], [item.names[-1] for item in missing])
        for item in missing:
            is_lost_link = item.attributes.link_target and not files.HAS_LINKS
            if reason := NO_LINKS if is_lost_link else excuses.get(item.names[-1]):
                steps[item.key] = Step(Action.LEAVE, item, reason=reason)
    return steps


def sparing_twins(steps: Sequence[Step], drive: Sequence[Item], local: LocalSide) -> list[Step]:
    """Return the steps of an upload, without deleting what has a local name in another case.

    A download has skipped that, unless somebody has changed the case here. Then the steps move all of its content.
    """
    going = [step.item for step in steps if step.action is Action.DELETE and step.item.key]
    here = {item.key for item in local.items}
    twins = {(key[:-1], folded(key[-1])): key[-1] for key in here if key} if going else {}
    reasons: dict[Key, str] = {}
    for item in going:
        shared = next(end for end in range(len(item.key)) if item.key[: end + 1] not in here)
        twin = twins.get((item.key[:shared], folded(item.key[shared])))
        if twin and DiskFolder(local.path_of(item.names[:shared])).ignores_case:
            reasons[item.key] = twin_words(twin)
    moved = {step.origin.key for step in steps if step.action is Action.MOVE and step.origin}
    unmoved = [item.key for item in drive if item.size and item.key not in moved] if reasons else []
    kept = {key[:end] for key in unmoved for end in range(len(key) + 1)} & reasons.keys()
    return in_order(
        Step(Action.LEAVE, step.item, reason=reasons[step.item.key]) if step.item.key in kept else step
        for step in steps
    )


def _by_folder(items: Iterable[Item]) -> dict[Key, list[Item]]:
    """Group items by the key of their folder. A folder's group comes before the groups of the folders in it."""
    groups: dict[Key, list[Item]] = defaultdict(list)
    for item in items:
        if item.names:
            groups[item.key[:-1]].append(item)
    return dict(sorted(groups.items(), key=lambda group: len(group[0])))
