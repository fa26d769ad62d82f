"""Notify an owner when an editor's restore shows something to people who couldn't see it.

An owner's own restore avoids a folder that has gained readers. An editor has no private folder in the drive, so theirs
goes ahead. The web app and the shell ask them first, but scripts and sync apps can't.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.notifications import RestoredByEditor
from cloudgrpc.core.sharing.audience import PEOPLE
from cloudgrpc.meta.accounts import notifications
from cloudgrpc.meta.files import audiences, tree
from cloudgrpc.meta.sharing import readers

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import AccessibleEntry, Principal


def notify_if_published(editor: Principal, entry_id: str, original_folder_id: str, trashed_at: int) -> None:
    """Notify the owner if an entry that an editor has just restored has new readers, or links that work again."""
    entry = tree.resolve_entry(editor, entry_id)
    folder_audiences = audiences.find_for_entries(entry.path_ids[:-1])
    if audiences.is_any_newer(folder_audiences, original_folder_id, trashed_at) or _has_own_links(entry):
        notify_owner(editor, entry)


def notify_owner(editor: Principal, entry: AccessibleEntry) -> None:
    notifications.add(entry.owner_email, RestoredByEditor(member=editor.email, path=entry.owner_path))


def _has_own_links(entry: AccessibleEntry) -> bool:
    entry_readers = readers.find(entry.owner_id, [(entry.entry_id,)], with_inside=entry.is_folder)
    return any(grant.kind not in PEOPLE for grant in [*entry_readers.grants, *entry_readers.inside])
