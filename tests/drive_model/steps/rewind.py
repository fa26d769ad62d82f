"""Steps that rewind a folder or a drive, and undo the rewind.

The model doesn't predict the result of a rewind. It adopts the resulting tree, and checks it against the preview, the
promised versions, and what the owner had shared with others.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.pb import cloud_storage_pb2 as pb
from drive_model import trees
from drive_model.adoption import adopt_rewound_kept_items, adopt_tree
from drive_model.drive import timestamp
from drive_model.history import step
from drive_model.invariants import PreviewComparison, require
from drive_model.model import DAY_S, REWIND_S, TOP_FOLDER

if TYPE_CHECKING:
    from collections.abc import Sequence

    from drive_model.history import ModelCheckpoint, ModelHistory
    from drive_model.model import ClusterModel, Entry, ModelTransfer

RECENT_RESTORE_POINTS = 40

# The fraction of rewinds in which the owner lets links and shares reveal content they never showed before.
REVEAL_PROBABILITY = 0.15


@step(3)
def rewind(history: ModelHistory) -> None:
    _rewind_randomly(history, history.owner())


@step(1.5)
def rewind_and_undo(history: ModelHistory) -> None:
    owner = history.owner()
    before = trees.from_model(history.model, owner)
    _rewind_randomly(history, owner)
    if trees.from_model(history.model, owner) == before:
        return
    history.say(f"{owner} undoes the rewind")
    undo = history.call(owner, "PreviewRewind")
    if undo.counts.get("withheld"):
        history.append_to_log(", and chooses to put back what it took out of shares and links")
        undo.options.reveal = True
    _rewind(history, owner, {"folder_id": undo.folder_id, "moment": undo.moment, "options": undo.options})
    _require_tree(history, owner, before, "after the undo")


def _rewind_randomly(history: ModelHistory, owner: str) -> None:
    model = history.model
    folder_id = history.pick([TOP_FOLDER, *model.folder_ids(owner)])
    recent = [point for point in history.moments[-RECENT_RESTORE_POINTS:] if is_reachable(model, point)]
    restore_point = history.pick([point for point in recent if owner in point.trees])
    rewind_to(history, owner, folder_id, restore_point)


def is_reachable(model: ClusterModel, restore_point: ModelCheckpoint) -> bool:
    return restore_point.at_s > model.now_s - REWIND_S + DAY_S


def rewind_to(history: ModelHistory, owner: str, folder_id: str, restore_point: ModelCheckpoint) -> None:
    model = history.model
    options = pb.RewindOptions(reveal=history.dice.random() < REVEAL_PROBABILITY)
    history.say(f"{owner} rewinds {model.folder_path(folder_id) or '/'} to just after step {restore_point.step_number}")
    if options.reveal:
        history.append_to_log(", and chooses to reveal")
    request = {"folder_id": folder_id, "moment": timestamp(restore_point.at_s), "options": options}
    transfers = [transfer for transfer in model.transfers if transfer.step_number > restore_point.step_number]
    owned_ids = {entry.entry_id for entry in model.owned_entries(owner)}
    live_ids = trees.from_model(model, owner).keys()
    received = [transfer for transfer in transfers if transfer.folder_id in owned_ids]
    originals = _describe_originals(model, owner, transfers)
    backups = _find_protected_backups(model, owner, folder_id, restore_point)
    protected = [item for item in model.kept_items(owner) if not _is_aimed_at(folder_id, item.key_folder_id)]
    announced = _rewind(history, owner, request)

    revived = [item.top.name for item in protected if item.top.entry_id in model.entries]
    require(not revived, 1, f"the rewind has undone a backup key's deletion of {revived}")
    for file, content in backups:
        is_intact = model.is_live(file) and file.content == content
        require(is_intact, 1, f"the rewind has undone a backup key's upload of {file.name}")

    changed = originals - _describe_originals(model, owner, transfers)
    require(not changed, 1, f"the rewind has changed the original of a transferred folder: {sorted(changed)}")
    trashed_ids = live_ids - trees.from_model(model, owner).keys()
    require(all(transfer.folder_id not in trashed_ids for transfer in received), 1, "a received folder was trashed")

    exceptions = {change.action for change in announced} - set(trees.ACTIONS)
    if folder_id != TOP_FOLDER or exceptions - {"kept"}:
        return
    for transfer in received:
        # Part of the folder may have been passed on since then.
        if not originals and transfer.arrived.keys() <= model.entries.keys():
            _require_as_arrived(model, transfer, may_be_renamed=bool(exceptions))
    target = restore_point.trees[owner]
    if not (exceptions or originals or received) and target.keys() <= model.entries.keys():
        _require_tree(history, owner, target, "although the preview named no exception")


def _is_aimed_at(folder_id: str, key_folder_id: str) -> bool:
    """Return whether a rewind of this folder undoes the changes of a backup key for `key_folder_id`."""
    return folder_id == key_folder_id != TOP_FOLDER


def _find_protected_backups(
    model: ClusterModel, owner: str, folder_id: str, restore_point: ModelCheckpoint
) -> list[tuple[Entry, bytes]]:
    """Return the files that still have what a backup key uploaded after the restore point, and that content."""
    files = {file.entry_id: file for file in model.files(owner)}
    return [
        (files[write.file_id], write.content)
        for write in model.backup_writes
        if write.step_number > restore_point.step_number
        and not _is_aimed_at(folder_id, write.key_folder_id)
        and write.file_id in files
        and files[write.file_id].content == write.content
    ]


def _require_as_arrived(model: ClusterModel, transfer: ModelTransfer, *, may_be_renamed: bool) -> None:
    """Check a received folder's contents. An entry is only renamed if a new photo has kept its name."""
    for entry_id, (parent_id, name, content) in transfer.arrived.items():
        entry = model.entries[entry_id]
        is_back = model.is_live(entry) and (entry.parent_id, entry.content) == (parent_id, content)
        require(is_back and (may_be_renamed or entry.name == name), 4, f"{model.path(entry)} isn't as it arrived")


def _describe_originals(
    model: ClusterModel, owner: str, transfers: list[ModelTransfer]
) -> set[tuple[str, str, int, bool]]:
    """Describe the contents of the folders that these transfers have taken out of a drive."""
    folder_ids = {transfer.original_id for transfer in transfers}
    folders = [entry for entry in model.owned_entries(owner) if entry.entry_id in folder_ids]
    return {
        (entry.name, entry.parent_id, len(entry.content), model.is_live(entry))
        for folder in folders
        for entry in model.subtree(folder)
    }


def _rewind(history: ModelHistory, owner: str, request: dict[str, Any]) -> Sequence[pb.RewindChange]:
    """Preview a rewind, run it, and return the changes that the preview listed."""
    before = trees.from_model(history.model, owner)
    announced = history.call(owner, "PreviewRewind", **request).changes
    history.append_to_log(f", with the preview {[f'{change.action} {change.path}' for change in announced]}")
    is_finished = False
    while not is_finished:
        is_finished = history.call(owner, "Rewind", **request).is_finished
    adopt_rewound_kept_items(history, owner)
    in_trash = trees.trash_from_model(history.model, owner)
    adopt_tree(history, owner)
    after = trees.from_model(history.model, owner)
    outcome = PreviewComparison(announced, trees.find_changes(before, after, in_trash))
    history.check(is_giving=request["options"].reveal, outcome=outcome)
    return announced


def _require_tree(history: ModelHistory, owner: str, wanted: trees.Tree, context: str) -> None:
    difference = trees.describe_difference(wanted, trees.from_model(history.model, owner))
    require(not difference, 4, f"{context}, {owner}'s drive {difference}")
