"""Store the running balances of the admin's mobile money accounts. See `core.payments.incoming.balances`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from cloudgrpc.core.payments.incoming.balances import RunningBalance
from cloudgrpc.core.payments.incoming.reports import TransactionReport
from cloudgrpc.core.payments.incoming.transactions import TransactionHoldReason
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments.incoming import recording, transactions
from cloudgrpc.meta.payments.models import Wallet

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence
    from decimal import Decimal

    from cloudgrpc.core.payments.incoming.balances import BalanceChange
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(RunningBalance)


@dataclass(frozen=True)
class LoadedWallet:
    sender: str
    sim: str
    balance: RunningBalance

    def save(self) -> None:
        encoded = msgspec.json.encode(self.balance).decode()
        Wallet.insert(sender=self.sender, sim=self.sim, running_balance=encoded).on_conflict_ignore().execute()
        is_outdated = (Wallet.sender == self.sender) & (Wallet.sim == self.sim) & (Wallet.running_balance != encoded)
        Wallet.update(running_balance=encoded).where(is_outdated).execute()

    def list_payments(self, steps: Sequence[BalanceChange], learned_ids: Collection[str]) -> None:
        """Store any payments in these steps that weren't recognised on arrival. Their payer details weren't kept."""
        credit_steps = {step.transaction_key: step for step in steps if step.transaction_id}
        known = transactions.get_by_keys(credit_steps)
        unlisted = []
        for key in credit_steps.keys() - known.keys():
            transaction = credit_steps[key].to_transaction(self.sender, learned_ids, now())
            if self.balance.may_have_returned(credit_steps[key], chain=(), learned_ids=learned_ids):
                transaction = replace(transaction, hold=TransactionHoldReason.RETURNED)
            unlisted.append(transaction)
        if unlisted:
            recording.store(TransactionReport(unlisted, reversals=[]))


def load(sender: str, sim: str) -> LoadedWallet:
    row = Wallet.get_or_none(Wallet.sender == sender, Wallet.sim == sim)
    return LoadedWallet(sender, sim, _DECODER.decode(row.running_balance) if row else RunningBalance())


def load_all() -> list[LoadedWallet]:
    return [LoadedWallet(row.sender, row.sim, _DECODER.decode(row.running_balance)) for row in Wallet.select()]


def release(verified: Iterable[BalanceChange], learned_ids: Collection[str]) -> list[str]:
    """Release the transactions of the verified steps that have a known layout, and return their keys."""
    steps = {
        step.transaction_key: step for step in verified if step.transaction_key and step.has_known_layout(learned_ids)
    }
    released = []
    for key, transaction in transactions.get_by_keys(steps).items():
        step = steps[key]
        was_learned = bool(step.layout_id) and transaction.hold == TransactionHoldReason.UNKNOWN_LAYOUT
        is_waiting = was_learned or transaction.hold == TransactionHoldReason.BALANCE
        if is_waiting and step.amount in {None, transaction.amount}:
            released.append(replace(transaction, hold=""))
    transactions.save(released)
    return list(steps)


def measure_gaps(listed: Iterable[ReportedTransaction]) -> dict[str, Decimal]:
    """Return the unexplained balance change before each transaction that has a `BALANCE` hold, by transaction key."""
    keys = {transaction.transaction_key for transaction in listed if transaction.hold == TransactionHoldReason.BALANCE}
    if not keys:
        return {}
    return {
        step.transaction_key: gap
        for wallet in load_all()
        for step in reversed(wallet.balance.waiting)
        if step.transaction_key in keys and (gap := wallet.balance.measure_gap(step))
    }
