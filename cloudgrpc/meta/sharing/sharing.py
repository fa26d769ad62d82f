"""Create, list and remove shares. Permissions are enforced by `tree.reach` on every access."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import JOIN, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import faults
from cloudgrpc.core.accounts import items
from cloudgrpc.core.accounts.mail_order import WITHOUT_STORAGE, Rank
from cloudgrpc.core.accounts.notices import Shared
from cloudgrpc.core.accounts.rate_limit import per_day
from cloudgrpc.core.database.revocations import Kind
from cloudgrpc.core.paging import how_many_fit
from cloudgrpc.core.sharing.consent import ACCEPTED, BLOCKED, WAITING
from cloudgrpc.core.units import rfc3339
from cloudgrpc.errors import InvalidField, ShareUnknown, TooManyShares
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import mail_budget, notices, quota, rate_limits
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.database import revocations
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import stamps, tree
from cloudgrpc.meta.files.ancestry import Ancestry
from cloudgrpc.meta.files.changes import reach_to_change, record
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.prepared import records
from cloudgrpc.meta.sharing import contacts, ended_shares, share_names
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person, Reached
    from cloudgrpc.meta.sharing.ended_shares import Ended

# A pagination cursor: the creation time and ID of the last share on a page. The next page starts after it.
Place = tuple[int, str]

MAX_BLOCKED = 10_000


@dataclass(frozen=True)
class Terms:
    """A share's permission, and its expiry time in microseconds since 1970."""

    # "read" or "write".
    permission: str
    # None if the share never expires.
    until_at: int | None


@dataclass(frozen=True)
class WithMe:
    """A share as its recipient sees it."""

    share_id: str
    entry_id: str
    name: str
    is_folder: bool
    # For a folder, the total size of all files inside it.
    size_bytes: int
    owner_email: str
    terms: Terms
    created_at: int
    # The name used in the recipient's paths. Unlike `name`, it's unique per owner and never changes.
    share_name: str
    is_waiting: bool = False


@dataclass(frozen=True)
class Mine:
    """A share as its owner sees it."""

    share_id: str
    entry_id: str
    # "" while the entry is in the trash.
    path: str
    is_folder: bool
    email: str
    terms: Terms
    created_at: int
    is_suspended: bool = False


@dataclass(frozen=True)
class _ShareRow:
    """A share with its entry and its owner."""

    share_id: str
    share_name: str
    email: str
    permission: str
    created_at: int
    until_at: int | None
    is_suspended: bool
    consent: str
    entry_id: str
    name: str
    kind: str
    size_bytes: int | None
    account_id: str
    owner_email: str
    root_id: str


def share(person: Person, entry_id: str, email: str, terms: Terms, *, notify: bool = False) -> str:
    """Share an entry and everything in it, or update and resume an existing share. Return the share ID.

    With `notify`, email the recipient if the share is new.

    Raises: Missing, OwnerOnly, InvalidField (for the root folder, or an expiry time in the past), TooManyShares.
    """
    entry = _to_share(person, entry_id, terms)
    share_id, is_new = give(person, entry, email, terms)
    if notify and is_new:
        _notify(person, entry, email)
    return share_id


def share_with_all(person: Person, entry_id: str, emails: Sequence[str], terms: Terms, *, notify: bool) -> list[str]:
    """Share an entry with every address, or with none of them if any fails.

    With `notify`, email each new recipient. Return the recipients who weren't emailed because the sender reached their
    daily limit.
    """
    entry = _to_share(person, entry_id, terms)
    new = [email for email in emails if give(person, entry, email, terms)[1]]
    return [email for email in new if notify and not _notify(person, entry, email)]


def give(person: Person, entry: Reached, email: str, terms: Terms, *, link_id: str = "") -> tuple[str, bool]:
    """Create or update a share, and return its ID and whether it's new. The owner's drive must be locked.

    `link_id` is the invitation link that the recipient used, if any.

    Raises: TooManyShares.
    """
    is_it = (Share.entry == entry.entry_id) & (Share.email == email)
    for expired in records(_ShareRow, _shares().where(is_it & (Share.until_at <= now()))):
        _expire(expired)
    existing = Share.get_or_none(is_it)
    share_id: str = existing.share_id if existing else new_id()
    if existing is None:
        _check_count(entry)
        Share.create(
            share_id=share_id,
            entry=entry.entry_id,
            account=entry.owner_id,
            email=email,
            permission=terms.permission,
            created_at=now(),
            until_at=terms.until_at,
            consent=contacts.consent(email, entry.owner_email),
            name=share_names.reserve(email, entry.owner_email, entry.entry_id, entry.name),
            link_id=link_id,
        )
    else:
        # Once the owner has added someone directly, they never count as a visitor, even if they use a link later.
        if existing.link_id:
            Share.update(link_id=link_id).where(Share.share_id == share_id).execute()
        if Terms(existing.permission, existing.until_at) == terms and not existing.is_suspended:
            return share_id, False
        change = Share.update(permission=terms.permission, until_at=terms.until_at, is_suspended=False)
        change.where(Share.share_id == share_id).execute()
        # Record a revocation so that restoring a backup doesn't bring back the old terms.
        revocations.note(Kind.SHARE, share_id)
    # An accepted share reaches the recipient's sync apps, so it needs a tombstone when it ends.
    ended_shares.watch((Share.share_id == share_id) & (Share.consent == ACCEPTED))
    # By sharing with someone directly, the owner also accepts that person's shares, unless the owner has blocked them.
    if not link_id and contacts.consent(entry.owner_email, email) == WAITING:
        contacts.set_consent(entry.owner_email, email, ACCEPTED)
    event = (kinds.ShareChanged if existing else kinds.Shared)(
        path=entry.path,
        entry_id=entry.entry_id,
        email=email,
        permission=terms.permission,
        until=rfc3339(terms.until_at),
        link_id=link_id,
    )
    record(event, person, entry.owner_id, by=email if link_id else None)
    return share_id, existing is None


def unshare(person: Person, share_id: str) -> str:
    """End a share that the person gave or received, and return its owner's ID. Raises: ShareUnknown.

    A receiver who leaves a share gets no tombstone for it, so their sync apps delete their copies.
    """
    found = Share.get_or_none(Share.share_id == share_id)
    if found is not None:
        # Without this lock, an upload could check the share just before it's removed and still commit afterwards.
        tree.lock([found.account_id])
        if found.account_id != person.account_id:
            left = find_with_me(person, share_id)
            ended_shares.remove(person.email, left.owner_email, left.share_name)
    if found is None or not _end(person, Share.share_id == share_id):
        raise ShareUnknown(what=f"Share {share_id}")
    return str(found.account_id)


def unshare_with(person: Person, entry_id: str, email: str) -> None:
    """Stop sharing one of the person's own entries with `email`. Raises: ShareUnknown."""
    tree.lock([person.account_id])
    is_it = (Share.entry == entry_id) & (Share.email == email) & (Share.account == person.account_id)
    if not _end(person, is_it):
        raise ShareUnknown(what=f"A share of {entry_id} with {email}")


def answer(person: Person, owner_email: str, verb: str) -> str | None:
    """Accept, decline, block or unblock what an owner shares. Raises: ShareUnknown, InvalidField.

    Declining ends the waiting shares, and blocking ends all. The owner is not told about a block.
    Return the owner's ID if any share was removed.
    """
    owner_id: str | None = Account.select(Account.account_id).where(Account.email == owner_email).scalar()
    tree.lock([owner_id] if owner_id else [])
    theirs = contacts.shares_from(person.email, owner_email)
    before = contacts.consent(person.email, owner_email)
    waiting = theirs & (Share.consent == WAITING)
    # Accepting is idempotent, because the client may not have received the first response.
    is_repeated = (verb, before) == ("accept", ACCEPTED)
    if verb in {"accept", "decline"} and not is_repeated and not Share.select().where(waiting).exists():
        raise ShareUnknown(what=f"A pending share from {owner_email}")
    if verb == "block" and len(contacts.blocked(person.email)) >= MAX_BLOCKED:
        raise InvalidField(
            field="owner_email",
            reason=f"can't be blocked because you've reached the limit of {MAX_BLOCKED} blocked people",
        )
    has_removed_shares = False
    if verb in {"decline", "block"}:
        has_removed_shares = _end(person, waiting if verb == "decline" else theirs & (Share.consent != BLOCKED))
    if verb == "block":
        ended_shares.remove(person.email, owner_email)
        contacts.set_consent(person.email, owner_email, BLOCKED)
    elif verb == "accept" or (verb, before) == ("unblock", BLOCKED):
        contacts.set_consent(person.email, owner_email, ACCEPTED if verb == "accept" else WAITING)
    # Record a revocation so that restoring a backup doesn't undo a block or an unblock.
    if (contacts.consent(person.email, owner_email) == BLOCKED) != (before == BLOCKED):
        revocations.note(Kind.BLOCK_LIST, person.account_id)
    return owner_id if has_removed_shares else None


def ended(person: Person) -> list[Ended]:
    return ended_shares.of(person, stamps.received(person))


def remove_ended(person: Person, owner_email: str, name: str) -> None:
    """Remove an ended share's tombstone, if there is one, so the person's devices delete their copies."""
    if (share_names.owner_folder(owner_email), name) in {(one.owner, one.name) for one in ended(person)}:
        ended_shares.remove(person.email, owner_email, name)


def with_me(person: Person, after: Place | None, limit: int, consent: str = "") -> tuple[list[WithMe], Place | None]:
    """Return a page of the shares the person has received, newest first, and the next page's cursor.

    The cursor is None on the last page. A page may be short, because it omits entries in the trash and shares from
    closed or disabled accounts. `consent` selects accepted or pending shares; pass "" for both.
    """
    if tree.is_confined(person):
        return [], None
    found = records(_ShareRow, _page(_with_me(person, consent), after, limit))
    ancestry = Ancestry()
    ancestry.learn(row.entry_id for row in found)
    live = [_view(row) for row in found[:limit] if ancestry.names_below(row.entry_id, row.root_id) is not None]
    return live, _next_place(found, limit, limit)


def find_with_me(person: Person, share_id: str) -> WithMe:
    """Return a share that the person received. Raises: ShareUnknown."""
    row = next(iter(records(_ShareRow, _with_me(person).where(Share.share_id == share_id))), None)
    ancestry = Ancestry()
    ancestry.learn([row.entry_id] if row else [])
    if row is None or tree.is_confined(person) or ancestry.names_below(row.entry_id, row.root_id) is None:
        raise ShareUnknown(what=f"Share {share_id}")
    return _view(row)


def mine(person: Person, entry_id: str, after: Place | None, limit: int) -> tuple[list[Mine], Place | None]:
    """Return a page of the shares the person owns, newest first, and the next page's cursor.

    The cursor is None on the last page. `entry_id` selects the shares of one entry; pass "" for all shares.

    Raises: Missing or OwnerOnly if the entry doesn't belong to the person.
    """
    wanted = (Share.account == person.account_id) & _is_active()
    if entry_id:
        if tree.trashed_top(person, entry_id) is None:
            tree.reach(person, entry_id).check_own()
        wanted &= Share.entry == entry_id
    found = records(_ShareRow, _page(_shares().where(wanted), after, limit))
    ancestry = Ancestry()
    ancestry.learn(row.entry_id for row in found)
    views = []
    for row in found[:limit]:
        names = ancestry.names_below(row.entry_id, person.root_id)
        path = "" if names is None else f"/{'/'.join(names)}"
        terms = Terms(row.permission, row.until_at)
        is_folder = row.kind == "folder"
        is_suspended = bool(row.is_suspended)
        views.append(Mine(row.share_id, row.entry_id, path, is_folder, row.email, terms, row.created_at, is_suspended))
    count = how_many_fit(len(view.path.encode()) for view in views)
    return [view for view in views[:count] if not ancestry.is_purged(view.entry_id)], _next_place(found, limit, count)


def end_expired(limit: int) -> int:
    """Delete up to `limit` expired shares, and return how many were deleted."""
    return sum(_expire(row) for row in _due(confirmed_now(), limit))


def has_members(entry: Reached) -> bool:
    """Return whether an entry is shared with anyone, either directly or through an ancestor folder."""
    return not entry.is_own or bool(Share.select().where(Share.entry.in_(entry.path_ids), _is_active()).exists())


def _to_share(person: Person, entry_id: str, terms: Terms) -> Reached:
    entry = reach_to_change(person, entry_id).check_own()
    if entry.is_top:
        raise InvalidField(field="file_id", reason="is the root folder; share files or folders inside it instead")
    if terms.until_at is not None and terms.until_at <= now():
        raise InvalidField(field="until", reason=faults.NotInFuture())
    return entry


def _notify(person: Person, entry: Reached, email: str) -> bool:
    """Queue an email about a new share. Return False if the sender has reached their daily limit.

    The limit depends on the sender's seniority: whether the account has storage, how old it is and whether it has paid.
    A recipient who has blocked the sender isn't emailed, and the return value doesn't reveal this.
    """
    earned = mail_budget.seniority(person.email) or WITHOUT_STORAGE
    if not earned.share_mails or rate_limits.take([per_day(f"share mails of {person.account_id}", earned.share_mails)]):
        return False
    if (consent := contacts.consent(email, person.email)) != BLOCKED:
        # Omit the entry's name for unknown senders, who could use it to send a message of their own.
        name = entry.name if earned.is_established or consent == ACCEPTED else ""
        notices.add(email, Shared(owner=person.email, name=name), None if earned.is_established else Rank.STRANGER)
    return True


def _is_active() -> Any:
    return Share.until_at.is_null() | (Share.until_at > now())


def _shares() -> Any:
    """Return a query for the fields of `_ShareRow`."""
    return (
        Share.select(
            Share.share_id,
            Share.name.alias("share_name"),
            Share.email,
            Share.permission,
            Share.created_at,
            Share.until_at,
            Share.is_suspended,
            Share.consent,
            Share.entry,
            Entry.name,
            Entry.kind,
            fn.COALESCE(Version.size_bytes, Entry.total_bytes).alias("size_bytes"),
            Share.account,
            Account.email.alias("owner_email"),
            Account.root_id,
        )
        .join(Entry)
        .join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
        .switch(Share)
        .join(Account)
    )


def _with_me(person: Person, consent: str = "") -> Any:
    """Return a query for the active shares that the person received from open, enabled accounts."""
    is_open = Account.closes_at.is_null() & Account.disabled_at.is_null()
    is_wanted = Share.consent == consent if consent else Share.consent != BLOCKED
    return _shares().where(Share.email == person.email, is_wanted, _is_active(), ~Share.is_suspended, is_open)


def _page(query: Any, after: Place | None, limit: int) -> Any:
    """Sort and paginate a query. Fetch one row more than `limit`, to detect whether there's another page."""
    if after is not None:
        made_at, share_id = after
        # `created_at <= made_at` is redundant, but the database can't use an index without it.
        behind = (Share.created_at <= made_at) & ((Share.created_at < made_at) | (Share.share_id < share_id))
        query = query.where(behind)
    return query.order_by(Share.created_at.desc(), Share.share_id.desc()).limit(limit + 1)


def _next_place(found: list[_ShareRow], limit: int, count: int) -> Place | None:
    """Return the cursor for the page after the first `count` rows, or None if there are no more rows."""
    if len(found) <= min(limit, count):
        return None
    return found[count - 1].created_at, found[count - 1].share_id


def _view(row: _ShareRow) -> WithMe:
    return WithMe(
        share_id=row.share_id,
        entry_id=row.entry_id,
        name=row.name,
        is_folder=row.kind == "folder",
        size_bytes=row.size_bytes or 0,
        owner_email=row.owner_email,
        terms=Terms(row.permission, row.until_at),
        created_at=row.created_at,
        share_name=row.share_name,
        is_waiting=row.consent == WAITING,
    )


def _end(person: Person, which: Any) -> bool:
    """Delete the unexpired shares that match `which`, and return whether there were any.

    `person` is the owner or the recipient. Each deletion is recorded as a revocation, so that restoring a backup
    doesn't bring the share back.
    """
    found = records(_ShareRow, _shares().where(which & _is_active()))
    deleted = [row for row in found if Share.delete().where(Share.share_id == row.share_id).execute()]
    for row in deleted:
        revocations.note(Kind.SHARE, row.share_id)
        event = kinds.ShareEnded(path=tree.visible_path(row.entry_id), entry_id=row.entry_id, email=row.email)
        record(event, person, row.account_id, f"shared:{row.owner_email}/{row.share_name}")
    return bool(deleted)


def _check_count(entry: Reached) -> None:
    """Check that the owner can create another share.

    Raises: TooManyShares, which can also be caused by a very large number of ended shares.
    """
    limit = quota.limit_of(entry.owner_id, items.SHARES)
    is_full = Share.select().where(Share.account == entry.owner_id).count() >= limit
    if is_full or share_names.count(entry.owner_email) >= 2 * limit:
        raise TooManyShares(most=limit)


def _expire(row: _ShareRow) -> bool:
    """Delete an expired share. Return False if it has been removed or extended in the meantime."""
    if not Share.delete().where((Share.share_id == row.share_id) & (Share.until_at <= confirmed_now())).execute():
        return False
    expired = kinds.ShareExpired(path=tree.visible_path(row.entry_id), entry_id=row.entry_id, email=row.email)
    events.record(expired, account_id=row.account_id, by="")
    return True


@prepared.rows(_ShareRow)
def _due(moment: int, limit: int) -> Any:
    return _shares().where(Share.until_at <= moment).order_by(Share.until_at).limit(limit)
