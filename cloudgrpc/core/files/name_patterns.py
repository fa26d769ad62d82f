"""Match file names against search patterns."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase

from cloudgrpc.base.text.collation import fold, split_key_parts
from cloudgrpc.core import field_errors
from cloudgrpc.core.files.paths import MAX_NAME_BYTES, make_loose_key
from cloudgrpc.errors import InvalidField

WILDCARDS = frozenset("*?[")

# Matches a character set such as [abc], the same way fnmatch parses it.
_CHARACTER_SET = re.compile(r"\[!?+\]?+[^\]]*\]")

# Escapes the full-width forms of *, ? and [, because folding would turn them into wildcards.
_FULL_WIDTH_ESCAPES = str.maketrans({"\uff0a": "[*]", "\uff1f": "[?]", "\uff3b": "[[]"})


class NamePattern:
    """A search pattern for names. It ignores the same differences as `collation.fold`.

    A pattern containing *, ? or [abc] must match the whole name. Any other text is matched as a substring.
    """

    def __init__(self, pattern: str, field: str) -> None:
        """Prepare a search pattern. `field` is the field name to use in errors. Raises: InvalidField.

        `fold` removes differences in case and accents. `_wild` is the folded pattern for fnmatch, or "" if the pattern
        has no wildcards and is matched as a substring.
        """
        # Check the length first, because normalising a megabyte of accents takes minutes.
        if len(pattern.encode("utf-8", "surrogatepass")) > MAX_NAME_BYTES:
            raise InvalidField(field=field, reason=field_errors.NameTooLong(maximum=MAX_NAME_BYTES))
        self._text = fold(pattern)
        self._wild = "" if WILDCARDS.isdisjoint(pattern) else fold(pattern.translate(_FULL_WIDTH_ESCAPES))
        # Substrings that appear in the sort key of every matching name, so the database can filter out most other
        # names.
        self.key_parts = split_key_parts(_CHARACTER_SET.sub("?", self._wild) or self._text)

    def matches(self, name: str) -> bool:
        """Return whether a name matches, ignoring case and accents. Plain text is matched as a substring."""
        folded = fold(name)
        if not self._wild:
            return self._text in folded
        # Try a literal match first, because brackets are common in names, as in "Photos [2024]".
        if folded == self._text or fnmatchcase(folded, self._wild):
            return True
        # This second comparison lets "c?ur" match "cœur".
        return "?" in self._wild and fnmatchcase(make_loose_key(name.casefold()), self._wild)
