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
    changes = [change for change in balance.steps if sms.sms_id and change.sms_id == sms.sms_id]
    changes = changes or list_steps(sms, sent_at, learned_ids)
    fitting = [change for change in changes if balance.is_linked(change)]
    fitting.sort(key=lambda change: not (balance.trusted and change.follows(balance.trusted)))
    debits = [change for change in fitting if not change.transaction_key]

    if _is_reversal(sms, fitting, has_balance=bool(changes)):
        amounts = [*(change.amount for change in debits), sms.entry.amount, *(item.amount for item in sms.readings)]
        # A reversal that was listed as a payment would match itself instead of the payment that it undoes.
        unlisted = [replace(change, transaction_key="", transaction_id="", spent=None) for change in debits or changes]
        return SmsMeaning(unlisted, is_reversal=True, reversed_amount=next(filter(None, amounts), None))

    if not changes:
        # Without a balance, only an ID or phone number distinguishes a transaction from an advert quoting the price.
        is_unclear = kind == StatementEntryKind.UNCLEAR and not sms.seems_incoming and sms.has_code
        return SmsMeaning([], may_be_debit=is_unclear or kind == StatementEntryKind.PAID_OUT)

    is_verified = bool(fitting and balance.trusted and fitting[0].follows(balance.trusted))
    likely = fitting[:1] if is_verified else fitting or changes
    credit_changes = [change for change in likely if change.transaction_key]
    known = [change for change in credit_changes if change.has_known_layout(learned_ids)]
    credit = next(iter(known or (credit_changes if fitting or sms.seems_incoming else [])), None)
    return SmsMeaning(
        changes, credit, any(balance.may_be_spending(change, learned_ids) for change in fitting or changes)
    )


def _is_reversal(sms: ScannedSms, fitting: list[BalanceChange], *, has_balance: bool) -> bool:
    says_reversed = sms.entry.kind == StatementEntryKind.REVERSAL
    if not fitting:
        return says_reversed and not (has_balance and sms.is_reversal_in_note)
    has_risen = any(change.transaction_key for change in fitting)
    has_fallen = not all(change.transaction_key for change in fitting)
    if has_risen and sms.is_reversal_in_note:
        return False
    # A real reversal also looks like a rise if the messages for two payments of its amount are late.
    names_original = says_reversed and sms.opens_with_reversal and bool(sms.entry.other_ids)
    return names_original or (has_fallen and sms.mentions_reversal)


def list_steps(sms: ScannedSms, sent_at: int, learned_ids: Collection[str] = ()) -> list[BalanceChange]:
    """Return the alternative balance changes that an SMS may report, most likely first."""
    kind = sms.entry.kind
    is_learned = any(sms_readings.hash_text(reading.layout) in learned_ids for reading in sms.readings)
    is_credit = kind == StatementEntryKind.RECEIVED or is_learned or sms.says_received
    changes = []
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
            changes.append(_as_credit(debit, sms, reading))
        if sms.mentions_reversal or not is_credit:
            changes.append(debit)
    return [
        replace(change, layout_id=UNLEARNABLE, layout="") if _has_rival(change, changes) else change
        for change in changes
    ]


def choose_transaction_id(sms: ScannedSms) -> str:
    return sms.transaction_id or f"{PLACEHOLDER_PREFIX}{sms.sms_id.upper()}"


def _has_rival(change: BalanceChange, changes: list[BalanceChange]) -> bool:
    """Return whether a different reading starts at the same balance, so that the balance can't tell them apart."""
    return any(
        change.before & other.before and (change.amount, change.after) != (other.amount, other.after)
        for other in changes
    )


def _as_credit(debit: BalanceChange, sms: ScannedSms, reading: SmsReading) -> BalanceChange:
    layout_id = sms_readings.hash_text(reading.layout) if reading.layout else UNLEARNABLE
    transaction_id = choose_transaction_id(sms)
    return replace(
        debit,
        before=frozenset(debit.after - reading.amount + fee for fee in (0, reading.credit_fee)),
        transaction_key=transaction_ids.make_key(transaction_id),
        transaction_id=transaction_id,
        currency=reading.currency,
        layout_id="" if sms.entry.is_known_layout else layout_id,
        layout=reading.layout,
        possible_key=transaction_ids.make_key(sms.possible_id) if reading.layout else "",
    )
