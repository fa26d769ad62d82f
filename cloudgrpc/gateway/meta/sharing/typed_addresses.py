"""Keep a person's new email address from the people that they may have changed it to escape.

Shares and blocks follow an account to its new address. But the owner of a share that hasn't been accepted goes on
seeing the address that they typed, and so does someone who blocked the account. That address also selects the share or
block when they remove it, but sharing with it means whoever has it now. After a block, a former member's changes and
other people's notifications don't show the new address either.
"""

from __future__ import annotations

from peewee import Case, ColumnBase, ModelSelect, fn

from cloudgrpc.core.sharing.consent import ACCEPTED, BLOCKED
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.sharing.models import Contact, Share


def select_share_address() -> ColumnBase:
    """Return the SQL expression for the recipient's address as a share's owner sees it."""
    return Case(None, [(Share.consent == ACCEPTED, Share.email)], fn.COALESCE(Share.typed_email, Share.email))


def select_blocked_address() -> ColumnBase:
    """Return the SQL expression for a blocked address as the person who blocked it sees it."""
    return fn.COALESCE(Contact.typed_email, Contact.other_email)


def get_share_address(share: Share) -> str:
    """Return what `select_share_address` selects, for a share that is already loaded."""
    return share.email if share.consent == ACCEPTED else share.typed_email or share.email


def get_member_address(owner_id: str, email: str) -> str:
    """Return the address under which an owner knows the recipient of their shares who now has `email`."""
    address = select_share_address()
    shares = Share.select(address).where(Share.account == owner_id, Share.email == email)
    return str(shares.where(address != email).scalar() or email)


def hide_if_blocked(email: str, reader_email: str) -> str:
    """Return an address for use in a notification to someone else, or "" if there's a block between the two."""
    return "" if select_blocked_owners(email).where(Account.email == reader_email).exists() else email


def remember_for_shares(email: str) -> None:
    """Keep showing this address on the shares that it hasn't accepted. Call this before they move to a new one."""
    is_first_change = Share.typed_email.is_null()
    Share.update(typed_email=email).where(Share.email == email, Share.consent != ACCEPTED, is_first_change).execute()


def select_blocked_owners(email: str) -> ModelSelect[Account]:
    """Select the IDs of the accounts that this person has blocked or is blocked by, and has no accepted share from."""
    blocked = Contact.select(Contact.other_email).where(Contact.email == email, Contact.consent == BLOCKED)
    blockers = Contact.select(Contact.email).where(Contact.other_email == email, Contact.consent == BLOCKED)
    still_sharing = Share.select(Share.account).where(Share.email == email, Share.consent == ACCEPTED)
    has_block = Account.email.in_(blocked) | Account.email.in_(blockers)
    return Account.select(Account.account_id).where(has_block, Account.account_id.not_in(still_sharing))
