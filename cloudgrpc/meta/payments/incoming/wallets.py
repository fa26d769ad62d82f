"""Store the running balances of the admin's mobile money accounts. See `core.payments.incoming.balances`.

Each function releases the held transactions that are now consistent with the balance, and returns their keys.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from cloudgrpc.core.payments.incoming.balances import RunningBalance
from cloudgrpc.core.payments.incoming.transactions import TransactionHoldReason
from cloudgrpc.meta.payments.incoming import transactions
from cloudgrpc.meta.payments.models import Wallet

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from cloudgrpc.core.payments.incoming.balances import BalanceChange

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(RunningBalance)


def add_step(sender: str, sim: str, step: BalanceChange) -> list[str]:
    Wallet.insert(sender=sender, sim=sim, running_balance="{}").on_conflict_ignore().execute()
    wallet = Wallet.get(Wallet.sender == sender, Wallet.sim == sim)
    return _update_balance(wallet, lambda balance: balance.add(step))


def vouch_for(keys: Collection[str]) -> list[str]:
    """Trust the balances reported in these transactions' SMS messages."""
    return [
        key
        for wallet in list(Wallet.select())
        for key in _update_balance(wallet, lambda balance: balance.vouch_for(keys))
    ]


def _update_balance(wallet: Wallet, change: Callable[[RunningBalance], list[str]]) -> list[str]:
    balance = _DECODER.decode(wallet.running_balance)
    consistent_keys = change(balance)
    wallet.running_balance = msgspec.json.encode(balance).decode()
    wallet.save()
    consistent = transactions.get_by_keys(consistent_keys).values()
    transactions.save(
        [
            replace(transaction, hold="")
            for transaction in consistent
            if transaction.hold == TransactionHoldReason.BALANCE
        ]
    )
    return consistent_keys
