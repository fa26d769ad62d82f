"""After a restore, take the invitation and shares away from an email address that an account has since given up.

If the account is newer than the backup, the restored database only has what was waiting for its address. Anyone who
still reads that mailbox could otherwise sign up and claim it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.gateway.meta.accounts import invitations
from cloudgrpc.gateway.meta.accounts.models import Account, Invitation
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.sharing import share_names
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.backups.journal import JournalRecords


def withdraw(email_hash: str, given_up_at: int, records: JournalRecords) -> bool:
    """Withdraw what the address got before `given_up_at`, and return whether there was anything."""
    candidates = rows(Share.select(Share.email) | Invitation.select(Invitation.email))
    email = next((email for (email,) in candidates if hash_email(email) == email_hash), None)
    # An account that's in the backup has been disabled instead. It keeps its shares, in case the admin enables it.
    if email is None or Account.select().where(Account.email == email, Account.created_at < given_up_at).exists():
        return False
    was_invited = Invitation.select().where(Invitation.email == email, Invitation.created_at < given_up_at).exists()
    if was_invited:
        invitations.discard(email)
    shares = list(Share.select().where(Share.email == email, Share.created_at < given_up_at))
    tree.lock({share.account_id for share in shares})
    for share in shares:
        _move_or_delete(share, records)
    return bool(was_invited or shares)


def _move_or_delete(share: Share, records: JournalRecords) -> None:
    """Give a share its later address. Delete it if it has none, or if someone else has that address here."""
    later = records.rows[Share].get(share.share_id)
    if later is None or not _can_move(share, later["email"], records):
        share.delete_instance()
        return
    name = share_names.reserve(later["email"], share.account.email, share.entry_id, share.name)
    change = Share.update(email=later["email"], name=name, typed_email=later.get("typed_email"))
    change.where(Share.share_id == share.share_id).execute()


def _can_move(share: Share, email: str, records: JournalRecords) -> bool:
    is_duplicate = (Share.entry == share.entry_id) & (Share.email == email) & (Share.share_id != share.share_id)
    if Share.select().where(is_duplicate).exists():
        return False
    holder = Account.get_or_none(Account.email == email)
    if holder is None:
        return True
    later_holder = records.rows[Account].get(holder.account_id)
    # An account that the file lacks was either removed there, which disabled it here, or created after the restore.
    is_recipient = later_holder["email"] == email if later_holder else holder.disabled_at is None
    return bool(is_recipient and holder.account_id != share.account_id)
