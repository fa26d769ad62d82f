"""Define incoming transactions, merge two reports of the same transaction, and match reversals to transactions."""

from __future__ import annotations

from decimal import Decimal  # noqa: TC003  # msgspec reads the annotation at run time
from enum import StrEnum
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from cloudgrpc.base.text.collation import fold
from cloudgrpc.core.clock import DAY_US, SECOND_US
from cloudgrpc.core.payments.statements.parties import is_same_number

if TYPE_CHECKING:
    from collections.abc import Collection

# Times in an SMS don't include seconds.
MINUTE_US = 60 * SECOND_US

# How long a transaction is kept: twice as long as an order can be claimed.
RETENTION_US = 60 * DAY_US

# How long a used transaction is kept if it has an alarm or is still waiting for its statement.
UNRESOLVED_RETENTION_US = 365 * DAY_US

# How long a payment is listed as waiting for its statement. A personal wallet may never have one.
UNCHECKED_LISTING_US = 35 * DAY_US

# How far back to look for the transaction that a reversal undoes, if the reversal gives no ID. It may apply to every
# transaction with the same payer and amount in the shorter window. If there are none, it applies only to the latest one
# in the longer window. This leaves the previous month's renewal alone.
USUAL_REVERSAL_WINDOW_US = 7 * DAY_US
MAX_REVERSAL_WINDOW_US = 35 * DAY_US


class TransactionSource(StrEnum):
    """Where a transaction's details came from. Each source overrides those listed before it."""

    # The admin confirmed a payment whose transaction wasn't in the list.
    TYPED = "typed"
    SMS = "sms"
    STATEMENT = "statement"


class TransactionHoldReason(StrEnum):
    """Why a transaction is held for the admin to review, most serious first."""

    # The admin marked this money as not for storage.
    EXCLUDED = "excluded"
    # A reversal of this amount couldn't be matched to its transaction.
    REVERSAL = "reversal"
    # The admin may have sent this money back.
    RETURNED = "returned"
    # The admin rejected a claim for this transaction.
    REFUSED = "refused"
    UNKNOWN_LAYOUT = "unknown_layout"
    BALANCE = "balance"
    PAYMENT_CAP = "payment_cap"
    DAILY_CAP = "daily_cap"


CAP_HOLDS = (TransactionHoldReason.PAYMENT_CAP, TransactionHoldReason.DAILY_CAP)


class PaymentAlarm(StrEnum):
    """Why the money for a confirmed payment may be gone."""

    REVERSED = "reversed"
    # An SMS reported the money, but it isn't in the statement for that period.
    MISSING = "missing"
    # It paid for an order without its ID, and another customer has since claimed that ID.
    DISPUTED = "disputed"


class ReportedTransaction(Struct, frozen=True):
    """Money that was reported as received. Keys are normalised by `transaction_ids.make_key`."""

    transaction_key: str
    transaction_id: str
    source: str
    # None if the amount is ambiguous, or if two reports disagree.
    amount: Decimal | None
    # Empty if the report doesn't give a currency.
    currency: str = ""
    # The transaction's ID on the payer's network.
    other_key: str = ""
    payer_number: str = ""
    payer_name: str = ""
    network: str = ""
    occurred_at: int | None = None
    is_reversed: bool = False
    # The SMS sender, if the forwarder delivered this transaction.
    sender: str = ""
    # The most serious of the `holds`, which is all that clients and queries read. Only `with_holds` sets it.
    hold: str = ""
    # The payment that used this transaction.
    payment_id: str = ""
    auto_confirmed_at: int | None = None
    alarm: str = ""
    # An alarm that the admin has seen and dismissed without changing the payment.
    dismissed_alarm: str = ""
    created_at: int = 0
    # Increases with every change, so that a replay can tell which row is newer.
    changed_at: int = 0
    # The rest of the `holds`, separated by spaces.
    other_holds: str = ""
    # Whether it was used by a customer who didn't give its ID.
    is_disputable: bool = False
    # The order of another customer who then gave the ID.
    disputing_payment_id: str = ""

    @property
    def holds(self) -> set[str]:
        return {*self.hold.split(), *self.other_holds.split()}

    @property
    def is_available(self) -> bool:
        """Whether the money is unused, with no sign that it went back to the payer or was for something else."""
        hold_reasons = {
            TransactionHoldReason.EXCLUDED,
            TransactionHoldReason.REVERSAL,
            TransactionHoldReason.RETURNED,
            TransactionHoldReason.REFUSED,
        }
        return not (self.payment_id or self.is_reversed or self.holds & hold_reasons)

    def with_holds(self, *added: str, lifted: Collection[str] = ()) -> ReportedTransaction:
        """Add and lift hold reasons, keeping any others."""
        reasons = self.holds.difference(lifted).union(added)
        hold, *others = [reason.value for reason in TransactionHoldReason if reason in reasons] or [""]
        return replace(self, hold=hold, other_holds=" ".join(others))

    @property
    def moment(self) -> int:
        return self.occurred_at or self.created_at

    def has_arrived_before(self, moment: int) -> bool:
        # With the wrong time zone, a transaction can appear to have happened after it was added to the list.
        return min(self.moment + MINUTE_US, self.created_at) < moment

    def as_reversed(self) -> ReportedTransaction:
        return replace(self, is_reversed=True).with_alarm(PaymentAlarm.REVERSED)

    def with_alarm(self, alarm: PaymentAlarm) -> ReportedTransaction:
        """Return the transaction with `alarm` set, unless it's unused or the admin has dismissed that alarm."""
        return replace(self, alarm=alarm) if self.payment_id and alarm != self.dismissed_alarm else self

    def without_alarm(self) -> ReportedTransaction:
        """Dismiss the alarm. After a dispute, the transaction still needs to be checked against a statement."""
        dismissed = self.dismissed_alarm if self.alarm == PaymentAlarm.DISPUTED else self.alarm
        return replace(self, alarm="", dismissed_alarm=dismissed)


class ReportedReversal(Struct, frozen=True):
    """Money that was returned to the payer. It may be reported before the transaction that it reverses."""

    reversal_id: str
    # The space-separated keys of every word in the entry that could be an ID.
    named_keys: str
    # The latest time at which the reversal could have happened.
    latest_at: int
    amount: Decimal | None = None
    # These two fields are empty if the report gives the ID of the reversed transaction.
    payer_number: str = ""
    payer_name: str = ""
    created_at: int = 0

    def names(self, transaction: ReportedTransaction) -> bool:
        return f" {transaction.transaction_key} " in f" {self.named_keys} "

    def resembles(self, transaction: ReportedTransaction) -> bool:
        """Return whether a transaction has this reversal's amount and payer, and arrived in the weeks before it."""
        if self.amount is None or self.amount != transaction.amount:
            return False
        is_later = (transaction.occurred_at or 0) > self.latest_at
        if is_later or transaction.moment < self.latest_at - MAX_REVERSAL_WINDOW_US:
            return False
        if self.payer_number and transaction.payer_number:
            return is_same_number(self.payer_number, transaction.payer_number)
        return is_same_name(self.payer_name, transaction.payer_name)

    def find_reversed(self, transactions: Collection[ReportedTransaction]) -> list[ReportedTransaction]:
        """Return the transactions that this reversal applies to, or may apply to."""
        if named := list(filter(self.names, transactions)):
            return named
        similar = sorted(filter(self.resembles, transactions), key=lambda item: item.moment)
        recent = [item for item in similar if item.moment >= self.latest_at - USUAL_REVERSAL_WINDOW_US]
        return recent or similar[-1:]

    def find_suspects(self, transactions: Collection[ReportedTransaction]) -> list[ReportedTransaction]:
        """Return the earlier transactions of this amount that can't be ruled out, unless the reversal names one.

        If a transaction from the same payer is found, transactions known to be from other payers are ruled out.
        """
        if self.amount is None or any(map(self.names, transactions)):
            return []
        period = range(self.latest_at - MAX_REVERSAL_WINDOW_US, min(self.latest_at, self.created_at) + 1)
        earlier = [
            item for item in transactions if item.amount == self.amount and min(item.moment, item.created_at) in period
        ]
        if not any(map(self.resembles, transactions)):
            return earlier
        return [item for item in earlier if not self._can_compare_payers(item)]

    def _can_compare_payers(self, transaction: ReportedTransaction) -> bool:
        return bool((self.payer_number and transaction.payer_number) or (self.payer_name and transaction.payer_name))


def is_same_name(first: str, second: str) -> bool:
    """Return whether one name contains every word of the other, in any order.

    Mobile networks often add a middle name.
    """
    shorter, longer = sorted((set(fold(name).split()) for name in (first, second)), key=len)
    return bool(shorter) and shorter <= longer


def merge(known: ReportedTransaction, reported: ReportedTransaction) -> ReportedTransaction:
    """Return a known transaction, updated with the details from a new report."""
    is_contradicted = not _amounts_match(known, reported)
    if known.source == TransactionSource.STATEMENT and reported.source != TransactionSource.STATEMENT:
        return known
    if known.source == TransactionSource.SMS == reported.source:
        return replace(known, amount=None) if is_contradicted and not known.payment_id else known

    corrected = replace(
        known,
        source=reported.source,
        amount=known.amount if reported.amount is None and known.payment_id else reported.amount,
        currency=reported.currency or known.currency,
        occurred_at=reported.occurred_at or known.occurred_at,
        payer_number=known.payer_number or reported.payer_number,
        payer_name=known.payer_name or reported.payer_name,
    )
    if known.source != TransactionSource.SMS:
        return corrected
    if is_contradicted:
        return corrected.with_alarm(PaymentAlarm.MISSING)
    return replace(corrected, alarm="") if known.alarm == PaymentAlarm.MISSING else corrected


def _amounts_match(first: ReportedTransaction, second: ReportedTransaction) -> bool:
    currencies = {first.currency, second.currency} - {""}
    return first.amount == second.amount and len(currencies) <= 1
