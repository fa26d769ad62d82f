"""List open claims, with the information that the admin needs to review each one."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.incoming.matching import ClaimedPayment, MatchVerdict
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.payments import unclaimed_money
from cloudgrpc.gateway.meta.payments.claims import IS_OPEN_CLAIM, LAST_CLAIMED_AT
from cloudgrpc.gateway.meta.payments.incoming import transactions, wallets
from cloudgrpc.gateway.meta.payments.models import Payment

if TYPE_CHECKING:
    from collections.abc import Collection
    from decimal import Decimal

    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction

# The maximum number of open claims shown to the admin, oldest first.
MAX_LISTED = 1000

# The maximum number of claims that get suggestions, because each is compared with every unused transaction.
MAX_WITH_PROPOSALS = 50


@dataclass(frozen=True)
class OpenClaim:
    payment: Payment
    claimed: ClaimedPayment
    # Other open claims for the same transaction.
    rival_ids: list[str]
    # Whether an admin rejected an earlier claim for this transaction or this payment.
    was_refused: bool
    # A used ID that contains, or is part of, the claimed ID. Empty if there is none.
    resembled_id: str
    # The incoming transaction with the claimed ID.
    transaction: ReportedTransaction | None
    proposals: list[ReportedTransaction] = field(default_factory=list)
    # The unexplained change in the balance that is holding up the transaction.
    balance_gap: Decimal | None = None
    # The keys of the transactions that have no earlier balance to be checked against.
    first_keys: Collection[str] = ()

    @property
    def verdict(self) -> MatchVerdict:
        return matching.evaluate_claim(self.claimed, self.transaction)


def open_claims(currency: str, keys: Collection[str] | None = None) -> list[OpenClaim]:
    """Return all open claims, or only those for `keys`, oldest first. `currency` is the server's currency."""
    is_wanted = IS_OPEN_CLAIM if keys is None else IS_OPEN_CLAIM & Payment.transaction_key.in_(list(keys))
    return _describe(is_wanted, currency)


def describe_orders(payment_ids: Collection[str], currency: str) -> list[OpenClaim]:
    """Return the same details for these orders, whether or not they've been claimed."""
    return _describe(Payment.payment_id.in_(list(payment_ids)[:MAX_LISTED]), currency) if payment_ids else []


def list_unclaimed_orders(currency: str) -> list[OpenClaim]:
    """Return the unclaimed orders that may have been paid, each with the transactions that fit it."""
    suggestions = unclaimed_money.list_suggestions()
    first_keys = wallets.list_keys_before_first_balance() if suggestions else set()
    open_claims = sorted(describe_orders(suggestions, currency), key=lambda open_claim: open_claim.payment.created_at)
    return [
        replace(open_claim, proposals=suggestions[open_claim.payment.payment_id], first_keys=first_keys)
        for open_claim in open_claims
    ]


def _describe(is_wanted: Any, currency: str) -> list[OpenClaim]:
    waiting = list(Payment.select().where(is_wanted).order_by(Payment.claimed_at, Payment.payment_id).limit(MAX_LISTED))
    if not waiting:
        return []
    claimants = Payment.select(Payment.account_id).where(is_wanted)
    names = dict(rows(Account.select(Account.account_id, Account.full_name).where(Account.account_id.in_(claimants))))
    claimed_at = dict(rows(Payment.select(Payment.payment_id, LAST_CLAIMED_AT).where(is_wanted)))
    unlisted = transactions.list_unlisted_confirmations()
    open_ids_by_key, rejected_keys = _group_claims(Payment.select(Payment.transaction_key).where(is_wanted))
    resembled_ids = _find_similar_ids(open_ids_by_key.keys())
    listed = transactions.get_by_keys(open_ids_by_key)

    results = []
    for payment in waiting:
        key = payment.transaction_key or ""
        rival_ids = [other_id for other_id in open_ids_by_key[key] if other_id != payment.payment_id]
        claimed = ClaimedPayment(
            key,
            payment.amount_xaf,
            payment.currency,
            has_rivals=bool(rival_ids),
            is_in_former_currency=payment.currency != currency,
            ordered_at=payment.created_at,
            claimed_at=claimed_at.get(payment.payment_id) or now(),
            account_id=payment.account_id,
            payer=payment.payer,
            full_name=names.get(payment.account_id, ""),
            resembles_used_id=key in resembled_ids,
            unlisted_confirmations=unlisted,
        )
        # A payment keeps the reason code of its last rejection when it's claimed again.
        was_rejected = key in rejected_keys or bool(payment.reason_coded)
        results.append(
            OpenClaim(payment, claimed, rival_ids, was_rejected, resembled_ids.get(key, ""), listed.get(key))
        )
    return results


def open_claims_with_proposals(currency: str) -> list[OpenClaim]:
    """Return the open claims, suggesting unclaimed transactions for those that have no transaction."""
    results = open_claims(currency)
    gaps = wallets.measure_gaps(claim.transaction for claim in results if claim.transaction)
    first_keys = wallets.list_keys_before_first_balance() if results else set()
    results = [replace(claim, balance_gap=gaps.get(claim.claimed.key), first_keys=first_keys) for claim in results]
    unmatched = [index for index, claim in enumerate(results) if claim.transaction is None]
    if not unmatched:
        return results
    claimed_keys = {claim.claimed.key for claim in results}
    unclaimed = [item for item in transactions.list_unused() if item.transaction_key not in claimed_keys]
    for index in unmatched[:MAX_WITH_PROPOSALS]:
        results[index] = replace(results[index], proposals=matching.propose(results[index].claimed, unclaimed))
    return results


def _group_claims(claimed_keys: Any) -> tuple[dict[str, list[str]], set[str]]:
    """Return the open payment IDs for each key the query selects, and the keys with a rejected claim."""
    query = Payment.select(Payment.transaction_key, Payment.payment_id, Payment.state)
    open_ids_by_key = defaultdict(list)
    rejected_keys = set()
    for key, payment_id, state in rows(query.where(Payment.transaction_key.in_(claimed_keys))):
        if state == PaymentState.PROCESSING:
            open_ids_by_key[key].append(payment_id)
        elif state == PaymentState.FAILED:
            rejected_keys.add(key)
    return open_ids_by_key, rejected_keys


def _find_similar_ids(claimed_keys: Collection[str]) -> dict[str, str]:
    used = Payment.select(Payment.transaction_key, Payment.operator_reference)
    used_ids = dict(rows(used.where(Payment.received_amount.is_null(False))))
    return {
        key: used_ids[used_key]
        for key, used_key in transaction_ids.find_overlaps(claimed_keys, used_ids.keys()).items()
    }
