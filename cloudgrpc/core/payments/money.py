"""Format amounts of money, and stop clients from buying in a currency that they didn't display.

An amount is a whole number of units plus an ISO 4217 currency code. Amounts are never converted. Despite their
names, `price_xaf` and `amount_xaf` are in units of the accompanying `currency`. A missing currency means XAF.
"""

from __future__ import annotations

from typing import ClassVar

from cloudgrpc.base.catalogue import Entry
from cloudgrpc.config import DEFAULT_CURRENCY
from cloudgrpc.errors import CurrencyChanged, CurrencyUnsupported

__all__ = ["DEFAULT_CURRENCY", "TotalsFact", "check_client_currency", "decimal_places", "format_money", "format_totals"]


def format_money(amount: float, currency: str) -> str:
    """Format an amount, such as "1,500 KES", or a fee, such as "0.20 XAF".

    Use `Locale.format_money` for text shown to customers.
    """
    digits = f"{amount:,.2f}".removesuffix(".00")
    return f"{digits} {currency or DEFAULT_CURRENCY}"


def format_totals(totals: dict[str, int]) -> str:
    """Format the total for each currency, such as "200 KES + 1,500 XAF"."""
    return " + ".join(format_money(amount, currency) for currency, amount in totals.items())


class TotalsFact(Entry):
    """Totals used as a `Phrase` parameter, so that each language can format them."""

    words = "{totals:totals}"
    formats: ClassVar = {"totals": format_totals}
    totals: dict[str, int]


def decimal_places(currency: str) -> int:
    """Return the number of decimal places in a currency: 2 for KES, 0 for XAF."""
    # Babel is slow to import, and most commands don't need it.
    from babel.numbers import get_currency_precision

    return get_currency_precision(currency)


def check_client_currency(client_currency: str, currency: str) -> None:
    """Check that the customer saw the price in the right currency.

    `client_currency` comes from the request. It's empty from clients of the public contract, whose prices are in XAF.

    Raises: CurrencyUnsupported, CurrencyChanged.
    """
    if not client_currency and currency != DEFAULT_CURRENCY:
        raise CurrencyUnsupported(currency=currency)
    if client_currency and client_currency != currency:
        raise CurrencyChanged(currency=currency)
