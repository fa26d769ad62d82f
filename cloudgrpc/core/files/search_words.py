"""Match the words of a search, in any order, against the names along a path."""

from __future__ import annotations

import re
from typing import NamedTuple

from cloudgrpc.base.text.collation import fold, split_key_parts
from cloudgrpc.core import field_errors
from cloudgrpc.core.files.paths import MAX_NAME_BYTES
from cloudgrpc.core.search.query import Term, list_other_forms, parse_query
from cloudgrpc.core.search.word_lists import WORD
from cloudgrpc.errors import InvalidField

# Any further words are ignored, so that a set of words fits in a page token.
MAX_WORDS = 32
# A shorter singular or plural only matches as a whole word, so that "mars" doesn't find "Maria".
MIN_PARTIAL_FORM_LETTERS = 5


class _NameRule(NamedTuple):
    pattern: re.Pattern[str]
    # A matching name contains at least one spelling from each of these lists.
    spellings: list[list[str]]
    # Or else its sort key has one of these lists of parts.
    other_key_parts: list[list[str]]


class SearchWords:
    """The words in a search query. Sets of words are represented as bit masks, and `all` has every word's bit set.

    A quoted phrase counts as one word.
    """

    def __init__(self, text: str, field: str) -> None:
        """Split the text into words. `field` is the field name to use in errors. Raises: InvalidField."""
        # Check the length first, because normalising a megabyte of accents takes minutes.
        if len(text.encode("utf-8", "surrogatepass")) > MAX_NAME_BYTES:
            raise InvalidField(field=field, reason=field_errors.NameTooLong(maximum=MAX_NAME_BYTES))
        # The terms, keyed by their bits.
        self.terms = {1 << position: term for position, term in enumerate(parse_query(text)[:MAX_WORDS])}
        self._rules = [(bit, _build_rule(term)) for bit, term in self.terms.items()]
        self.all = (1 << len(self.terms)) - 1

    def find_missing(self, wanted: int, name: str) -> int:
        """Return the mask of `wanted` words that don't appear in the name, ignoring case, accents and plurals."""
        folded = fold(name) if wanted else ""
        for bit, rule in self._rules:
            if rule.pattern.search(folded):
                wanted &= ~bit
        return wanted

    def list_key_parts(self, wanted: int) -> list[list[list[str]]]:
        """Return the `collation.split_key_parts` of each wanted word's spellings, one of which a name must have.

        The longest words come first, because they tend to be rarer.
        """
        words = [(spellings, rule) for bit, rule in self._rules if bit & wanted for spellings in rule.spellings]
        words.sort(key=lambda word: min(map(len, word[0])), reverse=True)
        return [[*map(split_key_parts, spellings), *rule.other_key_parts] for spellings, rule in words]


def _build_rule(term: Term) -> _NameRule:
    words = WORD.findall(term.text) if term.is_quoted else [term.text]
    patterns, spellings = [], []
    for word in words:
        forms = list_other_forms(word)
        patterns.append(f"(?:{'|'.join([re.escape(word), *map(_build_form_pattern, forms)])})")
        spellings.append(_drop_longer([word, *forms]))
    others = term.list_spellings()
    pattern = "|".join([r"[\W_]*".join(patterns), *(other.pattern for other in others)])
    return _NameRule(re.compile(pattern), spellings, [other.key_parts for other in others])


def _build_form_pattern(form: str) -> str:
    escaped = re.escape(form)
    return escaped if len(form) >= MIN_PARTIAL_FORM_LETTERS else f"(?<![a-z]){escaped}(?![a-z])"


def _drop_longer(spellings: list[str]) -> list[str]:
    """Omit the spellings that contain another, because looking for the shorter one finds both."""
    return [one for one in spellings if not any(other != one and other in one for other in spellings)]
