"""Find the bytes of a photo or video that may reveal its location, and what to replace them with.

Only the file's structure is parsed; nothing is decoded. Manufacturers store the location in many different places, so
we keep what's needed to display the file and blank out everything else. Every byte keeps its offset, which keeps range
requests and a video's internal tables simple.
"""

from __future__ import annotations

import re
import struct
import zlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.photos import location_checks, sidecar_files
from cloudgrpc.core.photos.location_checks import LocationNotRemovable
from cloudgrpc.core.photos.media import detect_kind

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from cloudgrpc.core.photos.location_checks import ReadAt

# Limits that stop a crafted file from tying up the gateway.
MAX_READS = 20_000
MAX_REREAD_BYTES = 64 << 20

MAX_BLANKS = 500

# The maximum number of tags read from one EXIF directory.
MAX_TAGS = 200

# Enough to recognise a format, and to tell text from binary data.
HEAD_BYTES = 512
WINDOW_BYTES = 256 << 10
TABLE_BYTES = 1 << 20

# Matches the next marker in compressed image data.
_JPEG_MARKER = re.compile(rb"\xff[^\x00\xd0-\xd7\xff]")

# The only application segments that are kept.
_JPEG_KEPT = (b"\xe0JFIF\0", b"\xe2ICC_PROFILE\0", b"\xeeAdobe")

_JPEG_IMAGE = frozenset({*range(0xC0, 0xD0), *range(0xDA, 0xE0)})
_START_OF_SCAN = 0xDA
_END_OF_IMAGE = 0xD9
_PNG_KEPT = b"IHDR PLTE IDAT IEND tRNS gAMA cHRM sRGB iCCP cICP sBIT bKGD pHYs acTL fcTL fdAT".split()
_WEBP_KEPT = (b"VP8 ", b"VP8L", b"VP8X", b"ALPH", b"ANIM", b"ANMF", b"ICCP")
_BOXES_KEPT = {
    b"": b"ftyp mdat styp sidx mfra".split(),
    b"moov": b"mvhd iods mvex".split(),
    b"moof": [b"mfhd"],
    b"traf": b"tfhd tfdt trun sdtp sbgp sgpd subs".split(),
    b"trak": b"tkhd edts tref tapt".split(),
    b"mdia": b"mdhd hdlr minf elng".split(),
}
_CONTAINERS = {(b"", b"moov"), (b"moov", b"trak"), (b"", b"moof"), (b"moof", b"traf")}
_JPEG_XL_IMAGE = (b"JXL ", b"ftyp", b"jxlc", b"jxlp", b"jxll", b"jxli", b"jbrd")
# Raw formats that can contain a location and aren't plain TIFF: Olympus, Panasonic and Fujifilm.
_UNSUPPORTED_FORMATS = re.compile(rb"IIR[OS]\x08|MMOR\0|IIU\0|FUJIFILMCCD-RAW")
# Formats with nowhere to store a location: BMP, JPEG XL without a container, Netpbm, QOI and MPEG program streams.
_UNTAGGED_FORMATS = re.compile(rb"BM|\xff\x0a|P[1-6]\s|qoif|\0\0\x01[\xba\xb3]")
# Pictures that start with a text header, which can contain a location: FITS and ImageMagick's own format.
_TEXT_HEADER_FORMATS = (b"SIMPLE  =", b"id=ImageMagick")
# Drawings and documents that have an image MIME type.
_DRAWING_TYPES = re.compile("svg|icon|dwg|dxf|djvu|emf|wmf")
_CONTROL_CHARACTERS = re.compile(rb"[\0-\x08\x0e-\x1f]")
_EXIF = b"Exif\0\0"
_ORIENTATION = 0x0112
_EXIF_DIRECTORY = 0x8769
_DATE_TAKEN = 0x9003


@dataclass(frozen=True)
class BlankedRange:
    """A byte range to overwrite with `head`, padded with zeros."""

    start: int
    stop: int
    head: bytes = b""


@dataclass
class LocationStrippingPlan:
    """The edits that strip a file's location.

    The stripped copy may be shorter than the original, because cameras append videos and extra images.
    """

    size_bytes: int
    blanks: list[BlankedRange] = field(default_factory=list)

    def apply(self, offset: int, data: bytes | memoryview) -> bytes | memoryview:
        """Apply the edits to `data`, the part of the original file that starts at `offset`."""
        end = offset + len(data)
        changed = None
        for blank in self.blanks:
            start = max(blank.start, offset)
            stop = min(blank.stop, end)
            if start < stop:
                changed = changed or bytearray(data)
                head = blank.head[start - blank.start : stop - blank.start]
                changed[start - offset : stop - offset] = head.ljust(stop - start, b"\0")
        return data if changed is None else memoryview(changed)


async def plan_stripping(name: str, mime_type: str, size_bytes: int, read: ReadAt) -> LocationStrippingPlan:
    """Work out which bytes to blank so that a copy of the file doesn't reveal its location.

    The format is detected from the first bytes. Files that aren't photos or videos need no changes. Formats that we
    can't edit are also left unchanged, if `location_checks` finds that they have no location.

    Raises: LocationNotRemovable if the file is damaged, is a photo's sidecar file, or may contain a location in a
    format that we can't edit.
    """
    file = _MediaFile(read, LocationStrippingPlan(size_bytes))
    head = await read(0, HEAD_BYTES)
    try:
        if head.startswith(b"\xff\xd8\xff"):
            await _strip_jpeg(file)
        elif head.startswith(b"\x89PNG\r\n\x1a\n"):
            await _strip_png(file)
        elif head.startswith(b"RIFF") and head[8:12] == b"WEBP":
            await _strip_webp(file)
        # Old QuickTime files have no "ftyp" box. Text can have "wide" at the same offset.
        elif head[4:8] == b"ftyp" or (head[4:8] in {b"moov", b"mdat", b"wide"} and not _is_text(head)):
            await _strip_boxes(file, b"", 0, size_bytes)
        elif not await _check_uneditable(file, head) and (
            _is_unsupported_media(name, mime_type, head) or await _is_sidecar(name, read)
        ):
            raise LocationNotRemovable
    except (struct.error, IndexError) as error:
        raise LocationNotRemovable from error
    return file.copy


async def _check_uneditable(file: _MediaFile, head: bytes) -> bool:
    """Return whether the file has a format that we can check but not edit. Raises: LocationNotRemovable."""
    if head.startswith((b"GIF87a", b"GIF89a")):
        await _check_gif(file)
    elif head.startswith((b"II*\0", b"MM\0*", b"II+\0", b"MM\0+")):
        await location_checks.check_tiff(file.read)
    elif head.startswith(b"8BPS\0"):
        await location_checks.check_photoshop(file.read)
    elif head.startswith(b"\x1aE\xdf\xa3"):
        await location_checks.check_matroska(file.read, file.copy.size_bytes)
    elif head.startswith(b"RIFF") and head[8:12] == b"AVI ":
        await location_checks.check_avi(file.read, 0, file.copy.size_bytes)
    elif head.startswith(b"\0\0\0\x0cJXL "):
        await _check_jpeg_xl(file)
    else:
        return False
    return True


def _is_text(head: bytes) -> bool:
    return not _CONTROL_CHARACTERS.search(head)


def _is_unsupported_media(name: str, mime_type: str, head: bytes) -> bool:
    # Browsers upload TypeScript files with a video's MIME type.
    if (_is_text(head) and not head.startswith(_TEXT_HEADER_FORMATS)) or _UNTAGGED_FORMATS.match(head):
        return False
    return bool(_UNSUPPORTED_FORMATS.match(head)) or is_likely_media(name, mime_type)


async def _is_sidecar(name: str, read: ReadAt) -> bool:
    return sidecar_files.has_sidecar_name(name) or sidecar_files.has_sidecar_content(
        await read(0, sidecar_files.HEAD_BYTES)
    )


def is_likely_media(name: str, mime_type: str) -> bool:
    """Return whether a file's name or MIME type says that it's a photo or video."""
    has_media_type = mime_type.lower().startswith(("image/", "video/")) and not _DRAWING_TYPES.search(mime_type)
    return has_media_type or detect_kind(name, "") in {"picture", "video"}


@dataclass
class _MediaFile:
    read_at: ReadAt
    # The edits collected so far: the stripped copy's size and its blanked ranges.
    copy: LocationStrippingPlan
    reads: int = 0
    read_bytes: int = 0
    # Whether an item table has been seen. A HEIF file has only one.
    has_items: bool = False

    async def read(self, offset: int, length: int) -> bytes:
        self.reads += 1
        if self.reads > MAX_READS or length > TABLE_BYTES or offset >= self.copy.size_bytes:
            raise LocationNotRemovable
        self.read_bytes += length
        if self.read_bytes > self.copy.size_bytes * 2 + MAX_REREAD_BYTES:
            raise LocationNotRemovable
        return await self.read_at(offset, length)

    def blank_range(self, start: int, stop: int, head: bytes = b"") -> None:
        if len(self.copy.blanks) >= MAX_BLANKS:
            raise LocationNotRemovable
        self.copy.blanks.append(BlankedRange(start, stop, head))

    def truncate(self, offset: int) -> None:
        """Truncate the copy at this offset."""
        self.copy.size_bytes = min(offset, self.copy.size_bytes)


async def _strip_jpeg(file: _MediaFile) -> None:
    """Blank the JPEG segments that the image doesn't need, and truncate the copy after the end marker.

    The only EXIF tags kept are the orientation and the date.

    Raises: LocationNotRemovable.
    """
    at = 2
    while at < file.copy.size_bytes:
        head = await file.read(at, 16)
        # Skip padding bytes.
        if head.startswith(b"\xff\xff"):
            at += 1
            continue
        if not head.startswith(b"\xff"):
            raise LocationNotRemovable
        if head[1] == _END_OF_IMAGE:
            file.truncate(at + 2)
            return
        stop = at + 2 + max(2, int.from_bytes(head[2:4]))
        label = head[1:2] + head[4:]
        if label.startswith(b"\xe1" + _EXIF) and stop > at + 10:
            file.blank_range(at + 10, stop, _build_minimal_exif(await file.read(at + 10, stop - at - 10)))
        elif head[1] not in _JPEG_IMAGE and not label.startswith(_JPEG_KEPT):
            # Turn the segment into an empty comment.
            file.blank_range(at, stop, b"\xff\xfe" + head[2:4])
        at = await _find_next_marker(file, stop) if head[1] == _START_OF_SCAN else stop


async def _find_next_marker(file: _MediaFile, at: int) -> int:
    while at < file.copy.size_bytes:
        if match := _JPEG_MARKER.search(await file.read(at, WINDOW_BYTES + 1)):
            return at + match.start()
        at += WINDOW_BYTES
    return at


def _build_minimal_exif(tiff: bytes) -> bytes:
    """Build new EXIF data with only the orientation and the date taken, dropping the GPS location.

    `tiff` is the original EXIF data, which is structured like a TIFF file. The result overwrites it in place, so return
    empty bytes if the result would be longer than the original.
    """
    order = "<" if tiff.startswith(b"II") else ">"

    def read_values(pointer: bytes) -> dict[int, bytes]:
        """Return the four value bytes of each tag in the directory that `pointer` points to."""
        (at,) = struct.unpack(f"{order}I", pointer)
        (count,) = struct.unpack_from(f"{order}H", tiff, at)
        return dict(struct.iter_unpack(f"{order}H6x4s", tiff[at + 2 : at + 2 + 12 * min(count, MAX_TAGS)]))

    orientation = 1
    taken = b""
    try:
        first = read_values(tiff[4:8])
        (orientation,) = struct.unpack(f"{order}H2x", first.get(_ORIENTATION, struct.pack(f"{order}H2x", 1)))
        (at,) = struct.unpack(f"{order}I", read_values(first[_EXIF_DIRECTORY])[_DATE_TAKEN])
        taken = tiff[at : at + 19]
    except struct.error, KeyError:
        # Keep the tags that were read before the error.
        pass
    entries = [struct.pack(">HHIH2x", _ORIENTATION, 3, 1, orientation)]
    rest = b""
    if re.fullmatch(rb"[0-9: ]{19}", taken):
        # 38 and 56 are the offsets of the EXIF directory and the date, which come next.
        entries.append(struct.pack(">HHII", _EXIF_DIRECTORY, 4, 1, 38))
        rest = struct.pack(">HHHII4x20s", 1, _DATE_TAKEN, 2, 20, 56, taken)
    exif = b"MM\0*" + struct.pack(">IH", 8, len(entries)) + b"".join(entries) + bytes(4) + rest
    return exif if len(exif) <= len(tiff) else b""


async def _strip_png(file: _MediaFile) -> None:
    """Blank the PNG chunks that the image doesn't need, and truncate the copy after the last chunk.

    An EXIF chunk keeps its orientation and date. Each blanked chunk gets a new CRC so that the file stays valid.
    `file.blank_range` only records a range, which is later overwritten with the given bytes and padded with zeros.
    """
    at = 8
    kind = b""
    while kind != b"IEND" and at < file.copy.size_bytes:
        length, kind = struct.unpack(">I4s", await file.read(at, 8))
        stop = at + 8 + length
        if kind not in _PNG_KEPT:
            data = await file.read(at + 8, length)
            # Give blanked chunks a private chunk type, which readers skip.
            head = kind + _build_minimal_exif(data) if kind == b"eXIf" else b"blNk"
            file.blank_range(at + 4, stop, head)
            file.blank_range(stop, stop + 4, zlib.crc32(head.ljust(length + 4, b"\0")).to_bytes(4))
        at = stop + 4
    file.truncate(at)


async def _strip_webp(file: _MediaFile) -> None:
    """Blank the WebP chunks that the image doesn't need, and drop anything after the RIFF container.

    An EXIF chunk keeps its orientation and date. The first chunk follows a 12-byte header, and each chunk is padded to
    an even length. `file.blank_range` only records a range, which is later overwritten with the given bytes and padded
    with zeros.
    """
    at = 12
    file.truncate(8 + int.from_bytes(await file.read(4, 4), "little"))
    while at < file.copy.size_bytes:
        kind, length = struct.unpack("<4sI", await file.read(at, 8))
        if kind == b"EXIF":
            file.blank_range(
                at + 8, at + 8 + length, _build_minimal_exif((await file.read(at + 8, length)).removeprefix(_EXIF))
            )
        elif kind not in _WEBP_KEPT:
            file.blank_range(at + 8, at + 8 + length)
        at += 8 + length + length % 2


async def _check_gif(file: _MediaFile) -> None:
    """Check a GIF's XMP, the only place where it can store a location."""
    for at in range(0, file.copy.size_bytes, WINDOW_BYTES):
        for match in re.finditer(b"XMP DataXMP", await file.read(at, WINDOW_BYTES + 16)):
            xmp, end, _ = (await file.read(at + match.start(), WINDOW_BYTES)).partition(b"</x:xmpmeta>")
            if not end:
                raise LocationNotRemovable
            location_checks.check_text(xmp)


async def _check_jpeg_xl(file: _MediaFile) -> None:
    """Check the EXIF and XMP boxes of a JPEG XL container. Compressed metadata ("brob") is rejected unread."""
    async for kind, _, content, stop in _iter_boxes(file, 0, file.copy.size_bytes):
        if kind == b"Exif":
            # The box starts with the offset of the EXIF data.
            data = await file.read(content, stop - content)
            await location_checks.check_exif(data[4 + int.from_bytes(data[:4]) :])
        elif kind == b"xml ":
            location_checks.check_text(await file.read(content, stop - content))
        elif kind not in _JPEG_XL_IMAGE:
            raise LocationNotRemovable


async def _iter_boxes(file: _MediaFile, at: int, end: int) -> AsyncIterator[tuple[bytes, int, int, int]]:
    """Yield the type, start offset, content offset and end offset of each MP4, QuickTime or HEIF box.

    A box length of 1 means that the real length follows as a 64-bit number, and 0 means that the box extends to `end`.
    Any bytes after the last box are blanked.

    Raises: LocationNotRemovable if a box doesn't fit inside its parent.
    """
    while at + 8 <= end:
        head = await file.read(at, 16)
        length, kind = struct.unpack_from(">I4s", head)
        content = at + (16 if length == 1 else 8)
        stop = at + (int.from_bytes(head[8:]) if length == 1 else length or end - at)
        if not content <= stop <= end:
            raise LocationNotRemovable
        yield kind, at, content, stop
        at = stop
    if at < end:
        file.blank_range(at, end)


async def _strip_boxes(file: _MediaFile, parent: bytes, start: int, end: int) -> None:
    """Blank the MP4, QuickTime or HEIF boxes in a byte range that aren't needed to display the file.

    `parent` is the type of the enclosing box, or empty at the top level. A blanked box keeps its length and becomes a
    "free" box, which players skip. A "meta" box of type "pict" describes a HEIF image, so only its EXIF and XMP are
    blanked.

    Raises: LocationNotRemovable, including when a track may contain location data.
    """
    async for kind, at, content, stop in _iter_boxes(file, start, end):
        # These boxes indicate a compressed index, or dashcam locations stored between the frames.
        if kind in {b"cmov", b"gps "}:
            raise LocationNotRemovable
        if (parent, kind) in _CONTAINERS:
            await _strip_boxes(file, kind, content, stop)
        elif (parent, kind) == (b"trak", b"mdia"):
            await _check_track(file, content, stop)
            await _strip_boxes(file, kind, content, stop)
        elif (parent, kind) == (b"", b"meta") and b"pict" in await file.read(content, 24):
            await _strip_heif(file, content + 4, stop)
        elif kind not in _BOXES_KEPT[parent]:
            file.blank_range(at + 4, at + 8, b"free")
            file.blank_range(content, stop)


async def _read_box(file: _MediaFile, start: int, end: int, kind: bytes, *inner: bytes) -> bytes:
    """Return the content of a nested box, given the path of box types that leads to it."""
    async for box_kind, _, content, stop in _iter_boxes(file, start, end):
        if box_kind == kind:
            return await (_read_box(file, content, stop, *inner) if inner else file.read(content, stop - content))
    raise LocationNotRemovable


async def _check_track(file: _MediaFile, start: int, end: int) -> None:
    """Reject a track that isn't video or audio, because it may contain a location.

    The exception is an iPhone-style metadata track ("mebx"), which labels its data. It's allowed if no label mentions a
    location.
    """
    if (await _read_box(file, start, end, b"hdlr"))[8:12] not in {b"vide", b"soun", b"tmcd", b"pict", b"auxv"}:
        description = await _read_box(file, start, end, b"minf", b"stbl", b"stsd")
        if description[12:16] != b"mebx" or b"location" in description.lower():
            raise LocationNotRemovable


async def _strip_heif(file: _MediaFile, start: int, end: int) -> None:
    """Blank the items in a HEIF image that contain EXIF, XMP or other metadata.

    The "iinf" box lists each item's type, and "iloc" says where its bytes are stored. The orientation is a property of
    the image, so it's preserved.

    Raises: LocationNotRemovable if the file has a second item table or entries in an old format version, or if a
    metadata item isn't located by a plain offset and length within this file.
    """
    if file.has_items:
        raise LocationNotRemovable
    file.has_items = True
    item_info = await _read_box(file, start, end, b"iinf")
    matches = re.findall(rb"infe(?:\x02...(..)|\x03...(....))..(Exif|mime|uri )", item_info, re.DOTALL)
    kinds = {int.from_bytes(short or long): kind for short, long, kind in matches}
    if re.search(rb"infe[\0\1]", item_info):
        raise LocationNotRemovable
    table = await _read_box(file, start, end, b"iloc")
    at = 6

    def read_number(length: int) -> int:
        """Read the next number from the "iloc" table. Each call counts as a read, to limit the total work."""
        nonlocal at
        at += length
        file.reads += 1
        if at > len(table) or file.reads > MAX_READS:
            raise LocationNotRemovable
        return int.from_bytes(table[at - length : at])

    version = table[0]
    (offset_bytes, length_bytes), (base_bytes, index_bytes) = (divmod(n, 16) for n in table[4:6])
    id_bytes = 4 if version > 1 else 2
    for _ in range(read_number(id_bytes)):
        kind = kinds.get(read_number(id_bytes))
        is_indirect = read_number(2 if version else 0) + read_number(2)
        base = read_number(base_bytes)
        # Replace EXIF with an empty directory.
        head = bytes(4) + b"MM\0*\0\0\0\x08" if kind == b"Exif" else b""
        for _ in range(read_number(2)):
            read_number(index_bytes if version else 0)
            offset = base + read_number(offset_bytes)
            length = read_number(length_bytes)
            if kind and (is_indirect or not length):
                raise LocationNotRemovable
            if kind:
                file.blank_range(offset, offset + length, head)
