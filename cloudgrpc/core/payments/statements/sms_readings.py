"""List the ways to read a forwarded SMS, whatever its wording or language.

A reading is a guess at which number is the amount and which is the balance. It proves nothing until it fits the running
balance (see `incoming.balances`), which a payer who types numbers into their note doesn't know.

A reading's layout is the text that the mobile network puts around those fields: everything before the amount, and the
labels of the ID and the balance. A message has no layout if a label appears twice, because the payer typed one of them.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass, field, replace
from decimal import Decimal
from itertools import takewhile
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.statements import (
    amounts,
    entries,
    layouts,
    messages,
    sms_tokens,
    statement_parser,
    wording,
)
from cloudgrpc.core.payments.statements.entries import StatementEntryKind
from cloudgrpc.core.payments.statements.sms_tokens import TokenKind

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from cloudgrpc.core.payments.statements.entries import Entry
    from cloudgrpc.core.payments.statements.sms_tokens import SmsToken

# Each reading is a guess at the balance, so a forger mustn't be able to put many in one message.
MAX_AMOUNTS = 3
MAX_BALANCES = 2

# "Le solde de votre compte est de" has its keyword six words before the number.
MAX_LABEL_WORDS = 6

# The largest believable fee, as a fraction of the amount.
MAX_FEE_OF_AMOUNT = Decimal("0.1")

DIGEST_LENGTH = 12

_BALANCE_WORDS = frozenset({"bal", "balance", "solde", "saldo", "salio"})
_FEE_WORDS = frozenset({"fee", "fees", "cost", "charge", "charges", "tax", "frais", "taxe", "taxa", "ada"})
_AMOUNT_WORDS = frozenset({"amount", "montant", "valor", "kiasi"})
# "Ref" is left out because some networks use it for the payer's note.
_ID_WORDS = sms_tokens.ID_NAMES | {"transaction", "financiere", "no"}
# Any other word before a colon may introduce the payer's note.
_FIELD_WORDS = _BALANCE_WORDS | _FEE_WORDS | _AMOUNT_WORDS | _ID_WORDS | {"date", "details", "detaillees"}
_BEFORE_PAYER = frozenset({"par", "by", "from"})
_RECEIVED_WORDS = re.compile(r"\b(?:received|recu|recebeste|recebeu|umepokea)\b")


@dataclass(frozen=True)
class SmsReading:
    amount: Decimal
    currency: str
    balance: Decimal | None
    # Such as "transfert {amount} de … solde {balance} id {id}". Empty if the layout must not be learned.
    layout: str = ""
    # The fee that may have been deducted from the amount, if this is money received.
    credit_fee: Decimal = Decimal(0)


@dataclass(frozen=True)
class ScannedSms:
    """The details that can be read from a forwarded SMS without knowing the balance."""

    entry: Entry
    # The most likely reading comes first.
    readings: list[SmsReading] = field(default_factory=list)
    # Identifies the message if it's delivered again.
    sms_id: str = ""
    # Empty unless it's certain that the payer didn't type it.
    transaction_id: str = ""
    party_number: str = ""
    party_name: str = ""
    fee: Decimal = Decimal(0)
    # Whether it contains anything like an ID or a phone number.
    has_code: bool = False
    # Whether the wording suggests that money was received.
    seems_incoming: bool = False
    # Whether it says so before the amount, where a payer can't type.
    says_received: bool = False
    # The only code in the message, if the payer could have typed it.
    possible_id: str = ""
    # Whether it has a word like "reversed" or "refund", and whether all such words are in the payer's note.
    mentions_reversal: bool = False
    is_reversal_in_note: bool = False
    # Whether such a word comes before the amount.
    opens_with_reversal: bool = False

    def apply_layouts(self, learned_ids: Collection[str]) -> ScannedSms:
        """Accept `possible_id` if the message has a learned layout, since such a layout always has a real ID."""
        is_learned = any(hash_text(reading.layout) in learned_ids for reading in self.readings)
        return (
            replace(self, transaction_id=self.possible_id, possible_id="") if is_learned and self.possible_id else self
        )


def scan(text: str, currency: str, own_numbers: Sequence[str] = ()) -> ScannedSms:
    entry = statement_parser.read_message(text, currency, own_numbers)
    if len(entry.text) > messages.MAX_LENGTH:
        return ScannedSms(entry)
    tokens = sms_tokens.split(entry.text, currency)
    sms_id = hash_text(" ".join(token.text for token in tokens if not token.word) + entry.transaction_id)
    if entry.is_known_layout and entry.amount is not None:
        reading = SmsReading(entry.amount, entry.currency, entry.balance, credit_fee=entry.fee)
        party = entry.party_number, entry.party_name
        return ScannedSms(
            entry, [reading], sms_id, entry.transaction_id, *party, entry.fee, has_code=True, seems_incoming=True
        )
    return _UnknownSms(entry, tokens, currency, own_numbers).scan(sms_id)


def hash_text(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:DIGEST_LENGTH]


class _UnknownSms:
    """A message that matches none of the built-in layouts. Fields are identified by their position in `tokens`."""

    def __init__(self, entry: Entry, tokens: list[SmsToken], currency: str, own_numbers: Sequence[str]) -> None:
        self._entry = entry
        self._currency = currency
        self._tokens = tokens
        self._phone = sms_tokens.find_phone(tokens, own_numbers)
        self._name = sms_tokens.find_name(tokens, self._phone)
        self._own = [position for position, token in enumerate(tokens) if sms_tokens.is_own(token, own_numbers)]
        self._values = {
            position: value
            for position, token in enumerate(tokens)
            if self._is_number(position) and (value := amounts.parse_sms(token.text, currency)) is not None
        }
        # A balance of ten million or more looks like a code.
        self._tokens = [
            sms_tokens.SmsToken(TokenKind.NUMBER, token.text, token.gap, token.currency)
            if position in self._values
            else token
            for position, token in enumerate(tokens)
        ]
        self._has_code = any(token.kind == TokenKind.CODE for token in self._tokens)
        self._id = sms_tokens.find_id(self._tokens, self._phone, own_numbers)
        self._fee = sum((self._values[position] for position in self._list_labelled(_FEE_WORDS)), Decimal(0))
        self._reversal_words = [
            position
            for position, token in enumerate(tokens)
            if entries.REVERSAL.search(token.word) or entries.CANCELLED.search(token.word)
        ]

    def scan(self, sms_id: str) -> ScannedSms:
        entry = self._entry
        is_received = entry.kind == StatementEntryKind.RECEIVED
        candidates = self._list_amounts()
        is_unclear = entry.kind == StatementEntryKind.UNCLEAR
        opening = " ".join(token.word for token in self._tokens[: min(candidates, default=0)])
        says_received = is_unclear and bool(_RECEIVED_WORDS.search(opening))
        name = " ".join(self._tokens[position].text for position in self._name)
        found_id = "" if self._id is None else self._tokens[self._id].text.upper()
        leading_id = wording.find_leading_id(entries.simplify(entry.text)) and entry.transaction_id
        is_doubtful = not leading_id and self._may_have_typed_id(min(candidates, default=0))
        return ScannedSms(
            entry,
            [reading for amount in candidates for reading in self._list_readings(amount)],
            sms_id,
            transaction_id="" if is_doubtful else leading_id or found_id,
            possible_id=found_id if is_doubtful else "",
            party_number=self._read_party_number(),
            party_name=name or (entry.party_name if is_received else ""),
            fee=self._fee,
            seems_incoming=is_received or says_received or (is_unclear and self._is_to_own_number()),
            says_received=says_received,
            has_code=self._has_code,
            mentions_reversal=bool(self._reversal_words),
            opens_with_reversal=bool(entries.REVERSAL.search(opening)),
            is_reversal_in_note=all(map(self._is_in_note, self._reversal_words)),
        )

    def _is_in_note(self, position: int) -> bool:
        """Return whether a token comes after a note's label, with no balance between them."""
        start = max((balance for balance in self._list_labelled(_BALANCE_WORDS) if balance < position), default=0)
        return any(
            self._tokens[label].word in {*sms_tokens.NOTE_LABELS, "ref"}
            and ":" in self._tokens[label + 1].gap
            and label + 1 != self._id
            for label in range(start, position)
        )

    def _find_credit_fee(self, amount: Decimal) -> Decimal:
        """Return the fee, unless a payer could have typed it to make a smaller payment look like this amount."""
        is_believable = self._fee <= amount * MAX_FEE_OF_AMOUNT and amount - self._fee not in self._values.values()
        return self._fee if is_believable else Decimal(0)

    def _may_have_typed_id(self, amount: int) -> bool:
        """Return whether the only code could be part of the payer's note, in a layout that has no ID of its own."""
        if self._id is None:
            return False
        notes = [position for position in range(self._id) if self._may_start_note(position, amount)]
        if self._id < amount:
            return bool(notes)
        if self._tokens[self._id - 1].word not in _ID_WORDS:
            return True
        # The network's balance marks the end of a note. If there are two balances, the payer may have typed one.
        balances = self._list_labelled(_BALANCE_WORDS)
        return bool(notes) and not (len(balances) == 1 and notes[-1] < balances[0] < self._id)

    def _may_start_note(self, position: int, amount: int) -> bool:
        word = self._tokens[position].word
        if word in sms_tokens.NOTE_LABELS:
            return True
        if not word or position < amount or word in _FIELD_WORDS:
            return False
        if position + 1 in self._list_labelled(_BALANCE_WORDS | _FEE_WORDS):
            return False
        return word == "ref" or ":" in self._tokens[position + 1].gap

    def _read_party_number(self) -> str:
        if self._phone is not None:
            return self._tokens[self._phone].text
        is_own = any(self._tokens[position].text == self._entry.party_number for position in self._own)
        return "" if is_own else self._entry.party_number

    def _is_number(self, position: int) -> bool:
        token = self._tokens[position]
        if token.kind == TokenKind.NUMBER:
            return position not in self._own
        label = self._find_label(position)
        is_balance = bool(label) and label[0] in _BALANCE_WORDS and "id" not in label
        return token.text.isdecimal() and is_balance

    def _find_label(self, position: int) -> list[str]:
        """Return the words from the nearest keyword in the same sentence up to a number, or []."""
        label: list[str] = []
        for before in reversed(range(max(0, position - MAX_LABEL_WORDS), position)):
            word = self._tokens[before].word
            is_new_sentence = "." in self._tokens[before + 1].gap and bool(label)
            if not word or is_new_sentence:
                break
            label.insert(0, word)
            if word in _BALANCE_WORDS | _FEE_WORDS | _AMOUNT_WORDS:
                return label
        return []

    def _list_labelled(self, keywords: frozenset[str]) -> list[int]:
        return [position for position in self._values if keywords.intersection(self._find_label(position)[:1])]

    def _list_amounts(self) -> list[int]:
        others = {*self._list_labelled(_BALANCE_WORDS), *self._list_labelled(_FEE_WORDS)}
        numbers = [position for position, value in self._values.items() if value and position not in others]
        labelled = self._list_labelled(_AMOUNT_WORDS)
        marked = [position for position in numbers if self._tokens[position].currency or position in labelled]
        if self._entry.kind == StatementEntryKind.RECEIVED:
            return [position for position in numbers if self._values[position] == self._entry.amount][:1]
        if self._entry.kind == StatementEntryKind.REVERSAL:
            marked.sort(key=lambda position: self._values[position] != self._entry.amount)
        return (marked or numbers)[:MAX_AMOUNTS]

    def _list_readings(self, amount: int) -> list[SmsReading]:
        balances = self._list_labelled(_BALANCE_WORDS)
        # An advertisement also has several amounts, but no transaction ID.
        if not balances and self._has_code:
            fees = self._list_labelled(_FEE_WORDS)
            has_currency = bool(self._tokens[amount].currency)
            later = [position for position in self._values if position > amount and position not in fees]
            marked = [position for position in later if self._tokens[position].currency or not has_currency]
            balances = marked or later
        value = self._values[amount]
        currency = self._tokens[amount].currency
        readings = [
            SmsReading(
                value,
                currency or self._tokens[balance].currency,
                self._values[balance],
                self._describe_layout(amount, balance),
                Decimal(0) if self._is_in_note(amount) else self._find_credit_fee(value),
            )
            for balance in balances[:MAX_BALANCES]
        ]
        if endings := self._list_endings(amount):
            readings = [replace(item, amount=option, layout="") for item in readings for option in (value, *endings)]
        return readings or [SmsReading(value, currency, balance=None)]

    def _list_endings(self, amount: int) -> list[Decimal]:
        """Return what the amount is if its first digits belong to the payer's note, as in "Ref:month 1 500F"."""
        if not self._is_in_note(amount) or amount in self._list_labelled(_AMOUNT_WORDS):
            return []
        groups = self._tokens[amount].text.split()
        endings = ["".join(groups[start:]) for start in range(1, len(groups)) if not groups[start].startswith("0")]
        return [value for ending in endings if (value := amounts.parse_sms(ending, self._currency))]

    def _is_to_own_number(self) -> bool:
        is_payee = any(self._tokens[position - 1].word not in _BEFORE_PAYER for position in self._own)
        return is_payee and self._phone is not None

    def _describe_layout(self, amount: int, balance: int) -> str:
        if self._id is None or not self._is_learnable(amount, balance):
            return ""
        fields = {amount: "{amount}", balance: "{balance}", self._id: "{id}"}
        fields |= dict.fromkeys(self._own, "{your number}")
        kept = {*range(amount), *fields}
        kept.update(range(balance - max(1, len(self._find_label(balance))), balance))
        kept.update(position - 1 for position in fields)
        # The word after the amount, such as "from" or "to", may be all that gives the direction.
        kept.update(position for position in [amount + 1] if self._is_lower_case(position))
        kept -= {*self._name, self._phone}

        parts: list[str] = []
        for position, token in enumerate(self._tokens[: max(fields) + 1]):
            part = fields.get(position) or (token.word if position in kept else "") or "…"
            if position < amount and position in kept and part == "…":
                part = f"{{{token.kind}}}"
            if parts[-1:] != [part] or part != "…":
                parts.append(part)
        return " ".join(parts)

    def _is_lower_case(self, position: int) -> bool:
        return any(token.text.islower() for token in self._tokens[position : position + 1])

    def _is_learnable(self, amount: int, balance: int) -> bool:
        has_currency = self._tokens[amount].currency or self._tokens[balance].currency
        words = entries.normalise_words(self._entry.text)
        if not has_currency or entries.FAILURE.search(words) or not all(map(self._is_in_note, self._reversal_words)):
            return False
        # If the note comes first, there's no telling which of two amounts the payer typed.
        if self._is_in_note(amount) and len({self._values[position] for position in self._list_amounts()}) > 1:
            return False
        has_other_id = transaction_ids.make_key(self._entry.transaction_id) not in {"", self._get_key()}
        if has_other_id or layouts.is_imitated(entries.simplify(self._entry.text)):
            return False
        label = self._read_words_before(balance)
        rivals = [position for position in self._values if self._read_words_before(position) == label]
        return bool(label) and rivals == [balance]

    def _get_key(self) -> str:
        return "" if self._id is None else transaction_ids.make_key(self._tokens[self._id].text)

    def _read_words_before(self, position: int) -> list[str]:
        """Return a number's label, or else the word before it."""
        nearest = takewhile(bool, (token.word for token in self._tokens[max(0, position - 1) : position]))
        return self._find_label(position) or list(nearest)
