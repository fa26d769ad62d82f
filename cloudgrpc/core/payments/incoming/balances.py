"""Check forwarded SMS messages against the running balance of the admin's account, which a forger doesn't know.

Each SMS is a step from one balance to the next. A step is verified if it starts at exactly the trusted balance, and its
closing balance then becomes the trusted balance. A step that doesn't match changes nothing, so one forged SMS can't set
up a second. It's kept waiting instead, because the previous SMS may just be late. The chain of trust starts, or resumes
after a lost SMS, at a step that the admin or their statement vouches for.

An SMS in an unknown layout gives several alternative steps, such as a credit and a debit. The first one that fits is
accepted, and the others are dropped.
"""

from __future__ import annotations

from decimal import Decimal
from itertools import accumulate
from typing import TYPE_CHECKING

from msgspec import Struct, field
from msgspec.structs import replace

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.payments.incoming.returns import is_similar_amount
from cloudgrpc.core.payments.incoming.transactions import (
    MAX_REVERSAL_WINDOW_US,
    MINUTE_US,
    ReportedTransaction,
    TransactionHoldReason,
    TransactionSource,
)
from cloudgrpc.core.payments.statements.sms_readings import MAX_FEE_OF_AMOUNT

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

MAX_WAITING_STEPS = 200

# The verified steps are kept to recognise an SMS that is delivered again, and to learn layouts.
MAX_VERIFIED_STEPS = 100

# How many opening balances may be tried without fitting. One SMS can try several, with different amounts and fees.
# Beyond this, someone may be guessing, so nothing more is verified until the admin vouches for a step.
MAX_GUESSES = 40

# The window within which a mobile network may send two SMS messages out of order. A step never matches if it was sent
# more than this long before the step it would follow, so a forger can't guess a balance and wait for it to come true.
REORDERING_US = 300 * SECOND_US

# The largest fee that a debit's SMS may omit, as a fraction of the balance. This is also roughly the chance that a
# forger who knows the approximate balance succeeds with their one guess.
MAX_FEE_OF_BALANCE = Decimal("0.01")

# The prefix of the ID that we make up for a payment whose SMS doesn't clearly give one.
PLACEHOLDER_PREFIX = "SMS-"

# The `layout_id` of a step whose layout can't be learned.
UNLEARNABLE = "-"


class BalanceChange(Struct, frozen=True, omit_defaults=True):
    """A change in the balance. `before` has each possible opening balance, as an SMS doesn't say who paid the fee."""

    before: frozenset[Decimal]
    after: Decimal
    sent_at: int
    # Empty unless money was received.
    transaction_key: str
    # Shared by the alternative steps of one SMS.
    sms_id: str = ""
    # The details of money received, so that it can be listed once the step fits. A debit only has the amount.
    transaction_id: str = ""
    amount: Decimal | None = None
    currency: str = ""
    # The amount, if this SMS could be about the admin sending money. It may be set even if the step fits as a credit,
    # because a debit also looks like a credit when the messages for two payments of the debit's amount are late.
    spent: Decimal | None = None
    # Empty for a built-in layout.
    layout_id: str = ""
    # Only kept if another SMS had the same layout, which shows that it doesn't contain a payer's text.
    layout: str = ""
    # Whether the admin has restarted the chain since this step failed to fit.
    is_excused: bool = False
    # The key of a code that is either the transaction ID or part of the payer's note.
    possible_key: str = ""
    # The fee that a debit's SMS omitted, inferred from the trusted balance.
    unnamed_fee: Decimal | None = None
    # The last digits of the other party's number, to recognise a refund whose SMS arrives before the payment's.
    party_suffix: str = ""

    def has_known_layout(self, learned_ids: Collection[str]) -> bool:
        return not self.layout_id or self.layout_id in learned_ids

    def to_transaction(self, sender: str, learned_ids: Collection[str], now: int) -> ReportedTransaction:
        """Return the money received, on hold until the step is verified."""
        is_known = self.has_known_layout(learned_ids) and bool(self.currency)
        return ReportedTransaction(
            self.transaction_key,
            self.transaction_id,
            TransactionSource.SMS,
            self.amount,
            self.currency,
            occurred_at=self.sent_at,
            sender=sender,
            created_at=now,
        ).with_holds(TransactionHoldReason.BALANCE, "" if is_known else TransactionHoldReason.UNKNOWN_LAYOUT)

    def follows(self, last: BalanceChange) -> bool:
        is_same_sms = self == last or (bool(self.sms_id) and self.sms_id == last.sms_id)
        return last.after in self.before and self.sent_at >= last.sent_at - REORDERING_US and not is_same_sms


class BalanceDrop(Struct, frozen=True):
    """Money that left the account without an SMS. It may include any earlier payment of up to this amount."""

    amount: Decimal
    latest_at: int
    # The payments that were reported after it.
    later_keys: frozenset[str] = frozenset()
    # Whether the admin is being asked to confirm that this was a fee.
    may_be_fee: bool = False

    def choose_hold(self, transaction: ReportedTransaction) -> TransactionHoldReason:
        """Return a hold that confirming the fee will lift, if that's the only doubt about the transaction's balance."""
        is_forwarded = bool(transaction.sender) and transaction.source == TransactionSource.SMS
        can_lift = self.may_be_fee and is_forwarded and TransactionHoldReason.BALANCE not in transaction.holds
        return TransactionHoldReason.BALANCE if can_lift else TransactionHoldReason.RETURNED

    def may_include(self, transaction: ReportedTransaction) -> bool:
        if transaction.amount is None or transaction.transaction_key in self.later_keys:
            return False
        arrived_at = min(transaction.moment, transaction.created_at)
        is_earlier = self.latest_at - MAX_REVERSAL_WINDOW_US <= arrived_at <= self.latest_at + MINUTE_US
        return is_earlier and transaction.amount <= self.amount


class RunningBalance(Struct):
    """An account's last trusted step, its recent verified steps, and the steps that don't match yet.

    `add` and `trust_balances` return the newly verified steps, in order.
    """

    trusted: BalanceChange | None = None
    # In order of arrival.
    waiting: list[BalanceChange] = field(default_factory=list)
    verified: list[BalanceChange] = field(default_factory=list)
    # When the forwarder last delivered a payment SMS for this account, or 0 if that isn't known.
    delivered_at: int = 0

    @property
    def steps(self) -> list[BalanceChange]:
        is_unlisted = self.trusted is not None and self.trusted not in self.verified
        return [*([self.trusted] if self.trusted and is_unlisted else []), *self.verified, *self.waiting]

    def has_seen(self, sms_id: str) -> bool:
        return any(change.sms_id == sms_id for change in self.steps)

    def add(self, alternatives: Sequence[BalanceChange]) -> list[BalanceChange]:
        """Add the alternative steps of one SMS."""
        known = self.steps
        layout_ids = {change.layout_id for change in known}
        new = [change if change.layout_id in layout_ids else replace(change, layout="") for change in alternatives]
        new = [change for change in new if change not in known]
        if all(change.is_excused for change in self.waiting):
            new = self._allow_unnamed_fee(new)
        self.waiting = [*self.waiting, *new][-MAX_WAITING_STEPS:]
        guesses = sum(len(change.before) for change in self.waiting if not change.is_excused)
        return self._extend_chain(self.trusted) if self.trusted and guesses <= MAX_GUESSES else []

    def _allow_unnamed_fee(self, alternatives: list[BalanceChange]) -> list[BalanceChange]:
        """Make the most likely debit fit the trusted balance, if only a small fee is missing.

        A range is far easier to guess than an exact balance, so this must only be tried while every message has fitted.
        """
        trusted = self.trusted
        debit = next((change for change in alternatives if not change.transaction_key), None)
        if trusted is None or debit is None or any(change.follows(trusted) for change in alternatives):
            return alternatives
        fitted = self._add_unnamed_fee(debit)
        return [fitted] if fitted and (fitted.unnamed_fee or 0) <= trusted.after * MAX_FEE_OF_BALANCE else alternatives

    def _add_unnamed_fee(self, change: BalanceChange) -> BalanceChange | None:
        """Return a debit with the fee that makes it fit the trusted balance, or None if no believable fee does."""
        if self.trusted is None or change.transaction_key or not change.spent:
            return None
        fee = self.trusted.after - max(change.before)
        if not 0 < fee <= change.spent * MAX_FEE_OF_AMOUNT:
            return None
        return replace(change, before=frozenset([self.trusted.after]), unnamed_fee=fee)

    def find_unconfirmed_debit(self) -> BalanceChange | None:
        """Return the waiting debit that would continue the chain if the admin confirmed its unstated fee."""
        recent = [change for change in self.waiting if self.trusted and change.sent_at >= self.trusted.sent_at]
        return next(filter(None, map(self._add_unnamed_fee, recent)), None)

    def trust_debit(self, debit: BalanceChange) -> list[BalanceChange]:
        """Accept the result of `find_unconfirmed_debit`, and return the later steps that this verifies."""
        self.waiting = [*(replace(change, is_excused=True) for change in self.waiting), debit]
        self._accept(debit)
        return self._extend_chain(debit)

    def trust_balances(
        self, transaction_keys: Collection[str], learned_ids: Collection[str] = ()
    ) -> list[BalanceChange]:
        """Trust the balances that these transactions' messages reported.

        In an unknown layout, what looks like the balance could be the payer's note, so it isn't trusted.
        """
        verified = []
        remaining_keys = set(transaction_keys)
        for change in sorted(self.waiting, key=lambda item: item.sent_at):
            if (
                change.transaction_key in remaining_keys
                and change.has_known_layout(learned_ids)
                and change in self.waiting
            ):
                self._accept(change)
                chain = [change, *self._extend_chain(change)]
                remaining_keys -= {item.transaction_key for item in chain}
                verified += chain
        if verified:
            self.waiting = [replace(change, is_excused=True) for change in self.waiting]
        return verified

    def _extend_chain(self, start: BalanceChange) -> list[BalanceChange]:
        """Accept and return the waiting steps that form a chain from `start`.

        The last step in the chain becomes the trusted step, unless a later step is already trusted.
        """
        chain = [start]
        while following := self._list_following(chain[-1]):
            chain.append(min(following, key=lambda change: change.sent_at))
            self._accept(chain[-1])
        if self.trusted is None or self.trusted == start or self.trusted.sent_at <= chain[-1].sent_at:
            self.trusted = chain[-1]
        return chain[1:]

    def _list_following(self, last: BalanceChange) -> list[BalanceChange]:
        """Return the waiting steps that follow `last`. Guesses that piled up beyond the limit aren't tried."""
        recent = [change for change in self.waiting if change.sent_at >= last.sent_at - REORDERING_US]
        recent.sort(key=lambda change: change.is_excused)
        guesses = accumulate(len(change.before) for change in recent)
        return [
            change
            for change, count in zip(recent, guesses, strict=True)
            if count <= MAX_GUESSES and change.follows(last)
        ]

    def _accept(self, change: BalanceChange) -> None:
        self.waiting.remove(change)
        self.waiting = [other for other in self.waiting if not change.sms_id or other.sms_id != change.sms_id]
        self.verified = [*self.verified, change][-MAX_VERIFIED_STEPS:]

    def is_linked(self, change: BalanceChange) -> bool:
        """Return whether a step is verified, or at least starts at the balance in the SMS before it."""
        return change in self.verified or any(change.follows(other) for other in self._list_previous(change))

    def _list_previous(self, change: BalanceChange) -> list[BalanceChange]:
        """Return the trusted step and the waiting steps that may come directly before a waiting step."""
        earlier = [other for other in self.waiting if other.sms_id != change.sms_id and other.sent_at <= change.sent_at]
        latest = max(reversed(earlier), key=lambda other: other.sent_at, default=None)
        previous = [other for other in earlier if latest and other.sms_id == latest.sms_id]
        return [*previous, self.trusted] if self.trusted else previous

    def measure_gap(self, change: BalanceChange) -> Decimal | None:
        """Return the unexplained change in the balance before a waiting step, or None if there's nothing to compare."""
        seen = [change]
        while linked := [item for item in self.waiting if seen[-1].follows(item) and item not in seen]:
            seen.append(linked[-1])
        first = seen[-1]
        earlier = [item for item in self.steps if item not in self.waiting and item.sent_at <= first.sent_at]
        return min(first.before) - earlier[-1].after if earlier else None

    def list_drops(self, sms_id: str, chain: Sequence[BalanceChange]) -> list[BalanceDrop]:
        """Return the unexplained drops in the balance before and after a new SMS. `chain` has the steps it verified."""
        drops = [BalanceDrop(change.unnamed_fee, change.sent_at) for change in chain if change.unnamed_fee]
        trusted_at = self.trusted.sent_at if self.trusted else 0
        recent = [change for change in self.waiting if change.sent_at >= trusted_at]
        linked_ids = {change.sms_id for change in recent if self.is_linked(change)}
        debit = self.find_unconfirmed_debit()
        for change in recent:
            may_be_fee = debit is not None and change.sms_id == debit.sms_id
            if may_be_fee and not self._add_unnamed_fee(change):
                continue
            for previous in [] if change.sms_id in linked_ids else self._list_previous(change):
                is_new = sms_id in {change.sms_id, previous.sms_id} or previous in chain
                amount = previous.after - min(change.before)
                if is_new and amount > 0 and previous.sent_at >= trusted_at and not previous.follows(change):
                    later = [item for item in recent if item.sent_at >= previous.sent_at]
                    later_keys = frozenset(item.transaction_key for item in later if item.sms_id != previous.sms_id)
                    drops.append(
                        BalanceDrop(amount, change.sent_at, later_keys, may_be_fee and previous == self.trusted)
                    )
        return drops

    def may_be_spending(self, change: BalanceChange, learned_ids: Collection[str]) -> bool:
        """Return whether a step could be money that the admin sent.

        Even a learned layout may be used for both credits and debits, so it only rules out a debit if the balance fits.
        """
        return change.spent is not None and not (change.layout_id in learned_ids and self.is_linked(change))

    def may_have_returned(
        self, credit: BalanceChange, chain: Sequence[BalanceChange], learned_ids: Collection[str]
    ) -> bool:
        """Return whether an SMS delivered ahead of this payment's SMS may report that it was sent back.

        `chain` has the steps that were verified when the payment's SMS arrived.
        """
        for change in self.steps:
            if change.sms_id == credit.sms_id or not self._may_refund(change, credit, learned_ids):
                continue
            is_close = change.sent_at >= credit.sent_at - REORDERING_US
            is_unexplained = is_close and credit in chain and change in self.waiting and not change.is_excused
            if change.sent_at > credit.sent_at or change in chain or is_unexplained:
                return True
        return False

    def _may_refund(self, change: BalanceChange, credit: BalanceChange, learned_ids: Collection[str]) -> bool:
        is_debit = not change.transaction_key
        may_be_spending = self.may_be_spending(change, learned_ids)
        if change.party_suffix and credit.party_suffix:
            is_to_payer = change.party_suffix == credit.party_suffix and (is_debit or may_be_spending)
            return is_to_payer or (may_be_spending and change.spent == credit.amount)
        return may_be_spending and (is_debit or is_similar_amount(change.spent, credit.amount))

    def forget_layout(self, layout_id: str) -> None:
        """Stop the existing steps from counting towards learning a layout."""

        def forget(change: BalanceChange) -> BalanceChange:
            return replace(change, layout_id=UNLEARNABLE, layout="") if change.layout_id == layout_id else change

        self.trusted = self.trusted and forget(self.trusted)
        self.waiting = list(map(forget, self.waiting))
        self.verified = list(map(forget, self.verified))
