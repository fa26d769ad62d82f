"""The payment provider interface, which keeps purchases independent of how the money is moved.

`CustomerPayments.buy` asks a provider for its terms, records the payment as pending, and has the provider start it.
Each provider has its own way of finding out that the money has arrived. It then calls
`meta.payments.crediting.complete`, which adds the storage and the receipt exactly once. Prices, retries, cancellation,
history and refunds work the same way for all providers.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.config import DEFAULT_COUNTRY

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.payments.payment_numbers import PaymentNumber
    from cloudgrpc.gateway.meta.payments.models import Payment


@dataclass(frozen=True)
class PaymentChoice:
    """How the customer wants to pay, as given in the request. `method` is one of a provider's `methods`."""

    account_id: str
    method: str
    phone: str = ""
    place_id: str = ""
    country: str = DEFAULT_COUNTRY
    # Whether a transfer rejects an invalid number. The public contract's clients always send one, even if it's unused.
    check_phone: bool = False


@dataclass(frozen=True)
class Terms:
    """The details that a provider adds to an order."""

    masked_phone: str = ""
    sealed_phone: str = ""
    place: PaymentNumber | None = None
    # Limits that apply in addition to the per-account limit.
    rate_limits: Sequence[RateLimit] = ()
    # The number that a transfer will come from.
    payer: str = ""


class PaymentProvider(Protocol):
    """A payment provider."""

    @property
    def methods(self) -> Collection[str]:
        """The values of a payment's `provider` field that this provider handles."""

    async def mode(self, settings: SiteSettings, email: str, /) -> str:
        """Return the mode for a customer's new payments, or "" if this provider can't currently take their money."""

    async def terms(self, choice: PaymentChoice) -> Terms:
        """Validate the customer's choice, with no side effects.

        Raises: an error that tells the customer what to change.
        """

    async def start(self, payment: Payment, choice: PaymentChoice) -> None:
        """Start a pending payment. Retries call this again, so it must not move money twice."""

    async def refresh(self, payment: Payment) -> None:
        """Update a payment because its customer is viewing it."""

    async def close(self) -> None:
        """Stop any background work when the gateway shuts down."""
