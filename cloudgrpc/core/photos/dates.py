"""Find the best date for a picture or video.

A date is the time that the camera's clock showed, stored in microseconds as if it were UTC. This keeps an evening's
photos on the right day wherever they're viewed. Times that really are in UTC are converted to the owner's time zone.
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta, tzinfo
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

# The days shown by clocks that were never set: the MP4, Unix and FAT epochs.
UNSET_DAYS = frozenset({-24107, -1, 0, 3652})

# Allow dates back to 1900, for scans that someone has dated manually.
EARLIEST_US = -25567 * DAY_US

# An upper bound on any time zone's offset from UTC.
MAX_UTC_OFFSET_US = 15 * 3600 * 1_000_000

MAX_FUTURE_US = 2 * DAY_US

_TAG_DATE = re.compile(r"(\d{4})[-:](\d\d)[-:](\d\d)(?:[ T](\d\d):(\d\d)(?::(\d\d))?)?", re.ASCII)
_TIME = r"(?:\D{0,4}?([01]\d|2[0-3])[-_.:h]?([0-5]\d)[-_.:m]?([0-5]\d)|(?![0-9a-f]))"
# IMG-20240315-WA0007, IMG_20240315_183012, PXL_20240315_183012345, WhatsApp Image 2024-03-15 at 18.30.12
_YEAR_FIRST = re.compile(rf"(?<![0-9a-f])((?:19|20)\d\d)([-_.]?)(\d\d)\2(\d\d){_TIME}", re.ASCII)

# Matches names such as "scan 14-02-2019".
_DAY_FIRST = re.compile(rf"(?<!\d)(\d\d?)([-_.])(\d\d)\2((?:19|20)\d\d){_TIME}", re.ASCII)

# Matches the millisecond timestamp in names such as FB_IMG_1589025600000, from 2008 onwards.
_UNIX_MS = re.compile(r"(?<![0-9a-f])1[2-9]\d{11}(?![0-9a-f])", re.ASCII)


def from_name(name: str, modified_ns: int | None, stored_at: int, zone: tzinfo) -> int:
    """Date a file whose content has no date, using its name, modification time or upload time.

    A date in the name takes priority. If the name has no time of day and the file was modified on that day, the
    modification time is used. `stored_at` is the upload time; dates long after it are ignored.
    """
    modified_at = to_local(None if modified_ns is None else modified_ns // 1000, stored_at, zone)
    named_at, has_time = _find_in_name(name, stored_at, zone)
    if named_at is None:
        return _add_utc_offset(stored_at, zone) if modified_at is None else modified_at
    if not has_time and modified_at is not None and modified_at // DAY_US == named_at // DAY_US:
        return modified_at
    return named_at


def from_content(tag_dates: Sequence[str], name: str, stored_at: int, zone: tzinfo) -> int | None:
    """Return the first plausible date from a file's tags, or None. Dates that end in "Z" are in UTC.

    `tag_dates` lists the dates from the tags, most trusted first. A date is implausible if an unset clock would show
    it, or if it's days later than `stored_at`, the upload time.
    """
    for tag_date in tag_dates:
        match = _TAG_DATE.match(tag_date)
        taken_at = _keep_if_plausible(_to_timestamp(*match.groups()), stored_at) if match else None
        if taken_at is None:
            continue
        if not tag_date.endswith("Z"):
            return taken_at
        # Prefer the time in the name, because it's the local time even if the photo was taken abroad.
        named_at, has_time = _find_in_name(name, stored_at, zone)
        use_name = named_at is not None and has_time and abs(named_at - taken_at) <= MAX_UTC_OFFSET_US
        return named_at if use_name else _add_utc_offset(taken_at, zone)
    return None


def to_local(utc_at: int | None, stored_at: int, zone: tzinfo) -> int | None:
    """Convert a UTC timestamp to local time in `zone`, or return None if it's implausible for a photo."""
    return None if (at := _keep_if_plausible(utc_at, stored_at)) is None else _add_utc_offset(at, zone)


def format_iso(at: int) -> str:
    """Format a date as ISO 8601 without a time zone."""
    return (datetime.fromtimestamp(0, UTC) + timedelta(microseconds=at)).strftime("%Y-%m-%dT%H:%M:%S")


def _add_utc_offset(utc_at: int, zone: tzinfo) -> int:
    offset = (datetime.fromtimestamp(0, UTC) + timedelta(microseconds=utc_at)).astimezone(zone).utcoffset()
    return utc_at + (offset or timedelta()) // timedelta(microseconds=1)


def _find_in_name(name: str, stored_at: int, zone: tzinfo) -> tuple[int | None, bool]:
    """Return the date in a file name, and whether it includes a time."""
    for at, has_time, is_utc in _parse_name_candidates(name):
        if (local_at := to_local(at, stored_at, zone if is_utc else UTC)) is not None:
            return local_at, has_time
    return None, False


def _parse_name_candidates(name: str) -> Iterator[tuple[int | None, bool, bool]]:
    """Yield (date, has time, is UTC) for each possible date in a file name. Pixel phones use UTC in names."""
    for year, _, month, day, *time in _YEAR_FIRST.findall(name):
        yield _to_timestamp(year, month, day, *time), any(time), name.startswith("PXL_")
    for day, _, month, year, *time in _DAY_FIRST.findall(name):
        yield _to_timestamp(year, month, day, *time) or _to_timestamp(year, day, month, *time), any(time), False
    for milliseconds in _UNIX_MS.findall(name):
        yield int(milliseconds) * 1000, True, True


def _to_timestamp(*fields: str | None) -> int | None:
    """Build a timestamp from fields ordered from year to second, defaulting to noon if there's no hour."""
    year, month, day, hour, minute, second = (int(field or 0) for field in fields)
    hour = hour if fields[3] else 12
    try:
        return int(datetime(year, month, day, hour, minute, second, tzinfo=UTC).timestamp()) * 1_000_000
    except ValueError:
        return None


def _keep_if_plausible(at: int | None, stored_at: int) -> int | None:
    is_plausible = at is not None and EARLIEST_US <= at <= stored_at + MAX_FUTURE_US and at // DAY_US not in UNSET_DAYS
    return at if is_plausible else None
