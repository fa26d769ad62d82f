"""Steps that delete and restore files and folders."""

from __future__ import annotations

from typing import TYPE_CHECKING

from drive_model import editor_restores, shell_scripts
from drive_model.adoption import adopt_tree
from drive_model.history import step
from drive_model.invariants import require
from drive_model.steps.files import restore_editable_version, write
from drive_model.steps.links import link_entry
from drive_model.steps.sharing import share_entry

if TYPE_CHECKING:
    from drive_model.history import ModelHistory
    from drive_model.model import Entry


@step(6)
def trash(history: ModelHistory) -> None:
    owner = history.owner()
    entry = history.pick(history.model.live_entries(owner))
    _move_to_trash(history, history.pick_writer(owner, entry.parent_id), entry)


def _move_to_trash(history: ModelHistory, writer: str, entry: Entry) -> None:
    history.say(f"{writer} moves {entry.owner}'s {history.model.path(entry)} to the trash")
    history.users[writer].delete(entry.entry_id)
    entry.trashed_at_s = history.drive.now_s
    history.check()


@step(2)
def restore(history: ModelHistory) -> None:
    """Restore an entry from the trash.

    The owner doesn't choose where it goes, so this doesn't count as intending to share it with that folder's readers.
    """
    owner = history.owner()
    entry = history.pick(history.model.trash(owner))
    history.say(f"{owner} restores {entry.name} from the trash")
    restored = history.call(owner, "RestoreFile", file_id=entry.entry_id, make_room=True)
    history.append_to_log(f" to {restored.path}")
    record_restored_in_place(history, entry)
    history.check(is_giving=False)


@step(1)
def restore_as_editor(history: ModelHistory) -> None:
    owner = history.owner()
    editor = history.pick_other_user(owner)
    listed_ids = {item.file_id for item in history.call(editor, "ListTrash").entries}
    entry = history.pick([entry for entry in history.model.trash(owner) if entry.entry_id in listed_ids])
    _restore_as_editor(history, editor, entry)


@step(0.1, focused=1)
def restore_as_editor_after_wider_sharing(history: ModelHistory) -> None:
    editor, folder, file = _pick_edited_file(history)
    _move_to_trash(history, editor, file)
    _share_more_widely(history, folder)
    _restore_as_editor(history, editor, file)


@step(0.1, focused=1)
def restore_version_as_editor_after_wider_sharing(history: ModelHistory) -> None:
    editor, folder, file = _pick_edited_file(history)
    write(history, file, editor)
    _share_more_widely(history, folder)
    restore_editable_version(history, editor, file)


def _pick_edited_file(history: ModelHistory) -> tuple[str, Entry, Entry]:
    """Return an editor, a folder and a file in it. Share the folder first if necessary."""
    model = history.model
    owner = history.owner()
    editor = history.pick_other_user(owner)
    file = history.pick([file for file in model.files(owner) if file.parent_id in model.entries])
    folder = model.entries[file.parent_id]
    if not history.can_write(editor, folder):
        history.skip_unless(not model.shares_covering(folder, editor))
        share_entry(history, folder, editor, "write", days=0)
    return editor, folder, file


def _share_more_widely(history: ModelHistory, folder: Entry) -> None:
    """Add a link and, because the link may be rejected or blocked, a member."""
    model = history.model
    link_entry(history, folder, days=0)
    others = [name for name in model.active_users() if name != folder.owner]
    if newcomers := [name for name in others if not model.shares_covering(folder, name)]:
        share_entry(history, folder, history.pick(newcomers), "read", days=0)


def _restore_as_editor(history: ModelHistory, editor: str, entry: Entry) -> None:
    history.say(f"{editor} restores {entry.owner}'s {entry.name} from the trash")
    gained = history.users[editor].preview_access("restore", entry.entry_id).gained
    require(not gained.grants, 2, f"the preview shows {editor} who has access: {gained}")
    editor_restores.read_notifications(history, entry.owner)
    shell_scripts.restore(history, editor, "restore", entry.entry_id, "--anyway")
    record_restored_in_place(history, entry)
    was_warned = any([gained.people, gained.public_links, gained.invitation_links])
    editor_restores.check(history, entry.owner, was_warned=was_warned)


def record_restored_in_place(history: ModelHistory, entry: Entry) -> None:
    """Record the restore of an entry that goes back to its folder if it can."""
    former_id = entry.parent_id
    _record_restored(history, entry)
    if entry.parent_id != former_id:
        _record_displaced(history, entry, history.model.entries.get(former_id))


@step(2)
def restore_to_folder(history: ModelHistory) -> None:
    owner = history.owner()
    entry = history.pick(history.model.trash(owner))
    folder_id = history.pick(history.model.folder_ids(owner))
    name = history.pick_unused_name(owner, folder_id, entry.ending)
    path = f"{history.model.folder_path(folder_id)}/{name}"
    history.say(f"{owner} restores {entry.name} from the trash to the chosen place {path}")
    is_confirmed = shell_scripts.restore(
        history, owner, "restore", entry.entry_id, "--to", folder_id or "/", "--as", name
    )
    _record_restored(history, entry)
    require(history.model.path(entry) == path, 1, f"it is at {history.model.path(entry)} instead")
    history.check(is_giving=is_confirmed)


def _record_displaced(history: ModelHistory, entry: Entry, former_folder: Entry | None) -> None:
    """Check that an entry is itself marked as hidden if it can't return to its hidden folder."""
    was_hidden = entry.is_hidden or (former_folder is not None and former_folder.is_hidden)
    resolved = history.call(entry.owner, "ResolvePath", folder_id=entry.entry_id)
    entry.is_hidden = resolved.file.is_hidden or resolved.folder.is_hidden
    require(entry.is_hidden or not was_hidden, 2, "the restore has shown what was hidden")


def _record_restored(history: ModelHistory, entry: Entry) -> None:
    model = history.model
    expected = {item.entry_id for item in [*model.live_entries(entry.owner), *model.subtree(entry)]}
    adopt_tree(history, entry.owner)
    require(
        {item.entry_id for item in model.live_entries(entry.owner)} == expected,
        1,
        "the restore brought other entries back",
    )


@step(1)
def delete_permanently(history: ModelHistory) -> None:
    owner = history.owner()
    entry = history.pick([*history.model.live_entries(owner), *history.model.trash(owner)])
    suffix = "" if history.model.is_live(entry) else " from the trash"
    history.say(f"{owner} permanently deletes {history.model.path(entry)}{suffix}")
    history.users[owner].delete(entry.entry_id, permanent=True)
    history.model.purge(entry)
    history.check()


@step(0.5)
def empty_trash(history: ModelHistory) -> None:
    owner = history.owner()
    history.skip_unless(history.model.trash(owner) or history.model.kept_items(owner))
    history.say(f"{owner} empties the trash")
    history.call(owner, "EmptyTrash")
    history.model.empty_trash(owner)
    history.check()


REQUIRED_STEPS = (restore_as_editor_after_wider_sharing, restore_version_as_editor_after_wider_sharing)
