"""Parse amounts of money, whichever thousands and decimal separators they use.

"1,500.00", "1.500,00" and "1 500" are unambiguous. "1.500" has two possible values, so in a table the other amounts
must show which decimal separator is in use. If they don't, the amount is left unparsed. In an SMS, the currency
decides.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from decimal import Decimal
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import clean_number
from cloudgrpc.core.payments import money

if TYPE_CHECKING:
    from collections.abc import Iterable

DECIMAL_MARKS = frozenset(".,")

# No real amount is longer, even including its currency. The limit keeps the patterns below fast.
MAX_LENGTH = 40

# Digits with separators between them, and an optional currency or sign on either side.
_AMOUNT = re.compile(r"(?P<before>\D*)(?P<digits>\d(?:[\d ',.]*\d)?)(?P<after>\D*)")

# Accountants write a debit as -500, 500-, (500) or 500 DR, and a credit also as 500 CR.
_DEBIT_SIGN = re.compile(r"[-(]|\bDR\b")
_NOT_CURRENCY = re.compile(r"\b[CD]R\b|[^A-Z$€£₦₵¢]")

# A whole number has either no separators or groups of three digits. In India, all groups but the last have two.
_WHOLE = re.compile(r"\d+|[1-9]\d{0,2}(?P<separator>[ ',.])(?:\d{2,3}(?P=separator))*\d{3}")

_CFA_FRANCS = ("XAF", "XOF")
_FRANCS = (*_CFA_FRANCS, "BIF", "CDF", "CHF", "DJF", "GNF", "KMF", "RWF")

# Maps each currency symbol or local name to the currencies that it can mean.
_LOCAL_NAMES: dict[str, tuple[str, ...]] = {
    **dict.fromkeys(["FCFA", "CFA"], _CFA_FRANCS),
    **dict.fromkeys(["F", "FR", "FRS", "FRANCS"], _FRANCS),
    **dict.fromkeys(["SH", "SHS"], ("KES", "SOS", "TZS", "UGX")),
    **dict.fromkeys(["KSH", "KSHS"], ("KES",)),
    **dict.fromkeys(["TSH", "TSHS"], ("TZS",)),
    **dict.fromkeys(["USH", "USHS"], ("UGX",)),
    **dict.fromkeys(["GHC", "GH₵", "GH¢", "₵"], ("GHS",)),
    **dict.fromkeys(["$", "US$"], ("USD",)),
    **dict.fromkeys(["₦", "N"], ("NGN",)),
    "€": ("EUR",),
    "£": ("GBP",),
    "AR": ("MGA",),
    "BIRR": ("ETB",),
    "D": ("GMD",),
    "FBU": ("BIF",),
    "FC": ("CDF", "KMF"),
    "FG": ("GNF",),
    "FRW": ("RWF",),
    "K": ("ZMW", "MWK"),
    "MK": ("MWK",),
    "MT": ("MZN",),
    "R": ("ZAR",),
    "RS": ("INR", "LKR", "MUR", "NPR", "PKR"),
    "TK": ("BDT",),
}
CURRENCY_NAMES = frozenset(_LOCAL_NAMES).union(*_LOCAL_NAMES.values())
_ISO_CODE_LETTERS = 3
_GROUP_DIGITS = 3

# Patterns for finding an amount in a lower-case sentence. Any three letters can be an ISO code, unless they're a common
# word.
_COMMON_WORDS = "and|bal|est|fee|for|has|new|now|par|ref|sur|tax|tid|via|was"
_NAMES = "|".join(re.escape(name.lower()) for name in sorted(_LOCAL_NAMES, key=len, reverse=True))
_CURRENCY = rf"(?:f cfa|{_NAMES}|(?!{_COMMON_WORDS})[a-z]{{3}})(?![a-z'])"
DIGITS = r"(?>\d{1,12}(?: \d{3}(?!\d)){0,3}(?:[.,]\d{1,4}(?!\d)){0,4})(?!\d)"
MONEY_WITH_CURRENCY = rf"(?:{_CURRENCY}\.? ?{DIGITS}|{DIGITS} ?{_CURRENCY})"
MONEY = rf"(?:{MONEY_WITH_CURRENCY}|{DIGITS})"

# The longest currency names are "F CFA" and "francs". A cell with more letters is just text that contains a number.
_MAX_CURRENCY_LETTERS = 6


@dataclass(frozen=True)
class StatementAmount:
    """An amount as written. `digits` still includes separators. `currency_name` is upper case, or empty."""

    digits: str
    is_negative: bool = False
    currency_name: str = ""

    @property
    def is_zero(self) -> bool:
        return not re.search(r"[1-9]", self.digits)


@dataclass(frozen=True)
class AmountNotation:
    """What is known about a statement's number format.

    `decimal_marks` contains the decimal separator if the statement's amounts reveal it, and both candidates otherwise.
    `has_cents` is false for a currency without a minor unit, such as the CFA franc.
    """

    decimal_marks: frozenset[str]
    has_cents: bool

    def value(self, amount: StatementAmount) -> Decimal | None:
        """Return the absolute value of an amount, or None if it's invalid or ambiguous."""
        candidates = _parse_possible_values(amount.digits)
        if len(set(candidates.values())) == 1:
            return next(iter(candidates.values()))
        if not candidates:
            return None
        if len(self.decimal_marks) == 1:
            (mark,) = self.decimal_marks
            return candidates[mark]
        # No one writes three decimal places for a currency that has none, so this must be a thousands separator.
        return None if self.has_cents else max(candidates.values())


def parse(text: str) -> StatementAmount | None:
    """Parse a cell as an amount, or return None if it contains anything else."""
    cleaned = clean_number(text).replace("\N{RIGHT SINGLE QUOTATION MARK}", "'").upper()
    # In East Africa, "500/-" and "500/=" mean 500 shillings, so this dash isn't a minus sign.
    cleaned = cleaned.removesuffix("/-").removesuffix("/=")
    match = _AMOUNT.fullmatch(cleaned) if len(cleaned) <= MAX_LENGTH else None
    if match is None:
        return None
    # ".50" is half a unit, but the dot in "Ksh.50" is part of the currency name.
    if re.fullmatch(r"\W*[.,]", match["before"]):
        return None
    surroundings = f"{match['before']} {match['after']}"
    currency_name = _NOT_CURRENCY.sub("", surroundings)
    if len(currency_name) > _MAX_CURRENCY_LETTERS or "%" in surroundings:
        return None
    return StatementAmount(match["digits"], bool(_DEBIT_SIGN.search(surroundings)), currency_name)


def parse_sms(text: str, currency: str) -> Decimal | None:
    """Parse an amount from an SMS.

    A separator followed by three digits marks thousands, unless the currency has three decimal places.
    """
    amount = parse(text)
    if amount is None:
        return None
    values = _parse_possible_values(amount.digits).values()
    has_three_decimals = money.decimal_places(currency) >= _GROUP_DIGITS
    return min(values, default=None) if has_three_decimals else max(values, default=None)


def parse_typed(text: str, currency: str) -> Decimal | None:
    """Parse an amount typed by a person. Return None unless it's unambiguous in this currency.

    "2.000" is 2000 francs, but could be 2 or 2000 cedis. The web app's `typedAmount` follows the same rules.
    """
    amount = parse(text)
    value = parse_sms(text, currency)
    if amount is None or value is None or amount.is_negative or parse_currency(text, currency) not in ("", currency):
        return None
    decimals = money.decimal_places(currency)
    is_ambiguous = len(set(_parse_possible_values(amount.digits).values())) > 1
    if is_ambiguous and "." in amount.digits and 0 < decimals < _GROUP_DIGITS:
        return None
    smallest_units = value.scaleb(decimals)
    return value if smallest_units == int(smallest_units) else None


def parse_currency(text: str, expected: str) -> str:
    """Return the currency written next to an amount, converted by `resolve_iso_code`."""
    amount = parse(text)
    return resolve_iso_code(amount.currency_name, expected) if amount else ""


def resolve_iso_code(name: str, expected: str) -> str:
    """Return the ISO code for a currency name, preferring `expected` if the name is ambiguous.

    An unknown name is returned in upper case, so that it won't match any order's currency.
    """
    letters = _NOT_CURRENCY.sub("", name.upper())[:_MAX_CURRENCY_LETTERS]
    codes = _LOCAL_NAMES.get(letters, (letters,))
    return expected if expected in codes else codes[0]


def is_currency_name(name: str) -> bool:
    letters = _NOT_CURRENCY.sub("", name.upper())
    return letters in _LOCAL_NAMES or len(letters) == _ISO_CODE_LETTERS


def detect_notation(amounts: Iterable[StatementAmount], *, has_cents: bool) -> AmountNotation:
    """Detect a statement's decimal separator from the amounts that are only valid with one of the two."""
    proven: set[str] = set()
    for amount in amounts:
        candidates = _parse_possible_values(amount.digits)
        if len(candidates) == 1:
            proven |= candidates.keys()
    return AmountNotation(frozenset(proven) or DECIMAL_MARKS, has_cents)


def _parse_possible_values(digits: str) -> dict[str, Decimal]:
    """Return the value of the digits under each decimal separator that gives a valid number."""
    candidates = {}
    for mark in DECIMAL_MARKS:
        whole, _, fraction = digits.partition(mark)
        if _WHOLE.fullmatch(whole) and (fraction.isdecimal() or not fraction):
            plain_whole = re.sub(r"\D", "", whole)
            candidates[mark] = Decimal(f"{plain_whole}.{fraction or 0}")
    return candidates
