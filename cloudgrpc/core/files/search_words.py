"""Match the words of a search, in any order, against the names along a path."""

from __future__ import annotations

import re

from cloudgrpc.core import field_errors
from cloudgrpc.core.files.paths import MAX_NAME_BYTES
from cloudgrpc.errors import InvalidField
from cloudgrpc.text.collation import fold, key_parts

# Any further words are ignored, so that a set of words fits in a page token.
MAX_WORDS = 32

_WORD = re.compile(r"[^\s,/]+")


class SearchWords:
    """The words in a search query. Sets of words are represented as bit masks, and `all` has every word's bit set."""

    def __init__(self, text: str, field: str) -> None:
        """Split the text into words. `field` is the field name to use in errors. Raises: InvalidField."""
        # Check the length first, because normalising a megabyte of accents takes minutes.
        if len(text.encode("utf-8", "surrogatepass")) > MAX_NAME_BYTES:
            raise InvalidField(field=field, reason=field_errors.NameTooLong(maximum=MAX_NAME_BYTES))
        words = list(dict.fromkeys(_WORD.findall(fold(text))))[:MAX_WORDS]
        self._words = [(1 << position, word) for position, word in enumerate(words)]
        self.all = (1 << len(words)) - 1

    def find_missing(self, wanted: int, name: str) -> int:
        """Return the mask of `wanted` words that don't appear in the name, ignoring case and accents."""
        folded = fold(name) if wanted else ""
        for bit, word in self._words:
            if word in folded:
                wanted &= ~bit
        return wanted

    def list_key_parts(self, wanted: int) -> list[list[str]]:
        """Return the `collation.key_parts` of each wanted word, longest first because long words tend to be rarer."""
        words = [word for bit, word in self._words if bit & wanted]
        return [key_parts(word) for word in sorted(words, key=len, reverse=True)]
