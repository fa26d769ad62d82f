"""Parse what was typed into the search box, for matching both names and contents.

The language rules are the same for English and French, because a drive can contain both. They're deliberately small:
there's no stemmer, only articles, elisions and the regular plural endings.
"""

from __future__ import annotations

import re
import unicodedata
from dataclasses import dataclass

from cloudgrpc.base.text.collation import fold
from cloudgrpc.core.search.spellings import NUMBER, Spelling, list_spellings, spell_identifier
from cloudgrpc.core.search.word_lists import WORD

ARTICLES = frozenset({"a", "an", "the", "le", "la", "les", "l'", "un", "une", "de", "d'", "des", "du", "au", "aux"})
# The "l'" of "l'eau", or the "'s" of "John's".
_ELISION = re.compile(r"^(?:[cdjlmnst]|qu)'(?=\w\w)|(?<=\w\w)'s$")
# `fold` has already converted curly and French quotation marks. One without a partner only separates words.
_PHRASE_OR_WORD = re.compile(r'"([^"]*)"|([^\s,/"]+)')
_SEPARATED = re.compile(r"[^\s,/]+")
# The typed groups of an identifier, such as "RC/DLA/2019/B/1234". Each has a digit, or is too short to be most words.
_GROUP = r"(?:[a-z.#-]*\d[a-z\d._-]*|[a-z]{1,4})(?![^\s,/])"
_GROUPS = re.compile(rf"(?<![^\s,/]){_GROUP}(?:(?:[\s/]+|\s-\s){_GROUP})*")
_FROM_FIRST_TO_LAST_DIGIT = re.compile(r"[^\s/]*\d(?:.*\d)?[^\s/]*")

# Pairs of singular and plural endings, each with the pattern for what must come before them.
_ENDINGS = (
    (r"[a-z]{2}[a-rt-z]", "", "s"),
    (r"[a-z](?:au|eu|ou)", "", "x"),
    (r"[a-z]{2}(?:[sxzo]|ch|sh)", "", "es"),
    (r"[a-z]{2}", "al", "aux"),
    (r"[a-z]", "ail", "aux"),
    (r"[a-z][^aeiou]", "y", "ies"),
)


@dataclass(frozen=True)
class Term:
    """A word or a quoted phrase, normalised by `fold`. A word can contain punctuation, as "jean-pierre" does."""

    text: str
    is_quoted: bool = False
    # The typed word or number whose other `spellings` also match. Each group in "150 000" has the whole number here.
    whole: str = ""
    # The typed groups around this one that may form an identifier with it, as in "FR76 3000 6000".
    identifier: str = ""

    def list_spellings(self) -> list[Spelling]:
        return list_spellings(self.whole) + spell_identifier(self.identifier)


def parse_query(text: str) -> list[Term]:
    """Return the distinct terms that a result must have. Articles are dropped, unless there's nothing else."""
    folded = fold(text)
    numbers = {position: number[0] for number in NUMBER.finditer(folded) for position in range(*number.span())}
    terms = []
    for match in _PHRASE_OR_WORD.finditer(folded):
        phrase, word = (group.strip() for group in match.groups(""))
        if WORD.search(phrase):
            whole, identifier = (phrase if pattern.fullmatch(phrase) else "" for pattern in (NUMBER, _GROUPS))
            terms.append(Term(phrase, is_quoted=True, whole=whole, identifier=identifier))
        else:
            number = numbers.get(match.start())
            identifier = _find_identifier(folded, *match.span())
            parts = _SEPARATED.findall(phrase or word)
            terms += [Term(_ELISION.sub("", part), whole=number or part, identifier=identifier) for part in parts]
    typed = unicodedata.normalize("NFC", text).split()
    articles = set(ARTICLES)
    if "thé" in map(str.lower, typed):
        articles.remove("the")
    # The letter in "Appendix A" isn't an article.
    if "A" in typed[1:] or typed[-1:] == ["a"]:
        articles.remove("a")
    required = [term for term in terms if term.is_quoted or term.text not in articles]
    # A query of only quotation marks looks for them in names, instead of matching everything.
    return list(dict.fromkeys(required or terms or map(Term, _SEPARATED.findall(folded))))


def _find_identifier(query: str, start: int, end: int) -> str:
    """Return the identifier that the word at `start` may belong to, or "".

    A short word beside the digits may be a prefix or an ordinary word, so it's only part of its own identifier.
    """
    for groups in _GROUPS.finditer(query):
        if groups.start() <= start < groups.end() and (core := _FROM_FIRST_TO_LAST_DIGIT.search(query, *groups.span())):
            identifier = query[min(start, core.start()) : max(end, core.end())]
            return identifier if spell_identifier(identifier) else ""
    return ""


def list_other_forms(word: str) -> list[str]:
    """Return what a word could be in the singular or the plural. Some of the results aren't real words."""
    forms = []
    for stem_end, singular, plural in _ENDINGS:
        for ending, replacement in ((singular, plural), (plural, singular)):
            stem = word.removesuffix(ending)
            if word.endswith(ending) and re.search(f"{stem_end}$", stem):
                forms.append(stem + replacement)
    return list(dict.fromkeys(forms))
