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
from cloudgrpc.core.payments.incoming import reports
from cloudgrpc.core.payments.incoming.transactions import Hold, Source, same_name
from cloudgrpc.core.payments.statements.entries import Kind
from cloudgrpc.core.payments.statements.parties import same_number

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.core.payments.incoming.transactions import Transaction
    from cloudgrpc.core.payments.statements.entries import Entry

# How long before ordering a customer may pay. Regular customers already know the payment number.
PAID_AHEAD_US = 7 * DAY_US

MAX_PROPOSALS = 3


class Verdict(StrEnum):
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
    UNCLEAR = "unclear"
    NOT_FOUND = "not_found"


# Why an ID isn't an incoming transaction, by entry kind. The first kind listed here that the ID has is used.
EXPLANATIONS = {
    Kind.REVERSAL: Verdict.REVERSED,
    Kind.FAILED: Verdict.FAILED,
    Kind.UNCLEAR: Verdict.UNCLEAR,
    Kind.PAID_OUT: Verdict.PAID_OUT,
}


@dataclass(frozen=True)
class UnlistedConfirmation:
    """Money that the admin marked as used under an ID that isn't in any SMS or statement, such as another network's."""

    account_id: str
    payer: str
    amount: int
    confirmed_at: int


@dataclass(frozen=True)
class Claimed:
    """What a customer says they paid. `key` is the transaction ID, normalised by `transaction_ids.key`."""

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
class Finding:
    """The verdict on a claim, and the entry it's based on."""

    verdict: Verdict
    entry: Entry | None = None


def judge(claim: Claimed, transaction: Transaction | None) -> Verdict:
    """Compare a claim with the transaction that has the claimed ID."""
    if transaction is None:
        return Verdict.NOT_FOUND
    # After a currency change, an amount without a currency could be in either the old or the new currency.
    lacks_currency = claim.is_in_former_currency and not transaction.currency
    may_be_counted = any(_may_have_used(one, claim, transaction) for one in claim.unlisted_confirmations)
    has_failed_check = transaction.hold in {Hold.UNKNOWN_LAYOUT, Hold.BALANCE, Hold.REFUSED}
    doubts = {
        Verdict.REVERSED: transaction.is_reversed,
        Verdict.OTHER_CURRENCY: transaction.currency not in {"", claim.currency},
        Verdict.AMBIGUOUS_AMOUNT: transaction.amount is None or lacks_currency,
        Verdict.TOO_OLD: _is_too_old(claim, transaction),
        Verdict.OTHER_AMOUNT: transaction.amount != claim.amount,
        Verdict.MAYBE_COUNTED: claim.resembles_used_id or may_be_counted or bool(transaction.payment_id),
        Verdict.CONTESTED: claim.has_rivals,
        Verdict.UNVERIFIED: has_failed_check and transaction.source != Source.STATEMENT,
    }
    return next((verdict for verdict, applies in doubts.items() if applies), Verdict.MATCHED)


def _may_have_used(confirmation: UnlistedConfirmation, claim: Claimed, transaction: Transaction) -> bool:
    """Return whether the admin may have meant this transaction when confirming a different ID."""
    if not transaction.has_arrived_before(confirmation.confirmed_at):
        return False
    if confirmation.account_id == claim.account_id:
        return True
    if confirmation.amount != transaction.amount:
        return False
    was_unclaimed = confirmation.confirmed_at < claim.claimed_at
    return was_unclaimed or _is_from(confirmation.payer, transaction)


def propose(claim: Claimed, unused: Iterable[Transaction]) -> list[Transaction]:
    """Return the transactions that could belong to the claim, most likely first.

    These are the payer's transactions or, if there are none, transactions for the same amount at around the same time.
    """
    possible = [
        one
        for one in unused
        if not one.is_reversed and one.currency in {"", claim.currency} and not _is_too_old(claim, one)
    ]
    possible.sort(key=lambda one: (one.amount != claim.amount, abs(one.moment - claim.claimed_at)))
    of_payer = [one for one in possible if is_of_payer(claim, one)]
    around_claim = range(claim.ordered_at - DAY_US, claim.claimed_at + DAY_US)
    of_amount = [one for one in possible if one.amount == claim.amount and one.moment in around_claim]
    return (of_payer or of_amount)[:MAX_PROPOSALS]


def is_of_payer(claim: Claimed, transaction: Transaction) -> bool:
    if transaction.other_key == claim.key:
        return True
    return _is_from(claim.payer, transaction) or _is_from(claim.full_name, transaction)


def _is_from(name_or_number: str, transaction: Transaction) -> bool:
    return same_number(name_or_number, transaction.payer_number) or same_name(name_or_number, transaction.payer_name)


def _is_too_old(claim: Claimed, transaction: Transaction) -> bool:
    return transaction.moment < claim.ordered_at - PAID_AHEAD_US


def reconcile(entries: Sequence[Entry], claims: Sequence[Claimed], now: int = 0) -> list[Finding]:
    """Evaluate each claim against a single statement.

    This also explains IDs that appear in the statement, but not as money received.
    """
    report = reports.of_entries(entries, now)
    received = {one.transaction_key: one for one in report.transactions}
    for reversal in report.reversals:
        for undone in reversal.undone(report.transactions):
            received[undone.transaction_key] = undone.as_reversed()

    claimed_keys = {claim.key for claim in claims}
    naming: dict[str, list[Entry]] = defaultdict(list)
    for entry in entries:
        for key in {entry.key, *entry.named_keys} & claimed_keys:
            naming[key].append(entry)
    return [_finding(claim, received.get(claim.key), naming[claim.key]) for claim in claims]


def _finding(claim: Claimed, transaction: Transaction | None, naming: list[Entry]) -> Finding:
    """Return the finding for a claim. `naming` lists the entries that mention its ID anywhere in their text."""
    own = {entry.kind: entry for entry in reversed(naming) if entry.key == claim.key or entry.kind == Kind.REVERSAL}
    if transaction:
        return Finding(judge(claim, transaction), own.get(Kind.REVERSAL) or own[Kind.RECEIVED])
    for kind, verdict in EXPLANATIONS.items():
        if kind in own:
            return Finding(verdict, own[kind])
    return Finding(Verdict.UNCLEAR, naming[0]) if naming else Finding(Verdict.NOT_FOUND)
