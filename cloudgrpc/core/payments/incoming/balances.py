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
from typing import TYPE_CHECKING

from msgspec import Struct, field
from msgspec.structs import replace

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming.transactions import (
    MAX_REVERSAL_WINDOW_US,
    MINUTE_US,
    ReportedTransaction,
    TransactionHoldReason,
    TransactionSource,
)
from cloudgrpc.core.payments.statements import sms_readings
from cloudgrpc.core.payments.statements.entries import StatementEntryKind

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from cloudgrpc.core.payments.statements.sms_readings import ScannedSms, SmsReading

MAX_WAITING_STEPS = 200

# The verified steps are kept to recognise an SMS that is delivered again, and to learn layouts.
MAX_VERIFIED_STEPS = 100

# After this many messages that didn't fit, someone may be guessing the balance. Nothing more is verified until the
# admin vouches for a step.
MAX_MISFITS = 40

# The window within which a mobile network may send two SMS messages out of order. A step never matches if it was sent
# more than this long before the step it would follow, so a forger can't guess a balance and wait for it to come true.
REORDERING_US = 300 * SECOND_US

# The largest fee that a debit's SMS may omit, as fractions of its amount and of the balance. The second limit is also
# roughly the chance that a forger who knows the approximate balance succeeds with their one guess.
MAX_FEE_OF_AMOUNT = Decimal("0.1")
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
    # Shared by the alternative steps of one SMS. This and the later fields are missing from steps stored by 0.6.0.
    sms_id: str = ""
    # The details of money received, so that it can be listed once the step fits.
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
            hold=TransactionHoldReason.BALANCE if is_known else TransactionHoldReason.UNKNOWN_LAYOUT,
            created_at=now,
        )

    def follows(self, last: BalanceChange) -> bool:
        is_same_sms = self == last or (bool(self.sms_id) and self.sms_id == last.sms_id)
        return last.after in self.before and self.sent_at >= last.sent_at - REORDERING_US and not is_same_sms


def list_steps(sms: ScannedSms, sent_at: int, learned_ids: Collection[str] = ()) -> list[BalanceChange]:
    """Return the alternative balance changes that an SMS may report, most likely first."""
    kind = sms.entry.kind
    is_learned = any(sms_readings.digest(reading.layout) in learned_ids for reading in sms.readings)
    is_credit = kind == StatementEntryKind.RECEIVED or is_learned
    # A reversal can undo a payment in either direction, and `reports` finds the payment that it undoes.
    may_be_spending = kind not in {StatementEntryKind.RECEIVED, StatementEntryKind.REVERSAL}
    steps = []
    for reading in sms.readings:
        if reading.balance is None:
            continue
        balance = reading.balance
        spent = reading.amount if may_be_spending else None
        if kind != StatementEntryKind.PAID_OUT:
            before = frozenset(balance - reading.amount + fee for fee in (0, sms.fee))
            step = BalanceChange(before, balance, sent_at, "", sms.sms_id, spent=spent)
            # Don't list a reversal as a payment. It would match itself instead of putting the real payment on hold.
            steps.append(step if kind == StatementEntryKind.REVERSAL else _as_credit(step, sms, reading))
        if not is_credit and not sms.says_received:
            before = frozenset(balance + reading.amount + fee for fee in (0, sms.fee))
            steps.append(BalanceChange(before, balance, sent_at, "", sms.sms_id, spent=spent))
    return steps


def choose_transaction_id(sms: ScannedSms) -> str:
    return sms.transaction_id or f"{PLACEHOLDER_PREFIX}{sms.sms_id.upper()}"


def _as_credit(step: BalanceChange, sms: ScannedSms, reading: SmsReading) -> BalanceChange:
    layout_id = sms_readings.digest(reading.layout) if reading.layout else UNLEARNABLE
    transaction_id = choose_transaction_id(sms)
    return replace(
        step,
        transaction_key=transaction_ids.key(transaction_id),
        transaction_id=transaction_id,
        amount=reading.amount,
        currency=reading.currency,
        layout_id="" if sms.entry.is_known_layout else layout_id,
        layout=reading.layout,
        possible_key=transaction_ids.key(sms.possible_id) if reading.layout else "",
    )


class BalanceDrop(Struct, frozen=True):
    """Money that left the account without an SMS. It may include any earlier payment of up to this amount."""

    amount: Decimal
    latest_at: int
    # The payments that were reported after it.
    later_keys: frozenset[str] = frozenset()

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
    # When the forwarder last delivered a payment SMS for this account, or 0 if the row is from 0.6.0.
    delivered_at: int = 0

    @property
    def steps(self) -> list[BalanceChange]:
        is_unlisted = self.trusted is not None and self.trusted not in self.verified
        return [*([self.trusted] if self.trusted and is_unlisted else []), *self.verified, *self.waiting]

    def has_seen(self, sms_id: str) -> bool:
        return any(step.sms_id == sms_id for step in self.steps)

    def add(self, alternatives: Sequence[BalanceChange]) -> list[BalanceChange]:
        """Add the alternative steps of one SMS."""
        known = self.steps
        layout_ids = {step.layout_id for step in known}
        new = [step if step.layout_id in layout_ids else replace(step, layout="") for step in alternatives]
        new = [step for step in new if step not in known]
        inconsistent_ids = {step.sms_id for step in self.waiting if not step.is_excused}
        if not inconsistent_ids:
            new = self._allow_unnamed_fee(new)
        self.waiting = [*self.waiting, *new][-MAX_WAITING_STEPS:]
        return self._extend_chain(self.trusted) if self.trusted and len(inconsistent_ids) < MAX_MISFITS else []

    def _allow_unnamed_fee(self, alternatives: list[BalanceChange]) -> list[BalanceChange]:
        """Make the most likely debit fit the trusted balance, if only a small fee is missing.

        A range is far easier to guess than an exact balance, so this must only be tried while every message has fitted.
        """
        trusted = self.trusted
        debit = next((step for step in alternatives if not step.transaction_key), None)
        if trusted is None or debit is None or not debit.spent or any(step.follows(trusted) for step in alternatives):
            return alternatives
        fee = trusted.after - max(debit.before)
        if 0 < fee <= min(debit.spent * MAX_FEE_OF_AMOUNT, trusted.after * MAX_FEE_OF_BALANCE):
            return [replace(debit, before=frozenset([trusted.after]), unnamed_fee=fee)]
        return alternatives

    def trust_balances(
        self, transaction_keys: Collection[str], learned_ids: Collection[str] = ()
    ) -> list[BalanceChange]:
        """Trust the balances that these transactions' messages reported.

        In an unknown layout, what looks like the balance could be the payer's note, so it isn't trusted.
        """
        verified = []
        remaining_keys = set(transaction_keys)
        for step in sorted(self.waiting, key=lambda item: item.sent_at):
            if step.transaction_key in remaining_keys and step.has_known_layout(learned_ids) and step in self.waiting:
                self._accept(step)
                chain = [step, *self._extend_chain(step)]
                remaining_keys -= {item.transaction_key for item in chain}
                verified += chain
        if verified:
            self.waiting = [replace(step, is_excused=True) for step in self.waiting]
        return verified

    def _extend_chain(self, start: BalanceChange) -> list[BalanceChange]:
        """Accept and return the waiting steps that form a chain from `start`.

        The last step in the chain becomes the trusted step, unless a later step is already trusted.
        """
        chain = [start]
        while following := [step for step in self.waiting if step.follows(chain[-1])]:
            chain.append(min(following, key=lambda step: step.sent_at))
            self._accept(chain[-1])
        if self.trusted is None or self.trusted == start or self.trusted.sent_at <= chain[-1].sent_at:
            self.trusted = chain[-1]
        return chain[1:]

    def _accept(self, step: BalanceChange) -> None:
        self.waiting.remove(step)
        self.waiting = [other for other in self.waiting if not step.sms_id or other.sms_id != step.sms_id]
        self.verified = [*self.verified, step][-MAX_VERIFIED_STEPS:]

    def is_linked(self, step: BalanceChange) -> bool:
        """Return whether a step is verified, or at least starts at the balance in the SMS before it."""
        return step in self.verified or any(step.follows(other) for other in self._list_previous(step))

    def _list_previous(self, step: BalanceChange) -> list[BalanceChange]:
        """Return the trusted step and the waiting steps that may come directly before a waiting step."""
        earlier = [other for other in self.waiting if other.sms_id != step.sms_id and other.sent_at <= step.sent_at]
        latest = max(reversed(earlier), key=lambda other: other.sent_at, default=None)
        previous = [other for other in earlier if latest and other.sms_id == latest.sms_id]
        return [*previous, self.trusted] if self.trusted else previous

    def measure_gap(self, step: BalanceChange) -> Decimal | None:
        """Return the unexplained change in the balance before a waiting step, or None if there's nothing to compare."""
        seen = [step]
        while linked := [item for item in self.waiting if seen[-1].follows(item) and item not in seen]:
            seen.append(linked[-1])
        first = seen[-1]
        earlier = [item for item in self.steps if item not in self.waiting and item.sent_at <= first.sent_at]
        return min(first.before) - earlier[-1].after if earlier else None

    def list_drops(self, sms_id: str, chain: Sequence[BalanceChange]) -> list[BalanceDrop]:
        """Return the unexplained drops in the balance before and after a new SMS. `chain` has the steps it verified."""
        drops = [BalanceDrop(step.unnamed_fee, step.sent_at) for step in chain if step.unnamed_fee]
        trusted_at = self.trusted.sent_at if self.trusted else 0
        recent = [step for step in self.waiting if step.sent_at >= trusted_at]
        linked_ids = {step.sms_id for step in recent if self.is_linked(step)}
        for step in recent:
            for previous in [] if step.sms_id in linked_ids else self._list_previous(step):
                is_new = sms_id in {step.sms_id, previous.sms_id} or previous in chain
                amount = previous.after - min(step.before)
                if is_new and amount > 0 and previous.sent_at >= trusted_at and not previous.follows(step):
                    later = [item for item in recent if item.sent_at >= previous.sent_at]
                    later_keys = frozenset(item.transaction_key for item in later if item.sms_id != previous.sms_id)
                    drops.append(BalanceDrop(amount, step.sent_at, later_keys))
        return drops

    def may_be_spending(self, step: BalanceChange, learned_ids: Collection[str]) -> bool:
        """Return whether a step could be money that the admin sent.

        Even a learned layout may be used for both credits and debits, so it only rules out a debit if the balance fits.
        """
        return step.spent is not None and not (step.layout_id in learned_ids and self.is_linked(step))

    def may_have_returned(
        self, credit: BalanceChange, chain: Sequence[BalanceChange], learned_ids: Collection[str]
    ) -> bool:
        """Return whether an SMS delivered ahead of this payment's SMS may report that the same amount was sent back.

        `chain` has the steps that were verified when the payment's SMS arrived.
        """
        for step in self.steps:
            if (
                step.sms_id == credit.sms_id
                or step.spent != credit.amount
                or not self.may_be_spending(step, learned_ids)
            ):
                continue
            is_close = step.sent_at >= credit.sent_at - REORDERING_US
            is_unexplained = is_close and credit in chain and step in self.waiting and not step.is_excused
            if step.sent_at > credit.sent_at or step in chain or is_unexplained:
                return True
        return False

    def forget_layout(self, layout_id: str) -> None:
        """Stop the existing steps from counting towards learning a layout."""

        def forget(step: BalanceChange) -> BalanceChange:
            return replace(step, layout_id=UNLEARNABLE, layout="") if step.layout_id == layout_id else step

        self.trusted = self.trusted and forget(self.trusted)
        self.waiting = list(map(forget, self.waiting))
        self.verified = list(map(forget, self.verified))
