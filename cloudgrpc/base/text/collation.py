"""Compare names the way people expect, for searching and natural sorting.

This module defines both sets of rules. `web/src/lib/collation.ts` is a port for the web app, and a test checks that the
two agree. The database stores `sort_key`, so any change here needs a migration that clears that column.
"""

from __future__ import annotations

import re
import unicodedata

# Replaced before Unicode decomposition. It would turn the acute accent (U+00B4) into a space, and expand the Arabic
# ligature U+FDFA so much that the sort key could be too long for a database index.
_PRE_DECOMPOSITION = str.maketrans({"\u00b4": "'", "\ufdfa": "\u0635\u0644\u0639\u0645"})
# Characters that Unicode doesn't decompose, including the letters of Cameroon's alphabet.
_EQUIVALENTS = {
    "'": "`\u2018\u2019\u201a\u201b\u2032\u02b9\u02bb\u02bc\ua78c",
    '"': "«»“”„",
    "-": "\u2010\u2012\u2013\u2014\u2212",
    "a": "\u0251",
    "ae": "æ",
    "b": "ɓ",
    "d": "đðɗ",
    "e": "ɛəǝ",
    "h": "ħ",
    "i": "\u0131ɨ",
    "l": "ł",
    "n": "ŋ",
    "o": "øɔ",
    "oe": "œ",
    "ss": "ß",
    "th": "þ",
    "u": "ʉ",
    "y": "ƴ",
    "\u03c3": "ς",
}
_TO_PLAIN = str.maketrans({letter: plain for plain, letters in _EQUIVALENTS.items() for letter in letters})
# Accents, Hebrew and Arabic vowel points, and invisible characters. In other scripts, marks are part of the spelling.
_IGNORED = re.compile(
    "[\u00ad\u0300-\u036f\u0591-\u05bd\u05bf\u05c1\u05c2\u05c7\u061c\u0640\u064b-\u065f\u0670\u1dc0-\u1dff"
    "\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufe00-\ufe0f\ufeff]"
)

# Punctuation in Unicode Collation Algorithm order. In a sort key, these map to "!" through "A", which sort before all
# letters.
_PUNCTUATION = " _-,;:!?.'\"()[]{}@*/\\&#%^+<=>|~$"
_RANKS = {sign: chr(ord("!") + rank) for rank, sign in enumerate(_PUNCTUATION)}
_SYMBOL_PREFIX = "B"
_NUMBER_PREFIX = "C"
_NON_LETTER = re.compile(r"[0-9]+|[^a-z]")
_KEPT_IN_KEY = re.compile(r"[1-9][0-9]*|[^\W\d_]+")


def fold(text: str) -> str:
    """Normalise text to ignore differences in case, accents, ligatures and types of space or apostrophe."""
    if text.isascii():
        return text.lower().replace("`", "'")
    letters = unicodedata.normalize("NFKD", text.translate(_PRE_DECOMPOSITION)).lower().translate(_TO_PLAIN)
    return unicodedata.normalize("NFC", _IGNORED.sub("", letters))


def sort_key(name: str) -> str:
    """Return a key that gives natural order when keys are compared by code point.

    Punctuation sorts first, then numbers by value, then letters as normalised by `fold`. The key ends with the name
    itself, so two names only share a key if they can't coexist in a folder.
    """
    return f"{_NON_LETTER.sub(_encode_non_letter, fold(name))} {unicodedata.normalize('NFC', name)}"


def path_key(path: str) -> list[str]:
    """Return a natural sort key for a path, which places a folder's contents directly after the folder."""
    return [sort_key(name) for name in path.split("/")]


def split_key_parts(text: str) -> list[str]:
    """Split search text into runs of letters or digits that can be looked for in sort keys.

    If a name contains `text`, its `sort_key` contains all of these runs, in order.
    """
    return _KEPT_IN_KEY.findall(fold(text))


def _encode_non_letter(match: re.Match[str]) -> str:
    text = match[0]
    if "0" <= text[0] <= "9":
        digits = text.lstrip("0")
        return f"{_NUMBER_PREFIX}{chr(ord('!') + len(digits))}{digits}"
    return _RANKS.get(text) or (text if unicodedata.category(text)[0] in "LMN" else _SYMBOL_PREFIX + text)
