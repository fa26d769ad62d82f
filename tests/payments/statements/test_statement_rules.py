"""Test parsing statements and matching them with claims. The rows are made up, but use real statement layouts."""

from __future__ import annotations

import asyncio
import csv
import io

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.payments.incoming.matching import ClaimedPayment, MatchVerdict, reconcile
from cloudgrpc.core.payments.statements.statement_parser import count_rounded_ids, read_statement
from cloudgrpc.core.payments.transaction_ids import make_key
from cloudgrpc.errors import StatementNotText, StatementTooLong
from cloudgrpc.gateway.actions.payments import statement_files

pytestmark = pytest.mark.quick

MPESA = """\
M-PESA Statement,,,,,,,
Short Code:,600993,,,,,,

Receipt No.,Completion Time,Details,Transaction Status,Paid In,Withdrawn,Balance,Linked Transaction ID
TLA1000001,2026-11-28 09:00:00,Merchant Payment from 0712***001 - JANE,Completed,"1,500.00",,"1,500.00",
TLA1000001,2026-11-28 09:00:00,Pay Merchant Charge,Completed,,-15.00,"1,485.00",
TLA1000002,2026-11-28 09:10:00,Pay Bill from 0712***002 Acc. TLA1000099,Completed,15.00,,"1,500.00",
TLA1000003,2026-11-28 09:20:00,Merchant Payment from 0712***003,Failed,"1,500.00",,"1,500.00",
TLA1000004,2026-11-28 09:30:00,Merchant Payment from 0712***004,Completed,"1,500.00",,"3,000.00",
TLA1000005,2026-11-28 09:40:00,Pay Merchant Reversal,Completed,,"-1,500.00","1,500.00",TLA1000004
TLA1000006,2026-11-28 09:50:00,Pay Bill to 888880 - KPLC,Completed,0.00,"1,500.00",0.00,
TLA1000007,2026-11-28 10:00:00,Merchant Payment from 0712***007,Held,"1,500.00",,"1,500.00",
"""
MPESA_VERDICTS = {
    "tla 100 0001": MatchVerdict.MATCHED,
    # This row's balance equals the claimed amount.
    "TLA1000002": MatchVerdict.OTHER_AMOUNT,
    "TLA1000003": MatchVerdict.FAILED,
    "TLA1000004": MatchVerdict.REVERSED,
    "TLA1000005": MatchVerdict.REVERSED,
    "TLA1000006": MatchVerdict.PAID_OUT,
    "TLA1000007": MatchVerdict.UNCLEAR,
    # A payer entered this ID as their account number.
    "TLA1000099": MatchVerdict.UNCLEAR,
    "TLA100000": MatchVerdict.NOT_FOUND,
}

MPESA_PDF = """\
Receipt No. Completion Time Details Transaction Status Paid In Withdrawn Balance
TLA1000001 2026-11-28 09:00:00 Funds received from -
0712***001 JANE
Completed 1,500.00 1,500.00
TLA1000002 2026-11-28 09:10:00 Funds received from - 0712***002 Completed 15.00 1,500.00
TLA1000003 2026-11-28 09:20:00 Customer Transfer to - 0712***003 Completed -1,500.00 1,500.00
TLA1000004 2026-11-28 09:30:00 Customer Transfer to - 0712***004 Completed 1,500.00 0.00
TLA1000005 2026-11-28 09:40:00 Funds received from - 0712***005 Failed 1,500.00 1,500.00
TLA1000006 2026-11-28 09:50:00 Customer Transfer to - 0712***006 Completed 0.00 1,500.00 1,500.00
"""

WAVE = """\
Horodatage;Identifiant de transaction;Type de transaction;Montant net;Montant brut;Frais;Solde;Devise
2026-11-28 09:00;T_AB2CD3EF41;merchant_payment;1 485;1 500;15;1 485;XOF
2026-11-28 09:10;T_AB2CD3EF42;merchant_payment;1 500;1 515;15;2 985;XOF
2026-11-28 09:20;T_AB2CD3EF43;single_payment;-1 515;-1 500;15;1 500;XOF
2026-11-28 09:30;T_AB2CD3EF44;merchant_payment;1 485;1 500;15;2 985;XOF
2026-11-28 09:40;T_AB2CD3EF44;merchant_payment;-1 485;-1 500;-15;1 500;XOF
2026-11-28 09:50;T_AB2CD3EF45;merchant_payment;1 485;1 500;15;2 985;GMD
"""

ORANGE = """\
Relevé de vos opérations
\t\t\t\t\t\tMontant (XOF)\t\tCommissions (XOF)
N°\tDate\tRéférence\tService\tStatut\tN° de Compte\tDébit\tCrédit\tDébit\tCrédit
1\t28/11/2026\tMP261128.0900.A00001\tMerchant Payment\tSuccès\t771234567\t\t1.500\t15\t
2\t28/11/2026\tMP261128.0910.A00002\tMerchant Payment\tEchec\t771234567\t\t1.500\t\t
3\t28/11/2026\tCI261128.0920.A00003\tCash in\tSuccès\t771234567\t1.500\t\t\t1.500
"""

MTN_WITH_BALANCES = """\
TRANSACTION DATE,TRANS. TYPE,AMOUNT,FEES,BAL BEFORE,BAL AFTER,TO NO.,REF,F_ID
28-Nov-2026,TRANSFER,1500,0,100,1600,233240000001,41000000009,41000000001
28-Nov-2026,TRANSFER,1500,7.5,1600,92.5,233240000002,rent,41000000002
"""

MTN_WITHOUT_SIGNS = """\
Id,Date,Status,Type,From,To,Amount,Balance
41000000001,2026-11-28,Successful,Transfer,FRI:233240000002/MSISDN,FRI:233240000001/MSISDN,1500,1600
41000000002,2026-11-28,Successful,Transfer,FRI:233240000001/MSISDN,FRI:233240000002/MSISDN,1500,100
"""

MESSAGES = """\
TLA1000001 Confirmed.You have received Ksh1,500.00 from JANE 0712345678 on 28/11/26 New M-PESA balance is Ksh9,000.00.
TLA1000002 Confirmed. Ksh1,500.00 paid to NDI DRIVE. on 28/11/26 at 9:10 AM. New M-PESA balance is Ksh1,500.00.
TLA1000003 Confirmed.on 28/11/26 at 9:20 AMKsh15.00 received from 254712345678 JOHN. New Account balance is Ksh1,500.00.

Vous avez recu un transfert de
1 500FCFA du 771234567. Nouveau solde: 30312 FCFA.
ID de la transaction : PP261128.0930.A00004.
Payment received for KES 1500.00 from JOHN. Reference: ID: 41000000009. Transaction ID: 41000000005.
"""


def verdicts(statement, ids, amount=1500, currency="KES"):
    claims = [ClaimedPayment(make_key(claimed_id), amount, currency) for claimed_id in ids]
    findings = reconcile(read_statement(statement, currency, ["024 000 0001"]), claims)
    return {claimed_id: finding.verdict for claimed_id, finding in zip(ids, findings, strict=True)}


@pytest.mark.parametrize(
    ("statement", "currency", "expected"),
    [
        pytest.param(MPESA, "KES", MPESA_VERDICTS, id="M-Pesa"),
        pytest.param(
            MPESA_PDF,
            "KES",
            {
                "TLA1000001": MatchVerdict.MATCHED,
                "TLA1000002": MatchVerdict.OTHER_AMOUNT,
                "TLA1000003": MatchVerdict.PAID_OUT,
                "TLA1000004": MatchVerdict.UNCLEAR,
                "TLA1000005": MatchVerdict.FAILED,
                "TLA1000006": MatchVerdict.PAID_OUT,
            },
            id="M-Pesa's PDF",
        ),
        pytest.param(
            WAVE,
            "XOF",
            {
                "T_AB2CD3EF41": MatchVerdict.MATCHED,
                "T_AB2CD3EF42": MatchVerdict.OTHER_AMOUNT,
                "T_AB2CD3EF43": MatchVerdict.PAID_OUT,
                "T_AB2CD3EF44": MatchVerdict.REVERSED,
                "T_AB2CD3EF45": MatchVerdict.OTHER_CURRENCY,
            },
            id="Wave",
        ),
        pytest.param(
            ORANGE,
            "XOF",
            {
                "mp261128 0900 a00001": MatchVerdict.MATCHED,
                "MP261128.0910.A00002": MatchVerdict.FAILED,
                "CI261128.0920.A00003": MatchVerdict.PAID_OUT,
            },
            id="Orange Money",
        ),
        pytest.param(
            MTN_WITH_BALANCES,
            "GHS",
            {
                "41000000001": MatchVerdict.MATCHED,
                "41000000002": MatchVerdict.PAID_OUT,
                "41000000009": MatchVerdict.UNCLEAR,
                "233240000001": MatchVerdict.UNCLEAR,
            },
            id="MTN with balances",
        ),
        pytest.param(
            MTN_WITHOUT_SIGNS,
            "GHS",
            {"41000000001": MatchVerdict.MATCHED, "41000000002": MatchVerdict.UNCLEAR},
            id="MTN without signs",
        ),
        pytest.param(
            MESSAGES,
            "KES",
            {
                "TLA1000001": MatchVerdict.MATCHED,
                "TLA1000002": MatchVerdict.PAID_OUT,
                "TLA1000003": MatchVerdict.OTHER_AMOUNT,
                "PP261128.0930.A00004": MatchVerdict.OTHER_CURRENCY,
                "41000000009": MatchVerdict.UNCLEAR,
            },
            id="messages",
        ),
        pytest.param(MESSAGES, "XOF", {"PP261128.0930.A00004": MatchVerdict.MATCHED}, id="a message in French"),
    ],
)
def test_claim_matches_only_money_received_under_claimed_id(statement, currency, expected):
    assert verdicts(statement, list(expected), currency=currency) == expected


@pytest.mark.parametrize("delimiter", ";\t|")
@pytest.mark.parametrize("quoting", [csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
def test_statement_resaved_by_french_spreadsheet_gives_same_verdicts(delimiter, quoting):
    french_marks = str.maketrans(",.", "\u202f,")
    saved = io.StringIO()
    writer = csv.writer(saved, delimiter=delimiter, quoting=quoting, lineterminator="\n")
    for row in csv.reader(io.StringIO(MPESA)):
        writer.writerow([cell.translate(french_marks) if cell.endswith(".00") else cell for cell in reversed(row)])
    assert verdicts(f"sep={delimiter}\n{saved.getvalue()}", list(MPESA_VERDICTS)) == MPESA_VERDICTS


@pytest.mark.parametrize(
    ("written", "balance", "expected"),
    [
        ("1,500", "900", MatchVerdict.AMBIGUOUS_AMOUNT),
        ("1.500", "900", MatchVerdict.AMBIGUOUS_AMOUNT),
        ("1,500", "900.50", MatchVerdict.MATCHED),
        ("1.500", "900,50", MatchVerdict.MATCHED),
        ("1.500", "900.50", MatchVerdict.OTHER_AMOUNT),
        ("1'500.00", "", MatchVerdict.MATCHED),
        ("Ksh. 1500/-", "", MatchVerdict.MATCHED),
        ("1500.01", "", MatchVerdict.OTHER_AMOUNT),
        ("15,00", "", MatchVerdict.OTHER_AMOUNT),
        ("1,5,00", "", MatchVerdict.AMBIGUOUS_AMOUNT),
        ("$1500", "", MatchVerdict.OTHER_CURRENCY),
        ("(1500)", "", MatchVerdict.PAID_OUT),
        ("\N{MINUS SIGN}1500", "", MatchVerdict.PAID_OUT),
        ("1500 DR", "", MatchVerdict.PAID_OUT),
    ],
)
def test_amount_matches_only_if_unambiguous(written, balance, expected):
    statement = f"Receipt;Paid In (KES);Balance\nTLA1000001;{written};{balance}"
    assert verdicts(statement, ["TLA1000001"]) == {"TLA1000001": expected}


def test_row_shifted_by_unquoted_commas_does_not_match():
    statement = "Receipt,Paid In,Balance\nTLA1000001,1,500.00,900.00"
    assert verdicts(statement, ["TLA1000001"], amount=1) == {"TLA1000001": MatchVerdict.UNCLEAR}


def test_commission_on_outgoing_payment_does_not_match_with_reversed_columns():
    mirrored = "\n".join("\t".join(reversed(line.split("\t"))) for line in ORANGE.splitlines())
    assert verdicts(mirrored, ["CI261128.0920.A00003"], currency="XOF") == {
        "CI261128.0920.A00003": MatchVerdict.UNCLEAR
    }


def test_payment_reversed_by_linked_row_does_not_match_regardless_of_label():
    statement = MPESA.replace("Pay Merchant Reversal", "Marekebisho")
    assert verdicts(statement, ["TLA1000004"]) == {"TLA1000004": MatchVerdict.REVERSED}


@pytest.mark.parametrize("heading", ["In/Out", "Debit"])
def test_outgoing_payment_marked_only_by_unusual_column_does_not_match(heading):
    statement = f"ID,Amount,{heading}\nTLA1000001,1500,{'1500' if heading == 'Debit' else 'Out'}"
    assert verdicts(statement, ["TLA1000001"]) == {"TLA1000001": MatchVerdict.PAID_OUT}


@pytest.mark.parametrize(
    ("content", "refusal"),
    [
        pytest.param("ID,Amount\n".encode("utf-16-le"), StatementNotText, id="nul"),
        pytest.param(b"a" * 800_000, StatementTooLong, id="bytes"),
        pytest.param(b"a,1\r" * 20_000, StatementTooLong, id="lines"),
    ],
)
def test_non_text_or_oversized_statement_is_rejected(content, refusal):
    with pytest.raises(refusal):
        asyncio.run(statement_files.extract_text(content))


@pytest.mark.parametrize(
    ("written", "expected"), [("500", MatchVerdict.AMBIGUOUS_AMOUNT), ("500 KES", MatchVerdict.MATCHED)]
)
def test_claim_in_former_currency_matches_only_row_naming_that_currency(written, expected):
    claim = ClaimedPayment(make_key("TLA1000001"), 500, "KES", is_in_former_currency=True)
    (finding,) = reconcile(read_statement(f"Transaction ID;Paid In\nTLA1000001;{written}\n", "KES"), [claim])
    assert finding.verdict == expected


def test_overlapping_statements_match_only_if_they_agree():
    assert verdicts(MPESA + MPESA, ["TLA1000001"]) == {"TLA1000001": MatchVerdict.MATCHED}
    other = MPESA.replace('Completed,"1,500.00"', "Completed,150.00")
    assert verdicts(MPESA + other, ["TLA1000001"]) == {"TLA1000001": MatchVerdict.AMBIGUOUS_AMOUNT}


def test_id_claimed_by_two_customers_matches_neither_and_shows_row():
    claims = [ClaimedPayment(make_key("TLA1000001"), amount, "KES", has_rivals=True) for amount in (1500, 2000)]
    first, second = reconcile(read_statement(MPESA, "KES"), claims)
    assert (first.verdict, second.verdict) == (MatchVerdict.CONTESTED, MatchVerdict.OTHER_AMOUNT)
    assert first.entry.line_number == 5
    assert "JANE" in first.entry.text


def test_ids_converted_to_numbers_by_spreadsheet_match_or_count_as_rounded():
    statement = 'ID,Amount\n="041000000001",1500\n41000000002.00,1500\n4.1E+10,1500'
    claims = [ClaimedPayment(make_key(one), 1500, "GHS") for one in ("041000000001", "41000000002", "41000000000")]
    entries = read_statement(statement, "GHS")
    assert [one.verdict for one in reconcile(entries, claims)] == [
        MatchVerdict.MATCHED,
        MatchVerdict.MATCHED,
        MatchVerdict.NOT_FOUND,
    ]
    assert count_rounded_ids(entries) == 1


def _read_transfer(transaction_id, payer, payee):
    statement = f"Id;Type;From;To;Amount;Balance\n{transaction_id};Transfer;{payer};{payee};1500;1600"
    return read_statement(statement, "XAF", ["237670000001"])


@pytest.mark.parametrize(
    "cells",
    [
        ("41000000001.0", "237670000002.0", "237670000001.0"),
        ("41,000,000,001.00", "237,670,000,002.00", "237,670,000,001.00"),
        ("41.000.000.001", "237.670.000.002", "237.670.000.001"),
        ("41\u202f000\u202f000\u202f001,00", "237\u202f670\u202f000\u202f002,00", "237 670 000 001,00"),
        ("4.1000000001E+10", "2.37670000002E+11", "2,37670000001E+11"),
        ("41000000001", "23767000000\uff12", "23767000000\uff11"),
    ],
)
def test_ids_and_phone_numbers_survive_a_spreadsheets_number_format(cells):
    (entry,) = _read_transfer(*cells)
    assert (entry.transaction_id, entry.party_number, entry.kind) == ("41000000001", "237670000002", "received")
    assert count_rounded_ids([entry]) == 0


def test_phone_number_rounded_by_spreadsheet_is_reported():
    (entry,) = _read_transfer("41000000001", "2,3767E+11", "237670000001")
    assert (entry.party_number, count_rounded_ids([entry])) == ("", 1)


@given(st.sampled_from([(MPESA, "TLA1000006"), (MPESA_PDF, "TLA1000006"), (MESSAGES, "TLA1000002")]), st.data())
def test_truncated_or_corrupt_statement_never_matches_outgoing_payment(sample, data):
    statement, paid_out_id = sample
    assert paid_out_id in statement
    start = data.draw(st.integers(0, len(statement)))
    end = data.draw(st.integers(start, len(statement)))
    damaged = statement[start:end] + data.draw(st.text('",;\t\n-.\0', max_size=5))
    assert verdicts(damaged, [paid_out_id]) != {paid_out_id: MatchVerdict.MATCHED}
