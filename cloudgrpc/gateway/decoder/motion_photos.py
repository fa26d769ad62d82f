"""Find the video inside a Motion Photo.

Pixel and Samsung phones append an MP4 file to a JPEG, or put it in a box at the end of a HEIC. They have described its
position in several ways over the years, so this module searches for the MP4 itself.
"""

from __future__ import annotations

import re
import struct
from typing import BinaryIO

from cloudgrpc.core.photos.media import MAX_CONVERTED_BYTES
from cloudgrpc.gateway.decoder import tags

_STILL_IMAGE = re.compile(rb"\xff\xd8\xff|....ftyp(he[iv].|mif1|avif)", re.DOTALL)
# Android's Motion Photo format says that this XMP property turns the video off, even if the file still contains it.
_TURNED_OFF = re.compile(rb"""Camera:MotionPhoto(=["']|>)0""")
_BOX_TYPE = re.compile(rb"[\w ]{4}")


def read_video(file: BinaryIO) -> bytes:
    """Return a photo's embedded MP4, or b"" if it has none. Samsung may add a smaller second one, which is ignored."""
    file.seek(0)
    if not _STILL_IMAGE.match(file.read(16)):
        return b""
    file.seek(0)
    data = file.read(MAX_CONVERTED_BYTES)
    # The signature follows the box's length. A match in the first box is the HEIC itself.
    starts = [offset - 4 for offset in tags.find_offsets(data, b"ftyp") if offset > 4]
    start, length = max(
        ((start, _measure_video(data, start)) for start in starts), key=lambda span: span[1], default=(0, 0)
    )
    if not length or _TURNED_OFF.search(data, 0, start):
        return b""
    return data[start : start + length]


def _measure_video(data: bytes, start: int) -> int:
    """Return the length of the MP4 at `start`, or 0 if its boxes don't include an index and frames."""
    kinds = set[bytes]()
    end = start
    for _ in range(tags.MAX_BOXES):
        length, kind, long_length = struct.unpack(">I4sQ", data[end : end + 16].ljust(16, b"\0"))
        length = long_length if length == 1 else length or len(data) - end
        is_next_file = kind == b"ftyp" and end > start
        if is_next_file or not _BOX_TYPE.fullmatch(kind) or not 8 <= length <= len(data) - end:
            break
        kinds.add(kind)
        end += length
    return end - start if kinds >= {b"moov", b"mdat"} else 0
