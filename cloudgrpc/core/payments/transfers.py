"""Rules for transfers: payments that a customer sends directly to the admin's payment number.

No payment provider reports a transfer. Instead, the customer claims it with its transaction ID, and the admin checks
the claim against their account statement. Transfers use the states in `payment_states`:

    order ─> pending ──claim──> processing ──confirm──> completed ──> refunded
                │                 ▲     │
                │           claim │     │ reject, cancel
                │                 │     ▼
                └─expire, cancel─> failed or cancelled   (the admin can still confirm its claim)

Anyone can make a false claim, so an open transfer doesn't reserve storage, and a claim can only postpone things for a
limited time.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import AmountDiffers, CannotProrate

# How long an unclaimed order stays open before it's cancelled.
ORDER_TTL_US = 7 * DAY_US

# An order keeps its original price, so it can only be claimed for a limited time.
CLAIMABLE_US = 30 * DAY_US

# The longest that an open claim can postpone a plan's expiry or a deletion. Enough to cover a long weekend or a trip.
GRACE_PERIOD_US = 7 * DAY_US

MAX_OPEN_CLAIMS = 3
CLAIMS_PER_DAY = 10

# The maximum duration of a tier.
MAX_DAYS = 3660


class AmountDifferenceAction(StrEnum):
    """How the admin handles a received amount that differs from the amount ordered."""

    # The customer gets what they ordered. The admin waives any shortfall or refunds any excess.
    AS_ORDERED = "as_ordered"
    # The customer gets the storage they ordered, for as many days as the money covers.
    PRORATE = "prorate"
    # Like `AS_ORDERED`, but the admin keeps any excess.
    KEEP = "keep"


@dataclass(frozen=True)
class SaleTerms:
    """The terms of a purchase. `amount` goes on the receipt, and `price` is what the days are worth in a plan."""

    amount: int
    price: int
    days: int


# Transfer status messages for the customer. Other states use the same messages as any other payment.
DESCRIPTIONS: dict[str, str] = {
    PaymentState.PENDING: "Send {amount} to {place}, then submit the transaction ID.",
    PaymentState.PROCESSING: "{transaction} is waiting for an admin to review it. Don't pay again.",
    PaymentState.FAILED: "An admin rejected the payment: {reason}. No storage was added.",
    PaymentState.CANCELLED: "The payment was cancelled. If you've already sent the money, submit the transaction ID.",
}


def calculate_sale(ordered: SaleTerms, received_amount: int, difference: str, currency: str) -> SaleTerms:
    """Return the terms of the sale for the amount that was received.

    `difference` is a `AmountDifferenceAction`, or "" if none was chosen.

    Raises: AmountDiffers, CannotProrate.
    """
    if received_amount == ordered.amount:
        return ordered
    if difference == AmountDifferenceAction.AS_ORDERED:
        return SaleTerms(min(received_amount, ordered.amount), ordered.price, ordered.days)
    if difference == AmountDifferenceAction.KEEP:
        return SaleTerms(received_amount, ordered.price, ordered.days)
    if difference != AmountDifferenceAction.PRORATE:
        raise AmountDiffers(received=received_amount, expected=ordered.amount, currency=currency)

    # Storage that never expires has 0 days, so it can't be prorated either.
    days = ordered.days * received_amount // ordered.amount
    if not 1 <= days <= MAX_DAYS or received_amount > MAX_PRICE_XAF:
        raise CannotProrate
    return SaleTerms(received_amount, received_amount, days)
