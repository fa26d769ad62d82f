"""Match file names against search patterns."""

from __future__ import annotations

import fnmatch
import unicodedata
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import NAME_BYTES, loose_key
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Callable

WILD = frozenset("*?[")


def name_matcher(pattern: str, field: str) -> Callable[[str], bool]:
    """Return a function that says whether a name matches the pattern. It ignores upper and lower case.

    A pattern with * ? or [abc] must match the whole name. Any other text only has to occur in the name. `field` names
    the pattern in errors. Raises: InvalidField.
    """
    # Check the length before normalizing the text, which takes minutes for a megabyte of accents.
    if len(pattern.encode("utf-8", "surrogatepass")) > NAME_BYTES:
        raise InvalidField(field=field, reason=f"must not be longer than {NAME_BYTES} bytes")
    wanted = _alike(pattern)
    if WILD.isdisjoint(wanted):
        return lambda name: wanted in _alike(name)
    if "[" in wanted:  # brackets are usual in names, as in "Photos [2024]"
        return lambda name: wanted == _alike(name) or fnmatch.fnmatchcase(_alike(name), wanted)
    return lambda name: fnmatch.fnmatchcase(_alike(name), wanted)


def _alike(name: str) -> str:
    """Return one form for all names that differ only in case, spaces, direction marks or the encoding of accents."""
    return unicodedata.normalize("NFC", loose_key(name).casefold())
