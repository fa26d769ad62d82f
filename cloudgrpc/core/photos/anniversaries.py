"""Decide which days in earlier years count as "this day", and which photos were taken on a given day.

Time zones play no part in this. A photo's date is what the camera's clock showed (see `core.photos.dates`), and today
is the viewer's local date.
"""

from __future__ import annotations

import calendar
from datetime import date, timedelta

from cloudgrpc.core.clock import DAY_US

_EPOCH = date(1970, 1, 1)


def find_earlier_days(today: date, first_year: int, last_year: int) -> list[date]:
    """Return the days from `first_year` to `last_year` whose anniversary is today, most recent first.

    In non-leap years, the anniversary of 29 February falls on 28 February.
    """
    is_leap_day = (today.month, today.day) == (2, 29)
    replaces_leap_day = (today.month, today.day) == (2, 28) and not calendar.isleap(today.year)
    days = []
    for year in range(min(last_year, today.year - 1), first_year - 1, -1):
        if calendar.isleap(year) and (is_leap_day or replaces_leap_day):
            days.append(date(year, 2, 29))
        if not is_leap_day:
            days.append(today.replace(year=year))
    return days


def day_bounds(day: date) -> tuple[int, int]:
    """Return the start of a day and the start of the next day, in microseconds like photo dates."""
    start_at = (day - _EPOCH).days * DAY_US
    return start_at, start_at + DAY_US


def year_taken(taken_at: int) -> int:
    """Return the year of a photo's date."""
    return (_EPOCH + timedelta(days=taken_at // DAY_US)).year
