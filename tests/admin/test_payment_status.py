"""Test the payment status that admins see."""

from __future__ import annotations

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.terminal import receipt

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("reference", "attention", "expected"),
    [("ref", "wrong amount", "processing"), ("", "no response", "unclear"), ("ref", "", "unclear")],
)
def test_acknowledged_payment_under_review_is_not_listed_as_unclear(reference, attention, expected):
    payment = pb.PaymentRecord(status="processing", is_unclear=True, transaction_ref=reference, attention=attention)
    assert receipt.format_status(payment) == expected
