"""Validate file names and paths, compare names, and find unused names.

Names are stored as given, but compared in Unicode's composed form (NFC). Operating systems encode letters such as "é"
in two ways, and both must refer to the same file.
"""

from __future__ import annotations

import re
import unicodedata
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import normalise_invisible
from cloudgrpc.core import field_errors
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Callable

MAX_NAME_BYTES = 255
MAX_PATH_BYTES = 8192

# The maximum length of a file extension. Anything longer after the last dot isn't treated as one.
MAX_EXTENSION_LENGTH = 16

TOO_LONG = field_errors.NameTooLong(maximum=MAX_NAME_BYTES)
# Unicode noncharacters. XML can't carry two of them, and the desktop app can't handle any.
_NONCHARACTERS = "".join(f"{chr(plane << 16 | 0xFFFE)}{chr(plane << 16 | 0xFFFF)}" for plane in range(17))
# The right-to-left override makes `gpj.exe` look like `exe.jpg`.
_CONTROL = re.compile(f"[\x00-\x1f\x7f-\x9f\N{RIGHT-TO-LEFT OVERRIDE}\ufdd0-\ufdef{_NONCHARACTERS}]")


def name_key(name: str) -> str:
    """Return the normalised form of a name, for comparing it with others."""
    return unicodedata.normalize("NFC", name)


def make_loose_key(name: str) -> str:
    """Return a key that ignores the kind of spaces and any direction marks, for matching typed names."""
    return name_key(normalise_invisible(name))


def check_name(name: str, field: str) -> str:
    """Return the name if it's valid. `field` is the request field to name in errors. Raises: InvalidField."""
    reason = _find_name_error(name)
    if reason:
        raise InvalidField(field=field, reason=reason)
    return name


def replace_control_chars(name: str) -> str:
    """Replace the characters that `check_name` rejects but that an earlier release may have stored."""
    return _CONTROL.sub("_", name)


def split_path(path: str, field: str = "path") -> list[str]:
    """Return the names in an absolute path. Repeated and trailing slashes are ignored, and "/" has no names.

    Raises: InvalidField if the path is relative or contains an invalid name.
    """
    if not path.startswith("/"):
        raise InvalidField(field=field, reason="must start with /")
    if len(path.encode("utf-8", "surrogatepass")) > MAX_PATH_BYTES:
        raise InvalidField(field=field, reason=f"is longer than {MAX_PATH_BYTES} bytes")
    return [check_name(part, field) for part in path.split("/") if part]


def find_free_name(name: str, is_taken: Callable[[str], bool]) -> str:
    """Add a number to a name, as in "a (2).jpg", to make it unique.

    A binary search finds the number in a few steps. It's usually the lowest unused number, but not always.
    """
    free = 2
    while is_taken(make_numbered_name(name, free)):
        free *= 2
    taken = free // 2
    while free - taken > 1:
        middle = (taken + free) // 2
        if is_taken(make_numbered_name(name, middle)):
            taken = middle
        else:
            free = middle
    return make_numbered_name(name, free)


def make_numbered_name(name: str, number: int) -> str:
    """Insert a number before the file extension, shortening the name if it would be too long.

    For example, "a.jpg" becomes "a (2).jpg". A name whose only dot is at the start has no extension.
    """
    stem, dot, extension = name.rpartition(".")
    if not stem or len(extension) > MAX_EXTENSION_LENGTH:
        stem = name
        dot = ""
        extension = ""
    tail = f" ({number}){dot}{extension}"
    while stem and _find_name_error(stem + tail):
        stem = stem[:-1]
    return stem + tail


def is_same_or_numbered(name: str, plain_name: str) -> bool:
    """Return whether a name is `plain_name`, with or without a number from `make_numbered_name`."""
    return name == plain_name or any(
        name == make_numbered_name(plain_name, int(number)) for number in re.findall(r"\(([0-9]+)\)", name)
    )


def _find_name_error(name: str) -> field_errors.FieldError | None:
    """Return the reason why a file or folder name is invalid, or None if it's valid."""
    if name in {"", ".", ".."}:
        return field_errors.NameUnusable(rule=f"must not be {name or 'empty'}")
    if "/" in name:
        return field_errors.NameWithSlash()
    # Check the length first, because normalising a megabyte of accents takes minutes.
    if len(name) > MAX_NAME_BYTES:
        return TOO_LONG
    # "Cs" is the category for surrogates, which represent bytes that weren't valid UTF-8.
    if not name.isprintable() and "Cs" in map(unicodedata.category, name):
        return field_errors.NameUnusable(rule="isn't valid UTF-8")
    if _CONTROL.search(name):
        return field_errors.NameUnusable(rule="must not contain control characters")
    # The composed form must not be too long either, because the database stores it as well.
    return TOO_LONG if max(len(name.encode()), len(name_key(name).encode())) > MAX_NAME_BYTES else None
