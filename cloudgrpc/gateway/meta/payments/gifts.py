"""Issue vouchers to customers who have bought a gift.

A gift consists of two payments. The purchase carries the customer's money and receipt, but adds no storage. The
redemption has no amount, and adds the storage to the account that redeems the voucher. Only the purchase row determines
whether the gift can still be redeemed: it must be completed and have no `redemption_id`. A refund therefore revokes the
voucher without updating the voucher's own row.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import NoGiftToSend, VoucherUsed
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments import payments
from cloudgrpc.gateway.meta.payments.models import Payment, Voucher

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller


@dataclass(frozen=True)
class UnredeemedGift:
    purchase: Payment
    has_code: bool


def list_unredeemed(account_id: str) -> list[UnredeemedGift]:
    """Return the gifts that an account has paid for and that no one has redeemed, oldest first."""
    is_unredeemed = Payment.is_gift & (Payment.state == PaymentState.COMPLETED) & (Payment.redemption_id == "")
    purchases = Payment.select().where(Payment.account_id == account_id, is_unredeemed).order_by(Payment.created_at)
    return [
        UnredeemedGift(purchase, Voucher.select().where(Voucher.purchase_id == purchase.payment_id).exists())
        for purchase in purchases
    ]


def issue_voucher(caller: Caller, payment_id: str, digest: str) -> bool:
    """Register a code, given by its digest, for a gift that the caller has paid for.

    Return False if the code is already registered. A gift gets a second code if the gateway's digest key has been
    replaced. Either code works, but the gift can only be redeemed once.

    Raises: PaymentUnknown, NoGiftToSend, VoucherUsed.
    """
    overcommit.lock_quotas()
    purchase = payments.get_own_payment(caller, payment_id)
    if not purchase.is_gift or purchase.state != PaymentState.COMPLETED:
        raise NoGiftToSend
    if purchase.redemption_id:
        raise VoucherUsed
    if Voucher.select().where(Voucher.digest == digest).exists():
        return False
    Voucher.create(
        digest=digest,
        purchase_id=payment_id,
        tier_id=purchase.tier_id,
        tier_name=purchase.tier_name,
        storage_bytes=purchase.storage_bytes,
        days=purchase.days,
        price_xaf=purchase.price_xaf,
        # The purchase already accounts for the money, so the redemption must have no amount.
        amount_xaf=0,
        currency=purchase.currency,
        note="",
        created_at=now(),
    )
    return True
