"""Normalize mobile phone numbers of Cameroon, and find the operator of a number."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import OperatorWrong, PhoneWrong
from cloudgrpc.text.letters import plain_number

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

COUNTRY = "237"
LOCAL_DIGITS = 9
LOCAL = re.compile(r"6[0-9]{8}")

# These separators may stand between digits. \s includes narrow and no-break spaces.
BETWEEN = re.compile(r"[\s().\-/]+")

LONGEST = 40

# Both dicts have the operators' names in the protocol as keys. The values are the names that people see, and the codes
# that buyers dial to confirm a payment.
OPERATORS = {"mtn_momo": "MTN MoMo", "orange_money": "Orange Money"}
USSD = {"mtn_momo": "*126#", "orange_money": "#150*50#"}


@dataclass(frozen=True)
class Prefix:
    """A range of prefixes of the nine-digit numbers, such as 650 to 654. `first` and `last` have the same length."""

    first: str
    last: str

    def fits(self, local: str) -> bool:
        return self.first <= local[: len(self.first)] <= self.last


def normalised(typed: str) -> str:
    """Convert a phone number from any common notation to 237 and nine digits. Raises: PhoneWrong."""
    digits = BETWEEN.sub("", plain_number(typed).removeprefix("tel:")) if len(typed) <= LONGEST else ""
    digits = re.sub(r"\A(\+|00)", "", digits)
    if digits.startswith(COUNTRY) and len(digits) > LOCAL_DIGITS:
        digits = digits.removeprefix(COUNTRY)
    if not LOCAL.fullmatch(digits):
        raise PhoneWrong(reason="is not a mobile number of Cameroon, which has 237 and nine digits that begin with 6")
    return COUNTRY + digits


def operator_of(phone: str, prefixes: Mapping[str, Sequence[str]]) -> str:
    """Return the operator of a normalized number. Raises: PhoneWrong.

    `prefixes` has for each operator the beginnings of its numbers, such as "67" and "650-654".
    """
    local = phone.removeprefix(COUNTRY)
    for operator, ranges in prefixes.items():
        if any(prefix_of(each).fits(local) for each in ranges):
            return operator
    raise PhoneWrong(reason=f"{masked(phone)} belongs to neither {' nor '.join(OPERATORS.values())}")


def check_operator(phone: str, expected: str, prefixes: Mapping[str, Sequence[str]]) -> None:
    """Check that a number belongs to the operator `expected`. Raises: PhoneWrong, OperatorWrong."""
    right = operator_of(phone, prefixes)
    if right != expected:
        raise OperatorWrong(phone=masked(phone), right=OPERATORS[right], wrong=OPERATORS[expected])


def prefix_of(text: str) -> Prefix:
    """Parse "67" or "650-654". Raises: ValueError if both ends differ in length or are in the wrong order."""
    first, _, last = text.partition("-")
    last = last or first
    if len(first) != len(last) or first > last:
        raise ValueError(text)
    return Prefix(first, last)


def masked(phone: str) -> str:
    """Return a number with most digits hidden, such as 23767*****01. Its owner can still recognize it."""
    return phone[:5] + "*" * max(0, len(phone) - 7) + phone[-2:]
