"""Storage offers, the amounts charged for them, and payment status messages for customers."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.core import field_errors
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from cloudgrpc.config import Config, Tier

# The mode and provider of a redeemed voucher.
VOUCHER = "voucher"

# The mode and provider of a payment that a customer sends directly to the admin's payment number.
TRANSFER = "transfer"

REAL_MODES = ("production", VOUCHER, TRANSFER)
# The server's own limits on a single purchase. The web app duplicates them in `choices.ts`.
TEST_MODES = ("demo", "sandbox")
MAX_QUANTITY = 100
MAX_PRICE_XAF = 100_000_000

_TERM_NAMES = ("storage_bytes", "days", "price_xaf", "currency")


@dataclass(frozen=True)
class StorageOffer:
    """An amount of storage that users can buy, with its current price."""

    tier_id: str
    name: str
    description: str
    storage_bytes: int
    price_xaf: int
    # The amount actually charged, as calculated by `compute_charge_xaf`.
    amount_xaf: int
    # How many days the purchase lasts, or 0 if it never expires.
    days: int = 0
    # The number of units of the tier. The storage and price are totals for this quantity.
    quantity: int = 1
    # The currency of the price and the amount, which are both in whole units.
    currency: str = DEFAULT_CURRENCY
    # Whether the customer gets a voucher to give to someone else, instead of the storage.
    is_gift: bool = False

    @property
    def full_description(self) -> str:
        """Return the description including the duration, for clients that don't support durations."""
        unit = "days" if self.days and self.days > 1 else "day"
        duration = f"for {self.days} {unit}" if self.days else ""
        return ", ".join(filter(None, [self.description, duration])) if self.description else duration.capitalize()


class OrderTerms(Protocol):
    """What an order buys, and its price."""

    @property
    def storage_bytes(self) -> int: ...
    @property
    def days(self) -> int: ...
    @property
    def price_xaf(self) -> int: ...
    @property
    def currency(self) -> str: ...


def check_same_terms(open_order: OrderTerms, wanted: OrderTerms, open_quantity: int) -> None:
    """Check that a tier's open order is what the customer is asking for, so it can be resumed. Raises: InvalidField."""
    if any(getattr(open_order, name) != getattr(wanted, name) for name in _TERM_NAMES):
        raise InvalidField(field="quantity", reason=field_errors.OtherOrderOpen(quantity=open_quantity))


def build_offer(tier: Tier, quantity: int, amount_xaf: int, currency: str) -> StorageOffer:
    """Build an offer for `quantity` times a tier's storage, with the same duration.

    `amount_xaf` is the total charge.
    """
    storage_bytes = (tier.storage_mb << 20) * quantity
    price_xaf = tier.price_xaf * quantity
    return StorageOffer(
        tier.tier_id, tier.name, tier.description, storage_bytes, price_xaf, amount_xaf, tier.days, quantity, currency
    )


def is_test_mode_hidden(config: Config, email: str) -> bool:
    """Return whether Campay is in a test mode that a customer may not use. `email` is "" for an unknown customer.

    A test payment buys real storage for next to nothing, so a reachable gateway only offers it to its admins.
    """
    is_admin = email.lower() in (address.lower() for address in config.alerts.emails if address)
    return config.campay.mode in TEST_MODES and config.is_reachable and not is_admin


def compute_charge_xaf(price_xaf: int, mode: str, demo_max_xaf: int) -> int:
    """Return the amount to charge: the price, capped at `demo_max_xaf` in demo and sandbox mode.

    `mode` is config.Campay.mode.
    """
    return min(price_xaf, demo_max_xaf) if mode in TEST_MODES else price_xaf


def describe_state(state: str, *, is_unclear: bool, reason: str, storage_bytes: int, ussd_code: str) -> str:
    """Return the message that tells the customer the state of a payment."""
    kind = f"unclear {state}" if is_unclear else state
    return DESCRIPTIONS[kind].format(
        size=format_size(storage_bytes), reason=reason, dial=f": dial {ussd_code}" if ussd_code else ""
    )


def describe_gift(state: str, *, is_used: bool, storage_bytes: int) -> str:
    """Return the message that tells the customer the state of a paid or refunded gift."""
    size = format_size(storage_bytes)
    if state == PaymentState.REFUNDED:
        outcome = (
            "the storage was removed from the recipient's account" if is_used else "the voucher is no longer valid"
        )
        return f"The gift was refunded, and {outcome}."
    return (
        f"Your gift of {size} has been redeemed."
        if is_used
        else f"Your gift of {size} is paid for, but hasn't been redeemed yet."
    )


LATE_CHARGE_NOTE = "If you're still charged, {size} will be added to your storage."
DESCRIPTIONS = {
    PaymentState.PENDING: "The payment request will be sent to Campay shortly.",
    PaymentState.PROCESSING: (
        "Confirm the payment on your phone{dial}. {size} will be added to your storage once Campay reports the payment."
    ),
    f"unclear {PaymentState.PROCESSING}": "We don't know yet whether you were charged. Don't pay again.",
    PaymentState.COMPLETED: "{size} has been added to your storage.",
    PaymentState.FAILED: "The payment failed: {reason}. No storage was added.",
    PaymentState.CANCELLED: f"The payment was cancelled. Don't confirm it on your phone. {LATE_CHARGE_NOTE}",
    f"unclear {PaymentState.CANCELLED}": (
        f"The payment was cancelled before we could tell whether you were charged. {LATE_CHARGE_NOTE}"
    ),
    PaymentState.REFUNDED: "The payment was refunded, and the storage you bought was removed.",
}
