"""Learn the SMS layouts and trust the balances of payments that the admin has confirmed as genuine."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.payments.incoming.balances import UNLEARNABLE
from cloudgrpc.core.payments.incoming.forwarder import CONFIRMATIONS_TO_LEARN, MAX_LEARNED_LAYOUTS, LearnedLayout
from cloudgrpc.core.payments.incoming.transactions import (
    TransactionHoldReason,
    TransactionSource,
)
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments.incoming import forwarder, transactions, wallets
from cloudgrpc.gateway.meta.payments.models import IncomingTransaction, Payment

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.core.payments.incoming.balances import BalanceChange, RunningBalance
    from cloudgrpc.gateway.meta.payments.incoming.wallets import LoadedWallet


def trust_balances(keys: Collection[str]) -> list[str]:
    """Trust these transactions' SMS messages, and return the keys of the transactions verified as a result."""
    released = []
    for wallet in wallets.load_all():
        balance = wallet.balance
        vouched_keys = set(keys)
        for layout_id in {change.layout_id for change in balance.steps if change.transaction_key in keys}:
            if confirmed := _learn_layout(wallet, layout_id):
                vouched_keys.update(change.transaction_key for change in confirmed)
                released += wallets.lift_layout_holds(
                    [change for change in balance.verified if change.layout_id == layout_id]
                )
                _hold_for_balance([change for change in balance.waiting if change.layout_id == layout_id])
        learned_ids = forwarder.load().list_layout_ids(wallet.sender)
        chain = balance.trust_balances(vouched_keys, learned_ids)
        wallet.save()
        wallet.list_payments(chain, learned_ids)
        released += wallets.release(chain, learned_ids)
    return released


def confirm_balance(sms_id: str, peer: PeerInfo, operator: str) -> list[str]:
    """Trust the balance after a debit with an unstated fee, and return the keys of the transactions it releases."""
    released = []
    for wallet in wallets.load_all():
        debit = wallet.balance.find_unconfirmed_debit()
        if debit is None or debit.sms_id != sms_id:
            continue
        learned_ids = forwarder.load().list_layout_ids(wallet.sender)
        covered = [change for change in wallet.balance.verified if (change.amount or 0) <= (debit.unnamed_fee or 0)]
        chain = wallet.balance.trust_debit(debit)
        wallet.save()
        wallet.list_payments(chain, learned_ids)
        released += wallets.release([*covered, *chain], learned_ids)
        events.record(kinds.BalanceConfirmed(sender=wallet.sender), peer=peer, operator=operator)
    return released


def _learn_layout(wallet: LoadedWallet, layout_id: str) -> list[BalanceChange]:
    """Learn a layout if enough of its payments are confirmed, and return their steps. Otherwise, return []."""
    settings = forwarder.load()
    is_full = len(settings.layouts) >= MAX_LEARNED_LAYOUTS
    if is_full or layout_id in {"", UNLEARNABLE, *settings.list_layout_ids(wallet.sender)}:
        return []
    by_witness = _group_confirmed(wallet.balance, layout_id)
    confirmed = [change for changes in by_witness.values() for change in changes]
    layout = max((change.layout for change in confirmed), default="")
    if len(by_witness) < CONFIRMATIONS_TO_LEARN or not layout:
        return []
    forwarder.set_layouts((*settings.layouts, LearnedLayout(layout_id, wallet.sender, layout, now())))
    events.record(kinds.SmsLayoutLearned(sender=wallet.sender))
    return confirmed


def _group_confirmed(balance: RunningBalance, layout_id: str) -> dict[str, list[BalanceChange]]:
    """Return a layout's confirmed steps, grouped by customer so that one customer can't teach us a layout.

    A transaction in a statement doesn't depend on any customer's word, so it forms its own group.
    """
    readings = Counter(change.sms_id for change in balance.steps if change.transaction_key)
    steps = {
        change.transaction_key: change
        for change in balance.steps
        if change.layout_id == layout_id and (readings[change.sms_id] == 1 or balance.is_linked(change))
    }
    used_by = transactions.find_payment_ids({change.possible_key for change in steps.values()} - {""})
    groups = defaultdict(list)
    for key, transaction in transactions.get_by_keys(steps).items():
        if transaction.amount is None or transaction.amount != steps[key].amount or transaction.is_reversed:
            continue
        # A code that may be a note only counts as the ID if the customer also claimed it as their ID.
        if steps[key].possible_key and used_by.get(steps[key].possible_key) != transaction.payment_id:
            continue
        if transaction.source == TransactionSource.STATEMENT:
            groups[key].append(steps[key])
        elif transaction.payment_id and transaction.auto_confirmed_at is None:
            payment = Payment.get_by_id(transaction.payment_id)
            if payment.state == PaymentState.COMPLETED and payment.received_amount == int(transaction.amount):
                groups[payment.account_id].append(steps[key])
    return groups


def _hold_for_balance(waiting: list[BalanceChange]) -> None:
    listed = transactions.get_by_keys(change.transaction_key for change in waiting).values()
    transactions.hold(listed, TransactionHoldReason.BALANCE, lifted=[TransactionHoldReason.UNKNOWN_LAYOUT])


def remove_layout(layout_id: str, peer: PeerInfo, operator: str) -> None:
    """Forget a learned layout, and put unused payments on hold if their SMS may have used it."""
    overcommit.lock_quotas()
    layouts = forwarder.load().layouts
    senders = [layout.sender for layout in layouts if layout.layout_id == layout_id]
    if not senders:
        return
    forwarder.revoke_layout(layout_id)
    for wallet in wallets.load_all():
        wallet.balance.forget_layout(layout_id)
        wallet.save()
    # Only built-in layouts set `network`, so payments with a learned layout have none.
    unused = transactions.select(
        (IncomingTransaction.payment_id == "")
        & IncomingTransaction.sender.in_(senders)
        & (IncomingTransaction.network == "")
    )
    transactions.hold(unused, TransactionHoldReason.UNKNOWN_LAYOUT)
    events.record(kinds.SmsLayoutRemoved(sender=", ".join(senders)), peer=peer, operator=operator)
