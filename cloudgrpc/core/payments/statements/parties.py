"""Extract the other party's number and name from a transaction, and compare numbers that a network has masked."""

from __future__ import annotations

import re
import unicodedata
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

MASK = "*"

# No country has shorter mobile numbers. Anything shorter is a till number, which has no optional prefix.
MIN_MOBILE_DIGITS = 7

# MTN Rwanda shows only this many digits of a payer's number.
MIN_VISIBLE_DIGITS = 3

SUBSCRIBER_DIGITS = 9

MAX_NAME_LENGTH = 60

# A number is written either without spaces or in groups, as in "77 123 45 67".
_NUMBER = re.compile(r"(?<![\w*])(?:[0-9*][0-9*xX]{5,13}[0-9]|[0-9]{2,4}(?: [0-9*]{2,4}){2,4})(?![\w*])")
_NAME = re.compile(r"[^\W\d_]+(?:[ '-][^\W\d_]+)*")


def find_number(text: str) -> str:
    """Return the first phone number in the text, or "". Hidden digits are replaced with `MASK`."""
    match = _NUMBER.search(text)
    return match[0].replace(" ", "").lower().replace("x", MASK) if match else ""


def find_numbers(text: str) -> list[str]:
    """Return everything in the text that could be a phone number."""
    return list(map(find_number, _NUMBER.findall(text)))


def find_name(text: str) -> str:
    """Return the name that comes before or after a number, in upper case, or ""."""
    # A separate accent isn't a letter, so it would end the name.
    match = _NAME.search(_NUMBER.sub("|", unicodedata.normalize("NFC", text)))
    return match[0].upper()[:MAX_NAME_LENGTH] if match else ""


def from_details(details: str) -> str:
    """Return a description such as "Funds received from - 0712***678 JANE" from the number onwards."""
    match = _NUMBER.search(details)
    return details[match.start() :] if match else ""


def is_same_number(first: str, second: str) -> bool:
    """Return whether two numbers could be the same. Either may be masked or have no country code."""
    shorter, longer = sorted((_significant_digits(first), _significant_digits(second)), key=len)
    if len(shorter) < MIN_MOBILE_DIGITS:
        return bool(shorter) and shorter == longer
    pairs = [pair for pair in zip(reversed(shorter), reversed(longer), strict=False) if MASK not in pair]
    return len(pairs) >= MIN_VISIBLE_DIGITS and all(left == right for left, right in pairs)


def count_visible_digits(number: str) -> int:
    """Count the unmasked digits among the last nine, which leaves out the country code that all payers share."""
    return sum(map(str.isdigit, _significant_digits(number)[-SUBSCRIBER_DIGITS:]))


def is_own_number(number: str, own_numbers: Iterable[str]) -> bool:
    """Return whether a number is definitely one of the admin's. A masked number could be someone else's."""
    return MASK not in number and any(is_same_number(number, own) for own in own_numbers)


def _significant_digits(number: str) -> str:
    return re.sub(r"[^0-9*]", "", number).lstrip("0")
