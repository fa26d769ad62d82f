"""Wait for a payment to finish, and raise an error if it wasn't paid."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.client.payments import short
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import OPEN, State
from cloudgrpc.errors import (
    NotSignedIn,
    PaymentEnded,
    PaymentLeft,
    PaymentPending,
    PaymentRefused,
    PaymentUnclear,
    TooMany,
    TooSlow,
    Unavailable,
)
from cloudgrpc.terminal.countdown import counting_down

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.client.payments import Payments
    from cloudgrpc.pb import cloud_storage_pb2 as pb

POLL_S = 2.0
WAIT_S = 120
WAITING = "Waiting for you to confirm (Ctrl-C stops waiting but won't cancel the payment)"
UNCLEAR = "Checking if you were charged (Ctrl-C stops waiting but won't cancel the payment)"
# Errors that leave the payment's status unknown, so polling continues.
STATUS_UNKNOWN = (Unavailable, TooSlow, TooMany)


def wait_for(payments: Payments, started: pb.PaymentRecord, seconds: float) -> pb.CheckPaymentStatusResponse | None:
    """Wait up to `seconds` for the payment to finish, and return its latest status.

    Return None if every status request failed. Raises: PaymentLeft on Ctrl-C.
    """
    try:
        with counting_down(UNCLEAR if started.is_unclear else WAITING, seconds):
            return poll(lambda: payments.check(started.payment_id), seconds, time.monotonic, time.sleep)
    except KeyboardInterrupt:
        how = (
            "is still being checked, so don't pay again"
            if started.is_unclear
            else "is still in progress, and the storage will be added once it's confirmed"
        )
        raise PaymentLeft(how=f"payment {short(started)} {how}", which=f" --payment-id {short(started)}") from None


def poll(
    check: Callable[[], pb.CheckPaymentStatusResponse],
    seconds: float,
    clock: Callable[[], float],
    pause: Callable[[float], None],
) -> pb.CheckPaymentStatusResponse | None:
    """Call `check` until the payment finishes or `seconds` have passed, and always at least once.

    Return the latest status, or None if every call failed.
    """
    ends_at = clock() + seconds
    newest = None
    while True:
        try:
            newest = check()
        except STATUS_UNKNOWN:
            pass
        except NotSignedIn:
            # Don't re-raise: the shell would sign in again and retry the command, starting a second purchase.
            return newest
        left_s = ends_at - clock()
        if (newest and newest.payment.status not in OPEN) or left_s <= 0:
            return newest
        pause(min(POLL_S, left_s))


def raise_unless_paid(payment: pb.PaymentRecord) -> None:
    """Raise the error that corresponds to the payment's status, unless it has been paid.

    Raises: PaymentRefused, PaymentEnded, PaymentUnclear, PaymentPending.
    """
    if payment.status == State.FAILED:
        raise PaymentRefused.told(f"Payment {short(payment)}: {payment.message}")
    if payment.status in {State.CANCELLED, State.REFUNDED}:
        raise PaymentEnded.told(f"Payment {short(payment)}: {payment.message}")
    if payment.status in OPEN:
        raise PaymentUnclear(short=short(payment)) if payment.is_unclear else _pending_error(payment)


def _pending_error(payment: pb.PaymentRecord) -> PaymentPending:
    """Return the error for a pending payment, with a message that explains the next step."""
    short_id = short(payment)
    if payment.mode == TRANSFER and payment.status == State.PENDING:
        words = f"Payment {short_id} is waiting for you to send the money and submit the transaction ID."
    elif payment.is_gift:
        words = f"Payment {short_id} hasn't been confirmed yet. Once it has, get the gift link with: pay gift"
    else:
        return PaymentPending(short=short_id)
    return PaymentPending.told(words, {"short": short_id})
