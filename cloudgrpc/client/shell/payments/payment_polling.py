"""Wait for a payment to finish, and raise an error if it wasn't paid."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.client.payments import short
from cloudgrpc.client.terminal.countdown import show_countdown
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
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

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.client.payments import PaymentClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

POLL_S = 2.0
WAIT_S = 120
WAITING_MESSAGE = "Waiting for you to confirm (Ctrl-C stops waiting but won't cancel the payment)"
UNCLEAR_MESSAGE = "Checking if you were charged (Ctrl-C stops waiting but won't cancel the payment)"
# Errors that leave the payment's status unknown, so polling continues.
RETRYABLE_ERRORS = (Unavailable, TooSlow, TooMany)


def wait_for(
    payments: PaymentClient, started: pb.PaymentRecord, seconds: float
) -> pb.CheckPaymentStatusResponse | None:
    """Wait up to `seconds` for the payment to finish, and return its latest status.

    Return None if every status request failed. Raises: PaymentLeft on Ctrl-C.
    """
    try:
        with show_countdown(UNCLEAR_MESSAGE if started.is_unclear else WAITING_MESSAGE, seconds):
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
    deadline = clock() + seconds
    latest = None
    while True:
        try:
            latest = check()
        except RETRYABLE_ERRORS:
            pass
        except NotSignedIn:
            # Don't re-raise: the shell would sign in again and retry the command, starting a second purchase.
            return latest
        remaining_s = deadline - clock()
        if (latest and latest.payment.status not in OPEN) or remaining_s <= 0:
            return latest
        pause(min(POLL_S, remaining_s))


def raise_unless_paid(payment: pb.PaymentRecord) -> None:
    """Raise the error that corresponds to the payment's status, unless it has been paid.

    Raises: PaymentRefused, PaymentEnded, PaymentUnclear, PaymentPending.
    """
    if payment.status == PaymentState.FAILED:
        raise PaymentRefused.with_message(f"Payment {short(payment)}: {payment.message}")
    if payment.status in {PaymentState.CANCELLED, PaymentState.REFUNDED}:
        raise PaymentEnded.with_message(f"Payment {short(payment)}: {payment.message}")
    if payment.status in OPEN:
        raise PaymentUnclear(short=short(payment)) if payment.is_unclear else _build_pending_error(payment)


def _build_pending_error(payment: pb.PaymentRecord) -> PaymentPending:
    """Return the error for a pending payment, with a message that explains the next step."""
    short_id = short(payment)
    if payment.mode == TRANSFER and payment.status == PaymentState.PENDING:
        message = f"Payment {short_id} is waiting for you to send the money and submit the transaction ID."
    elif payment.is_gift:
        message = f"Payment {short_id} hasn't been confirmed yet. Once it has, get the gift link with: pay gift"
    else:
        return PaymentPending(short=short_id)
    return PaymentPending.with_message(message, {"short": short_id})
