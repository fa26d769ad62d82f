"""Parse a range of bytes as people type it: A-B (both included), A- (to the end) or -N (the last N bytes)."""

from __future__ import annotations

import argparse
import re
from dataclasses import dataclass

from cloudgrpc.errors import InvalidField

FORM = re.compile(r"(\d{1,18})-(\d{1,18})?|-(\d{1,18})", re.ASCII)


@dataclass(frozen=True)
class Range:
    """A range of bytes of a file whose size need not be known yet."""

    # With None, the range consists of the file's last `last` bytes.
    first: int | None
    # With None, the range reaches to the end.
    last: int | None

    def within(self, size: int) -> tuple[int, int]:
        """Return the range's first byte and its length in a file of `size` bytes.

        Raises: InvalidField if the range begins after the end of the file.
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
    found = FORM.fullmatch(word)
    if found is None:
        raise argparse.ArgumentTypeError(f"{word} isn't a valid range; use a format such as 0-99, 100- or -50")
    first, last, tail = (None if part is None else int(part) for part in found.groups())
    if tail is not None:
        return Range(None, tail)
    if first is not None and last is not None and last < first:
        raise argparse.ArgumentTypeError(f"the range {word} ends before it starts")
    return Range(first, last)
