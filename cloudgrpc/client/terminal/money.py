"""Format durations, mobile networks and payment modes for display."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY, format_money
from cloudgrpc.core.payments.phone import NETWORKS

if TYPE_CHECKING:
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The name used in gRPC requests for each --provider value.
PROVIDERS = {"mtn": "mtn_momo", "orange": "orange_money"}

# Descriptions of the modes (`PaymentRecord.mode`) in which no real sale takes place.
TEST_MODE_LABELS = {
    "demo": "Demo mode: purchases aren't real",
    "sandbox": "Sandbox: Campay is simulated and no money is charged",
}


def format_validity(days: int) -> str:
    return f"for {render.count(days, 'day')}" if days else "forever"


def network_name(provider: str) -> str:
    return NETWORKS.get(provider, render.printable(provider))


def describe_mode(mode: str, max_xaf: int) -> str:
    """Describe what is actually charged in this mode, or return "" for real sales.

    `max_xaf` is the maximum charge.
    """
    if mode == "demo":
        return (
            f"{TEST_MODE_LABELS[mode]}. You'll be charged at most {format_money(max_xaf, DEFAULT_CURRENCY)}, "
            "regardless of the price."
        )
    return f"{TEST_MODE_LABELS[mode]}." if mode in TEST_MODE_LABELS else ""


def format_payment_number(payment_number: pb.PaymentPlace) -> str:
    return render.printable(f"{payment_number.name} {payment_number.number} ({payment_number.holder})")


def payment_number_to_json(payment_number: pb.PaymentPlace) -> dict[str, str]:
    """Return a payment number as JSON data."""
    return {
        "name": payment_number.name,
        "number": payment_number.number,
        "holder": payment_number.holder,
        "instruction": payment_number.instruction,
    }
