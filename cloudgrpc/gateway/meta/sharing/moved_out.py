"""Notify an owner when a member moves something out of a shared folder, so that it doesn't just disappear."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.notifications import MovedOutOfShare
from cloudgrpc.core.files.temporary_names import is_temporary
from cloudgrpc.core.sharing.audience import subtract
from cloudgrpc.gateway.meta.accounts import notification_lists
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.sharing import readers, typed_addresses

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


def notify_owner(principal: Principal, source: AccessibleEntry, target_id: str) -> None:
    """Notify the owner if a member's move took an entry from anyone. Call this in the move's transaction.

    `source` is the entry before the move. `target_id` is the entry afterwards, or the folder that it went to.
    """
    if source.is_own or is_temporary(source.name):
        return
    target = tree.resolve_entry(principal, target_id)
    if target.owner_id == source.owner_id and not subtract(readers.list_grants(source), readers.list_grants(target)):
        return
    member = typed_addresses.get_member_address(source.owner_id, principal.email)
    # This only goes to the owner's list, without an email.
    notification_lists.add(source.owner_email, MovedOutOfShare(member=member, path=source.owner_path))
