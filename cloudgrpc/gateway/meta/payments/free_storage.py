"""Give free storage to the accounts that signed up while the server was full, in the order that they joined."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import SQL

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import FreeStorageAdded
from cloudgrpc.core.monitoring.admin_warnings import FreeStorageOwed
from cloudgrpc.errors import PoolPromised
from cloudgrpc.gateway.meta.accounts import mailboxes, notifications, overcommit
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments import paid_storage

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy

# The literal condition lets SQLite use the partial index. A closed or disabled account keeps its place.
_IS_WAITING = (
    (Account.root_id != "") & Account.closes_at.is_null() & Account.disabled_at.is_null() & SQL("awaits_free_storage")
)


def list_waiting(limit: int) -> list[str]:
    query = Account.select(Account.account_id).where(_IS_WAITING).order_by(Account.created_at)
    return [account_id for (account_id,) in rows(query.limit(limit))]


def give(account_id: str, policy: OvercommitPolicy) -> bool:
    """Give a waiting account its free storage, unless its mailbox has had it. Return False if there's still no room."""
    overcommit.lock_quotas()
    account = paid_storage.lock_account(account_id)
    if account is None or not account.awaits_free_storage:
        return True
    former = paid_storage.get_quota_parts(account)
    free_bytes = overcommit.get_new_quota_bytes(policy)
    if free_bytes and not former.free_bytes and not mailboxes.has_claimed_free_storage(account.email):
        try:
            overcommit.check(policy.new_account_bytes, policy, PoolPromised)
        except PoolPromised:
            return False
        quota = former.with_free(free_bytes)
        paid_storage.save_quota(account, quota)
        mailboxes.record(account.email, account_id)
        notifications.add(account.email, FreeStorageAdded(bytes=free_bytes))
        change = kinds.QuotaChanged(email=account.email, before_bytes=former.total_bytes, after_bytes=quota.total_bytes)
        events.record(change, account_id=account_id, by="")
    Account.update(awaits_free_storage=False).where(Account.account_id == account_id).execute()
    return True


def get_warning() -> FreeStorageOwed | None:
    count = Account.select().where(_IS_WAITING).count()
    return FreeStorageOwed(count=count) if count else None
