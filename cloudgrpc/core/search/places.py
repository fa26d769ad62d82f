"""Define how the index stores the place where a photo was taken, and match a search against it.

A place has a line for each of its towns, and a last line for its country. A line lists names, and then aliases such as
"Londres". Names match like a document's words. Many aliases contain ordinary words, so they only match in full:
"apple" doesn't find the Big Apple.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.base.text.collation import fold
from cloudgrpc.core.search.query import ARTICLES
from cloudgrpc.core.search.snippets import SnippetPart
from cloudgrpc.core.search.word_lists import split_words

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.search.content_words import ContentWords

# Fills two blocks of `index_cipher`. Nearly every place fits, so a row's length says little about its town.
PADDED_BYTES = 480

_ARTICLES = frozenset(article.rstrip("'") for article in ARTICLES)
# As in "en Italie". The query has already dropped "à" and "au" with the articles.
_PREPOSITIONS = frozenset({"in", "at", "en"})


class PlaceMatch(NamedTuple):
    # The terms that the place has.
    found: int
    # The towns, and the country if it matched, each by the name that was searched for.
    snippet: list[SnippetPart]


def format_names(names: Iterable[str], aliases: Iterable[str]) -> str:
    """Return the line for a town or country."""
    return "\t".join(["|".join(names), *aliases])


def pack_place(lines: Iterable[str]) -> bytes:
    packed = "\n".join(lines).encode()
    return packed.ljust(PADDED_BYTES) if packed else b""


def match_place(words: ContentWords, place: bytes) -> PlaceMatch:
    lines = place.decode().rstrip().splitlines()
    typed = {bit: _split_name(term.text) for bit, term in words.terms.items()}
    found = 0
    snippet = []
    for number, line in enumerate(lines, 1):
        names, *aliases = line.split("\t")
        matches = [(name, words.find_in(fold(name))) for name in names.split("|")]
        matches += [(alias, _match_alias(typed, _split_name(alias))) for alias in aliases]
        name, bits = max(matches, key=lambda match: match[1].bit_count())
        for _, other_bits in matches:
            found |= other_bits
        if bits or number < len(lines):
            snippet += [SnippetPart(", ", is_match=False), SnippetPart(name, is_match=bool(bits))]
    if found:
        found |= sum(bit for bit, term in words.terms.items() if term.text in _PREPOSITIONS)
    return PlaceMatch(found, snippet[1:])


def _match_alias(typed: dict[int, set[str]], alias: set[str]) -> int:
    bits = [bit for bit, words in typed.items() if words and words <= alias]
    return sum(bits) if {word for bit in bits for word in typed[bit]} == alias else 0


def _split_name(name: str) -> set[str]:
    return set(split_words(fold(name))) - _ARTICLES
