"""Parse an SMS from the admin's phone, using its layout if that is known and its wording otherwise.

Money only counts as received if the message starts by saying so. The customer's own message says "sent" or "paid", so
it never counts.
"""

from __future__ import annotations

from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.statements import amounts, dates, entries, layouts, parties, wording
from cloudgrpc.core.payments.statements.entries import Entry, Kind, simplified, words_of

if TYPE_CHECKING:
    from collections.abc import Sequence

# No real message or statement row is longer. The limit keeps the patterns fast.
MAX_LETTERS = 1000


def read(text: str, line_number: int, currency: str, own_numbers: Sequence[str]) -> Entry:
    """Parse a single-line message. Text that isn't a transaction produces an unclear entry."""
    unread = Entry(line_number, text)
    message = simplified(text[: MAX_LETTERS + 1])
    if max(len(text), len(message)) > MAX_LETTERS:
        return unread
    direction = _direction(wording.body_of(message), own_numbers)
    if direction == Kind.RECEIVED and not wording.leading_id(message) and wording.ROW_AFTER_LABEL.search(message):
        return unread
    receipt = layouts.find(message) if direction == Kind.RECEIVED else None
    if receipt and transaction_ids.has_usable_length(receipt.id):
        return _by_layout(unread, receipt, currency)
    return _by_wording(unread, message, direction, currency)


def _direction(body: str, own_numbers: Sequence[str]) -> Kind:
    transfer = wording.BETWEEN_NUMBERS.match(body)
    if transfer is None:
        if wording.RECEIVED.match(body):
            return Kind.RECEIVED
        return Kind.PAID_OUT if wording.PAID_OUT.match(body) else Kind.UNCLEAR
    if parties.is_among(parties.number_in(transfer["payer"]), own_numbers):
        return Kind.PAID_OUT
    # A payer's name could be made to look like the recipient part of the message.
    has_one_recipient = len(wording.RECIPIENT.findall(body)) == 1
    is_to_operator = has_one_recipient and parties.is_among(transfer["payee"], own_numbers)
    has_succeeded = wording.SUCCEEDED.search(body.replace(transfer["payer"], ""))
    return Kind.RECEIVED if is_to_operator and has_succeeded else Kind.UNCLEAR


def _by_layout(unread: Entry, receipt: layouts.Receipt, currency: str) -> Entry:
    amount = amounts.in_message(receipt.amount, currency)
    return replace(
        unread,
        transaction_id=receipt.id.upper(),
        kind=Kind.RECEIVED,
        amount=amount,
        currency=amounts.currency_of(receipt.amount, currency),
        other_ids=(receipt.other_id.upper(),) if receipt.other_id else (),
        party_number=parties.number_in(receipt.payer),
        party_name=parties.name_in(receipt.payer),
        local_time=dates.find(receipt.time) or dates.in_id(receipt.id),
        balance=amounts.in_message(receipt.balance, currency),
        fee=amounts.in_message(receipt.fee, currency) or Decimal(0),
        network=receipt.network,
        is_known_layout=amount is not None,
    )


def _by_wording(unread: Entry, message: str, direction: Kind, currency: str) -> Entry:
    body = wording.body_of(message)
    kind = _kind(body, direction)
    transaction_id = _own_id(message)
    originals = wording.REVERSED_ID.findall(body) if kind == Kind.REVERSAL else []
    balances = {amounts.in_message(balance, currency) for balance in wording.BALANCE.findall(body)}
    # A personal message may mention money too, but it won't have an ID or a balance.
    if direction == Kind.UNCLEAR and not (transaction_id or originals or balances):
        return replace(unread, kind=Kind.FAILED) if kind == Kind.FAILED else unread

    fees = [amounts.in_message(fee, currency) for fee in wording.FEE.findall(body)]
    amount, party = _amount_and_party(body)
    return replace(
        unread,
        transaction_id=transaction_id,
        kind=kind,
        amount=amounts.in_message(amount, currency),
        currency=amounts.currency_of(amount, currency),
        other_ids=tuple(original.upper() for original in originals),
        party_number=parties.number_in(party),
        party_name=parties.name_in(party) if direction == Kind.RECEIVED else "",
        local_time=dates.in_id(transaction_id) or dates.find(message),
        balance=balances.pop() if len(balances) == 1 else None,
        fee=sum(filter(None, fees), Decimal(0)),
    )


def _kind(body: str, direction: Kind) -> Kind:
    words = words_of(body)
    has_failed = entries.FAILURE.search(words)
    is_reversal = entries.REVERSAL.search(words)
    if direction == Kind.RECEIVED:
        opening = wording.RECEIVED.match(body) or wording.BETWEEN_NUMBERS.match(body)
        has_second_transaction = opening and _has_transaction(body[opening.end() :])
        # The payer may have typed these words, so they must not be able to reverse other people's payments.
        return Kind.UNCLEAR if has_failed or is_reversal or has_second_transaction else Kind.RECEIVED
    if entries.CANCELLED.search(words) and direction == Kind.UNCLEAR and not is_reversal:
        return Kind.REVERSAL
    if has_failed:
        return Kind.FAILED
    return Kind.REVERSAL if is_reversal else direction


def _has_transaction(rest: str) -> bool:
    """Return whether the rest of a payment SMS contains a second transaction, even with unknown wording."""
    if rest.startswith(" vers "):
        return True
    labelled_id = wording.LABELLED_ID.search(rest)
    before_id = rest[: labelled_id.start()] if labelled_id else ""
    for field in (wording.BALANCE, wording.FEE, wording.LABELLED_AMOUNT):
        before_id = field.sub("|", before_id)
    return wording.names_transaction(rest) or bool(wording.ANY_AMOUNT.search(before_id))


def _own_id(message: str) -> str:
    """Return the message's ID, or "" if it has several, since the payer may have typed one of them."""
    leading = wording.leading_id(message)
    ids: list[str] = [leading] if leading else wording.LABELLED_ID.findall(message)
    is_certain = len(set(map(transaction_ids.key, ids))) == 1 and transaction_ids.has_usable_length(ids[0])
    return ids[0].upper() if is_certain else ""


def _amount_and_party(body: str) -> tuple[str, str]:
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
    amount = wording.ANY_AMOUNT.search(rest)
    return amount[0] if amount else "", rest
