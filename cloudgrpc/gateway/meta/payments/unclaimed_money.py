"""Find the open orders that unclaimed money may pay for. See `core.payments.incoming.payer_numbers`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.payments.incoming import payer_numbers
from cloudgrpc.core.payments.incoming.matching import MAX_PREPAYMENT_US
from cloudgrpc.core.payments.incoming.payer_numbers import OpenOrder
from cloudgrpc.core.payments.incoming.transactions import TransactionHoldReason
from cloudgrpc.core.payments.offers import REAL_MODES
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.payments import claims
from cloudgrpc.gateway.meta.payments.incoming import transactions, wallets
from cloudgrpc.gateway.meta.payments.models import IncomingTransaction, Payment

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from peewee import ColumnBase

    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction


def list_suggestions() -> dict[str, list[ReportedTransaction]]:
    """Map the ID of each unclaimed order that may have been paid to the transactions that fit it."""
    pending = Payment.select(Payment.payment_id).where(claims.IS_OPEN_TRANSFER, Payment.state == PaymentState.PENDING)
    pending_ids = {payment_id for (payment_id,) in rows(pending)}
    if not pending_ids:
        return {}
    orders = _list_orders()
    suggestions = payer_numbers.suggest(orders, _list_unclaimed(orders, transactions.MAX_LISTED))
    return {payment_id: matches for payment_id, matches in suggestions.items() if payment_id in pending_ids}


def list_without_order() -> list[ReportedTransaction]:
    """Return the forwarded money that is still available, unclaimed and not suggested for any open order."""
    forwarded = _select_unclaimed(IncomingTransaction.sender != "", transactions.MAX_LISTED)
    suggested = {item for matches in payer_numbers.suggest(_list_orders(), forwarded).values() for item in matches}
    return [item for item in forwarded if item.is_available and item not in suggested]


def match_by_number(keys: Collection[str]) -> dict[str, ReportedTransaction]:
    """Return those of these transactions whose payer's number identifies an order, by the order's payment ID."""
    orders = _list_orders()
    unclaimed = _list_unclaimed(orders)
    candidates = [item for item in unclaimed if item.transaction_key in keys]
    if not candidates:
        return {}
    sent_at = {
        change.transaction_key: change.sent_at for wallet in wallets.load_all() for change in wallet.balance.verified
    }
    matches = {}
    for item in candidates:
        used_numbers = _list_used_numbers()
        order = payer_numbers.find_certain_order(
            item, sent_at.get(item.transaction_key, 0), orders, unclaimed, used_numbers
        )
        is_rival = (Payment.transaction_key == item.other_key) & claims.IS_OPEN_CLAIM
        if order and not Payment.select().where(is_rival, Payment.payment_id != order.payment_id).exists():
            matches[order.payment_id] = item
    return matches


def _list_orders() -> list[OpenOrder]:
    return [
        OpenOrder(
            row.payment_id, row.account_id, row.amount_xaf, row.currency, row.created_at, row.payer, bool(row.phone)
        )
        for row in Payment.select().where(claims.IS_OPEN_TRANSFER)
    ]


def _list_unclaimed(orders: list[OpenOrder], limit: int | None = None) -> list[ReportedTransaction]:
    if not orders:
        return []
    is_recent = IncomingTransaction.created_at >= min(order.ordered_at for order in orders) - MAX_PREPAYMENT_US
    return _select_unclaimed(is_recent, limit)


def _select_unclaimed(condition: ColumnBase, limit: int | None) -> list[ReportedTransaction]:
    claimed = Payment.select(Payment.transaction_key).where(
        claims.IS_OPEN_CLAIM, Payment.transaction_key.is_null(False)
    )
    is_unclaimed = (IncomingTransaction.payment_id == "") & IncomingTransaction.transaction_key.not_in(claimed)
    is_usable = ~IncomingTransaction.is_reversed & (IncomingTransaction.hold != TransactionHoldReason.EXCLUDED)
    return transactions.select(is_unclaimed & is_usable & condition, limit)


def _list_used_numbers() -> Iterator[tuple[str, str]]:
    """Yield each account ID with the numbers that it has given or paid from. Campay's are masked."""
    given = Payment.select(Payment.account_id, Payment.payer, Payment.phone).where(Payment.mode.in_(list(REAL_MODES)))
    for account_id, payer, masked_phone in rows(given.distinct()):
        yield account_id, payer or masked_phone
    paid = Payment.select(Payment.account_id, IncomingTransaction.payer_number)
    yield from rows(paid.join(IncomingTransaction, on=IncomingTransaction.payment_id == Payment.payment_id))
