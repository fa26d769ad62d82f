"""Create, list and remove shares. Permissions are enforced by `tree.resolve_entry` on every access."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from peewee import JOIN, Expression, ModelSelect, Select, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import field_errors
from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.accounts.email_priority import WITHOUT_STORAGE, EmailPriority
from cloudgrpc.core.accounts.notifications import ShareReceived
from cloudgrpc.core.accounts.rate_limit import per_day
from cloudgrpc.core.accounts.teams import is_team_address, shorten_address
from cloudgrpc.core.backups.revocations import RevocationKind, earlier_expiry, stricter_permission
from cloudgrpc.core.paging import count_fitting
from cloudgrpc.core.sharing.consent import ACCEPTED, BLOCKED, WAITING
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import InvalidField, ManagersFolderPrivate, ShareUnknown, TooManyShares
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import email_budget, notifications, quota, rate_limits
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import authors, change_tokens, marks, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.changes import lock_entry, record
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links import invitation_limits
from cloudgrpc.gateway.meta.links.invitation_limits import LimitKind
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.prepared import fetch_records
from cloudgrpc.gateway.meta.sharing import (
    contacts,
    folder_offers,
    share_names,
    share_tombstones,
    typed_addresses,
)
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired
from cloudgrpc.gateway.meta.teams import roles

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal
    from cloudgrpc.gateway.meta.sharing.share_tombstones import ShareTombstone

# A pagination cursor: the creation time and ID of the last share on a page. The next page starts after it.
Cursor = tuple[int, str]

MAX_BLOCKED = 10_000

MAX_NAMED_MANAGERS = 5


@dataclass(frozen=True)
class Terms:
    """A share's permission, and its expiry time in microseconds since 1970."""

    # "read" or "write".
    permission: str
    # None if the share never expires.
    until_at: int | None


@dataclass(frozen=True)
class IncomingShare:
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
    # Set while the owner's account is disabled.
    is_unavailable: bool = False
    # These two are only set in lists, for accepted shares.
    owner_name: str = ""
    is_public: bool = False
    # Only set in lists, for a team's share that's waiting.
    manager_emails: tuple[str, ...] = ()


@dataclass(frozen=True)
class OutgoingShare:
    """A share as its owner sees it."""

    share_id: str
    entry_id: str
    name: str
    # "" while the entry is in the trash.
    path: str
    is_folder: bool
    # The address to show. See `typed_addresses`.
    email: str
    terms: Terms
    created_at: int
    is_suspended: bool = False
    # The recipient's current address, which the owner may not be allowed to see.
    current_email: str = ""
    is_manager: bool = False


@dataclass(frozen=True)
class AddedPeople:
    """The result of sharing with a list of addresses."""

    shared: list[str]
    already_members: list[str]
    # Those in `shared` who weren't emailed, because the sender reached their daily limit.
    unmailed: list[str]


@dataclass(frozen=True)
class _ShareRow:
    """A share with its entry and its owner."""

    share_id: str
    share_name: str
    email: str
    shown_email: str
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
    disabled_at: int | None


def share(
    principal: Principal,
    entry_id: str,
    email: str,
    terms: Terms,
    *,
    notify: bool = False,
    is_sign_up_open: bool = True,
    expected_id: str = "",
) -> str:
    """Share an entry and everything in it, or update and resume an existing share. Return the share ID.

    With `notify`, email the recipient if the share is new. `expected_id` is the share that a client is showing, so that
    a stale role menu can't bring back a removed member, or one whom a move to Managers only has suspended: with
    `expected_id`, only unchanged terms resume that share. A team's manager becomes a viewer or an editor.

    Raises: Missing, OwnerOnly, InvalidField (for the root folder, or an expiry time in the past), TooManyShares,
    ShareUnknown.
    """
    entry = _get_shareable_entry(principal, entry_id, terms)
    ((share_id, is_new),) = _create_or_update_all(principal, entry, {email: terms}, is_role_change=bool(expected_id))
    if expected_id and share_id != expected_id:
        # This rolls back the change.
        raise ShareUnknown(what="This share")
    if entry.is_fixed_team_folder and (team_folders := roles.find_folders(entry.owner_id)):
        _delete_shares(principal, (Share.entry == team_folders.managers_folder_id) & (Share.email == email))
    if notify and is_new:
        _notify(principal, entry, email, is_sign_up_open=is_sign_up_open)
    return share_id


def share_with_all(
    principal: Principal,
    entry_id: str,
    emails: Sequence[str],
    terms: Terms,
    *,
    notify: bool,
    is_sign_up_open: bool = True,
) -> AddedPeople:
    """Share an entry with every address, or with none of them if any fails.

    Current members keep their own terms, and so does a parent folder's member who already has this role. With `notify`,
    email each new recipient.
    """
    entry = _get_shareable_entry(principal, entry_id, terms)
    # Someone whom a move to Managers only has suspended gets the new terms, because their old ones may allow more.
    is_current = Share.entry.in_(entry.path_ids) & _is_active() & ~Share.is_suspended_by_move
    current = list(Share.select().where(is_current, Share.email.in_(emails)))
    own_terms = {
        each.email: Terms(each.permission, each.until_at) for each in current if each.entry_id == entry.entry_id
    }
    covered = {each.email for each in current if _gives_role(each, terms.permission)}
    shared = [email for email in emails if email not in own_terms and email not in covered]
    # The entry's own members aren't skipped, because being added by address lifts the restrictions of joining by link.
    added = {email: own_terms.get(email, terms) for email in emails if email in own_terms or email not in covered}
    _create_or_update_all(principal, entry, added)
    unmailed = [
        email for email in shared if notify and not _notify(principal, entry, email, is_sign_up_open=is_sign_up_open)
    ]
    return AddedPeople(shared, [email for email in emails if email in own_terms or email in covered], unmailed)


def _gives_role(share: Share, permission: str) -> bool:
    return not share.is_suspended and share.permission in {permission, "write"}


def create_or_update(
    principal: Principal, entry: AccessibleEntry, email: str, terms: Terms, *, link_id: str = ""
) -> tuple[str, bool]:
    """Create or update a share, and return its ID and whether it's new. The owner's drive must be locked.

    `link_id` is the invitation link that the recipient used, if any.

    Raises: TooManyShares, FolderTransferRunning unless the change only restricts access.
    """
    (result,) = _create_or_update_all(principal, entry, {email: terms}, link_id=link_id)
    return result


def _create_or_update_all(
    principal: Principal,
    entry: AccessibleEntry,
    terms_by_email: Mapping[str, Terms],
    *,
    link_id: str = "",
    is_role_change: bool = False,
) -> list[tuple[str, bool]]:
    """Do `create_or_update` for each address. Whatever reads all of an entry's or owner's shares is only done once."""
    emails = list(terms_by_email)
    if not link_id:
        _end_former_holders_shares(principal, entry, emails)
    for email in emails:
        folder_offers.end_lapsed_for(entry.owner_id, email)
    condition = (Share.entry == entry.entry_id) & Share.email.in_(emails)
    for expired in fetch_records(_ShareRow, _select_shares().where(condition & (Share.until_at <= now()))):
        _expire(expired)
    existing = {share.email: share for share in Share.select().where(condition)}
    new_count = len(emails) - len(existing)
    if new_count or not all(_only_restricts(share, terms_by_email[email]) for email, share in existing.items()):
        entry.check_not_transferring()
    if new_count:
        _check_share_limit(entry, new_count)
    return [
        (
            _save(principal, entry, email, terms, existing.get(email), link_id=link_id, is_role_change=is_role_change),
            email not in existing,
        )
        for email, terms in terms_by_email.items()
    ]


def _save(
    principal: Principal,
    entry: AccessibleEntry,
    email: str,
    terms: Terms,
    existing: Share | None,
    *,
    link_id: str,
    is_role_change: bool,
) -> str:
    """Write a share that has passed its checks, and return its ID."""
    if entry.is_folder and not link_id:
        _update_invitation_limit(entry, email, existing, terms)
    share_id: str = existing.share_id if existing else new_id()
    if existing is None:
        prepared.insert_row(
            Share,
            share_id=share_id,
            entry=entry.entry_id,
            account=entry.owner_id,
            email=email,
            permission=terms.permission,
            created_at=now(),
            until_at=terms.until_at,
            consent=_get_consent(principal, email),
            name=share_names.reserve(email, entry.owner_email, entry.entry_id, get_wanted_name(entry)),
            link_id=link_id,
        )
    else:
        # An empty `link_id` means that the owner added the recipient directly. Keep it empty even if they use a link
        # later, so that they never count as a visitor.
        if existing.link_id:
            prepared.update_row(Share.share_id, share_id, link_id=link_id)
        if existing.typed_email and not link_id:
            # The owner has learnt the new address.
            Share.update(typed_email=None).where(Share.share_id == share_id).execute()
        has_same_terms = Terms(existing.permission, existing.until_at) == terms
        if has_same_terms and not existing.is_suspended:
            return share_id
        stays_off = bool(existing.is_suspended_by_move) and is_role_change and not has_same_terms
        change = Share.update(
            permission=terms.permission, until_at=terms.until_at, is_suspended=stays_off, is_suspended_by_move=stays_off
        )
        change.where(Share.share_id == share_id).execute()
        if existing.is_suspended and not stays_off:
            Share.update(reopened_at=now()).where(Share.share_id == share_id).execute()
        # Record a revocation so that restoring a backup doesn't bring back the old terms.
        revocations.record(RevocationKind.SHARE, share_id)
    # An accepted share reaches the recipient's sync apps, so it needs a tombstone when it ends.
    share_tombstones.watch_if_accepted(share_id)
    # By sharing with someone directly, the owner also accepts that person's shares, unless the owner has blocked them.
    if not link_id and contacts.get_consent(entry.owner_email, email) == WAITING:
        contacts.set_consent(entry.owner_email, email, ACCEPTED)
    event = (kinds.ShareChanged if existing else kinds.EntryShared)(
        path=entry.path,
        entry_id=entry.entry_id,
        email=email,
        permission=terms.permission,
        until=format_rfc3339(terms.until_at),
        link_id=link_id,
    )
    record(event, principal, entry.owner_id, by=email if link_id else None)
    return share_id


def _get_consent(owner: Principal, email: str) -> str:
    """Return a recipient's response to the owner. Someone whom they blocked can't reach them through a new team."""
    consent = contacts.get_consent(email, owner.email)
    person = tree.get_person(owner)
    is_sender_blocked = person is not owner and contacts.get_consent(email, person.email) == BLOCKED
    return BLOCKED if consent == WAITING and is_sender_blocked else consent


def get_wanted_name(entry: AccessibleEntry) -> str:
    """Return the name for a new share's path. A team's members all get the same path, even after it's renamed."""
    if not entry.is_fixed_team_folder:
        return entry.name
    oldest = Share.select(Share.name).where(Share.entry == entry.entry_id).order_by(Share.created_at).limit(1)
    return str(oldest.scalar() or entry.name)


def unshare(principal: Principal, share_id: str) -> str:
    """Remove a share that the person created or received, and return its owner's ID.

    A recipient who leaves a share doesn't get a tombstone for it, so their sync apps delete their copies.

    Raises: ShareUnknown, LastTeamManager.
    """
    row = Share.get_or_none(Share.share_id == share_id)
    if row is not None:
        # Without this lock, an upload could check the share just before it's removed and still commit afterwards.
        tree.lock([row.account_id])
        if row.account_id != principal.account_id:
            received = find_received(principal, share_id, with_unavailable=True)
            share_tombstones.remove(principal.email, received.owner_email, received.share_name)
    if row is None or not _delete_shares(principal, Share.share_id == share_id):
        raise ShareUnknown(what=f"Share {share_id}")
    return str(row.account_id)


def unshare_with(principal: Principal, entry_id: str, email: str) -> None:
    """Stop sharing one of the person's own entries with whoever has the address `email`. Raises: ShareUnknown."""
    tree.lock([principal.account_id])
    condition = (Share.entry == entry_id) & (Share.email == email) & (Share.account == principal.account_id)
    if not _delete_shares(principal, condition):
        raise ShareUnknown(what=f"A share of {entry_id}")


def unshare_many(principal: Principal, share_ids: Sequence[str]) -> None:
    """Remove those of the person's shares that still exist.

    Raises: ShareUnknown if one has just been transferred to a new owner, so that it isn't reported as removed.
    """
    tree.lock([principal.account_id])
    if transferred := Share.get_or_none(Share.share_id.in_(share_ids), Share.account != principal.account_id):
        raise ShareUnknown(what=f"Share {transferred.share_id}")
    _delete_shares(principal, Share.share_id.in_(share_ids) & (Share.account == principal.account_id))


def respond(principal: Principal, owner_email: str, verb: str) -> str | None:
    """Accept, decline, block or unblock an owner's shares. Raises: ShareUnknown, InvalidField, LastTeamManager.

    Declining removes the pending shares, and blocking removes all of them. The owner isn't told that they've been
    blocked. Return the owner's ID if any share was removed.
    """
    owner_id: str | None = Account.select(Account.account_id).where(Account.email == owner_email).scalar()
    tree.lock([owner_id] if owner_id else [])
    from_owner = contacts.shares_from(principal.email, owner_email)
    old_consent = contacts.get_consent(principal.email, owner_email)
    waiting = from_owner & (Share.consent == WAITING)
    # Accepting is idempotent, because the client may not have received the first response.
    is_retry = (verb, old_consent) == ("accept", ACCEPTED)
    if verb in {"accept", "decline"} and not is_retry and not Share.select().where(waiting).exists():
        raise ShareUnknown(what=f"A pending share from {owner_email}")
    if verb == "block" and len(contacts.list_blocked(principal.email)) >= MAX_BLOCKED:
        raise InvalidField(
            field="owner_email",
            reason=f"can't be blocked because you've reached the limit of {MAX_BLOCKED} blocked people",
        )
    has_removed_shares = False
    if verb in {"decline", "block"}:
        has_removed_shares = _delete_shares(
            principal, waiting if verb == "decline" else from_owner & (Share.consent != BLOCKED)
        )
    if verb == "block":
        share_tombstones.remove(principal.email, owner_email)
        contacts.set_consent(principal.email, owner_email, BLOCKED)
        if owner_id:
            # If this were left to maintenance, the event could name an address that the recipient has changed to.
            folder_offers.end_lapsed_for(owner_id, principal.email)
    elif verb == "accept":
        contacts.set_consent(principal.email, owner_email, ACCEPTED)
    has_unblocked = verb == "unblock" and contacts.unblock(principal.email, owner_email)
    # Record a revocation so that restoring a backup doesn't undo a block or an unblock.
    is_blocked = contacts.get_consent(principal.email, owner_email) == BLOCKED
    if has_unblocked or is_blocked != (old_consent == BLOCKED):
        revocations.record(RevocationKind.BLOCK_LIST, principal.account_id)
    return owner_id if has_removed_shares else None


def list_ended(principal: Principal) -> list[ShareTombstone]:
    return share_tombstones.list_for(principal, change_tokens.list_received_shares(principal))


def remove_ended(principal: Principal, owner_email: str, name: str) -> None:
    """Remove an ended share's tombstone, if there is one, so the person's devices delete their copies."""
    if (share_names.owner_folder_name(owner_email), name) in {
        (tombstone.owner, tombstone.name) for tombstone in list_ended(principal)
    }:
        share_tombstones.remove(principal.email, owner_email, name)


def list_received(
    principal: Principal, after: Cursor | None, limit: int, consent: str = "", *, with_unavailable: bool = False
) -> tuple[list[IncomingShare], Cursor | None]:
    """Return a page of the shares the person has received, newest first, and the next page's cursor.

    The cursor is None on the last page. A page may be short, because it omits entries in the trash and shares from
    closed or disabled accounts. `consent` selects accepted or pending shares; pass "" for both.
    `with_unavailable` adds the accepted shares from disabled accounts.
    """
    if tree.is_confined(principal):
        return [], None
    query = _select_received(principal, consent, with_unavailable=with_unavailable)
    share_rows = fetch_records(_ShareRow, _paginate(query, after, limit))
    ancestry = Ancestry()
    ancestry.load(row.entry_id for row in share_rows)
    live = [
        _to_received_share(row)
        for row in share_rows[:limit]
        if ancestry.get_relative_names(row.entry_id, row.root_id) is not None
    ]
    return _add_list_details(live, ancestry, principal.email), _next_cursor(share_rows, limit, limit)


def _add_list_details(shares: list[IncomingShare], ancestry: Ancestry, email: str) -> list[IncomingShare]:
    """Give accepted shares their owner's name, and tell editors which of them are public.

    Anyone can give a team any name, so its invitations say who manages it.
    """
    accepted = [share for share in shares if not share.is_waiting]
    names = authors.get_names(share.owner_email for share in accepted)
    editable_ids = [share.entry_id for share in accepted if share.terms.permission == "write"]
    public_ids = marks.filter_public(editable_ids, ancestry)
    team_emails = {share.owner_email for share in shares if share.is_waiting and is_team_address(share.owner_email)}
    managers = {team_email: _name_managers(team_email, email) for team_email in team_emails}
    return [
        replace(
            share,
            owner_name=names.get(share.owner_email, ""),
            is_public=share.entry_id in public_ids,
            manager_emails=managers.get(share.owner_email, ()),
        )
        for share in shares
    ]


def _name_managers(team_email: str, reader_email: str) -> tuple[str, ...]:
    managers = roles.list_managers(team_email)[:MAX_NAMED_MANAGERS]
    return tuple(filter(None, (typed_addresses.hide_if_blocked(manager.email, reader_email) for manager in managers)))


def find_received(principal: Principal, share_id: str, *, with_unavailable: bool = False) -> IncomingShare:
    """Return a share that the person received. Raises: ShareUnknown."""
    query = _select_received(principal, with_unavailable=with_unavailable).where(Share.share_id == share_id)
    row = next(iter(fetch_records(_ShareRow, query)), None)
    ancestry = Ancestry()
    ancestry.load([row.entry_id] if row else [])
    if row is None or tree.is_confined(principal) or ancestry.get_relative_names(row.entry_id, row.root_id) is None:
        raise ShareUnknown(what=f"Share {share_id}")
    return _to_received_share(row)


def list_owned(
    principal: Principal, entry_id: str, after: Cursor | None, limit: int, email: str = ""
) -> tuple[list[OutgoingShare], Cursor | None]:
    """Return a page of the shares the person owns, newest first, and the next page's cursor.

    The cursor is None on the last page. `entry_id` and `email` select the shares of one entry and one recipient; pass
    "" for all shares.

    Raises: Missing or OwnerOnly if the entry doesn't belong to the person.
    """
    condition = (Share.account == principal.account_id) & _is_active()
    if entry_id:
        if tree.find_trashed_root(principal, entry_id) is None:
            tree.resolve_entry(principal, entry_id).check_own()
        condition &= Share.entry == entry_id
    if email:
        condition &= _is_shown_as(email)
    share_rows = fetch_records(_ShareRow, _paginate(_select_shares().where(condition), after, limit))
    ancestry = Ancestry()
    ancestry.load(row.entry_id for row in share_rows)
    managers = roles.list_managers(principal.email) if is_team_address(principal.email) else []
    managers_share_ids = {manager.member_share_id for manager in managers}
    shares = [
        replace(_to_outgoing_share(row, ancestry), is_manager=row.share_id in managers_share_ids)
        for row in share_rows[:limit]
    ]
    count = count_fitting(len(outgoing_share.path.encode()) for outgoing_share in shares)
    return [
        outgoing_share for outgoing_share in shares[:count] if not ancestry.is_erased(outgoing_share.entry_id)
    ], _next_cursor(share_rows, limit, count)


def list_shared_with(principal: Principal, emails: Collection[str], ancestry: Ancestry) -> list[OutgoingShare]:
    """Return the person's shares with these current addresses, even of purged entries, and load them in `ancestry`."""
    query = _select_shares().where(Share.email.in_(list(emails)), Share.account == principal.account_id, _is_active())
    share_rows = fetch_records(_ShareRow, query)
    ancestry.load(row.entry_id for row in share_rows)
    return [_to_outgoing_share(row, ancestry) for row in share_rows]


def delete_expired(limit: int) -> int:
    """Delete up to `limit` expired shares, and return how many were deleted."""
    return sum(_expire(row) for row in _list_expired_shares(confirmed_now(), limit))


def _get_shareable_entry(principal: Principal, entry_id: str, terms: Terms) -> AccessibleEntry:
    entry = lock_entry(principal, entry_id).check_own()
    if entry.is_top:
        raise InvalidField(field="file_id", reason="is the root folder; share files or folders inside it instead")
    if roles.is_managers_folder(entry):
        raise ManagersFolderPrivate
    if terms.until_at is not None and terms.until_at <= now():
        raise InvalidField(field="until", reason=field_errors.NotInFuture())
    return entry


def _end_former_holders_shares(principal: Principal, entry: AccessibleEntry, emails: Sequence[str]) -> None:
    """End the unaccepted shares that still show these addresses, though their recipients have moved to other ones.

    An address means whoever has it now. The owner sees one share for it, so the former holder mustn't keep another.
    """
    address = typed_addresses.select_share_address()
    is_left_behind = (Share.entry == entry.entry_id) & address.in_(emails) & (Share.email != address)
    for row in fetch_records(_ShareRow, _select_shares().where(is_left_behind & _is_active())):
        _delete_share(principal, row)


def _update_invitation_limit(folder: AccessibleEntry, email: str, existing: Share | None, terms: Terms) -> None:
    """Let a person who is being added by address use invitation links again, but only for that permission."""
    # A former editor needs a limit too. Otherwise they could leave, and join again as an editor.
    is_demoted = existing is not None and (existing.permission, terms.permission) == ("write", "read")
    if is_demoted or invitation_limits.find(folder.path_ids, email):
        kind = LimitKind.LIFTED if terms.permission == "write" else LimitKind.VIEW_ONLY
        invitation_limits.add(folder.owner_id, [folder.entry_id], email, kind)


def _only_restricts(share: Share, terms: Terms) -> bool:
    stricter = Terms(
        stricter_permission(share.permission, terms.permission), earlier_expiry(share.until_at, terms.until_at)
    )
    return stricter == terms and not share.is_suspended


def _notify(principal: Principal, entry: AccessibleEntry, email: str, *, is_sign_up_open: bool) -> bool:
    """Queue an email about a new share. Return False if the sender has reached their daily limit.

    The limit depends on the sender's seniority: whether the account has storage, how old it is and whether it has paid.
    It's there to stop spam, so it doesn't apply between people whom the admin has let in.
    A recipient who has blocked the sender isn't emailed, and the return value doesn't reveal this.
    """
    # A team's emails come from its manager, and count against them.
    sender = tree.get_person(principal)
    seniority = email_budget.get_seniority(sender.email) or WITHOUT_STORAGE
    is_colleague = not is_sign_up_open and email_budget.get_seniority(email) is not None
    if not is_colleague and not _take_share_email(sender, seniority.share_mails):
        return False
    is_trusted = is_colleague or seniority.is_established
    consent = contacts.get_consent(email, principal.email)
    if BLOCKED not in {consent, contacts.get_consent(email, sender.email)}:
        # Omit the entry's name for unknown senders, who could use it to send a message of their own.
        name = entry.name if is_trusted or consent == ACCEPTED else ""
        notifications.add(
            email,
            ShareReceived(owner=sender.email, name=name),
            None if is_trusted else EmailPriority.STRANGER,
        )
    return True


def _take_share_email(principal: Principal, daily_limit: int) -> bool:
    """Count an email against the sender's daily limit, and return whether it fits."""
    return daily_limit > 0 and not rate_limits.take([per_day(f"share mails of {principal.account_id}", daily_limit)])


def _is_active() -> Expression:
    return is_unexpired(Share.until_at, now())


def _is_shown_as(email: str) -> Expression:
    return typed_addresses.select_share_address() == email


def _select_shares() -> ModelSelect[Share]:
    """Return a query for the fields of `_ShareRow`."""
    return (
        Share.select(
            Share.share_id,
            Share.name.alias("share_name"),
            Share.email,
            typed_addresses.select_share_address().alias("shown_email"),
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
            Account.disabled_at,
        )
        .join(Entry)
        .join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
        .switch(Share)
        .join(Account)
    )


def _select_received(principal: Principal, consent: str = "", *, with_unavailable: bool = False) -> ModelSelect[Share]:
    """Return a query for the active shares that the person received from open, enabled accounts.

    `with_unavailable` adds disabled accounts' shares, but only accepted ones, so disabling a spammer hides theirs.
    """
    is_enabled = Account.disabled_at.is_null()
    is_listed = is_enabled | (Share.consent == ACCEPTED) if with_unavailable else is_enabled
    is_open = Account.closes_at.is_null() & is_listed
    is_wanted = Share.consent == consent if consent else Share.consent != BLOCKED
    return _select_shares().where(Share.email == principal.email, is_wanted, _is_active(), ~Share.is_suspended, is_open)


def _paginate(query: Select, after: Cursor | None, limit: int) -> Select:
    """Sort and paginate a query. Fetch one row more than `limit`, to detect whether there's another page."""
    if after is not None:
        cursor_at, share_id = after
        # `created_at <= cursor_at` is redundant, but the database can't use an index without it.
        after_cursor = (Share.created_at <= cursor_at) & ((Share.created_at < cursor_at) | (Share.share_id < share_id))
        query = query.where(after_cursor)
    return query.order_by(Share.created_at.desc(), Share.share_id.desc()).limit(limit + 1)


def _next_cursor(share_rows: list[_ShareRow], limit: int, count: int) -> Cursor | None:
    """Return the cursor for the page after the first `count` rows, or None if there are no more rows."""
    if len(share_rows) <= min(limit, count):
        return None
    return share_rows[count - 1].created_at, share_rows[count - 1].share_id


def _to_outgoing_share(row: _ShareRow, ancestry: Ancestry) -> OutgoingShare:
    names = ancestry.get_relative_names(row.entry_id, row.root_id)
    return OutgoingShare(
        share_id=row.share_id,
        entry_id=row.entry_id,
        name=row.name,
        path="" if names is None else f"/{'/'.join(names)}",
        is_folder=row.kind == "folder",
        email=row.shown_email,
        current_email=row.email,
        terms=Terms(row.permission, row.until_at),
        created_at=row.created_at,
        is_suspended=bool(row.is_suspended),
    )


def _to_received_share(row: _ShareRow) -> IncomingShare:
    return IncomingShare(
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
        is_unavailable=row.disabled_at is not None,
    )


def _delete_shares(principal: Principal, which: Any) -> bool:
    """Delete the unexpired shares that match `which`, and return whether there were any.

    `principal` is the owner or the recipient. A recipient who leaves may use an invitation link again, unless that
    would rid them of an expiry date. Someone who loses a team folder loses all of that team's shares, and someone
    who loses Managers only keeps only those in the team folder.

    Raises: LastTeamManager, if that's who is leaving.
    """
    share_rows = fetch_records(_ShareRow, _select_shares().where(which & _is_active()))
    for row in [row for row in share_rows if is_team_address(row.owner_email)]:
        share_rows += _list_lost_with(principal, row)
    deleted = [row for row in share_rows if _delete_share(principal, row)]
    _bar_rejoining([row for row in deleted if principal.account_id == row.account_id or row.until_at is not None])
    return bool(deleted)


def _list_lost_with(principal: Principal, row: _ShareRow) -> list[_ShareRow]:
    """Return the shares that end along with a share from a team. Raises: LastTeamManager."""
    team_folders = roles.find_folders(row.account_id)
    if team_folders is None or row.entry_id not in {team_folders.folder_id, team_folders.managers_folder_id}:
        return []
    # `teams.acting` checks this for a manager who acts as the team, and an admin may remove the last manager.
    if principal.account_id != row.account_id:
        roles.check_can_step_down(Account.get_by_id(row.account_id), row.email)
    is_from_team = (Share.account == row.account_id) & (Share.email == row.email)
    share_rows = fetch_records(_ShareRow, _select_shares().where(is_from_team, _is_active()))
    if row.entry_id == team_folders.folder_id:
        return share_rows
    # A manager could have given themselves a share inside Managers only, or of a deleted entry that may return there.
    return [other for other in share_rows if not tree.is_ancestor_or_self(team_folders.folder_id, other.entry_id)]


def _delete_share(principal: Principal, row: _ShareRow) -> bool:
    """Delete a share, and return whether it still existed. A revocation stops a restore from bringing it back."""
    if not Share.delete().where(Share.share_id == row.share_id).execute():
        return False
    revocations.record(RevocationKind.SHARE, row.share_id)
    event = kinds.SharingStopped(path=tree.get_owner_path(row.entry_id), entry_id=row.entry_id, email=row.shown_email)
    # A recipient who declines or blocks mustn't reveal their new address as the event's author.
    author = None if principal.account_id == row.account_id else row.shown_email
    seen_path = f"shared:{shorten_address(row.owner_email)}/{row.share_name}"
    record(event, principal, row.account_id, seen_path, by=author)
    return True


def _bar_rejoining(ended: Sequence[_ShareRow]) -> None:
    folder_ids = defaultdict(list)
    for row in ended:
        if row.kind == "folder":
            folder_ids[row.account_id, row.email].append(row.entry_id)
    for (owner_id, email), ids in folder_ids.items():
        invitation_limits.add(owner_id, ids, email, LimitKind.REMOVED)


def _check_share_limit(entry: AccessibleEntry, new_count: int) -> None:
    """Check that the owner can create this many more shares.

    Raises: TooManyShares, which can also be caused by a very large number of ended shares.
    """
    limit = quota.get_item_limit(entry.owner_id, item_limits.SHARES)
    is_full = Share.select().where(Share.account == entry.owner_id).count() + new_count > limit
    if is_full or share_names.count(entry.owner_email) + new_count > 2 * limit:
        raise TooManyShares(most=limit)


def _expire(row: _ShareRow) -> bool:
    """Delete an expired share. Return False if it has been removed or extended in the meantime."""
    if not Share.delete().where((Share.share_id == row.share_id) & (Share.until_at <= confirmed_now())).execute():
        return False
    _bar_rejoining([row])
    expired = kinds.ShareExpired(path=tree.get_owner_path(row.entry_id), entry_id=row.entry_id, email=row.shown_email)
    events.record(expired, account_id=row.account_id, by="")
    return True


@prepared.rows(_ShareRow)
def _list_expired_shares(moment: int, limit: int) -> ModelSelect[Share]:
    return _select_shares().where(Share.until_at <= moment).order_by(Share.until_at).limit(limit)
