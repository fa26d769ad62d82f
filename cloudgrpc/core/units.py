"""Convert sizes and times between their display, protocol and database formats."""

from __future__ import annotations

import functools
import math
import re
from datetime import UTC, datetime, timedelta
from typing import ClassVar

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.errors import InvalidField

RFC3339 = re.compile(
    r"[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,9})?([Zz]|[+-][0-9]{2}:[0-9]{2})"
)
EPOCH = datetime.fromtimestamp(0, UTC)
SIZE_UNITS = ("B", "KB", "MB", "GB", "TB", "PB")


def round_size(size_bytes: int) -> tuple[float, str]:
    """Return the number and unit to show for a size. 1 KB is 1,024 bytes, as in file managers.

    Sizes get one decimal, or two below 10 GB, 10 TB and 10 PB. Halves round up. The web app has the same rule in
    lib/format.ts, and both are tested against lib/size_cases.json.
    """
    for power, unit in enumerate(SIZE_UNITS):
        exact = abs(size_bytes) / 1024**power
        scale = 100 if unit in {"GB", "TB", "PB"} and exact < 10 else 10
        rounded = math.floor(exact * scale + 0.5) / scale
        # "1015 MB of 1 GB" looks like more than the quota, so MB and larger units switch to the next unit above 1,000
        # instead of at 1,024.
        fits = rounded < 1024 if unit in {"B", "KB"} else rounded <= 1000
        if fits:
            break
    return math.copysign(rounded, size_bytes), unit


def format_size(size: int) -> str:
    """Format a size for the terminal, such as "1.5 MB". Whole numbers keep their ".0", as scripts may expect."""
    number, unit = round_size(size)
    return f"{size} B" if unit == "B" else f"{number} {unit}"


def format_percent(part: float, whole: float) -> str:
    """Format a fraction as a percentage, without ever rounding a partial amount to 0% or 100%."""
    if whole <= 0 or part <= 0:
        return "0%"
    if part >= whole:
        return f"{round(part / whole * 100)}%"
    return f"{min(99, max(1, round(part / whole * 100)))}%"


def format_rfc3339(micros: int | None) -> str:
    """Format microseconds since 1970 as a protocol timestamp in UTC. None becomes ""."""
    if micros is None:
        return ""
    minutes, millis = divmod(int(micros) // 1000, 60_000)
    # Adding 100,000 pads with leading zeros three times as fast as a format specifier.
    digits = str(100_000 + millis)
    return f"{_format_minute(minutes)}:{digits[1:3]}.{digits[3:]}Z"


# Caching helps because most files in a large folder were stored within the same few minutes.
@functools.lru_cache(1024)
def _format_minute(minutes: int) -> str:
    # Add to the epoch, because Windows can't convert timestamps before 1970.
    return (EPOCH + timedelta(minutes=minutes)).isoformat()[:16]


def parse_unix_ms(text: str) -> int:
    """Parse a protocol timestamp as milliseconds since 1970. Raises: ValueError if the text is invalid."""
    return round(datetime.fromisoformat(text).timestamp() * 1000)


def parse_timestamp_us(text: str, field: str) -> int:
    """Parse a protocol timestamp in any time zone as microseconds since 1970. Raises: InvalidField."""
    try:
        if not RFC3339.fullmatch(text):
            raise ValueError
        # Converting to UTC raises OverflowError if the result is outside the years that Python supports.
        moment = datetime.fromisoformat(text.upper()).astimezone(UTC)
    except (ValueError, OverflowError) as error:
        raise InvalidField(field=field, reason="must be a time such as 2026-12-31T18:00:00Z") from error
    return to_protocol_precision((moment - EPOCH) // timedelta(microseconds=1))


def to_protocol_precision(micros: int) -> int:
    """Round a timestamp down to milliseconds, as a round trip through the protocol would."""
    return micros // 1000 * 1000


def format_minute(micros: int) -> str:
    """Format a timestamp for display, to the minute, in UTC."""
    return f"{datetime.fromtimestamp(micros / 1_000_000, UTC):%Y-%m-%d %H:%M} UTC"


def format_day(micros: int) -> str:
    """Format a timestamp as a UTC date for display."""
    return datetime.fromtimestamp(micros / 1_000_000, UTC).date().isoformat()


# The formats available to catalogue templates.
FORMATS = {"size": format_size, "day": format_day, "minute": format_minute}


class SizeFact(Entry):
    """A size used as an error parameter, so that the web app can format it in the user's language."""

    code = "size"
    words = "{size_bytes:size}"
    shown_in = Shown.PAGE
    formats = FORMATS
    size_bytes: int


class CountFact(Entry):
    """A number used as a `Phrase` parameter, so that each language can apply its own digit grouping."""

    words = "{value:number}"
    formats: ClassVar = {"number": "{:,}".format}
    value: int
