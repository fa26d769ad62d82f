"""Identify payments and vouchers that release 0.4.0 can't represent, for `cloudgrpc upgrade --back`.

That release only supports Campay payments and admin-created vouchers, all in XAF. It would credit a gift to the
customer who bought it, ask Campay about a transfer, and treat every amount as francs. The journal therefore hides such
rows from it, and a downgrade reports them as lost. All other rows have only default values in the columns that 0.4.0
lacks.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
from cloudgrpc.meta.payments.models import Payment, Voucher

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.meta.models import Table

# The migration that added transfers, gifts and currencies, and the columns that it added.
MIGRATION = "0020_selling"
COLUMNS: dict[type[Table], set[str]] = {
    Payment: {
        "currency",
        "is_gift",
        "redemption_id",
        "place_name",
        "place_number",
        "transaction_key",
        "payer",
        "claimed_at",
        "claim_count",
        "received_amount",
    },
    Voucher: {"currency", "purchase_id"},
}


@dataclass(frozen=True)
class IncompatibleSaleCounts:
    """Counts of the open or completed payments and the unused vouchers that 0.4.0 can't represent.

    Each is counted only once.
    """

    gifts: int
    transfers: int
    in_other_currencies: int


def build_unsupported_conditions() -> dict[type[Table], Any]:
    """Map the payment and voucher tables to conditions matching the rows that 0.4.0 can't represent."""
    is_part_of_gift = Payment.is_gift | Payment.payment_id.in_(_select_gift_redemptions())
    # These values are 0 in a rebuilt payment until its customer is found. The checks in 0.4.0 reject that, and 0.4.0
    # rebuilds the payment from Campay's history by itself.
    has_unknown_offer = (Payment.storage_bytes == 0) | (Payment.price_xaf == 0)
    is_in_other_currency = Payment.currency != DEFAULT_CURRENCY
    return {
        Payment: (Payment.mode == TRANSFER) | is_part_of_gift | is_in_other_currency | has_unknown_offer,
        Voucher: (Voucher.purchase_id != "") | (Voucher.currency != DEFAULT_CURRENCY),
    }


def count() -> IncompatibleSaleCounts:
    """Count what a downgrade to a release before `MIGRATION` would lose.

    A gift counts as a gift, however it was paid for.
    """
    payments = Payment.select().where(Payment.state.in_([*OPEN, PaymentState.COMPLETED]))
    own_purchases = payments.where(~Payment.is_gift)
    other_payments = own_purchases.where(
        Payment.currency != DEFAULT_CURRENCY,
        Payment.mode != TRANSFER,
        Payment.payment_id.not_in(_select_gift_redemptions()),
    )
    unused_vouchers = Voucher.select().where(
        Voucher.currency != DEFAULT_CURRENCY, Voucher.purchase_id == "", Voucher.payment_id == "", ~Voucher.is_revoked
    )
    return IncompatibleSaleCounts(
        gifts=payments.where(Payment.is_gift).count(),
        transfers=own_purchases.where(Payment.mode == TRANSFER).count(),
        in_other_currencies=other_payments.count() + unused_vouchers.count(),
    )


def _select_gift_redemptions() -> ModelSelect[Voucher]:
    """Return a query for the IDs of the payments that redeemed gifts."""
    return Voucher.select(Voucher.payment_id).where(Voucher.purchase_id != "")
