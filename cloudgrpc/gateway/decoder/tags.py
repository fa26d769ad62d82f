"""Read the capture date from an image's or video's metadata.

Dozens of file formats embed the same few kinds of metadata: EXIF, XMP, IPTC and video headers. So instead of parsing
each format, this module searches the bytes for their signatures (file carving). This doesn't need a decoder, so it
works even for files that get no preview.
"""

from __future__ import annotations

import contextlib
import io
import re
import struct
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, BinaryIO, NamedTuple

from PIL import ExifTags, Image

from cloudgrpc.gateway.decoder import camcorder_dates

if TYPE_CHECKING:
    from collections.abc import Iterator

# How far into a file to search for IPTC and video headers. Also the size limit for EXIF and XMP blocks.
HEAD_BYTES = 1 << 20

# Limits on the work done for a corrupt or malicious file.
MAX_MOOV_BYTES = 16 << 20
MAX_BOXES = 1000
MAX_MATCHES = 20
MAX_DATES = 8
# A tag takes one or two reads, and a camera writes a few hundred tags.
MAX_READS_PER_EXIF_BLOCK = 4000
TAG_BYTES = 12
MAX_DURATION_MS = 1 << 40

# A Live Photo's video lasts about 3 s. Anything longer than this limit is treated as a standalone video.
MAX_LIVE_PHOTO_MS = 6000

# Matches a date in EXIF ("2024:05:31 14:00:00") or ISO 8601 format, with an optional time and time zone.
_DATE = r"[12]\d{3}[-:]\d\d[-:]\d\d[-+:. TZ0-9]{0,30}"

_JPEG_START = b"\xff\xd8"
_MATROSKA_START = b"\x1aE\xdf\xa3"

# EXIF is structured like a TIFF file, which starts with its byte order: little-endian or big-endian.
_TIFF_STARTS = (b"II*\0", b"MM\0*")


class ExifDates(NamedTuple):
    """The dates that EXIF can contain. Missing dates are ""."""

    taken: str
    digitized: str
    gps: str
    changed: str


class _MovieHeader(NamedTuple):
    """The `mvhd` box of an MP4 or QuickTime file. `created_s` counts from 1904, and `length` is in ticks."""

    created_s: int = 0
    ticks_per_second: int = 0
    length: int = 0


class _ExifBlock(io.BytesIO):
    """An EXIF block that appears to end once it has been read too often.

    Blocks and their directories can overlap, so a 1 MB file could otherwise list millions of tags.
    """

    _reads_left = MAX_READS_PER_EXIF_BLOCK
    _is_at_tags = False

    def read(self, size: int | None = -1) -> bytes:
        content = super().read(size)
        # Pillow reads a directory's 2-byte count, and then all its tags together. Each tag counts as a read.
        self._reads_left -= 1 + (len(content) // TAG_BYTES if self._is_at_tags else 0)
        self._is_at_tags = size == 2
        return content if self._reads_left >= 0 else b""


def read_dates(file: BinaryIO, parts: list[tuple[int, int]], decoded: list[str]) -> list[str]:
    """Return a file's dates as written in its metadata, most reliable first. UTC dates end in "Z".

    `parts` lists the (offset, length) ranges to search. `decoded` lists the dates found by a decoder, which can also
    read compressed tags.
    """
    # Any reader may fail on a corrupt tag. That mustn't discard the dates already found.
    candidates: list[str] = []
    with contextlib.suppress(Exception):
        candidates.extend(_read_moov_dates(read_moov(file)))

    for offset, length in parts:
        data = read_part(file, offset, length)
        # Any dates found in a PDF would belong to its embedded images.
        if b"%PDF-" in data[:64]:
            return []
        with contextlib.suppress(Exception):
            candidates.extend(_read_image_dates(data))
        if offset == 0:
            with contextlib.suppress(Exception):
                candidates.extend(_read_video_header_dates(data))

    matches = [re.match(_DATE, text, re.ASCII) for text in (*candidates, *decoded)]
    distinct = dict.fromkeys(match[0] for match in matches if match)
    return list(distinct)[:MAX_DATES]


def read_part(file: BinaryIO, offset: int, length: int) -> bytes:
    file.seek(offset)
    head = file.read(min(length, HEAD_BYTES))
    # A JPEG's metadata is at the start of the file. In other formats it can be anywhere.
    if head.startswith(_JPEG_START):
        return head
    return head + file.read(length - len(head))


def read_moov(file: BinaryIO) -> bytes:
    """Return the `moov` box (the index) of an MP4 or QuickTime file, or b"" if there isn't one.

    These files are a sequence of boxes, each starting with its length and type. A length of 1 means the real length
    follows as 64 bits, and 0 means the box extends to the end of the file.
    """
    offset = 0
    with contextlib.suppress(struct.error, OverflowError, OSError, ValueError):
        for _ in range(MAX_BOXES):
            file.seek(offset)
            length, kind, long_length = struct.unpack(">I4sQ", file.read(16))
            if kind == b"moov":
                file.seek(offset)
                return file.read(min(length, MAX_MOOV_BYTES) if length > 1 else MAX_MOOV_BYTES)
            offset += long_length if length == 1 else length
    return b""


def read_duration_ms(moov: bytes) -> int:
    """Return the video's duration from its `moov` box, or 0 if the box doesn't specify one."""
    header = _parse_movie_header(moov)
    if not header.ticks_per_second:
        return 0
    return min(header.length * 1000 // header.ticks_per_second, MAX_DURATION_MS)


def is_live_photo_video(moov: bytes) -> bool:
    """Return whether this `moov` box belongs to the video part of an iPhone Live Photo."""
    return b"com.apple.quicktime.content.identifier" in moov and read_duration_ms(moov) <= MAX_LIVE_PHOTO_MS


def find_offsets(data: bytes, signature: bytes) -> Iterator[int]:
    """Yield up to `MAX_MATCHES` offsets at which `signature` occurs in `data`."""
    start = 0
    for _ in range(MAX_MATCHES):
        offset = data.find(signature, start)
        if offset < 0:
            return
        yield offset
        start = offset + 1


def read_exif_dates(exif: Image.Exif) -> ExifDates:
    tags = {**exif, **exif.get_ifd(ExifTags.IFD.Exif)}

    def get_text(tag: int) -> str:
        value = tags.get(tag)
        return value if isinstance(value, str) else ""

    return ExifDates(
        taken=get_text(ExifTags.Base.DateTimeOriginal),
        digitized=get_text(ExifTags.Base.DateTimeDigitized),
        gps=_read_gps_time(exif),
        changed=get_text(ExifTags.Base.DateTime),
    )


def _read_gps_time(exif: Image.Exif) -> str:
    """Return the time of the GPS fix in UTC, or "" if it's missing or corrupt."""
    with contextlib.suppress(Exception):
        gps = exif.get_ifd(ExifTags.IFD.GPSInfo)
        day = gps[ExifTags.GPS.GPSDateStamp][:10]
        hour, minute, second, *_ = map(int, gps[ExifTags.GPS.GPSTimeStamp])
        return f"{day} {hour:02}:{minute:02}:{second:02}Z"
    return ""


def _read_image_dates(data: bytes) -> list[str]:
    """Return the dates in EXIF, XMP and IPTC metadata, with capture dates first."""
    exifs = []
    for block in carve_exif(data):
        with contextlib.suppress(Exception):
            exifs.append(read_exif_dates(block))
    xmp = carve_xmp(data)
    return [
        *(exif.taken for exif in exifs),
        *_read_xmp_date(xmp, "exif:DateTimeOriginal"),
        *_read_xmp_date(xmp, "photoshop:DateCreated"),
        *_read_iptc_date(data[:HEAD_BYTES]),
        *(exif.digitized for exif in exifs),
        # Older programs call the namespace "xap" instead of "xmp".
        *_read_xmp_date(xmp, "x[am][mp]:CreateDate"),
        *(exif.gps for exif in exifs),
        *(exif.changed for exif in exifs),
    ]


def carve_exif(data: bytes) -> list[Image.Exif]:
    offsets = sorted(offset for signature in _TIFF_STARTS for offset in find_offsets(data, signature))
    exifs = []
    for offset in offsets:
        # A match at offset 0 means the file itself is a TIFF, like most raw photos, so its tags can be anywhere in it.
        tiff = data if offset == 0 else data[offset : offset + HEAD_BYTES]
        # The signature is short, so it can also match by chance.
        with contextlib.suppress(Exception):
            exif = Image.Exif()
            exif.load_from_fp(_ExifBlock(tiff))
            exifs.append(exif)
    return exifs


def carve_xmp(data: bytes) -> str:
    """Return the concatenated text of all XMP packets."""
    packets = []
    for offset in find_offsets(data, b"<rdf:RDF"):
        packet, _, _ = data[offset : offset + HEAD_BYTES].partition(b"</rdf:RDF")
        packets.append(packet)
    return b"".join(packets).decode("latin-1")


def _read_xmp_date(xmp: str, name_pattern: str) -> list[str]:
    """Return a list with the property's first date, if any. XMP properties can be attributes or elements."""
    match = re.search(rf"""{name_pattern}(?:\s*=\s*["']|>)\s*({_DATE})""", xmp)
    return [match[1]] if match else []


def _read_iptc_date(head: bytes) -> list[str]:
    """Return a list with the IPTC "Date Created" (2:55), if any, combined with "Time Created" (2:60)."""
    day = re.search(rb"\x1c\x02\x37\0\x08(\d{4})(\d\d)(\d\d)", head)
    if not day:
        return []
    text = b"-".join(day.groups())
    time = re.search(rb"\x1c\x02\x3c\0[\x06\x0b](\d\d)(\d\d)(\d\d)", head)
    if time:
        text += b"T" + b":".join(time.groups())
    return [text.decode()]


def _read_moov_dates(moov: bytes) -> Iterator[str]:
    """Yield the dates that phones write as text (local time), then the movie header's date (UTC)."""
    for text in re.findall(rb"(?:data\0\0\0\x01|\xa9day)....(\d{4}-\d\d-\d\dT[-+:.Z0-9]{8,20})", moov, re.DOTALL):
        yield text.decode()
    if created_s := _parse_movie_header(moov).created_s:
        yield _format_utc(since_year=1904, seconds=created_s)


def _parse_movie_header(moov: bytes) -> _MovieHeader:
    """Parse the movie header in a `moov` box. If it's missing or corrupt, all its values are 0."""
    try:
        start = moov.index(b"mvhd") + 4
        # The box starts with a version byte and three bytes of flags. Version 1 uses 64-bit times instead of 32-bit.
        version = moov[start]
        layout = ">Q8xIQ" if version else ">I4xII"
        return _MovieHeader(*struct.unpack_from(layout, moov, start + 4))
    except ValueError, IndexError, struct.error:
        return _MovieHeader()


def _read_video_header_dates(data: bytes) -> Iterator[str]:
    """Yield the date of a video without a `moov` box: Matroska, AVI, or AVCHD from camcorders."""
    head = data[:HEAD_BYTES]
    if head.startswith(_MATROSKA_START):
        # The DateUTC element counts nanoseconds since 2001.
        date_utc = re.search(rb"\x44\x61\x88(.{8})", head[:8192], re.DOTALL)
        if date_utc:
            if nanoseconds := int.from_bytes(date_utc[1], signed=True):
                yield _format_utc(since_year=2001, seconds=nanoseconds // 10**9)
            return

    if head[8:12] == b"AVI ":
        yield from camcorder_dates.read_avi(head)
    else:
        yield from camcorder_dates.read_transport_stream(head)


def _format_utc(since_year: int, seconds: int) -> str:
    timestamp = datetime(since_year, 1, 1, tzinfo=UTC) + timedelta(seconds=seconds)
    return timestamp.strftime("%Y-%m-%dT%H:%M:%SZ")
