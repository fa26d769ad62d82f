"""Automatically confirm claims that exactly match a forwarded SMS, if the admin has enabled this.

The confirmation happens in whichever database transaction completes the match: the one for the claim, for the SMS, or
for the confirmation that makes the running balance consistent again. This way a crash can't leave a match unprocessed,
and nothing has to poll.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core.payments.incoming.matching import MatchVerdict
from cloudgrpc.errors import BuyerGone
from cloudgrpc.meta.models import DATABASE
from cloudgrpc.meta.payments import claim_lists, claims, payments
from cloudgrpc.meta.payments.claims import ClaimConfirmation
from cloudgrpc.meta.payments.incoming import forwarder, transactions, wallets

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.meta.payments.models import Payment


def claim(record_claim: Callable[[], Payment]) -> Payment:
    """Record a claim through a call to `claims.claim`, and confirm it if its SMS has already arrived."""
    payment = record_claim()
    confirm_matches([payment.transaction_key or ""])
    return payments.get_payment(payment.payment_id)


def confirm(confirmation: ClaimConfirmation, visitor: PeerInfo, operator: str) -> Payment:
    """Confirm a payment for the admin, then any claims that can now be confirmed automatically.

    The admin's confirmation makes the balance in the payment's SMS trusted, which can verify later messages that
    continue from that balance. See `core.payments.incoming.balances`.
    """
    payment = claims.confirm(confirmation, visitor, operator)
    for transaction in transactions.get_by_keys([payment.transaction_key or ""]).values():
        # If the admin found a different amount from the one in the SMS, they aren't vouching for that SMS.
        if transaction.sender and int(transaction.amount or 0) == payment.received_amount:
            confirm_matches(wallets.vouch_for([transaction.transaction_key]))
    return payment


def confirm_matches(keys: Collection[str]) -> None:
    """Confirm each open claim for these transactions that passes every check.

    The caller must hold the quota lock.
    """
    settings = forwarder.load()
    rules = settings.rules
    if not (keys and settings.key_digest and rules.confirms):
        return
    for open_claim in claim_lists.open_claims(rules.currency, keys):
        payment = open_claim.payment
        transaction = open_claim.transaction
        if transaction is None or open_claim.verdict != MatchVerdict.MATCHED:
            continue
        if transaction.hold or transaction.sender not in rules.senders:
            continue
        if cap := rules.exceeded_cap(payment.amount_xaf, payment.currency, transactions.sum_auto_confirmed_today()):
            transactions.save([replace(transaction, hold=cap)])
            continue
        confirmation = ClaimConfirmation(
            payment.payment_id, payment.operator_reference, payment.amount_xaf, is_automatic=True
        )
        # A removed account's claim stays open so that the admin returns the money.
        with suppress(BuyerGone), DATABASE.atomic():
            claims.confirm(confirmation, visitor=None, operator="")
