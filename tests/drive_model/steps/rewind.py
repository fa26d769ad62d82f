"""Steps that rewind a folder or a drive, and undo the rewind.

The model doesn't predict the result of a rewind. It adopts the resulting tree, and checks it against the preview, the
promised versions, and what the owner had shared with others.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.pb import cloud_storage_pb2 as pb
from drive_model import trees
from drive_model.adoption import adopt_tree
from drive_model.drive import timestamp
from drive_model.history import step
from drive_model.invariants import Outcome, require
from drive_model.model import DAY_S, REWIND_S, TOP_FOLDER

if TYPE_CHECKING:
    from collections.abc import Sequence

    from drive_model.history import History

RECENT_MOMENTS = 40

# The fraction of rewinds in which the owner lets links and shares reveal content they never showed before.
REVEALING = 0.15


@step(3)
def rewind(history: History) -> None:
    _rewind_somewhere(history, history.owner())


@step(1.5)
def rewind_and_undo(history: History) -> None:
    owner = history.owner()
    before = trees.expected(history.model, owner)
    _rewind_somewhere(history, owner)
    if trees.expected(history.model, owner) == before:
        return
    history.say(f"{owner} undoes the rewind")
    undo = history.call(owner, "PreviewRewind")
    _rewind(history, owner, {"folder_id": undo.folder_id, "moment": undo.moment, "options": undo.options})
    _require_tree(history, owner, before, "after the undo")


def _rewind_somewhere(history: History, owner: str) -> None:
    model = history.model
    folder_id = history.pick([TOP_FOLDER, *model.folder_ids(owner)])
    recent = [one for one in history.moments[-RECENT_MOMENTS:] if one.at_s > model.now_s - REWIND_S + DAY_S]
    moment = history.pick([one for one in recent if owner in one.trees])
    options = pb.RewindOptions(reveal=history.dice.random() < REVEALING)
    history.say(f"{owner} rewinds {model.folder_path(folder_id) or '/'} to just after step {moment.step_number}")
    if options.reveal:
        history.add_words(", and chooses to reveal")
    request = {"folder_id": folder_id, "moment": timestamp(moment.at_s), "options": options}
    announced = _rewind(history, owner, request)
    target = moment.trees[owner]
    names_no_exception = all(change.action in trees.ACTIONS for change in announced)
    if folder_id == TOP_FOLDER and names_no_exception and target.keys() <= model.entries.keys():
        _require_tree(history, owner, target, "although the preview named no exception")


def _rewind(history: History, owner: str, request: dict[str, Any]) -> Sequence[pb.RewindChange]:
    """Preview a rewind, run it, and return the changes that the preview listed."""
    before = trees.expected(history.model, owner)
    in_trash = trees.expected_in_trash(history.model, owner)
    announced = history.call(owner, "PreviewRewind", **request).changes
    history.add_words(f", with the preview {[f'{one.action} {one.path}' for one in announced]}")
    is_finished = False
    while not is_finished:
        is_finished = history.call(owner, "Rewind", **request).is_finished
    adopt_tree(history, owner)
    after = trees.expected(history.model, owner)
    outcome = Outcome(announced, trees.changes(before, after, in_trash))
    history.check(is_giving=request["options"].reveal, outcome=outcome)
    return announced


def _require_tree(history: History, owner: str, wanted: trees.Tree, occasion: str) -> None:
    difference = trees.difference(wanted, trees.expected(history.model, owner))
    require(not difference, 4, f"{occasion}, {owner}'s drive {difference}")
