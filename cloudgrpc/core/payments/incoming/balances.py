"""Check forwarded SMS messages against the running balance of the admin's account, which a forger doesn't know.

Each SMS is a step from one balance to the next. A step is verified if it starts at exactly the trusted balance, and its
closing balance then becomes the trusted balance. A step that doesn't match changes nothing, so one forged SMS can't set
up a second. It's kept waiting instead, because the previous SMS may just be late. The chain of trust starts, or resumes
after a lost SMS, at a step that the admin or their statement vouches for.
"""

from __future__ import annotations

from decimal import Decimal  # noqa: TC003  # msgspec reads the annotation at run time
from typing import TYPE_CHECKING

from msgspec import Struct, field

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.payments.statements.entries import StatementEntryKind

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.core.payments.statements.entries import Entry

MAX_WAITING_STEPS = 200

# The window within which a mobile network may send two SMS messages out of order. A step never matches if it was sent
# more than this long before the step it would follow, so a forger can't guess a balance and wait for it to come true.
REORDERING_US = 300 * SECOND_US

# The directions in which each kind of SMS can move the balance: 1 for up and -1 for down. A reversal can undo a payment
# in either direction. An unclear SMS could be about a deposit or a purchase.
SIGNS = {
    StatementEntryKind.RECEIVED: (1,),
    StatementEntryKind.PAID_OUT: (-1,),
    StatementEntryKind.REVERSAL: (-1, 1),
    StatementEntryKind.UNCLEAR: (-1, 1),
}


class BalanceChange(Struct, frozen=True):
    """A change in the balance. `before` has each possible opening balance, as an SMS doesn't say who paid the fee."""

    before: frozenset[Decimal]
    after: Decimal
    sent_at: int
    # Empty unless money was received.
    transaction_key: str


def step_from_entry(entry: Entry, sent_at: int) -> BalanceChange | None:
    """Return the balance change that an SMS reports, or None if it doesn't report one."""
    if entry.amount is None or entry.balance is None or entry.kind not in SIGNS:
        return None
    before = {entry.balance - sign * entry.amount + fee for sign in SIGNS[entry.kind] for fee in (0, entry.fee)}
    return BalanceChange(
        frozenset(before), entry.balance, sent_at, entry.key if entry.kind == StatementEntryKind.RECEIVED else ""
    )


class RunningBalance(Struct):
    """An account's last trusted step, and the steps that don't match it yet.

    Both public methods return the keys of the newly verified transactions.
    """

    trusted: BalanceChange | None = None
    waiting: list[BalanceChange] = field(default_factory=list)

    def add(self, step: BalanceChange) -> list[str]:
        if step != self.trusted and step not in self.waiting:
            self.waiting = sorted([*self.waiting, step], key=lambda item: item.sent_at)[-MAX_WAITING_STEPS:]
        return self._extend_chain(self.trusted) if self.trusted else []

    def vouch_for(self, transaction_keys: Collection[str]) -> list[str]:
        verified_keys = []
        for step in list(self.waiting):
            if step.transaction_key in transaction_keys and step in self.waiting:
                self.waiting.remove(step)
                verified_keys += [step.transaction_key, *self._extend_chain(step)]
        return verified_keys

    def _extend_chain(self, start: BalanceChange) -> list[str]:
        """Remove the waiting steps that form a chain from `start`, and return their transaction keys.

        The last step in the chain becomes the trusted step, unless a later step is already trusted.
        """
        chain = [start]
        while following := self._next_after(chain[-1]):
            self.waiting.remove(following)
            chain.append(following)
        if self.trusted is None or self.trusted == start or self.trusted.sent_at <= chain[-1].sent_at:
            self.trusted = chain[-1]
        return [step.transaction_key for step in chain[1:] if step.transaction_key]

    def _next_after(self, last: BalanceChange) -> BalanceChange | None:
        earliest_at = last.sent_at - REORDERING_US
        return next((step for step in self.waiting if last.after in step.before and step.sent_at >= earliest_at), None)
