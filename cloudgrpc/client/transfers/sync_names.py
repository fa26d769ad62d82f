"""Handle remote names that the local disk can't store or tell apart during a sync.

The server is case-sensitive and allows almost any character, but many file systems don't. A download has to skip such
names, and a later upload must not mistake the missing files for deletions.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.disk_names import SYMLINKS_UNSUPPORTED, DiskFolder, fold_name
from cloudgrpc.client.transfers.folder_download import with_time
from cloudgrpc.common.system import files
from cloudgrpc.core.files.sync import SyncAction, SyncItemKind, SyncStep, is_within, sort_steps
from cloudgrpc.core.files.sync_case import CaseMatcher, CaseMatches
from cloudgrpc.core.units import parse_unix_ms

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.transfers.sync_drive import DriveSide
    from cloudgrpc.client.transfers.sync_local import LocalSide
    from cloudgrpc.core.files.sync import Key, SyncItem


def match_case(drive: DriveSide, local: LocalSide, *, is_upload: bool) -> CaseMatches:
    """Where the disk ignores case, list the items that only differ in case under one path on both sides."""
    local_keys = {item.key for item in local.items}
    if all(item.key in local_keys for item in drive.items):
        return CaseMatches()
    matcher = CaseMatcher(
        is_upload=is_upload,
        ignores_case=lambda names: DiskFolder(local.path_of(names)).ignores_case,
        get_time_ns=lambda item: _get_time_ns(drive.places[item.key]),
    )
    matches = matcher.match(drive.items, local.items)
    for side, names in ((drive, matches.drive_names), (local, matches.local_names)):
        if any(names.get(item.key) != item.names for item in side.items):
            side.respell(names)
    return matches


def _get_time_ns(place: RemotePlace) -> int:
    """Return when a file was last modified, or when a folder was created or renamed."""
    if place.file:
        return with_time(place.file).modified_ns or 0
    with suppress(ValueError):
        return parse_unix_ms(place.folder.modified_at if place.folder else "") * 1_000_000
    return 0


def skip_unstorable(steps: Sequence[SyncStep], local: LocalSide) -> list[SyncStep]:
    """Adjust a download's steps to skip names that the disk can't store, giving a reason for each.

    If the disk can't tell a new name apart from one that is due to be deleted, the old item is moved aside.
    """
    unstorable, blocking = _find_conflicts(steps, local)
    adjusted = [step for step in steps if not (unstorable and is_within(step.item.key, unstorable))]
    # Report an unstorable folder once, and drop its contents silently.
    for step in steps:
        if step.item.key in unstorable and step.action is not SyncAction.CLEAR:
            is_content = not step.item.attributes.link_target
            adjusted.append(
                SyncStep(SyncAction.LEAVE, step.item, reason=unstorable[step.item.key], is_failure=is_content)
            )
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
            if reason := errors.get(item.names[-1]) or _get_link_problem(item, local):
                unstorable[item.key] = reason

        # On a case-insensitive disk, an old "A" has to make way before a new "a" can be created.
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
    local_by_folder: dict[Key, list[SyncItem]] = {}
    steps: dict[Key, SyncStep] = {}
    for folder_key, items in _group_by_folder(remote_items).items():
        missing = [item for item in items if item.key not in local_keys and item.kind is not SyncItemKind.EXCLUDED]
        if not missing:
            continue
        # A folder's LEAVE step already covers everything below it.
        if steps and is_within(folder_key, steps):
            continue
        local_by_folder = local_by_folder or _group_by_folder(local.items)
        # A download also skips a name that the disk confuses with a local one.
        remote_keys = {item.key for item in items}
        local_only = [item for item in local_by_folder.get(folder_key, []) if item.key not in remote_keys]
        reasons = _parent_folder(items[0], local).explain_missing(_names([*items, *local_only]), _names(missing))
        for item in missing:
            if reason := _get_link_problem(item, local) or reasons.get(item.names[-1]):
                steps[item.key] = SyncStep(SyncAction.LEAVE, item, reason=reason)
    return steps


def _get_link_problem(item: SyncItem, local: LocalSide) -> str:
    """Return why the local disk can't store an item if it's a symlink, otherwise ""."""
    if not item.attributes.link_target or local.can_store_links:
        return ""
    return "this disk can't store symlinks" if files.HAS_LINKS else SYMLINKS_UNSUPPORTED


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
