"""Parse dates and times entered by users.

The input can be a date, a date and time, or a duration relative to now, such as 7d. Times are in this computer's time
zone.
"""

from __future__ import annotations

import re
import unicodedata
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta

from cloudgrpc import languages
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.errors import UsageWrong
from cloudgrpc.languages import Message
from cloudgrpc.languages.folders import conventions
from cloudgrpc.terminal.readings import one_of
from cloudgrpc.text.letters import plain_number

SPAN = re.compile(r"([0-9]{1,6}) ?(m|min|minutes?|h|hours?|d|days?|w|weeks?)")
UNITS = {"m": timedelta(minutes=1), "h": timedelta(hours=1), "d": timedelta(days=1), "w": timedelta(weeks=1)}
DAYS_AHEAD = {
    Message("yesterday", context="typed date"): -1,
    Message("today", context="typed date"): 0,
    Message("tomorrow", context="typed date"): 1,
}
YEAR_FIRST = re.compile(r"([0-9]{4})[-/.]([0-9]{1,2})[-/.]([0-9]{1,2})")
YEAR_LAST = re.compile(r"([0-9]{1,2})([-/.])([0-9]{1,2})\2([0-9]{4})")
_DAY = r"(?P<day>[0-9]{1,2})(?:st|nd|rd|th|er)?"
_MONTH = r"(?P<month>\w{3,9})\.?"
_YEAR = r"(?P<year>[0-9]{4})"
NAMED = (re.compile(f"{_DAY}[ -]{_MONTH},?[ -]{_YEAR}"), re.compile(f"{_MONTH} {_DAY},? {_YEAR}"))
WITH_TIME = re.compile(r"(.+?),? ([0-9]{1,2})(?:h|[:h]([0-9]{2})(?::([0-9]{2}))?)")


def end(word: str, now: datetime) -> str:
    """Parse an expiry time and return it in RFC 3339 format, in UTC. A date means the day's last second.

    Raises: UsageWrong if the time is invalid or in the past.
    """
    moment, timestamp = _parse(word, now, 1, timedelta(days=1, seconds=-1))
    if moment <= now:
        raise UsageWrong(reason=f"{word} is in the past")
    return timestamp


def start(word: str, now: datetime) -> str:
    """Parse a start time and return it in RFC 3339 format, in UTC.

    A date means the day's first second, and 7d means seven days ago.

    Raises: UsageWrong.
    """
    return _parse(word, now, -1, timedelta())[1]


def period_end(word: str, now: datetime) -> str:
    """Parse the end of a period and return the first instant after it.

    The period includes the whole of its last day, and 7d means seven days ago.

    Raises: UsageWrong.
    """
    return _parse(word, now, -1, timedelta(days=word != date.max.isoformat()))[1]


def _parse(word: str, now: datetime, direction: int, into_day: timedelta) -> tuple[datetime, str]:
    try:
        moment = _moment(plain_number(word), now, direction, into_day)
        return moment, moment.astimezone(UTC).isoformat(timespec="seconds").replace("+00:00", "Z")
    except (ValueError, OverflowError, OSError) as error:
        # Windows raises OSError for a time before 1970.
        reason = f"{word} isn't a valid time; use a format such as 2026-12-31, '2026-12-31 18:00', 30m, 12h, 7d or 4w"
        raise UsageWrong(reason=reason) from error


def _moment(word: str, now: datetime, direction: int, into_day: timedelta) -> datetime:
    """Parse a duration, a date, or a date and time into a datetime. Raises: ValueError.

    `direction` is 1 to count a duration such as 7d forwards from `now`, or -1 to count backwards. For a date without a
    time, `into_day` is added to midnight, so that the date can mean the start or the end of that day.
    """
    if span := SPAN.fullmatch(word):
        return now + direction * int(span[1]) * UNITS[span[2][0]]
    if day := _day(word, now):
        return (datetime.combine(day, time()) + into_day).astimezone()
    timed = WITH_TIME.fullmatch(word)
    day = _day(timed[1], now) if timed else None
    if timed and day:
        return datetime.combine(day, time(int(timed[2]), int(timed[3] or 0), int(timed[4] or 0))).astimezone()
    moment = datetime.fromisoformat(word)
    return moment if moment.tzinfo else moment.astimezone()


def _day(word: str, now: datetime) -> date | None:
    """Parse a date without a time, or return None. Raises: UsageWrong if an ambiguity isn't resolved."""
    text = word.lower()
    days_ahead = _days_ahead(text)
    if days_ahead is not None:
        return now.astimezone().date() + timedelta(days=days_ahead)
    with suppress(ValueError):
        return date.fromisoformat(word)
    readings = {}
    for year, month, day in _readings(text):
        with suppress(ValueError):
            valid = date(year, month, day)
            readings[f"{day} {valid:%B} {year}"] = valid
    return one_of(word, readings) if readings else None


def _days_ahead(text: str) -> int | None:
    """Return the day offset for a word such as "tomorrow" in any language, or None for other text."""
    # Don't bother loading the catalogues for a date that contains digits.
    if re.search("[0-9]", text):
        return None
    for locale in map(Locale, languages.available()):
        for word, days in DAYS_AHEAD.items():
            if _without_accents(locale.tr(word)) == _without_accents(text):
                return days
    return None


def _months(beginning: str) -> list[int]:
    """Return the numbers of the months whose names start with `beginning`, in any language."""
    return [
        number
        for code in languages.available()
        for number, name in conventions(code).months["format"]["wide"].items()
        if _without_accents(name).startswith(_without_accents(beginning))
    ]


def _without_accents(word: str) -> str:
    """Lowercase a word and strip its accents and apostrophes."""
    return re.sub(r"\W", "", unicodedata.normalize("NFD", word.lower()))


def _readings(text: str) -> list[tuple[int, int, int]]:
    """Return every (year, month, day) that the text could mean, including invalid dates."""
    if found := YEAR_FIRST.fullmatch(text):
        return [(int(found[1]), int(found[2]), int(found[3]))]
    if found := YEAR_LAST.fullmatch(text):
        first = int(found[1])
        second = int(found[3])
        year = int(found[4])
        # Countries that use dots as separators put the day first.
        return [(year, second, first)] if found[2] == "." else [(year, second, first), (year, first, second)]
    if named := NAMED[0].fullmatch(text) or NAMED[1].fullmatch(text):
        return [(int(named["year"]), month, int(named["day"])) for month in _months(named["month"])]
    return []
