"""Build a rewind preview for the owner, by comparing the drive with the result of the planner's simulation."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from cloudgrpc.core.files.rewind_planner import RewindSimulation

Action = Literal["reverted", "restored", "moved", "trashed", "lost", "withheld", "confidential", "kept", "backup"]

# The other actions leave the entry unchanged.
CHANGING_ACTIONS = frozenset({"reverted", "restored", "moved", "trashed"})

# The entry stays as it is, because going back would show it to new people.
HELD_BACK = frozenset({"withheld", "confidential"})


@dataclass(frozen=True, slots=True)
class RewindAmount:
    file_count: int = 0
    size_bytes: int = 0

    def __add__(self, other: RewindAmount) -> RewindAmount:
        return RewindAmount(self.file_count + other.file_count, self.size_bytes + other.size_bytes)


@dataclass(frozen=True, slots=True)
class RewindChange:
    """One line of a preview. A folder's amount includes the contents that move with it."""

    action: Action
    entry_id: str
    path: str
    is_folder: bool
    amount: RewindAmount
    # The current path of an entry that will be moved.
    source: str = ""
    # The folder that this change helps return to how it arrived, if it was received after the restore point.
    received_path: str = ""


def list_changes(simulation: RewindSimulation, unchanged: Mapping[str, RewindAmount]) -> list[RewindChange]:
    """Return the lines of a rewind preview, sorted by path, each with its file count and total size.

    An entry that just moves along with a folder is counted in that folder's line. The simulation only contains files
    that have changed, so `unchanged` provides the totals for the other files in each folder.
    """
    amounts = defaultdict[tuple[Action, str], RewindAmount](RewindAmount)
    for entry_id in simulation.after.states.keys() | simulation.left_out.keys():
        for action, listed_id in _iter_effects(simulation, entry_id):
            tree = simulation.target if action == "lost" else simulation.after
            state = tree.states[entry_id]
            if state.is_folder:
                amounts[action, listed_id] += unchanged.get(entry_id, RewindAmount())
            else:
                amounts[action, listed_id] += RewindAmount(1, state.size_bytes)
    changes = [_build_change(simulation, action, entry_id, amount) for (action, entry_id), amount in amounts.items()]
    changes += _list_skipped_backups(simulation, unchanged)
    return sorted(changes, key=lambda change: (change.path, change.action))


def _list_skipped_backups(simulation: RewindSimulation, unchanged: Mapping[str, RewindAmount]) -> list[RewindChange]:
    """Return one line for each item in the rewound folder that has a backup app's changes in it."""
    changes: dict[str, RewindChange] = {}
    for entry in simulation.skipped_backups:
        if not entry.state.is_folder:
            amount = RewindAmount(1, entry.state.size_bytes)
        elif entry.is_deleted:
            amount = unchanged.get(entry.state.entry_id, RewindAmount())
        else:
            amount = RewindAmount()
        if earlier := changes.get(entry.top.entry_id):
            amount += earlier.amount
        changes[entry.top.entry_id] = RewindChange(
            "backup", entry.top.entry_id, entry.top_path, entry.top.is_folder, amount
        )
    return list(changes.values())


def list_affected_states(simulation: RewindSimulation) -> list[tuple[object, ...]]:
    """Return the current state and the action for each entry that a rewind changes, in a fixed order.

    Unaffected entries are left out, so that a phone backing up photos doesn't invalidate the preview.
    """
    affected: list[tuple[object, ...]] = []
    for entry_id in sorted(simulation.after.states):
        for action, _ in _iter_effects(simulation, entry_id):
            if action in CHANGING_ACTIONS:
                state = simulation.before.states[entry_id]
                affected.append((entry_id, action, state.place, state.version_id))
    return affected


def _iter_effects(simulation: RewindSimulation, entry_id: str) -> Iterator[tuple[Action, str]]:
    """Yield each effect on an entry, with the ID that the preview lists it under: its own or an ancestor's.

    `before` and `after` are the drive before and after the rewind. `left_out` explains why an entry doesn't return to
    its earlier state. An entry is live if it isn't in the trash.
    """
    before = simulation.before
    after = simulation.after
    reason = simulation.left_out.get(entry_id)
    if reason == "lost":
        yield "lost", entry_id
    if entry_id not in after.states:
        return

    was_live = before.is_live(entry_id)
    is_live = after.is_live(entry_id)
    # A new photo in a trashed folder is also kept if that folder is restored.
    if reason == "kept" and (was_live or is_live):
        yield "kept", entry_id
    if is_live and after.states[entry_id].version_id != before.states[entry_id].version_id:
        yield "reverted", entry_id

    upwards = after.get_id_path(entry_id)[::-1]
    if held_id := next((each for each in upwards if simulation.left_out.get(each) in HELD_BACK), None):
        yield simulation.left_out[held_id], held_id
    if moved_id := next(
        (path_id for path_id in upwards if after.states[path_id].place != before.states[path_id].place), None
    ):
        if was_live and is_live:
            yield "moved", moved_id
        elif was_live:
            yield "trashed", moved_id
        elif is_live:
            yield "restored", moved_id


def _build_change(simulation: RewindSimulation, action: Action, entry_id: str, amount: RewindAmount) -> RewindChange:
    """Return a preview line, using the path where the owner would look for the entry.

    This is its earlier path if it can't be restored, its current path if it's going to the trash, and otherwise its
    path after the rewind.
    """
    if action == "lost" or action in HELD_BACK:
        tree = simulation.target
    elif action == "trashed":
        tree = simulation.before
    else:
        tree = simulation.after
    source = simulation.before.path(entry_id) if action == "moved" else ""
    path_ids = (*simulation.target.get_id_path(entry_id), *simulation.before.get_id_path(entry_id))
    received_id = next((path_id for path_id in path_ids if path_id in simulation.received_ids), None)
    received_path = simulation.after.path(received_id) if received_id and action in CHANGING_ACTIONS else ""
    return RewindChange(
        action, entry_id, tree.path(entry_id), tree.states[entry_id].is_folder, amount, source, received_path
    )
