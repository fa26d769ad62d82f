"""Keep a backup app's changes out of a rewind.

A backup repository is only usable as a whole. Once the app has pruned it, even its old snapshots depend on new files,
so undoing the app's changes would break them all. They're only undone by a rewind of the backup key's own folder, which
shows that the owner means it. A key that covers the whole drive has no such folder.

If such a rewind can't bring back all that the app deleted or replaced, the app's new files stay. They may now have the
only copy of the old files' data.

A file that someone else has changed since the app wrote it, such as ransomware, goes back to what the app wrote.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.files.timeline import DELETED_VERSION

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.core.files.timeline import DriveTimeline, DriveTree, EntryState


@dataclass(frozen=True, slots=True)
class SkippedEntry:
    """An entry whose changes aren't undone, and the item directly in the rewound folder that it's listed under."""

    state: EntryState
    is_deleted: bool
    top: EntryState
    top_path: str


@dataclass
class BackupChanges:
    # The entries that the rewind mustn't touch at all.
    spared_ids: set[str] = field(default_factory=set)
    skipped: list[SkippedEntry] = field(default_factory=list)


def add_to_target(
    timeline: DriveTimeline, created: Mapping[str, str], folder_id: str, *, before: DriveTree, target: DriveTree
) -> BackupChanges:
    """Change `target` as if backup apps had made their changes before the restore point.

    `created` has the key's folder for each entry that a backup key has created since then. `folder_id` is the rewound
    folder, and `before` is the drive as it is now.
    """
    rewound_mark = "" if folder_id == timeline.root_id else folder_id
    created_ids = {entry_id for entry_id, mark in created.items() if mark != rewound_mark} & before.states.keys()
    written = _find_written_states(timeline, unskipped_marks={"", rewound_mark})
    pinned_ids = set(before.get_id_path(folder_id))

    changes = BackupChanges()
    deleted_ids = {entry_id for entry_id, state in written.items() if state is None or state.parent_id is None}
    # A kept folder still has its contents, including what was moved into it after the restore point.
    deleted_ids |= {
        inner for entry_id in deleted_ids if not before.is_live(entry_id) for inner in before.iter_descendants(entry_id)
    }
    for entry_id in sorted(deleted_ids):
        # The contents would otherwise be restored to another folder.
        changes.spared_ids.update(inner for inner in target.iter_descendants(entry_id) if not before.is_live(inner))
    changes.spared_ids |= deleted_ids
    for entry_id in (created_ids | written.keys() | changes.spared_ids) - pinned_ids:
        is_live = before.is_live(entry_id)
        if is_live or entry_id in changes.spared_ids:
            changes.skipped += _list_if_inside(before if is_live else target, entry_id, folder_id, is_live=is_live)

    kept_ids = (created_ids | written.keys()) - deleted_ids - pinned_ids
    for entry_id in kept_ids:
        first_state = timeline.former.get(entry_id, [before.states.get(entry_id)])[0]
        state = written.get(entry_id, first_state)
        if state is None or entry_id not in before.states:
            changes.spared_ids.add(entry_id)
        elif state.is_folder and entry_id in written:
            # Combining a folder's new place with the other folders' old places could make a cycle.
            changes.spared_ids.add(entry_id)
            if first_state and entry_id in created_ids:
                target.put(first_state)
        else:
            target.put(state)

    # An entry in someone else's new folder stays where it is, and keeps that folder out of the trash.
    changes.spared_ids.update(entry_id for entry_id in kept_ids if not target.is_live(entry_id))

    # Someone else has since deleted these, so they can only be listed now that it's known where they'd go.
    listed_ids = {skipped.state.entry_id for skipped in changes.skipped}
    for entry_id in (kept_ids & written.keys()) - listed_ids:
        if not before.is_live(entry_id):
            changes.skipped += _list_if_inside(target, entry_id, folder_id, is_live=entry_id not in changes.spared_ids)
    return changes


def is_irreversible(
    timeline: DriveTimeline, folder_id: str, *, before: DriveTree, target: DriveTree, has_quota: bool
) -> bool:
    """Return whether a rewind of a backup key's own folder may fail to restore something that the key removed.

    `has_quota` is whether the drive's kept items fit in its quota.
    """
    if folder_id == timeline.root_id:
        return False
    for entry_id, states in timeline.former.items():
        was_live = target.is_live(entry_id) or target.is_purged(entry_id)
        if was_live and any(state.backup_folder_id == folder_id for state in states):
            is_lost = entry_id not in before.states or target.states[entry_id].version_id == DELETED_VERSION
            if is_lost or not has_quota:
                return True
    return False


def spare_created(changes: BackupChanges, created: Mapping[str, str], folder_id: str, before: DriveTree) -> None:
    """Add the entries that the rewound folder's own backup key has created to `changes`."""
    for entry_id, mark in created.items():
        if mark == folder_id and before.is_live(entry_id):
            changes.spared_ids.add(entry_id)
            changes.skipped += _list_if_inside(before, entry_id, folder_id, is_live=True)


def _find_written_states(timeline: DriveTimeline, unskipped_marks: set[str]) -> dict[str, EntryState | None]:
    """Return the state that a backup key last left each entry in, or None if the entry no longer exists."""
    written: dict[str, EntryState | None] = {}
    for entry_id, states in timeline.former.items():
        next_states = [*states[1:], timeline.present.get(entry_id)]
        for state, next_state in zip(states, next_states, strict=True):
            if state.backup_folder_id not in unskipped_marks:
                written[entry_id] = next_state
    return written


def _list_if_inside(tree: DriveTree, entry_id: str, folder_id: str, *, is_live: bool) -> list[SkippedEntry]:
    path_ids = tree.get_id_path(entry_id)
    if folder_id not in path_ids[:-1]:
        return []
    top_id = path_ids[path_ids.index(folder_id) + 1]
    return [SkippedEntry(tree.states[entry_id], not is_live, tree.states[top_id], tree.path(top_id))]
