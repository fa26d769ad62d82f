"""List, find, check and cancel the user's own payments."""

from __future__ import annotations

import uuid
from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.client.session import CALL_TIMEOUT_S
from cloudgrpc.core.payments.payment_ids import SHORT_ID_DIGITS
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
from cloudgrpc.errors import PaymentUnknown, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.client.session import Gateway, Session

# Minimum number of payment ID digits that a user must type.
MIN_ID_DIGITS = 6

FULL_ID_DIGITS = 32
PAGE = 200


class PaymentClient:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._service = session.gateway.payments

    def pages(self, wanted: int = 0) -> Iterator[list[pb.PaymentRecord]]:
        """Yield pages of payments, newest first, up to `wanted` payments in total (0 for all)."""
        request = pb.GetPaymentHistoryRequest(session_token=self._session.token, limit=min(wanted or PAGE, PAGE))
        return paging.limit_items(
            (page.payments for page in paging.iter_pages(self._session, self._service.GetPaymentHistory, request)),
            wanted,
        )

    def all(self) -> Iterator[pb.PaymentRecord]:
        return (payment for page in self.pages() for payment in page)

    def resolve_id(self, id_prefix: str | None) -> str:
        """Expand a prefix to a full payment ID. For None, return the newest payment's ID.

        Raises: PaymentUnknown, UsageWrong.
        """
        if id_prefix is None:
            newest = next(iter(next(self.pages(1))), None)
            if newest is None:
                raise PaymentUnknown.with_message("You don't have any payments yet.")
            return newest.payment_id
        # Full IDs are validated by the gateway.
        return id_prefix if len(id_prefix) >= FULL_ID_DIGITS else find_by_prefix(id_prefix, self.all()).payment_id

    def list_pending(self) -> list[pb.PaymentRecord]:
        """Return the pending payments. Raises: PaymentUnknown if there are none."""
        pending = [payment for payment in self.all() if payment.status in OPEN]
        if not pending:
            raise PaymentUnknown.with_message("You don't have any pending payments.")
        return pending

    def find_newest_unused_gift(self) -> pb.PaymentRecord:
        """Return the newest paid gift that hasn't been redeemed. Raises: PaymentUnknown if there is none."""
        for payment in self.all():
            if payment.is_gift and payment.status == PaymentState.COMPLETED and not payment.is_gift_used:
                return payment
        raise PaymentUnknown.with_message("You don't have any paid gifts waiting to be redeemed.")

    def check(self, payment_id: str) -> pb.CheckPaymentStatusResponse:
        """Return the current status of a payment. Raises: PaymentUnknown, and other gateway errors."""
        request = pb.CheckPaymentStatusRequest(session_token=self._session.token, payment_id=payment_id)
        return self._session.call(self._service.CheckPaymentStatus, request)

    def cancel(self, payment_id: str) -> pb.PaymentRecord:
        """Cancel a payment, and return its new state. Raises: PaymentUnknown, PaymentEnded."""
        request = pb.CancelPaymentRequest(session_token=self._session.token, payment_id=payment_id)
        return self._session.call(self._service.CancelPayment, request).payment

    def claim(self, payment_id: str, text: str, payer: str = "") -> pb.PaymentRecord:
        """Submit the transaction for a manual transfer and return the updated payment.

        `text`: the transaction ID or the whole SMS.
        """
        request = pb.ClaimPaymentRequest(
            session_token=self._session.token, payment_id=payment_id, text=text, payer=payer
        )
        return self._session.call(self._service.ClaimPayment, request).payment

    def forecast(self, tier_id: str, quantity: int) -> pb.OrderForecast:
        """Return what an order for time-limited storage would provide. Raises: TierUnknown, NotSelling."""
        request = pb.GetStorageTiersRequest(
            session_token=self._session.token, forecast_tier_id=tier_id, forecast_quantity=quantity
        )
        return self._session.call(self._service.GetStorageTiers, request).forecast

    def issue_gift_voucher(self, payment_id: str) -> pb.IssueGiftVoucherResponse:
        """Return the code and the link of a paid gift. Raises: PaymentUnknown, NoGiftToSend, VoucherUsed."""
        request = pb.IssueGiftVoucherRequest(session_token=self._session.token, payment_id=payment_id)
        return self._session.call(self._service.IssueGiftVoucher, request)

    def preview(self, code: str) -> pb.PreviewVoucherResponse:
        """Return what redeeming a voucher would do. Raises: VoucherUnknown, VoucherUsed, TooManyTries."""
        request = pb.PreviewVoucherRequest(session_token=self._session.token, code=code)
        return self._session.call(self._service.PreviewVoucher, request)

    def redeem(self, code: str) -> pb.PaymentRecord:
        """Redeem a voucher, and return its payment. Raises: VoucherUnknown, VoucherUsed, TooManyTries, SoldOut."""
        request = pb.RedeemVoucherRequest(session_token=self._session.token, code=code)
        return self._session.call(self._service.RedeemVoucher, request).payment


def tiers(gateway: Gateway, token: str, timeout_s: float = CALL_TIMEOUT_S) -> pb.GetStorageTiersResponse:
    """Return the tiers on sale. `token` is the user's session token, or "" for public data only."""
    request = pb.GetStorageTiersRequest(session_token=token)
    return gateway.call(gateway.payments.GetStorageTiers, request, timeout_s)


def is_without_purchases(offer: pb.GetStorageTiersResponse) -> bool:
    """Return whether the server sells no storage and none of the user's storage was purchased."""
    return offer.has_no_shop and not any(source.payment_id for source in offer.sources)


def build_order(
    session: Session, tier: pb.StorageTier, provider: str, phone: str, quantity: int = 1, *, is_gift: bool = False
) -> pb.InitiatePaymentRequest:
    """Build an idempotent purchase request: resending it doesn't charge the customer again.

    The amount and size in `tier` must be the totals for the whole quantity.
    """
    return pb.InitiatePaymentRequest(
        session_token=session.token,
        tier_id=tier.tier_id,
        provider=provider,
        phone_number=phone,
        request_id=uuid.uuid4().hex,
        expected_amount_xaf=tier.amount_xaf,
        expected_storage_bytes=tier.storage_bytes,
        expected_days=tier.days,
        currency=tier.currency,
        quantity=quantity,
        is_gift=is_gift,
    )


def find_by_prefix(id_prefix: str, payments: Iterable[pb.PaymentRecord]) -> pb.PaymentRecord:
    """Return the only payment whose ID starts with `id_prefix`. Raises: PaymentUnknown, UsageWrong."""
    start = id_prefix.strip().lower()
    if len(start) < MIN_ID_DIGITS:
        raise UsageWrong(
            reason=f"{id_prefix!r} is too short for a payment ID; enter at least {MIN_ID_DIGITS} characters"
        )
    matches = list(islice((payment for payment in payments if payment.payment_id.startswith(start)), 2))
    if not matches:
        raise PaymentUnknown.with_message(f"Payment {start} wasn't found.")
    if len(matches) > 1:
        raise UsageWrong(reason=f"more than one payment ID starts with {start}; enter more characters")
    return matches[0]


def short(payment: pb.PaymentRecord) -> str:
    return payment.payment_id[:SHORT_ID_DIGITS]
