"""Give each mailbox free storage only once, for as long as the account that received it exists."""

from __future__ import annotations

from cloudgrpc.core.accounts.mailboxes import hash_mailbox
from cloudgrpc.gateway.meta.accounts.models import Mailbox


def has_claimed_free_storage(email: str) -> bool:
    """Return whether an existing account has already received the free storage for this address's mailbox."""
    return Mailbox.select().where(Mailbox.digest == hash_mailbox(email)).exists()


def record(email: str, account_id: str) -> None:
    Mailbox.insert(digest=hash_mailbox(email), account=account_id).on_conflict_ignore().execute()


def record_new_address(account_id: str, email: str) -> None:
    """Count an account's free storage against its new mailbox too.

    The old mailbox stays recorded. Otherwise, changing address would let it claim free storage again.
    """
    if Mailbox.select().where(Mailbox.account == account_id).exists():
        record(email, account_id)
