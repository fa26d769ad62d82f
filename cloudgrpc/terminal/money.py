"""Format durations, mobile networks and payment modes for display."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.payments.money import DEFAULT_CURRENCY, format_money
from cloudgrpc.core.payments.phone import OPERATORS
from cloudgrpc.terminal import render

if TYPE_CHECKING:
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The name used in gRPC requests for each --provider value.
PROVIDERS = {"mtn": "mtn_momo", "orange": "orange_money"}

# Descriptions of the modes (`PaymentRecord.mode`) in which no real sale takes place.
NO_SALE = {
    "demo": "Demo mode: purchases aren't real",
    "sandbox": "Sandbox: Campay is simulated and no money is charged",
}


def duration(days: int) -> str:
    return f"for {render.count(days, 'day')}" if days else "forever"


def operator(provider: str) -> str:
    return OPERATORS.get(provider, render.printable(provider))


def mode_words(mode: str, max_xaf: int) -> str:
    """Describe what is actually charged in this mode, or return "" for real sales.

    `max_xaf` is the maximum charge.
    """
    if mode == "demo":
        return (
            f"{NO_SALE[mode]}. You'll be charged at most {format_money(max_xaf, DEFAULT_CURRENCY)}, regardless of the "
            "price."
        )
    return f"{NO_SALE[mode]}." if mode in NO_SALE else ""


def tier_title(tier: pb.StorageTier) -> str:
    """Return a tier's display name. Older gateways send it as `name`."""
    return tier.title or tier.name


def place_words(place: pb.PaymentPlace) -> str:
    return render.printable(f"{place.name} {place.number} ({place.holder})")


def place_facts(place: pb.PaymentPlace) -> dict[str, str]:
    """Return a payment number as JSON data."""
    return {"name": place.name, "number": place.number, "holder": place.holder, "instruction": place.instruction}
