"""Test reading Excel workbooks and PDFs, using real decoder processes."""

from __future__ import annotations

import asyncio
from decimal import Decimal
from pathlib import Path

import pytest

from cloudgrpc.actions.payments.statement_files import text_of
from cloudgrpc.core.payments.statements.entries import Kind
from cloudgrpc.core.payments.statements.reading import read_statement
from cloudgrpc.errors import StatementLocked, StatementNotText, StatementTooLong
from support.statement_files import pdf, sheet, workbook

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


def transactions(content, currency, password=""):
    entries = read_statement(asyncio.run(text_of(content, password)), currency)
    return [(one.transaction_id, one.kind, one.amount, one.party_number) for one in entries if one.transaction_id]


def test_each_sheet_of_a_workbook_is_read_by_its_own_headings():
    orange = [
        ["Relevé de vos opérations"],
        ["Date", "Référence", "Statut", "N° de Compte", "N° de Compte", "Débit", "Crédit"],
        ["28/12/2026", "MP261228.0912.B40517", "Succès", 690000900, 690000111, "", 1500],
        ["28/12/2026", "PP261228.0930.B40518", "Succès", 690000900, 690000222, 1500, ""],
    ]
    numbers = [["Id", "Amount"], [176500003210, 1.125]]
    unknown = [["Ordre", "Somme"], [176500003211, 1500]]
    assert transactions(workbook(sheet(orange), sheet(numbers), sheet(unknown), ""), "XAF") == [
        ("MP261228.0912.B40517", Kind.RECEIVED, 1500, "690000111"),
        ("PP261228.0930.B40518", Kind.PAID_OUT, 1500, "690000222"),
        ("176500003210", Kind.RECEIVED, Decimal("1.125"), ""),
    ]


def test_a_workbook_of_excel_97_is_read_with_its_dates():
    content = Path(__file__).with_name("orange_report.xls").read_bytes()
    (entry,) = read_statement(asyncio.run(text_of(content)), "XAF")
    assert (entry.transaction_id, entry.kind, entry.amount) == ("MP261228.0912.B40517", Kind.RECEIVED, 1500)
    assert entry.text.startswith("2026-12-28 09:12")


@pytest.mark.parametrize("needed", ["482913", ""])
def test_a_pdf_is_read_with_a_password_whether_it_needs_one_or_not(needed):
    assert transactions(pdf(MPESA, needed), "KES", password="482913 ") == [
        ("ULTABCQZXM", Kind.RECEIVED, 150, "0712***111"),
        ("ULTAB7Q2XN", Kind.PAID_OUT, 50, "0712***222"),
    ]


@pytest.mark.parametrize("password", ["", "1234"])
def test_a_pdf_without_its_password_asks_for_it(password):
    with pytest.raises(StatementLocked):
        transactions(pdf(MPESA, "482913"), "KES", password)


@pytest.mark.parametrize(
    ("content", "refusal"),
    [
        pytest.param(pdf([], ""), StatementNotText, id="PDF without text"),
        pytest.param(workbook(sheet(MPESA))[:-100], StatementNotText, id="cut off"),
        pytest.param(workbook(sheet([["x" * 1000]] * 1000)), StatementTooLong, id="long when unpacked"),
        pytest.param(
            workbook('<row><c r="A1"><v>1</v></c><c r="XFD1048576"><v>1</v></c></row>'),
            StatementNotText,
            id="more cells than memory",
        ),
    ],
)
def test_a_document_that_cannot_be_a_statement_is_refused(content, refusal):
    with pytest.raises(refusal):
        transactions(content, "KES")
