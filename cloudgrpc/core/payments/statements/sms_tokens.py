"""Split an SMS in any language into words, times, amounts and codes, and find its ID and the other party."""

from __future__ import annotations

import re
import unicodedata
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import takewhile
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.statements import amounts, parties
from cloudgrpc.core.payments.statements.dates import DATETIME

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence


class TokenKind(StrEnum):
    WORD = "word"
    TIME = "time"
    NUMBER = "number"
    # A transaction ID, a phone number, or anything else that is as long and contains a digit.
    CODE = "code"


@dataclass(frozen=True)
class SmsToken:
    kind: TokenKind
    text: str
    # The punctuation and spaces before the token.
    gap: str = ""
    # The currency written next to a number, as an ISO code.
    currency: str = ""

    @property
    def word(self) -> str:
        return self.text.lower() if self.kind == TokenKind.WORD else ""

    @property
    def is_name_part(self) -> bool:
        """Whether this word could be part of a name. Mobile networks write names in capitals."""
        return bool(self.word) and self.text.isupper() and self.word not in _ID_LABELS


_CURRENCY = "|".join(map(re.escape, sorted(amounts.CURRENCY_NAMES, key=len, reverse=True)))
_LONG_AMOUNT = rf"(?:(?:{_CURRENCY})\d{{1,8}}|\d{{1,9}} ?(?:{_CURRENCY})|\d{{8,10}}[.,]\d\d?)(?![\w'])"
_CODE = (
    rf"(?<![a-z0-9*])(?!t?id\d{{9}}|{_LONG_AMOUNT})"
    r"(?:t_[a-z0-9]{8,30}|(?=[a-z]{0,7}\d)[a-z0-9]{6,8}\.\d{4}\.[a-z0-9]{5,12}|"
    r"(?=[a-z*]{0,20}\d)[a-z0-9*]{8,40}(?:-(?=[a-z]{0,11}\d)[a-z0-9]{4,12}){0,4})"
)
# A space after four or more digits isn't a thousands separator, so "code 1234 500F" has two numbers.
_NUMBER = rf"\d{{4,7}}(?= \d)|{amounts.DIGITS}"
_TOKEN = re.compile(
    rf"(?P<time>{DATETIME}|(?<!\d)\d\d?[:h]\d\d(?::\d\d)?(?: ?[ap]m)?)"
    r"|(?P<ignored>[*#]\d[\d*#]{0,20}#|\d{1,4} ?(?:%|[mg][ob]s?\b))"
    rf"|(?P<code>{_CODE})|(?P<number>{_NUMBER})|(?P<word>[^\W\d_]+(?:['-][^\W\d_]+)*|[$€£₦₵])",
    re.IGNORECASE,
)

ID_NAMES = frozenset({"id", "tid", "txid", "txnid", "trxid", "transid", "transactionid", "identifiant"})
_ID_LABELS = ID_NAMES | {"transaction", "financiere", "ref", "no"}
NOTE_LABELS = frozenset({"reference", "referencia", "message", "note", "motif", "reason", "sender", "l'expediteur"})
_BEFORE_PARTY = frozenset({"from", "de", "du", "par", "by", "kutoka", "kwa", "to", "vers", "a", "para"})


def split(text: str, currency: str) -> list[SmsToken]:
    """Return the tokens of a message. A currency name becomes part of the number next to it."""
    decomposed = unicodedata.normalize("NFKD", transaction_ids.separate_labels(text))
    plain = "".join(letter for letter in decomposed if unicodedata.category(letter) not in {"Mn", "Cf"})
    tokens: list[SmsToken] = []
    position = 0
    for match in _TOKEN.finditer(plain):
        if match.lastgroup != "ignored":
            token = SmsToken(TokenKind(match.lastgroup or ""), match[0], plain[position : match.start()])
            if tokens and (joined := _join_currency(tokens[-1], token, currency)):
                tokens[-1] = joined
            else:
                tokens.append(token)
        position = match.end()
    return tokens


def _join_currency(first: SmsToken, second: SmsToken, expected: str) -> SmsToken | None:
    if second.kind == TokenKind.NUMBER and second.gap in {"", " ", ".", ". "}:
        currency = _parse_currency(first, expected)
        return replace(second, gap=first.gap, currency=currency) if currency else None
    is_open = not first.currency or second.word == "cfa"
    if first.kind == TokenKind.NUMBER and is_open and second.gap in {"", " "}:
        currency = _parse_currency(second, expected)
        return replace(first, currency=currency) if currency else None
    return None


def _parse_currency(token: SmsToken, expected: str) -> str:
    name = token.word.upper()
    if name != expected and name not in amounts.CURRENCY_NAMES:
        return ""
    code = amounts.resolve_iso_code(name, expected)
    # A single letter is more likely to be a word or an initial than a foreign currency.
    return code if code == expected or len(name) > 1 or not name.isalpha() else ""


def find_phone(tokens: Sequence[SmsToken], own_numbers: Sequence[str]) -> int | None:
    """Return the position of the other party's phone number."""
    for position, token in enumerate(tokens):
        if token.kind != TokenKind.CODE or not parties.find_number(token.text) or is_own(token, own_numbers):
            continue
        before = tokens[max(0, position - 1)]
        if before.word in _ID_LABELS:
            continue
        if "(" in token.gap or before.word in _BEFORE_PARTY or find_name(tokens, position):
            return position
    return None


def find_name(tokens: Sequence[SmsToken], phone: int | None) -> range:
    """Return the positions of the name next to a phone number, or else of the first name after a word like "from"."""
    if phone is not None:
        if length := _count_name_parts(reversed(tokens[:phone])):
            return range(phone - length, phone)
        starts = [phone + 1]
    else:
        starts = [position + 1 for position, token in enumerate(tokens) if token.word in _BEFORE_PARTY]
    for start in starts:
        length = _count_name_parts(takewhile(lambda token: "." not in token.gap, tokens[start:]))
        if length and (phone is not None or length > 1):
            return range(start, start + length)
    return range(0)


def _count_name_parts(tokens: Iterable[SmsToken]) -> int:
    return len(list(takewhile(lambda token: token.is_name_part, tokens)))


def read_name(text: str, currency: str) -> str:
    """Return the other party's name in a message, or ""."""
    tokens = split(text, currency)
    return " ".join(tokens[position].text for position in find_name(tokens, find_phone(tokens, ())))


def find_id(tokens: Sequence[SmsToken], phone: int | None, own_numbers: Sequence[str]) -> int | None:
    """Return the position of the transaction ID, or None if the payer could have typed it.

    If the layout has an ID and the payer types another code, there are two candidates. In that case, only an ID at the
    very start of the message is trusted. The caller must handle layouts that have no ID.
    """
    candidates = [
        position
        for position, token in enumerate(tokens)
        if position != phone and not is_own(token, own_numbers) and _could_be_id(tokens, position)
    ]
    if not candidates:
        return None
    first = candidates[0]
    if first and tokens[first - 1].word in NOTE_LABELS:
        return None
    text = tokens[first].text
    is_leading = first <= 1 and not text.isalpha() and not text.isdecimal()
    keys = {transaction_ids.make_key(tokens[position].text) for position in candidates}
    return first if is_leading or len(keys) == 1 else None


def _could_be_id(tokens: Sequence[SmsToken], position: int) -> bool:
    token = tokens[position]
    is_labelled = position > 0 and tokens[position - 1].word in ID_NAMES
    if token.kind == TokenKind.CODE or (is_labelled and token.kind == TokenKind.NUMBER):
        return parties.MASK not in token.text and transaction_ids.has_usable_length(token.text)
    is_mpesa_id = position <= 1 and transaction_ids.MPESA_LETTERS.fullmatch(token.text)
    return bool(is_mpesa_id or transaction_ids.WAVE_LETTERS.fullmatch(token.text))


def is_own(token: SmsToken, own_numbers: Sequence[str]) -> bool:
    """Return whether a token is one of the admin's payment numbers."""
    return token.text.isdecimal() and not token.currency and parties.is_own_number(token.text, own_numbers)
