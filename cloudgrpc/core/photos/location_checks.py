"""Check that a photo or video has no location, for the formats that `location_stripping` can't edit.

A file passes only if every part that can store a location was found and read. Anything unexpected counts as a location.
"""

from __future__ import annotations

import re
import struct
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    # Takes an offset and a length. Returns fewer bytes at the end of the file.
    ReadAt = Callable[[int, int], Awaitable[bytes]]

# Limits that stop a crafted file from tying up the gateway. The caller limits the number and size of reads.
MAX_TIFF_ENTRIES = 50_000
MAX_ELEMENTS = 200_000
MAX_METADATA_BYTES = 16 << 20
MAX_NESTING = 4

# Matroska's element headers are read through a buffer of this size, because a live recording has one for each frame.
BUFFER_BYTES = 16 << 10

# How XMP, Matroska tags, free text and GPS receivers (NMEA) label a location. The word "location" only counts as part
# of a label, because it's also French for "rental".
_LOCATION_TEXT = re.compile(
    rb"latitude|longitude|gps_?(?:lat|lon|coord|pos)|:(?:city|country|state\b)|\$G[PN]RMC"
    rb'|(?:[:._"]|\x45\xa3.{1,8})(?:sub)?location',
    re.IGNORECASE | re.DOTALL,
)
# The IPTC datasets for a location, city, sublocation, province and country.
_IPTC_LOCATION = re.compile(rb"\x1c\x02[\x1a\x1b\x5a\x5c\x5f\x64\x65]")
_EMBEDDED_EXIF = re.compile(rb"Exif\0|II\*\0|MM\0\*")

# The size of each TIFF value type, and the struct format of those that can be an offset.
_TYPE_BYTES = {1: 1, 2: 1, 3: 2, 4: 4, 5: 8, 6: 1, 7: 1, 8: 2, 9: 4, 10: 8, 11: 4, 12: 8, 13: 4, 16: 8, 17: 8, 18: 8}
_OFFSET_FORMATS = {3: "H", 4: "I", 13: "I", 16: "Q", 18: "Q"}
_ASCII = 2
_GPS_DIRECTORY = 34853
# GPS tags that cameras write even without a fix: the version, satellites, status and map datum.
_GPS_TAGS_WITHOUT_FIX = frozenset({0, 8, 9, 18})
# SubIFDs, EXIF and interoperability.
_DIRECTORY_TAGS = frozenset({330, 34665, 40965})
# The offsets of strips, tiles and a thumbnail. Each can be a JPEG with its own metadata.
_IMAGE_TAGS = frozenset({273, 324, 513})
# XMP, the EXIF comment and the Windows comment.
_TEXT_TAGS = frozenset({700, 37510, 40092})
_IPTC = 33723
_PHOTOSHOP = 34377
# The manufacturer's private data, in EXIF and in DNG.
_MAKER_NOTE_TAGS = frozenset({37500, 50740})
# GeoTIFF's coordinates, and the original files that a DNG or Photoshop's layers can contain.
_REJECTED_TAGS = frozenset({33922, 34264, 34735, 50844, 50828, 37724})

# The blocks whose length has 8 bytes in a large Photoshop document (PSB).
_PSB_LONG_BLOCKS = (
    b"LMsk Lr16 Lr32 Layr Mt16 Mt32 Mtrn Alph FMsk lnk2 lnk3 lnkE FEid FXid FELS PxSD pths extd extn".split()
)

_SEGMENT = 0x18538067
_SEEK_HEAD = 0x114D9B74
_SEEK = 0x4DBB
_SEEK_POSITION = 0x53AC
_CLUSTER = 0x1F43B675
_TRACKS = 0x1654AE6B
_TRACK = 0xAE
_TRACK_TYPE = 0x83
_ATTACHMENTS = 0x1941A469
# Tags, segment information and chapters.
_MATROSKA_TEXT = frozenset({0x1254C367, 0x1549A966, 0x1043A770})
_VIDEO_OR_AUDIO = (b"\1", b"\2")

_AVI_STRUCTURE = b"avih strf indx vprp dmlh idx1".split()
_AVI_TEXT = b"JUNK strn IDIT ISMP _PMX".split()


class LocationNotRemovable(Exception):
    """The file has a location that can't be removed, or may have one because it's damaged or in an unknown format."""


def check_text(text: bytes) -> None:
    """Check XMP or free text, which may be in UTF-16. Raises: LocationNotRemovable."""
    if _LOCATION_TEXT.search(text) or _LOCATION_TEXT.search(text.replace(b"\0", b"")):
        raise LocationNotRemovable


async def check_tiff(read: ReadAt, nesting: int = 0) -> None:
    """Check a TIFF, a BigTIFF, a raw photo based on TIFF, or EXIF data. Raises: LocationNotRemovable, struct.error."""
    if nesting > MAX_NESTING:
        raise LocationNotRemovable
    await _TiffChecker(read, await read(0, 16), nesting).check()


async def check_exif(exif: bytes, nesting: int = 0) -> None:
    async def read(offset: int, length: int) -> bytes:
        return exif[offset : offset + length]

    # Reads from memory never yield to other requests, so limit the work by capping EXIF at the size JPEG allows.
    if len(exif) > 1 << 16:
        raise LocationNotRemovable
    await check_tiff(read, nesting + 1)


class _TiffChecker:
    """Visits every directory (IFD) of a TIFF file."""

    def __init__(self, read: ReadAt, header: bytes, nesting: int) -> None:
        self._read = read
        self._nesting = nesting
        self._order = "<" if header.startswith(b"II") else ">"
        is_big = b"+" in header[2:4]
        # The struct formats of an offset, and of a directory's entry count.
        self._offset, self._count = ("Q", "Q") if is_big else ("I", "H")
        self._pending: list[int] = [self._unpack(self._offset, header[8 if is_big else 4 :])]
        self._entry_count = 0
        self._has_maker_note = False
        self._has_empty_gps = False

    async def check(self) -> None:
        seen = set[int]()
        while self._pending:
            at = self._pending.pop()
            if at in seen:
                continue
            seen.add(at)
            entries, next_at = await self._read_directory(at)
            self._pending += [next_at] if next_at else []
            for entry in entries:
                await self._check_entry(*entry)
        # Some cameras repeat the location in their maker note, which we can't read, and where it survives the removal
        # of the GPS directory. An empty GPS directory is the camera's own record that it had no location.
        if self._has_maker_note and not self._has_empty_gps:
            raise LocationNotRemovable

    def _unpack(self, number_format: str, data: bytes) -> int:
        return int(struct.unpack_from(self._order + number_format, data)[0])

    def _count_entries(self, count: int) -> None:
        self._entry_count += count
        if self._entry_count > MAX_TIFF_ENTRIES:
            raise LocationNotRemovable

    async def _read_directory(self, at: int) -> tuple[list[tuple[int, int, int, bytes]], int]:
        """Return each entry's tag, type, value count and value field, and the offset of the next directory."""
        count_bytes, offset_bytes = struct.calcsize(self._count), struct.calcsize(self._offset)
        count = self._unpack(self._count, await self._read(at, count_bytes))
        self._count_entries(count + 1)
        layout = struct.Struct(f"{self._order}HH{self._offset}{offset_bytes}s")
        table_bytes = count * layout.size
        table = await self._read(at + count_bytes, table_bytes + offset_bytes)
        return list(layout.iter_unpack(table[:table_bytes])), self._unpack(self._offset, table[table_bytes:])

    async def _read_value(self, value_type: int, count: int, field: bytes) -> bytes:
        if value_type not in _TYPE_BYTES:
            raise LocationNotRemovable
        length = _TYPE_BYTES[value_type] * count
        if length <= len(field):
            return field[:length]
        # Count long values towards the entry limit too, because many entries can point to the same one.
        self._count_entries(length * MAX_TIFF_ENTRIES // MAX_METADATA_BYTES)
        return await self._read(self._unpack(self._offset, field), length)

    async def _read_offsets(self, value_type: int, count: int, field: bytes) -> list[int]:
        if value_type not in _OFFSET_FORMATS:
            raise LocationNotRemovable
        value = await self._read_value(value_type, count, field)
        return [offset for (offset,) in struct.iter_unpack(self._order + _OFFSET_FORMATS[value_type], value) if offset]

    async def _check_entry(self, tag: int, value_type: int, count: int, field: bytes) -> None:
        value = value_type, count, field
        if tag in _REJECTED_TAGS:
            raise LocationNotRemovable
        if tag in _MAKER_NOTE_TAGS:
            self._has_maker_note = True
        elif tag == _GPS_DIRECTORY:
            await self._check_gps(await self._read_offsets(*value))
        elif tag in _DIRECTORY_TAGS:
            self._pending += await self._read_offsets(*value)
        elif tag in _IMAGE_TAGS:
            for at in (await self._read_offsets(*value))[:1]:
                await self._check_embedded_jpeg(at)
        elif tag == _IPTC:
            _check_iptc(await self._read_value(*value))
        elif tag == _PHOTOSHOP:
            await _check_photoshop_resources(await self._read_value(*value), self._nesting)
        elif tag in _TEXT_TAGS or value_type == _ASCII:
            check_text(await self._read_value(*value))

    async def _check_gps(self, directory_offsets: list[int]) -> None:
        for at in directory_offsets:
            entries, _ = await self._read_directory(at)
            if not {entry[0] for entry in entries} <= _GPS_TAGS_WITHOUT_FIX:
                raise LocationNotRemovable
            self._has_empty_gps = True

    async def _check_embedded_jpeg(self, at: int) -> None:
        """If a JPEG starts at this offset, check that it has no EXIF, XMP or IPTC segment."""
        if await self._read(at, 3) != b"\xff\xd8\xff":
            return
        at += 2
        while (head := await self._read(at, 4))[:1] == b"\xff" and head[1:2] != b"\xda":
            self._count_entries(1)
            if head[1:2] in {b"\xe1", b"\xed"}:
                raise LocationNotRemovable
            at += 2 + int.from_bytes(head[2:])


def _check_iptc(data: bytes) -> None:
    if _IPTC_LOCATION.search(data):
        raise LocationNotRemovable


async def check_photoshop(read: ReadAt) -> None:
    """Check a Photoshop document, whose metadata follows the header and the colour table."""
    at = 30 + int.from_bytes(await read(26, 4))
    length = int.from_bytes(await read(at, 4))
    await _check_photoshop_resources(await read(at + 4, length), nesting=0)
    await _check_photoshop_layers(read, at + 4 + length, is_large=await read(4, 2) == b"\0\2")


async def _check_photoshop_layers(read: ReadAt, at: int, *, is_large: bool) -> None:
    """Reject smart objects, because each contains its original file, including that file's location."""
    width = 8 if is_large else 4
    end = at + width + int.from_bytes(await read(at, width))
    at += width
    # Skip the layers and the global mask. Smart objects are in the blocks that follow.
    for length_bytes in (width, 4):
        if at + length_bytes <= end:
            at += length_bytes + int.from_bytes(await read(at, length_bytes))
    while at + 12 <= end:
        head = await read(at, 16)
        key = head[4:8]
        length_bytes = width if head.startswith(b"8B64") or key in _PSB_LONG_BLOCKS else 4
        length = int.from_bytes(head[8 : 8 + length_bytes])
        if not head.startswith((b"8BIM", b"8B64")) or (key.startswith(b"lnk") and length):
            raise LocationNotRemovable
        at += 8 + length_bytes + length + -length % 4


async def _check_photoshop_resources(data: bytes, nesting: int) -> None:
    """Check the IPTC, EXIF and XMP resources. Each resource's name and content are padded to an even length."""
    at = 0
    exif_count = 0
    while data[at : at + 4].strip(b"\0"):
        signature, kind, name_bytes = struct.unpack_from(">4sHB", data, at)
        at += 6 + (name_bytes + 2) // 2 * 2
        (length,) = struct.unpack_from(">I", data, at)
        content = data[at + 4 : at + 4 + length]
        at += 4 + length + length % 2
        # A file has at most two EXIF resources.
        if signature != b"8BIM" or exif_count > 2:
            raise LocationNotRemovable
        if kind == 0x0404:
            _check_iptc(content)
        elif kind in {0x0422, 0x0423}:
            exif_count += 1
            await check_exif(content, nesting)
        elif kind == 0x0424:
            check_text(content)


async def check_avi(read: ReadAt, start: int, end: int, nesting: int = 0, *, is_text: bool = False) -> None:
    """Check the RIFF chunks in a byte range of an AVI video. Only the list of frames is skipped."""
    if nesting > MAX_NESTING:
        raise LocationNotRemovable
    at = start
    while at + 8 <= end:
        head = await read(at, 12)
        kind, length = struct.unpack_from("<4sI", head)
        label = head[8:]
        if at + 8 + length > end:
            raise LocationNotRemovable
        if kind in {b"RIFF", b"LIST"}:
            if label != b"movi":
                await check_avi(read, at + 12, at + 8 + length, nesting + 1, is_text=label == b"INFO")
        elif kind in _AVI_TEXT or (is_text and kind.startswith(b"I")):
            content = await read(at + 8, length) if length else b""
            check_text(content)
            # Some cameras store EXIF in the padding.
            if _EMBEDDED_EXIF.search(content):
                raise LocationNotRemovable
        # Dashcams record their route in a text stream.
        elif kind not in _AVI_STRUCTURE and (kind, label) not in {(b"strh", b"vids"), (b"strh", b"auds")}:
            raise LocationNotRemovable
        at += 8 + length + length % 2


async def check_matroska(read: ReadAt, size_bytes: int) -> None:
    """Check a Matroska or WebM video: its tags, and that it has only video and audio tracks and no attachments.

    If the file has an index (SeekHead), the frames are skipped. A live recording has none, so all of it is read.
    """
    buffer, buffer_at = b"", 0
    at = segment_at = 0
    indexed: list[int] = []
    has_index = False
    for _ in range(MAX_ELEMENTS):
        if at >= size_bytes:
            return
        # A header has at most 12 bytes.
        if min(at + 12, size_bytes) > buffer_at + len(buffer):
            buffer, buffer_at = await read(at, BUFFER_BYTES), at
        kind, header_bytes, length = _parse_element(buffer, at - buffer_at)
        content_at = at + header_bytes
        if kind == _CLUSTER and has_index:
            at = min((offset for offset in indexed if offset > at), default=size_bytes)
            continue
        if kind == _SEGMENT or (kind == _CLUSTER and length is None):
            segment_at = content_at if kind == _SEGMENT else segment_at
            at = content_at
            continue
        if length is None or kind == _ATTACHMENTS:
            raise LocationNotRemovable
        if kind == _SEEK_HEAD:
            positions = _find_values(await read(content_at, length), _SEEK, _SEEK_POSITION)
            indexed += [segment_at + int.from_bytes(position) for position in positions]
            # Ignore a huge index and read sequentially, because searching it for each next element would be slow.
            has_index = 0 < len(indexed) <= 100
        elif length and kind in {_TRACKS, *_MATROSKA_TEXT}:
            _check_matroska_metadata(kind, await read(content_at, length))
        at = content_at + length
    raise LocationNotRemovable


def _check_matroska_metadata(kind: int, content: bytes) -> None:
    if kind != _TRACKS:
        check_text(content)
    # Drones record their route as subtitles.
    elif any(track_type not in _VIDEO_OR_AUDIO for track_type in _find_values(content, _TRACK, _TRACK_TYPE)):
        raise LocationNotRemovable


def _parse_element(data: bytes, at: int) -> tuple[int, int, int | None]:
    """Return an EBML element's ID, header length and content length, which is None if it's unknown.

    The number of leading zero bits in the ID and in the length says how many more bytes each has.
    """
    id_bytes = 9 - data[at].bit_length()
    length_bytes = 9 - data[at + id_bytes].bit_length()
    if id_bytes > 4 or length_bytes > 8:
        raise LocationNotRemovable
    mask = (1 << 7 * length_bytes) - 1
    length = int.from_bytes(data[at + id_bytes : at + id_bytes + length_bytes]) & mask
    return int.from_bytes(data[at : at + id_bytes]), id_bytes + length_bytes, None if length == mask else length


def _find_values(data: bytes, kind: int, *inner: int) -> list[bytes]:
    """Return the contents of the EBML elements at this path of IDs."""
    if len(data) > 4 * BUFFER_BYTES:
        raise LocationNotRemovable
    values = []
    at = 0
    while at < len(data):
        found_kind, header_bytes, length = _parse_element(data, at)
        if length is None:
            raise LocationNotRemovable
        content = data[at + header_bytes : at + header_bytes + length]
        if found_kind == kind:
            values += _find_values(content, *inner) if inner else [content]
        at += header_bytes + length
    return values
