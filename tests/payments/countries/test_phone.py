"""Test parsing mobile numbers in different formats, and detecting their mobile network."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.config import Payments
from cloudgrpc.core.payments.phone import check_network, get_network, looks_mistyped, mask, normalise, parse_prefix
from cloudgrpc.errors import OperatorWrong, PhoneWrong

pytestmark = pytest.mark.quick

PREFIXES = {"mtn_momo": Payments().mtn_prefixes, "orange_money": Payments().orange_prefixes}
DIGITS = st.from_regex(r"6[0-9]{8}", fullmatch=True, alphabet="0123456789")


@pytest.mark.parametrize(
    "typed",
    [
        "237670000001",
        "+237670000001",
        "00237670000001",
        "670000001",
        "+237 6 70 00 00 01",
        "(237) 670-000-001",
        "6.70.00.00.01",
        " 670 000 001 ",
        "237\u00a0670\u202f000\u202f001",
        "+237/670/000/001",
        "\u202a+237 670\u2011000\u2011001\u202c",
        "\u200e\uff0b237\u200b670\u2013000\u2212001\ufeff",
        "tel:+237670000001",
    ],
)
def test_common_phone_formats_normalise_to_same_number(typed: str) -> None:
    assert normalise(typed) == "237670000001"


@pytest.mark.parametrize(
    "typed",
    [
        "",
        "67000000",
        "6700000011",
        "+33612345678",
        "67000000a",
        "٦٧٠٠٠٠٠٠١",
        "237237670000001",
        "++237670000001",
        "670000001; DROP",
        "6" * 5000,
        "+",
        "237",
    ],
)
def test_invalid_phone_number_is_rejected(typed: str) -> None:
    with pytest.raises(PhoneWrong, match=r"^phone_number: "):
        normalise(typed)


@given(DIGITS, st.sampled_from(["", "237", "+237", "00237", "+237 "]))
def test_normalising_accepts_any_country_code_format_and_is_idempotent(local: str, code: str) -> None:
    number = normalise(code + local)
    assert number == "237" + local
    assert normalise(number) == number


@pytest.mark.parametrize(
    ("local", "operator"),
    [
        *((f"{first}0000001"[:9], "mtn_momo") for first in ("670", "679", "650", "654", "680", "683")),
        *(
            (f"{first}0000001"[:9], "orange_money")
            for first in ("690", "699", "655", "659", "686", "689", "640", "649")
        ),
    ],
)
def test_prefix_determines_mobile_network(local: str, operator: str) -> None:
    assert get_network("237" + local, PREFIXES) == operator


@pytest.mark.parametrize("local", ["660000001", "684000001", "685000001", "222000001", "639000001"])
def test_unknown_network_is_rejected_without_revealing_full_number(local: str) -> None:
    with pytest.raises(PhoneWrong) as caught:
        get_network("237" + local, PREFIXES)
    assert local not in str(caught.value)


def test_wrong_network_error_names_correct_network() -> None:
    with pytest.raises(OperatorWrong, match="is an Orange Money number, not an MTN MoMo number") as caught:
        check_network("237690000001", "mtn_momo", PREFIXES)
    assert "237690000001" not in str(caught.value)
    check_network("237690000001", "orange_money", PREFIXES)


@given(DIGITS)
def test_masked_number_hides_five_digits(local: str) -> None:
    hidden = mask("237" + local)
    assert len(hidden) == 12
    assert hidden.count("*") >= 5
    assert hidden[:5] + hidden[-2:] == ("237" + local)[:5] + local[-2:]


@pytest.mark.parametrize("told", ["654-650", "65-650", "6-"])
def test_prefix_range_with_mismatched_bounds_is_rejected(told: str) -> None:
    if told == "6-":
        assert parse_prefix(told) == parse_prefix("6")
        return
    with pytest.raises(ValueError, match=told):
        parse_prefix(told)


@pytest.mark.parametrize(
    ("country", "mistyped", "plausible"),
    [
        ("CM", ["670 00 00 0", "70000001", "6700000011", "23767000000", "+23767000000"], ["670000001", "123456", ""]),
        ("KE", ["0712 000 90", "07120009000"], ["0712000900", "5123456", "+237670000001", "Paybill 247247"]),
        ("SN", ["77 123 45 6"], ["77 123 45 67", "10005 00001 12345678901 23"]),
    ],
)
def test_payment_number_looks_mistyped_if_one_digit_from_mobile_number(country, mistyped, plausible):
    assert [number for number in mistyped + plausible if looks_mistyped(number, country)] == mistyped
