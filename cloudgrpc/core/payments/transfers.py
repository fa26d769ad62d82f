"""Decide about transfers, which are payments that a buyer sends to the operator's own number.

No provider reports a transfer. The buyer claims it by its transaction ID, and the operator compares that claim with
the statement of the account. A transfer uses the states of `payment_states`:

    order ─> pending ──claim──> processing ──confirm──> completed ──> refunded
                │                 ▲     │
                │           claim │     │ refuse, cancel
                │                 │     ▼
                └─expire, cancel─> failed or cancelled   (the operator may still confirm its claim)

Anybody can make a false claim. So an open transfer reserves no storage, and all that a claim postpones is bounded.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.errors import AmountDiffers, CannotProrate

# An order without a claim is cancelled after this time.
ORDER_US = 7 * DAY_US

# An order keeps its price, so it cannot be claimed for ever.
CLAIMABLE_US = 30 * DAY_US

# An open claim postpones the end of a plan, or a deletion, by at most this time. It covers a long weekend or a trip.
PATIENCE_US = 7 * DAY_US

MAX_OPEN_CLAIMS = 3
CLAIMS_PER_DAY = 10

# No tier lasts longer.
MAX_DAYS = 3660


class Difference(StrEnum):
    """What the operator decides if another amount has arrived than the order asked for."""

    # The buyer gets what was ordered. The operator waives what is missing, or sends back what is too much.
    AS_ORDERED = "as_ordered"
    # The buyer gets the ordered storage for as many days as the money pays for.
    PRORATE = "prorate"


@dataclass(frozen=True)
class Sale:
    """The terms of a purchase. `amount` goes on the receipt, and `price` is what the days are worth in a plan."""

    amount: int
    price: int
    days: int


# These messages tell the buyer the state of a transfer. The other states read as for any payment.
DESCRIPTIONS: dict[str, str] = {
    State.PENDING: "Send {amount} to {place}, then submit the transaction ID.",
    State.PROCESSING: "{transaction} is waiting for an admin to review it. Don't pay again.",
    State.FAILED: "An admin rejected the payment: {reason}. No storage was added.",
    State.CANCELLED: "The payment was cancelled. If you've already sent the money, submit the transaction ID.",
}


def sale_for(ordered: Sale, received_amount: int, difference: str, currency: str) -> Sale:
    """Return what is sold for the money that has arrived. `difference` is a `Difference`, or "" if none was chosen.

    Raises: AmountDiffers, CannotProrate.
    """
    if received_amount == ordered.amount:
        return ordered
    if difference == Difference.AS_ORDERED:
        return Sale(min(received_amount, ordered.amount), ordered.price, ordered.days)
    if difference != Difference.PRORATE:
        raise AmountDiffers(received=received_amount, expected=ordered.amount, currency=currency)

    # Storage without an end has 0 days, and so cannot be prorated either.
    days = ordered.days * received_amount // ordered.amount
    if not 1 <= days <= MAX_DAYS or received_amount > MAX_PRICE_XAF:
        raise CannotProrate
    return Sale(received_amount, received_amount, days)
