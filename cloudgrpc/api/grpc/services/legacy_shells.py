"""Withhold amounts in other currencies from shells older than 0.5.0, which print "XAF" after every amount.

A shell identifies itself in the metadata of each call, and newer shells set `shows_currency` in their requests. Other
clients receive all amounts and read the currency from the response.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from cloudgrpc.core.accounts.clients import is_shell
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.errors import CurrencyUnsupported, SessionNeeded

if TYPE_CHECKING:
    from collections.abc import Iterable


class CurrencyAwareRequest(Protocol):
    @property
    def shows_currency(self) -> bool: ...


def is_old_shell(request: CurrencyAwareRequest) -> bool:
    return is_shell(CURRENT_PEER.get().client) and not request.shows_currency


def check_amounts(request: CurrencyAwareRequest, currencies: Iterable[str]) -> None:
    """Reject an old shell if any of these currencies isn't the default. Raises: CurrencyUnsupported."""
    others = sorted(set(currencies) - {DEFAULT_CURRENCY})
    if others and is_old_shell(request):
        raise CurrencyUnsupported(currency=others[0])


def check_prices(request: CurrencyAwareRequest, currency: str) -> None:
    """Reject an old shell's request for prices if they aren't in the default currency.

    The shell's `storage` command also requests prices, and SessionNeeded is the only error after which it carries on
    without them. Its `pay` command prints the error message.

    Raises: SessionNeeded, with the message of CurrencyUnsupported.
    """
    if currency != DEFAULT_CURRENCY and is_old_shell(request):
        raise SessionNeeded.with_message(str(CurrencyUnsupported(currency=currency)))
