"""Generate and parse recovery codes: 136 random bits in seven groups, each ending in a check character.

The check character is a weighted sum modulo a prime, as in ISBN-10. It detects any single wrong character and any swap
of two characters within a group. The sum includes the group number, so it detects swapped groups too.
"""

from __future__ import annotations

import unicodedata
from typing import TYPE_CHECKING

from cloudgrpc.errors import RecoveryCodeIncomplete, RecoveryCodeMistyped

if TYPE_CHECKING:
    from collections.abc import Callable

# 29 characters, omitting letters that are easily confused in handwriting.
ALPHABET = "0123456789ACDEFGHJKMNPQRTVWXY"
LOOK_ALIKES = str.maketrans("OILZSBU", "011258V")

GROUPS = 7
GROUP_LENGTH = 5
LENGTH = GROUPS * GROUP_LENGTH


def generate(choose: Callable[[str], str]) -> str:
    """Return a new code. `choose` picks a random character from the string it's given."""
    letters = "".join(choose(ALPHABET) for _ in range(LENGTH - GROUPS))
    groups = _split(letters, GROUP_LENGTH - 1)
    return "-".join(group + _check_character(number, group) for number, group in enumerate(groups, 1))


def parse(typed: str) -> str:
    """Validate a typed code, and return it in the same format as `generate`.

    Raises: RecoveryCodeIncomplete, RecoveryCodeMistyped.
    """
    letters = _normalize(typed)
    if len(letters) != LENGTH:
        raise RecoveryCodeIncomplete(typed=len(letters), expected=LENGTH)
    groups = _split(letters, GROUP_LENGTH)
    for number, group in enumerate(groups, 1):
        if not _is_valid(number, group):
            raise RecoveryCodeMistyped(group=number)
    return "-".join(groups)


def matches_group(code: str, number: int, typed: str) -> bool:
    """Return whether `typed` matches the given group of the code. Groups are numbered from 1."""
    return _normalize(typed) == code.split("-")[number - 1]


def _normalize(typed: str) -> str:
    letters = "".join(filter(str.isalnum, unicodedata.normalize("NFKC", typed)))
    return letters.upper().translate(LOOK_ALIKES)


def _is_valid(number: int, group: str) -> bool:
    return set(group) <= set(ALPHABET) and group[-1] == _check_character(number, group[:-1])


def _check_character(number: int, letters: str) -> str:
    weighted = sum(weight * ALPHABET.index(letter) for weight, letter in enumerate(letters, 1))
    return ALPHABET[(number + weighted) % len(ALPHABET)]


def _split(letters: str, length: int) -> list[str]:
    return [letters[start : start + length] for start in range(0, len(letters), length)]
