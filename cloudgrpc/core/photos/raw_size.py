"""Read the width and height of a DNG raw photo, a format that none of our decoders supports.

A DNG is a TIFF file. Each image in it has a directory (IFD): an entry count followed by 12-byte entries.
"""

from __future__ import annotations

import struct
from contextlib import suppress

from cloudgrpc.core.photos.location_stripping import MAX_TAGS

# TIFF tag numbers.
WIDTH = 0x100
HEIGHT = 0x101
ORIENTATION = 0x112
SUBDIRECTORIES = 0x14A

# Where the header stores the offset of the first directory.
FIRST_DIRECTORY_POINTER = 4
COUNT_BYTES = 2
ENTRY_BYTES = 12
# The offset of the value within an entry, after the tag, the type and the value count.
VALUE_OFFSET = 8
TYPE_SHORT = 3

UPRIGHT = 1
QUARTER_TURNS = {6, 8}


def read_dimensions(head: bytes) -> tuple[int, int]:
    """Return the width and height that Android would read from the start of a file, or zeros.

    Android uses the first image or its first sub-image, whichever is larger. It swaps width and height for a 90-degree
    rotation, but not if the image is also mirrored.
    """
    byte_order = "<" if head.startswith(b"II") else ">"
    sizes = [(0, 0)]
    orientation = UPRIGHT
    # If the file is damaged or truncated, use the sizes read so far.
    with suppress(struct.error, KeyError):
        (first_offset,) = struct.unpack_from(f"{byte_order}I", head, FIRST_DIRECTORY_POINTER)
        first = _read_directory(head, byte_order, first_offset)
        orientation = first.get(ORIENTATION, UPRIGHT)
        sizes.append((first[WIDTH], first[HEIGHT]))
        sub_image = _read_directory(head, byte_order, first[SUBDIRECTORIES])
        sizes.append((sub_image[WIDTH], sub_image[HEIGHT]))
    width, height = max(sizes)
    if orientation in QUARTER_TURNS:
        return height, width
    return width, height


def _read_directory(head: bytes, byte_order: str, offset: int) -> dict[int, int]:
    """Return the first value of each tag that `read_dimensions` needs. Raises: struct.error."""
    (entry_count,) = struct.unpack_from(f"{byte_order}H", head, offset)
    values = {}
    for index in range(min(entry_count, MAX_TAGS)):
        entry_offset = offset + COUNT_BYTES + index * ENTRY_BYTES
        tag, value_type, value_count, pointer = struct.unpack_from(f"{byte_order}HHII", head, entry_offset)
        if tag not in {WIDTH, HEIGHT, ORIENTATION, SUBDIRECTORIES}:
            continue
        # A single value is stored in the entry itself. If there are several, the entry points to them.
        value_offset = entry_offset + VALUE_OFFSET if value_count == 1 else pointer
        value_format = "H" if value_type == TYPE_SHORT else "I"
        (values[tag],) = struct.unpack_from(byte_order + value_format, head, value_offset)
    return values
