"""Test parsing dates and times typed by users, including the local time zone and invalid input."""

from __future__ import annotations

import time
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.terminal.dates import parse_expiry, parse_period_end
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.quick

NOW = datetime(2026, 7, 1, 12, tzinfo=UTC)


@pytest.fixture(autouse=True)
def _in_douala(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Set the local time zone to UTC+1 without daylight saving time."""
    monkeypatch.setenv("TZ", "WAT-1")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize(
    ("word", "moment"),
    [
        ("30m", "2026-07-01T12:30:00Z"),
        ("12h", "2026-07-02T00:00:00Z"),
        ("7d", "2026-07-08T12:00:00Z"),
        ("4w", "2026-07-29T12:00:00Z"),
        ("2026-12-31", "2026-12-31T22:59:59Z"),
        ("2026-07-01", "2026-07-01T22:59:59Z"),
        ("2026-12-31 18:00", "2026-12-31T17:00:00Z"),
        ("2026-12-31T18:00:05", "2026-12-31T17:00:05Z"),
        ("2026-12-31T18:00-05:00", "2026-12-31T23:00:00Z"),
        ("2026-12-31T18:00Z", "2026-12-31T18:00:00Z"),
    ],
)
def test_expiry_is_parsed_in_local_time_zone(word: str, moment: str) -> None:
    assert parse_expiry(word, NOW) == moment


@pytest.mark.parametrize(
    "word", ["", "soon", "7", "d", "-1d", "1y", "2026-13-01", "18:00", "99-1-1", "\u0667d", "999999w"]
)
def test_invalid_expiry_is_rejected_with_example(word: str) -> None:
    with pytest.raises(UsageWrong, match=r"isn't a valid time.* 2026-12-31"):
        parse_expiry(word, NOW)


@pytest.mark.parametrize(
    "word", ["2026-06-30", "2026-07-01 12:59", "2026-07-01T12:00Z", "0d", "0001-01-01", "1970-01-01"]
)
def test_expiry_in_the_past_is_rejected(word: str) -> None:
    with pytest.raises(UsageWrong):
        parse_expiry(word, NOW)


@pytest.mark.parametrize(
    "word",
    [
        "20261231",
        "31/12/2026",
        "12/31/2026",
        "31.12.2026",
        "2026/12/31",
        "2026-W53-4",
        "31 déc. 2026",
        "Dec 31st, 2026",
        "\u200e2026\u201112\u201131 ",
    ],
)
def test_date_means_end_of_day_in_every_format(word: str) -> None:
    assert parse_expiry(word, NOW) == "2026-12-31T22:59:59Z"
    assert parse_period_end(word, NOW) == "2026-12-31T23:00:00Z"
    assert parse_expiry(f"{word.strip()} 18h30", NOW) == "2026-12-31T17:30:00Z"


def test_tomorrow_is_relative_to_local_date() -> None:
    assert parse_expiry("Tomorrow", NOW.replace(hour=23, minute=30)) == "2026-07-03T22:59:59Z"


def test_ambiguous_date_is_rejected_in_scripts() -> None:
    with pytest.raises(UsageWrong, match="'1 February 2027' or '2 January 2027'"):
        parse_expiry("01/02/2027", NOW)
    assert parse_expiry("1 February 2027", NOW) == parse_expiry("01.02.2027", NOW) < parse_expiry("02/02/2027", NOW)
