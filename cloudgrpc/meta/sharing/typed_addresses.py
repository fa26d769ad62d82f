"""Keep a person's new email address from the people that they may have changed it to escape.

Shares and blocks follow an account to its new address. But the owner of a share that hasn't been accepted goes on
seeing the address that they typed, and so does someone who blocked the account. That address also selects the share or
block when they change or remove it.
"""

from __future__ import annotations

from peewee import Case, ColumnBase, fn

from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.meta.sharing.models import Contact, Share


def select_share_address() -> ColumnBase:
    """Return the SQL expression for the recipient's address as a share's owner sees it."""
    return Case(None, [(Share.consent == ACCEPTED, Share.email)], fn.COALESCE(Share.typed_email, Share.email))


def select_blocked_address() -> ColumnBase:
    """Return the SQL expression for a blocked address as the person who blocked it sees it."""
    return fn.COALESCE(Contact.typed_email, Contact.other_email)


def get_share_address(share: Share) -> str:
    """Return what `select_share_address` selects, for a share that is already loaded."""
    return share.email if share.consent == ACCEPTED else share.typed_email or share.email


def remember_for_shares(email: str) -> None:
    """Keep showing this address on the shares that it hasn't accepted. Call this before they move to a new one."""
    is_first_change = Share.typed_email.is_null()
    Share.update(typed_email=email).where(Share.email == email, Share.consent != ACCEPTED, is_first_change).execute()
