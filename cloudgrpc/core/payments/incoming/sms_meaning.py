"""Decide whether a forwarded SMS reports a payment, a debit or a reversal, and for how much.

The running balance gives the direction and the amount. Payers and advertisers write some of the words, so the wording
only decides if no reading fits the balance. It can then put money on hold, but never confirm it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming.balances import PLACEHOLDER_PREFIX, UNLEARNABLE, BalanceChange
from cloudgrpc.core.payments.incoming.returns import SUFFIX_DIGITS
from cloudgrpc.core.payments.statements import sms_readings
from cloudgrpc.core.payments.statements.entries import StatementEntryKind

if TYPE_CHECKING:
    from collections.abc import Collection
    from decimal import Decimal

    from cloudgrpc.core.payments.incoming.balances import RunningBalance
    from cloudgrpc.core.payments.statements.sms_readings import ScannedSms, SmsReading


@dataclass(frozen=True)
class SmsMeaning:
    # The alternative balance changes to add to the running balance.
    steps: list[BalanceChange]
    # The step to list as money received.
    credit: BalanceChange | None = None
    # Whether money may have left the account.
    may_be_debit: bool = False
    is_reversal: bool = False
    reversed_amount: Decimal | None = None


def interpret(sms: ScannedSms, sent_at: int, balance: RunningBalance, learned_ids: Collection[str]) -> SmsMeaning:
    """Return what an SMS means, given the running balance before its steps are added."""
    kind = sms.entry.kind
    # A repeated SMS keeps the readings from its first delivery, because the balance has moved on.
    steps = [step for step in balance.steps if sms.sms_id and step.sms_id == sms.sms_id]
    steps = steps or list_steps(sms, sent_at, learned_ids)
    fitting = [step for step in steps if balance.is_linked(step)]
    fitting.sort(key=lambda step: not (balance.trusted and step.follows(balance.trusted)))
    debits = [step for step in fitting if not step.transaction_key]

    if _is_reversal(sms, fitting, has_balance=bool(steps)):
        amounts = [*(step.amount for step in debits), sms.entry.amount, *(item.amount for item in sms.readings)]
        # A reversal that was listed as a payment would match itself instead of the payment that it undoes.
        unlisted = [replace(step, transaction_key="", transaction_id="", spent=None) for step in debits or steps]
        return SmsMeaning(unlisted, is_reversal=True, reversed_amount=next(filter(None, amounts), None))

    if not steps:
        # Without a balance, only an ID or phone number distinguishes a transaction from an advert quoting the price.
        is_unclear = kind == StatementEntryKind.UNCLEAR and not sms.seems_incoming and sms.has_code
        return SmsMeaning([], may_be_debit=is_unclear or kind == StatementEntryKind.PAID_OUT)

    is_verified = bool(fitting and balance.trusted and fitting[0].follows(balance.trusted))
    likely = fitting[:1] if is_verified else fitting or steps
    credit_steps = [step for step in likely if step.transaction_key]
    known = [step for step in credit_steps if step.has_known_layout(learned_ids)]
    credit = next(iter(known or (credit_steps if fitting or sms.seems_incoming else [])), None)
    return SmsMeaning(steps, credit, any(balance.may_be_spending(step, learned_ids) for step in fitting or steps))


def _is_reversal(sms: ScannedSms, fitting: list[BalanceChange], *, has_balance: bool) -> bool:
    says_reversed = sms.entry.kind == StatementEntryKind.REVERSAL
    if not fitting:
        return says_reversed and not (has_balance and sms.is_reversal_in_note)
    has_risen = any(step.transaction_key for step in fitting)
    has_fallen = not all(step.transaction_key for step in fitting)
    if has_risen and sms.is_reversal_in_note:
        return False
    # A real reversal also looks like a rise if the messages for two payments of its amount are late.
    names_original = says_reversed and sms.opens_with_reversal and bool(sms.entry.other_ids)
    return names_original or (has_fallen and sms.mentions_reversal)


def list_steps(sms: ScannedSms, sent_at: int, learned_ids: Collection[str] = ()) -> list[BalanceChange]:
    """Return the alternative balance changes that an SMS may report, most likely first."""
    kind = sms.entry.kind
    is_learned = any(sms_readings.digest(reading.layout) in learned_ids for reading in sms.readings)
    is_credit = kind == StatementEntryKind.RECEIVED or is_learned or sms.says_received
    steps = []
    for reading in sms.readings:
        if reading.balance is None:
            continue
        debit = BalanceChange(
            frozenset(reading.balance + reading.amount + fee for fee in (0, sms.fee)),
            reading.balance,
            sent_at,
            transaction_key="",
            sms_id=sms.sms_id,
            amount=reading.amount,
            spent=None if kind == StatementEntryKind.RECEIVED else reading.amount,
            party_suffix=sms.party_number[-SUFFIX_DIGITS:],
        )
        if kind != StatementEntryKind.PAID_OUT:
            steps.append(_as_credit(debit, sms, reading))
        if sms.mentions_reversal or not is_credit:
            steps.append(debit)
    return [replace(step, layout_id=UNLEARNABLE, layout="") if _has_rival(step, steps) else step for step in steps]


def choose_transaction_id(sms: ScannedSms) -> str:
    return sms.transaction_id or f"{PLACEHOLDER_PREFIX}{sms.sms_id.upper()}"


def _has_rival(step: BalanceChange, steps: list[BalanceChange]) -> bool:
    """Return whether a different reading starts at the same balance, so that the balance can't tell them apart."""
    return any(
        step.before & other.before and (step.amount, step.after) != (other.amount, other.after) for other in steps
    )


def _as_credit(debit: BalanceChange, sms: ScannedSms, reading: SmsReading) -> BalanceChange:
    layout_id = sms_readings.digest(reading.layout) if reading.layout else UNLEARNABLE
    transaction_id = choose_transaction_id(sms)
    return replace(
        debit,
        before=frozenset(debit.after - reading.amount + fee for fee in (0, reading.credit_fee)),
        transaction_key=transaction_ids.key(transaction_id),
        transaction_id=transaction_id,
        currency=reading.currency,
        layout_id="" if sms.entry.is_known_layout else layout_id,
        layout=reading.layout,
        possible_key=transaction_ids.key(sms.possible_id) if reading.layout else "",
    )
