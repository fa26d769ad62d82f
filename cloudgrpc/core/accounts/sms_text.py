"""Fit text into a single SMS, using the GSM 03.38 7-bit alphabet.

An SMS contains up to 160 septets (7-bit units). Longer text is billed as several messages. A single character outside
the alphabet switches the whole text to a 16-bit encoding, which triples the price.
"""

import unicodedata

MAX_SEPTETS = 160

# These characters are in the alphabet's extension table, so each needs an extra escape septet.
_ESCAPED = frozenset("^{}\\[~]|")

# The French letters in the alphabet. It has no letters with a circumflex and no lower-case c with a cedilla.
_ACCENTED = frozenset("àéèù")

# The backtick is the only printable ASCII character that isn't in the alphabet.
_APOSTROPHES = str.maketrans("`\u2019", "''")


def fit(text: str, ending: str) -> str:
    """Convert text to the GSM alphabet and truncate it to fit in one SMS with `ending` appended in full."""
    free_septets = MAX_SEPTETS - sum(map(_count_septets, ending))
    kept = []
    for char in _transliterate(text):
        free_septets -= _count_septets(char)
        if free_septets < 0:
            break
        kept.append(char)
    return "".join(kept) + ending


def can_encode(text: str) -> bool:
    """Return whether most of a text's letters survive conversion to the GSM alphabet.

    Arabic and Amharic letters, for example, don't.
    """
    letters = "".join(filter(str.isalpha, text))
    return 2 * len(_transliterate(letters)) >= len(letters)


def _count_septets(char: str) -> int:
    return 2 if char in _ESCAPED else 1


def _transliterate(text: str) -> str:
    """Strip accents that aren't in the alphabet, and drop characters that have no ASCII base letter."""
    letters = []
    for char in text:
        # NFKD splits a letter into its base letter and accents, and encoding as ASCII then drops the accents.
        decomposed = unicodedata.normalize("NFKD", char).translate(_APOSTROPHES)
        letters.append(char if char in _ACCENTED else decomposed.encode("ascii", "ignore").decode())
    return "".join(letters)
