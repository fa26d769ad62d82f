"""Find the payments that the admin may have sent back to their payers.

The admin's own spending is compared with the unused transactions as it's reported, and is never stored.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.incoming.transactions import MAX_REVERSAL_WINDOW_US
from cloudgrpc.core.payments.statements.entries import normalise_words
from cloudgrpc.core.payments.statements.parties import is_same_number

if TYPE_CHECKING:
    from collections.abc import Iterable
    from decimal import Decimal

    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction

# Shorter parts of a name, such as "de", are also ordinary words.
MIN_NAME_PART_LENGTH = 3


@dataclass(frozen=True)
class OutgoingTransfer:
    # The payment amounts that this transfer could be refunding. The admin may have deducted the sending fee.
    amounts: frozenset[Decimal]
    # The latest time at which it could have happened.
    latest_at: int
    # The phone numbers in its description.
    numbers: tuple[str, ...] = ()
    # The normalised words of its description, which include the payee's name if the network gives one.
    words: frozenset[str] = frozenset()
    # Whether the wording was recognised as spending. If not, this could be a reversal that names no one.
    is_spending: bool = False

    def may_return(self, transaction: ReportedTransaction) -> bool:
        """Return whether this followed a transaction of the same amount, and wasn't clearly sent to someone else."""
        arrived_at = min(transaction.moment, transaction.created_at)
        if not self.latest_at - MAX_REVERSAL_WINDOW_US <= arrived_at <= self.latest_at:
            return False
        name = {word for word in normalise_words(transaction.payer_name).split() if len(word) >= MIN_NAME_PART_LENGTH}
        if self.numbers and transaction.payer_number:
            has_number = any(is_same_number(number, transaction.payer_number) for number in self.numbers)
            return has_number or (len(name) > 1 and name <= self.words)
        names_someone_else = self.is_spending and bool(name) and not self.numbers
        return bool(name & self.words) or not names_someone_else


def find_returned(
    transfers: Iterable[OutgoingTransfer], unused: Iterable[ReportedTransaction]
) -> set[ReportedTransaction]:
    by_amount = defaultdict(list)
    for transfer in transfers:
        for amount in transfer.amounts:
            by_amount[amount].append(transfer)
    return {
        transaction
        for transaction in unused
        if transaction.amount and any(transfer.may_return(transaction) for transfer in by_amount[transaction.amount])
    }
