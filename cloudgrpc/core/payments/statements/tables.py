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

from cloudgrpc.base.text.invisible_characters import clean_number
from cloudgrpc.core.payments import money, transaction_ids
from cloudgrpc.core.payments.statements import amounts, dates, entries, parties
from cloudgrpc.core.payments.statements.entries import Entry, StatementEntryKind, normalise_words

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.core.payments.statements.amounts import AmountNotation, StatementAmount

DELIMITERS = "\t;,|"

# No real heading is longer. The limit avoids comparing long descriptions with every heading pattern.
MAX_HEADING_LENGTH = 50

# A line containing only a form feed marks the end of a worksheet.
END_OF_SHEET = ["\f"]


class StatementColumn(Enum):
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


# Heading patterns for each column, matched against the output of `normalise_words`. If several headings in a table
# match, the earliest pattern wins. This matters for "Reference": if the table also has a transaction ID column, the
# reference is text typed by the payer.
_HEADINGS = {
    StatementColumn.ID: (
        r"f id|financial (transaction )?id|(m ?pesa )?receipt( no| number)?",
        r"(transaction|trans|txn|tx) ?(id|no|number|code)|(id|identifiant|n|no|numero|code)( de)?( la)? transaction",
        r"id|identifiant|tid",
        r"(transaction )?ref(erence)?( no| number)?|reference( de)?( la)? transaction",
    ),
    StatementColumn.CREDIT: (r"paid ?in|money in|credits?|credit amount|(amount )?received|(montant )?recu|entrees?",),
    StatementColumn.DEBIT: (
        r"withdrawn|withdrawals?|paid ?out|money out|debits?|debit amount|(amount )?sent|sorties?",
    ),
    StatementColumn.GROSS: (r"gross( amount)?|montant brut",),
    StatementColumn.AMOUNT: (r"(transaction )?amount|montant( de la transaction)?",),
    StatementColumn.CURRENCY: (r"currency|devise|monnaie",),
    StatementColumn.STATUS: (r"(transaction )?(status|state)|(statut|etat)( de( la)? transaction)?",),
    StatementColumn.TYPE: (
        r"direction|sens|(dr cr|cr dr|debit credit|credit debit)",
        r"(transaction |trans |reason )?type|type (de transaction|d operation)|service|operation",
    ),
    StatementColumn.DETAILS: (r"details?|description|narration|particulars|libelle",),
    StatementColumn.IS_REVERSAL: (r"is reversal|reversed",),
    StatementColumn.LINKED_ID: (r"(linked|original) transaction( id)?|transaction (liee|d origine)",),
    StatementColumn.DATE: (
        r"completion time|horodatage|timestamp|(transaction )?date( (and |et )?(time|heure))?",
        r"date (de( la)? transaction|d operation)|(initiation |transaction )?time",
    ),
    StatementColumn.TIME: (r"time|heure",),
    StatementColumn.SENDER: (r"from( no| number| msisdn)?|(sender|payer)( number| msisdn)?|expediteur|payeur",),
    StatementColumn.PARTY: (
        r"other party( info)?|counterparty (mobile|number)|(numero de )?telephone( de( la)? contrepartie)?",
        r"correspondant|phone( number)?|msisdn|no? de compte",
    ),
    StatementColumn.PARTY_NAME: (
        r"((from|sender|payer|counterparty|customer) )?name|nom( de( la)? contrepartie| du client)?",
    ),
    StatementColumn.RECIPIENT: (r"to( no| number| msisdn)?|recipient|receiver|destinataire|beneficiaire",),
    StatementColumn.BALANCE_BEFORE: (r"bal(ance)? before|previous balance|solde (avant|precedent)|ancien solde",),
    StatementColumn.BALANCE: (r"bal(ance)?( after)?|(running|new) balance|solde( apres)?|nouveau solde",),
}
_PATTERNS = {column: [re.compile(heading) for heading in headings] for column, headings in _HEADINGS.items()}

_MONEY_IN = (StatementColumn.CREDIT, StatementColumn.GROSS, StatementColumn.AMOUNT)
_MONEY = (*_MONEY_IN, StatementColumn.DEBIT, StatementColumn.BALANCE_BEFORE, StatementColumn.BALANCE)

# A heading may end in its currency, as in "Paid In (KES)" or "Montant FCFA".
_CURRENCY_IN_HEADING = re.compile(r"\(([^()]*)\)\W*$|(?<=[a-z] )([A-Z]{3,4})$")

# Spreadsheets treat an all-digit ID or phone number as a number. They may add thousands separators or decimals, or
# use an exponent, which usually rounds it to something like 1.15E+10.
_FORMATTED_NUMBER = re.compile(r"(\d{1,3}(?:[.,' ]\d{3}){2,}|\d{3,})(?:[.,]0{1,2})?")
_WITH_EXPONENT = re.compile(r"(\d)[.,](\d+)E\+(\d\d)", re.IGNORECASE)
ROUNDED_ID = re.compile(r"\b\d(?:[.,]\d+)?E\+\d\d\b", re.IGNORECASE)


@dataclass(frozen=True)
class _Header:
    """The index of each known column, the total number of columns, and the currency given in the headings.

    Orange Money repeats "Débit" and "Crédit" for its commissions. When a heading is repeated, `places` has the first
    index. `debit_places` has the indexes of all debit columns.
    """

    places: dict[StatementColumn, int]
    debit_places: set[int]
    width: int
    currency_name: str


@dataclass(frozen=True)
class _StatementRow:
    line_number: int
    cells: list[str]
    header: _Header

    def cell(self, column: StatementColumn) -> str:
        index = self.header.places.get(column, len(self.cells))
        return self.cells[index] if index < len(self.cells) else ""

    def identifier(self, column: StatementColumn) -> str:
        """Return a cell that contains an ID or a phone number, without any number format that kept all its digits."""
        cell = clean_number(self.cell(column))
        if formatted := _FORMATTED_NUMBER.fullmatch(cell):
            return re.sub(r"\D", "", formatted[1])
        scientific = _WITH_EXPONENT.fullmatch(cell)
        is_exact = scientific and len(scientific[2]) == int(scientific[3])
        return scientific[1] + scientific[2] if scientific and is_exact else cell

    def has(self, column: StatementColumn) -> bool:
        return column in self.header.places

    def amount(self, column: StatementColumn) -> StatementAmount | None:
        return amounts.parse(self.cell(column))

    @property
    def is_shifted(self) -> bool:
        """Whether cells are under the wrong headings, because of an unquoted comma or a dropped empty cell."""
        return any(self.cells[self.header.width :]) or len(self.cells) <= self.header.places.get(
            StatementColumn.BALANCE, 0
        )

    @property
    def money_column(self) -> StatementColumn:
        return next(column for column in _MONEY_IN if self.has(column))


@dataclass(frozen=True)
class _Conventions:
    """Formatting detected from the table as a whole. `is_signed` is true if any row has a negative amount."""

    notation: AmountNotation
    is_signed: bool
    is_month_first: bool


def read(text: str, currency: str, own_numbers: Sequence[str]) -> list[Entry]:
    """Parse the rows below the headings. Return [] unless the text is a table with IDs and amounts.

    `own_numbers` are the admin's payment numbers. Money sent to any of them counts as received.
    """
    for delimiter in DELIMITERS:
        rows = list(_read_rows(text, delimiter)) if delimiter in text else []
        if rows:
            conventions = _detect_conventions(rows, currency)
            return [_parse_row(row, conventions, currency, own_numbers) for row in rows]
    return []


def _detect_conventions(rows: list[_StatementRow], currency: str) -> _Conventions:
    figures = filter(None, (row.amount(column) for row in rows for column in _MONEY if row.cell(column)))
    return _Conventions(
        amounts.detect_notation(figures, has_cents=money.decimal_places(currency) > 0),
        is_signed=any(_is_negative(row.amount(StatementColumn.AMOUNT)) for row in rows),
        is_month_first=dates.are_month_first(row.cell(StatementColumn.DATE) for row in rows),
    )


def _read_rows(text: str, delimiter: str) -> Iterator[_StatementRow]:
    """Yield each row with the nearest header above it.

    Titles come before the first header, and each page may repeat the header.
    """
    reader = csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True)
    header = None
    line_number = 1
    try:
        for record in reader:
            cells = [" ".join(cell.split()) for cell in record]
            new_header = _parse_header(cells)
            if new_header or record == END_OF_SHEET:
                header = new_header
            elif header and any(cells):
                yield _StatementRow(line_number, cells, header)
            line_number = reader.line_num + 1
    except csv.Error:
        # An unclosed quote has swallowed the rest of the text. The earlier rows are still valid.
        return


def _parse_header(cells: list[str]) -> _Header | None:
    """Parse the cells as a header, or return None unless they include transaction ID and amount headings."""
    if any(cell[:1].isdecimal() for cell in cells):
        return None
    headings = [
        normalise_words(_CURRENCY_IN_HEADING.sub("", cell)) if len(cell) <= MAX_HEADING_LENGTH else "" for cell in cells
    ]
    indexes = {}
    for column, patterns in _PATTERNS.items():
        matches = (index for pattern in patterns for index, name in enumerate(headings) if pattern.fullmatch(name))
        index = next(matches, None)
        if index is not None:
            indexes[column] = index
    money_indexes = [indexes[column] for column in _MONEY_IN if column in indexes]
    if StatementColumn.ID not in indexes or not money_indexes:
        return None
    if StatementColumn.PARTY in indexes:
        # Orange Money has "N° de Compte" twice: first for the admin's account, then for the other party's.
        party_heading = headings[indexes[StatementColumn.PARTY]]
        indexes[StatementColumn.PARTY] = max(index for index, name in enumerate(headings) if name == party_heading)
    currency_match = _CURRENCY_IN_HEADING.search(cells[money_indexes[0]])
    suffix = "".join(currency_match.groups("")) if currency_match else ""
    debit_indexes = {
        index for index, name in enumerate(headings) if _PATTERNS[StatementColumn.DEBIT][0].fullmatch(name)
    }
    return _Header(indexes, debit_indexes, len(cells), suffix if amounts.is_currency_name(suffix) else "")


def _parse_row(row: _StatementRow, conventions: _Conventions, currency: str, own_numbers: Sequence[str]) -> Entry:
    text = " · ".join(filter(None, row.cells))
    if row.is_shifted:
        return Entry(row.line_number, text, is_row=True)

    kind = _detect_kind(row, own_numbers, is_signed=conventions.is_signed)
    is_debit = kind in (StatementEntryKind.PAID_OUT, StatementEntryKind.REVERSAL) and _is_nonzero(
        row.amount(StatementColumn.DEBIT)
    )
    amount = row.amount(StatementColumn.DEBIT if is_debit else row.money_column)
    currency_name = amount.currency_name if amount else ""
    balance = row.amount(StatementColumn.BALANCE)
    transaction_id = _parse_id(row.identifier(StatementColumn.ID))
    linked_id = _parse_id(row.identifier(StatementColumn.LINKED_ID))
    time_text = f"{row.cell(StatementColumn.DATE)} {row.cell(StatementColumn.TIME)}".strip()
    party = _get_party_text(row, kind)
    return Entry(
        row.line_number,
        text,
        transaction_id,
        kind,
        amount=conventions.notation.value(amount) if amount else None,
        currency=amounts.resolve_iso_code(
            currency_name or row.cell(StatementColumn.CURRENCY) or row.header.currency_name, currency
        ),
        other_ids=(linked_id,) if linked_id else (),
        party_number=parties.find_number(party),
        party_name=parties.find_name(row.cell(StatementColumn.PARTY_NAME) or party),
        local_time=dates.find(time_text, is_month_first=conventions.is_month_first)
        or dates.from_transaction_id(transaction_id),
        balance=conventions.notation.value(balance) if balance and not balance.is_negative else None,
        is_row=True,
    )


def _parse_id(cell: str) -> str:
    """Return the ID in a cell, or "" for a cell such as "N/A" or "Total"."""
    if ROUNDED_ID.search(cell):
        return ""
    cleaned = re.sub(r"[^A-Z0-9._-]", "", entries.simplify(cell).upper())
    return cleaned if transaction_ids.has_usable_length(cleaned) else ""


def _get_party_text(row: _StatementRow, kind: StatementEntryKind) -> str:
    """Return the text that identifies the other party. MTN writes numbers as "FRI:233240000002/MSISDN"."""
    side = (
        StatementColumn.RECIPIENT
        if kind in (StatementEntryKind.PAID_OUT, StatementEntryKind.REVERSAL)
        else StatementColumn.SENDER
    )
    cell = row.identifier(StatementColumn.PARTY) or row.identifier(side).removeprefix("FRI:").removesuffix("/MSISDN")
    return cell or parties.from_details(entries.strip_account(row.cell(StatementColumn.DETAILS)))


def _detect_kind(row: _StatementRow, own_numbers: Sequence[str], *, is_signed: bool) -> StatementEntryKind:
    status = normalise_words(row.cell(StatementColumn.STATUS))
    description = normalise_words(
        f"{row.cell(StatementColumn.TYPE)} {entries.strip_account(row.cell(StatementColumn.DETAILS))}"
    )
    is_marked_reversal = normalise_words(row.cell(StatementColumn.IS_REVERSAL)) in ("true", "yes", "1", "vrai", "oui")
    # The status may also be in a column with an unrecognised heading.
    has_failure_cell = any(entries.FAILURE.fullmatch(normalise_words(cell)) for cell in row.cells)
    if has_failure_cell or entries.FAILURE.search(status):
        return StatementEntryKind.FAILED
    if is_marked_reversal or entries.REVERSAL.search(f"{status} {description}"):
        return StatementEntryKind.REVERSAL
    if row.has(StatementColumn.STATUS) and not entries.SUCCESS.fullmatch(status):
        return StatementEntryKind.UNCLEAR
    if entries.LOAN.search(description):
        return StatementEntryKind.UNCLEAR
    return _detect_direction(row, description, own_numbers, is_signed=is_signed)


def _detect_direction(
    row: _StatementRow, description: str, own_numbers: Sequence[str], *, is_signed: bool
) -> StatementEntryKind:
    """Return the direction of a successful row. `is_signed` is true if any row has a negative amount."""
    if _is_negative(row.amount(row.money_column)):
        return StatementEntryKind.PAID_OUT
    if row.has(StatementColumn.CREDIT):
        return _infer_direction_by_column(row)
    if row.has(StatementColumn.GROSS) or is_signed:
        is_outgoing = entries.OUTGOING.search(normalise_words(row.cell(StatementColumn.TYPE)))
        # The amount is positive, but the type may still suggest outgoing money, because MTN calls a customer's payment
        # to a merchant a "debit". Such a row only counts as received if it was sent to one of the admin's numbers.
        return (
            StatementEntryKind.UNCLEAR
            if is_outgoing and not _is_to_own_number(row, own_numbers)
            else StatementEntryKind.RECEIVED
        )
    return _infer_unsigned_direction(row, description, own_numbers)


def _infer_direction_by_column(row: _StatementRow) -> StatementEntryKind:
    is_credit = _is_nonzero(row.amount(StatementColumn.CREDIT))
    is_debit = _is_nonzero(row.amount(StatementColumn.DEBIT))
    if is_credit == is_debit:
        return StatementEntryKind.UNCLEAR
    if is_debit:
        return StatementEntryKind.PAID_OUT
    # A commission is always smaller than its transaction. So if another debit column is at least as large as the
    # credit, the credit itself is the commission.
    credit = _estimate_absolute_value(row.amount(StatementColumn.CREDIT))
    debits = [amounts.parse(cell) for index, cell in enumerate(row.cells) if index in row.header.debit_places]
    is_commission = any(_estimate_absolute_value(debit) >= credit > 0 for debit in debits)
    return StatementEntryKind.UNCLEAR if is_commission else StatementEntryKind.RECEIVED


def _estimate_absolute_value(amount: StatementAmount | None) -> Decimal:
    """Return an amount's absolute value for comparisons, or 0. An ambiguous separator marks thousands."""
    if amount is None:
        return Decimal(0)
    return amounts.detect_notation([amount], has_cents=False).value(amount) or Decimal(0)


def _infer_unsigned_direction(row: _StatementRow, description: str, own_numbers: Sequence[str]) -> StatementEntryKind:
    """Return a row's direction when all amounts are in one column and none of them is negative."""
    before = row.amount(StatementColumn.BALANCE_BEFORE)
    after = row.amount(StatementColumn.BALANCE)
    if before and after:
        return _infer_direction_by_balance(before, after)
    if _is_to_own_number(row, own_numbers):
        return StatementEntryKind.RECEIVED
    # The direction may be in a column with an unrecognised heading, so search every cell.
    if _is_nonzero(row.amount(StatementColumn.DEBIT)) or entries.OUTGOING.search(normalise_words(" ".join(row.cells))):
        return StatementEntryKind.PAID_OUT
    # Words for incoming money can be trusted here. A payer could have typed them into the details, but only if the
    # money really was incoming.
    if entries.INCOMING.search(description):
        return StatementEntryKind.RECEIVED
    # A table with none of these columns only lists incoming payments. With any of them, it may list both directions.
    has_both_directions = any(
        map(
            row.has, (StatementColumn.TYPE, StatementColumn.DETAILS, StatementColumn.RECIPIENT, StatementColumn.BALANCE)
        )
    )
    return StatementEntryKind.UNCLEAR if has_both_directions else StatementEntryKind.RECEIVED


def _infer_direction_by_balance(before: StatementAmount, after: StatementAmount) -> StatementEntryKind:
    growth = _estimate_absolute_value(after) - _estimate_absolute_value(before)
    if not growth or before.is_negative or after.is_negative:
        return StatementEntryKind.UNCLEAR
    return StatementEntryKind.RECEIVED if growth > 0 else StatementEntryKind.PAID_OUT


def _is_to_own_number(row: _StatementRow, own_numbers: Sequence[str]) -> bool:
    """Return whether the row's recipient is one of the admin's payment numbers."""
    return parties.is_own_number(row.identifier(StatementColumn.RECIPIENT), own_numbers)


def _is_nonzero(amount: StatementAmount | None) -> bool:
    return amount is not None and not amount.is_zero


def _is_negative(amount: StatementAmount | None) -> bool:
    return amount is not None and amount.is_negative and not amount.is_zero
