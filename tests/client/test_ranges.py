"""Test parsing of the byte ranges that users type."""

from __future__ import annotations

import argparse

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.transfers.ranges import read_range
from cloudgrpc.errors import InvalidField

pytestmark = pytest.mark.quick

DATA = bytes(range(100))


@given(st.integers(0, 99), st.integers(0, 200), st.integers(0, 100))
def test_range_selects_expected_bytes(first: int, more: int, size: int) -> None:
    data = DATA[:size]
    last = first + more
    if first < size:
        start, length = read_range(f"{first}-{last}").within(size)
        assert data[start : start + length] == data[first : last + 1]
        start, length = read_range(f"{first}-").within(size)
        assert data[start : start + length] == data[first:]
        assert start + length == size
    start, length = read_range(f"-{more}").within(size)
    assert data[start : start + length] == (data[-more:] if more else b"")


@pytest.mark.parametrize("word", ["", "-", "5", "a-b", "5-3", "1-2-3", "--1", "\u0661-\u0662", "1- 2", "9" * 19 + "-"])
def test_malformed_range_is_rejected(word: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError):
        read_range(word)


def test_range_past_end_of_file_is_rejected() -> None:
    with pytest.raises(InvalidField, match="is only 10 bytes"):
        read_range("10-20").within(10)
