"""Test finding the dates in camcorder videos, and the videos in Motion Photos."""

from __future__ import annotations

import io
import struct
import sys
from typing import Any

import pytest

from cloudgrpc.gateway.decoder import camcorder_dates, motion_photos, tags
from support.files.media_files import empty_video, heic, jpeg, motion_photo, mp4_box

pytestmark = pytest.mark.quick

AVCHD_UUID = bytes.fromhex("17ee8c60f84d11d98cd60800200c9a66")
AVCHD_DATE = bytes.fromhex("18 02 2019 02  19 14 103000")
# A timecode of zero and the pack after it, with H.264's escape bytes.
AVCHD_TIMECODE = bytes.fromhex("13 0000030000  14 0000030000")
# The packs of a DV camcorder for 2010-02-16 21:36:28, from ExifTool's sample.
DV_PACKS = bytes.fromhex("60ffff20ff 610307fdff 62ffd6e210 63ffa8b6e1")
FILM = empty_video(1_700_000_000)


def read_dates(data: bytes) -> list[str]:
    return tags.read_dates(io.BytesIO(data), [(0, len(data))], [])


def count_steps(data: bytes) -> int:
    """Return the number of lines of Python that run while reading the file's dates."""
    read_dates(data)  # so that imports aren't counted
    steps = 0

    def trace(*_: object) -> Any:
        nonlocal steps
        steps += 1
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        read_dates(data)
    finally:
        sys.settrace(previous)
    return steps


def transport_stream(video: bytes, prefix: bytes) -> bytes:
    """Cut a video stream into packets, each followed by an audio packet."""
    payloads = (video[at : at + 184].ljust(184, b"\xff") for at in range(0, len(video), 184))
    audio = prefix + b"G\x11\x00\x10" + b"\x55" * 184
    return b"".join(prefix + b"G\x10\x11\x10" + payload + audio for payload in payloads)


def avi(*chunks: tuple[bytes, bytes], frames: bytes = b"") -> bytes:
    header = b"".join(kind + struct.pack("<I", len(content)) + content for kind, content in chunks)
    return b"RIFF\0\1\0\0AVI " + header + b"LIST\0\1\0\0movi" + frames


@pytest.mark.parametrize("prefix", [b"", b"\1\2\3\4"])
@pytest.mark.parametrize("packs", [b"\2" + AVCHD_DATE, b"\4" + AVCHD_TIMECODE + AVCHD_DATE])
def test_avchd_date_is_found_after_timecode_and_across_packets(prefix: bytes, packs: bytes) -> None:
    for padding in range(184):
        video = b"\xff" * padding + AVCHD_UUID + b"MDPM" + packs
        assert read_dates(transport_stream(video, prefix)) == ["2019-02-14T10:30:00"]


@pytest.mark.parametrize(
    ("kind", "content", "date"),
    [
        (b"IDIT", b"Mon Mar 10 15:04:43 2003\n\0", "2003-03-10T15:04:43"),
        (b"IDIT", b"THU OCT  5 16:46:04 2006\n\0", "2006-10-05T16:46:04"),
        (b"IDIT", b"2009/10/27 12:14:34\0", "2009-10-27T12:14:34"),
        (b"IDIT", b"2001/ 1/27  1:42PM", "2001-01-27T13:42:00"),
        (b"IDIT", b"2001/ 1/27 12:42AM", "2001-01-27T00:42:00"),
        (b"IDIT", b"2005/11/28/ 09:19", "2005-11-28T09:19:00"),
        (b"IDIT", b"2002-12-16  15:35:01\0\0", "2002-12-16T15:35:01"),
        (b"strd", b"AVIF\0\0\0\0FUJIFILM\x002008:05:31 14:00:07\0", "2008-05-31T14:00:07"),
        (b"JUNK", b"OLYMDigital Camera\0\0Sat May 31 14:00:07 2008\n", "2008-05-31T14:00:07"),
    ],
)
def test_avi_date_is_read_in_each_makers_format(kind: bytes, content: bytes, date: str) -> None:
    assert read_dates(avi((kind, content))) == [date]


def test_avi_from_dv_tape_is_dated_by_its_first_frame_with_a_date() -> None:
    def frame(packs: bytes) -> bytes:
        blocks = b"\x1f\7\0", b"\x3f\7\0", b"\x3f\7\1", b"\x50\7\0", b"\x50\7\1", b"\x50\7\2" + b"\xff" * 45 + packs
        return b"".join(block.ljust(80, b"\xff") for block in blocks)

    unset = bytes.fromhex("62ffffffff 63ffffffff")
    assert read_dates(avi(frames=frame(unset) + frame(DV_PACKS))) == ["2010-02-16T21:36:28"]


def test_text_in_avi_frames_is_not_a_date() -> None:
    assert read_dates(avi(frames=b"2009/10/27 12:14:34")) == []


def test_avi_date_outside_xmp_is_preferred_to_export_time_inside() -> None:
    xmp = b"<rdf:RDF>2020-01-01T10:00:00</rdf:RDF>"
    assert read_dates(avi((b"_PMX", xmp + xmp), (b"JUNK", b"2009/10/27 12:14:34"))) == ["2009-10-27T12:14:34"]


@pytest.mark.lengthy
def test_avi_header_that_repeats_xmp_start_is_scanned_once() -> None:
    # Steps inside a regular expression can't be counted. Scanning from each tag would take 10**12, and never finish.
    header = avi((b"JUNK", b"<rdf:RDF" * 500_000 + b"2009/10/27 12:14:34"))
    assert list(camcorder_dates.read_avi(header)) == ["2009-10-27T12:14:34"]


def test_avchd_stream_that_repeats_list_start_takes_less_than_a_step_per_byte() -> None:
    video = b"MDPM\xff" * 4000 + b"\xff" * 1280 + b"MDPM\2" + AVCHD_DATE
    data = transport_stream(video, b"")
    assert count_steps(data) < len(video)
    assert read_dates(data) == ["2019-02-14T10:30:00"]


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_exif_work_stops_growing_with_the_number_of_tags() -> None:
    def tiff(count: int) -> bytes:
        return b"II*\0" + struct.pack("<IH", 8, count) + struct.pack("<HHII", 0x9999, 7, 1, 0) * count

    assert count_steps(tiff(20_000)) < 1.5 * count_steps(tiff(5000))


@pytest.mark.parametrize("maker", ["pixel", "samsung"])
def test_motion_photo_video_is_extracted_exactly(maker: str) -> None:
    assert motion_photos.read_video(io.BytesIO(motion_photo(FILM, maker))) == FILM


def test_motion_photo_with_two_videos_gives_the_larger() -> None:
    larger = empty_video(1_700_000_000, mp4_box(b"free", bytes(500)))
    assert motion_photos.read_video(io.BytesIO(jpeg() + FILM + larger + FILM)) == larger


def test_plain_photo_video_and_truncated_or_disabled_motion_photo_have_no_embedded_video() -> None:
    disabled = motion_photo(FILM).replace(b'MotionPhoto="1"', b'MotionPhoto="0"')
    for data in (jpeg(), heic(), FILM + FILM, motion_photo(FILM)[:-1], disabled, b""):
        assert motion_photos.read_video(io.BytesIO(data)) == b""
