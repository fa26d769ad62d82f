"""Find the width and height of a raw photo in the format DNG, which no decoder here reads."""

from __future__ import annotations

import struct
from contextlib import suppress

from cloudgrpc.core.photos.position import MAX_TAGS

WIDTH = 0x100
HEIGHT = 0x101
ORIENTATION = 0x112
SUBDIRECTORIES = 0x14A


def raw_size(head: bytes) -> tuple[int, int]:
    """Return the size as Android reads it from a file's beginning, or zeros.

    It takes the larger of the first picture and the first one below that, and turns it only for orientation 6 and 8.
    """
    order = "<" if head.startswith(b"II") else ">"
    sizes = [(0, 0)]
    orientation = 1

    def directory(at: int) -> dict[int, int]:
        """Return the first number of each tag. Where there are several, the entry has their offset."""
        (count,) = struct.unpack_from(f"{order}H", head, at)
        found = {}
        for entry in range(at + 2, at + 2 + 12 * min(count, MAX_TAGS), 12):
            tag, kind, many, offset = struct.unpack_from(f"{order}HHII", head, entry)
            if tag in {WIDTH, HEIGHT, ORIENTATION, SUBDIRECTORIES}:
                number = order + ("H" if kind == 3 else "I")
                (found[tag],) = struct.unpack_from(number, head, entry + 8 if many == 1 else offset)
        return found

    with suppress(struct.error, KeyError):  # what was read until then is kept
        first = directory(*struct.unpack_from(f"{order}I", head, 4))
        orientation = first.get(ORIENTATION, 1)
        sizes.append((first[WIDTH], first[HEIGHT]))
        below = directory(first[SUBDIRECTORIES])
        sizes.append((below[WIDTH], below[HEIGHT]))
    width, height = max(sizes)
    return (height, width) if orientation in {6, 8} else (width, height)
