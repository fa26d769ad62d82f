"""Pay by transfer to the admin: choose a payment number, show instructions and submit the transaction ID."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.payments import short
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.errors import PaymentUnknown, PlaceUnknown, TransactionIdUnclear, UsageWrong
from cloudgrpc.terminal import render, terminal
from cloudgrpc.terminal.money import place_words

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.payments import Payments
    from cloudgrpc.pb import cloud_storage_pb2 as pb


def place_named(places: Sequence[pb.PaymentPlace], typed: str) -> pb.PaymentPlace:
    """Look up a payment number by its name or number. Raises: PlaceUnknown."""
    wanted = typed.strip().casefold()
    for place in places:
        if wanted in (place.name.casefold(), place.number.casefold()):
            return place
    raise PlaceUnknown


def instructions(payment: pb.PaymentRecord, places: Sequence[pb.PaymentPlace]) -> list[str]:
    """Return the lines that tell the customer how much to send and where."""
    ordered = (payment.place_name, payment.place_number)
    place = next((one for one in places if (one.name, one.number) == ordered), None)
    report = f"pay claim TRANSACTION_ID --payment-id {short(payment)}"
    if place is None:
        return [
            (
                "The payment number for this order is no longer in use. Don't send money to it. To cancel the order, "
                "run: pay cancel"
            ),
            f"If you've already paid, report your payment with: {report}",
        ]
    lines = [
        f"Send exactly {format_money(payment.amount_xaf, payment.currency)} to {place_words(place)}.",
        render.printable(place.instruction),
        f"Then submit the transaction ID from your SMS. You can do this now, or later with: {report}",
        "If you don't get an ID, replace TRANSACTION_ID with --payer and your phone number.",
    ]
    return [line for line in lines if line]


def ask_for_claim(payments: Payments, order: pb.PaymentRecord, tell: Callable[[str], None]) -> pb.PaymentRecord:
    """Prompt for the transaction ID and claim the order. If the input is empty, return the order unchanged."""
    while text := terminal.ask("Transaction ID (press Enter to finish later): "):
        try:
            return payments.claim(order.payment_id, text)
        except TransactionIdUnclear as error:
            tell(f"{error} {error.advice}")
    return order


def order_to_claim(payments: Payments) -> str:
    """Return the ID of the only unclaimed order or, failing that, the only transfer the admin hasn't settled.

    Raises: UsageWrong if there are several, because a claim overwrites the payment's transaction ID; PaymentUnknown.
    """
    undecided = [one for one in payments.all() if one.mode == TRANSFER and not one.received_amount]
    orders = [one for one in undecided if one.status == State.PENDING]
    candidates = orders or undecided
    if not candidates:
        raise PaymentUnknown.told(
            "You don't have any orders waiting for a transaction ID. To place an order, run: pay buy"
        )
    if len(candidates) > 1:
        known = ", ".join(f"{short(one)} ({render.printable(one.tier_name)})" for one in candidates)
        raise UsageWrong(reason=f"found {len(candidates)} possible payments ({known}); choose one with --payment-id")
    return candidates[0].payment_id
