"""Store the running balances of the admin's mobile money accounts. See `core.payments.incoming.balances`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.payments.incoming.balances import RunningBalance
from cloudgrpc.core.payments.incoming.reports import TransactionReport
from cloudgrpc.core.payments.incoming.transactions import TransactionHoldReason
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments.incoming import recording, transactions
from cloudgrpc.gateway.meta.payments.models import Wallet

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

    def list_payments(self, changes: Sequence[BalanceChange], learned_ids: Collection[str]) -> None:
        """Store any payments in these steps that weren't recognised on arrival. Their payer details weren't kept."""
        credit_steps = {change.transaction_key: change for change in changes if change.transaction_id}
        known = transactions.get_by_keys(credit_steps)
        unlisted = []
        for key in credit_steps.keys() - known.keys():
            transaction = credit_steps[key].to_transaction(self.sender, learned_ids, now())
            if self.balance.may_have_returned(credit_steps[key], chain=(), learned_ids=learned_ids):
                transaction = transaction.with_holds(TransactionHoldReason.RETURNED)
            unlisted.append(transaction)
        if unlisted:
            recording.store(TransactionReport(unlisted, reversals=[]))


def load(sender: str, sim: str) -> LoadedWallet:
    row = Wallet.get_or_none(Wallet.sender == sender, Wallet.sim == sim)
    return LoadedWallet(sender, sim, _DECODER.decode(row.running_balance) if row else RunningBalance())


def load_all() -> list[LoadedWallet]:
    return [LoadedWallet(row.sender, row.sim, _DECODER.decode(row.running_balance)) for row in Wallet.select()]


def release(verified: Sequence[BalanceChange], learned_ids: Collection[str]) -> list[str]:
    """Lift the holds that these verified steps settle, and return the keys of their transactions."""
    lift_layout_holds([change for change in verified if change.layout_id in learned_ids])
    return _lift_holds(verified, TransactionHoldReason.BALANCE)


def lift_layout_holds(verified: Sequence[BalanceChange]) -> list[str]:
    return _lift_holds(verified, TransactionHoldReason.UNKNOWN_LAYOUT)


def _lift_holds(verified: Sequence[BalanceChange], reason: TransactionHoldReason) -> list[str]:
    amounts = {change.transaction_key: change.amount for change in verified if change.transaction_key}
    listed = transactions.get_by_keys(amounts)
    transactions.hold([item for key, item in listed.items() if amounts[key] in {None, item.amount}], lifted=[reason])
    return list(amounts)


def list_unconfirmed_debits() -> list[tuple[str, BalanceChange]]:
    """Return the debits whose balance the admin needs to confirm, each with its SMS sender."""
    return [(wallet.sender, debit) for wallet in load_all() if (debit := wallet.balance.find_unconfirmed_debit())]


def list_keys_before_first_balance() -> set[str]:
    """Return the keys of the transactions that can't be checked, because their wallet has no trusted balance yet."""
    new_wallets = [wallet for wallet in load_all() if wallet.balance.trusted is None]
    return {change.transaction_key for wallet in new_wallets for change in wallet.balance.waiting}


def measure_gaps(listed: Iterable[ReportedTransaction]) -> dict[str, Decimal]:
    """Return the unexplained balance change before each transaction that has a `BALANCE` hold, by transaction key."""
    keys = {transaction.transaction_key for transaction in listed if transaction.hold == TransactionHoldReason.BALANCE}
    if not keys:
        return {}
    return {
        change.transaction_key: gap
        for wallet in load_all()
        for change in reversed(wallet.balance.waiting)
        if change.transaction_key in keys and (gap := wallet.balance.measure_gap(change))
    }
