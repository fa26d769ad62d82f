"""Normalise phone numbers written in a country's local format, and identify a Cameroonian number's mobile network.

The phonenumbers library knows each country's formats, and is only imported when needed. Cameroonian mobile numbers
don't use it. They're checked against the configured prefixes instead, so that a new number range works without a new
release.
"""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import clean_number
from cloudgrpc.config import DEFAULT_COUNTRY
from cloudgrpc.errors import OperatorWrong, PhoneWrong

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from phonenumbers import PhoneNumber

COUNTRY = "237"
LOCAL_DIGITS = 9
LOCAL = re.compile(r"6[0-9]{8}")

# Separators allowed between digits. \s includes narrow and no-break spaces.
SEPARATORS = re.compile(r"[\s().\-/]+")

MAX_LENGTH = 40

# Both dicts are keyed by the mobile network's name in the protocol. The first has display names, and the second has the
# codes that customers dial to confirm a payment.
NETWORKS = {"mtn_momo": "MTN MoMo", "orange_money": "Orange Money"}
USSD = {"mtn_momo": "*126#", "orange_money": "#150*50#"}


@dataclass(frozen=True)
class PhonePrefixRange:
    """A prefix range for nine-digit numbers, such as 650 to 654. `first` and `last` have the same length."""

    first: str
    last: str

    def matches(self, local: str) -> bool:
        return self.first <= local[: len(self.first)] <= self.last


def normalise(typed: str, country: str = DEFAULT_COUNTRY) -> str:
    """Normalise a country's mobile number to digits with the country code, such as 254712345678.

    Raises: PhoneWrong.
    """
    if country == DEFAULT_COUNTRY:
        return _normalise_cameroonian(typed)
    import phonenumbers

    number = _parse(typed, country)
    # Some countries, such as the United States, don't distinguish mobile numbers from landlines.
    mobile_types = (phonenumbers.PhoneNumberType.MOBILE, phonenumbers.PhoneNumberType.FIXED_LINE_OR_MOBILE)
    is_mobile = number is not None and phonenumbers.number_type(number) in mobile_types
    if number is None or not is_mobile or number.country_code != phonenumbers.country_code_for_region(country):
        raise PhoneWrong(
            reason="isn't a mobile number in this server's country", example=_format_example_number(country)
        )
    return phonenumbers.format_number(number, phonenumbers.PhoneNumberFormat.E164).removeprefix("+")


def format_international(typed: str, country: str) -> str:
    """Format any phone number, as written in `country`, like "+254 712 345678". Return "" if it's invalid."""
    import phonenumbers

    number = _parse(typed, country)
    return phonenumbers.format_number(number, phonenumbers.PhoneNumberFormat.INTERNATIONAL) if number else ""


def looks_mistyped(typed: str, country: str) -> bool:
    """Return whether this looks like a mobile number with one digit too few or too many.

    This is only a reason to ask, because a till or bank account number can look like that too.
    """
    digits = SEPARATORS.sub("", clean_number(typed)) if len(typed) <= MAX_LENGTH else ""
    if not re.fullmatch(r"\+?[0-9]+", digits) or _is_mobile(digits, country):
        return False
    if digits.startswith("+"):
        return _parse(digits, country) is None
    splits = [(digits[:index], digits[index:]) for index in range(len(digits) + 1)]
    longer = [f"{start}{digit}{end}" for start, end in splits for digit in range(10)]
    shorter = [start + end[1:] for start, end in splits]
    return any(_is_mobile(candidate, country) for candidate in (*shorter, *longer))


def _is_mobile(typed: str, country: str) -> bool:
    try:
        normalise(typed, country)
    except PhoneWrong:
        return False
    return True


def _parse(typed: str, country: str) -> PhoneNumber | None:
    """Parse a number, or return None if it's invalid. `country` applies if there's no country code."""
    import phonenumbers

    # Reject letters here, because the phonenumbers library would convert them to keypad digits or drop them.
    digits = SEPARATORS.sub("", clean_number(typed).removeprefix("tel:"))
    if len(typed) > MAX_LENGTH or not re.fullmatch(r"\+?[0-9]+", digits):
        return None
    # People write 00 for the plus sign even where the international prefix is different, such as 000 in Kenya.
    for notation in (digits, re.sub(r"\A00", "+", digits)):
        with suppress(phonenumbers.NumberParseException):
            number = phonenumbers.parse(notation, country)
            if phonenumbers.is_valid_number(number):
                return number
    return None


def _format_example_number(country: str) -> str:
    import phonenumbers

    number = phonenumbers.example_number_for_type(country, phonenumbers.PhoneNumberType.MOBILE)
    return phonenumbers.format_number(number, phonenumbers.PhoneNumberFormat.NATIONAL) if number else ""


def _normalise_cameroonian(typed: str) -> str:
    digits = SEPARATORS.sub("", clean_number(typed).removeprefix("tel:")) if len(typed) <= MAX_LENGTH else ""
    digits = re.sub(r"\A(\+|00)", "", digits)
    if digits.startswith(COUNTRY) and len(digits) > LOCAL_DIGITS:
        digits = digits.removeprefix(COUNTRY)
    if not LOCAL.fullmatch(digits):
        raise PhoneWrong(reason="isn't a Cameroonian mobile number (237, then nine digits starting with 6)")
    return COUNTRY + digits


def get_network(phone: str, prefixes: Mapping[str, Sequence[str]]) -> str:
    """Return the mobile network of a normalised number. Raises: PhoneWrong.

    `prefixes` maps each network to its number prefixes, such as "67" and "650-654".
    """
    local = phone.removeprefix(COUNTRY)
    for network, ranges in prefixes.items():
        if any(parse_prefix(prefix).matches(local) for prefix in ranges):
            return network
    raise PhoneWrong(reason=f"{mask(phone)} is on neither {' nor '.join(NETWORKS.values())}")


def check_network(phone: str, expected: str, prefixes: Mapping[str, Sequence[str]]) -> None:
    """Check that a number is on the `expected` mobile network. Raises: PhoneWrong, OperatorWrong."""
    actual = get_network(phone, prefixes)
    if actual != expected:
        raise OperatorWrong(phone=mask(phone), right=NETWORKS[actual], wrong=NETWORKS[expected])


def parse_prefix(text: str) -> PhonePrefixRange:
    """Parse a prefix or prefix range, such as "67" or "650-654".

    Raises: ValueError if the two ends have different lengths or are in the wrong order.
    """
    first, _, last = text.partition("-")
    last = last or first
    if len(first) != len(last) or first > last:
        raise ValueError(text)
    return PhonePrefixRange(first, last)


def mask(phone: str) -> str:
    """Hide most digits of a number, as in 23767*****01, leaving enough for its owner to recognise it."""
    return phone[:5] + "*" * max(0, len(phone) - 7) + phone[-2:]
