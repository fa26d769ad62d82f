"""Parse dates and times entered by users.

The input can be a date, a date and time, or a duration relative to now, such as 7d. Times are in this computer's time
zone.
"""

from __future__ import annotations

import re
import unicodedata
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta

from cloudgrpc.base import languages
from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.base.languages.folders import get_babel_locale
from cloudgrpc.base.text.invisible_characters import clean_number
from cloudgrpc.client.terminal.ambiguous_input import disambiguate
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.errors import UsageWrong

DURATION = re.compile(r"([0-9]{1,6}) ?(m|min|minutes?|h|hours?|d|days?|w|weeks?)")
UNITS = {"m": timedelta(minutes=1), "h": timedelta(hours=1), "d": timedelta(days=1), "w": timedelta(weeks=1)}
DAYS_AHEAD = {
    TranslatableText("yesterday", context="typed date"): -1,
    TranslatableText("today", context="typed date"): 0,
    TranslatableText("tomorrow", context="typed date"): 1,
}
YEAR_FIRST = re.compile(r"([0-9]{4})[-/.]([0-9]{1,2})[-/.]([0-9]{1,2})")
YEAR_LAST = re.compile(r"([0-9]{1,2})([-/.])([0-9]{1,2})\2([0-9]{4})")
_DAY = r"(?P<day>[0-9]{1,2})(?:st|nd|rd|th|er)?"
_MONTH = r"(?P<month>\w{3,9})\.?"
_YEAR = r"(?P<year>[0-9]{4})"
WITH_MONTH_NAME = (re.compile(f"{_DAY}[ -]{_MONTH},?[ -]{_YEAR}"), re.compile(f"{_MONTH} {_DAY},? {_YEAR}"))
WITH_TIME = re.compile(r"(.+?),? ([0-9]{1,2})(?:h|[:h]([0-9]{2})(?::([0-9]{2}))?)")


def parse_expiry(value: str, now: datetime) -> str:
    """Parse an expiry time and return it in RFC 3339 format, in UTC. A date means the day's last second.

    Raises: UsageWrong if the time is invalid or in the past.
    """
    parsed, timestamp = _parse(value, now, 1, timedelta(days=1, seconds=-1))
    if parsed <= now:
        raise UsageWrong(reason=f"{value} is in the past")
    return timestamp


def start(value: str, now: datetime) -> str:
    """Parse a start time and return it in RFC 3339 format, in UTC.

    A date means the day's first second, and 7d means seven days ago.

    Raises: UsageWrong.
    """
    return _parse(value, now, -1, timedelta())[1]


def parse_period_end(value: str, now: datetime) -> str:
    """Parse the end of a period and return the first instant after it.

    The period includes the whole of its last day, and 7d means seven days ago.

    Raises: UsageWrong.
    """
    return _parse(value, now, -1, timedelta(days=value != date.max.isoformat()))[1]


def _parse(value: str, now: datetime, direction: int, day_offset: timedelta) -> tuple[datetime, str]:
    try:
        parsed = _parse_datetime(clean_number(value), now, direction, day_offset)
        return parsed, parsed.astimezone(UTC).isoformat(timespec="seconds").replace("+00:00", "Z")
    except (ValueError, OverflowError, OSError) as error:
        # Windows raises OSError for a time before 1970.
        reason = f"{value} isn't a valid time; use a format such as 2026-12-31, '2026-12-31 18:00', 30m, 12h, 7d or 4w"
        raise UsageWrong(reason=reason) from error


def _parse_datetime(value: str, now: datetime, direction: int, day_offset: timedelta) -> datetime:
    """Parse a duration, a date, or a date and time into a datetime. Raises: ValueError.

    `direction` is 1 to count a duration such as 7d forwards from `now`, or -1 to count backwards. For a date without a
    time, `day_offset` is added to midnight, so that the date can mean the start or the end of that day.
    """
    if span := DURATION.fullmatch(value):
        return now + direction * int(span[1]) * UNITS[span[2][0]]
    if day := _parse_date(value, now):
        return (datetime.combine(day, time()) + day_offset).astimezone()
    timed = WITH_TIME.fullmatch(value)
    day = _parse_date(timed[1], now) if timed else None
    if timed and day:
        return datetime.combine(day, time(int(timed[2]), int(timed[3] or 0), int(timed[4] or 0))).astimezone()
    parsed = datetime.fromisoformat(value)
    return parsed if parsed.tzinfo else parsed.astimezone()


def _parse_date(value: str, now: datetime) -> date | None:
    """Parse a date without a time, or return None. Raises: UsageWrong if an ambiguity isn't resolved."""
    text = value.lower()
    days_ahead = _parse_relative_day(text)
    if days_ahead is not None:
        return now.astimezone().date() + timedelta(days=days_ahead)
    with suppress(ValueError):
        return date.fromisoformat(value)
    candidates = {}
    for year, month, day in _list_candidate_dates(text):
        with suppress(ValueError):
            valid = date(year, month, day)
            candidates[f"{day} {valid:%B} {year}"] = valid
    return disambiguate(value, candidates) if candidates else None


def _parse_relative_day(text: str) -> int | None:
    """Return the day offset for a word such as "tomorrow" in any language, or None for other text."""
    # Don't bother loading the catalogues for a date that contains digits.
    if re.search("[0-9]", text):
        return None
    for locale in map(Locale, languages.list_available()):
        for word, days in DAYS_AHEAD.items():
            if _strip_accents(locale.tr(word)) == _strip_accents(text):
                return days
    return None


def _match_months(prefix: str) -> list[int]:
    """Return the numbers of the months whose names start with `prefix`, in any language."""
    return [
        number
        for code in languages.list_available()
        for number, name in get_babel_locale(code).months["format"]["wide"].items()
        if _strip_accents(name).startswith(_strip_accents(prefix))
    ]


def _strip_accents(word: str) -> str:
    """Lowercase a word and strip its accents and apostrophes."""
    return re.sub(r"\W", "", unicodedata.normalize("NFD", word.lower()))


def _list_candidate_dates(text: str) -> list[tuple[int, int, int]]:
    """Return every (year, month, day) that the text could mean, including invalid dates."""
    if match := YEAR_FIRST.fullmatch(text):
        return [(int(match[1]), int(match[2]), int(match[3]))]
    if match := YEAR_LAST.fullmatch(text):
        first = int(match[1])
        second = int(match[3])
        year = int(match[4])
        # Countries that use dots as separators put the day first.
        return [(year, second, first)] if match[2] == "." else [(year, second, first), (year, first, second)]
    if named := WITH_MONTH_NAME[0].fullmatch(text) or WITH_MONTH_NAME[1].fullmatch(text):
        return [(int(named["year"]), month, int(named["day"])) for month in _match_months(named["month"])]
    return []
