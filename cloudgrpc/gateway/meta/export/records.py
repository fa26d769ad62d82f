"""Tell owners that the admin keeps a copy of their files, and look up the chunks for that copy."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import FilesExportedNotification
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta.accounts import notifications, users
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
from cloudgrpc.gateway.meta.replication import copies
from cloudgrpc.gateway.meta.replication.models import Chunk

if TYPE_CHECKING:
    from collections.abc import Sequence

# How often to record the export in an account's history again, since old events are deleted.
RECORD_INTERVAL_US = 30 * DAY_US


def announce(account_id: str, operator: str) -> None:
    """Record an export in the account's history, unless one was recorded recently.

    Only the first export sends a notification.
    """
    account_id = tree.replace_nul(account_id)
    tree.lock([account_id])
    account = Account.get_or_none(users.IS_NOT_REMOVED, Account.account_id == account_id)
    if account is None:
        return
    timestamp = now()
    if account.exported_at is None:
        notifications.add(account.email, FilesExportedNotification(at=timestamp))
    elif 0 <= timestamp - account.exported_at < RECORD_INTERVAL_US:
        return
    events.record(kinds.FilesExported(email=account.email), account_id=account_id, operator=operator)
    Account.update(exported_at=timestamp).where(Account.account_id == account_id).execute()


def find_stored_chunks(chunk_ids: Sequence[str]) -> dict[str, VersionChunk]:
    """Return the chunks that exist, by ID. The pieces have no seal, so fetching returns the stored bytes."""
    holders = copies.get_holders(chunk_ids)
    query = Chunk.select(Chunk.chunk_id, Chunk.length, Chunk.checksum).where(Chunk.chunk_id.in_(list(chunk_ids)))
    return {
        chunk_id: VersionChunk(
            position=0, chunk_id=chunk_id, length=length, checksum=checksum, holders=(*holders[chunk_id],)
        )
        for chunk_id, length, checksum in rows(query)
    }
