"""Parse a row of an M-Pesa PDF statement. The extracted text no longer has columns:

    SGR45TXKLP 2026-05-24 13:15:00 Funds received from - 0712***678 JANE Completed 500.00 28,929.00

The patterns match text returned by `entries.simplify`.
"""

from __future__ import annotations

import re
from decimal import Decimal

from cloudgrpc.core.payments.statements import dates, entries, parties
from cloudgrpc.core.payments.statements.entries import Entry, StatementEntryKind, normalise_words, simplify
from cloudgrpc.core.payments.statements.messages import MAX_LENGTH

# Either the ID must contain a digit or the date must start with the year, because a payer's ten-letter name can also
# come before a date.
ROW_START = re.compile(rf"(?=[a-z]*\d|\w+ \d{{4}}-)(?P<id>[a-z][a-z0-9]{{9}}) (?P<time>{dates.DATETIME})")

# The footer and the next page's headings, which follow the last row on a page.
PAGE_MARGIN = re.compile(r"disclaimer|page \d|receipt no|statement verification|for self-help")

# The status is followed by the amount paid in, the amount withdrawn or both, and then the balance. Only a withdrawal
# can be recognised without the balance, because it has a minus sign.
_FIGURE = r"\d[\d,]{0,14}\.\d\d"
_ROW_END = re.compile(rf" ([a-z]+)((?: -?{_FIGURE}){{2,3}}| -{_FIGURE})(?= |$)")


def read(text: str, line_number: int) -> Entry | None:
    """Parse a row, or return None if the text doesn't start like one."""
    row = simplify(text) if len(text) <= MAX_LENGTH else ""
    beginning = ROW_START.match(row)
    if beginning is None:
        return None
    transaction_id = beginning["id"].upper()
    endings = _ROW_END.findall(row)
    # If there are two matches, one of them is an account number that the payer typed.
    if len(endings) != 1:
        return Entry(line_number, text, transaction_id, is_row=True)

    status, figures = endings[0]
    movements = [Decimal(figure.replace(",", "")) for figure in figures.split()]
    balance = movements.pop() if len(movements) > 1 else None
    details = entries.strip_account(_ROW_END.sub("", row[beginning.end() :]))
    party = parties.from_details(details)
    return Entry(
        line_number,
        text,
        transaction_id,
        _detect_kind(status, normalise_words(details), *movements),
        amount=abs(movements[-1] or movements[0]),
        party_number=parties.find_number(party),
        party_name=parties.find_name(party),
        local_time=dates.find(beginning["time"]),
        balance=balance,
        network="M-Pesa",
        is_row=True,
    )


def _detect_kind(status: str, details: str, amount: Decimal, withdrawn: Decimal | None = None) -> StatementEntryKind:
    if entries.FAILURE.search(status):
        return StatementEntryKind.FAILED
    if entries.REVERSAL.search(f"{status} {details}"):
        return StatementEntryKind.REVERSAL
    if status != "completed" or entries.LOAN.search(details):
        return StatementEntryKind.UNCLEAR
    if withdrawn or amount < 0:
        return StatementEntryKind.PAID_OUT
    if withdrawn is not None:
        return StatementEntryKind.RECEIVED
    # The text doesn't show which of the two amount columns was empty, so take the direction from the details.
    is_incoming = entries.INCOMING.search(details) and not entries.OUTGOING.search(details)
    return StatementEntryKind.RECEIVED if is_incoming else StatementEntryKind.UNCLEAR
