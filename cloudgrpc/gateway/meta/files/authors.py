"""Maintain and display the email addresses and names of version authors."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import SQL, Case, ModelSelect, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.jobs import continuations
from cloudgrpc.gateway.meta.jobs.continuations import Step
from cloudgrpc.gateway.meta.models import ROWS_PER_STEP, limit_condition
from cloudgrpc.gateway.meta.sharing import typed_addresses

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal

# Placeholder for an author whose account was removed, or whose new address is hidden from the owner. Unlike "", it
# doesn't attribute the version to the owner.
REMOVED_AUTHOR = "removed"


def get_visible_email(made_by: str | None, principal: Principal | None) -> str:
    """Return an author's email address, or "" if it's unknown.

    Link visitors, who have no email address themselves, always get "".
    """
    return made_by if made_by and made_by != REMOVED_AUTHOR and principal and principal.email else ""


def get_names(emails: Iterable[str]) -> dict[str, str]:
    """Return the current names for addresses that `get_visible_email` returned, keyed by address."""
    wanted = sorted(set(emails) - {""})
    return dict(_select_names(wanted)) if wanted else {}


@prepared.rows(tuple[str, str])
def _select_names(ids: Sequence[str]) -> ModelSelect[Account]:
    return Account.select(Account.email, Account.full_name).where(Account.email.in_(ids))


def update_email(account_id: str, old_email: str) -> None:
    """Update the author of an account's versions after its email address changes or the account is removed."""
    # A `.nomedia` file only hides photos while its author is the owner, so these files can't wait for a later step.
    markers = Entry.select(Entry.entry_id).where(Entry.account == account_id, Entry.name_key == SQL("'.nomedia'"))
    is_outdated = Version.entry.in_(markers) & (Version.made_by.concat("") == old_email)
    email = Account.get_by_id(account_id).email
    Version.update(made_by=email).where(limit_condition(Version, is_outdated)).execute()
    update_versions(account_id, old_email, until_at=None)
    # The trash shows the current address of the member who deleted an item. The SQL matches the partial index.
    is_deleted_by_account = (Entry.deleted_by == account_id) & SQL("deleted_by <> ''")
    is_hidden = Entry.account.in_(typed_addresses.select_blocked_owners(email))
    Entry.update(deleted_by=REMOVED_AUTHOR).where(is_deleted_by_account, is_hidden).execute()


def update_versions(account_id: str, old_email: str, until_at: int | None) -> None:
    """Run one step of `update_email`.

    Versions created after `until_at` may have been made by the next owner of the email address.
    """
    account = Account.get_or_none(Account.account_id == account_id, Account.root_id != "")
    author = account.email if account else REMOVED_AUTHOR
    if author == old_email:
        return
    is_outdated = Version.made_by == old_email
    if until_at is not None:
        is_outdated &= Version.created_at <= until_at
    if account is None:
        # The versions in the removed account's own drive are about to be deleted.
        is_elsewhere = Entry.select(Entry.entry_id).where(Entry.entry_id == Version.entry, Entry.account != account_id)
        is_outdated &= fn.EXISTS(is_elsewhere)
    blocked_owners = typed_addresses.select_blocked_owners(author)
    hidden = Entry.select(Entry.entry_id).where(Entry.entry_id == Version.entry, Entry.account.in_(blocked_owners))
    made_by = Case(None, [(fn.EXISTS(hidden), REMOVED_AUTHOR)], author)
    if Version.update(made_by=made_by).where(limit_condition(Version, is_outdated)).execute() == ROWS_PER_STEP:
        continuations.add(Step.UPDATE_AUTHOR, account_id, old_email, until_at or now())
