"""Parse a tabular statement: a CSV file, a workbook, or cells copied from a web page.

Columns are identified by their headings, so a balance or fee is never mistaken for money received. The following
layouts are recognised, and others work if their headings use the same words:

    M-Pesa         Receipt No., Details, Transaction Status, Paid In, Withdrawn, Balance
    Orange Money   Référence, Service, Statut, Débit, Crédit
    Wave           Identifiant de transaction, Type de transaction, Montant brut (signed), Frais, Solde
    MTN MoMo       Id, Status, Type, From, To, Amount (signed), or F_ID, Amount, Bal Before, Bal After
"""

from __future__ import annotations

import csv
import io
import re
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum, auto
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import money, transaction_ids
from cloudgrpc.core.payments.statements import amounts, dates, entries, parties
from cloudgrpc.core.payments.statements.entries import Entry, Kind, words_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.core.payments.statements.amounts import Amount, Notation

DELIMITERS = "\t;,|"

# No real heading is longer. The limit avoids comparing long descriptions with every heading pattern.
MAX_HEADING_LETTERS = 50

# A line containing only a form feed marks the end of a worksheet.
END_OF_SHEET = ["\f"]


class Column(Enum):
    ID = auto()
    CREDIT = auto()
    DEBIT = auto()
    # The amount before fees. Only merchant reports have this column, and they show outgoing money as negative.
    GROSS = auto()
    # Both incoming and outgoing amounts, signed or unsigned.
    AMOUNT = auto()
    CURRENCY = auto()
    STATUS = auto()
    TYPE = auto()
    DETAILS = auto()
    IS_REVERSAL = auto()
    LINKED_ID = auto()
    DATE = auto()
    TIME = auto()
    SENDER = auto()
    RECIPIENT = auto()
    # The other party, whichever way the money went.
    PARTY = auto()
    PARTY_NAME = auto()
    BALANCE_BEFORE = auto()
    BALANCE = auto()


# Heading patterns for each column, matched against the output of `words_of`. If several headings in a table match, the
# earliest pattern wins. This matters for "Reference": if the table also has a transaction ID column, the reference is
# text typed by the payer.
_HEADINGS = {
    Column.ID: (
        r"f id|financial (transaction )?id|(m ?pesa )?receipt( no| number)?",
        r"(transaction|trans|txn|tx) ?(id|no|number|code)|(id|identifiant|n|no|numero|code)( de)?( la)? transaction",
        r"id|identifiant|tid",
        r"(transaction )?ref(erence)?( no| number)?|reference( de)?( la)? transaction",
    ),
    Column.CREDIT: (r"paid ?in|money in|credits?|credit amount|(amount )?received|(montant )?recu|entrees?",),
    Column.DEBIT: (r"withdrawn|withdrawals?|paid ?out|money out|debits?|debit amount|(amount )?sent|sorties?",),
    Column.GROSS: (r"gross( amount)?|montant brut",),
    Column.AMOUNT: (r"(transaction )?amount|montant( de la transaction)?",),
    Column.CURRENCY: (r"currency|devise|monnaie",),
    Column.STATUS: (r"(transaction )?(status|state)|(statut|etat)( de( la)? transaction)?",),
    Column.TYPE: (
        r"direction|sens|(dr cr|cr dr|debit credit|credit debit)",
        r"(transaction |trans |reason )?type|type (de transaction|d operation)|service|operation",
    ),
    Column.DETAILS: (r"details?|description|narration|particulars|libelle",),
    Column.IS_REVERSAL: (r"is reversal|reversed",),
    Column.LINKED_ID: (r"(linked|original) transaction( id)?|transaction (liee|d origine)",),
    Column.DATE: (
        r"completion time|horodatage|timestamp|(transaction )?date( (and |et )?(time|heure))?",
        r"date (de( la)? transaction|d operation)|(initiation |transaction )?time",
    ),
    Column.TIME: (r"time|heure",),
    Column.SENDER: (r"from( no| number| msisdn)?|(sender|payer)( number| msisdn)?|expediteur|payeur",),
    Column.PARTY: (
        r"other party( info)?|counterparty (mobile|number)|(numero de )?telephone( de( la)? contrepartie)?",
        r"correspondant|phone( number)?|msisdn|no? de compte",
    ),
    Column.PARTY_NAME: (r"((from|sender|payer|counterparty|customer) )?name|nom( de( la)? contrepartie| du client)?",),
    Column.RECIPIENT: (r"to( no| number| msisdn)?|recipient|receiver|destinataire|beneficiaire",),
    Column.BALANCE_BEFORE: (r"bal(ance)? before|previous balance|solde (avant|precedent)|ancien solde",),
    Column.BALANCE: (r"bal(ance)?( after)?|(running|new) balance|solde( apres)?|nouveau solde",),
}
_PATTERNS = {column: [re.compile(heading) for heading in headings] for column, headings in _HEADINGS.items()}

_MONEY_IN = (Column.CREDIT, Column.GROSS, Column.AMOUNT)
_MONEY = (*_MONEY_IN, Column.DEBIT, Column.BALANCE_BEFORE, Column.BALANCE)

# A heading may end in its currency, as in "Paid In (KES)" or "Montant FCFA".
_CURRENCY_IN_HEADING = re.compile(r"\(([^()]*)\)\W*$|(?<=[a-z] )([A-Z]{3,4})$")

# Spreadsheets treat an all-digit ID as a number, and may add decimals or round it to something like 1.15E+10.
_ADDED_DECIMALS = re.compile(r"(?<=\d{3})[.,]0{1,2}$")
ROUNDED_ID = re.compile(r"\b\d(?:[.,]\d+)?E\+\d\d\b", re.IGNORECASE)


@dataclass(frozen=True)
class _Header:
    """The index of each known column, the total number of columns, and the currency given in the headings.

    Orange Money repeats "Débit" and "Crédit" for its commissions. When a heading is repeated, `places` has the first
    index. `debit_places` has the indexes of all debit columns.
    """

    places: dict[Column, int]
    debit_places: set[int]
    width: int
    currency_name: str


@dataclass(frozen=True)
class _Row:
    line_number: int
    cells: list[str]
    header: _Header

    def cell(self, column: Column) -> str:
        place = self.header.places.get(column, len(self.cells))
        return self.cells[place] if place < len(self.cells) else ""

    def has(self, column: Column) -> bool:
        return column in self.header.places

    def amount(self, column: Column) -> Amount | None:
        return amounts.parse(self.cell(column))

    @property
    def is_shifted(self) -> bool:
        """Whether cells are under the wrong headings, because of an unquoted comma or a dropped empty cell."""
        return any(self.cells[self.header.width :]) or len(self.cells) <= self.header.places.get(Column.BALANCE, 0)

    @property
    def money_column(self) -> Column:
        return next(column for column in _MONEY_IN if self.has(column))


@dataclass(frozen=True)
class _Conventions:
    """Formatting detected from the table as a whole. `is_signed` is true if any row has a negative amount."""

    notation: Notation
    is_signed: bool
    is_month_first: bool


def read(text: str, currency: str, own_numbers: Sequence[str]) -> list[Entry]:
    """Parse the rows below the headings. Return [] unless the text is a table with IDs and amounts.

    `own_numbers` are the admin's payment numbers. Money sent to any of them counts as received.
    """
    for delimiter in DELIMITERS:
        rows = list(_rows(text, delimiter)) if delimiter in text else []
        if rows:
            conventions = _conventions(rows, currency)
            return [_entry(row, conventions, currency, own_numbers) for row in rows]
    return []


def _conventions(rows: list[_Row], currency: str) -> _Conventions:
    figures = filter(None, (row.amount(column) for row in rows for column in _MONEY if row.cell(column)))
    return _Conventions(
        amounts.notation_of(figures, has_cents=money.decimals(currency) > 0),
        is_signed=any(_is_negative(row.amount(Column.AMOUNT)) for row in rows),
        is_month_first=dates.are_month_first(row.cell(Column.DATE) for row in rows),
    )


def _rows(text: str, delimiter: str) -> Iterator[_Row]:
    """Yield each row with the nearest header above it.

    Titles come before the first header, and each page may repeat the header.
    """
    reader = csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True)
    header = None
    line_number = 1
    try:
        for record in reader:
            cells = [" ".join(cell.split()) for cell in record]
            new_header = _header(cells)
            if new_header or record == END_OF_SHEET:
                header = new_header
            elif header and any(cells):
                yield _Row(line_number, cells, header)
            line_number = reader.line_num + 1
    except csv.Error:
        # An unclosed quote has swallowed the rest of the text. The earlier rows are still valid.
        return


def _header(cells: list[str]) -> _Header | None:
    """Parse the cells as a header, or return None unless they include transaction ID and amount headings."""
    if any(cell[:1].isdecimal() for cell in cells):
        return None
    headings = [
        words_of(_CURRENCY_IN_HEADING.sub("", cell)) if len(cell) <= MAX_HEADING_LETTERS else "" for cell in cells
    ]
    places = {}
    for column, patterns in _PATTERNS.items():
        matches = (place for pattern in patterns for place, name in enumerate(headings) if pattern.fullmatch(name))
        place = next(matches, None)
        if place is not None:
            places[column] = place
    money_places = [places[column] for column in _MONEY_IN if column in places]
    if Column.ID not in places or not money_places:
        return None
    if Column.PARTY in places:
        # Orange Money has "N° de Compte" twice: first for the admin's account, then for the other party's.
        party_heading = headings[places[Column.PARTY]]
        places[Column.PARTY] = max(place for place, name in enumerate(headings) if name == party_heading)
    named = _CURRENCY_IN_HEADING.search(cells[money_places[0]])
    suffix = "".join(named.groups("")) if named else ""
    debit_places = {place for place, name in enumerate(headings) if _PATTERNS[Column.DEBIT][0].fullmatch(name)}
    return _Header(places, debit_places, len(cells), suffix if amounts.is_currency_name(suffix) else "")


def _entry(row: _Row, conventions: _Conventions, currency: str, own_numbers: Sequence[str]) -> Entry:
    text = " · ".join(filter(None, row.cells))
    if row.is_shifted:
        return Entry(row.line_number, text, is_row=True)

    kind = _kind(row, own_numbers, is_signed=conventions.is_signed)
    is_debit = kind in (Kind.PAID_OUT, Kind.REVERSAL) and _is_some(row.amount(Column.DEBIT))
    amount = row.amount(Column.DEBIT if is_debit else row.money_column)
    currency_name = amount.currency_name if amount else ""
    balance = row.amount(Column.BALANCE)
    transaction_id = _transaction_id(row.cell(Column.ID))
    linked_id = _transaction_id(row.cell(Column.LINKED_ID))
    moment = f"{row.cell(Column.DATE)} {row.cell(Column.TIME)}".strip()
    party = _party(row, kind)
    return Entry(
        row.line_number,
        text,
        transaction_id,
        kind,
        amount=conventions.notation.value(amount) if amount else None,
        currency=amounts.iso_code(currency_name or row.cell(Column.CURRENCY) or row.header.currency_name, currency),
        other_ids=(linked_id,) if linked_id else (),
        party_number=parties.number_in(party),
        party_name=parties.name_in(row.cell(Column.PARTY_NAME) or party),
        local_time=dates.find(moment, is_month_first=conventions.is_month_first) or dates.in_id(transaction_id),
        balance=conventions.notation.value(balance) if balance and not balance.is_negative else None,
        is_row=True,
    )


def _transaction_id(cell: str) -> str:
    """Return the ID in a cell without spreadsheet formatting, or "" for a cell such as "N/A" or "Total"."""
    if ROUNDED_ID.search(cell):
        return ""
    written = re.sub(r"[^A-Z0-9._-]", "", entries.simplified(_ADDED_DECIMALS.sub("", cell)).upper())
    return written if transaction_ids.has_usable_length(written) else ""


def _party(row: _Row, kind: Kind) -> str:
    """Return the text that identifies the other party. MTN writes numbers as "FRI:233240000002/MSISDN"."""
    side = Column.RECIPIENT if kind in (Kind.PAID_OUT, Kind.REVERSAL) else Column.SENDER
    cell = row.cell(Column.PARTY) or row.cell(side).removeprefix("FRI:").removesuffix("/MSISDN")
    return cell or parties.in_details(entries.without_account(row.cell(Column.DETAILS)))


def _kind(row: _Row, own_numbers: Sequence[str], *, is_signed: bool) -> Kind:
    status = words_of(row.cell(Column.STATUS))
    description = words_of(f"{row.cell(Column.TYPE)} {entries.without_account(row.cell(Column.DETAILS))}")
    is_marked_reversal = words_of(row.cell(Column.IS_REVERSAL)) in ("true", "yes", "1", "vrai", "oui")
    # The status may also be in a column with an unrecognised heading.
    has_failure_cell = any(entries.FAILURE.fullmatch(words_of(cell)) for cell in row.cells)
    if has_failure_cell or entries.FAILURE.search(status):
        return Kind.FAILED
    if is_marked_reversal or entries.REVERSAL.search(f"{status} {description}"):
        return Kind.REVERSAL
    if row.has(Column.STATUS) and not entries.SUCCESS.fullmatch(status):
        return Kind.UNCLEAR
    if entries.LOAN.search(description):
        return Kind.UNCLEAR
    return _direction(row, description, own_numbers, is_signed=is_signed)


def _direction(row: _Row, description: str, own_numbers: Sequence[str], *, is_signed: bool) -> Kind:
    """Return the direction of a successful row. `is_signed` is true if any row has a negative amount."""
    if _is_negative(row.amount(row.money_column)):
        return Kind.PAID_OUT
    if row.has(Column.CREDIT):
        return _direction_by_column(row)
    if row.has(Column.GROSS) or is_signed:
        is_outgoing = entries.OUTGOING.search(words_of(row.cell(Column.TYPE)))
        # MTN calls a customer's payment to a merchant a "debit", so the sign and the word can disagree.
        return Kind.UNCLEAR if is_outgoing and not _is_to(row, own_numbers) else Kind.RECEIVED
    return _direction_without_sign(row, description, own_numbers)


def _direction_by_column(row: _Row) -> Kind:
    is_credit = _is_some(row.amount(Column.CREDIT))
    is_debit = _is_some(row.amount(Column.DEBIT))
    if is_credit == is_debit:
        return Kind.UNCLEAR
    if is_debit:
        return Kind.PAID_OUT
    # A commission is always smaller than its transaction. So if another debit column is at least as large as the
    # credit, the credit itself is the commission.
    credit = _rough_value(row.amount(Column.CREDIT))
    debits = [amounts.parse(cell) for place, cell in enumerate(row.cells) if place in row.header.debit_places]
    is_commission = any(_rough_value(debit) >= credit > 0 for debit in debits)
    return Kind.UNCLEAR if is_commission else Kind.RECEIVED


def _rough_value(amount: Amount | None) -> Decimal:
    """Return an amount's absolute value for comparisons, or 0. An ambiguous separator marks thousands."""
    if amount is None:
        return Decimal(0)
    return amounts.notation_of([amount], has_cents=False).value(amount) or Decimal(0)


def _direction_without_sign(row: _Row, description: str, own_numbers: Sequence[str]) -> Kind:
    """Return a row's direction when all amounts are in one column and none of them is negative."""
    before = row.amount(Column.BALANCE_BEFORE)
    after = row.amount(Column.BALANCE)
    if before and after:
        return _direction_by_balance(before, after)
    if _is_to(row, own_numbers):
        return Kind.RECEIVED
    # The direction may be in a column with an unrecognised heading, so search every cell.
    if _is_some(row.amount(Column.DEBIT)) or entries.OUTGOING.search(words_of(" ".join(row.cells))):
        return Kind.PAID_OUT
    # A payer can put their own words in the details, but that can't happen for outgoing money.
    if entries.INCOMING.search(description):
        return Kind.RECEIVED
    # A table with none of these columns only lists incoming payments. With any of them, it may list both directions.
    has_both_directions = any(map(row.has, (Column.TYPE, Column.DETAILS, Column.RECIPIENT, Column.BALANCE)))
    return Kind.UNCLEAR if has_both_directions else Kind.RECEIVED


def _direction_by_balance(before: Amount, after: Amount) -> Kind:
    growth = _rough_value(after) - _rough_value(before)
    if not growth or before.is_negative or after.is_negative:
        return Kind.UNCLEAR
    return Kind.RECEIVED if growth > 0 else Kind.PAID_OUT


def _is_to(row: _Row, own_numbers: Sequence[str]) -> bool:
    """Return whether the row's recipient is one of the admin's payment numbers."""
    return parties.is_among(row.cell(Column.RECIPIENT), own_numbers)


def _is_some(amount: Amount | None) -> bool:
    return amount is not None and not amount.is_zero


def _is_negative(amount: Amount | None) -> bool:
    return amount is not None and amount.is_negative and not amount.is_zero
