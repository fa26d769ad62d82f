"""Create, list and revoke access keys. `user` is an account ID or email address, and `cause` is passed on to
the event.
"""

from __future__ import annotations

import itertools
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import faults
from cloudgrpc.core.accounts.access_keys import FIRST_USE_US
from cloudgrpc.core.database.revocations import Kind
from cloudgrpc.core.units import rfc3339
from cloudgrpc.errors import (
    AccessKeyTaken,
    AccessKeyUnknown,
    DeviceLinkEnded,
    InvalidField,
    NoServiceAccount,
    TooManyAccessKeys,
)
from cloudgrpc.meta.accounts import users
from cloudgrpc.meta.accounts.models import AccessKey, Account
from cloudgrpc.meta.database import revocations
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import changes, tree
from cloudgrpc.meta.links import links
from cloudgrpc.meta.links.models import Link
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.transfers import uploads
from cloudgrpc.meta.transfers.models import Upload

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.access_keys import KeyTerms
    from cloudgrpc.meta.files.tree import Limits

# The maximum number of keys per account.
MAX_KEYS = 100


@dataclass(frozen=True)
class ListedKey:
    """An access key and details of its last use.

    `state` is "active", or the reason the key doesn't work: "expired", "folder_gone" or "blocked".
    """

    key_id: str
    name: str
    # The folder's current path, or "" if it was deleted.
    folder: str
    is_read_only: bool
    is_for_backups: bool
    is_for_device: bool
    is_by_operator: bool
    state: str
    created_at: int
    until_at: int | None
    last_used_at: int | None
    peer: str
    client: str
    link_count: int


def create(user: str, terms: KeyTerms, digest: str, limits: Limits, **cause: Any) -> ListedKey:
    """Create a key. If the key can write and its folder doesn't exist, create the folder too.

    `digest` is the key's keyed digest; the key itself is never stored. `limits` restricts the depth and path length of
    any new folders. An admin can only create a key for a service account, which is one that no one has ever signed in
    to.

    Raises: UserUnknown, NoServiceAccount, InvalidField, AccessKeyTaken, TooManyAccessKeys, TooDeep, PathTooLong.
    """
    account_id = users.find(user).account_id
    is_by_operator = bool(cause.get("operator"))
    tree.lock([account_id])
    account = users.find(account_id)
    # An admin key must not give access to a real person's files.
    if is_by_operator and account.last_login_at is not None:
        raise NoServiceAccount(email=account.email)
    if terms.until_at is not None and terms.until_at <= now():
        raise InvalidField(field="until", reason=faults.NotInFuture())
    AccessKey.delete().where(AccessKey.account == account_id, _is_lapsed()).execute()
    names = [key.name for key in _of(account_id)]
    # Two phones of the same model report the same name, so add a number to a device name that's already taken.
    if terms.is_for_device:
        numbered = (f"{terms.name} ({number})" for number in itertools.count(2))
        terms = replace(terms, name=next(one for one in itertools.chain([terms.name], numbered) if one not in names))
    if terms.name in names:
        raise AccessKeyTaken(name=terms.name)
    if len(names) >= MAX_KEYS:
        raise TooManyAccessKeys(most=MAX_KEYS)
    key = AccessKey.create(
        key_id=new_id(),
        account=account_id,
        digest=digest,
        name=terms.name,
        folder_id=_folder_id(account, terms, limits),
        is_read_only=terms.is_read_only,
        is_for_backups=terms.is_for_backups,
        is_for_device=terms.is_for_device,
        is_by_operator=is_by_operator,
        created_at=now(),
        # A device key expires unless it's used in time. Its first use clears the expiry.
        until_at=now() + FIRST_USE_US if terms.is_for_device else terms.until_at,
    )
    listed = _view(account, key)
    added = kinds.KeyAdded(
        name=key.name,
        key_id=key.key_id,
        folder=listed.folder,
        until=rfc3339(terms.until_at),
        read_only=terms.is_read_only,
        for_backups=terms.is_for_backups,
    )
    events.record(added, account_id=account_id, **cause)
    return listed


def create_once(account_id: str, terms: KeyTerms, digest: str, limits: Limits, **cause: Any) -> None:
    """Create a key unless the account already has it.

    Raises: DeviceLinkEnded if another account has the key, and the same errors as `create`.
    """
    tree.lock([account_id])
    key = AccessKey.get_or_none(AccessKey.digest == digest)
    if key is None:
        create(account_id, terms, digest, limits, **cause)
    elif key.account_id != account_id:
        raise DeviceLinkEnded


def waiting_owner(digest: str) -> str:
    """Return the owner's email address if this device key is still awaiting its first use, or "" if not."""
    query = Account.select(Account.email).join(AccessKey).where(AccessKey.digest == digest)
    return str(query.where(AccessKey.is_for_device, AccessKey.until_at > now()).scalar() or "")


def list_all(user: str) -> list[ListedKey]:
    """Return an account's keys, newest first. Raises: UserUnknown."""
    account = users.find(user)
    return [_view(account, key) for key in _of(account.account_id)]


def end(user: str, name: str, *, with_links: bool = False, **cause: Any) -> None:
    """Revoke the key with this ID or name, and optionally disable the links it created.

    Raises: UserUnknown, AccessKeyUnknown.
    """
    keys = _of(users.find(user).account_id)
    key = ({key.name: key for key in keys} | {key.key_id: key for key in keys}).get(name.strip())
    if key is None:
        raise AccessKeyUnknown(name=name)
    _end(key, cause)
    if with_links:
        links.end_of_key(key.account_id, key.key_id, **cause)


def end_all(account_id: str, **cause: Any) -> None:
    for key in _of(account_id):
        _end(key, cause)


def _end(key: AccessKey, cause: dict[str, Any]) -> None:
    """Delete a key and release the quota reserved by its unfinished uploads."""
    is_its = (Upload.actor_id == key.account_id) & (Upload.state == "open") & (Upload.key_id == key.key_id)
    # An upload to a shared folder reserves quota in the folder owner's drive, so lock that drive too.
    owners = dict(rows(Upload.select(Upload.upload_id, Upload.account).where(is_its)))
    tree.lock([key.account_id, *owners.values()])
    for upload_id in owners:
        uploads.abandon(upload_id)
    if key.delete_instance():
        # Record the revocation so that restoring an earlier backup doesn't bring the key back.
        revocations.note(Kind.ACCESS_KEY, key.key_id)
        events.record(kinds.KeyEnded(name=key.name, key_id=key.key_id), account_id=key.account_id, **cause)


def _of(account_id: str) -> list[AccessKey]:
    query = AccessKey.select().where(AccessKey.account == account_id, ~_is_lapsed())
    return list(query.order_by(AccessKey.created_at.desc()))


def _is_lapsed() -> Any:
    """Return the SQL condition for device keys that expired before their first use."""
    return AccessKey.is_for_device & AccessKey.until_at.is_null(False) & (AccessKey.until_at <= now())


def _folder_id(account: Account, terms: KeyTerms, limits: Limits) -> str:
    """Return the ID of the folder that a key is restricted to, or "" for the whole drive.

    `terms.folder` contains the components of the folder's path. Missing folders are created, unless the key is
    read-only.
    """
    owner = users.Owner(account.account_id, account.email, account.root_id)
    folder_id = ""
    for name in terms.folder:
        child = tree.live_child(folder_id or account.root_id, name)
        if child is None and terms.is_read_only:
            raise InvalidField(field="folder", reason="must already exist for a read-only key")
        if child is not None and child.kind != "folder":
            raise InvalidField(field="folder", reason=f"{name} is a file")
        folder_id = child.entry_id if child else changes.make_folder(owner, folder_id, name, limits).folder_id
    return folder_id


def _view(account: Account, key: AccessKey) -> ListedKey:
    folder_id = key.folder_id or account.root_id
    has_folder = tree.is_within(account.root_id, folder_id)
    return ListedKey(
        key_id=key.key_id,
        name=key.name,
        folder=tree.visible_path(folder_id) if has_folder else "",
        is_read_only=key.is_read_only,
        is_for_backups=key.is_for_backups,
        is_for_device=key.is_for_device,
        is_by_operator=key.is_by_operator,
        state=_state(account, key, has_folder=has_folder),
        created_at=key.created_at,
        until_at=key.until_at,
        last_used_at=key.last_used_at,
        peer=key.peer,
        client=key.client,
        link_count=Link.select().where(Link.account == key.account_id, Link.key_id == key.key_id).count(),
    )


def _state(account: Account, key: AccessKey, *, has_folder: bool) -> str:
    if key.until_at is not None and key.until_at <= now():
        return "expired"
    if account.closes_at is not None or account.disabled_at is not None:
        return "blocked"
    return "active" if has_folder else "folder_gone"
