"""Tests for parsing the HTTP Range header."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.transfers.byte_range import parse_range

pytestmark = pytest.mark.quick

SIZES = st.integers(1, 1 << 62)


@pytest.mark.parametrize(
    ("header", "wanted"),
    [
        ("bytes=0-0", range(1)),
        ("bytes=0-", range(10)),
        ("bytes=3-5", range(3, 6)),
        ("Bytes = 3 - 5 ", range(3, 6)),
        ("bytes=3-99999999999999", range(3, 10)),
        ("bytes=-3", range(7, 10)),
        ("bytes=-99", range(10)),
    ],
)
def test_range_selects_part_of_file(header: str, wanted: range) -> None:
    assert parse_range(header, 10) == wanted


@pytest.mark.parametrize("header", ["bytes=10-", "bytes=10-12", "bytes=9999999999999999999-", "bytes=-0"])
def test_range_outside_file_is_empty(header: str) -> None:
    assert parse_range(header, 10) == range(10, 10)


@pytest.mark.parametrize(
    "header", ["", "bytes=", "bytes=-", "bytes=5-3", "bytes=0-1,4-5", "lines=1-2", "bytes=a-b", "bytes=²-³", "0-4"]
)
def test_invalid_or_unsupported_range_selects_whole_file(header: str) -> None:
    assert parse_range(header, 10) is None


def test_range_is_ignored_for_empty_file() -> None:
    assert parse_range("bytes=0-", 0) is None


@given(size=SIZES, first=SIZES, length=SIZES)
def test_range_never_extends_past_end_of_file(size: int, first: int, length: int) -> None:
    result = parse_range(f"bytes={first}-{first + length - 1}", size)
    assert result is not None
    assert list(result[:2]) == [offset for offset in (first, first + 1)[:length] if offset < size]
    assert result.stop <= size
