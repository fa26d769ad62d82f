"""Create, change, list and disable public links. Like uploads through a link, every change locks the owner's drive."""

from __future__ import annotations

from dataclasses import asdict, dataclass, fields, replace
from typing import TYPE_CHECKING, Any, Unpack

from peewee import JOIN, ColumnBase, Expression, ModelSelect

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.backups.revocations import RevocationKind, intersect_link_options
from cloudgrpc.core.files.link_policy import LinkOptions, apply_overrides
from cloudgrpc.core.paging import count_fitting
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import InvalidField, LinksSuspended, LinkUnknown, TooManyLinks
from cloudgrpc.gateway.meta.accounts import quota, users
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import preconditions, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.changes import lock_entry
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.jobs import continuations
from cloudgrpc.gateway.meta.jobs.continuations import ITEMS_PER_STEP, Step
from cloudgrpc.gateway.meta.links import albums, takedowns
from cloudgrpc.gateway.meta.links.models import Album, Link
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.photos import video_copies

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from cloudgrpc.core.files.link_policy import LinkPolicy
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.sharing.sharing import Cursor

    # A subset of the `LinkOptions` fields.
    TermOverrides = Mapping[str, Any]


@dataclass(frozen=True)
class ListedLink:
    """A link with its usage statistics.

    `state` is "active", or the reason the link doesn't work: "expired", "used_up", "trashed", "blocked", "suspended",
    "taken_down" or "all_suspended".

    A link to an album has an `album_id`, but no `entry_id` or `path`.
    """

    link_id: str
    sealed_token: str
    entry_id: str
    name: str
    # Empty while the entry is in the trash.
    path: str
    is_folder: bool
    owner_email: str
    terms: LinkOptions
    state: str
    created_at: int
    last_used_at: int | None
    visits: int
    downloads: int
    uploads: int
    uploaded_bytes: int
    sent_bytes: int
    album_id: str = ""


@dataclass(frozen=True)
class LinkTarget:
    """What a link points to: one entry, an album or several entries. Only one field is set."""

    entry_id: str = ""
    album_id: str = ""
    entry_ids: Sequence[str] = ()


@dataclass(frozen=True)
class LinkFilter:
    """An admin's filter for links. `user` is an account ID or email address. Empty fields match all links."""

    user: str = ""
    link_id: str = ""
    digest: str = ""


def create(
    principal: Principal,
    target: LinkTarget,
    overrides: TermOverrides,
    policy: LinkPolicy,
    *,
    digest: str,
    sealed_token: str,
    for_folder_id: str = "",
) -> ListedLink:
    """Create a link to an entry, an album or several entries (which get their own unlisted album).

    `overrides` contains the terms that differ from the defaults in `policy`. The token isn't stored in plain text:
    visits look the link up by `digest`, and `sealed_token` is the encrypted token, which lets the owner copy the link
    again. A link with "drop" access only receives files, so it can't expose content that was taken down.

    Raises: Missing, OwnerOnly, InvalidField, LinkTooLong, TooManyLinks, LinksSuspended, ContentTakenDown, and see
    `albums.create`.
    """
    entry = lock_entry(principal, target.entry_id).check_own().check_not_transferring()
    album_id = None
    if target.entry_ids:
        album_id = albums.create(principal, "", target.entry_ids).album_id
    elif target.album_id:
        album_id = albums.get_owned(principal, target.album_id).album_id
    elif entry.is_top:
        raise InvalidField(field="file_id", reason="is the root folder; share files or folders inside it instead")
    defaults = policy.defaults(now())
    options = apply_overrides(defaults, overrides, is_new=True)
    _check_terms(defaults, options, policy, is_folder=entry.is_folder and not album_id, is_album=bool(album_id))
    if for_folder_id:
        tree.resolve_folder(principal, for_folder_id).check_own()
        if options.access != "drop" or album_id:
            raise InvalidField(field="for_folder_id", reason="is only for a folder's file request")
    limit = quota.get_item_limit(principal.account_id, item_limits.LINKS)
    if Link.select().where(Link.account == principal.account_id).count() >= limit:
        raise TooManyLinks(most=limit)
    link = Link.create(
        link_id=new_id(),
        entry=entry.entry_id,
        album=album_id,
        account=principal.account_id,
        digest=digest,
        sealed_token=sealed_token,
        key_id=tree.get_key_id(principal),
        created_at=now(),
        for_folder_id=for_folder_id,
        **asdict(options),
    )
    if link.account.are_links_suspended:
        raise LinksSuspended
    if options.access != "drop":
        takedowns.check(link)
    # Prepare the small playback copy in advance for a directly linked video. Videos in a linked folder or album only
    # get one when someone plays them.
    if options.may_read and not options.max_downloads and entry.version_id and not album_id:
        video_copies.request(entry.version_id, video_copies.LINKED)
    return _record_event(kinds.LinkCreated, principal, link.link_id)


def create_replacement(ended: Link, owner: Principal, entry_id: str, *, digest: str, sealed_token: str) -> None:
    """Give a folder's new owner a link with an ended one's terms, but not its URL or its private label."""
    link = Link.create(
        link_id=new_id(),
        entry=entry_id,
        account=owner.account_id,
        digest=digest,
        sealed_token=sealed_token,
        created_at=now(),
        **asdict(replace(get_terms(ended), label="")),
    )
    _record_event(kinds.LinkCreated, owner, link.link_id)


def change(principal: Principal, link_id: str, overrides: TermOverrides, policy: LinkPolicy) -> ListedLink:
    """Update the terms in `overrides`, keep the others, and resume the link if it's suspended.

    Raises: LinkUnknown, InvalidField, LinkTooLong, FolderTransferRunning unless the change only restricts access.
    """
    tree.lock([principal.account_id])
    link = _get_owned(principal, link_id)
    options = apply_overrides(link.terms, overrides, is_new=False)
    _check_terms(link.terms, options, policy, is_folder=link.is_folder, is_album=bool(link.album_id))
    if options.is_invitation != link.terms.is_invitation:
        raise InvalidField(
            field="access", reason="can't change a public link to an invitation link, or the other way round"
        )
    if options == link.terms and link.state != "suspended":
        return link
    only_restricts = link.state != "suspended" and intersect_link_options(link.terms, options) == options
    if link.path and not only_restricts:
        tree.resolve_entry(principal, link.entry_id).check_not_transferring()
    Link.update(**asdict(options), is_suspended=False, is_key_revoked=False).where(
        Link.link_id == link.link_id
    ).execute()
    # Record a revocation so that restoring a backup doesn't bring back the old terms.
    revocations.record(RevocationKind.LINK, link.link_id)
    # An expired or upload-only link wasn't showing anything. `reopened_at` lets rewinds and restores treat its visitors
    # as a new audience, who must not see anything that was deleted or replaced earlier.
    has_expired = link.terms.until_at is not None and link.terms.until_at <= now()
    if has_expired or link.terms.access == "drop":
        Link.update(reopened_at=now()).where(Link.link_id == link.link_id).execute()
    return _record_event(kinds.LinkChanged, principal, link.link_id)


def disable(principal: Principal, link_id: str) -> None:
    """Disable a link permanently. Raises: LinkUnknown."""
    tree.lock([principal.account_id])
    disable_row(Link.get_by_id(_get_owned(principal, link_id).link_id))


def disable_for_key(account_id: str, key_id: str, **cause: Unpack[events.EventCause]) -> None:
    """Disable the links that were created with an access key. The drive must be locked."""
    if _end_some((Link.account == account_id) & (Link.key_id == key_id), **cause) == ITEMS_PER_STEP:
        continuations.add(Step.DISABLE_KEY_LINKS, account_id, key_id, cause.get("operator", ""))


def continue_ending_key_links(account_id: str, key_id: str, operator: str) -> None:
    tree.lock([account_id])
    disable_for_key(account_id, key_id, operator=operator)


def suspend_for_key(account_id: str, key_id: str) -> int:
    """Suspend the links that were created with a revoked access key, and return how many there are in all."""
    count = _suspend_some(account_id, Link.key_id == key_id)
    if count > ITEMS_PER_STEP:
        continuations.add(Step.SUSPEND_KEY_LINKS, account_id, key_id)
    return count


def suspend_some(account_id: str) -> bool:
    """Run one step of suspending all of an account's links until their owner resumes them. Return if any are left."""
    return _suspend_some(account_id) > ITEMS_PER_STEP


def _suspend_some(account_id: str, *conditions: ColumnBase) -> int:
    """Suspend up to `ITEMS_PER_STEP` of the matching links, and return how many needed it."""
    tree.lock([account_id])
    pending = Link.select(Link.link_id).where(Link.account == account_id, ~Link.is_key_revoked, *conditions)
    count = int(pending.count())
    for link in list(pending.limit(ITEMS_PER_STEP)):
        Link.update(is_suspended=True, is_key_revoked=True).where(Link.link_id == link.link_id).execute()
        revocations.record(RevocationKind.LINK, link.link_id)
    return count


def delete_album(principal: Principal, album_id: str, if_match: str = "") -> bool:
    """Run one step of deleting an album and its links, and return whether the album is gone.

    The album's files are kept. Raises: AlbumUnknown, PreconditionFailed.
    """
    tree.lock([principal.account_id])
    album = albums.get_owned(principal, album_id)
    preconditions.check(if_match, lambda: albums.find(principal, album_id).change_token, album.name)
    _end_some(Link.album == album.album_id)
    if Link.select().where(Link.album == album.album_id).exists():
        return False
    album.delete_instance()
    return True


def disable_matching(link_filter: LinkFilter, operator: str, peer: PeerInfo) -> int:
    """Disable up to `ITEMS_PER_STEP` links as an admin, and return how many. Raises: UserUnknown."""
    condition = _build_condition(link_filter)
    tree.lock(link.account_id for link in Link.select(Link.account).where(condition).distinct())
    return _end_some(condition, peer=peer, operator=operator)


def list_own(
    principal: Principal,
    entry_id: str,
    after: Cursor | None,
    limit: int,
    album_id: str = "",
    *,
    for_folder_id: str = "",
) -> tuple[list[ListedLink], Cursor | None]:
    """Return a page of the person's links, newest first, and the cursor for the next page (or None).

    `entry_id` or `album_id` limits the result to links to that entry or album, and `for_folder_id` to the file
    requests that were made for that folder. Raises: Missing, OwnerOnly.
    """
    condition = Link.account == principal.account_id
    if entry_id:
        if tree.find_trashed_root(principal, entry_id) is None:
            tree.resolve_entry(principal, entry_id).check_own()
        condition &= (Link.entry == entry_id) & Link.album.is_null()
    if album_id:
        condition &= Link.album == albums.get_owned(principal, album_id).album_id
    if for_folder_id:
        condition &= (Link.for_folder_id == for_folder_id) & (Link.access == "drop")
    return _list_page(condition, after, limit)


def list_all(link_filter: LinkFilter, after: Cursor | None, limit: int) -> tuple[list[ListedLink], Cursor | None]:
    """Return a page of links from any account for an admin, paginated like `list_own`. Raises: UserUnknown."""
    return _list_page(_build_condition(link_filter), after, limit)


def select_with_owners() -> ModelSelect[Link]:
    """Return a query for links with their `entry`, `account` and `album`."""
    query = Link.select(Link, Entry, Account, Album).join(Entry).switch(Link).join(Account)
    return query.switch(Link).join(Album, JOIN.LEFT_OUTER)


def describe_target(link: Link) -> str:
    """Return the name that the owner knows a link's target by: its path, or the album's name."""
    return str(link.album.name) if link.album else tree.get_owner_path(link.entry_id)


def get_terms(link: Link | LinkOptions) -> LinkOptions:
    return LinkOptions(*(getattr(link, field.name) for field in fields(LinkOptions)))


def get_state(link: Any, owner: Any, moment: int, *, is_live: bool) -> str:
    """Return a link's state, based on its row and its owner's account row.

    If there are several reasons why the link doesn't work, the first one wins. "blocked" means that the owner's account
    is closed or disabled. "taken_down" is an admin's decision about this link, and "all_suspended" about all of the
    account's links. "suspended" is set after a backup is restored, the link's access key is revoked or its account is
    re-enabled. `is_live` means that the entry hasn't been deleted.
    """
    if owner.closes_at is not None or owner.disabled_at is not None:
        return "blocked"
    if link.is_taken_down or owner.are_links_suspended:
        return "taken_down" if link.is_taken_down else "all_suspended"
    if link.is_suspended:
        return "suspended"
    if not is_live:
        return "trashed"
    if link.until_at is not None and link.until_at <= moment:
        return "expired"
    return "used_up" if link.access != "drop" and 0 < link.max_downloads <= link.downloads else "active"


def _check_terms(
    before: LinkOptions, options: LinkOptions, policy: LinkPolicy, *, is_folder: bool, is_album: bool
) -> None:
    options.check(is_folder=is_folder, is_album=is_album)
    if options.until_at != before.until_at:
        policy.check_expiry(options.until_at, now())


def _get_owned(principal: Principal, link_id: str) -> ListedLink:
    links = _to_listed_links(
        select_with_owners().where((Link.link_id == tree.replace_nul(link_id)) & (Link.account == principal.account_id))
    )
    if not links:
        raise LinkUnknown
    return links[0]


def _build_condition(link_filter: LinkFilter) -> Expression:
    condition = (
        Link.account == users.find(link_filter.user).account_id if link_filter.user else Link.link_id.is_null(False)
    )
    if link_filter.link_id:
        condition &= Link.link_id == tree.replace_nul(link_filter.link_id)
    return condition & (Link.digest == link_filter.digest) if link_filter.digest else condition


def _list_page(wanted: Any, after: Cursor | None, limit: int) -> tuple[list[ListedLink], Cursor | None]:
    """Return a page of matching links, newest first, and the next cursor (None at the end).

    A page may be short, because long paths can fill the response and links to permanently deleted entries are omitted.
    """
    if after is not None:
        wanted &= (Link.created_at <= after[0]) & ((Link.created_at < after[0]) | (Link.link_id < after[1]))
    link_rows = list(
        select_with_owners().where(wanted).order_by(Link.created_at.desc(), Link.link_id.desc()).limit(limit + 1)
    )
    listed = _to_listed_links(link_rows[:limit])
    count = count_fitting(len((link.path + link.name + link.terms.label).encode()) for link in listed)
    last_row = link_rows[limit - 1] if len(link_rows) > limit else None
    last = listed[count - 1] if count < len(listed) else last_row
    return listed[:count], (last.created_at, last.link_id) if last else None


def _to_listed_links(link_rows: Collection[Link] | ModelSelect[Link]) -> list[ListedLink]:
    ancestry = Ancestry()
    moment = now()
    ancestry.load(link.entry_id for link in link_rows)
    return [
        _to_listed_link(link, ancestry.get_relative_names(link.entry_id, link.account.root_id), moment)
        for link in link_rows
        if not ancestry.is_erased(link.entry_id)
    ]


def _to_listed_link(link: Link, names: Sequence[str] | None, moment: int) -> ListedLink:
    """Convert a row to a `ListedLink`. `names` is the entry's path, or None if the entry is in the trash."""
    return ListedLink(
        link_id=link.link_id,
        sealed_token=link.sealed_token,
        entry_id="" if link.album_id else link.entry_id,
        album_id=link.album_id or "",
        name=(link.album or link.entry).name,
        path="" if names is None or link.album_id else f"/{'/'.join(names)}",
        is_folder=link.entry.kind == "folder" and not link.album_id,
        owner_email=link.account.email,
        terms=get_terms(link),
        state=get_state(link, link.account, moment, is_live=names is not None),
        created_at=link.created_at,
        last_used_at=link.last_used_at,
        visits=link.visits,
        downloads=link.downloads,
        uploads=link.uploads,
        uploaded_bytes=link.uploaded_bytes,
        sent_bytes=link.sent_bytes,
    )


def _record_event(kind: type[kinds.LinkCreated], principal: Principal, link_id: str) -> ListedLink:
    """Record a `kind` event for a link that was just created or changed, and return the updated link."""
    link = _get_owned(principal, link_id)
    options = link.terms
    event = kind(
        path=link.path or link.name,
        link_id=link_id,
        entry_id=link.entry_id,
        is_invitation=options.is_invitation,
        access=options.access,
        until=format_rfc3339(options.until_at),
        has_password=bool(options.password_hash),
    )
    events.record(event, account_id=principal.account_id)
    return link


def _end_some(condition: ColumnBase, **cause: Unpack[events.EventCause]) -> int:
    """Disable up to `ITEMS_PER_STEP` of the matching links, and return how many."""
    links = list(Link.select().where(condition).limit(ITEMS_PER_STEP))
    for link in links:
        disable_row(link, **cause)
    return len(links)


def disable_row(link: Link, **cause: Unpack[events.EventCause]) -> None:
    """Delete a link, and record an event and a revocation so that restoring a backup won't bring it back.

    If an admin disabled the link, `operator` and `peer` say who it was and where the request came from.
    """
    entry_id = "" if link.album_id else link.entry_id
    is_invitation = get_terms(link).is_invitation
    event = kinds.LinkDisabled(
        path=describe_target(link), link_id=link.link_id, entry_id=entry_id, is_invitation=is_invitation
    )
    events.record(event, account_id=link.account_id, **cause)
    link.delete_instance()
    revocations.record(RevocationKind.LINK, link.link_id)
    if link.album_id:
        albums.delete_unlinked_selections(link.account_id)
