"""Parse the HTTP Range header, which says which part of a file the client wants."""

from __future__ import annotations

import re

# At most 19 digits, so that every number fits into the database's integers.
SINGLE_RANGE = re.compile(r"\s*bytes\s*=\s*([0-9]{0,19})\s*-\s*([0-9]{0,19})\s*\Z", re.IGNORECASE)


def parse_range(header: str, size: int) -> range | None:
    """Return the requested byte range for a file of this size, or an empty range if it's unsatisfiable.

    Return None if the whole file should be sent: when the header is missing or malformed, or when it has multiple
    ranges, which RFC 9110 allows servers to ignore.
    """
    match = SINGLE_RANGE.match(header)
    if match is None or not size:
        return None
    first = match[1]
    last = match[2]
    if first and last and int(last) < int(first):
        return None
    if first:
        return range(min(int(first), size), min(int(last or size) + 1, size))
    return range(size - min(int(last), size), size) if last else None
