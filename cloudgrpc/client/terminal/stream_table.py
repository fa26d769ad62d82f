"""Print a table page by page as its rows arrive, so that only one page is in memory at a time.

The output looks like that of `render.print_table`. Columns are widened if a later page needs more space.
"""

from __future__ import annotations

import shutil
import sys
from itertools import repeat
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.render import BOLD, styled

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

GAP = "  "

# If less than this width is left for the last column, wrapping is left to the terminal.
MIN_WRAP_WIDTH = 16


class StreamTable:
    def __init__(self, titles: Sequence[str], right: Collection[str] = ()) -> None:
        """Create a table. `right` lists the titles of columns to right-align, such as numeric columns.

        In a terminal, the last column wraps. In a pipe, each row is a single line.
        """
        self._titles = titles
        self._right = [title in right for title in titles]
        self._widths = [len(title) for title in titles]
        self._is_begun = False

    def add(self, rows: Sequence[Sequence[str]], styles: Sequence[str] = ()) -> None:
        """Print a page of rows, preceded by the header if this is the first page.

        `styles` gives an ANSI style for each row's last cell. All columns except the last are padded. In a terminal,
        the last cell wraps within its own column.
        """
        if not rows:
            return
        *columns, last_cells = zip(self._titles, *rows, strict=True)
        padded = [self._pad_column(index, column) for index, column in enumerate(columns)]
        head, *prefixes = map(GAP.join, zip(*padded, [""] * len(last_cells), strict=True))
        if not self._is_begun:
            self._is_begun = True
            print(styled(f"{head}{last_cells[0]}".rstrip(), BOLD))
        screen_width = terminal_width() if sys.stdout.isatty() else 0
        if not screen_width:
            _print_lines([f"{prefix}{last}".rstrip() for prefix, last in zip(prefixes, last_cells[1:], strict=True)])
            return
        lines = []
        for prefix, last, style in zip(prefixes, last_cells[1:], styles or [""] * len(rows), strict=True):
            width = screen_width - len(prefix)
            lead = prefix
            for part in wrap_to_width(last, width) if width >= MIN_WRAP_WIDTH else [last]:
                lines.append(f"{lead}{styled(part, style)}".rstrip())
                lead = " " * len(prefix)
        _print_lines(lines)

    def _pad_column(self, index: int, column: Sequence[str]) -> list[str]:
        """Pad a column's cells to the same width, widening the column if necessary."""
        is_ascii = all(map(str.isascii, column))
        widths = list(map(len if is_ascii else display_width, column))
        maximum = max(self._widths[index], *widths)
        self._widths[index] = maximum
        pad = str.rjust if self._right[index] else str.ljust
        if is_ascii:
            return list(map(pad, column, repeat(maximum)))
        return [pad(cell, maximum + len(cell) - width) for cell, width in zip(column, widths, strict=True)]


def _print_lines(lines: Sequence[str]) -> None:
    try:
        print("\n".join(lines))
    except UnicodeEncodeError:
        # Retry line by line, so that the lines before the failure are shown and the error only refers to the failing
        # line.
        for line in lines:
            print(line)


def display_width(text: str) -> int:
    """Return the width of the text in terminal cells."""
    if text.isascii():
        return len(text)
    from rich.cells import cell_len

    return cell_len(text)


def wrap_to_width(text: str, width: int) -> list[str]:
    """Split the text into pieces of at most `width` cells."""
    if len(text) <= width and display_width(text) <= width:
        return [text]
    from rich.cells import chop_cells

    return chop_cells(text, width)


def terminal_width() -> int:
    return shutil.get_terminal_size().columns
