"""Test reading Excel workbooks and PDFs, using real decoder processes."""

from __future__ import annotations

import asyncio
from decimal import Decimal
from pathlib import Path

import pytest

from cloudgrpc.core.payments.statements.entries import StatementEntryKind
from cloudgrpc.core.payments.statements.statement_parser import read_statement
from cloudgrpc.errors import StatementLocked, StatementNotText, StatementTooLong, WorkbookEncrypted
from cloudgrpc.gateway.actions.payments.statement_files import extract_text
from support.payments.statement_files import build_pdf, build_workbook, sheet_xml

MPESA = [
    ["Receipt No.", "Completion Time", "Details", "Transaction Status", "Paid In", "Withdrawn", "Balance"],
    [
        "ULTABCQZXM",
        "2026-12-28 09:12:00",
        "Funds received from -\n0712***111 PAYER",
        "Completed",
        "150.00",
        "",
        "950.00",
    ],
    [
        "ULTAB7Q2XN",
        "2026-12-28 09:30:00",
        "Customer Transfer to -\n0712***222 SHOP",
        "Completed",
        "",
        "-50.00",
        "900.00",
    ],
]


def read_transactions(content, currency, password=""):
    entries = read_statement(asyncio.run(extract_text(content, password)), currency)
    return [(row.transaction_id, row.kind, row.amount, row.party_number) for row in entries if row.transaction_id]


def test_workbook_sheets_are_parsed_with_their_own_headings():
    orange = [
        ["Relevé de vos opérations"],
        ["Date", "Référence", "Statut", "N° de Compte", "N° de Compte", "Débit", "Crédit"],
        ["28/12/2026", "MP261228.0912.B40517", "Succès", 690000900, 690000111, "", 1500],
        ["28/12/2026", "PP261228.0930.B40518", "Succès", 690000900, 690000222, 1500, ""],
    ]
    numbers = [["Id", "Amount"], [176500003210, 1.125]]
    unknown = [["Ordre", "Somme"], [176500003211, 1500]]
    assert read_transactions(build_workbook(sheet_xml(orange), sheet_xml(numbers), sheet_xml(unknown), ""), "XAF") == [
        ("MP261228.0912.B40517", StatementEntryKind.RECEIVED, 1500, "690000111"),
        ("PP261228.0930.B40518", StatementEntryKind.PAID_OUT, 1500, "690000222"),
        ("176500003210", StatementEntryKind.RECEIVED, Decimal("1.125"), ""),
    ]


def test_excel_97_workbook_is_parsed_with_dates():
    content = Path(__file__).with_name("orange_report.xls").read_bytes()
    (entry,) = read_statement(asyncio.run(extract_text(content)), "XAF")
    assert (entry.transaction_id, entry.kind, entry.amount) == (
        "MP261228.0912.B40517",
        StatementEntryKind.RECEIVED,
        1500,
    )
    assert entry.text.startswith("2026-12-28 09:12")


@pytest.mark.parametrize("needed", ["482913", ""])
def test_pdf_is_parsed_with_password_whether_encrypted_or_not(needed):
    assert read_transactions(build_pdf(MPESA, needed), "KES", password="482913 ") == [
        ("ULTABCQZXM", StatementEntryKind.RECEIVED, 150, "0712***111"),
        ("ULTAB7Q2XN", StatementEntryKind.PAID_OUT, 50, "0712***222"),
    ]


def test_landscape_pdf_keeps_every_payment():
    ids = ["ULTABCQZX1", "ULTABCQZX2", "ULTABCQZX3"]
    details = "Funds received from - 0712***111 PAYER"
    rows = [[receipt, "2026-12-28 09:12:00", details, "Completed", "150.00", "", "950.00"] for receipt in ids]
    transactions = read_transactions(build_pdf([MPESA[0], *rows], "", is_landscape=True), "KES")
    assert transactions == [(receipt, StatementEntryKind.RECEIVED, 150, "0712***111") for receipt in ids]


@pytest.mark.parametrize("address", ["B40000", "G1048576", "XFD80"])
def test_stray_cell_does_not_make_a_workbook_too_long(address):
    payments = [["Id", "Amount"], *([176500003210 + number, 1500] for number in range(60))]
    stray = f'<row r="{address.lstrip("BGXFD")}"><c r="{address}" t="inlineStr"><is><t>x</t></is></c></row>'
    transactions = read_transactions(build_workbook(sheet_xml(payments) + stray), "XAF")
    assert [amount for _, _, amount, _ in transactions] == [1500] * 60


def test_encrypted_workbook_error_names_the_password():
    with pytest.raises(WorkbookEncrypted):
        read_transactions(Path(__file__).with_name("encrypted.xlsx").read_bytes(), "XAF")


@pytest.mark.parametrize("password", ["", "1234"])
def test_encrypted_pdf_rejects_missing_or_wrong_password(password):
    with pytest.raises(StatementLocked):
        read_transactions(build_pdf(MPESA, "482913"), "KES", password)


@pytest.mark.parametrize(
    ("content", "refusal"),
    [
        pytest.param(build_pdf([], ""), StatementNotText, id="PDF without text"),
        pytest.param(build_workbook(sheet_xml(MPESA))[:-100], StatementNotText, id="cut off"),
        pytest.param(build_workbook(sheet_xml([["x" * 1000]] * 1000)), StatementTooLong, id="long when unpacked"),
        pytest.param(
            build_workbook('<row><c r="A1"><v>1</v></c><c r="XFD1048576"><v>1</v></c></row>'),
            StatementNotText,
            id="more cells than memory",
        ),
    ],
)
def test_unreadable_or_oversized_document_is_rejected(content, refusal):
    with pytest.raises(refusal):
        read_transactions(content, "KES")
