"""Find out who calls with an access key. Each call asks the database, so an ended key stops at once everywhere."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.units import day, minute
from cloudgrpc.errors import AccessKeyExpired, AccessKeyFolderGone, AccessKeyWrong, AccountClosed
from cloudgrpc.meta.accounts.accounts import Caller, check_enabled
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.key_models import AccessKey
from cloudgrpc.meta.lookups import shared
from cloudgrpc.meta.models import Account
from cloudgrpc.meta.prepared import Prepared, blank

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import Visitor


def find(digest: str) -> Caller:
    """Return the caller whose key has this digest.

    Raises: AccessKeyWrong, AccessKeyExpired, AccountDisabled, AccountClosed, AccessKeyFolderGone.
    """
    return _holder(_row_of(digest))


def find_by_id(key_id: str) -> Caller:
    """Check a key again during a long call. Raises: as `find`."""
    return _holder(_BY_ID.one(key_id=key_id))


def touch(digest: str, visitor: Visitor) -> None:
    """Record that the key was used now."""
    use = AccessKey.update(last_used_at=now(), peer=visitor.host, client=visitor.client)
    use.where(AccessKey.digest == digest).execute()


@shared
def _row_of(digest: str) -> Any:
    return _BY_DIGEST.one(digest=digest)


_is_within = shared(tree.is_within)


def _holder(row: tuple[Any, ...] | None) -> Caller:
    if row is None:
        raise AccessKeyWrong
    key_id, name, folder_id, is_read_only, is_for_backups, until_at, *account = row
    account_id, email, full_name, root_id, created_at, closes_at, disabled_at, disabled_reason = account
    moment = now()
    if until_at is not None and until_at <= moment:
        raise AccessKeyExpired(name=name, until=minute(until_at))
    check_enabled(disabled_at, disabled_reason)
    if closes_at is not None:
        raise AccountClosed(closes_at=day(closes_at))
    if folder_id and not _is_within(root_id, folder_id):
        raise AccessKeyFolderGone(name=name)
    scope = KeyScope(key_id, name, bool(folder_id), bool(is_read_only), bool(is_for_backups))
    return Caller(account_id, email, full_name, folder_id or root_id, created_at, "", until_at, None, moment, scope)


def _holders() -> Any:
    return AccessKey.select(
        AccessKey.key_id,
        AccessKey.name,
        AccessKey.folder_id,
        AccessKey.is_read_only,
        AccessKey.is_for_backups,
        AccessKey.until_at,
        Account.account_id,
        Account.email,
        Account.full_name,
        Account.root_id,
        Account.created_at,
        Account.closes_at,
        Account.disabled_at,
        Account.disabled_reason,
    ).join(Account)


_BY_DIGEST = Prepared(lambda: _holders().where(AccessKey.digest == blank("digest")))
_BY_ID = Prepared(lambda: _holders().where(AccessKey.key_id == blank("key_id")))
