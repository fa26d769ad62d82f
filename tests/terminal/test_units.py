"""Test the formatting of human-readable sizes and of timestamps in API messages."""

from __future__ import annotations

import json
import re
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.units import SIZE_UNITS, format_rfc3339, format_size
from environment import ROOT

pytestmark = pytest.mark.quick

UNITS = {unit: 1024**power for power, unit in enumerate(SIZE_UNITS)}
SHARED_CASES = json.loads((ROOT / "cloudgrpc/web/src/lib/size_cases.json").read_text("utf-8"))
SIZES = st.integers(0, 1 << 60)


@pytest.mark.parametrize(
    ("size", "words"),
    [
        (0, "0 B"),
        (1023, "1023 B"),
        (1024, "1.0 KB"),
        (1536, "1.5 KB"),
        ((1 << 20) - 1, "1.0 MB"),
        (1 << 30, "1.0 GB"),
        (2_500_000_000, "2.33 GB"),
        (5 << 40, "5.0 TB"),
        (3 << 60, "3072.0 PB"),
        (-2048, "-2.0 KB"),
    ],
)
def test_format_size_chooses_natural_unit(size: int, words: str) -> None:
    assert format_size(size) == words


@pytest.mark.parametrize("case", SHARED_CASES, ids=lambda case: case["shown"])
def test_format_size_rounds_like_web_app(case: dict) -> None:
    assert Locale("en").size(case["bytes"]).replace("\u00a0", " ") == case["shown"]
    assert format_size(case["bytes"]).replace(".0 ", " ") == case["shown"]


@given(SIZES)
@example(1024**2 - 52)  # 1023.949 KB
@example(1024**2 - 51)  # 1023.950 KB, which would be rounded to 1024.0
def test_format_size_is_accurate_to_a_tenth_of_its_unit(size: int) -> None:
    number, unit = format_size(size).split()
    assert abs(float(number) * UNITS[unit] - size) <= 0.0501 * UNITS[unit]
    assert float(number) < 1024 or unit == SIZE_UNITS[-1]
    assert float(number) >= 0.98 or unit == "B"


@given(SIZES, SIZES)
def test_format_size_is_monotonic(one: int, other: int) -> None:
    def displayed_bytes(size: int) -> float:
        number, unit = format_size(size).split()
        return float(number) * UNITS[unit]

    assert displayed_bytes(min(one, other)) <= displayed_bytes(max(one, other))


@given(SIZES)
def test_format_size_prefixes_negative_size_with_minus(size: int) -> None:
    assert format_size(-size) == ("-" if size else "") + format_size(size)


@given(st.integers(0, 4_000_000_000_000_000))
def test_rfc3339_is_accurate_to_the_millisecond(micros: int) -> None:
    text = format_rfc3339(micros)
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", text)
    read_back = datetime.fromisoformat(text)
    exact = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(microseconds=micros)
    assert timedelta(0) <= exact - read_back < timedelta(milliseconds=1)


def test_rfc3339_formats_none_as_empty_string() -> None:
    assert format_rfc3339(None) == ""
