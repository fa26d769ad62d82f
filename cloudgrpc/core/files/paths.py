"""Check file names and paths, compare names, and find names that are not taken.

Names are stored as given, but compared in Unicode's composed form (NFC). Operating systems encode letters such as "é"
in two ways, and both must mean the same file.
"""

from __future__ import annotations

import re
import unicodedata
from typing import TYPE_CHECKING

from cloudgrpc.core import faults
from cloudgrpc.errors import InvalidField
from cloudgrpc.text.letters import as_seen

if TYPE_CHECKING:
    from collections.abc import Callable

NAME_BYTES = 255
PATH_BYTES = 8192

# A longer part after the last dot is not a file extension.
ENDING_LETTERS = 16

TOO_LONG = faults.NameTooLong(maximum=NAME_BYTES)
# Unicode's noncharacters. XML cannot carry two of them, and the desktop app none.
_NONCHARACTERS = "".join(f"{chr(plane << 16 | 0xFFFE)}{chr(plane << 16 | 0xFFFF)}" for plane in range(17))
# The override makes `gpj.exe` look like `exe.jpg`.
_CONTROL = re.compile(f"[\x00-\x1f\x7f-\x9f\N{RIGHT-TO-LEFT OVERRIDE}\ufdd0-\ufdef{_NONCHARACTERS}]")


def name_key(name: str) -> str:
    """Return the form of a name in which it is compared with others."""
    return unicodedata.normalize("NFC", name)


def loose_key(name: str) -> str:
    """Return one form for names that differ only in the kind of spaces or in direction marks, to find typed names."""
    return name_key(as_seen(name))


def check_name(name: str, field: str) -> str:
    """Return the name if it is valid. `field` names the request's field in the error. Raises: InvalidField."""
    reason = _fault(name)
    if reason:
        raise InvalidField(field=field, reason=reason)
    return name


def without_controls(name: str) -> str:
    """Replace the characters that `check_name` refuses, but that an earlier release may have stored."""
    return _CONTROL.sub("_", name)


def split_path(path: str, field: str = "path") -> list[str]:
    """Return the names in an absolute path. Repeated and trailing slashes are ignored, and "/" has no names.

    Raises: InvalidField if the path is relative or contains an invalid name.
    """
    if not path.startswith("/"):
        raise InvalidField(field=field, reason="must start with /")
    if len(path.encode("utf-8", "surrogatepass")) > PATH_BYTES:
        raise InvalidField(field=field, reason=f"is longer than {PATH_BYTES} bytes")
    return [check_name(part, field) for part in path.split("/") if part]


def free_name(name: str, is_taken: Callable[[str], bool]) -> str:
    """Add a number to a name, as in "a (2).jpg", so that the name is not taken.

    A binary search finds the number in few steps. It is usually the lowest free number, but not always.
    """
    free = 2
    while is_taken(numbered(name, free)):
        free *= 2
    taken = free // 2
    while free - taken > 1:
        middle = (taken + free) // 2
        if is_taken(numbered(name, middle)):
            taken = middle
        else:
            free = middle
    return numbered(name, free)


def numbered(name: str, number: int) -> str:
    """Return the name with a number before its extension, shortened if it would be too long.

    For example, "a.jpg" becomes "a (2).jpg". A name that begins with its only dot has no extension.
    """
    stem, dot, ending = name.rpartition(".")
    if not stem or len(ending) > ENDING_LETTERS:
        stem = name
        dot = ""
        ending = ""
    tail = f" ({number}){dot}{ending}"
    while stem and _fault(stem + tail):
        stem = stem[:-1]
    return stem + tail


def _fault(name: str) -> faults.FieldFault | None:
    """Return why a name cannot be that of a file or folder, or None if it can."""
    if name in {"", ".", ".."}:
        return faults.NameUnusable(rule=f"must not be {name or 'empty'}")
    if "/" in name:
        return faults.NameWithSlash()
    # Check the length before normalizing the name, which takes minutes for a megabyte of accents.
    if len(name) > NAME_BYTES:
        return TOO_LONG
    # "Cs" are surrogates, which stand for bytes that were not valid UTF-8.
    if not name.isprintable() and "Cs" in map(unicodedata.category, name):
        return faults.NameUnusable(rule="isn't valid UTF-8")
    if _CONTROL.search(name):
        return faults.NameUnusable(rule="must not contain control characters")
    # The composed form must not be too long either, because the database stores it as well.
    return TOO_LONG if max(len(name.encode()), len(name_key(name).encode())) > NAME_BYTES else None
