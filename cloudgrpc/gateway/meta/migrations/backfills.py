"""Derive what an earlier release didn't store, where that needs application code.

That code needs today's schema, so it runs after the last migration, or after restoring a backup, and never inside a
migration.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.accounts.mailboxes import hash_mailbox
from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE, guess_type
from cloudgrpc.core.files.paths import find_free_name, name_key, replace_control_chars
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import mailboxes, notifications, quota
from cloudgrpc.gateway.meta.accounts.models import Account, Mailbox
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import entry_updates, totals, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.entry_updates import RepairName
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.photos import media
from cloudgrpc.gateway.meta.sharing import share_names, share_tombstones
from cloudgrpc.gateway.meta.sharing.models import Share, ShareName

if TYPE_CHECKING:
    from collections.abc import Collection

    from peewee import ModelSelect

# Data that has this migration needs none of the backfills. Move it forward when you add one.
COMPLETE_SINCE = "0034_s3"
PAGE = 2_000


def are_needed(applied_migrations: Collection[str]) -> bool:
    return COMPLETE_SINCE not in applied_migrations


def run() -> None:
    """Run every backfill. Each one leaves alone the rows that don't need it."""
    _repair_entry_names()
    _add_sort_keys()
    _name_shares()
    _repair_share_names()
    _watch_shares()
    quota.recount_items()
    _record_mailboxes()
    _add_mime_types()
    media.add_missing()
    notifications.add_missing_jobs()
    totals.recount()


def _repair_entry_names() -> None:
    """Rename entries whose names were allowed by an earlier release but are now rejected by `check_name`."""
    after = ""
    while rows := _select_names(after):
        for entry_id, parent_id, name, trashed_path in rows:
            if replace_control_chars(name + trashed_path) != name + trashed_path:
                _rename(entry_id, parent_id or "", name, replace_control_chars(trashed_path))
        after = rows[-1][0]


def _rename(entry_id: str, parent_id: str, old_name: str, trashed_path: str) -> None:
    def is_taken(name: str) -> bool:
        return name != old_name and tree.find_live_child(parent_id, name) is not None

    name = replace_control_chars(old_name)
    new_name = find_free_name(name, is_taken) if is_taken(name) else name
    entry_updates.apply([RepairName(entry_id, new_name, trashed_path)])


@prepared.rows(tuple[str, str | None, str, str])
def _select_names(after: str) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.parent, Entry.name, Entry.trashed_path)
    return query.where(Entry.entry_id > after).order_by(Entry.entry_id).limit(PAGE)


def _add_sort_keys() -> None:
    """Backfill the sort keys of entries that were stored by an earlier release."""
    after = ""
    while batch := _list_without_sort_key(after):
        params = ", ".join([f"({DATABASE.param}, {DATABASE.param})"] * len(batch))
        DATABASE.execute_sql(
            f"UPDATE entry SET sort_key = given.column2 FROM (VALUES {params}) given WHERE entry_id = given.column1",  # noqa: S608 - placeholders
            [value for entry_id, name in batch for value in (entry_id, sort_key(name))],
        )
        after = batch[-1][0]


@prepared.rows(tuple[str, str])
def _list_without_sort_key(after: str) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.name)
    query = query.where(Entry.entry_id > after, Entry.sort_key == "", Entry.name != "")
    return query.order_by(Entry.entry_id).limit(PAGE)


def _name_shares() -> None:
    """Store the share names that 0.2.0 computed on every listing.

    It numbered only the shares that it listed, in creation order.
    """
    query = (
        share_names.select_with_owners(Entry.name, Share.until_at, Account.root_id)
        .switch(Share)
        .join(Entry)
        .where(Share.name == "")
    )
    unnamed = rows(query)
    ancestry = Ancestry()
    current_time = now()
    ancestry.load(row[3] for row in unnamed)

    def is_hidden(row: tuple[Any, ...]) -> bool:
        *_, entry_id, _, until_at, root_id = row
        return (until_at is not None and until_at <= current_time) or ancestry.get_relative_names(
            entry_id, root_id
        ) is None

    for email in {row[1] for row in unnamed}:
        share_names.insert(email, "", "", share_names.find_free_folder_name(email, avoids_trash=False))
    assigned: set[tuple[str, str, str]] = set()
    for share_id, email, owner_email, entry_id, preferred_name, *_ in sorted(unnamed, key=is_hidden):
        name = _reserve_exact(
            email, share_names.owner_folder_name(owner_email), entry_id, name_key(preferred_name), assigned
        )
        Share.update(name=name).where(Share.share_id == share_id).execute()


def _reserve_exact(email: str, owner: str, entry_id: str, wanted: str, assigned: set[tuple[str, str, str]]) -> str:
    """Reserve a name like `share_names.reserve`, but allow names that differ only in the type of space character."""
    name = share_names.make_unique(wanted, lambda name: (email, owner, name) in assigned)
    assigned.add((email, owner, name))
    share_names.insert(email, owner, entry_id, name)
    return name


def _repair_share_names() -> None:
    """Replace control characters in share names."""
    for share_id, email, owner_email, entry_id, old_name in rows(share_names.select_with_owners(Share.name)):
        if replace_control_chars(old_name) != old_name:
            ShareName.delete().where(
                share_names.matches(email, share_names.owner_folder_name(owner_email), entry_id)
            ).execute()
            name = share_names.reserve(email, owner_email, entry_id, replace_control_chars(old_name))
            Share.update(name=name).where(Share.share_id == share_id).execute()


def _watch_shares() -> None:
    """Start watching the accepted shares in a database or backup that predates watched names.

    They start as REMOVED, so that no one is notified about a share that ended long ago. Maintenance then reactivates
    the ones that are still live.
    """
    name_matches = (ShareName.email == Share.email) & (ShareName.entry_id == Share.entry)
    is_watched = fn.EXISTS(ShareName.select(ShareName.name).where(name_matches, share_tombstones.IS_WATCHED))
    share_tombstones.watch((Share.consent == ACCEPTED) & ~is_watched, ended_at=share_tombstones.REMOVED)


def _record_mailboxes() -> None:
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
            mailboxes.record(email, account_id)
        elif owners.get(undotted) == account_id and hash_mailbox(email) not in owners:
            Mailbox.update(digest=hash_mailbox(email)).where(Mailbox.digest == undotted).execute()


def _add_mime_types() -> None:
    """Replace the UNKNOWN_TYPE that earlier releases stored with the MIME type for the file name, in batches."""
    untyped = (
        Version.select(Version.version_id, Entry.name)
        .join(Entry, on=(Entry.entry_id == Version.entry))
        .where(Version.mime_type == UNKNOWN_TYPE)
        .order_by(Version.version_id)
        .limit(PAGE)
    )
    after = ""
    while batch := rows(untyped.where(Version.version_id > after)):
        by_type = defaultdict(list)
        for version_id, name in batch:
            by_type[guess_type(name)].append(version_id)
        by_type.pop(UNKNOWN_TYPE, None)
        for mime_type, version_ids in by_type.items():
            Version.update(mime_type=mime_type).where(Version.version_id.in_(version_ids)).execute()
        after = batch[-1][0]
