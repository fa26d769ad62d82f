"""Decide when a closed or removed account is deleted, and restart its waiting time."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.config import Upkeep
from cloudgrpc.core.retention import CLOSED_ACCOUNT_S
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import Cluster

if TYPE_CHECKING:
    from peewee import ColumnBase

# Disabling an account pauses a deletion that its owner asked for, because they can't sign in to take it back.
IS_PAUSED = Account.closes_at.is_null(False) & Account.disabled_at.is_null(False) & ~Account.is_removal_pending


def is_paused(account: Account) -> bool:
    """Apply `IS_PAUSED` to a row."""
    return account.closes_at is not None and account.disabled_at is not None and not account.is_removal_pending


def compute_end() -> int:
    """Return when a waiting time that starts now will end."""
    # The column is null until a gateway has stored its settings.
    wait_us: int | None = Cluster.select(Cluster.closed_account_us).scalar()
    return now() + (wait_us or CLOSED_ACCOUNT_S.to_stored(Upkeep().closed_account_s))


def restart(condition: ColumnBase) -> None:
    """Give the matching accounts their whole waiting time again, if they're closed or removed."""
    is_waiting = Account.closes_at.is_null(False) & (Account.root_id != "")
    Account.update(closes_at=compute_end()).where(is_waiting, condition).execute()
