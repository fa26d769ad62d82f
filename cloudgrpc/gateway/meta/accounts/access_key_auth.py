"""Authenticate callers by access key.

Every request queries the database, so a revoked key stops working everywhere immediately.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.accounts.notifications import DeviceAdded
from cloudgrpc.core.units import format_day, format_minute
from cloudgrpc.errors import (
    AccessKeyCreatorGone,
    AccessKeyExpired,
    AccessKeyFolderGone,
    AccessKeySuspended,
    AccessKeyWrong,
    AccountClosed,
    DatabaseUnavailable,
)
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.accounts import ACCOUNT_COLUMNS, AccountRow, Caller, check_enabled
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.db import clock_column, now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.teams import roles

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.models import Columns


@dataclass(frozen=True)
class _KeyRow(AccountRow):
    key_id: str
    name: str
    folder_id: str
    is_read_only: bool
    is_for_backups: bool
    is_for_device: bool
    can_link: bool
    creator_share_id: str
    creator_email: str
    is_suspended: bool
    until_at: int | None
    read_at: int | None


def find(digest: str) -> Caller:
    """Return the caller whose key has this digest.

    Raises: AccessKeyWrong, AccessKeyExpired, AccountDisabled, AccountClosed, AccessKeyCreatorGone, AccessKeyFolderGone,
    AccessKeySuspended, DatabaseUnavailable.
    """
    return _authenticate(_find_by_digest(digest))


def find_by_id(key_id: str) -> Caller:
    """Recheck a key during a long-running request. Raises: same as `find`."""
    return _authenticate(_find_by_id(key_id))


def find_s3_digest(key_id: str) -> str:
    """Return the digest from which a key's S3 secret is derived. Raises: AccessKeyWrong, DatabaseUnavailable."""
    digest = _find_s3_digest(key_id)
    if digest is None:
        raise _build_unknown_key_error()
    return digest


def touch(digest: str, peer: PeerInfo) -> None:
    """Record a use of the key. On a device's first use, clear the key's expiry and notify the owner."""
    usage: Columns = {AccessKey.last_used_at: now(), AccessKey.peer: peer.host, AccessKey.client: peer.client}
    is_this_key = AccessKey.digest == digest
    # A device key only has an expiry until its first use.
    is_new = AccessKey.is_for_device & AccessKey.until_at.is_null(False)
    if AccessKey.update(usage).where(is_this_key, ~is_new).execute():
        return
    if key := _find_by_digest(digest):
        # Lock the account before the key's row, in the same order as when a key is revoked.
        tree.lock([key.account_id])
        first_use = AccessKey.update({**usage, AccessKey.until_at: None}).where(is_this_key, is_new)
        if first_use.execute():  # pragma: no branch - only a concurrent request on PostgreSQL can come first
            notifications.add(key.email, DeviceAdded(device=key.name, added_at=now()))


def _authenticate(row: _KeyRow | None) -> Caller:
    """Check that a key and its account are currently usable, and return the key's owner as the caller.

    If the key is restricted to a folder, that folder becomes the caller's root. Raises: same as `find`.
    """
    if row is None:
        raise _build_unknown_key_error()
    now_us = row.read_at or now()
    if row.until_at is not None and row.until_at <= now_us:
        raise AccessKeyExpired(name=row.name, until=format_minute(row.until_at))
    check_enabled(row.disabled_at, row.disabled_reason)
    if row.closes_at is not None:
        raise AccountClosed(closes_at=format_day(row.closes_at))
    if row.creator_share_id and roles.find_share_holder(row.creator_share_id) is None:
        raise AccessKeyCreatorGone(name=row.name)
    if row.folder_id and not tree.is_ancestor_or_self(row.root_id, row.folder_id):
        raise AccessKeyFolderGone(name=row.name)
    if row.is_suspended:
        raise AccessKeySuspended(name=row.name)
    return Caller(
        account_id=row.account_id,
        email=row.email,
        full_name=row.full_name,
        root_id=row.folder_id or row.root_id,
        created_at=row.created_at,
        session_id="",
        session_expires_at=row.until_at,
        closes_at=None,
        # Callers use this as the request time, which saves another database query.
        read_at=now_us,
        key=KeyScope(
            row.key_id,
            row.name,
            bool(row.folder_id),
            bool(row.is_read_only),
            bool(row.is_for_backups),
            bool(row.is_for_device),
            bool(row.can_link),
            row.creator_email,
        ),
    )


def _build_unknown_key_error() -> DatabaseUnavailable | AccessKeyWrong:
    # Restoring the backup may bring the key back, but an app would sign out if we told it that its key is wrong.
    if restore_mode.is_awaiting_backup():
        return DatabaseUnavailable(reason="it's waiting for a backup to be restored")
    return AccessKeyWrong()


def _keys_query() -> ModelSelect[AccessKey]:
    return AccessKey.select(
        AccessKey.key_id,
        AccessKey.name,
        AccessKey.folder_id,
        AccessKey.is_read_only,
        AccessKey.is_for_backups,
        AccessKey.is_for_device,
        AccessKey.can_link,
        AccessKey.creator_share_id,
        AccessKey.creator_email,
        AccessKey.is_suspended,
        AccessKey.until_at,
        clock_column().alias("read_at"),
        *ACCOUNT_COLUMNS,
    ).join(Account)


@prepared.row(_KeyRow)
def _find_by_digest(digest: str) -> ModelSelect[AccessKey]:
    return _keys_query().where(AccessKey.digest == digest)


@prepared.row(_KeyRow)
def _find_by_id(key_id: str) -> ModelSelect[AccessKey]:
    return _keys_query().where(AccessKey.key_id == key_id)


@prepared.row(str)
def _find_s3_digest(key_id: str) -> ModelSelect[AccessKey]:
    return AccessKey.select(AccessKey.digest).where(AccessKey.key_id == key_id, AccessKey.has_s3_access)
