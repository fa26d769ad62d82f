"""Find the best date for a picture or video.

A date is what the camera's clock showed, counted in microseconds as if that were UTC. So an evening's photos stay on
their day wherever they are looked at.
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta

from cloudgrpc.core.clock import DAY_US

# Clocks that were never set show these days: the beginning of time for MP4, Unix and FAT.
UNSET_DAYS = frozenset({-24107, -1, 0, 3652})
EARLIEST_US = -25567 * DAY_US  # 1900, for scans that somebody has dated
ZONES_US = 15 * 3600 * 1_000_000  # no time zone is further from UTC
AHEAD_US = 2 * DAY_US

_IN_CONTENT = re.compile(r"(\d{4})[-:](\d\d)[-:](\d\d)[ T](\d\d):(\d\d):(\d\d)", re.ASCII)
# IMG-20240315-WA0007, IMG_20240315_183012, PXL_20240315_183012345, WhatsApp Image 2024-03-15 at 18.30.12
_IN_NAME = re.compile(
    r"(?<![0-9a-f])((?:19|20)\d\d)([-_.]?)(\d\d)\2(\d\d)"
    r"(?:\D{0,4}?([01]\d|2[0-3])[-_.:h]?([0-5]\d)[-_.:m]?([0-5]\d)|(?![0-9a-f]))",
    re.ASCII,
)


def by_name(name: str, modified_ns: int | None, stored_at: int) -> int:
    """Return the date of a file whose content has none: from its name, its time of change, or when it was stored."""
    modified_at = _plausible(None if modified_ns is None else modified_ns // 1000, stored_at)
    named_at, has_time = _in_name(name, stored_at)
    if named_at is None:
        return stored_at if modified_at is None else modified_at
    if not has_time and modified_at is not None and modified_at // DAY_US == named_at // DAY_US:
        return modified_at
    return named_at


def by_content(written: str, name: str, stored_at: int) -> int | None:
    """Return the date that a camera wrote into a file, or None if it is missing or cannot be right."""
    found = _IN_CONTENT.match(written)
    taken_at = _plausible(_moment(*found.groups()), stored_at) if found else None
    if taken_at is not None and written.endswith("Z"):  # videos have UTC, but their names the local time
        named_at, has_time = _in_name(name, stored_at)
        if named_at is not None and has_time and abs(named_at - taken_at) <= ZONES_US:
            return named_at
    return taken_at


def text(at: int) -> str:
    """Return a date as ISO 8601 without a zone."""
    return (datetime.fromtimestamp(0, UTC) + timedelta(microseconds=at)).strftime("%Y-%m-%dT%H:%M:%S")


def _in_name(name: str, stored_at: int) -> tuple[int | None, bool]:
    """Return the date in a name, at noon if it has no time, and whether it has one."""
    for found in _IN_NAME.finditer(name):
        year, _, month, day, hour, minute, second = found.groups()
        if (
            at := _plausible(_moment(year, month, day, hour or "12", minute or "0", second or "0"), stored_at)
        ) is not None:
            return at, hour is not None
    return None, False


def _moment(*fields: str) -> int | None:
    year, month, day, hour, minute, second = map(int, fields)
    try:
        return int(datetime(year, month, day, hour, minute, second, tzinfo=UTC).timestamp()) * 1_000_000
    except ValueError:
        return None


def _plausible(at: int | None, stored_at: int) -> int | None:
    is_plausible = at is not None and EARLIEST_US <= at <= stored_at + AHEAD_US and at // DAY_US not in UNSET_DAYS
    return at if is_plausible else None
