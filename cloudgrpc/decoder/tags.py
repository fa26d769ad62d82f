"""Read when a picture or video was taken. This needs no decoder, so it also works for files that get no preview."""

from __future__ import annotations

import contextlib
import itertools
import re
import struct
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, BinaryIO

from PIL import ExifTags, Image

if TYPE_CHECKING:
    from collections.abc import Iterator

HEAD_BYTES = 1 << 20  # within which IPTC and the headers of videos lie; also the longest EXIF or XMP
INDEX_BYTES = 16 << 20
MAX_BOXES = 1000
MAX_DATES = 8
MOTION_MS = 6000  # a Live Photo lasts about 3 s
_DATE = r"[12]\d{3}[-:]\d\d[-:]\d\d[-+:. TZ0-9]{0,30}"


def dates(file: BinaryIO, parts: list[tuple[int, int]], decoded: list[str]) -> list[str]:
    """Return the dates in these parts of a file as they are written, the most trusted first. "Z" ends those in UTC.

    `decoded`: what a decoder has found, which includes compressed tags.
    """
    found: list[str] = []
    # A damaged tag must not hide those that were read before it.
    with contextlib.suppress(Exception):
        found.extend(_of_index(index(file)))
    for offset, length in parts:
        file.seek(offset)
        data = file.read(min(length, HEAD_BYTES))
        if not data.startswith(b"\xff\xd8"):  # a JPEG begins with its tags
            data += file.read(length - len(data))
        if b"%PDF-" in data[:64]:  # these would be the dates of the pictures in it
            return []
        for reader in (_of_picture, _of_video) if not offset else (_of_picture,):
            with contextlib.suppress(Exception):
                found.extend(reader(data))
    matches = (re.match(_DATE, one, re.ASCII) for one in (*found, *decoded))
    return list(dict.fromkeys(match[0] for match in matches if match))[:MAX_DATES]


def index(file: BinaryIO) -> bytes:
    """Return the box `moov` of MP4 or QuickTime, or nothing."""
    at = 0
    with contextlib.suppress(struct.error, OverflowError, OSError, ValueError):
        for _ in range(MAX_BOXES):
            file.seek(at)
            length, kind, long = struct.unpack(">I4sQ", file.read(16))
            if kind == b"moov":
                file.seek(at)
                return file.read(min(length, INDEX_BYTES) if length > 1 else INDEX_BYTES)
            at += long if length == 1 else length
    return b""


def length_ms(moov: bytes) -> int:
    _, per_second, length = _header(moov)
    return min(length * 1000 // per_second, 1 << 40) if per_second else 0


def is_motion(moov: bytes) -> bool:
    """Return whether a video is the moving part of a Live Photo."""
    return b"com.apple.quicktime.content.identifier" in moov and length_ms(moov) <= MOTION_MS


def places(data: bytes, mark: bytes) -> Iterator[int]:
    """Yield the first offsets of a mark."""
    at = -1
    for _ in range(20):
        if (at := data.find(mark, at + 1)) < 0:
            return
        yield at


def of_exif(exif: Image.Exif) -> list[str]:
    """Return when it was taken, digitized, located by GPS, and changed. Each may be ""."""
    names = ExifTags.Base
    tags = {**exif, **exif.get_ifd(ExifTags.IFD.Exif)}
    gps = ""
    with contextlib.suppress(Exception):
        found = exif.get_ifd(ExifTags.IFD.GPSInfo)
        gps = "{} {:02}:{:02}:{:02}Z".format(
            found[ExifTags.GPS.GPSDateStamp][:10], *map(int, found[ExifTags.GPS.GPSTimeStamp])
        )
    written = tags.get(names.DateTimeOriginal), tags.get(names.DateTimeDigitized), gps, tags.get(names.DateTime)
    return [one if isinstance(one, str) else "" for one in written]


def _of_picture(data: bytes) -> list[str]:
    """Every format holds EXIF as a TIFF file and XMP as text, so they are found by how they begin."""
    exifs = [["", "", "", ""]]
    for at in sorted(itertools.chain(places(data, b"II*\0"), places(data, b"MM\0*"))):
        with contextlib.suppress(Exception):
            exif = Image.Exif()
            exif.load(data[at : at + HEAD_BYTES] if at else data)
            exifs.append(of_exif(exif))
    taken, digitized, gps, changed = zip(*exifs, strict=True)
    xmp = b"".join(data[at : at + HEAD_BYTES].partition(b"</rdf:RDF")[0] for at in places(data, b"<rdf:RDF"))

    def of_xmp(name: str) -> list[str]:
        return re.findall(rf"""{name}(?:\s*=\s*["']|>)\s*({_DATE})""", xmp.decode("latin-1"))[:1]

    iptc = []
    head = data[:HEAD_BYTES]
    if day := re.search(rb"\x1c\x02\x37\0\x08(\d{4})(\d\d)(\d\d)", head):
        time = re.search(rb"\x1c\x02\x3c\0[\x06\x0b](\d\d)(\d\d)(\d\d)", head)
        iptc = [(b"-".join(day.groups()) + (b"T" + b":".join(time.groups()) if time else b"")).decode()]
    stated = [*of_xmp("exif:DateTimeOriginal"), *of_xmp("photoshop:DateCreated"), *iptc]
    return [*taken, *stated, *digitized, *of_xmp("x[am][mp]:CreateDate"), *gps, *changed]


def _of_index(moov: bytes) -> Iterator[str]:
    for local in re.findall(rb"(?:data\0\0\0\x01|\xa9day)....(\d{4}-\d\d-\d\dT[-+:.Z0-9]{8,20})", moov, re.DOTALL):
        yield local.decode()
    if created_s := _header(moov)[0]:
        yield _after(1904, created_s)


def _header(moov: bytes) -> tuple[int, ...]:
    """Return the time of creation, the units of a second, and the length in them."""
    with contextlib.suppress(ValueError, IndexError, struct.error):
        at = moov.index(b"mvhd") + 4
        return struct.unpack_from(">Q8xIQ" if moov[at] else ">I4xII", moov, at + 4)
    return 0, 0, 0


def _of_video(data: bytes) -> Iterator[str]:
    """Read Matroska's DateUTC, AVI's IDIT, and the time that camcorders write into AVCHD."""
    head = data[:HEAD_BYTES]
    matroska = re.search(rb"\x44\x61\x88(.{8})", head[:8192], re.DOTALL) if head.startswith(b"\x1aE\xdf\xa3") else None
    avi = re.search(rb"IDIT....([ -~]+)", head, re.DOTALL) if head[8:12] == b"AVI " else None
    if matroska:
        if nanoseconds := int.from_bytes(matroska[1], signed=True):
            yield _after(2001, nanoseconds // 10**9)
    elif avi:
        text = avi[1].decode().strip()
        yield text
        yield datetime.strptime(text, "%a %b %d %H:%M:%S %Y").isoformat()  # noqa: DTZ007 - the camera's clock
    elif found := re.search(rb"MDPM.\x18.(..)(.)\x19(.)(.)(.)(.)", head.replace(b"\0\0\3", b"\0\0"), re.DOTALL):
        yield "{}-{}-{}T{}:{}:{}".format(*(digits.hex() for digits in found.groups()))


def _after(year: int, seconds: int) -> str:
    return (datetime(year, 1, 1, tzinfo=UTC) + timedelta(seconds=seconds)).strftime("%Y-%m-%dT%H:%M:%SZ")
