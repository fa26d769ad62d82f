"""Stream the cells of an .xlsx workbook. Calamine would need memory for each whole grid, including its empty cells."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import date, timedelta
from decimal import ROUND_HALF_UP, Decimal
from typing import TYPE_CHECKING

from cloudgrpc.gateway.decoder.zipped_xml import Markup, TextCollector, XmlArchive, strip_prefix

if TYPE_CHECKING:
    from collections.abc import Iterator

# A workbook's strings are separated by NUL, which XML can't contain.
SHARED_STRINGS = Markup(text={"t"}, separators={"si": "\0"}, skipped={"rPh"})
SHEET_HEADERS = {f"{pages}{place}" for pages in ("odd", "even", "first") for place in ("Header", "Footer")}
SHEET = Markup(text={"t", "v", *SHEET_HEADERS}, separators={"row": "\n"}, skipped={"rPh", "extLst"})
# The codes for a sheet header's font, size, colour, position and fields.
HEADER_CODE = re.compile(r'&(?:"[^"]*"|\d+|K[\w+-]{6}|[A-Z])')
# Excel's escape for a control character, such as a carriage return.
CONTROL_ESCAPE = re.compile(r"_x00[01][0-9A-Fa-f]_")

# A date is a number of days whose format is one of these, or a custom one that shows a day or a year.
DATE_FORMAT_IDS = {"14", "15", "16", "17", "22"}
FORMAT_LITERAL = re.compile(r'"[^"]*"|\[[^]]*]|\\.')
DAY_ZERO = date(1899, 12, 30)
OLD_MAC_DAY_ZERO = date(1904, 1, 1)
ROUNDING_STEPS = (Decimal("0.01"), Decimal(1))


class SheetCollector(TextCollector):
    """Collects a sheet's text, with one line for each row."""

    def __init__(self, shared_strings: list[str], date_styles: set[str], day_zero: date, max_letters: int) -> None:
        super().__init__(SHEET)
        self._shared_strings = shared_strings
        self._date_styles = date_styles
        self._day_zero = day_zero
        self._remaining_letters = max_letters
        self._cell: dict[str, str] = {}
        self._formatted: list[str] = []

    def start(self, tag: str, attributes: dict[str, str]) -> None:
        if strip_prefix(tag) == "c":
            self._formatted.append(super().take_text())
            self._cell = attributes
        super().start(tag, attributes)

    def end(self, tag: str) -> None:
        super().end(tag)
        name = strip_prefix(tag)
        if name == "c":
            value = self._format_cell(super().take_text())
            self._formatted += (CONTROL_ESCAPE.sub(" ", value), " ")
        elif name in SHEET_HEADERS:
            self._formatted += (HEADER_CODE.sub(" ", super().take_text()), "\n")

    def take_text(self) -> str:
        text = "".join(self._formatted)
        self._formatted.clear()
        return text

    def _format_cell(self, value: str) -> str:
        cell_type = self._cell.get("t", "n")
        with suppress(ValueError, IndexError, OverflowError):
            if cell_type == "s":
                # The caller stops at its limit, but only after a whole block of cells that may all use one long string.
                text = self._shared_strings[int(value)][: max(self._remaining_letters, 0)]
                self._remaining_letters -= len(text)
                return text
            if cell_type == "n" and self._cell.get("s") in self._date_styles:
                return str(self._day_zero + timedelta(days=float(value)))
            if cell_type == "n":
                return format_number(float(value)) if "." in value else value
        return value if cell_type in {"str", "inlineStr", "d"} else ""


def format_number(value: float) -> str:
    """Return a number, followed by the rounded amounts that its cell may show, as in "12.375 (12.38, 12)"."""
    if value.is_integer():
        return str(int(value))
    # Excel shows 15 digits, but stores 17: 0.1 may be 0.10000000000000001.
    exact = Decimal(f"{value:.15g}")
    if not exact.is_finite():
        return ""
    rounded = dict.fromkeys(exact.quantize(step, ROUND_HALF_UP) for step in ROUNDING_STEPS)
    shown = [f"{amount:f}" for amount in rounded if amount and amount != exact]
    return f"{exact:f} ({', '.join(shown)})" if shown else f"{exact:f}"


def read_sheets(archive: XmlArchive, max_letters: int) -> Iterator[str]:
    """Yield the names of the sheets and then their cells, or nothing if the archive isn't a workbook."""
    day_zero = DAY_ZERO
    for tag, attributes in archive.list_elements("xl/workbook.xml"):
        if tag == "sheet":
            yield attributes.get("name", "") + "\n"
        elif attributes.get("date1904") in {"1", "true"}:
            day_zero = OLD_MAC_DAY_ZERO
    shared_strings = _read_shared_strings(archive, max_letters)
    date_styles = _find_date_styles(archive)
    for name in archive.find_parts(r"xl/worksheets/[^/]+\.xml"):
        yield from archive.read_text(name, SheetCollector(shared_strings, date_styles, day_zero, max_letters))


def _read_shared_strings(archive: XmlArchive, max_letters: int) -> list[str]:
    strings = ""
    for name in archive.find_parts(r"xl/sharedStrings\.xml"):
        for piece in archive.read_text(name, TextCollector(SHARED_STRINGS)):
            strings += piece
            # Strings are stored roughly in order of first use, so the rest belong to cells that won't be reached.
            if len(strings) > 5 * max_letters:
                break
    # Each string has a separator on both sides.
    return strings.split("\0")[1::2]


def _find_date_styles(archive: XmlArchive) -> set[str]:
    """Return the numbers of the cell styles that show a date."""
    date_format_ids = set(DATE_FORMAT_IDS)
    style_format_ids: list[str] = []
    for tag, attributes in archive.list_elements("xl/styles.xml"):
        format_id = attributes.get("numFmtId", "")
        if tag == "numFmt" and re.search(r"[dyDY]", FORMAT_LITERAL.sub("", attributes.get("formatCode", ""))):
            date_format_ids.add(format_id)
        elif tag == "cellXfs":
            # The elements so far were named styles, which cells don't refer to.
            style_format_ids.clear()
        elif tag == "xf":
            style_format_ids.append(format_id)
    return {str(number) for number, format_id in enumerate(style_format_ids) if format_id in date_format_ids}
