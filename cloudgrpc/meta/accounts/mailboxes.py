"""Give each mailbox free storage only once, for as long as the account that received it exists."""

from __future__ import annotations

from cloudgrpc.core.accounts.mailboxes import hash_mailbox
from cloudgrpc.meta.accounts.models import Account, Mailbox
from cloudgrpc.meta.db import rows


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


def backfill() -> None:
    """Backfill mailboxes for accounts from releases that didn't track them or ignored all dots in addresses.

    A mailbox stands for all the addresses that deliver to one inbox, and only some providers ignore dots. The accounts
    keep their storage. An empty table means that mailboxes weren't tracked, so each one is assigned to its oldest
    account. Otherwise, any digest of an address with its dots removed is replaced with the current digest.
    """
    owners = dict(rows(Mailbox.select(Mailbox.digest, Mailbox.account)))
    accounts = Account.select(Account.email, Account.account_id).where(Account.root_id != "")
    for email, account_id in rows(accounts.order_by(Account.created_at)):
        name, _, domain = email.rpartition("@")
        undotted = hash_mailbox(f"{name.replace('.', '')}@{domain}")
        if not owners:
            record(email, account_id)
        elif owners.get(undotted) == account_id and hash_mailbox(email) not in owners:
            Mailbox.update(digest=hash_mailbox(email)).where(Mailbox.digest == undotted).execute()
