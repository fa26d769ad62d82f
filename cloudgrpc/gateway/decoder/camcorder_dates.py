"""Read the recording date from the videos of camcorders and compact cameras: AVCHD (MTS), DV and AVI.

The layouts follow ExifTool's tag documentation for H264, DV and RIFF. All these dates are the camera's local time.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

PACKET_BYTES = 188
# AVCHD puts a four-byte timestamp before each packet.
AVCHD_PREFIX_BYTES = 4

DV_BLOCK_BYTES = 80
# A DV frame starts with a header block and two subcode blocks. The next three blocks (VAUX) contain the date.
_DV_FRAME = re.compile(rb"\x1f\x07\x00.{77}\x3f\x07\x00.{77}\x3f\x07\x01.{77}(.{240})", re.DOTALL)
_DV_DATE_PACK = 0x62
_DV_TIME_PACK = 0x63
_AVCHD_LIST_START = re.compile(rb"MDPM(.)", re.DOTALL)
_AVCHD_DATE_PACK = 0x18
_AVCHD_TIME_PACK = 0x19

_MONTHS = (b"jan", b"feb", b"mar", b"apr", b"may", b"jun", b"jul", b"aug", b"sep", b"oct", b"nov", b"dec")
# "Mon Mar 10 15:04:43 2003", in upper or lower case.
_NAMED_MONTH = re.compile(rb"(%b) +(\d\d?) +(\d\d):(\d\d):(\d\d) +(\d{4})" % b"|".join(_MONTHS), re.IGNORECASE)
# "2009:10:27 12:14:34", "2009/10/27 12:14:34" (Pentax), "2001/ 1/27  1:42PM" and "2005/11/28/ 09:19" (Casio).
_YEAR_FIRST = re.compile(rb"(\d{4})[-:/] ?(\d\d?)[-:/] ?(\d\d?)/?[ T]+(\d\d?): ?(\d\d?)(?::(\d\d))? ?([AP]M)?")


def read_transport_stream(head: bytes) -> Iterator[str]:
    """Yield the dates at the start of an AVCHD video.

    They're in the H.264 stream, in a list that starts with "MDPM" and a count. Other packs, such as the timecode, may
    come before them.
    """
    for stream in _join_packets(head):
        # H.264 inserts an escape byte (3) after two zero bytes.
        unescaped = stream.replace(b"\0\0\3", b"\0\0")
        list_end = 0
        # Each search starts after the previous list, so that no byte is parsed twice.
        while match := _AVCHD_LIST_START.search(unescaped, list_end):
            list_end = match.end() + 5 * match[1][0]
            packs = _parse_packs(unescaped[match.end() : list_end])
            if _AVCHD_DATE_PACK in packs and _AVCHD_TIME_PACK in packs:
                # The digits are binary-coded decimal, and follow one byte for the time zone.
                digits = (packs[_AVCHD_DATE_PACK][1:] + packs[_AVCHD_TIME_PACK]).hex(" ").split()
                yield "{}{}-{}-{}T{}:{}:{}".format(*digits)
                break


def read_avi(head: bytes) -> Iterator[str]:
    """Yield the dates at the start of an AVI file, most reliable first.

    The standard place is the IDIT chunk. Video from a tape has a date in each frame instead, and several makers write
    theirs as text in a header chunk of their own.
    """
    header = head.partition(b"movi")[0]
    if idit := re.search(rb"IDIT....([ -~]+)", header, re.DOTALL):
        yield from _parse_text_dates(idit[1])
    yield from _read_dv_frames(head)
    # Editors write the time of their export into XMP, which `tags` has already searched for a capture date.
    yield from _parse_text_dates(_remove_xmp(header))


def _remove_xmp(header: bytes) -> bytes:
    """Remove everything from the first XMP packet to the last. A regular expression would take quadratic time."""
    before, _, rest = header.partition(b"<rdf:RDF")
    _, end_tag, after = rest.rpartition(b"</rdf:RDF")
    return before + after if end_tag else header


def _join_packets(head: bytes) -> list[bytes]:
    """Return the content of each stream in an MPEG transport stream, whose packets can split a date in two."""
    prefix = 0 if head[:1] == head[PACKET_BYTES : PACKET_BYTES + 1] == b"G" else AVCHD_PREFIX_BYTES
    streams: dict[int, list[bytes]] = {}
    for start in range(prefix, len(head) - 4, prefix + PACKET_BYTES):
        packet = head[start : start + PACKET_BYTES]
        if not packet.startswith(b"G"):
            break
        stream_id = int.from_bytes(packet[1:3]) & 0x1FFF
        has_adaptation_field = packet[3] & 0x20
        streams.setdefault(stream_id, []).append(packet[5 + packet[4] if has_adaptation_field else 4 :])
    return [b"".join(payloads) for payloads in streams.values()]


def _parse_packs(data: bytes) -> dict[int, bytes]:
    """Parse a list of packs, each of which has one byte for its type and four for its value."""
    return {data[at]: data[at + 1 : at + 5] for at in range(0, len(data) - 4, 5)}


def _read_dv_frames(head: bytes) -> Iterator[str]:
    """Yield the date of each DV frame. Its digits are binary-coded decimal, and share their bytes with flags."""
    for frame in _DV_FRAME.finditer(head):
        packs: dict[int, bytes] = {}
        for at in range(0, len(frame[1]), DV_BLOCK_BYTES):
            packs |= _parse_packs(frame[1][at + 3 : at + DV_BLOCK_BYTES])
        if _DV_DATE_PACK in packs and _DV_TIME_PACK in packs:
            _, day, month, year = packs[_DV_DATE_PACK]
            _, second, minute, hour = packs[_DV_TIME_PACK]
            century = 19 if year >= 0x90 else 20
            date = f"{century}{year:02x}-{month & 0x1F:02x}-{day & 0x3F:02x}"
            yield f"{date}T{hour & 0x3F:02x}:{minute & 0x7F:02x}:{second & 0x7F:02x}"


def _parse_text_dates(text: bytes) -> Iterator[str]:
    for month, day, hour, minute, second, year in _NAMED_MONTH.findall(text):
        yield _format(year, _MONTHS.index(month.lower()) + 1, day, hour, minute, second)
    for year, month, day, hour, minute, second, half_day in _YEAR_FIRST.findall(text):
        hour_of_day = int(hour) % 12 + (12 if half_day == b"PM" else 0) if half_day else hour
        yield _format(year, month, day, hour_of_day, minute, second or 0)


def _format(*fields: bytes | int) -> str:
    return "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}".format(*map(int, fields))
