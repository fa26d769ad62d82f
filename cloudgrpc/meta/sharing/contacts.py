"""Keep strangers from putting files on a person's devices, by an allowlist and a blocklist of owners.

A `Contact` is one person's answer to all shares of one owner: accepted or blocked. Without a contact, that owner's
shares wait for an answer. Each share also holds a copy of the answer in `Share.consent`, so that lists need no join.
"""

from __future__ import annotations

from typing import Any

from cloudgrpc.core.sharing.consent import ACCEPTED, BLOCKED, WAITING
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.sharing import ended_shares
from cloudgrpc.meta.sharing.models import Contact, Share


def consent(email: str, owner_email: str) -> str:
    """Return the answer of the person at `email` to this owner's shares, or WAITING if there is none."""
    answer = Contact.select(Contact.consent).where(_is_contact(email, owner_email)).scalar()
    return str(answer or WAITING)


def blocked(email: str) -> list[str]:
    """Return the addresses that a person has blocked, in alphabetical order."""
    query = Contact.select(Contact.other_email).where(Contact.email == email, Contact.consent == BLOCKED)
    return sorted(address for (address,) in rows(query))


def shares_from(email: str, owner_email: str) -> Any:
    """Return the SQL condition for the shares that the person at `email` has received from this owner."""
    owner = Account.select(Account.account_id).where(Account.email == owner_email)
    return (Share.email == email) & Share.account.in_(owner)


def set_consent(email: str, owner_email: str, answer: str) -> None:
    """Store a person's answer to an owner's future shares, and apply it to the present ones that are not accepted.

    The answer WAITING deletes the contact.
    """
    Contact.delete().where(_is_contact(email, owner_email)).execute()
    if answer != WAITING:
        Contact.insert(email=email, other_email=owner_email, consent=answer).on_conflict_ignore().execute()

    not_accepted = shares_from(email, owner_email) & (Share.consent != ACCEPTED)
    # Accepted shares reach the person's sync apps, so each needs a tombstone when it ends.
    if answer == ACCEPTED:
        # This comes before the update, after which the condition would match nothing.
        ended_shares.watch(not_accepted)
    Share.update(consent=answer).where(not_accepted).execute()


def follow(old_email: str, new_email: str) -> None:
    """Move an account's answers, and other people's answers about it, to its new address.

    The account's shares must have been moved already.
    """
    # The account's own answers replace any that are stored for the new address.
    Contact.delete().where(Contact.email == new_email).execute()
    Contact.update(email=new_email).where(Contact.email == old_email).execute()

    # Other people's answers move too, but a block of the new address stays in force.
    answers_about_account = Contact.select(Contact.email, Contact.consent).where(Contact.other_email == old_email)
    for receiver_email, answer in rows(answers_about_account):
        if consent(receiver_email, new_email) != BLOCKED:
            set_consent(receiver_email, new_email, answer)
    Contact.delete().where(Contact.other_email == old_email).execute()

    # Shares may have been waiting at the new address. The account's answers now apply to them.
    own_answers = Contact.select(Contact.other_email, Contact.consent).where(Contact.email == new_email)
    for owner_email, answer in rows(own_answers):
        set_consent(new_email, owner_email, answer)


def forget(email: str) -> None:
    """Delete the answers of a removed account, and other people's acceptance of its shares.

    Blocks against its address stay, because otherwise it could lift them by enrolling again.
    """
    is_own_answer = Contact.email == email
    accepts_account = (Contact.other_email == email) & (Contact.consent == ACCEPTED)
    Contact.delete().where(is_own_answer | accepts_account).execute()


def _is_contact(email: str, owner_email: str) -> Any:
    return (Contact.email == email) & (Contact.other_email == owner_email)
