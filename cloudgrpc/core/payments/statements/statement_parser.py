"""Parse any kind of statement into entries: a table, the text of a PDF, or several SMS messages pasted together.

Pasted text doesn't show where each message ends. A line is therefore treated separately unless it clearly continues the
message above, because a payment SMS must never pick up a neighbouring message's ID or status.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.payments.statements import layouts, messages, pdf_rows, tables, wording
from cloudgrpc.core.payments.statements.entries import simplify

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from cloudgrpc.core.payments.statements.entries import Entry

# The maximum number of lines that a narrow screen or column wraps one transaction into.
MAX_WRAPPED_LINES = 12


def read_statement(text: str, currency: str, own_numbers: Sequence[str] = ()) -> list[Entry]:
    """Return an entry for each row or message.

    `currency` is the server's currency, and is used to resolve ambiguous names such as "F". `own_numbers` are the
    admin's payment numbers.
    """
    if rows := tables.read(text, currency, own_numbers):
        return rows
    return [
        pdf_rows.read(part, line_number) or messages.read(part, line_number, currency, own_numbers)
        for line_number, part in _split_entries(text)
    ]


def read_message(text: str, currency: str, own_numbers: Sequence[str] = ()) -> Entry:
    """Parse text that is known to be a single SMS, so a line break never starts a second transaction."""
    return messages.read(" ".join(text.split()), line_number=1, currency=currency, own_numbers=own_numbers)


def count_rounded_ids(entries: Iterable[Entry]) -> int:
    """Count the rows whose ID or phone number a spreadsheet has destroyed by rounding it."""
    incomplete = (entry for entry in entries if not entry.transaction_id or not entry.party_number)
    return sum(bool(tables.ROUNDED_ID.search(entry.text)) for entry in incomplete)


def _split_entries(text: str) -> Iterator[tuple[int, str]]:
    """Yield the starting line number and text of each message or row, joined into a single line."""
    first_number = 0
    lines: list[str] = []
    for number, raw_line in enumerate(text.split("\n"), 1):
        line = " ".join(raw_line.split())
        if lines and not _is_continuation(lines, line):
            yield first_number, " ".join(lines)
            lines = []
        if line and not lines:
            first_number = number
        if line:
            lines.append(line)
    if lines:
        yield first_number, " ".join(lines)


def _is_continuation(lines: list[str], next_line: str) -> bool:
    """Return whether a line continues the lines above it."""
    if not next_line or len(lines) >= MAX_WRAPPED_LINES or sum(map(len, [*lines, next_line])) > messages.MAX_LENGTH:
        return False
    above = simplify(" ".join(lines))
    line = simplify(next_line)
    if pdf_rows.ROW_START.match(line):
        return False
    if pdf_rows.ROW_START.match(above):
        return not pdf_rows.PAGE_MARGIN.match(line) and not wording.is_message_start(line)
    return wording.is_message_start(above) and _is_message_continuation(above, line)


def _is_message_continuation(above: str, line: str) -> bool:
    if not wording.strip_preface(above):
        return not wording.find_leading_id(line)
    # A line after an unfinished payer's note is always a continuation, because a payer can type a line break and a fake
    # payment SMS into their note.
    if wording.ends_in_note(above):
        return True
    if wording.is_message_start(line):
        return False
    if wording.FIELD.match(line):
        return True
    return not above.endswith((".", "!")) and not layouts.find(above)
