"""Convert sizes and times for people, for the protocol and for the database."""

from __future__ import annotations

import functools
import math
import re
from datetime import UTC, datetime, timedelta
from typing import ClassVar

from cloudgrpc.catalogue import Entry, Shown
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
        # "1015 MB of 1 GB" looks like more than the quota, so GB and larger units start just above 1,000.
        fits = rounded < 1024 if unit in {"B", "KB"} else rounded <= 1000
        if fits:
            break
    return math.copysign(rounded, size_bytes), unit


def format_size(size: int) -> str:
    """Format a size for the terminal, such as "1.5 MB". Whole numbers keep their ".0", as scripts may expect."""
    number, unit = round_size(size)
    return f"{size} B" if unit == "B" else f"{number} {unit}"


def percent(part: float, whole: float) -> str:
    """Format a share in percent. Only nothing is 0%, and only everything is 100%."""
    if whole <= 0 or part <= 0:
        return "0%"
    if part >= whole:
        return f"{round(part / whole * 100)}%"
    return f"{min(99, max(1, round(part / whole * 100)))}%"


def rfc3339(micros: int | None) -> str:
    """Return a time in microseconds since 1970 as the protocol writes it, in UTC. None becomes ""."""
    if micros is None:
        return ""
    minutes, millis = divmod(int(micros) // 1000, 60_000)
    # Adding 100,000 yields the leading zeros, three times as fast as a format does.
    digits = str(100_000 + millis)
    return f"{_minute_text(minutes)}:{digits[1:3]}.{digits[3:]}Z"


# The cache helps, because the files of a large folder were mostly stored within the same few minutes.
@functools.lru_cache(1024)
def _minute_text(minutes: int) -> str:
    # The date is computed from the epoch, because Windows cannot convert timestamps before 1970.
    return (EPOCH + timedelta(minutes=minutes)).isoformat()[:16]


def unix_ms(text: str) -> int:
    """Return a time from the protocol as milliseconds since 1970. Raises: ValueError if the text is not a time."""
    return round(datetime.fromisoformat(text).timestamp() * 1000)


def micros_of(text: str, field: str) -> int:
    """Return a time from the protocol, in any time zone, as microseconds since 1970. Raises: InvalidField."""
    try:
        if not RFC3339.fullmatch(text):
            raise ValueError
        # The conversion to UTC can leave the range of years that Python supports. It then raises OverflowError.
        moment = datetime.fromisoformat(text.upper()).astimezone(UTC)
    except (ValueError, OverflowError) as error:
        raise InvalidField(field=field, reason="must be a time such as 2026-12-31T18:00:00Z") from error
    return to_protocol_precision((moment - EPOCH) // timedelta(microseconds=1))


def to_protocol_precision(micros: int) -> int:
    """Round a time down to milliseconds, as it comes back from a client that got it through the protocol."""
    return micros // 1000 * 1000


def minute(micros: int) -> str:
    """Return a time for people, to the minute in UTC."""
    return f"{datetime.fromtimestamp(micros / 1_000_000, UTC):%Y-%m-%d %H:%M} UTC"


def day(micros: int) -> str:
    """Return a date for people, in UTC."""
    return datetime.fromtimestamp(micros / 1_000_000, UTC).date().isoformat()


# The templates of catalogues can name these formats.
FORMATS = {"size": format_size, "day": day, "minute": minute}


class Size(Entry):
    """A size as the fact of an error, which the page writes in its own language."""

    code = "size"
    words = "{size_bytes:size}"
    shown_in = Shown.PAGE
    formats = FORMATS
    size_bytes: int


class Count(Entry):
    """A number as the fact of a `Phrase`, whose digits each language groups in its own way."""

    words = "{value:number}"
    formats: ClassVar = {"number": "{:,}".format}
    value: int
