"""Parse an SMS from the admin's phone, using its layout if that is known and its wording otherwise.

Money only counts as received if the message starts by saying so. The customer's own message says "sent" or "paid", so
it never counts.
"""

from __future__ import annotations

import re
from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.statements import amounts, dates, entries, layouts, parties, sms_tokens, wording
from cloudgrpc.core.payments.statements.entries import Entry, StatementEntryKind, normalise_words, simplify

if TYPE_CHECKING:
    from collections.abc import Sequence

# No real message or statement row is longer. The limit keeps the patterns fast.
MAX_LENGTH = 1000

_SENTENCE_END = re.compile(r"[.!?] ")


def read(text: str, line_number: int, currency: str, own_numbers: Sequence[str]) -> Entry:
    """Parse a single-line message. Text that isn't a transaction produces an unclear entry."""
    unparsed = Entry(line_number, text)
    message = simplify(transaction_ids.separate_labels(text[: MAX_LENGTH + 1]))
    if max(len(text), len(message)) > MAX_LENGTH:
        return unparsed
    direction = _detect_direction(wording.strip_preface(message), own_numbers)
    if (
        direction == StatementEntryKind.RECEIVED
        and not wording.find_leading_id(message)
        and wording.ROW_AFTER_LABEL.search(message)
    ):
        return unparsed
    payment_sms = layouts.find(message) if direction == StatementEntryKind.RECEIVED else None
    if payment_sms and transaction_ids.has_usable_length(payment_sms.id):
        return _parse_by_layout(unparsed, payment_sms, currency)
    return _parse_by_wording(unparsed, message, direction, currency)


def _detect_direction(body: str, own_numbers: Sequence[str]) -> StatementEntryKind:
    transfer = wording.BETWEEN_NUMBERS.match(body)
    if transfer is None:
        if wording.RECEIVED.match(body):
            return StatementEntryKind.RECEIVED
        return StatementEntryKind.PAID_OUT if wording.PAID_OUT.match(body) else StatementEntryKind.UNCLEAR
    if parties.is_own_number(parties.find_number(transfer["payer"]), own_numbers):
        return StatementEntryKind.PAID_OUT
    # A payer's name could be made to look like the recipient part of the message.
    has_one_recipient = len(wording.RECIPIENT.findall(body)) == 1
    is_to_admin = has_one_recipient and parties.is_own_number(transfer["payee"], own_numbers)
    has_succeeded = wording.SUCCEEDED.search(body.replace(transfer["payer"], ""))
    return StatementEntryKind.RECEIVED if is_to_admin and has_succeeded else StatementEntryKind.UNCLEAR


def _parse_by_layout(unparsed: Entry, payment_sms: layouts.PaymentSms, currency: str) -> Entry:
    amount = amounts.parse_sms(payment_sms.amount, currency)
    return replace(
        unparsed,
        transaction_id=payment_sms.id.upper(),
        kind=StatementEntryKind.RECEIVED,
        amount=amount,
        currency=amounts.parse_currency(payment_sms.amount, currency),
        other_ids=(payment_sms.other_id.upper(),) if payment_sms.other_id else (),
        party_number=parties.find_number(payment_sms.payer),
        party_name=parties.find_name(payment_sms.payer),
        local_time=dates.find(payment_sms.time) or dates.from_transaction_id(payment_sms.id),
        balance=amounts.parse_sms(payment_sms.balance, currency),
        fee=amounts.parse_sms(payment_sms.fee, currency) or Decimal(0),
        network=payment_sms.network,
        is_known_layout=amount is not None,
    )


def _parse_by_wording(unparsed: Entry, message: str, direction: StatementEntryKind, currency: str) -> Entry:
    body = wording.strip_preface(message)
    kind = _detect_kind(body, direction)
    transaction_id = _extract_id(message)
    originals = wording.REVERSED_ID.findall(body) if kind == StatementEntryKind.REVERSAL else []
    balances = {amounts.parse_sms(balance, currency) for balance in wording.BALANCE.findall(body)}
    # A personal message may mention money too, but it won't have an ID or a balance.
    if direction == StatementEntryKind.UNCLEAR and not (transaction_id or originals or balances):
        return replace(unparsed, kind=StatementEntryKind.FAILED) if kind == StatementEntryKind.FAILED else unparsed

    fees = [amounts.parse_sms(fee, currency) for fee in wording.FEE.findall(body)]
    amount, party = _extract_amount_and_party(body)
    name = parties.find_name(party) if direction == StatementEntryKind.RECEIVED else ""
    if kind == StatementEntryKind.REVERSAL:
        name = sms_tokens.read_name(unparsed.text, currency)
    return replace(
        unparsed,
        transaction_id=transaction_id,
        kind=kind,
        amount=amounts.parse_sms(amount, currency),
        currency=amounts.parse_currency(amount, currency),
        other_ids=tuple(original.upper() for original in originals),
        party_number=parties.find_number(party),
        party_name=name,
        local_time=dates.from_transaction_id(transaction_id) or dates.find(message),
        balance=balances.pop() if len(balances) == 1 else None,
        fee=sum(filter(None, fees), Decimal(0)),
    )


def _detect_kind(body: str, direction: StatementEntryKind) -> StatementEntryKind:
    words = normalise_words(body)
    has_failed = entries.FAILURE.search(words)
    is_reversal = entries.REVERSAL.search(words)
    if direction == StatementEntryKind.RECEIVED:
        opening = wording.RECEIVED.match(body) or wording.BETWEEN_NUMBERS.match(body)
        has_second_transaction = opening and _has_transaction(body[opening.end() :])
        # Words about a failure, a reversal or a second transaction may have been typed by the payer. They only make the
        # entry unclear, so that a payer can't use them to reverse other people's payments.
        return (
            StatementEntryKind.UNCLEAR
            if has_failed or is_reversal or has_second_transaction
            else StatementEntryKind.RECEIVED
        )
    if entries.CANCELLED.search(words) and direction == StatementEntryKind.UNCLEAR and not is_reversal:
        return StatementEntryKind.REVERSAL
    if has_failed:
        return StatementEntryKind.FAILED
    return StatementEntryKind.REVERSAL if is_reversal else direction


def _has_transaction(rest: str) -> bool:
    """Return whether the rest of a payment SMS contains a second transaction, even with unknown wording."""
    if rest.startswith(" vers "):
        return True
    labelled_id = wording.LABELLED_ID.search(rest)
    before_id = rest[: labelled_id.start()] if labelled_id else ""
    for field in (wording.BALANCE, wording.FEE, wording.LABELLED_AMOUNT):
        before_id = field.sub("|", before_id)
    return wording.mentions_transaction(rest) or bool(wording.ANY_AMOUNT.search(before_id))


def _extract_id(message: str) -> str:
    """Return the message's ID, or "" if it has several, since the payer may have typed one of them."""
    leading = wording.find_leading_id(message)
    ids: list[str] = [leading] if leading else wording.LABELLED_ID.findall(message)
    is_certain = len(set(map(transaction_ids.make_key, ids))) == 1 and transaction_ids.has_usable_length(ids[0])
    return ids[0].upper() if is_certain else ""


def _extract_amount_and_party(body: str) -> tuple[str, str]:
    """Return the parts of a message that give the amount and the other party. Either may be empty."""
    if received := wording.RECEIVED.match(body):
        payer = wording.PAYER.match(body, received.end())
        return "".join(received.groups("")), payer[1] if payer else ""
    if transfer := wording.BETWEEN_NUMBERS.match(body):
        labelled = wording.LABELLED_AMOUNT.findall(body)
        return labelled[0] if len(labelled) == 1 else "", transfer["payer"]
    rest = body
    for field in (wording.BALANCE, wording.FEE, wording.LABELLED_ID, wording.REVERSED_ID):
        rest = field.sub("|", rest)
    candidates = list(wording.ANY_AMOUNT.finditer(rest))
    if reversal := entries.REVERSAL.search(rest) or entries.CANCELLED.search(rest):
        if labelled := wording.LABELLED_AMOUNT.findall(rest):
            return labelled[0], rest
        # Amounts in other sentences may belong to an advertisement.
        candidates.sort(
            key=lambda amount: len(_SENTENCE_END.findall(rest, *sorted([amount.start(), reversal.start()])))
        )
    return candidates[0][0] if candidates else "", rest
