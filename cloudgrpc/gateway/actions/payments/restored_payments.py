"""After a restore, check payments that may have changed at Campay, and rebuild any missing from the backup."""

from __future__ import annotations

import asyncio
import logging
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.payments.payment_states import GIVE_UP_US
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.backups import restore_mode

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.gateway.actions.payments.payment_reconciliation import PaymentReconciler
    from cloudgrpc.gateway.integrations.campay.client import CampayClient
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

MAX_CONCURRENT_CHECKS = 4

# How often to repeat the comparison. Campay's history may not list a payment until it has finished.
COMPARE_INTERVAL_S = 600.0

DAY = timedelta(days=1)

# Campay's status for a transaction that moved no money.
FAILED_STATUS = "FAILED"


class RestoredPayments:
    """Compares payments with Campay's records after a restore.

    `campay` is None if there's no Campay account. `replay` imports the payments saved on the nodes, and returns False
    until that has finished.
    """

    def __init__(
        self,
        database: Database,
        campay: CampayClient | None,
        reconciler: PaymentReconciler,
        replay: Callable[[], Awaitable[bool]],
    ) -> None:
        self._db = database
        self._campay = campay
        self._reconciler = reconciler
        self._checked: set[str] = set()
        self._replay = replay
        self._next_compare_at_s = 0.0

    @property
    def lease(self) -> str:
        return f"{self._reconciler.lease}, after a restore"

    async def catch_up(self) -> None:
        """Check all payments once after each restore. Called on every maintenance run, which retries failures."""
        if not await self._replay() or self._campay is None:
            return
        due = await self._db.read(restore_mode.list_payments_to_recheck, self._campay.mode)
        if due is None:
            self._checked.clear()
            if clock.monotonic() >= self._next_compare_at_s:
                self._next_compare_at_s = clock.monotonic() + COMPARE_INTERVAL_S
                if await self._db.read(restore_mode.was_restored_within, GIVE_UP_US):
                    await self._compare(self._campay)
            return
        semaphore = asyncio.Semaphore(MAX_CONCURRENT_CHECKS)
        pending = [payment_id for payment_id in due if payment_id not in self._checked]
        failures = list(
            filter(None, await asyncio.gather(*(self._check_payment(due_id, semaphore) for due_id in pending)))
        )
        if failures:
            log.warning("%d payments from before the restore will be checked again: %s", len(failures), failures[0])
            return
        await self._compare(self._campay)

    async def _check_payment(self, payment_id: str, limit: asyncio.Semaphore) -> CloudError | None:
        async with limit:
            try:
                await self._reconciler.poll(payment_id)
            except CloudError as error:
                return error
        self._checked.add(payment_id)
        return None

    async def _compare(self, campay: CampayClient) -> None:
        """Compare the payments in Campay's history since the backup with those in this database.

        The range has an extra day at each end, because Campay may use a different time zone.
        """
        state = await self._db.read(restore_mode.get_state)
        since = datetime.fromtimestamp((state.backup_made_at or 0) / 1_000_000, UTC)
        listed = await campay.list_transactions(since - DAY, clock.utc_now() + DAY)
        ours = [item for item in listed if item.payment_id and item.status != FAILED_STATUS]
        rebuilt = await self._db.run(restore_mode.record_comparison, ours, campay.mode)
        self._next_compare_at_s = clock.monotonic() + COMPARE_INTERVAL_S
        semaphore = asyncio.Semaphore(MAX_CONCURRENT_CHECKS)
        # Maintenance retries any checks that fail.
        await asyncio.gather(*(self._check_payment(item, semaphore) for item in rebuilt))
