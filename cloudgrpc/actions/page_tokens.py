"""Page tokens: encode the place where a paged list continues. Clients return the token unchanged."""

from __future__ import annotations

import base64
import json
from typing import Any

from cloudgrpc.errors import InvalidField

# This is the largest number that a database column holds.
MAX_NUMBER = (1 << 63) - 1


def write_token(*last: str | int) -> str:
    return base64.urlsafe_b64encode(json.dumps(last).encode()).decode()


def read_token(token: str, *shape: type) -> Any:
    """Return the values that `write_token` was given, as a tuple, or None for "". Raises: InvalidField.

    `shape`: the type of each value.
    """
    if not token:
        return None
    try:
        values = json.loads(base64.urlsafe_b64decode(token.encode()))
    except (ValueError, RecursionError):
        values = None
    if (
        not isinstance(values, list)
        or [type(one) for one in values] != list(shape)
        or not all(map(_can_be_stored, values))
    ):
        raise InvalidField(field="page_token", reason="must come from a previous list response")
    return tuple(values)


def _can_be_stored(value: str | int) -> bool:
    """Return whether a database can store the value. It cannot store NUL or half a surrogate pair, but JSON can."""
    if isinstance(value, int):
        return 0 <= value <= MAX_NUMBER
    return "\0" not in value and value.encode(errors="replace").decode() == value
