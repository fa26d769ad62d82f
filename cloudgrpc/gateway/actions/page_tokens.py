"""Encode and decode page tokens, which mark where a paginated list continues. Clients send them back unchanged."""

from __future__ import annotations

import base64
import json
from typing import Any

from cloudgrpc.errors import InvalidField

# The largest integer that a database column can store.
MAX_NUMBER = (1 << 63) - 1


def write_token(*last: str | int) -> str:
    return base64.urlsafe_b64encode(json.dumps(last).encode()).decode()


def read_token(token: str, *shape: type) -> Any:
    """Return the values passed to `write_token` as a tuple, or None for "". Raises: InvalidField.

    `shape` gives the expected type of each value.
    """
    if not token:
        return None
    try:
        values = json.loads(base64.b64decode(token, altchars="-_", ignorechars=b""))
    except ValueError, RecursionError:
        values = None
    if (
        not isinstance(values, list)
        or [type(value) for value in values] != list(shape)
        or not all(map(_can_be_stored, values))
    ):
        raise InvalidField(field="page_token", reason="must come from a previous list response")
    return tuple(values)


def _can_be_stored(value: str | int) -> bool:
    """Return whether a database can store the value. Unlike JSON, it can't store NUL or a lone surrogate."""
    if isinstance(value, int):
        return 0 <= value <= MAX_NUMBER
    return "\0" not in value and value.encode(errors="replace").decode() == value
