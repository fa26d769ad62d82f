"""Tests for how a Campay transaction record affects a payment, and when the gateway polls Campay again."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.payments.offers import DESCRIPTIONS, compute_charge_xaf, describe_state
from cloudgrpc.core.payments.payment_states import (
    CREDITABLE,
    GIVE_UP_US,
    OPEN,
    CampayRecord,
    ExpectedCampayRecord,
    PaymentState,
    PaymentVerdict,
    evaluate_record,
    poll_delay_us,
)

pytestmark = pytest.mark.quick

SECOND = 1_000_000
EXPECTED = ExpectedCampayRecord("reference", "a" * 32, 500)
RECORD = CampayRecord("reference", "a" * 32, 500, "XAF", "SUCCESSFUL")


@pytest.mark.parametrize(
    ("status", "verdict"),
    [
        ("SUCCESSFUL", PaymentVerdict.COMPLETE),
        ("FAILED", PaymentVerdict.FAIL),
        ("PENDING", PaymentVerdict.WAIT),
        ("odd", PaymentVerdict.FOREIGN),
    ],
)
def test_matching_record_verdict_follows_its_status(status: str, verdict: PaymentVerdict) -> None:
    assert evaluate_record(EXPECTED, replace(RECORD, status=status))[0] is verdict


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        ({"reference": "another"}, "reference is different"),
        ({"external_reference": "b" * 32}, "different payment"),
        ({"external_reference": ""}, "different payment"),
        ({"amount_xaf": 499}, "499 XAF instead of 500 XAF"),
        ({"amount_xaf": 501}, "is 501 XAF"),
        ({"amount_xaf": None}, "isn't a whole number"),
        ({"currency": "EUR"}, "'EUR'"),
        ({"currency": "xaf"}, "'xaf'"),
    ],
)
@pytest.mark.parametrize("status", ["SUCCESSFUL", "FAILED", "PENDING"])
def test_mismatched_record_is_never_trusted(changed: dict[str, object], words: str, status: str) -> None:
    verdict, reason = evaluate_record(EXPECTED, replace(RECORD, status=status, **changed))  # type: ignore[arg-type]
    assert verdict is PaymentVerdict.FOREIGN
    assert words in str(reason)


@given(st.integers(0, 2 * GIVE_UP_US), st.integers(0, 10_000))
def test_polling_backs_off_and_stops_after_72_hours(age: int, looks: int) -> None:
    wait = poll_delay_us(age, looks)
    assert (wait is None) == (age >= GIVE_UP_US)
    if wait is not None:
        assert wait in (5 * SECOND, 30 * SECOND, 900 * SECOND)
        later = poll_delay_us(age + wait, looks + 1)
        assert later is None or later >= wait


def test_polling_runs_every_5_s_twelve_times_then_every_30_s_then_every_15_minutes() -> None:
    age, waits = 0, []
    for poll_count in range(12 + 118 + 3):
        wait = poll_delay_us(age, poll_count)
        assert wait is not None
        waits.append(wait // SECOND)
        age += wait
    assert waits[:12] == [5] * 12
    assert waits[12:130] == [30] * 118
    assert waits[130:] == [900] * 3


def test_failed_payment_is_polled_rarely() -> None:
    assert [poll_delay_us(age, 0, has_failed=True) for age in (0, 60 * SECOND, GIVE_UP_US)] == [900 * SECOND] * 2 + [
        None
    ]


def test_open_and_creditable_states_exclude_completed_and_refunded() -> None:
    settled = {PaymentState.COMPLETED, PaymentState.REFUNDED}
    assert not settled & {*OPEN, *CREDITABLE}
    assert set(PaymentState) - settled - {PaymentState.PENDING} == set(CREDITABLE)


@pytest.mark.parametrize(("mode", "charged"), [("production", 500), ("demo", 10), ("sandbox", 10), ("", 500)])
def test_demo_and_sandbox_charge_small_amount_and_production_charges_full_price(mode: str, charged: int) -> None:
    assert compute_charge_xaf(500, mode, 10) == charged
    assert compute_charge_xaf(5, mode, 10) == 5


@pytest.mark.parametrize("is_unclear", [False, True])
@pytest.mark.parametrize("state", PaymentState)
def test_every_payment_state_has_description(state: PaymentState, is_unclear: bool) -> None:
    if is_unclear and f"unclear {state}" not in DESCRIPTIONS:
        return
    description = describe_state(state, is_unclear=is_unclear, reason="no", storage_bytes=1 << 20, ussd_code="*126#")
    assert description.endswith(".")
    assert "{" not in description
