"""Steps that confirm an irreversible action some time after viewing its list or preview.

The server may reject such a request, but only if something has happened in between. If it accepts the request, it must
only destroy what the view showed.
"""

from __future__ import annotations

import copy
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from grpc import StatusCode

from drive_model.adoption import adopt_tree
from drive_model.drive import timestamp
from drive_model.history import StepNotApplicable, step
from drive_model.invariants import require
from drive_model.model import DAY_S, REWIND_S
from drive_model.steps import files, trash

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from drive_model.history import ModelHistory
    from drive_model.model import ClusterModel, Entry

RECENT_MOMENTS = 10


@dataclass(frozen=True)
class View:
    """An open confirmation. `seen` is the model at the time it was opened, and `confirm` sends its request."""

    owner: str
    action: str
    step_number: int
    seen: ClusterModel
    confirm: Callable[[ModelHistory, View], None]
    request: dict[str, Any]


@step(1.5)
def open_view(history: ModelHistory) -> None:
    history.memory.setdefault("views", []).append(_open(history))


@step(1.5)
def confirm_old_view(history: ModelHistory) -> None:
    views = history.memory.get("views", [])
    view = history.pick(views)
    views.remove(view)
    _confirm(history, view)


@step(2)
def confirm_after_other_change(history: ModelHistory) -> None:
    view = _open(history)
    with suppress(StepNotApplicable):
        history.pick([trash.trash.take, trash.restore.take, files.upload.take, _overwrite, _overwrite])(history)
    _confirm(history, view)


def _overwrite(history: ModelHistory) -> None:
    files.write(history, history.pick(history.model.files(history.owner())))


def _open(history: ModelHistory) -> View:
    owner = history.owner()
    preview = history.pick([_view_trashed, _view_live, _view_trash, _view_version, _view_versions, _view_rewind])
    action, confirm, request = preview(history, owner)
    history.say(f"{owner} opens the confirmation to {action}")
    history.check(is_giving=False)
    return View(owner, action, len(history.said), copy.deepcopy(history.model), confirm, request)


def _confirm(history: ModelHistory, view: View) -> None:
    history.skip_unless(view.owner in history.model.active_users())
    history.skip_unless(view.seen.now_s > history.model.now_s - REWIND_S + 2 * DAY_S)
    history.say(f"{view.owner} confirms step {view.step_number}, to {view.action}")
    view.confirm(history, view)
    history.check(is_giving=False)


def _send(history: ModelHistory, view: View, method: str) -> bool:
    """Send the view's request, and return whether the server accepted it."""
    is_current = len(history.said) == view.step_number + 1
    # A version may have become the newest again, in which case it can't be deleted.
    rejections = StatusCode.ABORTED, StatusCode.NOT_FOUND, StatusCode.FAILED_PRECONDITION
    allowed = () if is_current else rejections
    return history.attempt(lambda: history.call(view.owner, method, **view.request), *allowed) is not None


def _view_trashed(history: ModelHistory, owner: str) -> tuple[str, Any, dict[str, Any]]:
    listed = history.pick(history.own_trash(owner))
    request = {"file_id": listed.file_id, "permanent": True, "if_match": listed.change_token}
    return f"delete {listed.name} from the trash", _purge, request


def _view_live(history: ModelHistory, owner: str) -> tuple[str, Any, dict[str, Any]]:
    entry = history.pick(history.model.live_entries(owner))
    (loss,) = history.call(owner, "PreviewDeletion", file_ids=[entry.entry_id]).losses
    count = len(history.model.subtree(entry))
    require(loss.files + loss.folders == count, 1, f"the preview doesn't count the {count} items in {entry.name}")
    request = {"file_id": entry.entry_id, "permanent": True, "if_match": loss.change_token}
    return f"permanently delete {history.model.path(entry)}", _purge, request


def _view_trash(history: ModelHistory, owner: str) -> tuple[str, Any, dict[str, Any]]:
    (loss,) = history.call(owner, "PreviewDeletion", trash=True).losses
    return "empty the trash", _empty_trash, {"if_match": loss.change_token}


def _view_version(history: ModelHistory, owner: str) -> tuple[str, Any, dict[str, Any]]:
    file = history.pick([file for file in history.model.files(owner) if len(file.versions) > 1])
    listed = history.pick(history.call(owner, "ListVersions", file_id=file.entry_id).versions[1:])
    request = {"file_id": file.entry_id, "version": listed.version, "if_match": listed.change_token}
    return f"delete version {listed.version} of {file.name}", _delete_version, request


def _view_versions(history: ModelHistory, owner: str) -> tuple[str, Any, dict[str, Any]]:
    (loss,) = history.call(owner, "PreviewDeletion", older_versions_of="").losses
    return "delete all previous versions", _delete_versions, {"if_match": loss.change_token}


def _view_rewind(history: ModelHistory, owner: str) -> tuple[str, Any, dict[str, Any]]:
    moment = history.pick([one for one in history.moments[-RECENT_MOMENTS:] if one.at_s > history.model.now_s - DAY_S])
    preview = history.call(owner, "PreviewRewind", moment=timestamp(moment.at_s))
    request = {"moment": preview.moment, "if_match": preview.change_token}
    return f"rewind to just after step {moment.step_number}", _rewind, request


def _purge(history: ModelHistory, view: View) -> None:
    if _send(history, view, "DeleteFile"):
        entry_id = view.request["file_id"]
        _note_purged(history, view, [history.model.entries[entry_id]], shown=[view.seen.entries[entry_id]])


def _empty_trash(history: ModelHistory, view: View) -> None:
    if _send(history, view, "EmptyTrash"):
        _note_purged(history, view, history.model.trash(view.owner), shown=view.seen.trash(view.owner))
        history.model.empty_trash(view.owner)


def _note_purged(history: ModelHistory, view: View, purged: list[Entry], shown: list[Entry]) -> None:
    unseen = _contents(history.model, purged) - _contents(view.seen, shown)
    require(not unseen, 1, f"{len(unseen)} items were deleted that {view.owner} never saw like this")
    for entry in purged:
        history.model.purge(entry)


def _contents(model: ClusterModel, tops: Iterable[Entry]) -> set[tuple[str, bytes, bool]]:
    return {(entry.entry_id, entry.content, model.is_live(entry)) for top in tops for entry in model.subtree(top)}


def _delete_version(history: ModelHistory, view: View) -> None:
    if _send(history, view, "DeleteVersion"):
        file = history.model.entries[view.request["file_id"]]
        require(file.content == view.seen.entries[file.entry_id].content, 1, f"{file.name} has changed since the view")
        file.versions = [version for version in file.versions if version.number != view.request["version"]]


def _delete_versions(history: ModelHistory, view: View) -> None:
    if not _send(history, view, "DeleteOlderVersions"):
        return
    shown = {(file.entry_id, one.content) for file in view.seen.files(view.owner) for one in file.versions[:-1]}
    for file in history.model.files(view.owner):
        lost = {(file.entry_id, one.content) for one in file.versions[:-1] if one.is_promised}
        require(lost <= shown, 1, f"a version of {file.name} was deleted that the preview didn't count")
        del file.versions[:-1]


def _rewind(history: ModelHistory, view: View) -> None:
    before = _states(history.model, view.owner)
    if not _send(history, view, "Rewind"):
        return
    adopt_tree(history, view.owner)
    undone = before - _states(history.model, view.owner)
    unseen = undone - _states(view.seen, view.owner)
    require(not unseen, 4, f"the rewind undid {len(unseen)} changes that were made after its preview")


def _states(model: ClusterModel, owner: str) -> set[tuple[str, str, str, bytes]]:
    return {(entry.entry_id, entry.parent_id, entry.name, entry.content) for entry in model.live_entries(owner)}
