"""Create, list and revoke access keys. `user` is an account ID or email address, and `cause` is passed on to
the event.
"""

from __future__ import annotations

import itertools
from dataclasses import dataclass
from typing import TYPE_CHECKING, Unpack

from msgspec.structs import replace

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import field_errors
from cloudgrpc.core.accounts.access_keys import FIRST_USE_TIMEOUT_US, LinkFate
from cloudgrpc.core.accounts.notifications import KeyLinksSuspended
from cloudgrpc.core.accounts.teams import is_team_address
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import (
    AccessKeyTaken,
    AccessKeyUnknown,
    DeviceLinkEnded,
    InvalidField,
    NoServiceAccount,
    NotForTeams,
    TooManyAccessKeys,
)
from cloudgrpc.gateway.meta.accounts import accounts, notifications, users
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import changes, tree
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import contacts
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.teams import roles
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from peewee import Expression

    from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.tree import DriveLimits
    from cloudgrpc.gateway.meta.teams.roles import Manager

# The maximum number of keys per account.
MAX_KEYS = 100


@dataclass(frozen=True)
class ListedKey:
    """An access key and details of its last use.

    `state` is "active", or the reason the key doesn't work: "expired", "folder_gone", "blocked", "creator_gone" or
    "suspended".
    """

    key_id: str
    name: str
    # The folder's current path, or "" if it was deleted.
    folder: str
    is_read_only: bool
    is_for_backups: bool
    is_for_device: bool
    can_link: bool
    is_by_operator: bool
    creator_email: str
    state: str
    created_at: int
    until_at: int | None
    last_used_at: int | None
    peer: str
    client: str
    link_count: int


def create(
    user: str,
    options: AccessKeyOptions,
    digest: str,
    limits: DriveLimits,
    *,
    manager: Manager | None = None,
    **cause: Unpack[events.EventCause],
) -> ListedKey:
    """Create a key. If the key can write and its folder doesn't exist, create the folder too.

    `digest` is the key's keyed digest; the key itself is never stored. `limits` restricts the depth and path length of
    any new folders. An admin can only create a key for a service account, which is one that no one has ever signed in
    to. A team's key needs the `manager` who creates it.

    Raises: UserUnknown, NoServiceAccount, NotForTeams, InvalidField, AccessKeyTaken, TooManyAccessKeys, TooDeep,
    PathTooLong.
    """
    account_id = users.find(user).account_id
    is_by_admin = bool(cause.get("operator"))
    tree.lock([account_id])
    account = users.find(account_id)
    # An admin key must not give access to a real person's files.
    if is_by_admin and account.last_login_at is not None:
        raise NoServiceAccount(email=account.email)
    if is_team_address(account.email):
        _check_team_key(options, manager)
    if options.until_at is not None and options.until_at <= now():
        raise InvalidField(field="until", reason=field_errors.NotInFuture())
    AccessKey.delete().where(AccessKey.account == account_id, _is_expired_unused()).execute()
    names = [key.name for key in _list_keys(account_id)]
    # Two phones of the same model report the same name, so add a number to a device name that's already taken.
    if options.is_for_device:
        numbered = (f"{options.name} ({number})" for number in itertools.count(2))
        options = replace(
            options,
            name=next(candidate for candidate in itertools.chain([options.name], numbered) if candidate not in names),
        )
    if options.name in names:
        raise AccessKeyTaken(name=options.name)
    if len(names) >= MAX_KEYS:
        raise TooManyAccessKeys(most=MAX_KEYS)
    key = AccessKey.create(
        key_id=new_id(),
        account=account_id,
        digest=digest,
        name=options.name,
        folder_id=_resolve_folder(account, options, limits),
        is_read_only=options.is_read_only,
        is_for_backups=options.is_for_backups,
        is_for_device=options.is_for_device,
        has_s3_access=not options.is_for_device,
        can_link=options.can_link,
        creator_share_id=manager.manager_share_id if manager else "",
        creator_email=manager.email if manager else "",
        is_by_operator=is_by_admin,
        created_at=now(),
        # A device key expires unless it's used in time. Its first use clears the expiry.
        until_at=now() + FIRST_USE_TIMEOUT_US if options.is_for_device else options.until_at,
    )
    if is_by_admin:
        contacts.accept_waiting(account.email)
    listed = _to_listed_key(account, key)
    added = kinds.AccessKeyAdded(
        name=key.name,
        key_id=key.key_id,
        folder=listed.folder,
        until=format_rfc3339(options.until_at),
        read_only=options.is_read_only,
        for_backups=options.is_for_backups,
    )
    events.record(added, account_id=account_id, **cause)
    return listed


def create_own(
    caller: Caller, options: AccessKeyOptions, digest: str, limits: DriveLimits, **cause: Unpack[events.EventCause]
) -> ListedKey:
    """Create a key for a signed-in user. Raises: SessionEnded, and the same errors as `create`."""
    tree.lock([caller.account_id])
    # The session may have been signed out, and all keys revoked, while this transaction was waiting for the lock.
    accounts.refresh_caller(caller)
    manager = roles.find_manager(caller.email, caller.person.email) if caller.person else None
    return create(caller.account_id, options, digest, limits, manager=manager, **cause)


def _check_team_key(options: AccessKeyOptions, manager: Manager | None) -> None:
    if manager is None or options.is_for_device:
        raise NotForTeams
    if not options.folder:
        raise InvalidField(field="folder", reason="is required for a team's key")
    # Such a key's deletions would skip the trash, out of the other managers' reach.
    if options.is_for_backups:
        raise InvalidField(field="for_backups", reason="isn't available for a team's key")


def create_if_missing(
    caller: Caller, options: AccessKeyOptions, digest: str, limits: DriveLimits, **cause: Unpack[events.EventCause]
) -> None:
    """Create a key unless the caller's account already has it.

    Raises: DeviceLinkEnded if another account has the key, and the same errors as `create_own`.
    """
    tree.lock([caller.account_id])
    key = AccessKey.get_or_none(AccessKey.digest == digest)
    if key is None:
        create_own(caller, options, digest, limits, **cause)
    elif key.account_id != caller.account_id:
        raise DeviceLinkEnded


def find_pending_owner(digest: str) -> str:
    """Return the owner's email address if this device key is still awaiting its first use, or "" if not."""
    query = Account.select(Account.email).join(AccessKey).where(AccessKey.digest == digest)
    return str(query.where(AccessKey.is_for_device, AccessKey.until_at > now()).scalar() or "")


def list_all(user: str) -> list[ListedKey]:
    """Return an account's keys, newest first. Raises: UserUnknown."""
    account = users.find(user)
    return [_to_listed_key(account, key) for key in _list_keys(account.account_id)]


def revoke(user: str, name: str, link_fate: LinkFate = LinkFate.SUSPEND, **cause: Unpack[events.EventCause]) -> int:
    """Revoke the key with this ID or name, and return how many of its links were suspended.

    Raises: UserUnknown, AccessKeyUnknown.
    """
    return _revoke(_find(users.find(user).account_id, name), link_fate, cause)


def resume(account_id: str, name: str, **cause: Unpack[events.EventCause]) -> ListedKey:
    """Turn the key with this ID or name back on, but not its links. Raises: AccessKeyUnknown."""
    tree.lock([account_id])
    key = _find(account_id, name)
    if key.is_suspended:
        AccessKey.update(is_suspended=False, reopened_at=now()).where(AccessKey.key_id == key.key_id).execute()
        events.record(kinds.AccessKeyResumed(name=key.name, key_id=key.key_id), account_id=account_id, **cause)
    return _to_listed_key(users.find(account_id), AccessKey.get_by_id(key.key_id))


def _find(account_id: str, name: str) -> AccessKey:
    keys = _list_keys(account_id)
    key = ({key.name: key for key in keys} | {key.key_id: key for key in keys}).get(name.strip())
    if key is None:
        raise AccessKeyUnknown(name=name)
    return key


def revoke_all(account_id: str, email: str, **cause: Unpack[events.EventCause]) -> None:
    """Revoke a person's keys, and those that they created for teams."""
    share_ids = Share.select(Share.share_id).where(Share.email == email)
    is_for_team = AccessKey.account.in_(roles.list_team_ids(email)) & AccessKey.creator_share_id.in_(share_ids)
    for key in [*_list_keys(account_id), *AccessKey.select().where(is_for_team)]:
        _revoke(key, LinkFate.SUSPEND, cause)


def _revoke(key: AccessKey, link_fate: LinkFate, cause: events.EventCause) -> int:
    """Delete a key, release the quota reserved by its unfinished uploads, and count the links that were suspended."""
    is_key_upload = (Upload.actor_id == key.account_id) & (Upload.state == "open") & (Upload.key_id == key.key_id)
    # An upload to a shared folder reserves quota in the folder owner's drive, so lock that drive too.
    owners = dict(rows(Upload.select(Upload.upload_id, Upload.account).where(is_key_upload)))
    tree.lock([key.account_id, *owners.values()])
    for upload_id in owners:
        uploads.abort(upload_id)
    if key.delete_instance():
        # Record the revocation so that restoring an earlier backup doesn't bring the key back.
        revocations.record(RevocationKind.ACCESS_KEY, key.key_id)
        events.record(kinds.AccessKeyRevoked(name=key.name, key_id=key.key_id), account_id=key.account_id, **cause)
    suspended_count = 0
    for owner_id in _list_link_owner_ids(key.account):
        if link_fate is LinkFate.DISABLE:
            tree.lock([owner_id])
            links.disable_for_key(owner_id, key.key_id, **cause)
        elif link_fate is LinkFate.SUSPEND:
            suspended_count += links.suspend_for_key(owner_id, key.key_id)
    if suspended_count:
        notifications.add(key.account.email, KeyLinksSuspended(device=key.name))
    return suspended_count


def _list_link_owner_ids(account: Account) -> list[str]:
    """Return the drives in which an account's keys can create links: its own, and its teams'."""
    return [account.account_id, *roles.list_team_ids(account.email)]


def _list_keys(account_id: str) -> list[AccessKey]:
    query = AccessKey.select().where(AccessKey.account == account_id, ~_is_expired_unused())
    return list(query.order_by(AccessKey.created_at.desc()))


def _is_expired_unused() -> Expression:
    """Return the SQL condition for device keys that expired before their first use."""
    return AccessKey.is_for_device & AccessKey.until_at.is_null(False) & (AccessKey.until_at <= now())


def _resolve_folder(account: Account, options: AccessKeyOptions, limits: DriveLimits) -> str:
    """Return the ID of the folder that a key is restricted to, or "" for the whole drive.

    `options.folder` contains the components of the folder's path. Missing folders are created, unless the key is
    read-only.
    """
    owner = users.AccountOwner(account.account_id, account.email, account.root_id)
    folder_id = ""
    for name in options.folder:
        child = tree.find_live_child(folder_id or account.root_id, name)
        if child is None and options.is_read_only:
            raise InvalidField(field="folder", reason="must already exist for a read-only key")
        if child is not None and child.kind != "folder":
            raise InvalidField(field="folder", reason=f"{name} is a file")
        folder_id = child.entry_id if child else changes.make_folder(owner, folder_id, name, limits).folder_id
    return folder_id


def _to_listed_key(account: Account, key: AccessKey) -> ListedKey:
    folder_id = key.folder_id or account.root_id
    has_folder = tree.is_ancestor_or_self(account.root_id, folder_id)
    return ListedKey(
        key_id=key.key_id,
        name=key.name,
        folder=tree.get_owner_path(folder_id) if has_folder else "",
        is_read_only=key.is_read_only,
        is_for_backups=key.is_for_backups,
        is_for_device=key.is_for_device,
        can_link=key.can_link,
        is_by_operator=key.is_by_operator,
        creator_email=key.creator_email,
        state=_get_state(account, key, has_folder=has_folder),
        created_at=key.created_at,
        until_at=key.until_at,
        last_used_at=key.last_used_at,
        peer=key.peer,
        client=key.client,
        link_count=Link.select()
        .where(Link.account.in_(_list_link_owner_ids(account)), Link.key_id == key.key_id)
        .count(),
    )


def _get_state(account: Account, key: AccessKey, *, has_folder: bool) -> str:
    if key.until_at is not None and key.until_at <= now():
        return "expired"
    if account.closes_at is not None or account.disabled_at is not None:
        return "blocked"
    if key.creator_share_id and roles.find_share_holder(key.creator_share_id) is None:
        return "creator_gone"
    if not has_folder:
        return "folder_gone"
    return "suspended" if key.is_suspended else "active"
