"""Decide whether an incoming transaction pays a claim, and suggest transactions for a claim with an unknown ID.

A wrong match gives storage away, while a missed match only costs the admin a quick check. So a claim only matches if
there is no doubt that its exact amount was received under its transaction ID.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.incoming import reports, returns
from cloudgrpc.core.payments.incoming.transactions import (
    CAP_HOLDS,
    TransactionHoldReason,
    TransactionSource,
    is_same_name,
)
from cloudgrpc.core.payments.statements.entries import StatementEntryKind
from cloudgrpc.core.payments.statements.parties import is_same_number

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.core.payments.incoming.forwarder import ForwarderRules
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction
    from cloudgrpc.core.payments.statements.entries import Entry

# How long before ordering a customer may pay. Regular customers already know the payment number.
MAX_PREPAYMENT_US = 7 * DAY_US

MAX_PROPOSALS = 3

# How much later than its money an SMS may be dated. One without a date gets the time that it reached the phone.
MAX_SMS_DELAY_US = DAY_US

# Doubts about a forwarded SMS rather than about the money, so a statement settles them.
SMS_HOLDS = (TransactionHoldReason.REFUSED, TransactionHoldReason.UNKNOWN_LAYOUT, TransactionHoldReason.BALANCE)


class MatchVerdict(StrEnum):
    MATCHED = "matched"
    # The money has arrived, but more than one customer is claiming it.
    CONTESTED = "contested"
    OTHER_AMOUNT = "other_amount"
    OTHER_CURRENCY = "other_currency"
    AMBIGUOUS_AMOUNT = "ambiguous_amount"
    TOO_OLD = "too_old"
    # The admin may have already confirmed this money under another ID.
    MAYBE_COUNTED = "maybe_counted"
    # The only evidence of the money is a forwarded SMS that failed a check.
    UNVERIFIED = "unverified"
    PAID_OUT = "paid_out"
    FAILED = "failed"
    REVERSED = "reversed"
    # The admin may have sent the money back.
    RETURNED = "returned"
    # The admin marked the money as not for storage.
    EXCLUDED = "excluded"
    UNCLEAR = "unclear"
    NOT_FOUND = "not_found"


# Why an ID isn't an incoming transaction, by entry kind. The first kind listed here that the ID has is used.
EXPLANATIONS = {
    StatementEntryKind.REVERSAL: MatchVerdict.REVERSED,
    StatementEntryKind.FAILED: MatchVerdict.FAILED,
    StatementEntryKind.UNCLEAR: MatchVerdict.UNCLEAR,
    StatementEntryKind.PAID_OUT: MatchVerdict.PAID_OUT,
}


@dataclass(frozen=True)
class UnlistedConfirmation:
    """Money that the admin marked as used under an ID that isn't in any SMS or statement, such as another network's."""

    account_id: str
    payer: str
    amount: int
    confirmed_at: int
    ordered_at: int = 0
    payment_id: str = ""
    email: str = ""


@dataclass(frozen=True)
class ClaimedPayment:
    """What a customer says they paid. `key` is the transaction ID, normalised by `transaction_ids.make_key`."""

    key: str
    amount: int
    currency: str
    has_rivals: bool = False
    # Whether the server's currency has changed since the order was placed.
    is_in_former_currency: bool = False
    ordered_at: int = 0
    # The time of the claim, or of its last correction.
    claimed_at: int = 0
    account_id: str = ""
    # The name or number that the customer says they paid from.
    payer: str = ""
    full_name: str = ""
    # Whether the ID contains, or is part of, an ID that has already been used.
    resembles_used_id: bool = False
    # Includes every customer's confirmations, because one person can have several accounts.
    unlisted_confirmations: Sequence[UnlistedConfirmation] = ()


@dataclass(frozen=True)
class ClaimMatch:
    """The verdict on a claim, and the entry it's based on."""

    verdict: MatchVerdict
    entry: Entry | None = None


def evaluate_claim(
    claim: ClaimedPayment, transaction: ReportedTransaction | None, max_overpayment: int = 0
) -> MatchVerdict:
    """Compare a claim with the transaction that has the claimed ID."""
    if transaction is None:
        return MatchVerdict.NOT_FOUND
    # After a currency change, an amount without a currency could be in either the old or the new currency.
    lacks_currency = claim.is_in_former_currency and not transaction.currency
    may_be_counted = bool(find_earlier_use(transaction, claim.unlisted_confirmations, claim))
    doubts = {
        MatchVerdict.REVERSED: transaction.is_reversed or transaction.hold == TransactionHoldReason.REVERSAL,
        MatchVerdict.RETURNED: transaction.hold == TransactionHoldReason.RETURNED,
        MatchVerdict.EXCLUDED: transaction.hold == TransactionHoldReason.EXCLUDED,
        MatchVerdict.OTHER_CURRENCY: transaction.currency not in {"", claim.currency},
        MatchVerdict.AMBIGUOUS_AMOUNT: transaction.amount is None or lacks_currency,
        MatchVerdict.TOO_OLD: _is_too_old(claim, transaction),
        MatchVerdict.OTHER_AMOUNT: not 0 <= (transaction.amount or 0) - claim.amount <= max_overpayment,
        MatchVerdict.MAYBE_COUNTED: claim.resembles_used_id or may_be_counted or bool(transaction.payment_id),
        MatchVerdict.CONTESTED: claim.has_rivals,
        MatchVerdict.UNVERIFIED: transaction.hold in SMS_HOLDS and transaction.source != TransactionSource.STATEMENT,
    }
    return next((verdict for verdict, applies in doubts.items() if applies), MatchVerdict.MATCHED)


def can_auto_confirm(claim: ClaimedPayment, transaction: ReportedTransaction, rules: ForwarderRules) -> bool:
    """Return whether a transaction pays for a claim without the admin's review, provided that the caps allow it."""
    is_verified = transaction.sender in rules.senders and transaction.holds.issubset(CAP_HOLDS)
    return is_verified and evaluate_claim(claim, transaction, rules.max_overpayment) == MatchVerdict.MATCHED


def find_earlier_use(
    transaction: ReportedTransaction, confirmations: Iterable[UnlistedConfirmation], claim: ClaimedPayment | None = None
) -> UnlistedConfirmation | None:
    """Return the confirmation that is most likely to have counted this money under a different ID, if any.

    Pass `claim` if its ID or number identifies the transaction. That's evidence of who paid, so fewer doubts remain.
    """
    return min(
        (item for item in confirmations if _may_have_used(item, transaction, claim)),
        key=lambda item: (not _is_from(item.payer, transaction), abs(item.confirmed_at - transaction.moment)),
        default=None,
    )


def _may_have_used(
    confirmation: UnlistedConfirmation, transaction: ReportedTransaction, claim: ClaimedPayment | None
) -> bool:
    if not transaction.has_arrived_before(confirmation.confirmed_at + MAX_SMS_DELAY_US):
        return False
    # The admin only enters whole units.
    is_same_amount = confirmation.amount == int(transaction.amount or 0)
    is_same_payer = _is_from(confirmation.payer, transaction)
    if claim is None:
        is_recent = transaction.moment >= confirmation.ordered_at - MAX_PREPAYMENT_US
        return is_recent and (is_same_amount or is_same_payer)
    if is_same_amount and is_same_payer:
        return True
    if not transaction.has_arrived_before(confirmation.confirmed_at):
        return False
    was_unclaimed = confirmation.confirmed_at < claim.claimed_at
    return confirmation.account_id == claim.account_id or (is_same_amount and was_unclaimed)


def propose(claim: ClaimedPayment, unused: Iterable[ReportedTransaction]) -> list[ReportedTransaction]:
    """Return the transactions that could belong to the claim, most likely first.

    These are the payer's transactions or, if there are none, transactions for the same amount at around the same time.
    """
    candidates = [
        item
        for item in unused
        if not item.is_reversed and item.currency in {"", claim.currency} and not _is_too_old(claim, item)
    ]
    candidates.sort(key=lambda item: (item.amount != claim.amount, abs(item.moment - claim.claimed_at)))
    from_payer = [item for item in candidates if is_from_payer(claim, item)]
    around_claim = range(claim.ordered_at - DAY_US, claim.claimed_at + DAY_US)
    same_amount = [item for item in candidates if item.amount == claim.amount and item.moment in around_claim]
    return (from_payer or same_amount)[:MAX_PROPOSALS]


def is_from_payer(claim: ClaimedPayment, transaction: ReportedTransaction) -> bool:
    if claim.key and transaction.other_key == claim.key:
        return True
    return _is_from(claim.payer, transaction) or _is_from(claim.full_name, transaction)


def _is_from(name_or_number: str, transaction: ReportedTransaction) -> bool:
    return is_same_number(name_or_number, transaction.payer_number) or is_same_name(
        name_or_number, transaction.payer_name
    )


def _is_too_old(claim: ClaimedPayment, transaction: ReportedTransaction) -> bool:
    return transaction.moment < claim.ordered_at - MAX_PREPAYMENT_US


def reconcile(entries: Sequence[Entry], claims: Sequence[ClaimedPayment], now: int = 0) -> list[ClaimMatch]:
    """Evaluate each claim against a single statement.

    This also explains IDs that appear in the statement, but not as money received.
    """
    report = reports.from_entries(entries, now)
    received = {transaction.transaction_key: transaction for transaction in report.transactions}
    for reversal in report.reversals:
        for undone in reversal.find_reversed(report.transactions):
            received[undone.transaction_key] = undone.as_reversed()

    for reversal in report.reversals:
        for suspect in reversal.find_suspects(received.values()):
            received[suspect.transaction_key] = suspect.with_holds(TransactionHoldReason.REVERSAL)
    for returned in returns.find_returned(report.transfers, received.values()):
        received[returned.transaction_key] = returned.with_holds(TransactionHoldReason.RETURNED)

    claimed_keys = {claim.key for claim in claims}
    mentions: dict[str, list[Entry]] = defaultdict(list)
    for entry in entries:
        for key in {entry.key, *entry.named_keys} & claimed_keys:
            mentions[key].append(entry)
    return [_build_finding(claim, received.get(claim.key), mentions[claim.key]) for claim in claims]


def _build_finding(claim: ClaimedPayment, transaction: ReportedTransaction | None, mentions: list[Entry]) -> ClaimMatch:
    """Return the finding for a claim. `mentions` lists the entries that mention its ID anywhere in their text."""
    own = {
        entry.kind: entry
        for entry in reversed(mentions)
        if entry.key == claim.key or entry.kind == StatementEntryKind.REVERSAL
    }
    if transaction:
        return ClaimMatch(
            evaluate_claim(claim, transaction), own.get(StatementEntryKind.REVERSAL) or own[StatementEntryKind.RECEIVED]
        )
    for kind, verdict in EXPLANATIONS.items():
        if kind in own:
            return ClaimMatch(verdict, own[kind])
    return ClaimMatch(MatchVerdict.UNCLEAR, mentions[0]) if mentions else ClaimMatch(MatchVerdict.NOT_FOUND)
