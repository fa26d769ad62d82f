"""Confirm a document's phrases in its text, and choose the line that best shows why it matched."""

from __future__ import annotations

import re
from bisect import bisect_right
from dataclasses import dataclass
from functools import lru_cache
from itertools import islice, pairwise
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.base.text.collation import fold
from cloudgrpc.core.search.word_lists import PAGE_BREAK

if TYPE_CHECKING:
    from cloudgrpc.core.search.content_words import ContentWords
    from cloudgrpc.core.search.word_lists import StoredText

SNIPPET_LETTERS = 160
# The context before the match. It's short, so that the match is still visible on a phone.
LEAD_LETTERS = 30
ELLIPSIS = "…"
# The number of occurrences of each term that are considered for the snippet.
_MAX_OCCURRENCES = 300
# Words are still together with " de la " between them.
_MAX_GAP_LETTERS = 7
# More than any word list scores, so that closeness comes first.
_CLOSENESS_SCORE = 200_000

_NON_ASCII = re.compile(r"[^\x00-\x7f]")
_SPACES = re.compile(r"\s+")


class SnippetPart(NamedTuple):
    text: str
    is_match: bool


@dataclass(frozen=True)
class ContentMatch:
    snippet: list[SnippetPart]
    # Starts at 1, and is 0 if the document has no pages.
    page: int
    score: int
    # Whether the snippet names the place where a photo was taken.
    is_place: bool = False


class _Passage(NamedTuple):
    """A place for the snippet. Better ones sort first."""

    missing_count: int
    widest_gap: int
    start: int

    @property
    def is_together(self) -> bool:
        return not self.missing_count and self.widest_gap <= _MAX_GAP_LETTERS


class _FoldedText:
    """Text normalised by `fold`, with a way back to the original positions."""

    def __init__(self, original: str) -> None:
        # From each of these positions in the folded text, the original is ahead by the corresponding shift.
        self._positions = [0]
        self._shifts = [0]
        self.text = fold(original) if original.isascii() else _NON_ASCII.sub(self._replace, original).lower()

    def to_original(self, position: int) -> int:
        return position + self._shifts[bisect_right(self._positions, position) - 1]

    def _replace(self, match: re.Match[str]) -> str:
        folded = _fold_character(match[0])
        if len(folded) != 1:
            shift = self._shifts[-1] + 1 - len(folded)
            self._positions.append(match.end() - shift)
            self._shifts.append(shift)
        return folded


def find_match(stored: StoredText, words: ContentWords, wanted: int, score: int) -> ContentMatch | None:
    """Return the snippet for a document whose word list has the `wanted` terms, or None if it lacks a phrase."""
    text = stored.text
    folded = _FoldedText(text)
    # The groups of one number share a pattern.
    patterns = list(dict.fromkeys(words.patterns.values()))
    limit = _MAX_OCCURRENCES if len(patterns) > 1 else 1
    occurrences = {pattern: list(islice(pattern.finditer(folded.text), limit)) for pattern in patterns}
    if any(bit & wanted & words.phrases and not occurrences[pattern] for bit, pattern in words.patterns.items()):
        return None
    found_lists = [occurrences[pattern] for bit, pattern in words.patterns.items() if bit & wanted]
    rarest = min(filter(None, found_lists), key=len, default=[])
    passage = _find_best_passage(rarest, patterns)
    anchor = passage.start
    if len(patterns) > 1:
        # A word that's in the file's path counts as near the others.
        is_near = passage.missing_count <= len({pattern for bit, pattern in words.patterns.items() if not bit & wanted})
        score += _CLOSENESS_SCORE * (is_near + passage.is_together)
    # A match that begins in the snippet may end after it.
    nearby = max(0, anchor - LEAD_LETTERS), anchor + 3 * SNIPPET_LETTERS
    spans = sorted(
        (folded.to_original(match.start()), folded.to_original(match.end()))
        for pattern in patterns
        for match in pattern.finditer(folded.text, *nearby)
    )
    position = folded.to_original(anchor)
    page = text.count(PAGE_BREAK, 0, position) + 1 if stored.has_pages else 0
    return ContentMatch(_cut_snippet(text, position, spans), page, score)


def _find_best_passage(occurrences: list[re.Match[str]], patterns: list[re.Pattern[str]]) -> _Passage:
    """Look around one term's occurrences for the place where the most terms are closest together."""
    best = _Passage(len(patterns), 0, 0)
    for occurrence in occurrences:
        spans = sorted(filter(None, (_find_nearest(pattern, occurrence) for pattern in patterns)))
        widest_gap = max((after[0] - before[1] for before, after in pairwise(spans)), default=0)
        best = min(best, _Passage(len(patterns) - len(spans), widest_gap, spans[0][0]))
        if best.is_together:
            break
    return best


def _find_nearest(pattern: re.Pattern[str], occurrence: re.Match[str]) -> tuple[int, int] | None:
    """Return the span of the match that's nearest to an occurrence, if both would fit in a snippet."""
    if pattern == occurrence.re:
        return occurrence.span()
    start, end = occurrence.span()
    reach = SNIPPET_LETTERS - LEAD_LETTERS
    matches = pattern.finditer(occurrence.string, max(0, end - reach), start + reach)
    return min((match.span() for match in matches), key=lambda span: max(span[0] - end, start - span[1]), default=None)


def _cut_snippet(text: str, position: int, spans: list[tuple[int, int]]) -> list[SnippetPart]:
    """Return the words around a position, split at the edges of the matching spans."""
    page_start = text.rfind(PAGE_BREAK, 0, position) + 1
    start = max(page_start, position - LEAD_LETTERS)
    if start > page_start:
        start = text.find(" ", start - 1, position) + 1 or start
    end = min(len(text), start + SNIPPET_LETTERS)
    if end < len(text):
        end = max(text.rfind(" ", end - LEAD_LETTERS, end + 1), 0) or end

    parts = []
    done = start
    before = ELLIPSIS if text[page_start:start].strip() else ""
    for span_start, span_end in spans:
        if done <= span_start < end:
            parts.append(SnippetPart(before + text[done:span_start], is_match=False))
            before, done = "", min(span_end, end)
            parts.append(SnippetPart(text[span_start:done], is_match=True))
    after = ELLIPSIS if text[end:].strip() else ""
    parts.append(SnippetPart(f"{before}{text[done:end]}".rstrip() + after, is_match=False))
    parts[0] = parts[0]._replace(text=parts[0].text.lstrip())
    return [part._replace(text=_SPACES.sub(" ", part.text)) for part in parts if part.text]


# Folding one character at a time keeps the positions, and is faster for text that's mostly ASCII.
_fold_character = lru_cache(maxsize=4096)(fold)
