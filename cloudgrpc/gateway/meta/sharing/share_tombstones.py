"""Keep ended shares listed for sync apps for 30 days, as tombstones.

When a folder disappears from the server, a sync app deletes its local copy, including any edits it hasn't uploaded yet.
To give the recipient time to save that work, a share stays in the app's listings after it stops granting access.

The tombstone is the share's `ShareName`, which outlives the share, the entry and the owner. A name with no live share
counts as ended, whatever the cause, so code that ends a share doesn't have to write a tombstone. Maintenance later
detects that the share has ended, notifies the recipient and starts the countdown.

A name is "watched" once its share is accepted, because only then can a device have a copy. Its `ended_at` is then one
of:

    None        The share was live when maintenance last checked.
    a time      When maintenance found that the share had ended. It stays listed for `RETENTION_US` from then.
    REMOVED     The share has ended and is no longer listed.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any

from peewee import Expression, ModelSelect, ModelUpdate, fn

from cloudgrpc.core.accounts.notifications import SharingStoppedNotification
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications, synced_computers
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import change_tokens, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.sharing.models import Share, ShareName
from cloudgrpc.gateway.meta.sharing.share_names import owner_folder_name

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from cloudgrpc.gateway.meta.files.change_tokens import ReceivedShareState
    from cloudgrpc.gateway.meta.files.tree import Principal

RETENTION_US = 30 * DAY_US
REMOVED = 0

IS_WATCHED = ShareName.entry_number > 0


@dataclass(frozen=True)
class ShareTombstone:
    """The columns of a watched `ShareName`, which are enough to list a share after its own rows are deleted."""

    owner: str
    entry_id: str
    name: str
    entry_number: int
    owner_number: int
    is_folder: bool
    ended_at: int | None

    @property
    def kept_until_at(self) -> int:
        """When the share stops being listed. Counted from now if maintenance hasn't detected its end yet."""
        return (self.ended_at or now()) + RETENTION_US


def list_for(principal: Principal, live: Iterable[ReceivedShareState]) -> list[ShareTombstone]:
    """Return the person's ended shares that are still listed. `live` is the result of
    `change_tokens.list_received_shares`.
    """
    if tree.is_confined(principal):
        return []
    names = _with_liveness(principal.email, live)
    return [tombstone for tombstone, is_live in names if not is_live and tombstone.ended_at != REMOVED]


def watch(shares: Any, *, ended_at: int | None = None) -> None:
    """Start watching the shares that match an SQL condition, as they now sync to recipients' devices.

    Each `ShareName` gets a copy of the data that apps need to recognise the share after it ends.
    """
    _watch_rows(rows(_select_watched(shares)), ended_at)


def watch_if_accepted(share_id: str) -> None:
    _watch_rows(_select_accepted(share_id), ended_at=None)


def _select_watched(shares: Any) -> ModelSelect[Share]:
    root = Entry.alias()
    return (
        Share.select(Share.email, Account.email, Share.entry, Entry.entry_number, Entry.kind, root.entry_number)
        .join(Entry)
        .switch(Share)
        .join(Account)
        .join(root, on=(root.entry_id == Account.root_id))
        .where(shares)
    )


@prepared.rows(tuple[str, str, str, int, str, int])
def _select_accepted(share_id: str) -> ModelSelect[Share]:
    return _select_watched((Share.share_id == share_id) & (Share.consent == ACCEPTED))


def _watch_rows(shares: Sequence[tuple[str, str, str, int, str, int]], ended_at: int | None) -> None:
    for email, owner_email, entry_id, entry_number, kind, owner_number in shares:
        _watch_name(
            email,
            owner_folder_name(owner_email),
            entry_id,
            ended_at=ended_at,
            entry_number=entry_number,
            owner_number=owner_number,
            is_folder=kind == "folder",
        )


def start_silently(email: str, owner_email: str, entry_id: str) -> None:
    """Start the countdown for a share that is about to leave its path, without notifying the recipient."""
    _end_live_name(email, owner_folder_name(owner_email), entry_id, now())


def remove(email: str, owner_email: str, name: str = "") -> None:
    """Stop listing the ended share called `name`, or all of this owner's ended shares if `name` is ""."""
    condition = _matches_owner(email, owner_folder_name(owner_email))
    if name:
        condition &= ShareName.name == name
    ShareName.update(ended_at=REMOVED).where(condition).execute()


def change_email(account_id: str, old_email: str, new_email: str) -> None:
    """Watch the shares that an account has sent or received under its new email address.

    Names under the old address don't get a tombstone if their share still exists. That way, apps move the folder to the
    new address instead of keeping it as an ended share.
    """
    matching_share = Share.select(Share.share_id).where(
        Share.account == account_id, Share.email == ShareName.email, Share.entry == ShareName.entry_id
    )
    has_moved = (ShareName.owner == owner_folder_name(old_email)) & fn.EXISTS(matching_share)
    ShareName.update(ended_at=REMOVED).where(has_moved).execute()

    is_sent_or_received = (Share.account == account_id) | (Share.email == new_email)
    watch(is_sent_or_received & (Share.consent == ACCEPTED))


def find_outdated(after: str, limit: int) -> tuple[list[str], str]:
    """Check a page of up to `limit` recipients whose addresses sort after `after`.

    Return the addresses that need an `update`, and the `after` value for the next page ("" after the last page).
    """
    emails = _list_recipients(after, limit)
    stale_emails = [email for email in emails if any(_iter_pending_changes(email))]
    next_after = emails[-1] if len(emails) == limit else ""
    return stale_emails, next_after


def update(email: str) -> None:
    """Record which of a recipient's shares have ended, have resumed or should no longer be listed.

    Only recipients who sync a computer are notified that a share has ended, because no one else has a copy to lose.
    """
    has_computer = synced_computers.has_any(email)
    for share, ended_at in list(_iter_pending_changes(email)):
        name_matches = _matches_owner(email, share.owner) & (ShareName.entry_id == share.entry_id)
        ShareName.update(ended_at=ended_at).where(name_matches).execute()
        if ended_at is not None and ended_at != REMOVED and has_computer:
            notifications.add(
                email, SharingStoppedNotification(owner=share.owner, name=share.name, until_at=ended_at + RETENTION_US)
            )


def _iter_pending_changes(email: str) -> Iterator[tuple[ShareTombstone, int | None]]:
    """Yield each of a recipient's watched names whose `ended_at` is out of date, with the correct value."""
    for share, is_live in _with_liveness(email, change_tokens.list_accepted_shares(email, now())):
        was_live = share.ended_at is None
        if is_live:
            if not was_live:
                yield share, None
        elif was_live:
            yield share, now()
        elif share.ended_at != REMOVED and share.kept_until_at <= confirmed_now():
            yield share, REMOVED


def _with_liveness(email: str, live: Iterable[ReceivedShareState]) -> list[tuple[ShareTombstone, bool]]:
    """Return each of a recipient's watched names, paired with whether its share is in `live`."""
    live_keys = {(share.owner, share.entry_id) for share in live}
    return [(tombstone, (tombstone.owner, tombstone.entry_id) in live_keys) for tombstone in _list_watched_names(email)]


def _matches_owner(email: str, owner: str) -> Expression:
    return (ShareName.email == email) & (ShareName.owner == owner)


@prepared.change
def _watch_name(
    email: str,
    owner: str,
    entry_id: str,
    *,
    ended_at: int | None,
    entry_number: int,
    owner_number: int,
    is_folder: bool,
) -> ModelUpdate:
    change = ShareName.update(
        ended_at=ended_at, entry_number=entry_number, owner_number=owner_number, is_folder=is_folder
    )
    return change.where(_matches_owner(email, owner), ShareName.entry_id == entry_id)


@prepared.change
def _end_live_name(email: str, owner: str, entry_id: str, moment: int) -> ModelUpdate:
    is_live = IS_WATCHED & ShareName.ended_at.is_null()
    return ShareName.update(ended_at=moment).where(
        _matches_owner(email, owner), ShareName.entry_id == entry_id, is_live
    )


@prepared.rows(ShareTombstone)
def _list_watched_names(email: str) -> ModelSelect[ShareName]:
    columns = [getattr(ShareName, field.name) for field in fields(ShareTombstone)]
    return ShareName.select(*columns).where(ShareName.email == email, IS_WATCHED).order_by(ShareName.entry_number)


@prepared.rows(str)
def _list_recipients(after: str, limit: int) -> ModelSelect[ShareName]:
    query = ShareName.select(ShareName.email).distinct().where(ShareName.email > after, IS_WATCHED)
    return query.order_by(ShareName.email).limit(limit)
