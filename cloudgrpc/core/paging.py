"""Limit how many list items go into one response."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core import field_errors
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Iterable

# The size limit for the long strings in a list, such as paths. It's half the maximum message size.
PAGE_BYTES = 2 << 20


def check_page_size(requested: int, maximum: int, default: int) -> int:
    """Validate and return the page size, using `default` if `requested` is 0. Raises: InvalidField."""
    if not 0 <= requested <= maximum:
        raise InvalidField(field="page_size", reason=field_errors.NotInRange(minimum=0, maximum=maximum))
    return requested or default


def count_fitting(sizes: Iterable[int]) -> int:
    """Return how many leading items fit in one response, given the size of each item in bytes.

    The first item is always included, so that pagination can get past a huge item. An empty list returns 0.
    """
    count = 0
    total = 0
    for count, size in enumerate(sizes, 1):
        total += size
        if total > PAGE_BYTES and count > 1:
            return count - 1
    return count
