"""Limit a request's element count and string lengths before protobuf parses it.

The caller's token is inside the message, so the request can't be authenticated before parsing. A 4 MiB message can
contain two million empty elements.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.network.wire import read_varint
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Iterator

    from google.protobuf.descriptor import Descriptor

# The limit on fields and list items, summed over all nesting levels. A full batch of small files has about 800.
MAX_ELEMENTS = 4096

MAX_TEXT_BYTES = 64 << 10
TOO_MANY_ELEMENTS = f"must have at most {MAX_ELEMENTS} elements"

# Protobuf wire types.
_VARINT = 0
_LENGTH_DELIMITED = 2
_FIXED_BYTES = {1: 8, 5: 4}


def check(packed: bytes, kind: Descriptor) -> None:
    """Check a serialised message against the limits.

    Malformed messages are let through, because the parser will reject them. Raises: InvalidField.
    """
    # Each element takes at least two bytes, so a shorter message can't have too many.
    if len(packed) > 2 * MAX_ELEMENTS:
        for count, name in enumerate(_iter_field_names(packed, 0, len(packed), kind), 1):
            if count > MAX_ELEMENTS:
                raise InvalidField(field=name, reason=TOO_MANY_ELEMENTS)


def _iter_field_names(packed: bytes, offset: int, end: int, kind: Descriptor) -> Iterator[str]:
    """Yield the field name of each element, including those in nested messages.

    Raises: InvalidField if a string is too long.
    """
    while offset < end:
        tag, offset = read_varint(packed, offset)
        field = kind.fields_by_number.get(tag >> 3)
        wire_type = tag & 7
        yield field.name if field else "message"
        if wire_type == _VARINT:
            _, offset = read_varint(packed, offset)
        elif wire_type != _LENGTH_DELIMITED:
            offset += _FIXED_BYTES.get(wire_type, 0)
        else:
            length, start = read_varint(packed, offset)
            offset = start + length
            if field and field.message_type:
                yield from _iter_field_names(packed, start, min(offset, end), field.message_type)
            elif field and field.type != field.TYPE_BYTES and length > MAX_TEXT_BYTES:
                raise InvalidField(field=field.name, reason=f"must be at most {MAX_TEXT_BYTES} bytes")
