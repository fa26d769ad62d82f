"""Define what a search asks of photos: words of their captions, a kind, and a date that may lack some of its parts.

The client understands the person's language, and turns "videos 14 June" into these terms.
"""

from __future__ import annotations

import calendar
import unicodedata
from dataclasses import dataclass
from datetime import MAXYEAR, date

from cloudgrpc.core import faults
from cloudgrpc.core.files.paths import NAME_BYTES
from cloudgrpc.core.photos.anniversaries import span_of
from cloudgrpc.errors import InvalidField
from cloudgrpc.text.collation import fold

KINDS = ("picture", "video", "screenshot")
MONTHS = 12
MAX_DAY = 31

# Latin, Greek, Cyrillic and Armenian end before this character. Many later scripts attach articles to their words, or
# write no spaces at all.
_FIRST_UNSPACED = "\u0590"


@dataclass(frozen=True)
class PhotoSearch:
    """A photo must meet all of these terms. "" and 0 match anything."""

    words: str = ""
    kind: str = ""
    year: int = 0
    month: int = 0
    day: int = 0

    def check(self) -> PhotoSearch:
        """Return the search. Raises: InvalidField."""
        check_words(self.words)
        if self.kind not in {"", *KINDS}:
            raise InvalidField(field="kind", reason=f"must be {' or '.join(KINDS)}")
        is_in_range = 0 <= self.year < MAXYEAR and 0 <= self.month <= MONTHS and 0 <= self.day <= MAX_DAY
        if not is_in_range or (self.day and not self.month):
            raise InvalidField(field="search", reason="must specify a year, a month, or a month and day")
        return self

    def span_in(self, year: int) -> tuple[int, int] | None:
        """Return the start and the end of the wanted time in one year, or None if that year has no such day."""
        last_month = self.month or MONTHS
        _, day_count = calendar.monthrange(year, last_month)
        if self.day > day_count:
            return None
        start_at, _ = span_of(date(year, self.month or 1, self.day or 1))
        _, end_at = span_of(date(year, last_month, self.day or day_count))
        return start_at, end_at


def check_words(words: str) -> str:
    """Return the words of a search. Raises: InvalidField."""
    if len(words.encode()) > NAME_BYTES:
        raise InvalidField(field="words", reason=faults.NameTooLong(maximum=NAME_BYTES))
    return words


def search_key(text: str) -> str:
    """Return the form in which a text is searched: its words without case and accents, each after a space."""
    return "".join(f" {word}" for word in _words_in(text))


def key_parts(words: str) -> list[str]:
    """Return the texts that a matching `search_key` contains. They have none of the wildcards of SQL.

    A word must begin a word of the text, so "Ada" finds "Adama" but not "Canada".
    """
    return [word if word >= _FIRST_UNSPACED else f" {word}" for word in _words_in(words)]


def matches(words: str, text: str) -> bool:
    """Return whether a text has all the words, in any order. Punctuation alone matches nothing."""
    parts = key_parts(words)
    key = search_key(text)
    return bool(parts) and all(part in key for part in parts)


def _words_in(text: str) -> list[str]:
    spaced = "".join(map(_spaced, fold(text)))
    return list(dict.fromkeys(spaced.split()))


def _spaced(letter: str) -> str:
    """Keep letters and digits, make an emoji a word of its own, and turn all else into a space."""
    category = unicodedata.category(letter)
    if category == "So":
        return f" {letter} "
    return letter if category[0] in "LMN" else " "
