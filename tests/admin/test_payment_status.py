"""Test the payment status that admins see."""

from __future__ import annotations

import pytest

from cloudgrpc.client.admin.commands import payments
from cloudgrpc.client.terminal import receipt
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("reference", "attention", "expected"),
    [("ref", "wrong amount", "processing"), ("", "no response", "unclear"), ("ref", "", "unclear")],
)
def test_acknowledged_payment_under_review_is_not_listed_as_unclear(reference, attention, expected):
    payment = pb.PaymentRecord(status="processing", is_unclear=True, transaction_ref=reference, attention=attention)
    assert receipt.format_status(payment) == expected


@pytest.mark.parametrize(
    ("fields", "ending"),
    [
        ({"status": "completed", "storage_bytes": 512 * 2**20}, "completed. The customer bought 512.0 MB of storage."),
        ({"status": "completed", "is_gift": True}, "completed. The customer bought a gift voucher."),
        ({"status": "failed", "reason": "unknown to Campay"}, "failed. Reason: unknown to Campay."),
        ({"status": "refunded", "refund_reason": "Bought twice."}, "refunded. Reason: Bought twice."),
        ({"status": "cancelled"}, "cancelled."),
    ],
)
def test_payment_change_is_worded_for_the_admin(capsys, fields, ending):
    payments._print_change(pb.PaymentRecord(status="processing"), pb.PaymentRecord(message="Your storage.", **fields))
    assert capsys.readouterr().out.endswith(f"is now {ending}\n")
