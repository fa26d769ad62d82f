"""Describe and check what is kept with a file besides its content: time of change, mode and link target.

A symbolic link is a file whose content is its target, as in git. Sizes, digests and the quota therefore need no special
case, and a client that knows no links gets a small text file.
"""

from __future__ import annotations

import unicodedata
from dataclasses import dataclass, field
from itertools import dropwhile

from blake3 import blake3

from cloudgrpc.errors import InvalidField

# The bits for setuid and setgid are left out, because they must not travel between people.
MODE_BITS = 0o777

# This range covers the years 1677 to 2262.
TIME_RANGE_NS = range(-(1 << 63), 1 << 63)

# This is the limit of macOS for the target of a link.
LINK_BYTES = 1024


@dataclass(frozen=True)
class Attributes:
    """What the client reported about a file or folder. None means that it reported nothing."""

    # The time counts from 1970, by the client's clock.
    modified_ns: int | None = None
    mode: int | None = None
    # The target is "" if the entry is no symbolic link.
    link_target: str = ""
    # Somebody other than the reader chose the mode or the link.
    is_foreign: bool = field(default=False, compare=False)
    # The time counts from 1970. Only sync apps report it, and they recognise their own uploads by it.
    creation_s: int | None = None

    def check(self) -> Attributes:
        """Return the attributes if they are valid. Raises: InvalidField."""
        if self.mode is not None and self.mode & ~MODE_BITS:
            raise InvalidField(field="mode", reason=f"must be between 0 and {MODE_BITS:o} in octal")
        if reason := link_fault(self.link_target):
            raise InvalidField(field="link_target", reason=reason)
        return self

    def check_content(self, size_bytes: int, digest: str | None = None) -> None:
        """Check that the content of a link is its target. `digest`: None if not known yet. Raises: InvalidField."""
        target = self.link_target.encode()
        if target and (size_bytes != len(target) or digest not in {None, f"blake3:{blake3(target).hexdigest()}"}):
            raise InvalidField(field="link_target", reason="must match the file's contents")

    def over(self, earlier: Attributes) -> Attributes:
        """Return `earlier` with this time and mode, where they are given."""
        return Attributes(
            earlier.modified_ns if self.modified_ns is None else self.modified_ns,
            earlier.mode if self.mode is None else self.mode,
            earlier.link_target,
        )


NO_ATTRIBUTES = Attributes()


def link_fault(target: str) -> str:
    """Return why the target of a link cannot be stored, or "" if it can."""
    if len(target.encode("utf-8", "surrogatepass")) > LINK_BYTES:
        return f"must not be longer than {LINK_BYTES} bytes"
    if any(unicodedata.category(letter) in {"Cc", "Cs"} for letter in target):
        return "must be UTF-8 without control characters"
    return ""


def stays_inside(target: str, depth: int) -> bool:
    """Return whether a link leads to a place in a folder, on every system. `depth`: 0 for a link directly in it.

    `..` counts only at the beginning. After a name it can lead anywhere, because that name may be a link.
    """
    if target.startswith("/") or "\\" in target or target[1:2] == ":":
        return False
    parts = [part for part in target.split("/") if part not in {"", "."}]
    names = list(dropwhile(lambda part: part == "..", parts))
    return len(parts) - len(names) <= depth and ".." not in names
