"""Parse a row of an M-Pesa PDF statement. The extracted text no longer has columns:

    SGR45TXKLP 2026-05-24 13:15:00 Funds received from - 0712***678 JANE Completed 500.00 28,929.00

The patterns match text returned by `entries.simplified`.
"""

from __future__ import annotations

import re
from decimal import Decimal

from cloudgrpc.core.payments.statements import dates, entries, parties
from cloudgrpc.core.payments.statements.entries import Entry, Kind, simplified, words_of
from cloudgrpc.core.payments.statements.messages import MAX_LETTERS

# Either the ID must contain a digit or the date must start with the year, because a payer's ten-letter name can also
# come before a date.
BEGINNING = re.compile(rf"(?=[a-z]*\d|\w+ \d{{4}}-)(?P<id>[a-z][a-z0-9]{{9}}) (?P<time>{dates.MOMENT})")

# The footer and the next page's headings, which follow the last row on a page.
PAGE_MARGIN = re.compile(r"disclaimer|page \d|receipt no|statement verification|for self-help")

# The status is followed by the amount paid in, the amount withdrawn or both, and then the balance. Only a withdrawal
# can be recognised without the balance, because it has a minus sign.
_FIGURE = r"\d[\d,]{0,14}\.\d\d"
_ENDING = re.compile(rf" ([a-z]+)((?: -?{_FIGURE}){{2,3}}| -{_FIGURE})(?= |$)")


def read(text: str, line_number: int) -> Entry | None:
    """Parse a row, or return None if the text doesn't start like one."""
    row = simplified(text) if len(text) <= MAX_LETTERS else ""
    beginning = BEGINNING.match(row)
    if beginning is None:
        return None
    transaction_id = beginning["id"].upper()
    endings = _ENDING.findall(row)
    # If there are two matches, one of them is an account number that the payer typed.
    if len(endings) != 1:
        return Entry(line_number, text, transaction_id, is_row=True)

    status, figures = endings[0]
    movements = [Decimal(figure.replace(",", "")) for figure in figures.split()]
    balance = movements.pop() if len(movements) > 1 else None
    details = entries.without_account(_ENDING.sub("", row[beginning.end() :]))
    party = parties.in_details(details)
    return Entry(
        line_number,
        text,
        transaction_id,
        _kind(status, words_of(details), *movements),
        amount=abs(movements[-1] or movements[0]),
        party_number=parties.number_in(party),
        party_name=parties.name_in(party),
        local_time=dates.find(beginning["time"]),
        balance=balance,
        network="M-Pesa",
        is_row=True,
    )


def _kind(status: str, details: str, amount: Decimal, withdrawn: Decimal | None = None) -> Kind:
    if entries.FAILURE.search(status):
        return Kind.FAILED
    if entries.REVERSAL.search(f"{status} {details}"):
        return Kind.REVERSAL
    if status != "completed" or entries.LOAN.search(details):
        return Kind.UNCLEAR
    if withdrawn or amount < 0:
        return Kind.PAID_OUT
    if withdrawn is not None:
        return Kind.RECEIVED
    # The text doesn't show which of the two amount columns was empty, so take the direction from the details.
    is_incoming = entries.INCOMING.search(details) and not entries.OUTGOING.search(details)
    return Kind.RECEIVED if is_incoming else Kind.UNCLEAR
