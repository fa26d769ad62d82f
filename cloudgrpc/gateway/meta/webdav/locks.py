"""Store WebDAV locks. Callers must lock the drive before making changes."""

from __future__ import annotations

import uuid
from typing import TYPE_CHECKING, Any

from peewee import ModelDelete, ModelSelect, fn

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.webdav.locks import LockOptions, PathLock, can_add_or_remove, can_write
from cloudgrpc.errors import PathLocked, TooManyLocks
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.webdav.models import DavLock

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from cloudgrpc.gateway.meta.webdav.path_lookup import ResolvedDavPath

# Maximum number of shared locks on one path. Limited because a folder listing repeats them for every entry.
MAX_OVERLAPPING = 100


def find_nearby(resolved: ResolvedDavPath, *, below: bool = True) -> list[PathLock]:
    """Return the active locks on a path and its ancestors, and on its descendants if `below` is true."""
    if not _has_any(resolved.drive_id):
        return []
    moment = now()
    lock_rows = _select_nearby(account_id=resolved.drive_id, path=resolved.lock_path, moment=moment, below=below)
    return [
        PathLock(
            token, holder_id, path, LockOptions(bool(is_exclusive), bool(is_deep), owner, (until_at - moment) // 10**6)
        )
        for token, holder_id, path, is_exclusive, is_deep, owner, until_at in lock_rows
    ]


def check_unlocked(resolved: ResolvedDavPath, account_id: str, tokens: Collection[str], *, removes: bool) -> None:
    """Check that an account has sent the tokens needed to write, create or remove an entry. Raises: PathLocked."""
    nearby = find_nearby(resolved)
    rule = can_add_or_remove if removes or not resolved.exists else can_write
    if nearby and not rule(
        nearby, resolved.lock_path, {lock.token for lock in filter_held(nearby, account_id, tokens)}
    ):
        raise PathLocked(path=resolved.path)


def filter_held(candidates: Iterable[PathLock], account_id: str, tokens: Collection[str]) -> list[PathLock]:
    """Return the account's locks that have one of these tokens. The account matters because tokens aren't secret."""
    return [lock for lock in candidates if lock.token in tokens and lock.holder_id == account_id]


def add(resolved: ResolvedDavPath, holder_id: str, options: LockOptions) -> PathLock:
    """Lock a path, and delete the drive's expired locks.

    `holder_id` is the account taking the lock. A drive's ID is its owner's account ID, so the two are equal for the
    owner's own locks.

    Raises: PathLocked, TooManyLocks.
    """
    lock = PathLock(f"opaquelocktoken:{uuid.uuid4()}", holder_id, resolved.lock_path, options)
    others = find_nearby(resolved)
    if any(map(lock.conflicts_with, others)):
        raise PathLocked(path=resolved.path)
    if sum(other.covers(lock.path) for other in others) >= MAX_OVERLAPPING:
        raise TooManyLocks(most=MAX_OVERLAPPING)
    in_drive = DavLock.account == resolved.drive_id
    DavLock.delete().where(in_drive & (DavLock.until_at <= now())).execute()
    # Guests share one limit, separate from the owner's, so that they can't use up the owner's locks.
    in_same_group = (
        DavLock.holder_id == holder_id if holder_id == resolved.drive_id else DavLock.holder_id != resolved.drive_id
    )
    if DavLock.select().where(in_drive & in_same_group).count() >= (
        limit := quota.get_item_limit(resolved.drive_id, item_limits.LOCKS)
    ):
        raise TooManyLocks(most=limit)
    DavLock.create(
        token=lock.token,
        account=resolved.drive_id,
        holder_id=holder_id,
        path=lock.path,
        is_exclusive=options.is_exclusive,
        is_deep=options.is_deep,
        owner_xml=options.owner_xml,
        until_at=now() + options.seconds * 10**6,
    )
    return lock


def extend(token: str, seconds: int) -> None:
    DavLock.update(until_at=now() + seconds * 10**6).where(DavLock.token == token).execute()


def remove(token: str) -> None:
    DavLock.delete().where(DavLock.token == token).execute()


def remove_within(resolved: ResolvedDavPath) -> None:
    """Delete the locks on a path and its descendants."""
    _remove(account_id=resolved.drive_id, path=resolved.lock_path)


@prepared.exists
def _has_any(drive_id: str) -> ModelSelect[DavLock]:
    return DavLock.select(DavLock.token).where(DavLock.account == drive_id).limit(1)


def _starts_with(text: Any, start: Any) -> Any:
    return fn.SUBSTR(text, 1, fn.LENGTH(start)) == start


@prepared.change
def _remove(account_id: str, path: str) -> ModelDelete:
    return DavLock.delete().where((DavLock.account == account_id) & _starts_with(DavLock.path, path))


@prepared.rows(tuple[str, str, str, int, int, str, int])
def _select_nearby(account_id: str, path: str, moment: int, below: bool) -> ModelSelect[DavLock]:
    return DavLock.select(
        DavLock.token,
        DavLock.holder_id,
        DavLock.path,
        DavLock.is_exclusive,
        DavLock.is_deep,
        DavLock.owner_xml,
        DavLock.until_at,
    ).where(
        (DavLock.account == account_id)
        & (DavLock.until_at > moment)
        & ((_starts_with(DavLock.path, path) & below) | _starts_with(path, DavLock.path))
    )
