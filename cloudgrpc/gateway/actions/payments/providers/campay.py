"""Collect payments through Campay, which prompts the customer to confirm on their phone.

The collection request is sent at most once. `PaymentReconciler` then polls Campay for the result.
"""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import logging
from typing import TYPE_CHECKING

from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.accounts.rate_limit import per_hour
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.encryption.sealing import encrypt_text
from cloudgrpc.core.payments import phone as phones
from cloudgrpc.core.payments import reasons
from cloudgrpc.core.payments.offers import is_test_mode_hidden
from cloudgrpc.core.payments.payment_states import FAST_POLL_US
from cloudgrpc.errors import CloudError, PaymentsOff
from cloudgrpc.gateway.actions.payments.providers.base import Terms
from cloudgrpc.gateway.integrations.campay.client import CollectOutcomeUnknown
from cloudgrpc.gateway.meta.accounts import site
from cloudgrpc.gateway.meta.payments import payments

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.gateway.actions.payments.payment_reconciliation import PaymentReconciler
    from cloudgrpc.gateway.actions.payments.providers.base import PaymentChoice
    from cloudgrpc.gateway.integrations.campay.client import CampayClient
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.payments.models import Payment

log = logging.getLogger(__name__)

# How long the gateway waits for outstanding Campay responses when it shuts down.
SHUTDOWN_TIMEOUT_S = 1.0

# The number of steps in a collection that can each take a full timeout: waiting for its turn, getting a token, being
# rejected because the token expired, getting a new token, and the collection itself.
TIMEOUTS_PER_COLLECTION = 5


class CampayProvider:
    """The Campay payment provider.

    `campay` is None if there's no Campay account. `key` is used to encrypt phone numbers and to hash them for rate
    limits.
    """

    methods = tuple(phones.NETWORKS)

    def __init__(
        self, database: Database, campay: CampayClient | None, reconciler: PaymentReconciler, config: Config, key: bytes
    ) -> None:
        self._db = database
        self._campay = campay
        self._reconciler = reconciler
        self._key = key
        self._config = config
        self._default_settings = from_config(config)
        self._payments_per_hour = config.limits.payments_per_hour
        self._response_timeout_us = int(config.campay.timeout_s * TIMEOUTS_PER_COLLECTION * 1_000_000)
        self._collection_tasks: set[asyncio.Task[None]] = set()
        self.prefixes = {"mtn_momo": config.payments.mtn_prefixes, "orange_money": config.payments.orange_prefixes}

    async def mode(self, settings: SiteSettings, email: str, /) -> str:
        """Return the Campay account's mode, such as "production" or "demo", or "" if the customer can't use it."""
        return self._campay.mode if self._campay and self.is_offered(settings, email) else ""

    def is_offered(self, settings: SiteSettings, email: str) -> bool:
        return self._campay is not None and settings.is_campay_country and not is_test_mode_hidden(self._config, email)

    async def terms(self, choice: PaymentChoice) -> Terms:
        """Validate the phone number and rate-limit its payments, so that no one can make a phone ring all day.

        Raises: PhoneWrong, OperatorWrong.
        """
        number = phones.normalise(choice.phone)
        phones.check_network(number, choice.method, self.prefixes)
        # The rate limit's name is stored in the database, so it contains a hash instead of the number.
        digest = hmac.new(self._key, f"phone:{number}".encode(), hashlib.sha256).hexdigest()
        return Terms(
            masked_phone=phones.mask(number),
            sealed_phone=encrypt_text(self._key, choice.account_id, number),
            rate_limits=[per_hour(f"payments from {digest}", self._payments_per_hour)],
        )

    async def start(self, payment: Payment, choice: PaymentChoice) -> None:
        """Collect the money. Continue if the caller disconnects, because the customer may still be charged.

        Raises: anything that `CampayClient.collect` raises, except CollectOutcomeUnknown.
        """
        if self._campay is None:
            raise PaymentsOff
        task = asyncio.create_task(self._collect(self._campay, payment, phones.normalise(choice.phone)))
        self._collection_tasks.add(task)
        task.add_done_callback(self._on_collection_done)
        await run_shielded(task)

    async def refresh(self, payment: Payment) -> None:
        try:
            await self._reconciler.refresh(payment)
        except CloudError as error:
            log.info("returning the last known status of payment %s: %s", payment.payment_id, error)

    async def close(self) -> None:
        """Wait briefly for outstanding Campay responses.

        A payment that gets no response is left without a Campay reference, and will be checked after the next start.
        """
        if self._collection_tasks:
            await asyncio.wait(self._collection_tasks, timeout=SHUTDOWN_TIMEOUT_S)
        for task in self._collection_tasks:
            task.cancel()
        await asyncio.gather(*self._collection_tasks, return_exceptions=True)

    def _on_collection_done(self, task: asyncio.Task[None]) -> None:
        self._collection_tasks.discard(task)
        if not task.cancelled():
            # Mark the exception as retrieved, because the caller may have disconnected.
            task.exception()

    async def _collect(self, campay: CampayClient, payment: Payment, phone: str) -> None:
        """Send a collection request to Campay and record the outcome: accepted, rejected or unknown.

        The payment is marked as requested in the database first, so that only one caller ever sends the request.
        """
        payment_id = payment.payment_id
        site_title = (await self._db.read(site.get_current, self._default_settings)).title
        if not await self._db.run(payments.mark_requested, payment_id, self._response_timeout_us):
            # The payment has just been cancelled, or a concurrent retry is sending the request.
            return
        # Campay's history shows the description, but not always our ID.
        description = f"{site_title} {payment.tier_name}, payment {payment_id}"
        try:
            response = await campay.collect(payment_id, payment.amount_xaf, phone, description)
        except CollectOutcomeUnknown as error:
            log.warning("outcome of payment %s is unknown: %s", payment_id, error)
            await self._db.run(payments.mark_unclear, payment_id, str(error))
        except CloudError as error:
            await self._db.run(payments.mark_rejected, payment_id, reasons.from_error(error))
            raise
        else:
            await self._record_reference(payment_id, response.reference, response.ussd_code)

    async def _record_reference(self, payment_id: str, reference: str, ussd_code: str) -> None:
        if await self._db.run(payments.record_reference, payment_id, reference, ussd_code, FAST_POLL_US):
            return
        # A webhook may already have recorded the same reference. A different reference needs admin review.
        payment = await self._db.read(payments.get_payment, payment_id)
        if payment.reference != reference:
            await self._db.run(payments.flag, payment_id, reasons.ReferenceInUse(reference=reference))
