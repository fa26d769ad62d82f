"""Automatically confirm orders that match a forwarded SMS by ID or payer's number, if the admin has enabled this.

The confirmation happens in whichever database transaction completes the match: the one for the claim, for the SMS, or
for the confirmation that makes the running balance consistent again. This way a crash can't leave a match unprocessed.
Only claims that were over a cap are left for maintenance.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.incoming.matching import can_auto_confirm
from cloudgrpc.core.payments.incoming.transactions import CAP_HOLDS
from cloudgrpc.core.payments.transfers import AmountDifferenceAction
from cloudgrpc.errors import BuyerGone
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.payments import claim_lists, claims, payments, unclaimed_money
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.gateway.meta.payments.incoming import forwarder, learning, reversals, transactions
from cloudgrpc.gateway.meta.payments.models import IncomingTransaction, Payment

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.core.payments.incoming.forwarder import ForwarderRules
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction


def claim(record_claim: Callable[[], Payment]) -> Payment:
    """Record a claim through a call to `claims.claim`, and confirm it if its SMS has already arrived."""
    payment = record_claim()
    confirm_matches([payment.transaction_key or ""])
    return payments.get_payment(payment.payment_id)


def confirm(confirmation: ClaimConfirmation, peer: PeerInfo, operator: str) -> Payment:
    """Confirm a payment for the admin, then any claims that can now be confirmed automatically.

    The admin's confirmation makes the balance in the payment's SMS trusted, which can verify later messages that
    continue from that balance. See `core.payments.incoming.balances`.
    """
    payment = claims.confirm(confirmation, peer, operator)
    for transaction in transactions.get_by_keys([payment.transaction_key or ""]).values():
        # If the admin found a different amount from the one in the SMS, they aren't vouching for that SMS.
        if transaction.sender and int(transaction.amount or 0) == payment.received_amount:
            confirm_matches(learning.trust_balances([transaction.transaction_key]))
    return payment


def confirm_balance(sms_id: str, peer: PeerInfo, operator: str) -> None:
    """Trust the balance after a debit for the admin, then confirm what was waiting for it. Raises: DriveRestored."""
    claims.lock_decisions()
    confirm_matches(learning.confirm_balance(sms_id, peer, operator))


def confirm_matches(keys: Collection[str]) -> None:
    """Confirm each open claim for these transactions that passes every check.

    The caller must hold the quota lock.
    """
    settings = forwarder.load()
    rules = settings.rules
    if not (keys and settings.key_digest and rules.confirms):
        return
    # A stored reversal may not have put these transactions on hold yet.
    reversals.apply([], transactions.get_by_keys(keys).values())
    for payment, transaction in _list_confirmable(rules, keys):
        if cap := rules.find_exceeded_cap(
            payment.amount_xaf, payment.currency, transactions.sum_auto_confirmed_today()
        ):
            transactions.hold([transaction], cap, lifted=CAP_HOLDS)
            continue
        transactions.hold([transaction], lifted=CAP_HOLDS)
        confirmation = ClaimConfirmation(
            payment.payment_id,
            transaction.transaction_id,
            int(transaction.amount or 0),
            AmountDifferenceAction.AS_ORDERED,
            claimed_id=payment.operator_reference,
            is_automatic=True,
        )
        # A removed account's claim stays open so that the admin returns the money.
        with suppress(BuyerGone), DATABASE.atomic():
            claims.confirm(confirmation, peer=None, operator="")


def _list_confirmable(rules: ForwarderRules, keys: Collection[str]) -> list[tuple[Payment, ReportedTransaction]]:
    """Return the orders that these transactions pay for, if they pass every check except the caps."""
    pairs = [
        (open_claim, open_claim.transaction)
        for open_claim in claim_lists.open_claims(rules.currency, keys)
        if open_claim.transaction
    ]
    by_number = unclaimed_money.match_by_number(keys) if rules.is_storage_only else {}
    for open_claim in claim_lists.describe_orders(by_number, rules.currency):
        if open_claim.transaction is None and not open_claim.was_refused:
            pairs.append((open_claim, by_number[open_claim.payment.payment_id]))
    return [
        (open_claim.payment, item) for open_claim, item in pairs if can_auto_confirm(open_claim.claimed, item, rules)
    ]


def list_within_caps_again() -> list[str]:
    """Return the keys of claims that no longer exceed a cap, because time has passed or the cap was raised."""
    is_capped = IncomingTransaction.hold.in_([reason.value for reason in CAP_HOLDS])
    capped = transactions.select((IncomingTransaction.payment_id == "") & is_capped)
    if not capped:
        return []
    settings = forwarder.load()
    rules = settings.rules
    if not (settings.key_digest and rules.confirms) or restore_mode.is_restored():
        return []
    confirmed_today = transactions.sum_auto_confirmed_today()
    return [
        transaction.transaction_key
        for payment, transaction in _list_confirmable(rules, [item.transaction_key for item in capped])
        if not rules.find_exceeded_cap(payment.amount_xaf, payment.currency, confirmed_today)
    ]


def confirm_within_caps() -> None:
    overcommit.lock_quotas()
    confirm_matches(list_within_caps_again())
