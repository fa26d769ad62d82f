"""Match the words of a search against a document's word list, and rank the document.

A word list doesn't record the order of its words. A phrase that it seems to match is confirmed in `snippets`.
"""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.core.search.query import list_other_forms
from cloudgrpc.core.search.spellings import Spelling, may_be_separate_words
from cloudgrpc.core.search.word_lists import (
    FREQUENCY_LINES,
    LETTER,
    MAX_WORD_LETTERS,
    THOUSANDS_SEPARATOR,
    get_frequency,
    split_words,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.core.search.query import Term

# Scores are whole numbers, so that a page token can contain one.
SCORE_SCALE = 1000
# What the start of a longer word is worth, compared with the whole word.
_PREFIX_WEIGHT = 0.4
# The length of an ordinary document's word list. Longer lists score less, because they match more by chance.
_TYPICAL_LIST_BYTES = 2500


class _Word(NamedTuple):
    """The byte strings to look for in a word list."""

    # The word and its singular or plural.
    whole: tuple[bytes, ...]
    # Empty if the word can't be the start of a longer one.
    prefix: bytes
    # Each of the above begins with one of these, so one `find` is usually enough.
    stems: list[bytes]


class ContentWords:
    """The terms of a search, keyed by their bits in `SearchWords`. Those that are only punctuation are left out."""

    def __init__(self, terms: Mapping[int, Term]) -> None:
        self.terms = terms
        self._words: dict[int, list[_Word]] = {}
        self._spellings: dict[int, list[Spelling]] = {}
        # The patterns that find each term in text that `fold` has normalised.
        self.patterns: dict[int, re.Pattern[str]] = {}
        # The terms that may have several words, which must be next to each other.
        self.phrases = 0
        for bit, term in terms.items():
            # Each group of "150 000" needs the whole number, because "000" is in every invoice.
            is_group = term.text != term.whole and not may_be_separate_words(term.whole)
            words = split_words(term.whole if is_group else term.text)
            if not words:
                continue
            # A single letter would be the start of a word in every document.
            ends_openly = not (term.is_quoted or is_group) and term.text[-1].isalnum() and len(words[-1]) > 1
            parts = [(word, False) for word in words[:-1]] + [(words[-1], ends_openly)]
            self._words[bit] = [_build_word(word, is_prefix=is_prefix) for word, is_prefix in parts]
            patterns = [_build_pattern(word, is_prefix=is_prefix) for word, is_prefix in parts]
            as_typed = r"[\W_]*".join(patterns)
            spellings = self._spellings[bit] = term.list_spellings()
            self.patterns[bit] = re.compile("|".join([as_typed, *(spelling.pattern for spelling in spellings)]))
            if len(words) > 1 or spellings:
                self.phrases |= bit
        self.all = sum(self._words)

    def find_in(self, folded: str) -> int:
        """Return the terms in a short text that `fold` has normalised."""
        return sum(bit for bit, pattern in self.patterns.items() if pattern.search(folded))

    def score(self, wanted: int, word_list: bytes) -> int:
        """Return how well a document matches, or 0 if it lacks one of the `wanted` terms. The rest are in its path."""
        total = 0.0
        for bit, words in self._words.items():
            weight: float = FREQUENCY_LINES
            if bit & wanted:
                for word in words:
                    weight = weight and min(weight, _weigh(word, word_list))
                for spelling in self._spellings[bit]:
                    if weight < 1 and spelling.may_be_in(word_list):
                        weight = 1
                if not weight:
                    return 0
            total += weight
        return math.ceil(SCORE_SCALE * total / math.log(math.e + len(word_list) / _TYPICAL_LIST_BYTES))


def _build_word(word: str, *, is_prefix: bool) -> _Word:
    whole = tuple(f" {form} ".encode() for form in (word, *list_other_forms(word)))
    prefix = f" {word}".encode() if is_prefix else b""
    starts = [needle.rstrip() for needle in whole]
    stems = [start for start in starts if not any(other != start and start.startswith(other) for other in starts)]
    return _Word(whole, prefix, stems)


def _weigh(word: _Word, word_list: bytes) -> float:
    # The most frequent words come first, so the earliest match is the best.
    weight = 0
    for stem in word.stems:
        position = word_list.find(stem)
        if position >= 0:
            if not word_list.startswith(word.whole, position):
                return _weigh_each_form(word, word_list)
            weight = max(weight, get_frequency(word_list, position))
    return weight


def _weigh_each_form(word: _Word, word_list: bytes) -> float:
    positions = [position for position in map(word_list.find, word.whole) if position >= 0]
    whole_weight = get_frequency(word_list, min(positions)) if positions else 0
    position = word_list.find(word.prefix) if word.prefix else -1
    prefix_weight = get_frequency(word_list, position) * _PREFIX_WEIGHT if position >= 0 else 0
    return max(whole_weight, prefix_weight)


def _build_pattern(word: str, *, is_prefix: bool) -> str:
    if not re.match(LETTER, word):
        return word
    # Check the start of a word after its letters, because a pattern that begins with letters is much faster.
    typed, *others = (f"{form}(?<!{LETTER}{form})" for form in (word, *list_other_forms(word)))
    if word.isdecimal():
        typed = f"(?:{THOUSANDS_SEPARATOR})?".join([f"{word[0]}(?<!{LETTER}{word[0]})", *word[1:]])
    if is_prefix or len(word) == MAX_WORD_LETTERS:
        typed += f"{LETTER}*"
    return f"(?:{'|'.join([typed, *others])})(?!{LETTER})"
