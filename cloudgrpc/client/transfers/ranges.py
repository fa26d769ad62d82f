"""Parse a byte range entered by the user: A-B (inclusive), A- (to the end) or -N (the last N bytes)."""

from __future__ import annotations

import argparse
import re
from dataclasses import dataclass

from cloudgrpc.errors import InvalidField

FORM = re.compile(r"(\d{1,18})-(\d{1,18})?|-(\d{1,18})", re.ASCII)


@dataclass(frozen=True)
class Range:
    """A byte range in a file whose size may not be known yet."""

    # None means the final `last` bytes of the file.
    first: int | None
    # None means up to the end of the file.
    last: int | None

    def within(self, size: int) -> tuple[int, int]:
        """Return the range's offset and length in a file of `size` bytes.

        Raises: InvalidField if the range starts past the end of the file.
        """
        if self.first is None:
            length = min(self.last or 0, size)
            return size - length, length
        if self.first >= size:
            raise InvalidField(
                field="range", reason=f"starts at byte {self.first}, but the file is only {size} bytes long"
            )
        end = size if self.last is None else min(self.last + 1, size)
        return self.first, end - self.first


def read_range(word: str) -> Range:
    """Parse the value of --range. Raises: argparse.ArgumentTypeError."""
    match = FORM.fullmatch(word)
    if match is None:
        raise argparse.ArgumentTypeError(f"{word} isn't a valid range; use a format such as 0-99, 100- or -50")
    first, last, tail = (None if part is None else int(part) for part in match.groups())
    if tail is not None:
        return Range(None, tail)
    if first is not None and last is not None and last < first:
        raise argparse.ArgumentTypeError(f"the range {word} ends before it starts")
    return Range(first, last)
