"""Check payments with Campay and act on the results. Only this module completes Campay payments.

It's used by webhooks, customers checking a payment, admins and maintenance. They can safely check the same payment
concurrently: each change is conditional on the payment's current state, so it's only applied once.
"""

from __future__ import annotations

import asyncio
import logging
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.site import DEFAULTS, SiteSettings
from cloudgrpc.core.payments import reasons
from cloudgrpc.core.payments.payment_states import (
    CREDITABLE,
    FAST_POLL_US,
    GIVE_UP_US,
    ExpectedCampayRecord,
    PaymentState,
    PaymentVerdict,
    evaluate_record,
    find_mismatch,
)
from cloudgrpc.errors import CampayDown, CloudError, PaymentsOff, ReferenceKnown, ReferenceTaken, ReferenceWrong
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.clock.confirmed_time import earliest_now
from cloudgrpc.gateway.meta.payments import payment_rebuild, payments, webhook_calls

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.core.payments.payment_states import CampayRecord
    from cloudgrpc.gateway.integrations.campay.client import CampayClient
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.payments.models import Payment

log = logging.getLogger(__name__)

MAX_CONCURRENT_CHECKS = 4
DUE_BATCH_SIZE = 100

# A customer who checks again within this time gets the last known state.
OPEN_CACHE_TTL_S = 1.5

# Longer for finished payments, because they rarely change.
FINISHED_CACHE_TTL_S = 30.0

MAX_CACHED_CHECKS = 10_000
DAY = timedelta(days=1)

# Cameroon's UTC offset. Campay may use Cameroon time to decide where its days start.
CAMEROON_OFFSET = timedelta(hours=1)

# A payment is unclear while Campay's reference for it is unknown. It's checked every few seconds at first, and each day
# of Campay's history takes a separate request to search. So the wide search, which covers the eight days around the
# payment's date, only runs at this interval.
WIDE_SEARCH_INTERVAL = timedelta(hours=1)


class PaymentReconciler:
    """Updates payments to the state that Campay reports.

    `campay` is None if there's no Campay account. For `fast_poll_s`, see `payment_states.poll_delay_us`.
    """

    def __init__(
        self,
        database: Database,
        campay: CampayClient | None,
        fast_poll_s: float = FAST_POLL_US / 1_000_000,
        site: SiteSettings = DEFAULTS,
    ) -> None:
        self._default_settings = site
        self._db = database
        self._campay = campay
        self._fast_poll_us = int(fast_poll_s * 1_000_000)
        self._checks: dict[str, asyncio.Task[None]] = {}
        self._webhook_checks: set[asyncio.Task[None]] = set()
        self._checked_at: dict[str, float] = {}
        # The age of each unclear payment at the time of its last wide search.
        self._age_at_wide_search: dict[str, timedelta] = {}

    @property
    def lease(self) -> str:
        """The lease name for `poll_due`. Each kind of Campay account (`mode`) has its own lease."""
        return f"payments {self._mode}"

    @property
    def _mode(self) -> str:
        return self._campay.mode if self._campay else ""

    async def refresh(self, payment: Payment) -> None:
        """Check a payment with Campay for its customer, unless it was just checked or can't change.

        Raises: PaymentsOff, CampayDown.
        """
        is_open = payment.state == PaymentState.PROCESSING
        has_scheduled_check = payment.look_at is not None
        # A failed or cancelled payment is still credited if its money arrives late.
        may_still_complete = payment.state in CREDITABLE and (is_open or has_scheduled_check)
        if not may_still_complete:
            return
        # The default makes a payment with no recorded check count as due.
        since_last_check_s = clock.monotonic() - self._checked_at.get(payment.payment_id, -FINISHED_CACHE_TTL_S)
        if since_last_check_s >= (OPEN_CACHE_TTL_S if is_open else FINISHED_CACHE_TTL_S):
            await self.poll(payment.payment_id)

    async def poll(self, payment_id: str) -> None:
        """Check a payment with Campay. Concurrent calls share one request. Raises: PaymentsOff, CampayDown."""
        task = self._checks.get(payment_id)
        if task is None:
            task = asyncio.create_task(self._check(payment_id))
            self._checks[payment_id] = task
            task.add_done_callback(lambda done: self._on_check_done(payment_id, done))
        await run_shielded(task)

    async def poll_due(self) -> None:
        """Check every due payment with Campay. Called on every maintenance run."""
        # Payments made in another Campay mode, such as demo, can't be checked. Flag the old ones.
        await self._db.run(payments.give_up_on_other_modes, self._mode, DUE_BATCH_SIZE)
        if self._campay is None:
            return
        due = await self._db.run(payments.take_due, self._campay.mode, self._fast_poll_us, DUE_BATCH_SIZE)
        semaphore = asyncio.Semaphore(MAX_CONCURRENT_CHECKS)

        async def poll_and_log_errors(payment_id: str) -> None:
            async with semaphore:
                try:
                    await self.poll(payment_id)
                except CloudError as error:
                    log.warning("payment %s: %s", payment_id, error)
                except Exception:
                    log.exception("couldn't check payment %s; will retry later", payment_id)

        await asyncio.gather(*map(poll_and_log_errors, due))

    async def handle_webhook(self, payment_id: str, reference: str) -> None:
        """Handle a webhook reporting that a payment has changed. Nothing else in the webhook is trusted.

        The payment is checked with Campay in the background, or in the next maintenance run at the latest.

        Raises: DatabaseUnavailable.
        """
        payment = await self._db.read(payments.find_for_webhook, payment_id, reference)
        if payment is None or payment.state not in CREDITABLE:
            return
        await self._db.run(payments.schedule_check_now, payment.payment_id)
        task = asyncio.create_task(self._check_after_webhook(payment, reference))
        self._webhook_checks.add(task)
        task.add_done_callback(self._webhook_checks.discard)

    async def record_webhook(
        self, payment_id: str, reference: str, method: str, field_names: list[str], *, is_refused: bool
    ) -> None:
        """Record a webhook call for a payment, for admins to see. Ignore unknown payments.

        `reference` is Campay's transaction ID. `method` and `field_names` describe the HTTP request, and `is_refused`
        is whether we rejected it. Raises: DatabaseUnavailable.
        """
        payment = await self._db.read(payments.find_for_webhook, payment_id, reference)
        if payment is None:
            return
        call = kinds.WebhookCalled(
            payment_id=payment.payment_id, is_refused=is_refused, method=method, field_names=field_names
        )
        await self._db.run(webhook_calls.record, call, payment.created_at)

    async def reconcile(self, payment_id: str) -> None:
        """Check a payment with Campay even if no change is expected.

        Raises: PaymentUnknown, PaymentsOff, CampayDown.
        """
        payment = await self._db.read(payments.get_payment, payment_id)
        if payment.state in CREDITABLE and not payment.reference:
            # We don't have Campay's transaction ID. Search the surrounding days too, even if that was done recently.
            self._age_at_wide_search.pop(payment_id, None)
            await self._search_history(payment)
        await self.poll(payment_id)

    async def attach_reference(self, payment_id: str, reference: str, peer: PeerInfo, operator: str) -> None:
        """Set the Campay reference on a payment that has none, if Campay's record for it matches the payment.

        `peer` is the caller who supplied the reference, and `operator` is the admin's name.

        Raises: PaymentsOff, CampayDown, PaymentUnknown, ReferenceKnown, ReferenceTaken, ReferenceWrong.
        """
        payment = await self._db.read(payments.get_payment, payment_id)
        if payment.reference:
            raise ReferenceKnown(reference=payment.reference)
        record = await self._get_client(payment).get_transaction(reference)
        mismatch = (
            find_mismatch(_build_expected_record(payment, reference), record) if record else reasons.UnknownToCampay()
        )
        if record is None or mismatch:
            raise ReferenceWrong(reference=reference, reason=str(mismatch))
        await self._record_reference(payment, record, peer, operator)

    async def close(self) -> None:
        """Cancel in-flight requests. Their payments will be checked again after the next start."""
        for task in [*self._checks.values(), *self._webhook_checks]:
            task.cancel()
        await asyncio.gather(*self._checks.values(), *self._webhook_checks, return_exceptions=True)

    def _on_check_done(self, payment_id: str, task: asyncio.Task[None]) -> None:
        del self._checks[payment_id]
        # Limit memory use. Forgetting these times only causes some extra requests to Campay.
        if len(self._checked_at) >= MAX_CACHED_CHECKS:
            self._checked_at.clear()
            self._age_at_wide_search.clear()
        self._checked_at[payment_id] = clock.monotonic()
        if not task.cancelled():
            # Mark the exception as retrieved, because there may be no callers left to await the task.
            task.exception()

    async def _check(self, payment_id: str) -> None:
        """Update a payment from Campay's record, or search Campay's history if it has no reference.

        A payment that's still pending hasn't been sent, so it isn't checked with Campay.
        """
        # During a move to a new server, the new server is responsible for polling Campay.
        if await self._db.quick_read(restore_mode.is_stopped):
            return
        payment = await self._db.read(payments.get_payment, payment_id)
        if payment.state == PaymentState.PENDING:
            await self._db.run(payments.fail_if_unsent, payment_id)
            return
        if payment.state not in CREDITABLE:
            return
        if not payment.reference:
            # This includes payments that an admin closed with no known outcome, because their money may still arrive.
            await self._search_history(payment)
            return
        record = await self._get_client(payment).get_transaction(payment.reference)
        if record is None:
            is_newly_flagged = await self._db.run(payments.flag_unknown_to_campay, payment_id)
            self._log_if_newly_flagged(payment, is_newly_flagged, reasons.UnknownToCampay())
            return
        await self._apply_record(payment, record)

    async def _search_history(self, payment: Payment) -> None:
        """Search Campay's history for the payment, and record its reference if found."""
        started = datetime.fromtimestamp(payment.created_at / 1_000_000, UTC)
        # Campay may list the payment under its date in UTC or in Cameroon, so search both.
        reference = await self._get_client(payment).find(payment.payment_id, started, started + CAMEROON_OFFSET)
        if not reference:
            reference = await self._search_widely_if_due(payment, started)
        if reference:
            await self._verify_and_record_reference(payment, reference)

    async def _search_widely_if_due(self, payment: Payment, started: datetime) -> str | None:
        """Search the surrounding days for the payment's reference. Return None if they were searched recently.

        The range has an extra day at each end, because Campay may use a different time zone. It also extends further
        back, in case the clock was ahead when the payment started.
        """
        # `earliest_now` is the current time without any unconfirmed forward jumps of the clock.
        current_time = datetime.fromtimestamp(await self._db.read(earliest_now) / 1_000_000, UTC)
        age = current_time - started
        last_age = self._age_at_wide_search.get(payment.payment_id)
        # The age decreases if a wrong clock is set back, which also calls for a new search.
        if last_age is not None and abs(age - last_age) < WIDE_SEARCH_INTERVAL:
            return None
        # `GIVE_UP_US` is how long a payment is polled for.
        search_margin = timedelta(microseconds=GIVE_UP_US) + DAY
        reference = await self._get_client(payment).find(
            payment.payment_id, min(started, current_time) - search_margin, started + search_margin
        )
        if not reference:
            self._age_at_wide_search[payment.payment_id] = age
        return reference

    async def _verify_and_record_reference(self, payment: Payment, reference: str) -> None:
        """Record a reference from Campay's history or a webhook, if Campay's own record is for this payment.

        If that record has a different amount or currency, the payment is flagged for admin review.
        """
        record = await self._get_client(payment).get_transaction(reference)
        # `reference` is Campay's ID for the transaction, and `external_reference` is ours.
        if record and record.reference == reference and record.external_reference == payment.payment_id:
            await self._record_reference(payment, record)

    async def _record_reference(
        self, payment: Payment, record: CampayRecord, peer: PeerInfo | None = None, operator: str = ""
    ) -> None:
        """Store Campay's reference for a payment and apply the record. Raises: ReferenceTaken.

        `peer` and `operator` are set if an admin entered the reference manually.
        """
        no_ussd_code = ""
        is_recorded = await self._db.run(
            payments.record_reference,
            payment.payment_id,
            record.reference,
            no_ussd_code,
            self._fast_poll_us,
            peer=peer,
            operator=operator,
        )
        if is_recorded:
            await self._apply_record(payment, record)
            return
        # It isn't an error if a concurrent check has already recorded the same reference for this payment.
        latest = await self._db.read(payments.get_payment, payment.payment_id)
        if latest.reference != record.reference:
            raise ReferenceTaken(reference=record.reference)

    async def _apply_record(self, payment: Payment, record: CampayRecord) -> None:
        """Apply Campay's record to a payment: credit it, fail it, keep waiting or flag it for admin review.

        A payment with no account was rebuilt from Campay's history after a restore, so its customer has to be found.
        """
        verdict, mismatch = evaluate_record(_build_expected_record(payment, record.reference), record)
        sms_transaction_id = record.operator_reference or payment.operator_reference
        fee_cents = record.fee_cents if verdict is PaymentVerdict.COMPLETE else None
        has_new_details = sms_transaction_id != payment.operator_reference or fee_cents is not None
        is_for_this_payment = record.external_reference == payment.payment_id
        if has_new_details and is_for_this_payment:
            await self._db.run(payments.record_transaction_details, payment.payment_id, sms_transaction_id, fee_cents)
        match verdict:
            case PaymentVerdict.COMPLETE if not payment.account_id:
                if not await self._db.run(payment_rebuild.complete, payment.payment_id, self._default_settings):
                    await self._flag(payment, reasons.CustomerUnknown())
            case PaymentVerdict.COMPLETE:
                if not await self._db.run(payments.complete, payment.payment_id):
                    await self._flag(payment, reasons.AccountGone())
            case PaymentVerdict.WAIT:
                await self._db.run(payments.clear_flag, payment.payment_id)
            case PaymentVerdict.FAIL:
                await self._db.run(payments.fail, payment.payment_id, reasons.from_campay_reason(record.reason))
            # The record doesn't match this payment, or has a status that we don't recognise.
            case PaymentVerdict.FOREIGN if mismatch:
                await self._flag(payment, reasons.CampayRecordMismatch(difference=mismatch))

    async def _flag(self, payment: Payment, reason: reasons.PaymentReviewReason) -> None:
        is_new = await self._db.run(payments.flag, payment.payment_id, reason)
        self._log_if_newly_flagged(payment, is_new, reason)

    def _log_if_newly_flagged(self, payment: Payment, is_new: bool, reason: reasons.PaymentReviewReason) -> None:
        if is_new:
            log.warning("payment %s needs admin review: %s", payment.payment_id, reason)

    async def _check_after_webhook(self, payment: Payment, reference: str) -> None:
        try:
            # The webhook may supply a reference that we haven't received in a response from Campay.
            if reference and not payment.reference:
                await self._verify_and_record_reference(payment, reference)
            await self.poll(payment.payment_id)
        except CloudError as error:
            log.warning("received a webhook for payment %s; will check it later: %s", payment.payment_id, error)

    def _get_client(self, payment: Payment) -> CampayClient:
        """Return the Campay client for a payment.

        Raises: PaymentsOff; CampayDown if the payment was made with a different Campay account, such as the demo
        account.
        """
        if self._campay is None:
            raise PaymentsOff
        if self._campay.mode != payment.mode:
            raise CampayDown(
                reason=f"the payment was made in {payment.mode} mode, but this gateway is in {self._campay.mode} mode"
            )
        return self._campay


def _build_expected_record(payment: Payment, reference: str) -> ExpectedCampayRecord:
    return ExpectedCampayRecord(
        payment.reference or reference, payment.payment_id, payment.amount_xaf, is_demo=payment.mode == "demo"
    )
