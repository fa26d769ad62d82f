"""Find the payments that the admin may have sent back to their payers.

The admin's own spending is compared with the unused transactions as it's reported, and is never stored.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from dataclasses import dataclass
from decimal import Decimal
from itertools import chain
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.incoming.transactions import MAX_REVERSAL_WINDOW_US, is_same_name
from cloudgrpc.core.payments.statements.entries import normalise_words
from cloudgrpc.core.payments.statements.parties import is_same_number

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction

# Shorter parts of a name, such as "de", are also ordinary words.
MIN_NAME_PART_LENGTH = 3

# How much a refund may differ from its payment, as a fraction, because the admin added or deducted a fee. This only
# matters if the payee is unknown.
REFUND_MARGIN = Decimal("0.1")

# Every network shows at least this many final digits of a number.
SUFFIX_DIGITS = 2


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
    # The payee's number and name, if they were read from a forwarded SMS.
    payee_number: str = ""
    payee_name: str = ""

    def may_return(self, transaction: ReportedTransaction) -> bool:
        """Return whether this later sent any amount to a transaction's payer, or a similar one to an unknown payee."""
        arrived_at = min(transaction.moment, transaction.created_at)
        if not self.latest_at - MAX_REVERSAL_WINDOW_US <= arrived_at <= self.latest_at:
            return False
        name = _split_name(transaction.payer_name)
        if self.numbers and transaction.payer_number:
            has_number = any(is_same_number(number, transaction.payer_number) for number in self.numbers)
            return has_number or (len(name) > 1 and name <= self.words)
        if (name and name <= self.words) or is_same_name(self.payee_name, transaction.payer_name):
            return True
        # The money went to a person, and nothing shows that it wasn't this payer.
        if self.payee_number and not (name and self.payee_name):
            return True
        names_someone_else = self.is_spending and bool(name) and not self.numbers and not name & self.words
        return not names_someone_else and any(is_similar_amount(sent, transaction.amount) for sent in self.amounts)


def is_similar_amount(sent: Decimal | None, received: Decimal | None) -> bool:
    return sent is not None and received is not None and abs(sent - received) <= received * REFUND_MARGIN


def find_returned(
    transfers: Iterable[OutgoingTransfer], unused: Iterable[ReportedTransaction]
) -> set[ReportedTransaction]:
    index = _TransferIndex(transfers)
    return {item for item in unused if any(transfer.may_return(item) for transfer in index.list_candidates(item))}


class _TransferIndex:
    """Avoids comparing every pair of a statement's 15,000 rows."""

    def __init__(self, transfers: Iterable[OutgoingTransfer]) -> None:
        self._forwarded = []
        self._by_suffix = defaultdict(list)
        self._by_word = defaultdict(list)
        self._by_amount = defaultdict(list)
        for transfer in transfers:
            if transfer.payee_number or transfer.payee_name:
                self._forwarded.append(transfer)
            for number in transfer.numbers:
                self._by_suffix[number[-SUFFIX_DIGITS:]].append(transfer)
            for word in transfer.words:
                self._by_word[word].append(transfer)
            for amount in transfer.amounts:
                self._by_amount[amount].append(transfer)
        self._amounts = sorted(self._by_amount)

    def list_candidates(self, transaction: ReportedTransaction) -> Iterable[OutgoingTransfer]:
        received = transaction.amount or 0
        start = bisect_left(self._amounts, received * (1 - REFUND_MARGIN))
        end = bisect_right(self._amounts, received * (1 + REFUND_MARGIN))
        similar = chain.from_iterable(self._by_amount[amount] for amount in self._amounts[start:end])
        if transaction.payer_number:
            similar = chain(transfer for transfer in similar if not transfer.numbers)
        named = min((self._by_word[word] for word in _split_name(transaction.payer_name)), key=len, default=[])
        return chain(self._forwarded, self._by_suffix[transaction.payer_number[-SUFFIX_DIGITS:]], named, similar)


def _split_name(name: str) -> set[str]:
    return {word for word in normalise_words(name).split() if len(word) >= MIN_NAME_PART_LENGTH}
