"""Match files against their rows in the search index. Files and Photos both search contents through this.

The caller chooses the files, and must only pass those that `content_access` allows.
"""

from __future__ import annotations

from collections import defaultdict
from functools import cache, partial
from typing import TYPE_CHECKING, NamedTuple, cast

from peewee import Case, ModelSelect, fn

from cloudgrpc.core.search import snippets
from cloudgrpc.core.search.places import match_place
from cloudgrpc.core.search.snippets import ContentMatch
from cloudgrpc.core.search.word_lists import unpack_text
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.search import index_rows, scan_jobs
from cloudgrpc.gateway.meta.search.models import GAP, PLACE, SCAN, TEXT, WORDS, SearchRow

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.search.content_words import ContentWords
    from cloudgrpc.core.search.index_cipher import IndexCipher
    from cloudgrpc.core.search.places import PlaceMatch
    from cloudgrpc.core.search.readable_files import Gap

# The text that one call may read for phrases and snippets.
MAX_LETTERS_PER_CALL = 3_000_000
MAX_TEXTS_PER_CALL = 1000
# Longer word lists are loaded one at a time, which limits a batch to 16 MiB.
MAX_BATCHED_LIST_BYTES = 128 << 10
# The lowest score, so that a thousand photos of Douala don't bury a letter about it.
PLACE_SCORE = 1


class IndexMatch(NamedTuple):
    """A file that has all the words, though perhaps not in the order that a phrase needs."""

    score: int
    version_id: str
    # The words that only its text has.
    in_text: int
    place: PlaceMatch
    cipher: IndexCipher


class ContentMatcher:
    """One call's matching. `load` a batch of files, and then `match` each of them."""

    def __init__(self, words: ContentWords) -> None:
        self.words = words
        self.loaded_bytes = 0
        # The versions that might have matched if they had been read.
        self.unread_ids: list[str] = []
        # Why each of the versions that weren't fully read has a gap.
        self.gaps: dict[str, Gap] = {}
        # The batch's rows by version and kind. A long word list is None.
        self._rows: dict[str, dict[str, bytes | None]] = defaultdict(dict)
        self._letter_count = 0
        self._text_count = 0
        self._get_cipher = cache(index_rows.get_cipher)
        self._list_unread_scans = cache(scan_jobs.list_unread)
        self._match_place = cache(partial(match_place, words))

    @property
    def may_read_text(self) -> bool:
        return self._letter_count < MAX_LETTERS_PER_CALL and self._text_count < MAX_TEXTS_PER_CALL

    def load(self, version_ids: Sequence[str]) -> None:
        """Read these versions' rows, except for their texts."""
        self._rows.clear()
        for version_id, kind, content in _list_rows(version_ids):
            self._rows[version_id][kind] = content

    def match(self, owner_id: str, version_id: str, wanted: int) -> IndexMatch | None:
        """Look for the `wanted` words in a file's place and text. If none is wanted, any one word is enough."""
        cipher = self._get_cipher(owner_id)
        rows = self._rows[version_id]
        words_row = rows.get(WORDS, b"")
        if words_row is None:
            (words_row,) = _get_row(version_id, WORDS) or (b"",)
        self.loaded_bytes += len(words_row)
        if not words_row or not cipher:
            self.unread_ids.append(version_id)
            return None
        if SCAN in rows and version_id not in self._list_unread_scans(owner_id):
            self.gaps[version_id] = "no_ocr"
        elif gap_row := rows.get(GAP):
            self.gaps[version_id] = cast("Gap", cipher.open(version_id, GAP, gap_row).decode())
        place_row = rows.get(PLACE)
        place = self._match_place(cipher.open(version_id, PLACE, place_row) if place_row else b"")
        missing = wanted & ~place.found
        if place.found and not missing:
            return IndexMatch(PLACE_SCORE, version_id, 0, place, cipher)
        if word_list := cipher.open(version_id, WORDS, words_row):
            for in_text in [missing] if missing else self.words.patterns:
                if score := self.words.score(in_text, word_list):
                    return IndexMatch(score, version_id, in_text, place, cipher)
        if version_id in self._list_unread_scans(owner_id):
            self.unread_ids.append(version_id)
        return None

    def confirm(self, match: IndexMatch) -> ContentMatch | None:
        """Return a match's snippet, or None if its text lacks a phrase."""
        if not match.in_text:
            return ContentMatch(match.place.snippet, page=0, score=match.score, is_place=True)
        (content,) = _get_row(match.version_id, TEXT) or (b"",)
        stored = unpack_text(match.cipher.open(match.version_id, TEXT, content))
        self._letter_count += len(stored.text)
        self._text_count += 1
        return snippets.find_match(stored, self.words, match.in_text, match.score)


@prepared.rows(tuple[str, str, bytes | None])
def _list_rows(version_ids: Sequence[str]) -> ModelSelect[SearchRow]:
    content = Case(None, [(fn.LENGTH(SearchRow.content) <= MAX_BATCHED_LIST_BYTES, SearchRow.content)])
    query = SearchRow.select(SearchRow.version, SearchRow.kind, content)
    return query.where(SearchRow.kind != TEXT, SearchRow.version.in_(version_ids))


@prepared.row(tuple[bytes])
def _get_row(version_id: str, kind: str) -> ModelSelect[SearchRow]:
    return SearchRow.select(SearchRow.content).where(SearchRow.version == version_id, SearchRow.kind == kind)
