"""Define payment states, and decide how a record from Campay (the payment provider) changes a payment's state.

The caller applies each decision in a single conditional UPDATE.

    begin ─> pending ──────────> processing ───────────────> completed ──> refunded
                │  claimed: from     │   a matching record       ▲
                │  here on, money    │   says SUCCESSFUL         │  a late success is still credited
                │  may move          ├──────────> failed ────────┤
                │                    │   rejected, or FAILED     │
                └──> cancelled       └──────────> cancelled ─────┘
                └──> failed  (never sent)

A pending payment has been recorded, but Campay has definitely not been asked to collect it yet.

A processing payment has been sent to Campay for collection, or may have been. It counts as unclear until the gateway
has Campay's reference. In the meantime, the gateway searches for the payment at Campay and never resends it.

Only completed payments add storage. A Campay payment can only reach that state through `evaluate_record`. See
`transfers` for the other path.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from cloudgrpc.core.payments import reasons

SECOND_US = 1_000_000
FAST_POLL_COUNT = 12
FAST_POLL_US = 5 * SECOND_US
MEDIUM_POLL_US = 30 * SECOND_US
MEDIUM_POLL_UNTIL_US = 3600 * SECOND_US
SLOW_POLL_US = 15 * 60 * SECOND_US
GIVE_UP_US = 72 * 3600 * SECOND_US

# Campay may not list more recent payments yet.
UNKNOWN_AFTER_US = MEDIUM_POLL_UNTIL_US

# If a payment is pending for longer than this, its gateway crashed before sending the request to Campay.
NEVER_SENT_US = 120 * SECOND_US

CURRENCY = "XAF"


class PaymentState(StrEnum):
    PENDING = "pending"
    PROCESSING = "processing"
    COMPLETED = "completed"
    FAILED = "failed"
    CANCELLED = "cancelled"
    REFUNDED = "refunded"


OPEN = (PaymentState.PENDING, PaymentState.PROCESSING)
# Payments in these states become completed when Campay reports SUCCESSFUL.
CREDITABLE = (PaymentState.PROCESSING, PaymentState.FAILED, PaymentState.CANCELLED)
CANCELLABLE = OPEN


class PaymentVerdict(StrEnum):
    """What to do with a payment, based on Campay's record of it."""

    WAIT = "wait"
    COMPLETE = "complete"
    FAIL = "fail"
    # The record is for a different payment or amount, so an admin must check it.
    FOREIGN = "foreign"


@dataclass(frozen=True)
class ExpectedCampayRecord:
    """The values that Campay's record of a payment must have in order to be trusted."""

    reference: str
    payment_id: str
    amount_xaf: int
    # Campay's demo environment may record an amount of 0, regardless of what was requested.
    is_demo: bool = False


@dataclass(frozen=True)
class CampayRecord:
    """A transaction as Campay reports it. `amount_xaf` is None if the amount is not a whole number."""

    reference: str
    external_reference: str
    amount_xaf: int | None
    currency: str
    status: str
    reason: str = ""
    operator_reference: str = ""
    fee_cents: int | None = None


@dataclass(frozen=True)
class CampayHistoryEntry:
    """A transaction in Campay's history. `payment_id` is our payment ID, or "" if it has none. `phone` is masked."""

    reference: str
    payment_id: str
    amount_xaf: int | None
    status: str
    # 0 if Campay's timestamp can't be parsed.
    at: int = 0
    phone: str = ""
    provider: str = ""
    description: str = ""


def evaluate_record(
    expected: ExpectedCampayRecord, record: CampayRecord
) -> tuple[PaymentVerdict, reasons.PaymentReviewReason | None]:
    """Return the verdict for a payment given Campay's record, plus the reason if the verdict is FOREIGN.

    A record with a different payment ID, amount or currency is never trusted, whatever its status.
    """
    mismatch = find_mismatch(expected, record)
    if mismatch:
        return PaymentVerdict.FOREIGN, mismatch
    match record.status:
        case "SUCCESSFUL":
            return PaymentVerdict.COMPLETE, None
        case "FAILED":
            return PaymentVerdict.FAIL, None
        case "PENDING":
            return PaymentVerdict.WAIT, None
    return PaymentVerdict.FOREIGN, reasons.UnexpectedStatus(status=record.status[:40])


def find_mismatch(expected: ExpectedCampayRecord, record: CampayRecord) -> reasons.PaymentReviewReason | None:
    """Return how a record differs from the payment, or None if it matches.

    Campay stores our payment ID as `external_reference`. Its demo environment may record an amount of 0 regardless of
    what was requested, so 0 is accepted in demo mode.
    """
    if record.reference != expected.reference:
        return reasons.ReferenceMismatch()
    if record.external_reference != expected.payment_id:
        return reasons.PaymentIdMismatch()
    if record.currency != CURRENCY:
        return reasons.CurrencyMismatch(currency=record.currency[:10])
    if record.amount_xaf is None:
        return reasons.NonIntegerAmount(expected_xaf=expected.amount_xaf)
    if record.amount_xaf != expected.amount_xaf and not (expected.is_demo and record.amount_xaf == 0):
        return reasons.AmountMismatch(found_xaf=record.amount_xaf, expected_xaf=expected.amount_xaf)
    return None


def poll_delay_us(age_us: int, looks: int, fast_poll_us: int = FAST_POLL_US, *, has_failed: bool = False) -> int | None:
    """Return the delay before polling Campay again, or None once automatic polling has stopped.

    The gateway polls every 5 s for the first twelve polls, then every 30 s until the payment is an hour old, then every
    15 minutes until it's 72 hours old. Failed payments rarely succeed later, so they're polled every 15 minutes from
    the start.

    `looks` is the number of times this payment has been polled so far, and `fast_poll_us` is the initial, short
    interval.
    """
    if age_us >= GIVE_UP_US:
        return None
    if has_failed:
        return SLOW_POLL_US
    if looks < FAST_POLL_COUNT:
        return fast_poll_us
    return MEDIUM_POLL_US if age_us < MEDIUM_POLL_UNTIL_US else SLOW_POLL_US
