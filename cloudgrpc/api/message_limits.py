"""Bound the elements and texts of a request before protobuf parses it.

The caller's token is inside the message, so it cannot be checked earlier. 4 MiB can hold two million empty elements.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField
from cloudgrpc.network.wire import read_varint

if TYPE_CHECKING:
    from collections.abc import Iterator

    from google.protobuf.descriptor import Descriptor

# This counts the fields and the items of lists, on all levels together. A full batch of small files has about 800.
MAX_ELEMENTS = 4096

MAX_TEXT_BYTES = 64 << 10
TOO_MANY = f"must have at most {MAX_ELEMENTS} elements"

# These are two of protobuf's wire types.
_VARINT = 0
_WITH_LENGTH = 2
_FIXED_BYTES = {1: 8, 5: 4}


def check(packed: bytes, kind: Descriptor) -> None:
    """Check an encoded message. An invalid one passes, because the parser refuses it. Raises: InvalidField."""
    # A shorter message cannot have too many elements, because each takes two bytes or more.
    if len(packed) > 2 * MAX_ELEMENTS:
        for count, name in enumerate(_fields(packed, 0, len(packed), kind), 1):
            if count > MAX_ELEMENTS:
                raise InvalidField(field=name, reason=TOO_MANY)


def _fields(packed: bytes, at: int, end: int, kind: Descriptor) -> Iterator[str]:
    """Yield the name of each element, also within inner messages. Raises: InvalidField for a long text."""
    while at < end:
        tag, at = read_varint(packed, at)
        field = kind.fields_by_number.get(tag >> 3)
        wire_type = tag & 7
        yield field.name if field else "message"
        if wire_type == _VARINT:
            _, at = read_varint(packed, at)
        elif wire_type != _WITH_LENGTH:
            at += _FIXED_BYTES.get(wire_type, 0)
        else:
            length, start = read_varint(packed, at)
            at = start + length
            if field and field.message_type:
                yield from _fields(packed, start, min(at, end), field.message_type)
            elif field and field.type != field.TYPE_BYTES and length > MAX_TEXT_BYTES:
                raise InvalidField(field=field.name, reason=f"must be at most {MAX_TEXT_BYTES} bytes")
