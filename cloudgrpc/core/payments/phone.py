"""Normalize phone numbers as people write them in a country, and find the operator of a number of Cameroon.

The library phonenumbers knows each country's notations. It is imported only when a number needs it. Mobile numbers of
Cameroon do not: the configured prefixes decide about them, so that a new range works without a new release.
"""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.config import DEFAULT_COUNTRY
from cloudgrpc.errors import OperatorWrong, PhoneWrong
from cloudgrpc.text.letters import plain_number

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from phonenumbers import PhoneNumber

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


def normalised(typed: str, country: str = DEFAULT_COUNTRY) -> str:
    """Return a mobile number of a country as digits with the country code, such as 254712345678. Raises: PhoneWrong."""
    if country == DEFAULT_COUNTRY:
        return _normalised_in_cameroon(typed)
    import phonenumbers

    number = _parsed(typed, country)
    # Some countries, such as the United States, do not tell mobile numbers from others.
    mobile_types = (phonenumbers.PhoneNumberType.MOBILE, phonenumbers.PhoneNumberType.FIXED_LINE_OR_MOBILE)
    is_mobile = number is not None and phonenumbers.number_type(number) in mobile_types
    if number is None or not is_mobile or number.country_code != phonenumbers.country_code_for_region(country):
        raise PhoneWrong(reason="isn't a mobile number in this server's country", example=_example(country))
    return phonenumbers.format_number(number, phonenumbers.PhoneNumberFormat.E164).removeprefix("+")


def international(typed: str, country: str) -> str:
    """Return any phone number that was written in a country as "+254 712 345678", or "" if it is none."""
    import phonenumbers

    number = _parsed(typed, country)
    return phonenumbers.format_number(number, phonenumbers.PhoneNumberFormat.INTERNATIONAL) if number else ""


def _parsed(typed: str, country: str) -> PhoneNumber | None:
    """Return the number if it can exist. Without a country code, it is one of `country`."""
    import phonenumbers

    # The library would take letters for the keys of a phone, or drop them.
    digits = BETWEEN.sub("", plain_number(typed).removeprefix("tel:"))
    if len(typed) > LONGEST or not re.fullmatch(r"\+?[0-9]+", digits):
        return None
    # People write 00 for the plus sign, even where another prefix is dialled, as Kenya's 000.
    for notation in (digits, re.sub(r"\A00", "+", digits)):
        with suppress(phonenumbers.NumberParseException):
            number = phonenumbers.parse(notation, country)
            if phonenumbers.is_valid_number(number):
                return number
    return None


def _example(country: str) -> str:
    import phonenumbers

    number = phonenumbers.example_number_for_type(country, phonenumbers.PhoneNumberType.MOBILE)
    return phonenumbers.format_number(number, phonenumbers.PhoneNumberFormat.NATIONAL) if number else ""


def _normalised_in_cameroon(typed: str) -> str:
    digits = BETWEEN.sub("", plain_number(typed).removeprefix("tel:")) if len(typed) <= LONGEST else ""
    digits = re.sub(r"\A(\+|00)", "", digits)
    if digits.startswith(COUNTRY) and len(digits) > LOCAL_DIGITS:
        digits = digits.removeprefix(COUNTRY)
    if not LOCAL.fullmatch(digits):
        raise PhoneWrong(reason="isn't a Cameroonian mobile number (237, then nine digits starting with 6)")
    return COUNTRY + digits


def operator_of(phone: str, prefixes: Mapping[str, Sequence[str]]) -> str:
    """Return the operator of a normalized number. Raises: PhoneWrong.

    `prefixes` has for each operator the beginnings of its numbers, such as "67" and "650-654".
    """
    local = phone.removeprefix(COUNTRY)
    for operator, ranges in prefixes.items():
        if any(prefix_of(each).fits(local) for each in ranges):
            return operator
    raise PhoneWrong(reason=f"{masked(phone)} is on neither {' nor '.join(OPERATORS.values())}")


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
