"""Storage offers, the amounts charged for them, and messages to buyers about a payment's state."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from cloudgrpc.config import Tier

# A redeemed voucher has this as its mode and as its provider.
VOUCHER = "voucher"

# Money that a buyer sends to the operator's own number has this as its mode and as its provider.
TRANSFER = "transfer"

REAL_MODES = ("production", VOUCHER, TRANSFER)
# These are the drive's own bounds on one purchase. The page repeats them in `choices.ts`.
MAX_QUANTITY = 100
MAX_PRICE_XAF = 100_000_000


@dataclass(frozen=True)
class Offer:
    """An amount of storage that users can buy, with its current price."""

    tier_id: str
    name: str
    description: str
    storage_bytes: int
    price_xaf: int
    # This is the amount that is really charged, as `charged_xaf` computes it.
    amount_xaf: int
    # The purchase lasts this many days. With 0 it lasts forever.
    days: int = 0
    # The storage and the price are those of this many of the tier.
    quantity: int = 1
    # The price and the amount are whole units of this currency.
    currency: str = DEFAULT_CURRENCY
    # The buyer gets a voucher for somebody else instead of the storage.
    is_gift: bool = False

    @property
    def full_description(self) -> str:
        """Return the description with the duration, for clients that know no durations."""
        unit = "days" if self.days and self.days > 1 else "day"
        duration = f"for {self.days} {unit}" if self.days else ""
        return ", ".join(filter(None, [self.description, duration])) if self.description else duration.capitalize()


def offer_of(tier: Tier, quantity: int, amount_xaf: int, currency: str) -> Offer:
    """Return the offer of `quantity` times a tier's storage, for the same days. `amount_xaf` is the total charge."""
    storage_bytes = (tier.storage_mb << 20) * quantity
    price_xaf = tier.price_xaf * quantity
    return Offer(
        tier.tier_id, tier.name, tier.description, storage_bytes, price_xaf, amount_xaf, tier.days, quantity, currency
    )


def charged_xaf(price_xaf: int, mode: str, demo_max_xaf: int) -> int:
    """Return the amount to charge: the price, but at most `demo_max_xaf` in demo and sandbox mode.

    `mode` is config.Campay.mode.
    """
    return min(price_xaf, demo_max_xaf) if mode in ("demo", "sandbox") else price_xaf


def describe_state(state: str, *, is_unclear: bool, reason: str, storage_bytes: int, ussd_code: str) -> str:
    """Return a message to the buyer about the state of a payment."""
    kind = f"unclear {state}" if is_unclear else state
    return DESCRIPTIONS[kind].format(
        size=format_size(storage_bytes), reason=reason, dial=f": dial {ussd_code}" if ussd_code else ""
    )


def describe_gift(state: str, *, is_used: bool, storage_bytes: int) -> str:
    """Return a message to the buyer about a gift that was paid, and perhaps refunded."""
    size = format_size(storage_bytes)
    if state == State.REFUNDED:
        outcome = (
            "the storage was removed from the recipient's account" if is_used else "the voucher is no longer valid"
        )
        return f"The gift was refunded, and {outcome}."
    return (
        f"Your gift of {size} has been redeemed."
        if is_used
        else f"Your gift of {size} is paid for, but hasn't been redeemed yet."
    )


LATE = "If you're still charged, {size} will be added to your storage."
DESCRIPTIONS = {
    State.PENDING: "The payment request will be sent to Campay shortly.",
    State.PROCESSING: (
        "Confirm the payment on your phone{dial}. {size} will be added to your storage once Campay reports the payment."
    ),
    f"unclear {State.PROCESSING}": "We don't know yet whether you were charged. Don't pay again.",
    State.COMPLETED: "{size} has been added to your storage.",
    State.FAILED: "The payment failed: {reason}. No storage was added.",
    State.CANCELLED: f"The payment was cancelled. Don't confirm it on your phone. {LATE}",
    f"unclear {State.CANCELLED}": f"The payment was cancelled before we could tell whether you were charged. {LATE}",
    State.REFUNDED: "The payment was refunded, and the storage you bought was removed.",
}
