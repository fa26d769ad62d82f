"""Test buying storage without a gateway: choosing a tier, looking up payments, polling and the countdown."""

from __future__ import annotations

import pytest

from cloudgrpc.client.payments import find_by_prefix
from cloudgrpc.client.shell.payments.checkout import PurchaseOptions, detect_network, parse_tier_choice
from cloudgrpc.client.shell.payments.payment_polling import poll, raise_unless_paid
from cloudgrpc.client.terminal import countdown
from cloudgrpc.client.terminal.money import describe_mode
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.errors import (
    CloudError,
    Exit,
    GatewayUnreachable,
    PaymentEnded,
    PaymentRefused,
    PaymentUnknown,
    SessionEnded,
    TierUnknown,
    UsageWrong,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

OFFERS = pb.GetStorageTiersResponse(
    mode="production", tiers=[pb.StorageTier(tier_id="starter"), pb.StorageTier(tier_id="2")]
)
KNOWN_PAYMENTS = [pb.PaymentRecord(payment_id=digits * 4) for digits in ("3f9c2a17", "3f9c2a18", "deadbeef")]


class FakePollingClock:
    """A fake clock that only advances when `pause` is called."""

    def __init__(self) -> None:
        self.now_s = 0.0

    def pause(self, seconds: float) -> None:
        self.now_s += seconds

    def poll(self, answers: list[str | CloudError], seconds: float) -> str:
        """Poll until the payment finishes or time runs out. Return the last status received, or "" if none."""
        responses = iter(answers)

        def check() -> pb.CheckPaymentStatusResponse:
            answer = next(responses)
            if isinstance(answer, CloudError):
                raise answer
            return pb.CheckPaymentStatusResponse(payment=pb.PaymentRecord(status=answer))

        reply = poll(check, seconds, lambda: self.now_s, self.pause)
        return reply.payment.status if reply else ""


@pytest.fixture
def clock() -> FakePollingClock:
    return FakePollingClock()


def test_payment_is_polled_every_two_seconds_until_finished(clock: FakePollingClock) -> None:
    assert clock.poll(["pending", "processing", "completed"], 120) == "completed"
    assert clock.now_s == 4


def test_polling_continues_while_gateway_is_briefly_unreachable(clock: FakePollingClock) -> None:
    unreachable = GatewayUnreachable(address="x")
    assert clock.poll([unreachable, "processing", unreachable, "failed"], 120) == "failed"


def test_polling_times_out_with_last_known_status(clock: FakePollingClock) -> None:
    assert clock.poll(["processing"] * 99, 5) == "processing"
    assert clock.now_s == 5
    assert FakePollingClock().poll([GatewayUnreachable(address="x")] * 99, 5) == ""


def test_session_expiry_during_polling_does_not_start_second_purchase(clock: FakePollingClock) -> None:
    assert clock.poll(["processing", SessionEnded()], 120) == "processing"


@pytest.mark.parametrize(
    ("status", "is_unclear", "exit_code", "words"),
    [
        ("failed", False, Exit.NOT_NOW, "No money."),
        ("cancelled", False, Exit.NOT_NOW, "No money."),
        ("processing", False, Exit.TOO_SLOW, "been confirmed yet"),
        ("processing", True, Exit.TOO_SLOW, "Don't pay again"),
    ],
)
def test_unpaid_payment_raises_error_with_matching_exit_code(
    status: str, is_unclear: bool, exit_code: int, words: str
) -> None:
    payment = pb.PaymentRecord(payment_id="3f9c2a17" * 4, status=status, is_unclear=is_unclear, message="No money.")
    with pytest.raises(CloudError, match=words) as caught:
        raise_unless_paid(payment)
    assert caught.value.exit_code == exit_code
    assert "3f9c2a17" in str(caught.value)
    if not is_unclear and exit_code == Exit.NOT_NOW:
        assert isinstance(caught.value, PaymentRefused | PaymentEnded)


def test_completed_payment_raises_no_error() -> None:
    raise_unless_paid(pb.PaymentRecord(status="completed"))


@pytest.mark.parametrize(
    ("left_s", "clock"), [(120, "2:00"), (119.6, "2:00"), (61, "1:01"), (9.2, "0:09"), (-3, "0:00")]
)
def test_countdown_shows_minutes_and_seconds(left_s: float, clock: str) -> None:
    assert countdown.format_line("Waiting", left_s, 80) == f"Waiting {clock}"


def test_countdown_line_never_wraps() -> None:
    for width in range(1, 40):
        assert len(countdown.format_line("Waiting for your confirmation", 90, width)) < max(width, len("0:00") + 2)


def test_tier_is_chosen_by_number_or_id() -> None:
    assert parse_tier_choice(OFFERS, "1").tier_id == "starter"
    assert parse_tier_choice(OFFERS, "2").tier_id == "2"
    assert parse_tier_choice(OFFERS, "Starter").tier_id == "starter"
    for typed in ("0", "3", "-1", "gold", "²"):
        with pytest.raises(TierUnknown):
            parse_tier_choice(OFFERS, typed)


def test_usage_error_lists_all_missing_purchase_options() -> None:
    with pytest.raises(UsageWrong) as caught:
        PurchaseOptions(None, None, None, is_confirmed=False).check(OFFERS)
    assert [option for option in ("--tier", "starter", "--phone", "--yes") if option not in str(caught.value)] == []
    PurchaseOptions("starter", None, "670000001", is_confirmed=True).check(OFFERS)


def test_mobile_network_is_detected_from_number() -> None:
    assert detect_network("237670000001") == "mtn_momo"
    assert detect_network("237690000001") == "orange_money"


def test_payment_is_found_by_id_prefix() -> None:
    assert find_by_prefix("DEADBE", KNOWN_PAYMENTS) is KNOWN_PAYMENTS[2]
    assert find_by_prefix("3f9c2a18", KNOWN_PAYMENTS) is KNOWN_PAYMENTS[1]
    for prefix, error_class in (("3f9c2a1", UsageWrong), ("deadb", UsageWrong), ("", UsageWrong)):
        with pytest.raises(error_class):
            find_by_prefix(prefix, KNOWN_PAYMENTS)
    with pytest.raises(PaymentUnknown):
        find_by_prefix("abcdef", KNOWN_PAYMENTS)


def test_money_is_formatted_with_thousands_separator() -> None:
    assert format_money(1500, "XAF") == "1,500 XAF"


def test_mode_description_is_empty_only_in_production() -> None:
    assert describe_mode("production", 2500) == ""
    assert "10 XAF" in describe_mode("demo", 10)
    assert "no money is charged" in describe_mode("sandbox", 10)
