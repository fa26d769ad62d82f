"""Parse transaction times. Mobile networks use local time and don't give a time zone.

They put the day before the month. Only spreadsheets with US settings swap the two.
"""

from __future__ import annotations

import re
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.statements.entries import simplify

if TYPE_CHECKING:
    from collections.abc import Iterable

# Prefixes of the English and French month names.
_MONTHS = ("jan", "feb|fev", "mar", "apr|avr", "may|mai", "jun|juin", "jul|juil", "aug|aou", "sep", "oct", "nov", "dec")
_MONTH = rf"(?:{'|'.join(_MONTHS)})[a-z]{{0,6}}\.?"
_YEAR = r"(?:\d{4}|\d\d)"
_DATE = (
    rf"(?<!\d)(?:\d{{4}}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]{_YEAR}"
    rf"|\d\d?[-/ ]{_MONTH}[-/ ]{_YEAR}|{_MONTH} \d\d?,? \d{{4}})(?!\d)"
)
_BEFORE_TIME = r"(?:,? (?:at |a |saa ?)?|t)"

# Matches text returned by `simplify`. It has no capturing groups, so it can be embedded in other patterns.
DATETIME = rf"{_DATE}(?:{_BEFORE_TIME}\d\d?[:h]\d\d(?::\d\d)?(?: ?[ap]m)?)?"
_PARTS = re.compile(rf"({_DATE})(?:{_BEFORE_TIME}(\d\d?)[:h](\d\d)(?::(\d\d))?(?: ?([ap])m)?)?")

# Orange and Airtel IDs contain the date and time, as in PP261228.0912.B40517.
_DATED_ID = re.compile(r"[A-Za-z]{2}(\d\d)(\d\d)(\d\d)\.(\d\d)(\d\d)\.\w+")

# A date cell that has lost its formatting shows the number of days since this date.
_SPREADSHEET_EPOCH = datetime.fromisoformat("1899-12-30")
_SERIAL_DAYS = re.compile(r"[45]\d{4}(?:[.,]\d{1,15})?")

_CENTURY = range(2000, 2100)


def find(text: str, *, is_month_first: bool = False) -> datetime | None:
    """Return the first date and time in the text (midnight if there's no time), or None if missing or invalid."""
    if _SERIAL_DAYS.fullmatch(text):
        since_epoch = timedelta(days=float(text.replace(",", ".")))
        return _SPREADSHEET_EPOCH + timedelta(seconds=round(since_epoch.total_seconds()))
    match = _PARTS.search(simplify(text))
    if match is None:
        return None
    year, month, day = _split_date(match[1], is_month_first=is_month_first)
    hour, minute, second = (int(part or 0) for part in match.group(2, 3, 4))
    if half_of_day := match[5]:
        hour = hour % 12 + (12 if half_of_day == "p" else 0)
    try:
        parsed = datetime(year, month, day, hour, minute, second)  # noqa: DTZ001 - the zone is not known
    except ValueError:
        return None
    return parsed if year in _CENTURY else None


def from_transaction_id(transaction_id: str) -> datetime | None:
    match = _DATED_ID.fullmatch(transaction_id)
    return find(match.expand(r"20\1-\2-\3 \4:\5")) if match else None


def are_month_first(cells: Iterable[str]) -> bool:
    """Return whether any date in a column is only valid with the month before the day."""
    return any(not find(cell) and find(cell, is_month_first=True) for cell in cells)


def _split_date(date: str, *, is_month_first: bool) -> tuple[int, int, int]:
    first, second, third = re.findall(r"\w+", date)
    if first.isdecimal() and int(first) in _CENTURY:
        return int(first), _parse_month(second), int(third)
    year = int(third) if third[2:] else _CENTURY.start + int(third)
    if first.isalpha() or (is_month_first and second.isdecimal()):
        return year, _parse_month(first), int(second)
    return year, _parse_month(second), int(first)


def _parse_month(text: str) -> int:
    if text.isdecimal():
        return int(text)
    return next(number for number, names in enumerate(_MONTHS, 1) if re.match(names, text))
