"""Keep a share that gives no more access listed for sync apps, which would otherwise delete the work not yet sent.

Its `ShareName` outlives share, entry and owner. So a name without a live share is the tombstone, whatever the cause,
and no writer has to leave one. Upkeep only tells the guest, and counts the days.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.core.accounts.notices import ShareEnded
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import notices
from cloudgrpc.meta.accounts.models import AccessKey, Account
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files import stamps, tree
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.sharing.models import Share, ShareName
from cloudgrpc.meta.sharing.share_names import owner_folder

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.meta.files.stamps import Received
    from cloudgrpc.meta.files.tree import Person

KEPT_US = 30 * DAY_US
REMOVED = 0  # as `ShareName.ended_at`


@dataclass(frozen=True)
class Ended:
    """The fields of `ShareName` that list a share."""

    owner: str
    entry_id: str
    name: str
    entry_number: int
    owner_number: int
    is_folder: bool
    ended_at: int | None

    @property
    def kept_until_at(self) -> int:
        return (self.ended_at or now()) + KEPT_US


def of(person: Person, live: Iterable[Received]) -> list[Ended]:
    """Return the person's ended shares that are still listed. `live`: as from `stamps.received`."""
    found = [] if tree.is_confined(person) else _with_liveness(person.email, live)
    return [one for one, is_live in found if not is_live and one.ended_at != REMOVED]


def watch(shares: Any, *, ended_at: int | None = None) -> None:
    """Note that the shares which match this condition reach their guests' devices."""
    root = Entry.alias()
    query = Share.select(Share.email, Account.email, Share.entry, Entry.entry_number, Entry.kind, root.entry_number)
    query = query.join(Entry).switch(Share).join(Account).join(root, on=(root.entry_id == Account.root_id))
    for email, owner_email, entry_id, number, kind, owner_number in rows(query.where(shares)):
        is_it = _of_owner(email, owner_folder(owner_email)) & (ShareName.entry_id == entry_id)
        ShareName.update(
            ended_at=ended_at, entry_number=number, owner_number=owner_number, is_folder=kind == "folder"
        ).where(is_it).execute()


def watch_older() -> None:
    """Watch the shares of an older database or backup. Upkeep finds out which of them are live."""
    is_watched = (ShareName.email == Share.email) & (ShareName.entry_id == Share.entry) & (ShareName.entry_number > 0)
    unwatched = ~fn.EXISTS(ShareName.select(ShareName.name).where(is_watched))
    watch((Share.consent == ACCEPTED) & unwatched, ended_at=REMOVED)


def remove(email: str, owner_email: str, name: str = "") -> None:
    """Stop listing an ended share, or for "" all of one owner."""
    which = _of_owner(email, owner_folder(owner_email))
    ShareName.update(ended_at=REMOVED).where(which & (ShareName.name == name) if name else which).execute()


def follow(account_id: str, before: str, email: str) -> None:
    """Watch the shares from and to an account at its new address. Apps move the folder of the old one."""
    is_given = (Share.account == account_id) & (Share.email == ShareName.email) & (Share.entry == ShareName.entry_id)
    moved = (ShareName.owner == owner_folder(before)) & fn.EXISTS(Share.select(Share.share_id).where(is_given))
    ShareName.update(ended_at=REMOVED).where(moved).execute()
    watch(((Share.account == account_id) | (Share.email == email)) & (Share.consent == ACCEPTED))


def outdated(after: str, limit: int) -> tuple[list[str], str]:
    """Look at `limit` guests. Return those for whom `update` has work, and the next `after`, or "" at the end."""
    emails = _guests(after, limit)
    return [email for email in emails if any(_changes(email))], emails[-1] if len(emails) == limit else ""


def update(email: str) -> None:
    """Note which of a guest's shares have ended or resumed, and tell a guest who may have a device."""
    has_key = AccessKey.select().join(Account).where(Account.email == email).exists()
    for one, ended_at in list(_changes(email)):
        is_it = _of_owner(email, one.owner) & (ShareName.entry_id == one.entry_id)
        ShareName.update(ended_at=ended_at).where(is_it).execute()
        if ended_at and has_key:
            notices.add(email, ShareEnded(owner=one.owner, name=one.name, until_at=ended_at + KEPT_US))


def _changes(email: str) -> Iterator[tuple[Ended, int | None]]:
    """Yield the names whose `ended_at` is outdated, with the right value."""
    for one, is_live in _with_liveness(email, stamps.accepted(email, now())):
        if is_live != (one.ended_at is None):
            yield one, None if is_live else now()
        elif one.ended_at and one.kept_until_at <= confirmed_now():
            yield one, REMOVED


def _with_liveness(email: str, live: Iterable[Received]) -> list[tuple[Ended, bool]]:
    keys = {(one.owner, one.entry_id) for one in live}
    return [(one, (one.owner, one.entry_id) in keys) for one in _watched(email)]


def _of_owner(email: str, owner: str) -> Any:
    return (ShareName.email == email) & (ShareName.owner == owner)


@prepared.rows(Ended)
def _watched(email: str) -> Any:
    query = ShareName.select(*(getattr(ShareName, one.name) for one in fields(Ended)))
    return query.where(ShareName.email == email, ShareName.entry_number > 0).order_by(ShareName.entry_number)


@prepared.rows(str)
def _guests(after: str, limit: int) -> Any:
    query = ShareName.select(ShareName.email).distinct().where(ShareName.email > after, ShareName.entry_number > 0)
    return query.order_by(ShareName.email).limit(limit)
