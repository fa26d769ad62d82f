"""Tests for parsing Campay responses of any shape: amounts, rejections, messages and transaction histories."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.payments.payment_states import CampayHistoryEntry
from cloudgrpc.errors import AmountRefused, PaymentRefused, PhoneWrong
from cloudgrpc.gateway.integrations.campay.responses import (
    extract_message,
    find_error_code,
    find_payment,
    parse_history,
    parse_record,
    parse_reference,
    parse_rounded_down,
    parse_transactions,
    parse_whole_xaf,
    to_error,
)
from cloudgrpc.gateway.integrations.campay.sandbox_scenarios import SCENARIOS, format_table, get_scenario
from cloudgrpc.gateway.integrations.campay.webhook import is_signed, sign_claims

pytestmark = pytest.mark.quick

JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=20,
)
PAYMENT_ID = "5d0c7c1e111142228333123456789abc"


@pytest.mark.parametrize("told", [10, 10.0, "10", "10.00", " 10 ", "10.0"])
def test_amount_is_parsed_in_every_format_campay_uses(told: object) -> None:
    assert parse_whole_xaf(told) == 10


@pytest.mark.parametrize(
    "told",
    [
        10.5,
        "10.50",
        "10,00",
        "",
        None,
        True,
        -10,
        "-10",
        "1e3",
        float("nan"),
        float("inf"),
        [10],
        "ten",
        "\u0661\u0660",
    ],
)
def test_invalid_or_fractional_amount_parses_as_none(told: object) -> None:
    assert parse_whole_xaf(told) is None


def test_fractional_balance_is_rounded_down() -> None:
    assert [parse_rounded_down(value) for value in (1234.75, "1234.75", 1234, "-0.5")] == [1234, 1234, 1234, -1]
    assert [parse_rounded_down(value) for value in ("much", None, "NaN", "1e999999999", "Infinity")] == [None] * 5


@pytest.mark.parametrize(
    "body",
    [
        {"error_code": "ER101", "message": "Invalid phone number"},
        {"message": "ER101: Invalid phone number"},
        {"message": "wrong (er101)"},
        {"ER101": "Invalid phone number"},
        {"errors": [{"deep": {"deeper": ["no", "\nER101"]}}]},
        ["ER101"],
        "ER101",
    ],
)
def test_error_code_is_found_anywhere_in_body(body: Any) -> None:
    assert find_error_code(body, "") == "ER101"


def test_error_code_is_found_in_non_json_but_not_inside_longer_words() -> None:
    assert find_error_code(None, "<h1>ER301</h1>") == "ER301"
    for text in ("ER1011", "TIMER101", "ER999", "ER 101", "0ER1010"):
        assert find_error_code({"message": text}, "") == ""


def test_each_error_code_maps_to_its_exception() -> None:
    kinds = {"ER101": PhoneWrong, "ER102": PhoneWrong, "ER201": AmountRefused, "ER301": PaymentRefused}
    assert {code: type(to_error(code, "no")) for code in kinds} == kinds
    assert type(to_error("", "no")) is PaymentRefused


def test_error_message_is_one_short_line_without_phone_or_secrets() -> None:
    text = "Number +237 670 00 00 01 (237670000001)\r\nof app-pass-Word\x1b[31m is wrong. " + "x" * 1000
    message = extract_message({"status": "error", "message": text}, "", ["app-pass-Word"])
    assert message.startswith("Number 23767*****01 (23767*****01) of … [31m is wrong")
    assert len(message) <= 160
    assert message.isprintable()


def test_error_message_strips_html_tags_and_reports_missing_reason() -> None:
    assert extract_message(None, "<html><h1>Bad Gateway</h1></html>") == "Bad Gateway"
    assert extract_message({}, "{}") == extract_message(None, "") == "no reason given"


@pytest.mark.lengthy
@given(JSON)
def test_parsers_handle_arbitrary_json(body: Any) -> None:
    assert extract_message(body, "").isprintable()
    assert find_error_code(body, "") in {"", "ER101", "ER102", "ER201", "ER301"}
    record, entries = parse_record(body), parse_history(body)
    assert record is None or (record.reference and record.status)
    assert find_payment(entries or [], PAYMENT_ID) is None or PAYMENT_ID in str(body)
    assert parse_whole_xaf(body) is None or isinstance(body, int | float | str)
    assert isinstance(parse_reference(body), str)


def test_record_parsing_accepts_valid_and_rejects_malformed_bodies() -> None:
    body = {
        "reference": "r-1",
        "external_reference": PAYMENT_ID,
        "status": "FAILED",
        "amount": "10.00",
        "currency": "XAF",
    }
    record = parse_record({**body, "reason": "The payer 237670000001\ndeclined"})
    assert record is not None
    assert (record.reference, record.external_reference, record.amount_xaf) == ("r-1", PAYMENT_ID, 10)
    assert record.reason == "The payer 23767*****01 declined"
    for missing in ("reference", "status"):
        assert parse_record({key: value for key, value in body.items() if key != missing}) is None
    assert parse_record([body]) is None


def test_payment_lookup_prefers_external_reference_over_description() -> None:
    entries: list[dict[str, Any]] = [
        {"reference_uuid": "described", "description": f"Starter, payment {PAYMENT_ID}."},
        {"reference_uuid": "named", "external_reference": PAYMENT_ID, "description": None},
    ]
    assert find_payment(entries, PAYMENT_ID) == "named"
    assert find_payment(entries[:1], PAYMENT_ID) == "described"
    assert find_payment([{"reference": "old", "external_reference": PAYMENT_ID}], PAYMENT_ID) == "old"


@pytest.mark.parametrize(
    "words", [f"x{PAYMENT_ID}", f"{PAYMENT_ID}0", f"{PAYMENT_ID}-2", f"a-{PAYMENT_ID}", PAYMENT_ID.upper(), ""]
)
def test_payment_lookup_ignores_id_inside_longer_word(words: str) -> None:
    assert (
        find_payment([{"reference_uuid": "other", "description": words, "external_reference": words}], PAYMENT_ID)
        is None
    )
    assert find_payment([{"reference_uuid": "other", "description": "", "external_reference": ""}], "") is None


def test_sandbox_number_table_lists_every_scenario() -> None:
    text = "\n".join(format_table())
    assert all(scenario.words in text for scenario in SCENARIOS.values())
    assert sorted(SCENARIOS) == list(range(1, 24))
    assert get_scenario("237690000013") is SCENARIOS[13]
    assert get_scenario("237670000099") is get_scenario("237677777711")  # neither number is in the table


@pytest.mark.parametrize("key", ["k", "a-key-as-long-as-campay-makes-them", "x" * 64, "y" * 200])
def test_signature_is_valid_only_for_its_own_key(key: str) -> None:
    signature = sign_claims({"iat": 1}, key)
    assert is_signed(signature, key)
    assert not is_signed(signature, key + "x")
    assert not is_signed(signature, "")
    assert not is_signed(sign_claims({"iat": 1}, ""), "")


def test_history_parsing_extracts_our_payment_ids() -> None:
    payment_id = "0123456789abcdef" * 2
    entries = [
        {"reference_uuid": "r1", "external_reference": payment_id, "amount": "500.00", "status": "SUCCESSFUL"},
        {"reference": "r2", "description": f"CloudGrpc Starter, payment {payment_id}", "datetime": "2026-11-23"}
        | {"phone_number": "237670000001", "operator": "MTN"},
        {"reference": "r3", "external_reference": "another shop", "amount": 0.5},
        {"external_reference": payment_id},
    ]
    assert parse_transactions(entries) == [
        CampayHistoryEntry("r1", payment_id, 500, "SUCCESSFUL"),
        CampayHistoryEntry(
            "r2", payment_id, None, "", 1_795_392_000_000_000, "23767*****01", "mtn_momo", "CloudGrpc Starter"
        ),
        CampayHistoryEntry("r3", "", None, ""),
    ]


@pytest.mark.parametrize(
    ("net", "fee_cents"), [("490.00", 1000), (499.95, 5), (500, 0), ("501", None), (None, None), ("1e999", None)]
)
def test_fee_is_amount_minus_net_amount(net: object, fee_cents: int | None) -> None:
    body = {"reference": "r", "status": "SUCCESSFUL", "amount": "500.00", "operator_reference": "MP260729.1716.C73941"}
    record = parse_record(body | {"app_amount": net})
    assert record
    assert (record.fee_cents, record.operator_reference) == (fee_cents, "MP260729.1716.C73941")


@pytest.mark.parametrize(
    ("description", "is_ours"),
    [("CloudGrpc Starter, payment 0123", True), ("None", True), ("payout", False)],
)
def test_history_recognises_a_uuid_unless_another_program_sent_it(description: str, is_ours: bool) -> None:
    payment_id = "0123456789ab4def8123456789abcdef"
    entry = {
        "reference": "r1",
        "external_reference": "01234567-89AB-4DEF-8123-456789ABCDEF",
        "description": description,
    }
    assert find_payment([entry], payment_id) == "r1"
    assert [listed.payment_id for listed in parse_transactions([entry])] == [payment_id if is_ours else ""]
