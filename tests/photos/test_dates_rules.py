"""Test choosing the best date for a picture or video, and deciding which files count as pictures or videos."""

from __future__ import annotations

import json
from datetime import UTC
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.photos import dates, media, takeout
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from support.processes.program import ROOT

pytestmark = pytest.mark.quick

STORED_AT, STORED = 1_750_000_000 * 10**6, "2025-06-15T15:06:40"
CHANGED_NS, CHANGED = 1_710_490_000 * 10**9, "2024-03-15T08:06:40"


@pytest.mark.parametrize(
    ("name", "modified_ns", "expected"),
    [
        ("IMG-20230704-WA0007.jpg", CHANGED_NS, "2023-07-04T12:00:00"),
        ("VID-20240315-WA0001.mp4", CHANGED_NS, CHANGED),
        ("WhatsApp Image 2023-07-04 at 18.30.12.jpeg", None, "2023-07-04T18:30:12"),
        ("WhatsApp Image 2023-07-04 à 18.30.12_5f2b.jpg", None, "2023-07-04T18:30:12"),
        ("PXL_20230704_183012345.jpg", None, "2023-07-04T18:30:12"),
        ("IMG20230704183012.jpg", None, "2023-07-04T18:30:12"),
        ("Screenshot_2023-07-04-18-30-12-345_com.whatsapp.jpg", None, "2023-07-04T18:30:12"),
        ("IMG_20991231_000000.jpg", CHANGED_NS, CHANGED),
        ("IMG_20230231.jpg", CHANGED_NS, CHANGED),
        ("9f20230704ab77.jpg", None, STORED),
        ("FB_IMG_1589025600000.jpg", None, "2020-05-09T12:00:00"),
        ("received_1589025600000123.jpg", None, STORED),
        ("scan 14-02-2019.jpg", CHANGED_NS, "2019-02-14T12:00:00"),
        ("scan 03.02.2019 10h30m05.jpg", None, "2019-02-03T10:30:05"),
        ("scan 02-14-2019.jpg", None, "2019-02-14T12:00:00"),
        ("a.jpg", 0, STORED),
        ("a.jpg", (1 << 63) - 1, STORED),
    ],
)
def test_date_in_file_name_takes_priority_over_modification_time(name, modified_ns, expected):
    assert dates.format_iso(dates.from_name(name, modified_ns, STORED_AT, UTC)) == expected


@pytest.mark.parametrize(
    ("written", "name", "expected"),
    [
        ("2024:03:15 18:30:12", "IMG_20240315_100000.jpg", "2024-03-15T18:30:12"),
        ("1962:03:15 18:30:12", "scan.jpg", "1962-03-15T18:30:12"),
        ("2024-03-15T18:30:12+0100", "IMG_1.mov", "2024-03-15T18:30:12"),
        ("2024-03-15T23:30:40.000000Z", "VID_20240316_003012.mp4", "2024-03-16T00:30:12"),
        ("2024-03-15T23:30:40.000000Z", "VID_20240601_003012.mp4", "2024-03-15T23:30:40"),
        *(
            (wrong, "a.jpg", None)
            for wrong in ("", "0000:00:00 00:00:00", "2099:01:01 00:00:00", "1904-01-01T00:00:00Z")
        ),
    ],
)
def test_embedded_date_is_used_only_if_plausible(written, name, expected):
    result = dates.from_content([written], name, STORED_AT, UTC)
    assert (result and dates.format_iso(result)) == expected


@pytest.mark.parametrize(
    ("name", "mime_type", "kind"),
    [
        ("A.JPG", "application/octet-stream", "picture"),
        ("photo", "Image/JPEG; x=1", "picture"),
        ("jpg", "", ""),
        ("._A.JPG", "image/jpeg", ""),
        ("main.ts", "video/mp2t", ""),
        ("types.d.mts", "video/mp2t", ""),
        ("00001.MTS", "video/mp2t", "video"),
        ("a.3g2", "", "video"),
        *((f"a.{ending}", "", "picture") for ending in ("DNG", "jxl", "HIF")),
        ("logo.svg", "image/svg+xml", ""),
    ],
)
def test_media_kind_is_detected_from_mime_type_or_name(name, mime_type, kind):
    assert media.detect_kind(name, mime_type) == kind


@given(st.sampled_from(list(media.CHUNKS_READ)), st.integers(1, 40 * CHUNK_BYTES))
def test_decoder_gets_start_and_end_of_file_within_size_limit(kind, size):
    parts = media.list_ranges_to_decode(kind, size)
    assert (parts[0][0], sum(parts[-1])) == (0, size)
    assert sum(length for _, length in parts) <= min(size, 64 << 20)
    assert all(offset % CHUNK_BYTES == 0 and length > 0 for offset, length in parts)


@pytest.mark.parametrize(("zone", "expected"), [("Africa/Douala", "01T00:30"), ("America/Toronto", "31T18:30")])
def test_utc_times_are_converted_to_owners_time_zone(zone, expected):
    zone, timestamp_s = ZoneInfo(zone), 1_704_065_400  # 23:30 on the last day of 2023
    result = {
        dates.from_content(["2099:01:01 00:00:00", "2023-12-31T23:30:00Z"], "a.mp4", STORED_AT, zone),
        dates.from_content(["2023-12-31T23:30:00Z"], "PXL_20231231_233000123.mp4", STORED_AT, zone),
        dates.from_name(f"FB_IMG_{timestamp_s}000.jpg", None, STORED_AT, zone),
        dates.from_name("a.jpg", timestamp_s * 10**9, STORED_AT, zone),
        dates.from_name("a.jpg", None, timestamp_s * 10**6, zone),
    }
    assert [dates.format_iso(taken_at)[8:16] for taken_at in result] == [expected]


# The web app's rules are tested with the same cases.
SIDECAR_NAMES = json.loads((ROOT / "cloudgrpc/web/src/features/backup/takeout/sidecar_names.json").read_text("utf-8"))


@pytest.mark.parametrize(("side", "name"), SIDECAR_NAMES["fitting"] + SIDECAR_NAMES["fittingWithoutEnding"])
def test_sidecar_and_photo_names_match_in_both_directions(side, name):
    assert side in takeout.guess_sidecar_names(name, is_motion=name.endswith("MP4"))
    assert any(first <= name < end for first, end in takeout.list_photo_ranges(side))


def test_sidecar_is_recognised_by_name_only_if_it_includes_photo_extension():
    assert all(takeout.is_sidecar(side, 500) for side, _ in SIDECAR_NAMES["fitting"])
    assert not takeout.is_sidecar("package.json", 500)


@pytest.mark.parametrize(("side", "name"), [*SIDECAR_NAMES["notFitting"], ("a.jpg.json", "a.mp4")])
def test_sidecar_does_not_match_photo_with_similar_name(side, name):
    assert side not in takeout.guess_sidecar_names(name)
