"""Notify an owner when an editor's restore shows something to people who couldn't see it.

An owner's own restore avoids a folder that has gained readers. An editor has no private folder in the drive, so theirs
goes ahead once they confirm it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.notifications import RestoredByEditor
from cloudgrpc.core.sharing.audience import PEOPLE
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.sharing import readers, typed_addresses

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


def notify_if_published(editor: Principal, entry_id: str, *, has_new_readers: bool) -> None:
    """Notify the owner if an entry that an editor has just restored has new readers, or links that work again."""
    entry = tree.resolve_entry(editor, entry_id)
    if has_new_readers or _has_own_links(entry):
        notify_owner(editor, entry)


def notify_owner(editor: Principal, entry: AccessibleEntry) -> None:
    member = typed_addresses.get_member_address(entry.owner_id, editor.email)
    notifications.add(entry.owner_email, RestoredByEditor(member=member, path=entry.owner_path))


def _has_own_links(entry: AccessibleEntry) -> bool:
    entry_readers = readers.find(entry.owner_id, [(entry.entry_id,)], with_inside=entry.is_folder)
    return any(grant.kind not in PEOPLE for grant in [*entry_readers.grants, *entry_readers.inside])
