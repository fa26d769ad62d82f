"""Remember whose shares a person accepts, and whom they have blocked. A share from anybody else waits."""

from __future__ import annotations

from typing import Any

from cloudgrpc.core.sharing.consent import ACCEPTED, BLOCKED, WAITING
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.sharing import ended_shares
from cloudgrpc.meta.sharing.models import Contact, Share


def consent(email: str, owner_email: str) -> str:
    """Return the consent that a new share from this owner gets."""
    return str(Contact.select(Contact.consent).where(_is(email, owner_email)).scalar() or WAITING)


def blocked(email: str) -> list[str]:
    query = Contact.select(Contact.other_email).where(Contact.email == email, Contact.consent == BLOCKED)
    return sorted(one for (one,) in rows(query))


def shares_from(email: str, owner_email: str) -> Any:
    """Return the condition for the shares that one address received from another."""
    owner = Account.select(Account.account_id).where(Account.email == owner_email)
    return (Share.email == email) & Share.account.in_(owner)


def set_consent(email: str, owner_email: str, value: str) -> None:
    """Give an owner's later shares this consent, and the present ones that are not accepted."""
    Contact.delete().where(_is(email, owner_email)).execute()
    if value != WAITING:
        Contact.insert(email=email, other_email=owner_email, consent=value).on_conflict_ignore().execute()
    undecided = shares_from(email, owner_email) & (Share.consent != ACCEPTED)
    if value == ACCEPTED:
        ended_shares.watch(undecided)
    Share.update(consent=value).where(undecided).execute()


def follow(before: str, email: str) -> None:
    """Let the answers of an account, and those about it, follow it to a new address, after its shares have moved."""
    Contact.delete().where(Contact.email == email).execute()
    Contact.update(email=email).where(Contact.email == before).execute()
    for person, value in rows(Contact.select(Contact.email, Contact.consent).where(Contact.other_email == before)):
        if consent(person, email) != BLOCKED:
            set_consent(person, email, value)
    Contact.delete().where(Contact.other_email == before).execute()
    for other, value in rows(Contact.select(Contact.other_email, Contact.consent).where(Contact.email == email)):
        set_consent(email, other, value)  # for shares that waited at the new address


def forget(email: str) -> None:
    """Forget a removed account. Blocks against it stay, or enrolling again would lift them."""
    is_trusted = (Contact.other_email == email) & (Contact.consent == ACCEPTED)
    Contact.delete().where((Contact.email == email) | is_trusted).execute()


def _is(email: str, other_email: str) -> Any:
    return (Contact.email == email) & (Contact.other_email == other_email)
