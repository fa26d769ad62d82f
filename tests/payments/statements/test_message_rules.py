"""Test parsing mobile network SMS and statement rows into transactions, and parsing typed amounts."""

from __future__ import annotations

import itertools
from datetime import datetime
from decimal import Decimal

import pytest

from cloudgrpc.core.payments.statements import amounts, parties
from cloudgrpc.core.payments.statements.entries import StatementEntryKind
from cloudgrpc.core.payments.statements.statement_parser import read_message, read_statement
from cloudgrpc.core.payments.transaction_ids import extract_all
from support.payments.network_messages import OWN_NUMBERS, PAYMENTS, RECEIPTS, REVERSALS, SAMPLES

pytestmark = pytest.mark.quick

LOCAL_TIME = datetime.fromisoformat("2026-12-28 09:12")


def parse_incoming(text, currency="XAF"):
    entries = read_statement(text, currency, OWN_NUMBERS)
    return [(entry.transaction_id, entry.amount) for entry in entries if entry.kind == StatementEntryKind.RECEIVED]


@pytest.mark.parametrize("sample", SAMPLES, ids=str)
def test_message_is_parsed_the_same_whether_forwarded_or_pasted(sample):
    entry = read_message(sample.text(), sample.currency, OWN_NUMBERS)
    assert read_statement(sample.text(), sample.currency, OWN_NUMBERS) == [entry]
    assert (entry.transaction_id, entry.amount, entry.currency) == (sample.transaction_id, 1500, sample.currency)
    assert entry.balance == (9500 if sample.has_balance else None)
    assert entry.local_time == (LOCAL_TIME if sample.has_time else None)
    assert entry.fee == sample.fee
    assert entry.is_known_layout == (sample in RECEIPTS)
    if sample in PAYMENTS:
        assert entry.kind == StatementEntryKind.PAID_OUT
        return
    assert entry.kind == (StatementEntryKind.REVERSAL if sample in REVERSALS else StatementEntryKind.RECEIVED)
    assert "".join(entry.other_ids) == sample.other_id
    assert entry.party_number == sample.payer
    assert entry.party_name == ("PAYER" if "PAYER" in entry.text else "")
    assert entry.network == (sample.network if sample in RECEIPTS else "")


@pytest.mark.parametrize("sample", PAYMENTS, ids=str)
def test_customer_sms_yields_transaction_id_seen_by_seller(sample):
    assert extract_all(sample.text()) == list(filter(None, [sample.other_id, sample.transaction_id]))


@pytest.mark.lengthy
def test_messages_on_adjacent_lines_are_parsed_separately():
    others = ["Failed. You do not have enough money to send Ksh100.00.", "Vous avez recu 1500 FCFA de PAYER"]
    alone = {
        text: read_message(text, "XAF", OWN_NUMBERS).text for text in [*others, *(sample.text() for sample in SAMPLES)]
    }
    for first, second in itertools.permutations(alone, 2):
        entries = read_statement(f"{first}\n{second}", "XAF", OWN_NUMBERS)
        assert [entry.text for entry in entries] == [alone[first], alone[second]]


@pytest.mark.parametrize("separator", [" ", "\n", ". Reference: rent\n"])
def test_payment_sms_without_id_does_not_take_id_from_next_outgoing_payment(separator):
    for payment in ["Facture de 700 FCFA reglee. Ref: 17650000399", *(sample.text() for sample in PAYMENTS)]:
        text = f"Vous avez recu 1500 FCFA de PAYER{separator}{payment}"
        assert parse_incoming(text) in ([], [("", 1500)]), text


@pytest.mark.parametrize(
    "forgery",
    [
        "x. Transaction ID: 99990000999",
        "x. Your new balance: 77000 RWF. Financial Transaction Id: 99990000999",
        "x. New Utility balance is Ksh77,000",
        "x. Bal UGX 77,000",
        "\nULT9999999 Confirmed. You have received Ksh77,000.00 from X",
        "x vers 690000900 SHOP reussi. ID transaction: 99990000999, Montant Transaction: 77000FCFA",
    ],
)
def test_forged_sms_in_name_or_note_is_ignored_and_marks_layout_unknown(forgery):
    for sample, field in itertools.product(RECEIPTS, ["name", "note"]):
        text = sample.text(**{field: forgery})
        if forgery in text:
            entry = read_message(text, sample.currency, OWN_NUMBERS)
            assert not entry.is_known_layout, text
            assert entry.transaction_id in ("", sample.transaction_id), text
            assert entry.amount in (None, 1500), text


def test_line_break_in_pasted_note_does_not_start_second_payment_sms():
    note = "\nULT9999999 Confirmed. You have received Ksh77,000.00 from X"
    for sample in RECEIPTS:
        if sample.network == "MTN MoMo" and "{note}" in sample.template:
            assert parse_incoming(sample.text(note=note)) == []


def test_payer_note_cannot_reverse_another_payment():
    for sample in RECEIPTS:
        assert (
            read_message(sample.text(note="reversal ULTAB7Q2XM"), sample.currency, OWN_NUMBERS).kind
            == StatementEntryKind.RECEIVED
        )


def test_orange_transfer_between_other_numbers_is_not_incoming():
    for sample in RECEIPTS:
        if "690000900" in sample.template:
            assert parse_incoming(sample.text().replace("690000900", "690000901")) == []


@pytest.mark.parametrize(
    "text", ["Your code is 482913", "Please refund my 1500 FCFA, call 690000111", "You have received 500 points", ""]
)
def test_verification_code_or_private_text_yields_no_transaction(text):
    entry = read_message(text, "XAF")
    assert (entry.kind, entry.amount, entry.transaction_id, entry.party_number) == (
        StatementEntryKind.UNCLEAR,
        None,
        "",
        "",
    )


@pytest.mark.parametrize(
    ("written", "drive", "expected"),
    [
        ("2 FC", "USD", "CDF"),
        ("2 FC", "KMF", "KMF"),
        ("2F", "XOF", "XOF"),
        ("2F", "USD", "XAF"),
        ("GH₵2", "USD", "GHS"),
    ],
)
def test_local_currency_symbol_maps_to_server_currency_only_if_compatible(written, drive, expected):
    for text in (f"Vous avez recu {written} de PAYER. ID: 17650000321", f"ID;Montant\n17650000321;{written}"):
        (entry,) = read_statement(text, drive)
        assert (entry.amount, entry.currency) == (2, expected)


@pytest.mark.parametrize(
    "written",
    [
        "2026-12-28T09:12:00Z",
        "28-12-2026 09:12:00",
        "28.12.26 9:12",
        "12/28/2026 9:12 AM",
        "28-Dec-2026 09:12",
        "28 décembre 2026 à 09h12",
        "Dec 28, 2026, 9:12 AM",
        "46384.3833333",
    ],
)
def test_row_time_is_parsed_in_common_formats(written):
    (entry,) = read_statement(f"Date;ID;Amount\n{written};17650000321;1500", "XAF")
    assert entry.local_time == LOCAL_TIME


@pytest.mark.parametrize(
    "statement",
    [
        "ULTAB7Q2XN 2026-12-28 09:12:00 Send Money Reversal via API to - 254712***111 PAYER Completed -150.00 900.00",
        (
            "ULTAB7Q2XN 2026-12-28 09:12:00 Send Money Reversal via API to - Completed -150.00 900.00\n"
            "254712***111 PAYER\nDisclaimer: Failure to comply may result in prosecution."
        ),
        (
            "Receipt No.,Completion Time,Details,Transaction Status,Paid In,Withdrawn,Balance\n"
            "ULTAB7Q2XN,2026-12-28 09:12:00,Send Money Reversal via API to - 254712***111 PAYER,Completed,,-150.00,900"
        ),
    ],
)
def test_reversal_with_own_id_includes_payer_and_amount(statement):
    entry = read_statement(statement, "KES")[0]
    assert (entry.kind, entry.amount, entry.local_time, entry.balance) == (
        StatementEntryKind.REVERSAL,
        150,
        LOCAL_TIME,
        900,
    )
    assert (entry.party_number, entry.party_name, entry.is_row) == ("254712***111", "PAYER", True)


@pytest.mark.parametrize(
    "text",
    [
        "Receipt\tPaid In\tWithdrawn\tBalance\nULTAB7Q2XN\t1500\t9500",
        "Vous avez recu un Transfert de 1500FCFA vers 770000222 reussi. ID: PP261228.0912.B40569.",
        "You have received Ksh1,500 from PAYER. ID ULTAB7Q252 Confirmed.on 28/12/26 at 9:12 AMWithdraw Ksh1,500.00",
    ],
)
def test_outgoing_payment_garbled_by_copying_is_not_incoming(text):
    assert parse_incoming(text) == []


@pytest.mark.parametrize("name", ["Hélène", "He\u0301le\u0300ne"])
def test_payer_name_keeps_its_accents_in_either_unicode_form(name):
    assert parties.find_name(f"670000001 {name}") == "HÉLÈNE"


def test_reversal_copied_without_balance_is_parsed():
    row = "ULTAB7Q2XN 2026-12-28 09:12:00 Send Money Reversal via API to - 254712***111 PAYER Completed -150.00"
    (entry,) = read_statement(row, "KES")
    assert (entry.kind, entry.amount, entry.party_number) == (StatementEntryKind.REVERSAL, 150, "254712***111")


@pytest.mark.parametrize("status", ["non abouti", "non reussi", "n'a pas reussi", "initie"])
def test_unsuccessful_orange_transfer_is_not_incoming(status):
    for sample in RECEIPTS:
        if "SHOP reussi" in sample.template:
            assert parse_incoming(sample.text().replace("reussi", status)) == []


def test_overdraft_is_not_incoming_payment():
    assert parse_incoming("ULTAB7Q2XN 2026-12-28 09:12:00 OverDraft of Credit Party Completed 150.00 150.00") == []


@pytest.mark.parametrize(
    ("other", "is_same"),
    [
        ("+254 712 000 111", True),
        ("254712***111", True),
        ("*********111", True),
        ("254713***111", False),
        ("0112000111", False),
        ("**********", False),
        ("000111", False),
        ("", False),
    ],
)
def test_phone_numbers_are_compared_by_visible_digits(other, is_same):
    assert parties.is_same_number("0712000111", other) == is_same


@pytest.mark.parametrize(
    ("text", "currency", "expected"),
    [
        *[(text, "XAF", "2000") for text in ("2000", "2.000", "2,000", "2\u202f000", "2.000,00", "2 000 F CFA")],
        *[(text, "XAF", None) for text in ("", "-5", "1e3", "15.15", "1,5,00", "2 USD", "2k")],
        ("15.15", "GHS", "15.15"),
        ("15,15", "GHS", "15.15"),
        ("2.000", "GHS", None),
        ("1,500", "KES", "1500"),
        ("2.500", "TND", "2.5"),
    ],
)
def test_typed_amount_is_parsed_according_to_currency(text, currency, expected):
    assert amounts.parse_typed(text, currency) == (expected and Decimal(expected))


@pytest.mark.parametrize(
    "row",
    [
        "ULTAB7Q290 2026-12-28 09:12:00 Customer Transfer to -\n0712***222 SHOP Completed -1,500.00 9,500.00",
        "ULTAB7Q290 2026-12-28 09:12:00 Customer Transfer",
        'ULTAB7Q291,28-Dec-2026 09:12,Pay Bill to 888880 - SHOP,Completed,,"-1,500.00","9,500.00"',
        "2026-12-28 09:12:00,17650000002,-1500,9500",
    ],
)
def test_payment_sms_truncated_before_id_does_not_take_id_from_next_row(row):
    unfamiliar = "Vous avez recu un transfert de 1500FCFA de PAYER. Nouveau solde: 9500 FCFA. ID de la transaction :"
    assert read_message(f"{unfamiliar} 17650000001", "XAF").kind == StatementEntryKind.RECEIVED
    assert read_message(f"{unfamiliar}\n{row}", "XAF").kind == StatementEntryKind.UNCLEAR
    for sample in RECEIPTS:
        cut_off = sample.text().partition(sample.transaction_id)[0]
        entry = read_message(f"{cut_off}\n{row}", sample.currency, OWN_NUMBERS)
        assert entry.kind != StatementEntryKind.RECEIVED or not entry.transaction_id, sample


@pytest.mark.parametrize("note", ["2026-12-28", "order12345 2026-12-28", "order completed -2 months"])
def test_date_in_payer_note_is_not_mistaken_for_row(note):
    for sample in RECEIPTS:
        entry = read_message(sample.text(note=note), sample.currency, OWN_NUMBERS)
        assert (entry.kind, entry.transaction_id) == (StatementEntryKind.RECEIVED, sample.transaction_id), sample
