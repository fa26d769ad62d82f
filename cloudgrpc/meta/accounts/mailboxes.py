"""Give free storage once to each mailbox, for as long as the account that got it exists."""

from __future__ import annotations

from cloudgrpc.core.accounts.mailboxes import mailbox_digest
from cloudgrpc.meta.accounts.models import Account, Mailbox
from cloudgrpc.meta.db import rows


def has_free_storage(email: str) -> bool:
    """Return whether an existing account has already received the free storage of this address's mailbox."""
    return Mailbox.select().where(Mailbox.digest == mailbox_digest(email)).exists()


def record(email: str, account_id: str) -> None:
    Mailbox.insert(digest=mailbox_digest(email), account=account_id).on_conflict_ignore().execute()


def follow(account_id: str, email: str) -> None:
    """Count an account's free storage for its new mailbox too. The old one stays, or moving would give it again."""
    if Mailbox.select().where(Mailbox.account == account_id).exists():
        record(email, account_id)


def record_existing() -> None:
    """Record the accounts of releases that knew no mailboxes or ignored all dots. They keep what they have.

    An empty table means the first case, and each mailbox goes to its oldest account. In the second case, a digest of
    the address without dots is replaced by today's digest.
    """
    owners = dict(rows(Mailbox.select(Mailbox.digest, Mailbox.account)))
    accounts = Account.select(Account.email, Account.account_id).where(Account.root_id != "")
    for email, account_id in rows(accounts.order_by(Account.created_at)):
        name, _, domain = email.rpartition("@")
        undotted = mailbox_digest(f"{name.replace('.', '')}@{domain}")
        if not owners:
            record(email, account_id)
        elif owners.get(undotted) == account_id and mailbox_digest(email) not in owners:
            Mailbox.update(digest=mailbox_digest(email)).where(Mailbox.digest == undotted).execute()
