"""Store vouchers.

Redeeming a voucher creates a completed payment, so history, receipts and refunds treat it like any other payment.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.payments import voucher_codes
from cloudgrpc.core.payments.offers import VOUCHER
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import VoucherUnknown, VoucherUsed
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.payments import crediting, payments, plans, text_search
from cloudgrpc.gateway.meta.payments.models import Payment, Voucher

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.payments.offers import StorageOffer
    from cloudgrpc.core.payments.plans import PlanPeriod
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy


# Admins can only list and revoke admin-created vouchers. A gift bought by a customer is revoked by refunding it.
_IS_ADMIN_VOUCHER = ~Voucher.is_revoked & (Voucher.purchase_id == "")


@dataclass(frozen=True)
class VoucherPreview:
    """The effect of redeeming a voucher.

    `periods` are the account's periods after redemption. `former_until_at` is the current expiry time, if it's later
    than the new one.
    """

    voucher: Voucher
    periods: list[PlanPeriod]
    former_until_at: int | None


def add(digests: Sequence[str], offer: StorageOffer, note: str, operator: str) -> list[Voucher]:
    """Create vouchers for an offer. The offer's `amount_xaf` is what each voucher is sold for."""
    names = ("tier_id", "storage_bytes", "days", "price_xaf", "amount_xaf", "currency")
    fields = {name: getattr(offer, name) for name in names} | {"batch_id": new_id()}
    created = [
        Voucher.create(digest=digest, tier_name=offer.name, note=note, created_at=now(), **fields) for digest in digests
    ]
    events.record(kinds.VouchersCreated(tier_name=offer.name, count=len(created)), operator=operator)
    return created


def get_page(after: tuple[int, str] | None, limit: int, search: str = "") -> list[Voucher]:
    """Return a page of vouchers, newest first.

    `after` is the creation time and digest of the last voucher on the previous page. `search` is an ID or ID
    prefix, a whole code, or part of a note or plan name.
    """
    query = Voucher.select().where(_IS_ADMIN_VOUCHER).order_by(Voucher.created_at.desc(), Voucher.digest.desc())
    if search:
        has_text = text_search.contains(Voucher.note, search) | text_search.contains(Voucher.tier_name, search)
        has_code = Voucher.digest == voucher_codes.hash_code(search)
        query = query.where(has_text | has_code | Voucher.digest.startswith(search))
    if after:
        same = (Voucher.created_at == after[0]) & (Voucher.digest < after[1])
        query = query.where((Voucher.created_at < after[0]) | same)
    return list(query.limit(limit))


def count_unused(batch_ids: Sequence[str]) -> dict[str, int]:
    """Return the number of unused vouchers in each of these batches that has any."""
    counts = Voucher.select(Voucher.batch_id, fn.COUNT(Voucher.digest)).group_by(Voucher.batch_id)
    return dict(rows(counts.where(Voucher.batch_id.in_(batch_ids), Voucher.payment_id == "", _IS_ADMIN_VOUCHER)))


def has_unused() -> bool:
    return Voucher.select().where(Voucher.payment_id == "", ~Voucher.is_revoked).exists()


def compute_shortfall_bytes(policy: OvercommitPolicy) -> int:
    """Return how much capacity would be missing if all the admin's unused vouchers were redeemed."""
    unused = Voucher.select(fn.SUM(Voucher.storage_bytes)).where(Voucher.payment_id == "", _IS_ADMIN_VOUCHER)
    return max(0, int(unused.scalar() or 0) - overcommit.compute_sellable_bytes(policy))


def revoke(voucher_id: str, operator: str) -> None:
    """Revoke an unused voucher, identified by its digest prefix. Raises: VoucherUnknown, VoucherUsed."""
    voucher = _lock_by_id(voucher_id)
    if voucher.payment_id:
        raise VoucherUsed
    Voucher.update(is_revoked=True).where(Voucher.digest == voucher.digest).execute()
    events.record(kinds.VoucherRevoked(voucher_id=voucher_id), operator=operator)


def revoke_batch(voucher_id: str, operator: str) -> int:
    """Revoke the unused vouchers that were created together with this one. Return how many. Raises: VoucherUnknown."""
    voucher = _lock_by_id(voucher_id)
    is_unused = (Voucher.batch_id == voucher.batch_id) & (Voucher.payment_id == "") & _IS_ADMIN_VOUCHER
    count: int = Voucher.update(is_revoked=True).where(is_unused).execute()
    if count:
        events.record(kinds.VoucherBatchRevoked(tier_name=voucher.tier_name, count=count), operator=operator)
    return count


def _lock_by_id(voucher_id: str) -> Voucher:
    overcommit.lock_quotas()
    # Digests are hexadecimal, so appending "g" sorts after every digest with this prefix.
    has_id = Voucher.digest.between(voucher_id, f"{voucher_id}g")
    voucher: Voucher | None = Voucher.get_or_none(has_id, _IS_ADMIN_VOUCHER)
    if voucher is None:
        raise VoucherUnknown
    return voucher


def redeem(caller: Caller, digest: str, overcommit_policy: OvercommitPolicy, seller: str) -> Payment:
    """Redeem a voucher by creating and completing a payment for it, and return that payment.

    If this account has already redeemed it, return the earlier payment. `overcommit_policy` is the policy that limits
    the sum of all quotas, and `seller` is the seller text for the receipt.

    Raises: VoucherUnknown, VoucherUsed, SoldOut (for a free voucher, which stays valid).
    """
    overcommit.lock_quotas()
    voucher = _get_usable(caller, digest)
    if voucher.payment_id:
        return payments.get_payment(voucher.payment_id)
    is_prepaid = bool(voucher.purchase_id or voucher.amount_xaf)
    # A renewal reuses the quantity, which is only stored on a gift's purchase, not on the voucher.
    quantity = payments.get_payment(voucher.purchase_id).quantity if voucher.purchase_id else 1
    payments.check_available(
        caller.account_id,
        voucher.storage_bytes,
        voucher.days,
        overcommit_policy,
        is_prepaid=is_prepaid,
        product=(voucher.tier_id, quantity),
    )
    names = ("tier_id", "tier_name", "storage_bytes", "days", "price_xaf", "amount_xaf", "currency")
    payment_id = Payment.create(
        payment_id=new_id(),
        account_id=caller.account_id,
        email=caller.email,
        mode=VOUCHER,
        provider=VOUCHER,
        phone="",
        seller=seller,
        quantity=quantity,
        state=PaymentState.PROCESSING,
        created_at=now(),
        **{name: getattr(voucher, name) for name in names},
    ).payment_id
    if not crediting.complete(payment_id, caller.account_id):
        # The account has just been removed.
        raise VoucherUnknown
    Voucher.update(payment_id=payment_id).where(Voucher.digest == digest).execute()
    if voucher.purchase_id:
        Payment.update(redemption_id=payment_id).where(Payment.payment_id == voucher.purchase_id).execute()
    return payments.get_payment(payment_id)


def preview(caller: Caller, digest: str) -> VoucherPreview:
    """Preview the effect of redeeming a voucher.

    Periods are only returned for an unused, time-limited voucher. Changing tier converts the remaining time, so the
    storage may expire earlier than it would now. In that case the result also includes the current expiry time, as a
    warning.

    Raises: VoucherUnknown, VoucherUsed.
    """
    voucher = _get_usable(caller, digest)
    if voucher.payment_id or not voucher.days:
        return VoucherPreview(voucher, [], None)
    forecast = plans.forecast(caller.account_id, voucher)
    return VoucherPreview(voucher, forecast.periods, forecast.former_until_at)


def _get_usable(caller: Caller, digest: str) -> Voucher:
    """Return the voucher if it's unused or was redeemed by this account."""
    voucher: Voucher | None = Voucher.get_or_none(Voucher.digest == digest, ~Voucher.is_revoked)
    if voucher is None:
        raise VoucherUnknown
    if voucher.purchase_id:
        purchase = payments.get_payment(voucher.purchase_id)
        if purchase.state != PaymentState.COMPLETED:
            raise VoucherUnknown
        # A gift can have several codes, so only its purchase records whether it has been redeemed.
        voucher.payment_id = purchase.redemption_id
    earlier = payments.get_payment(voucher.payment_id) if voucher.payment_id else None
    if earlier and (earlier.account_id != caller.account_id or earlier.state != PaymentState.COMPLETED):
        raise VoucherUsed
    return voucher
