"""Match unclaimed money to open orders by the payer's phone number.

Unlike a transaction ID, a phone number is no secret: anyone can order with someone else's. So most matches are only
suggestions for the admin.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.payments.incoming.matching import MAX_PREPAYMENT_US, MAX_PROPOSALS
from cloudgrpc.core.payments.incoming.transactions import MINUTE_US
from cloudgrpc.core.payments.statements.parties import count_visible_digits, is_same_number

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction

MIN_VISIBLE_DIGITS = 6


@dataclass(frozen=True)
class OpenOrder:
    payment_id: str
    account_id: str
    amount: int
    currency: str
    ordered_at: int
    # The name or number that the customer gave, or "".
    payer: str
    # Whether `payer` is a number that was given with the order, and so before the money arrived.
    has_advance_number: bool

    def is_from_payer(self, transaction: ReportedTransaction) -> bool:
        # The last digit is never masked, and rules out most pairs quickly.
        number = transaction.payer_number
        return self.payer[-1:] == number[-1:] and is_same_number(self.payer, number)

    def is_payable_by(self, transaction: ReportedTransaction) -> bool:
        return transaction.currency in {"", self.currency} and transaction.moment >= self.ordered_at - MAX_PREPAYMENT_US

    def fits(self, transaction: ReportedTransaction) -> bool:
        return transaction.amount == self.amount and self.is_payable_by(transaction) and self.is_from_payer(transaction)

    def precedes(self, transaction: ReportedTransaction) -> bool:
        return self.ordered_at < min(transaction.moment + MINUTE_US, transaction.created_at)


def find_certain_order(
    transaction: ReportedTransaction,
    sent_at: int,
    orders: Sequence[OpenOrder],
    unclaimed: Sequence[ReportedTransaction],
    used_numbers: Iterable[tuple[str, str]],
) -> OpenOrder | None:
    """Return the order that a transaction pays for, if its number leaves no doubt.

    `sent_at` is when its SMS was sent, to the second. `used_numbers` pairs account IDs with the numbers they've used.
    """
    fitting = [order for order in orders if order.fits(transaction)]
    if len(fitting) != 1 or count_visible_digits(transaction.payer_number) < MIN_VISIBLE_DIGITS:
        return None
    order = fitting[0]
    is_in_time = order.has_advance_number and order.precedes(transaction) and order.ordered_at < sent_at + SECOND_US
    if not is_in_time or list(filter(order.fits, unclaimed)) != [transaction]:
        return None
    others = (number for account_id, number in used_numbers if account_id != order.account_id)
    return None if any(is_same_number(number, transaction.payer_number) for number in others) else order


def suggest(
    orders: Sequence[OpenOrder], unclaimed: Iterable[ReportedTransaction]
) -> dict[str, list[ReportedTransaction]]:
    """Map payment IDs to the money from their payer, or else to later money of the right amount from no known payer."""
    by_number: dict[str, list[ReportedTransaction]] = {}
    by_amount: dict[str, list[ReportedTransaction]] = {}
    for transaction in unclaimed:
        payable = [order for order in orders if order.is_payable_by(transaction)]
        own = [order for order in payable if order.is_from_payer(transaction)]
        for order in own:
            by_number.setdefault(order.payment_id, []).append(transaction)
        for order in [] if own else payable:
            if order.amount == transaction.amount and order.precedes(transaction):
                by_amount.setdefault(order.payment_id, []).append(transaction)
    return {payment_id: matches[:MAX_PROPOSALS] for payment_id, matches in (by_amount | by_number).items()}
