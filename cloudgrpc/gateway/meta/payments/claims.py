"""Record transfer claims and the admin's decisions on them. See `core.payments.transfers`.

A transaction ID becomes used once the admin has found the money, which sets `received_amount`. A unique index ensures
that this only happens once per ID. Until then, any number of accounts may claim the ID, so that someone who has seen it
can't lock out the real payer.

A transaction between two networks has two IDs. The payment then takes the admin's ID, and the customer's ID becomes an
alias. Every change takes the quota lock, which serialises requests across all gateways.
"""

from __future__ import annotations

from dataclasses import dataclass
from decimal import Decimal
from typing import TYPE_CHECKING

from msgspec.structs import replace
from peewee import SQL, Expression, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import ClaimRejected
from cloudgrpc.core.accounts.rate_limit import ceil_seconds, per_day
from cloudgrpc.core.monitoring.admin_warnings import ClaimsWaiting
from cloudgrpc.core.payments import reasons, transaction_ids, transfers
from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.incoming.balances import PLACEHOLDER_PREFIX
from cloudgrpc.core.payments.incoming.transactions import (
    PaymentAlarm,
    ReportedTransaction,
    TransactionHoldReason,
    TransactionSource,
)
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import CREDITABLE, OPEN, PaymentState
from cloudgrpc.core.payments.statements.parties import MASK, is_same_number
from cloudgrpc.core.payments.transfers import SaleTerms
from cloudgrpc.errors import (
    BuyerGone,
    ClaimChanged,
    DriveRestored,
    NotClaimable,
    NotClaimed,
    TooManyClaims,
    TooManyPayments,
    TransactionClaimed,
    TransactionUnknown,
    TransactionUsed,
)
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications, overcommit, rate_limits
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments import crediting, payments, plans
from cloudgrpc.gateway.meta.payments.incoming import reversals, transactions
from cloudgrpc.gateway.meta.payments.models import LastClaim, Payment
from cloudgrpc.gateway.meta.payments.payment_changes import change, record

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

# The states are literals, because SQLite only uses the partial index on open payments if the query repeats the index's
# condition.
IS_OPEN_TRANSFER = SQL("state IN ('pending', 'processing')") & (Payment.mode == TRANSFER)
IS_OPEN_CLAIM = IS_OPEN_TRANSFER & (Payment.state == PaymentState.PROCESSING)

_LAST_CLAIM_QUERY = LastClaim.select(LastClaim.claimed_at).where(LastClaim.payment_id == Payment.payment_id)
LAST_CLAIMED_AT = fn.COALESCE(_LAST_CLAIM_QUERY, Payment.claimed_at)


@dataclass(frozen=True)
class ClaimConfirmation:
    """The transaction that the admin found in the statement for a claim."""

    payment_id: str
    transaction_id: str
    received_amount: int
    # A `transfers.AmountDifferenceAction`. Only needed if the amount received differs from the amount ordered.
    difference: str = ""
    # The ID that the customer had claimed when the admin looked, which may be "". If this is set, `transaction_id` may
    # be any transaction. If it's None, `transaction_id` must be the claimed ID.
    claimed_id: str | None = None
    is_automatic: bool = False


def claim(
    caller: Caller,
    payment_id: str,
    transaction_id: str,
    payer: str,
    peer: PeerInfo,
    *,
    sealed_phone: str = "",
    other_id: str = "",
) -> Payment:
    """Record the transaction that a customer says paid for an order, and return the payment.

    A new claim corrects the ID, or reopens a rejected or cancelled payment. Repeating the same claim has no effect.
    `payer` is the name or number that the money came from, or "". `sealed_phone` is that number, encrypted. `other_id`
    is the ID on the customer's own network, if their SMS has two IDs.

    Raises: PaymentUnknown, NotClaimable, TransactionUsed, TransactionClaimed, TooManyClaims, TooManyPayments.
    """
    overcommit.lock_quotas()
    payment = payments.get_own_payment(caller, payment_id)
    # The money was matched by the payer's number while they were still typing the ID.
    if (
        payment.mode == TRANSFER
        and payment.state == PaymentState.COMPLETED
        and payment.phone
        and not payment.claim_count
    ):
        return payment
    keeps_number = bool(payment.phone) and (not payer or (MASK not in payer and is_same_number(payer, payment.payer)))
    if keeps_number:
        payer, sealed_phone = payment.payer, payment.sealed_phone
    # A claim without an ID gets a key that can't match any transaction or any other claim.
    key = transaction_ids.make_key(transaction_id) or f"-{payment_id}"
    is_waiting = payment.state == PaymentState.PROCESSING
    has_nothing_to_correct = payment.completed_at or (is_waiting and payment.payer == payer)
    if payment.transaction_key == key and has_nothing_to_correct:
        return payment
    # The customer can correct an open claim however old it is, because the delay is on the admin's side.
    is_expired = not is_waiting and payment.created_at < confirmed_now() - transfers.CLAIMABLE_US
    if not _is_undecided(payment) or is_expired:
        raise NotClaimable
    other_key = transaction_ids.make_key(other_id)
    _check_unused(key, transaction_id)
    _check_unused(other_key, other_id)
    _check_limits(payment, key, transaction_id)
    if not payment.is_gift:
        _cancel_other_order(payment)
    regains_extension = not is_waiting and plans.qualifies_for_extension(payment)
    change(
        payment_id,
        Payment.mode == TRANSFER,
        kinds.PaymentClaimed,
        peer=peer,
        state=PaymentState.PROCESSING,
        operator_reference=transaction_id,
        transaction_key=key,
        payer=payer,
        phone=payment.phone if keeps_number else "",
        sealed_phone=sealed_phone,
        # A correction keeps the original claim time, so that a renewal still counts as claimed on time.
        claimed_at=payment.claimed_at if is_waiting or regains_extension else now(),
        claim_count=payment.claim_count + 1,
        reason="",
    )
    LastClaim.delete().where(LastClaim.payment_id == payment_id).execute()
    LastClaim.create(payment_id=payment_id, claimed_at=now(), other_key=other_key)
    if regains_extension:
        plans.settle(payment.account_id)
    return payments.get_payment(payment_id)


def find_second_payment(caller: Caller, payment_id: str, claimed_ids: list[str]) -> str:
    """Return the ID of the different, unused transaction that a customer has submitted for a paid order, or "".

    Run this in its own transaction. A guess must count against the rate limit even if the claim is then rejected,
    because anyone who finds an unused ID can claim its money.

    Raises: PaymentUnknown, TooManyPayments.
    """
    payment = payments.get_own_payment(caller, payment_id)
    keys = [key for key in map(transaction_ids.make_key, claimed_ids) if key]
    is_paid = payment.mode == TRANSFER and payment.state == PaymentState.COMPLETED
    if not (is_paid and keys) or transactions.find_payment_ids(keys):
        return ""
    _count_claim(payment)
    own_confirmations = [
        item for item in transactions.list_unlisted_confirmations() if item.account_id == payment.account_id
    ]
    for transaction in filter(None, map(transactions.find, keys)):
        if transaction.is_available and not matching.find_earlier_use(transaction, own_confirmations):
            return transaction.transaction_id
    return ""


def _is_undecided(payment: Payment) -> bool:
    """Return whether a payment is a transfer that the admin has neither credited nor refunded."""
    return bool(payment.mode == TRANSFER and payment.received_amount is None)


def open_claims_warning(url: str) -> ClaimsWaiting | None:
    """Return the admin warning about open claims, or None if there are none. `url` links to the list."""
    totals = fn.COUNT(SQL("*")), fn.SUM(Payment.amount_xaf), fn.MAX(LAST_CLAIMED_AT)
    by_currency = sorted(
        rows(Payment.select(Payment.currency, *totals).where(IS_OPEN_CLAIM).group_by(Payment.currency))
    )
    if not by_currency:
        return None
    currencies, counts, sums, newest = zip(*by_currency, strict=True)
    owed = dict(zip(currencies, map(int, sums), strict=True))
    return ClaimsWaiting(count=sum(counts), totals=owed, url=url, latest_at=max(newest))


def confirm(confirmation: ClaimConfirmation, peer: PeerInfo | None, operator: str) -> Payment:
    """Credit a transfer whose money has been found, reject competing claims, and return the payment.

    This also works for a rejected or cancelled transfer. Repeating a confirmation has no effect.

    Raises: PaymentUnknown, NotClaimed, ClaimChanged, TransactionUsed, AmountDiffers, CannotProrate, BuyerGone,
    DriveRestored.
    """
    payment = _lock_transfer(confirmation.payment_id)
    payment_id = payment.payment_id
    key = transaction_ids.make_key(confirmation.transaction_id)
    is_already_confirmed = (
        payment.state == PaymentState.COMPLETED and transactions.find_payment_ids([key]).get(key) == payment_id
    )
    if is_already_confirmed and payment.received_amount == confirmation.received_amount:
        return payment
    _check_claim(payment, confirmation)
    _check_unused(key, confirmation.transaction_id)
    # Money that has since been refunded or returned can be reported late too.
    awaits_report = any(item.payment_id == payment_id for item in transactions.list_unlisted_confirmations())
    if payment.state == PaymentState.COMPLETED or (awaits_report and transactions.find(key)):
        _mark_used(payment, confirmation)
        record(payment, kinds.PaymentAttached, peer=peer, operator=operator)
        return payment
    if not _is_undecided(payment):
        raise TransactionUsed(transaction_id=payment.operator_reference)

    ordered = SaleTerms(payment.amount_xaf, payment.price_xaf, payment.days)
    sale = transfers.calculate_sale(ordered, confirmation.received_amount, confirmation.difference, payment.currency)
    _mark_used(payment, confirmation)
    change(
        payment_id,
        Payment.mode == TRANSFER,
        kinds.PaymentAutoConfirmed if confirmation.is_automatic else kinds.PaymentConfirmed,
        peer=peer,
        operator=operator,
        state=PaymentState.PROCESSING if payment.state == PaymentState.PENDING else payment.state,
        claimed_at=payment.claimed_at or now(),
        amount_xaf=sale.amount,
        price_xaf=sale.price,
        days=sale.days,
    )
    if not crediting.complete(payment_id, payment.account_id):
        # Raising rolls back the database transaction, so the ID isn't marked as used.
        raise BuyerGone
    return payments.get_payment(payment_id)


def _check_claim(payment: Payment, confirmation: ClaimConfirmation) -> None:
    """Check that the customer hasn't changed the ID since the admin saw it.

    Raises: NotClaimed, ClaimChanged.
    """
    seen_id = confirmation.claimed_id
    if seen_id is None:
        if not payment.operator_reference:
            raise NotClaimed
        seen_id = confirmation.transaction_id
    if transaction_ids.make_key(seen_id) != transaction_ids.make_key(payment.operator_reference):
        raise ClaimChanged(transaction_id=payment.operator_reference)


def _mark_used(payment: Payment, confirmation: ClaimConfirmation) -> None:
    """Mark every ID of a payment's transaction as used, and reject other claims for those IDs."""
    payment_id = payment.payment_id
    key = transaction_ids.make_key(confirmation.transaction_id)
    claimed_key = transaction_ids.make_key(payment.operator_reference)
    written_id = payment.operator_reference if key == claimed_key else confirmation.transaction_id
    amount = Decimal(confirmation.received_amount)
    typed = ReportedTransaction(key, written_id, TransactionSource.TYPED, amount, payment.currency, created_at=now())
    transaction = transactions.find(key) or typed
    if _is_undecided(payment):
        Payment.update(
            transaction_key=transaction.transaction_key,
            operator_reference=transaction.transaction_id,
            received_amount=confirmation.received_amount,
        ).where(Payment.payment_id == payment_id).execute()

    keys = {key, transaction.transaction_key, transaction.other_key}
    # Mark the IDs that the customer entered as used too, unless they identify a stored incoming transaction. If that's
    # a different transaction, it's someone else's money.
    customer_keys = {claimed_key, _find_uncontested_other_key(payment)}
    is_disputable = claimed_key not in keys - {""}
    # After an automatic match by number, no one has checked those IDs. They may be another payer's whose SMS is late.
    if not (confirmation.is_automatic and is_disputable):
        keys |= customer_keys - transactions.get_by_keys(customer_keys).keys()
    transactions.add_aliases(payment_id, keys)

    used = replace(
        transaction,
        payment_id=payment_id,
        is_disputable=is_disputable,
        auto_confirmed_at=now() if confirmation.is_automatic else None,
    )
    # A statement will list this transaction under its real ID, which we don't know.
    if used.transaction_id.startswith(PLACEHOLDER_PREFIX):
        used = replace(used, source=TransactionSource.TYPED, created_at=now())
    # An admin or script that only entered the ID won't have seen that the transaction was reversed.
    if used.is_reversed:
        used = used.with_alarm(PaymentAlarm.REVERSED)
    transactions.save([used])
    reversals.apply([], [used])

    is_rival = Payment.transaction_key.in_(list(keys)) & (Payment.payment_id != payment_id)
    for conflicting in list(Payment.select().where(is_rival, Payment.state == PaymentState.PROCESSING)):
        _reject(conflicting, reasons.TransactionAlreadyUsed())


def _find_uncontested_other_key(payment: Payment) -> str:
    """Return the key of the second ID in the customer's SMS, or "".

    No one has verified this ID, so it must not cause another customer's claim to be rejected.
    """
    last_claim = LastClaim.get_or_none(LastClaim.payment_id == payment.payment_id)
    key: str = last_claim.other_key if last_claim else ""
    is_rival_claim = (Payment.transaction_key == key) & (Payment.account_id != payment.account_id)
    return "" if Payment.select().where(IS_OPEN_CLAIM & is_rival_claim).exists() else key


def reject(
    payment_id: str, reason: str, returned_amount: int, peer: PeerInfo, operator: str, *, transaction_id: str = ""
) -> Payment:
    """Reject a claim, tell the customer why, and return the payment.

    `reason` is "" if the money wasn't found. A `returned_amount` above 0 means that the money did arrive and the admin
    is refunding it. Its ID is then marked as used, because it stays in the statement and could otherwise be claimed
    again. `transaction_id` is the ID in the statement, if that differs from the claimed ID.

    Raises: PaymentUnknown, NotClaimed, TransactionUsed, DriveRestored.
    """
    payment = _lock_transfer(payment_id)
    found_id = transaction_id or payment.operator_reference
    if not payment.transaction_key or (returned_amount and not found_id):
        raise NotClaimed
    if payment.state == PaymentState.FAILED and (payment.received_amount or 0) == returned_amount:
        return payment
    if not _is_undecided(payment):
        raise TransactionUsed(transaction_id=payment.operator_reference)

    if returned_amount:
        _check_unused(transaction_ids.make_key(found_id), found_id)
        _mark_used(payment, ClaimConfirmation(payment_id, found_id, returned_amount))
        failure = reasons.MoneyReturned(amount=returned_amount, currency=payment.currency, reason=reason)
        _reject(payment, failure, peer, operator)
    else:
        _reject(payment, reasons.ClosedByAdmin(reason=reason) if reason else reasons.NotInStatement(), peer, operator)
        # Put the forwarded SMS for this ID on hold. Otherwise, if the SMS was forged, the customer could override the
        # rejection by claiming it again and having it confirmed automatically.
        listed = transactions.get_by_keys([payment.transaction_key]).values()
        transactions.hold([item for item in listed if item.sender], TransactionHoldReason.REFUSED)
    return payments.get_payment(payment_id)


def exclude(transaction_id: str, peer: PeerInfo, operator: str) -> None:
    """Mark an unused transaction as not for storage, so that no claim matches it.

    Raises: TransactionUnknown, TransactionUsed, DriveRestored.
    """
    lock_decisions()
    transaction = transactions.find(key) if (key := transaction_ids.make_key(transaction_id)) else None
    if transaction is None:
        raise TransactionUnknown
    _check_unused(transaction.transaction_key, transaction.transaction_id)
    if transaction.hold != TransactionHoldReason.EXCLUDED:
        transactions.hold([transaction], TransactionHoldReason.EXCLUDED)
        event = kinds.TransactionExcluded(reference=transaction.transaction_id)
        events.record(event, peer=peer, operator=operator)


def list_stale_orders(currency: str, limit: int) -> list[str]:
    """Return the unclaimed orders that have expired or aren't in `currency`, the server's current currency.

    A customer with an open order is shown that order instead of a new one, so it must not outlive its currency. Orders
    don't expire while the server's clock is unconfirmed.
    """
    return _list_stale_orders(confirmed_now() - transfers.ORDER_TTL_US, currency, limit)


@prepared.rows(str)
def _list_stale_orders(created_before: int, currency: str, limit: int) -> ModelSelect[Payment]:
    has_expired = Payment.created_at < created_before
    is_stale = (Payment.state == PaymentState.PENDING) & (has_expired | (Payment.currency != currency))
    return Payment.select(Payment.payment_id).where(IS_OPEN_TRANSFER & is_stale).limit(limit)


def cancel_order(payment_id: str) -> None:
    """Cancel an order unless it has been claimed. The customer can still claim it afterwards."""
    change(payment_id, Payment.state == PaymentState.PENDING, kinds.PaymentCancelled, state=PaymentState.CANCELLED)


def lock_decisions() -> None:
    """Take the lock that guards adding transactions to the list and using them. Raises: DriveRestored."""
    overcommit.lock_quotas()
    # Until the journal is replayed, a restored database may not know that an ID has been used.
    if restore_mode.is_restored():
        raise DriveRestored


def _lock_transfer(payment_id: str) -> Payment:
    """Lock and return a transfer that is about to be confirmed or rejected.

    Raises: PaymentUnknown, NotClaimed, DriveRestored.
    """
    lock_decisions()
    # The account is locked before its payment, as in `crediting.complete`, to avoid a deadlock.
    locked(Account.select().where(Account.account_id == payments.get_payment(payment_id).account_id)).execute()
    payment = payments.get_payment(payment_id)
    if payment.mode != TRANSFER:
        raise NotClaimed
    return payment


def _check_unused(key: str, transaction_id: str) -> None:
    if key and transactions.find_payment_ids([key]):
        raise TransactionUsed(transaction_id=transaction_id)


def _check_limits(payment: Payment, key: str, transaction_id: str) -> None:
    """Check that the customer may make another claim, and count it against their rate limit."""
    others = list(Payment.select().where(IS_OPEN_CLAIM & _is_sibling_payment(payment)))
    if any(other.transaction_key == key for other in others):
        raise TransactionClaimed(transaction_id=transaction_id)
    # The table only allows each customer one open claim per tier for their own account. Gifts have no such limit.
    own_tier_ids = [other.tier_id for other in others if not other.is_gift]
    has_same_tier_claim = not payment.is_gift and payment.tier_id in own_tier_ids
    if len(others) >= transfers.MAX_OPEN_CLAIMS or has_same_tier_claim:
        raise TooManyClaims
    _count_claim(payment)


def _count_claim(payment: Payment) -> None:
    if wait_us := rate_limits.take([per_day(f"claims of {payment.account_id}", transfers.CLAIMS_PER_DAY)]):
        raise TooManyPayments(seconds=ceil_seconds(wait_us))


def _cancel_other_order(payment: Payment) -> None:
    """Cancel a later order for the same tier, because only one can be open and the customer paid this one."""
    is_same_product = payments.is_same_product(payment.tier_id, is_gift=False)
    is_conflicting = _is_sibling_payment(payment) & is_same_product & Payment.state.in_(OPEN)
    for other in list(Payment.select().where(is_conflicting, Payment.mode == TRANSFER)):
        cancel_order(other.payment_id)


def _is_sibling_payment(payment: Payment) -> Expression:
    return (Payment.account_id == payment.account_id) & (Payment.payment_id != payment.payment_id)


def _reject(
    payment: Payment, failure: reasons.PaymentFailureReason, peer: PeerInfo | None = None, operator: str = ""
) -> None:
    account = locked(Account.select().where(Account.account_id == payment.account_id, Account.root_id != "")).first()
    change(
        payment.payment_id,
        Payment.state.in_(CREDITABLE),
        kinds.PaymentRejected,
        peer=peer,
        operator=operator,
        state=PaymentState.FAILED,
        reason=failure,
    )
    if account is None:
        return
    notification = ClaimRejected(
        transaction_id=payment.operator_reference,
        is_missing=isinstance(failure, reasons.NotInStatement),
        is_used=isinstance(failure, reasons.TransactionAlreadyUsed),
        returned_amount=failure.amount if isinstance(failure, reasons.MoneyReturned) else 0,
        currency=payment.currency,
        reason=failure.reason,
    )
    notifications.add(account.email, notification)
    # The claim may have been extending an expired plan.
    if payment.days:
        plans.settle(payment.account_id)
