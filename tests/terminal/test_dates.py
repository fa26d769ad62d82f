"""Test parsing dates and times typed by users, including the local time zone and invalid input."""

from __future__ import annotations

import time
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import UsageWrong
from cloudgrpc.terminal.dates import end, period_end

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
def test_a_moment_is_meant_in_the_zone_of_this_computer(word: str, moment: str) -> None:
    assert end(word, NOW) == moment


@pytest.mark.parametrize(
    "word", ["", "soon", "7", "d", "-1d", "1y", "2026-13-01", "18:00", "99-1-1", "\u0667d", "999999w"]
)
def test_what_is_no_moment_is_refused_with_words_that_would_be(word: str) -> None:
    with pytest.raises(UsageWrong, match=r"isn't a valid time.* 2026-12-31"):
        end(word, NOW)


@pytest.mark.parametrize(
    "word", ["2026-06-30", "2026-07-01 12:59", "2026-07-01T12:00Z", "0d", "0001-01-01", "1970-01-01"]
)
def test_a_moment_that_has_passed_is_refused(word: str) -> None:
    with pytest.raises(UsageWrong):
        end(word, NOW)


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
def test_a_day_ends_at_its_end_in_every_form(word: str) -> None:
    assert end(word, NOW) == "2026-12-31T22:59:59Z"
    assert period_end(word, NOW) == "2026-12-31T23:00:00Z"
    assert end(f"{word.strip()} 18h30", NOW) == "2026-12-31T17:30:00Z"


def test_tomorrow_follows_the_local_day() -> None:
    assert end("Tomorrow", NOW.replace(hour=23, minute=30)) == "2026-07-03T22:59:59Z"


def test_a_script_must_say_which_of_two_days_it_means() -> None:
    with pytest.raises(UsageWrong, match="'1 February 2027' or '2 January 2027'"):
        end("01/02/2027", NOW)
    assert end("1 February 2027", NOW) == end("01.02.2027", NOW) < end("02/02/2027", NOW)
