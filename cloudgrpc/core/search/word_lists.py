"""Convert a document's text to the two forms that the search index stores: a word list, and the compressed text.

A word list has each distinct word once, normalised like a name, with a space on both sides. Looking for a word or its
start is then a single `bytes.find`. The words are on five lines, from the most frequent to those that appear once, so
the position of a match also says roughly how often it appears. Language rules apply only to queries, so they can change
without rebuilding the index.
"""

from __future__ import annotations

import re
import unicodedata
import zlib
from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.base.text.collation import fold

if TYPE_CHECKING:
    from collections.abc import Iterator

PAGE_BREAK = "\f"
# Longer words are cut, both here and in queries.
MAX_WORD_LETTERS = 48
# The lines are for words that appear 16 or more times, 8 to 15 times, 4 to 7 times, 2 or 3 times, and once.
FREQUENCY_LINES = 5

# Thai, Lao, Japanese and Chinese are written without spaces, so each of their characters counts as a word.
UNSPACED = "\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff"
LETTER = rf"[^\W_{UNSPACED}]"
WORD = re.compile(rf"{LETTER}+|[^\W_]")

# A number such as "245 000" is also stored as "245000".
THOUSANDS_SEPARATOR = r"[ ,.](?=\d{3}(?!\d))"
_GROUPED_NUMBER = re.compile(rf"\d(?<!\d\d)\d{{0,2}}(?:{THOUSANDS_SEPARATOR}\d{{3}})+")

# White space, control characters and lone surrogates, except for page breaks.
_SPACING = re.compile(r"(?:[^\S\f]|[\x00-\x08\x0e-\x1f\x7f-\x9f\ud800-\udfff])+")
_DIRECTION_CONTROLS = re.compile("[\u202a-\u202e\u2066-\u2069]")
# Normalising a run of accents takes quadratic time. Unicode's Stream-Safe Text Format (UAX #15) allows 30 in a row.
_MARK = r"(?:[^\w\s\x00-\x7f]|[\uff9e\uff9f])"
_LONG_MARK_RUN = re.compile(rf"({_MARK}{{30}}){_MARK}+")
# A regular expression holds the GIL while it runs, so long texts are processed in pieces.
_PIECE_LETTERS = 8000


class StoredText(NamedTuple):
    """A document's text on one line, with single spaces and no control characters other than page breaks."""

    text: str
    has_pages: bool


def build_word_list(text: str) -> bytes:
    """Return a text's word list, which is empty if it has no words."""
    counts: Counter[str] = Counter()
    for piece in split_text(text, _PIECE_LETTERS):
        folded = fold(_clean(piece))
        counts.update(split_words(folded))
        counts.update(re.sub(r"\D", "", number)[:MAX_WORD_LETTERS] for number in _GROUPED_NUMBER.findall(folded))
    lines: list[list[str]] = [[] for _ in range(FREQUENCY_LINES)]
    for word, count in counts.items():
        lines[max(0, FREQUENCY_LINES - count.bit_length())].append(word)
    return "\n".join(f" {' '.join(line)} " for line in lines).encode() if counts else b""


def get_frequency(word_list: bytes, position: int) -> int:
    """Return how frequent the word at a position is, from 1 (it appears once) to `FREQUENCY_LINES`."""
    return FREQUENCY_LINES - word_list.count(b"\n", 0, position)


def pack_text(text: str, has_pages: bool) -> bytes:
    """Compress a text, which is kept for checking phrases and making snippets."""
    cleaned = "".join(_clean(piece) for piece in split_text(text, _PIECE_LETTERS))
    return bytes([has_pages]) + zlib.compress(re.sub("  +", " ", cleaned).encode())


def unpack_text(packed: bytes) -> StoredText:
    """Reverse `pack_text`. An unreadable file's empty row gives an empty text."""
    if not packed:
        return StoredText("", has_pages=False)
    return StoredText(zlib.decompress(packed[1:]).decode(), has_pages=bool(packed[0]))


def split_words(folded: str) -> list[str]:
    """Split text that `fold` has normalised into the words that the index stores."""
    return [word[:MAX_WORD_LETTERS] for word in WORD.findall(folded)]


def split_text(text: str, max_letters: int) -> Iterator[str]:
    """Yield consecutive pieces of a text, cutting between words where possible."""
    start = 0
    while start < len(text):
        end = start + max_letters
        if end < len(text):
            end = max(text.rfind(separator, start, end) for separator in " \n\t\f,") + 1 or end
        yield text[start:end]
        start = end


def _clean(text: str) -> str:
    spaced = _SPACING.sub(" ", _DIRECTION_CONTROLS.sub("", text))
    return spaced if spaced.isascii() else unicodedata.normalize("NFC", _LONG_MARK_RUN.sub(r"\1", spaced))
