"""Create, change, list and disable public links. Like uploads through a link, every change locks the owner's drive."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import asdict, dataclass, fields, replace
from typing import TYPE_CHECKING, Any, Unpack

from peewee import JOIN, ColumnBase, Expression, ModelSelect

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.accounts.teams import is_team_address
from cloudgrpc.core.backups.revocations import RevocationKind, intersect_link_options
from cloudgrpc.core.files.link_policy import LinkOptions, apply_overrides
from cloudgrpc.core.paging import count_fitting
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import (
    InvalidField,
    LinksSuspended,
    LinkUnknown,
    Missing,
    OwnerOnly,
    TooManyLinks,
)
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
from cloudgrpc.gateway.meta.teams import link_creators, roles

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from cloudgrpc.core.files.link_policy import LinkPolicy
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal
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
    # Empty while the entry is in the trash. For a team's editor, it's in the form of `AccessibleEntry.seen_path`.
    path: str
    is_folder: bool
    owner_id: str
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
    # The remaining fields are for a team's link. See `link_creators`.
    creator_email: str = ""
    is_creator_gone: bool = False
    ends_with_creator: bool = False
    is_suspended_by_move: bool = False
    resumed_by_email: str = ""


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

    Raises: Missing, OwnerOnly, InvalidField, LinkTooLong, TooManyLinks, LinksSuspended, ContentTakenDown,
    ManagersFolderPrivate, and see `albums.create`.
    """
    entry = lock_entry(principal, target.entry_id).check_not_transferring()
    creator = link_creators.find(principal, entry, target.entry_ids)
    defaults = policy.defaults(now())
    options = apply_overrides(defaults, overrides, is_new=True)
    _check_creator_limits(principal, entry, target, options)
    album_id = None
    if target.entry_ids:
        album_id = albums.create(principal, "", target.entry_ids).album_id
    elif target.album_id:
        album_id = albums.get_owned(principal, target.album_id).album_id
    elif entry.depth == 0:
        raise InvalidField(field="file_id", reason="is the root folder; share files or folders inside it instead")
    _check_terms(defaults, options, policy, is_folder=entry.is_folder and not album_id, is_album=bool(album_id))
    if for_folder_id:
        _check_request_folder(principal, entry, for_folder_id, is_request=options.access == "drop" and not album_id)
    limit = quota.get_item_limit(entry.owner_id, item_limits.LINKS)
    if Link.select().where(Link.account == entry.owner_id).count() >= limit:
        raise TooManyLinks(most=limit)
    link = Link.create(
        link_id=new_id(),
        entry=entry.entry_id,
        album=album_id,
        account=entry.owner_id,
        digest=digest,
        sealed_token=sealed_token,
        key_id=tree.get_key_id(principal),
        created_at=now(),
        for_folder_id=for_folder_id,
        creator_share_id=creator.share_id,
        creator_email=creator.email,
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


def _check_request_folder(principal: Principal, entry: AccessibleEntry, folder_id: str, *, is_request: bool) -> None:
    if tree.resolve_folder(principal, folder_id).owner_id != entry.owner_id:
        raise OwnerOnly(name=entry.name)
    if not is_request:
        raise InvalidField(field="for_folder_id", reason="is only for a folder's file request")


def _check_creator_limits(
    principal: Principal, entry: AccessibleEntry, target: LinkTarget, options: LinkOptions
) -> None:
    """Check the limits on links from a team's editors and from scripts. Raises: OwnerOnly, InvalidField."""
    is_by_script = principal.key is not None and principal.key.can_link
    if options.is_invitation and not entry.is_own:
        raise OwnerOnly(name=entry.name)
    if is_by_script and options.is_invitation:
        raise InvalidField(field="access", reason="must be read, upload or drop for an access key")
    if is_by_script and not target.entry_id:
        raise InvalidField(field="file_id", reason="is required, because an access key can only link to one item")
    if is_by_script and options.until_at is None:
        raise InvalidField(field="until", reason="is required, because an access key's links must expire")


def create_replacement(ended: Link, owner: Principal, entry_id: str, *, digest: str, sealed_token: str) -> str:
    """Give a folder's new owner a link with an ended one's terms, but not its URL or private label. Return its ID."""
    link = Link.create(
        link_id=new_id(),
        entry=entry_id,
        account=owner.account_id,
        digest=digest,
        sealed_token=sealed_token,
        created_at=now(),
        **asdict(replace(get_terms(ended), label="")),
    )
    return _record_event(kinds.LinkCreated, owner, link.link_id).link_id


def change(principal: Principal, link_id: str, overrides: TermOverrides, policy: LinkPolicy) -> ListedLink:
    """Update the terms in `overrides`, keep the others, and resume the link if it's suspended.

    A team's link may now open confidential files, so it's only resumed without `overrides`, never as a side effect,
    and not by a sync app. If its creator has lost access, it then depends on the manager who resumed it.

    Raises: LinkUnknown, InvalidField, LinkTooLong, FolderTransferRunning unless the change only restricts access.
    """
    _lock_owner(link_id)
    link = _get_owned(principal, link_id)
    options = apply_overrides(link.terms, overrides, is_new=False)
    _check_terms(link.terms, options, policy, is_folder=link.is_folder, is_album=bool(link.album_id))
    if options.is_invitation != link.terms.is_invitation:
        raise InvalidField(
            field="access", reason="can't change a public link to an invitation link, or the other way round"
        )
    is_for_team = is_team_address(link.owner_email)
    resumes = link.state == "suspended" and not (is_for_team and (overrides or principal.key))
    if options == link.terms and not resumes:
        return link
    only_restricts = not resumes and intersect_link_options(link.terms, options) == options
    if link.path and not only_restricts:
        tree.resolve_entry(principal, link.entry_id).check_not_transferring()
    Link.update(**asdict(options)).where(Link.link_id == link.link_id).execute()
    if resumes or not is_for_team:
        _resume(principal, link.link_id)
    # Record a revocation so that restoring a backup doesn't bring back the old terms.
    revocations.record(RevocationKind.LINK, link.link_id)
    # A suspended, expired or upload-only link wasn't showing anything. `reopened_at` lets rewinds and restores treat
    # its visitors as a new audience, who must not see anything that was deleted or replaced earlier.
    has_expired = link.terms.until_at is not None and link.terms.until_at <= now()
    if resumes or has_expired or link.terms.access == "drop":
        Link.update(reopened_at=now()).where(Link.link_id == link.link_id).execute()
    return _record_event(kinds.LinkChanged, principal, link.link_id)


def disable(principal: Principal, link_id: str) -> str:
    """Disable a link permanently, and return its owner's ID. Raises: LinkUnknown."""
    _lock_owner(link_id)
    listed = _get_owned(principal, link_id)
    link = Link.get_by_id(listed.link_id)
    seen = {"path": listed.path} if link.account_id != principal.account_id else None
    disable_row(link, seen=seen, **_get_cause(principal, link.account_id))
    return str(link.account_id)


def _lock_owner(link_id: str) -> None:
    tree.lock(link.account_id for link in Link.select(Link.account).where(Link.link_id == tree.replace_nul(link_id)))


def _resume(principal: Principal, link_id: str) -> None:
    is_this_link = Link.link_id == link_id
    Link.update(is_suspended=False, is_key_revoked=False, is_suspended_by_move=False).where(is_this_link).execute()
    if not link_creators.is_orphaned(link_id, Link.get_by_id(link_id).creator_share_id):
        return
    if manager := roles.find_manager(principal.email, tree.get_person(principal).email):
        change = Link.update(creator_share_id=manager.manager_share_id, resumed_by_email=manager.email)
        change.where(is_this_link).execute()


def _get_cause(principal: Principal, owner_id: str) -> events.EventCause:
    if principal.account_id != owner_id:
        return {"actor_id": principal.account_id, "by": principal.email}
    return {"access_key": principal.key.name} if principal.key and principal.key.can_link else {}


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


def suspend_created_by(email: str) -> None:
    """Suspend the links that a person created for teams, until someone resumes them."""
    for team_id in roles.list_team_ids(email):
        while _suspend_some(team_id, link_creators.is_created_by(email)) > ITEMS_PER_STEP:
            pass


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
    """Return a page of the links that the person can manage, newest first, and the next page's cursor (or None).

    `entry_id` or `album_id` limits the result to links to that entry or album, and `for_folder_id` to the file
    requests that were made for that folder. Raises: Missing, OwnerOnly.
    """
    condition = _is_managed_by(principal)
    if entry_id:
        if tree.find_trashed_root(principal, entry_id) is None:
            entry = tree.resolve_entry(principal, entry_id)
            if not entry.is_team_owned:
                entry.check_own()
        condition &= (Link.entry == entry_id) & Link.album.is_null()
    if album_id:
        condition &= Link.album == albums.get_owned(principal, album_id).album_id
    if for_folder_id:
        condition &= (Link.for_folder_id == for_folder_id) & (Link.access == "drop")
    links, cursor = _list_page(condition, after, limit)
    return [seen for link in links if (seen := _as_seen_by(principal, link))], cursor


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
    re-enabled, or its entry moves to Managers only. It also applies to a team's link that its creator has left behind.
    `is_live` means that the entry hasn't been deleted.
    """
    if owner.closes_at is not None or owner.disabled_at is not None:
        return "blocked"
    if link.is_taken_down or owner.are_links_suspended:
        return "taken_down" if link.is_taken_down else "all_suspended"
    # No share covers the trash, so every link to a deleted entry would look orphaned.
    if link.is_suspended or (is_live and link_creators.is_orphaned(link.link_id, link.creator_share_id)):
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


def _is_managed_by(principal: Principal) -> Expression:
    """Return the SQL condition for someone's own links, and those that they created for teams."""
    condition = Link.account == principal.account_id
    if not (tree.is_confined(principal) or is_team_address(principal.email)):
        condition |= link_creators.is_created_by(principal.email) & Link.album.is_null()
    if principal.key and principal.key.can_link:
        condition &= Link.key_id == principal.key.key_id
    return condition


def _as_seen_by(principal: Principal, link: ListedLink) -> ListedLink | None:
    """Return a link with the path that its creator sees, or None if they can no longer edit its target.

    A team's editor, or a key that is limited to a folder, mustn't learn the names of the folders above theirs.
    """
    if link.owner_id == principal.account_id and not tree.is_confined(principal):
        return link
    with suppress(Missing):
        entry = tree.resolve_entry(principal, link.entry_id)
        if entry.is_own or link_creators.find_editor_share_id(principal.email, entry.path_ids):
            return replace(link, path=entry.seen_path)
    return None


def _get_owned(principal: Principal, link_id: str) -> ListedLink:
    is_match = (Link.link_id == tree.replace_nul(link_id)) & _is_managed_by(principal)
    for link in _to_listed_links(select_with_owners().where(is_match)):
        if seen := _as_seen_by(principal, link):
            return seen
    raise LinkUnknown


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
        owner_id=link.account_id,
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
        creator_email=link.creator_email,
        is_creator_gone=names is not None and link_creators.is_orphaned(link.link_id, link.creator_share_id),
        is_suspended_by_move=link.is_suspended_by_move,
        resumed_by_email=link.resumed_by_email,
        ends_with_creator=bool(link.creator_share_id) and link_creators.depends_on_creator(link.link_id),
    )


def _record_event(kind: type[kinds.LinkCreated], principal: Principal, link_id: str) -> ListedLink:
    """Record a `kind` event for a link that was just created or changed, and return the updated link."""
    link = _get_owned(principal, link_id)
    row = Link.get_by_id(link_id)
    options = link.terms
    event = kind(
        path=describe_target(row) if link.path else link.name,
        link_id=link_id,
        entry_id=link.entry_id,
        is_invitation=options.is_invitation,
        access=options.access,
        until=format_rfc3339(options.until_at),
        has_password=bool(options.password_hash),
    )
    seen = {"path": link.path} if row.account_id != principal.account_id else None
    events.record(event, account_id=row.account_id, seen=seen, **_get_cause(principal, row.account_id))
    return link


def _end_some(condition: ColumnBase, **cause: Unpack[events.EventCause]) -> int:
    """Disable up to `ITEMS_PER_STEP` of the matching links, and return how many."""
    links = list(Link.select().where(condition).limit(ITEMS_PER_STEP))
    for link in links:
        disable_row(link, **cause)
    return len(links)


def disable_row(link: Link, *, seen: dict[str, str] | None = None, **cause: Unpack[events.EventCause]) -> None:
    """Delete a link, and record an event and a revocation so that restoring a backup won't bring it back.

    If an admin disabled the link, `operator` and `peer` say who it was and where the request came from.
    """
    entry_id = "" if link.album_id else link.entry_id
    is_invitation = get_terms(link).is_invitation
    event = kinds.LinkDisabled(
        path=describe_target(link), link_id=link.link_id, entry_id=entry_id, is_invitation=is_invitation
    )
    events.record(event, account_id=link.account_id, seen=seen, **cause)
    link.delete_instance()
    revocations.record(RevocationKind.LINK, link.link_id)
    if link.album_id:
        albums.delete_unlinked_selections(link.account_id)
