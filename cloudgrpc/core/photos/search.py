"""Define photo search criteria: caption words, a media kind and a full or partial date.

The client handles the user's language, and parses a query such as "videos 14 June" into these criteria.
"""

from __future__ import annotations

import calendar
import unicodedata
from dataclasses import dataclass
from datetime import MAXYEAR, date

from cloudgrpc.base.text.collation import fold
from cloudgrpc.core import field_errors
from cloudgrpc.core.files.paths import MAX_NAME_BYTES
from cloudgrpc.core.photos.anniversaries import day_bounds
from cloudgrpc.errors import InvalidField

KINDS = ("picture", "video", "screenshot")
MONTHS = 12
MAX_DAY = 31

# The first character after the Latin, Greek, Cyrillic and Armenian blocks. Search words in later scripts may match in
# the middle of a word, because many of those scripts attach articles to words or don't use spaces at all.
_FIRST_UNSPACED = "\u0590"


@dataclass(frozen=True)
class PhotoSearch:
    """Search criteria, all of which a photo must match. "" and 0 match anything."""

    words: str = ""
    kind: str = ""
    year: int = 0
    month: int = 0
    day: int = 0
    # Whether the words may also be in a photo's place or text.
    in_contents: bool = False

    def check(self) -> PhotoSearch:
        """Validate the search and return it. Raises: InvalidField."""
        check_words(self.words)
        if self.kind not in {"", *KINDS}:
            raise InvalidField(field="kind", reason=f"must be {' or '.join(KINDS)}")
        is_in_range = 0 <= self.year < MAXYEAR and 0 <= self.month <= MONTHS and 0 <= self.day <= MAX_DAY
        if not is_in_range or (self.day and not self.month):
            raise InvalidField(field="search", reason="must specify a year, a month, or a month and day")
        return self

    def get_period_in_year(self, year: int) -> tuple[int, int] | None:
        """Return the start and end of the searched period in `year`, or None if that year has no such day."""
        last_month = self.month or MONTHS
        _, day_count = calendar.monthrange(year, last_month)
        if self.day > day_count:
            return None
        start_at, _ = day_bounds(date(year, self.month or 1, self.day or 1))
        _, end_at = day_bounds(date(year, last_month, self.day or day_count))
        return start_at, end_at


def check_words(words: str) -> str:
    """Validate the search words and return them. Raises: InvalidField."""
    if len(words.encode()) > MAX_NAME_BYTES:
        raise InvalidField(field="words", reason=field_errors.NameTooLong(maximum=MAX_NAME_BYTES))
    return words


def search_key(text: str) -> str:
    """Normalise text for searching: drop case and accents, and put a space before each word."""
    return "".join(f" {word}" for word in _split_words(text))


def build_key_parts(words: str) -> list[str]:
    """Return the substrings that a matching `search_key` must contain. They never include SQL wildcards.

    Search words match the start of a word, so "Ada" finds "Adama" but not "Canada".
    """
    return [word if word >= _FIRST_UNSPACED else f" {word}" for word in _split_words(words)]


def matches(words: str, text: str) -> bool:
    """Return whether `text` contains all the words, in any order. Punctuation alone matches nothing."""
    parts = build_key_parts(words)
    key = search_key(text)
    return bool(parts) and all(part in key for part in parts)


def _split_words(text: str) -> list[str]:
    spaced = "".join(map(_normalise_char, fold(text)))
    return list(dict.fromkeys(spaced.split()))


def _normalise_char(char: str) -> str:
    """Keep letters and digits, make an emoji a separate word, and turn anything else into a space."""
    category = unicodedata.category(char)
    if category == "So":
        return f" {char} "
    return char if category[0] in "LMN" else " "
