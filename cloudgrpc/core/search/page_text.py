"""Decide whether the text on a PDF's page is all there is to read, or whether the page needs OCR."""

from __future__ import annotations

import re
import unicodedata

# Scanner apps and signing services stamp a page, so a little text beside a large picture is still a scan.
MAX_STAMP_LETTERS = 400
# The longest stamp for each share of the page that pictures cover.
_STAMP_LETTERS_BY_COVERAGE = {0.3: 100, 0.6: MAX_STAMP_LETTERS}

_SAMPLE_LETTERS = 2000
_MIN_SAMPLE_LETTERS = 40
# What forms, tables and tables of contents are filled with.
_FILLER = re.compile(r"[\s._,:/|=*…·\u2013\u2014\u2500-\u25ff-]")
_ASCII_WORD = re.compile(r"\b[a-z]{4,}\b")
# About 40% of the letters in French and English are vowels.
_MIN_VOWEL_SHARE = 0.22


def is_stamped_scan(text: str, picture_coverage: float) -> bool:
    return any(picture_coverage >= share and len(text) <= limit for share, limit in _STAMP_LETTERS_BY_COVERAGE.items())


def is_gibberish(text: str) -> bool:
    """Return whether a text has no words, as happens when a font doesn't say which letters its shapes are."""
    sample = text[:_SAMPLE_LETTERS].lower()
    characters = _FILLER.sub("", sample)
    if len(characters) < _MIN_SAMPLE_LETTERS:
        return False
    # Letters, their marks, and numbers.
    if sum(unicodedata.category(character)[0] in "LMN" for character in characters) < len(characters) / 2:
        return True
    letters = "".join(_ASCII_WORD.findall(sample))
    # A table of amounts may have no letters but "FCFA".
    is_prose = len(letters) > len(characters) / 2
    return is_prose and sum(map(letters.count, "aeiouy")) < _MIN_VOWEL_SHARE * len(letters)
