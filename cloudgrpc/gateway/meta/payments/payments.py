"""Change payment states and add purchased storage.

Each change is a single conditional UPDATE that records its event in the same transaction. See
`core.payments.payment_states` for the states.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import Case, ColumnBase, Expression, ModelSelect

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import OVER_QUOTA, OrderPlaced
from cloudgrpc.core.accounts.rate_limit import ceil_seconds
from cloudgrpc.core.payments import payment_ids, reasons
from cloudgrpc.core.payments import payment_states as states
from cloudgrpc.core.payments.offers import TRANSFER, StorageOffer, check_same_terms
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.payments.plans import list_renewable_purchases
from cloudgrpc.core.units import SizeFact
from cloudgrpc.errors import PaymentEnded, PaymentUnknown, RequestIdReused, SoldOut, TooManyPayments
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications, overcommit, rate_limits
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.models import Cluster, Columns, new_id
from cloudgrpc.gateway.meta.payments import crediting, paid_storage, plans
from cloudgrpc.gateway.meta.payments.models import Countdown, JoinedRequest, Payment
from cloudgrpc.gateway.meta.payments.payment_changes import change, record

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.core.payments.payment_numbers import PaymentNumber
    from cloudgrpc.core.payments.plans import PlanPurchase
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy

# The maximum number of requests that can join a payment, in addition to the one that started it.
MAX_JOINED_REQUESTS = 100

JOINED_WAIT_S = 60

# The maximum quota in bytes, well below the column's limit.
MAX_QUOTA = 1 << 60


@dataclass(frozen=True)
class PaymentOrder:
    """A customer's order. `phone` has most of its digits masked, and `mode` is config.Campay.mode."""

    offer: StorageOffer
    mode: str
    provider: str
    phone: str
    request_id: str | None
    sealed_phone: str = ""
    seller: str = ""
    # The payment number that a transfer is sent to.
    place: PaymentNumber | None = None
    # The number that a transfer will come from, or "".
    payer: str = ""


def begin(
    caller: Caller, order: PaymentOrder, overcommit_policy: OvercommitPolicy, rules: Sequence[RateLimit], peer: PeerInfo
) -> tuple[Payment, bool]:
    """Return a payment for this order, and whether it's new.

    A customer can only have one open payment and one open gift per tier, and one payment per `request_id`. If a
    matching payment already exists, it's returned. An open payment with other terms blocks the order. A gift stops
    counting once the customer reports its transfer as sent. `rules` are the rate limits for new payments.

    `overcommit_policy` is the policy that limits the sum of all quotas. A new payment is only recorded as pending. The
    caller must call `mark_requested` before asking Campay to collect the money.

    Raises: RequestIdReused, InvalidField, TooManyPayments, SoldOut.
    """
    overcommit.lock_quotas()
    if existing := _find_retried(caller, order):
        return existing, False
    if existing := _find_open(caller, order):
        check_same_terms(existing, order.offer, existing.quantity)
        _record_joined_request(existing, order.request_id)
        return existing, False
    if wait_us := rate_limits.take(rules):
        raise TooManyPayments(seconds=ceil_seconds(wait_us))
    offer = order.offer
    if offer.is_gift:
        _check_gift_available(caller.account_id, offer.storage_bytes, overcommit_policy)
    else:
        check_available(
            caller.account_id,
            offer.storage_bytes,
            offer.days,
            overcommit_policy,
            product=(offer.tier_id, offer.quantity),
        )
    is_renewable = bool(offer.days) and not offer.is_gift
    # `place` is the seller's payment number, for a customer who sends the money directly instead of through Campay.
    is_transfer = order.place is not None
    if is_renewable and not is_transfer:
        locked(Account.select(Account.account_id).where(Account.account_id == caller.account_id)).execute()
        # Keep the encrypted phone number so that it can be suggested for the renewal.
        plans.remember_payer(caller.account_id, order.provider, order.sealed_phone)
    payment = Payment.create(
        # The ID contains digests of the customer and the offer, so a lost payment can be rebuilt from Campay's history.
        payment_id=payment_ids.generate(new_id(), Cluster.get().cluster_id, caller.email, offer),
        account_id=caller.account_id,
        email=caller.email,
        tier_id=offer.tier_id,
        tier_name=offer.name,
        storage_bytes=offer.storage_bytes,
        price_xaf=offer.price_xaf,
        amount_xaf=offer.amount_xaf,
        currency=offer.currency,
        days=offer.days,
        quantity=offer.quantity,
        is_gift=offer.is_gift,
        seller=order.seller,
        mode=order.mode,
        provider=order.provider,
        phone=order.phone,
        payer=order.payer,
        sealed_phone=order.sealed_phone,
        request_id=order.request_id,
        state=PaymentState.PENDING,
        place_name=order.place.name if order.place else "",
        place_number=order.place.number if order.place else "",
        # The first status check. If the payment is still pending by then, its gateway crashed before contacting Campay.
        look_at=None if order.mode == TRANSFER else now() + states.NEVER_SENT_US,
        created_at=now(),
    )
    record(payment, kinds.PaymentStarted, peer=peer)
    if order.place:
        notifications.add(caller.email, _build_order_notification(offer, order.place))
    return payment, True


def _build_order_notification(offer: StorageOffer, payment_number: PaymentNumber) -> OrderPlaced:
    return OrderPlaced(
        bytes=offer.storage_bytes,
        amount=offer.amount_xaf,
        currency=offer.currency,
        place_name=payment_number.name,
        place_number=payment_number.number,
        holder=payment_number.holder,
        instruction=payment_number.instruction,
    )


def check_available(
    account_id: str,
    storage_bytes: int,
    days: int,
    overcommit_policy: OvercommitPolicy,
    *,
    is_prepaid: bool = False,
    product: tuple[str, int] | None = None,
) -> None:
    """Check that this storage can be sold. Raises: SoldOut.

    Capacity never blocks a voucher that `is_prepaid`, a purchase that only covers files that are already stored, or a
    renewal. `product` is the tier ID and quantity.
    """
    account = Account.get_by_id(account_id)
    quota = account.quota_bytes
    paid = paid_storage.get(account_id)
    # A purchase with `days` replaces the current plan's storage; any other purchase adds to the quota.
    new_quota = quota + storage_bytes - (paid.plan_bytes if days else 0)
    renewable = list_renewable_purchases(paid.timeline, now(), is_over_quota=account.used_bytes > quota)
    is_renewal = bool(days) and any(_is_renewal_of(purchase, storage_bytes, product) for purchase in renewable)
    needs_more_capacity = new_quota > max(quota, account.used_bytes)
    if needs_more_capacity and not is_renewal and not is_prepaid:
        overcommit.check_sale(account_id, new_quota, overcommit_policy)
    if new_quota > MAX_QUOTA:
        raise SoldOut(
            needed=SizeFact(size_bytes=storage_bytes),
            promised=SizeFact(size_bytes=quota),
            limit=SizeFact(size_bytes=MAX_QUOTA),
        )


def _is_renewal_of(earlier: PlanPurchase, storage_bytes: int, product: tuple[str, int] | None) -> bool:
    """Return whether an order is no larger than an earlier purchase, or repeats it after its tier has grown."""
    payment = get_payment(earlier.payment_id)
    return storage_bytes <= earlier.storage_bytes or product == (payment.tier_id, payment.quantity)


def restart_countdown(account_id: str) -> None:
    """Restart the over-quota deletion countdown of a customer who tried to pay, but couldn't because of us."""
    Countdown.delete().where(Countdown.account == account_id, Countdown.kind == OVER_QUOTA).execute()


def _restart_buyers_countdown(payment_id: str) -> None:
    payment = get_payment(payment_id)
    # A gift wouldn't have kept the customer's own files.
    if not payment.is_gift:
        restart_countdown(payment.account_id)


def _check_gift_available(customer_id: str, storage_bytes: int, overcommit_policy: OvercommitPolicy) -> None:
    """Check that a gift's full storage can be sold, on top of the customer's own. Raises: SoldOut."""
    customer = Account.get_by_id(customer_id)
    overcommit.check_sale(
        customer_id, max(customer.quota_bytes, customer.used_bytes) + storage_bytes, overcommit_policy
    )


def find_accepted_offer(caller: Caller, tier_id: str, request_id: str | None) -> StorageOffer | None:
    """Return the offer that this request originally accepted for this tier, or None if there isn't one.

    This gives a retry the same terms as the first attempt, even if the admin has since changed the tier.
    """
    payment = _find_by_request(caller, request_id)
    if payment is None or payment.tier_id != tier_id:
        return None
    return StorageOffer(
        tier_id=tier_id,
        name=payment.tier_name,
        description="",
        storage_bytes=payment.storage_bytes,
        price_xaf=payment.price_xaf,
        amount_xaf=payment.amount_xaf,
        days=payment.days,
        quantity=payment.quantity,
        currency=payment.currency,
        is_gift=payment.is_gift,
    )


def mark_requested(payment_id: str, wait_us: int) -> bool:
    """Move a pending payment to processing.

    Only the caller that gets True may ask Campay to collect the money. If Campay's response isn't recorded within
    `wait_us`, the gateway searches for the payment at Campay.
    """
    return change(
        payment_id,
        Payment.state == PaymentState.PENDING,
        kinds.PaymentRequested,
        state=PaymentState.PROCESSING,
        # Until Campay's response is recorded, we can't know whether it received the request.
        is_unclear=True,
        look_at=now() + wait_us,
    )


def record_reference(
    payment_id: str,
    reference: str,
    ussd_code: str,
    wait_us: int,
    *,
    peer: PeerInfo | None = None,
    operator: str = "",
) -> bool:
    """Record Campay's reference for a payment.

    Return False if the payment already has a reference or another payment has this one. The gateway polls Campay for
    the result after `wait_us`. If an admin entered the reference manually, `peer` is the caller and `operator` is
    the admin key's name.

    A reference only means that Campay accepted the request, not that the customer has paid. The customer can dial
    `ussd_code` to approve the payment.
    """
    if _is_reference_taken(reference):
        return False
    return change(
        payment_id,
        Payment.reference.is_null(),
        kinds.PaymentReferenced,
        peer=peer,
        operator=operator,
        reference=reference,
        ussd_code=ussd_code,
        is_unclear=False,
        # Clear the reason why the payment was unclear, but keep the reason why it failed.
        reason=Case(None, [(Payment.state == PaymentState.FAILED, Payment.reason)], ""),
        # Clear the admin review flag and schedule the next poll.
        attention="",
        look_at=now() + wait_us,
    )


def mark_rejected(payment_id: str, reason: reasons.PaymentFailureReason) -> bool:
    """Record that Campay rejected the collection request.

    Return False unless the payment was still waiting for Campay's response (`is_unclear`). A payment that was cancelled
    in the meantime stays cancelled.
    """
    is_changed = change(
        payment_id,
        Payment.reference.is_null()
        & Payment.state.in_([PaymentState.PROCESSING, PaymentState.CANCELLED])
        & Payment.is_unclear,
        kinds.PaymentFailed,
        state=state_unless_cancelled(PaymentState.FAILED),
        is_unclear=False,
        reason=reason,
        # No money can arrive, so stop polling Campay.
        look_at=None,
    )
    if is_changed and not reasons.is_customers_fault(reason):
        _restart_buyers_countdown(payment_id)
    return is_changed


def mark_unclear(payment_id: str, reason: str) -> bool:
    """Record that it's unknown whether Campay received the request, so the gateway searches for it there.

    `reason` is shown to the customer. Return False if Campay's response has been recorded in the meantime.
    """
    is_unclear = Payment.reference.is_null() & Payment.is_unclear
    is_changed = change(
        payment_id,
        is_unclear,
        kinds.PaymentUnclearEvent,
        reason=reason,
        # Make the next check with Campay due immediately.
        look_at=now(),
    )
    if is_changed:
        _restart_buyers_countdown(payment_id)
    return is_changed


def fail_if_unsent(payment_id: str) -> bool:
    """Mark a stale pending payment as failed, because its gateway crashed before contacting Campay."""
    is_changed = change(
        payment_id,
        # A direct transfer never goes to Campay: it's pending while the customer sends the money.
        (Payment.mode != TRANSFER)
        & (Payment.state == PaymentState.PENDING)
        & (Payment.created_at <= now() - states.NEVER_SENT_US),
        kinds.PaymentFailed,
        state=PaymentState.FAILED,
        reason=reasons.PaymentNeverSent(),
        look_at=None,
    )
    if is_changed:
        _restart_buyers_countdown(payment_id)
    return is_changed


def record_transaction_details(payment_id: str, operator_reference: str, fee_cents: int | None) -> None:
    """Store the mobile network's transaction ID, and Campay's fee if it's known."""
    details: Columns = {Payment.operator_reference: operator_reference}
    payment = get_payment(payment_id)
    # A new transaction ID means that money has moved, which an admin who has closed the payment can't have known.
    if operator_reference != payment.operator_reference and not payment.attention:
        details[Payment.attention_coded] = ""
    if fee_cents is not None:
        details[Payment.fee_cents] = fee_cents
    Payment.update(details).where(Payment.payment_id == payment_id).execute()


def complete(payment_id: str) -> bool:
    """Complete a payment that Campay's record confirms, and add its storage exactly once.

    Return False if the storage has already been added or the account has been deleted.
    """
    return crediting.complete(payment_id, get_payment(payment_id).account_id)


def fail(payment_id: str, reason: reasons.PaymentFailureReason) -> bool:
    """Record that Campay reported a payment as failed.

    If Campay later reports success, the storage will still be added.
    """
    return change(
        payment_id,
        Payment.state == PaymentState.PROCESSING,
        kinds.PaymentFailed,
        state=PaymentState.FAILED,
        is_unclear=False,
        reason=reason,
        # Clear the admin review flag, and keep polling slowly in case of a late success.
        attention="",
        look_at=now() + states.SLOW_POLL_US,
    )


def flag(payment_id: str, review_reason: reasons.PaymentReviewReason, *, is_fallback: bool = False) -> bool:
    """Flag a payment for admin review. Return False if it was already flagged for this reason.

    That includes a flag that an admin resolved by closing the payment, who might otherwise return the money twice.
    With `is_fallback`, a payment that's already flagged keeps its existing, more specific reason.
    """
    if _was_closed_for(get_payment(payment_id), review_reason):
        return False
    # `attention` is the current reason for review, or "" if there is none.
    needs_flag = Payment.attention == "" if is_fallback else Payment.attention != str(review_reason)
    return change(
        payment_id,
        Payment.state.in_(states.CREDITABLE) & needs_flag,
        kinds.PaymentFlagged,
        attention=review_reason,
    )


def _was_closed_for(payment: Payment, review_reason: reasons.PaymentReviewReason) -> bool:
    if payment.attention or not (payment.reason and payment.reason_coded and payment.attention_coded):
        return False
    is_closed = json.loads(payment.reason_coded)["code"] == reasons.ClosedByAdmin.code
    return bool(is_closed and json.loads(payment.attention_coded) == review_reason.serialize())


def clear_flag(payment_id: str) -> None:
    """Clear the review flag, because Campay's record is correct and shows the payment as still pending.

    Payments that have been open for too long stay flagged.
    """
    can_clear = (Payment.attention != "") & (Payment.created_at > now() - states.GIVE_UP_US)
    Payment.update(attention="").where((Payment.payment_id == payment_id) & can_clear).execute()


def flag_unknown_to_campay(payment_id: str) -> bool:
    """Flag a payment that's unknown to Campay for review, unless it's too recent to be listed there."""
    if get_payment(payment_id).created_at > now() - states.UNKNOWN_AFTER_US:
        return False
    return flag(payment_id, reasons.UnknownToCampay())


def cancel(caller: Caller, payment_id: str, peer: PeerInfo) -> Payment:
    """Cancel a payment for the customer. If the money arrives later, the storage will still be added.

    Raises: PaymentUnknown, PaymentEnded.
    """
    payment = get_own_payment(caller, payment_id)
    # To avoid a deadlock, lock the account before the payment, as `crediting.complete` does.
    locked(Account.select(Account.account_id).where(Account.account_id == caller.account_id)).execute()
    cancelled = change(
        payment_id,
        Payment.state.in_(states.CANCELLABLE),
        kinds.PaymentCancelled,
        peer=peer,
        state=PaymentState.CANCELLED,
        # A pending payment was never sent to Campay, so there's nothing to poll for.
        look_at=Case(None, [(Payment.state == PaymentState.PENDING, None)], Payment.look_at),
    )
    payment = Payment.get_by_id(payment.payment_id)
    if not cancelled and payment.state != PaymentState.CANCELLED:
        raise PaymentEnded(status_=payment.state)
    # The customer's claim to have paid by transfer may have extended their plan past its expiry, so recalculate it.
    if payment.claimed_at and payment.days:
        plans.settle(payment.account_id)
    return payment


def schedule_check_now(payment_id: str) -> None:
    """Make the gateway check a payment with Campay in the next maintenance run."""
    Payment.update(look_at=now()).where(
        (Payment.payment_id == payment_id) & Payment.state.in_(states.CREDITABLE)
    ).execute()


def take_due(mode: str, interval_us: int, limit: int) -> list[str]:
    """Return the IDs of the payments that the caller must now check with Campay.

    Each payment goes to only one caller, because this function also schedules its next check. If this is the final
    check, an unfinished payment is flagged for admin review.

    `mode` is the mode of this gateway's Campay account, which can't see payments made in other modes. `interval_us` is
    the polling interval for a new payment. The interval grows as the payment ages.
    """
    if not _is_any_due(now()):
        return []
    current_time = now()
    # `look_at` is when a payment's next check is due, and `looks` counts its checks so far.
    query = Payment.select().where((Payment.look_at <= current_time) & (Payment.mode == mode)).order_by(Payment.look_at)
    due = list(locked(query.limit(limit)))
    for payment in due:
        has_failed = payment.state == PaymentState.FAILED
        wait_us = states.poll_delay_us(
            _compute_polling_age_us(payment, current_time), payment.looks, interval_us, has_failed=has_failed
        )
        check_at = None if wait_us is None else current_time + wait_us
        Payment.update(looks=Payment.looks + 1, look_at=check_at).where(
            Payment.payment_id == payment.payment_id
        ).execute()
        if wait_us is None:
            _flag_if_unresolved(payment, reasons.ResultOverdue())
    return [payment.payment_id for payment in due]


def give_up_on_other_modes(mode: str, limit: int) -> None:
    """Flag old payments from other modes for review, and stop scheduling checks for them.

    `mode` is that of this gateway's Campay account, such as "production", which can't see payments in other modes.
    """
    if not _is_any_due(now()):
        return
    # Use the confirmed time, so that a wrong clock can't make the gateway give up early.
    is_overdue = Payment.created_at <= confirmed_now() - states.GIVE_UP_US
    query = Payment.select().where((Payment.look_at <= now()) & (Payment.mode != mode) & is_overdue)
    for payment in list(locked(query.limit(limit))):
        Payment.update(look_at=None).where(Payment.payment_id == payment.payment_id).execute()
        if payment.state == PaymentState.PENDING:
            fail_if_unsent(payment.payment_id)
        _flag_if_unresolved(payment, reasons.ModeMismatch(mode=payment.mode))


def _compute_polling_age_us(payment: Payment, current_time: int) -> int:
    """Return a payment's age at `current_time`.

    The age stays below `GIVE_UP_US` unless `confirmed_now` agrees, so that a wrong clock can't make the gateway give up
    on the payment.
    """
    # `confirmed_now` is 0 while the clock isn't trusted, so the capped age wins.
    confirmed_age_us = confirmed_now() - payment.created_at
    capped_age_us = min(current_time - payment.created_at, states.GIVE_UP_US - 1)
    return int(max(confirmed_age_us, capped_age_us))


def _flag_if_unresolved(payment: Payment, review_reason: reasons.PaymentReviewReason) -> None:
    """Ask an admin to review a payment that will no longer be polled, if its result is still unknown."""
    if payment.state == PaymentState.PROCESSING or payment.is_unclear:
        flag(payment.payment_id, review_reason, is_fallback=True)


def get_payment(payment_id: str) -> Payment:
    """Return the payment with this ID. Raises: PaymentUnknown."""
    payment: Payment | None = Payment.get_or_none(Payment.payment_id == payment_id)
    if payment is None:
        raise PaymentUnknown
    return payment


def get_own_payment(caller: Caller, payment_id: str) -> Payment:
    """Return one of the caller's payments. Raises: PaymentUnknown, including if it's someone else's."""
    payment = get_payment(payment_id)
    if payment.account_id != caller.account_id:
        raise PaymentUnknown
    return payment


def find_for_webhook(payment_id: str, reference: str) -> Payment | None:
    """Find the payment that a webhook refers to by our ID, falling back to Campay's reference."""
    by_id = Payment.get_or_none(Payment.payment_id == payment_id, Payment.mode != TRANSFER)
    return by_id or (Payment.get_or_none(Payment.reference == reference) if reference else None)


def get_quota(account_id: str) -> int:
    return int(Account.get_by_id(account_id).quota_bytes)


def _find_by_request(caller: Caller, request_id: str | None) -> Payment | None:
    """Return the payment that this request started or joined."""
    if not request_id:
        return None
    started: Payment | None = Payment.get_or_none(account_id=caller.account_id, request_id=request_id)
    joined = None if started else JoinedRequest.get_or_none(account_id=caller.account_id, request_id=request_id)
    return get_payment(joined.payment_id) if joined else started


def _record_joined_request(payment: Payment, request_id: str | None) -> None:
    """Record that a purchase request reused this open payment instead of starting its own.

    Otherwise, retrying the request after the payment has finished would start a new one.
    """
    if not request_id:
        return
    if JoinedRequest.select().where(JoinedRequest.payment == payment.payment_id).count() >= MAX_JOINED_REQUESTS:
        raise TooManyPayments(seconds=JOINED_WAIT_S)
    JoinedRequest.create(account_id=payment.account_id, request_id=request_id, payment=payment.payment_id)


def _find_retried(caller: Caller, order: PaymentOrder) -> Payment | None:
    """Return the payment from an earlier attempt at this request, if any. Raises: RequestIdReused."""
    payment = _find_by_request(caller, order.request_id)
    if payment and (payment.tier_id, payment.is_gift) != (order.offer.tier_id, order.offer.is_gift):
        raise RequestIdReused
    return payment


def _find_open(caller: Caller, order: PaymentOrder) -> Payment | None:
    """Return the caller's open payment for this tier, whether it's paid through Campay or by transfer.

    Campay can't continue a payment from another of its modes. One that a crash left unsent is marked as failed and not
    returned.
    """
    is_own = Payment.account_id == caller.account_id
    matches_product = is_same_product(order.offer.tier_id, is_gift=order.offer.is_gift)
    query = Payment.select().where(is_own, matches_product, Payment.state.in_(states.OPEN))
    if order.mode != TRANSFER:
        query = query.where(Payment.mode.in_([order.mode, TRANSFER]))
    return next((payment for payment in list(query) if not fail_if_unsent(payment.payment_id)), None)


def is_same_product(tier_id: str, *, is_gift: bool) -> Expression:
    """Return an SQL condition for payments that buy the same thing. A customer can only have one open per mode.

    It excludes gifts whose transfer the customer has reported as sent (which sets `transaction_key`), so that someone
    can buy gifts for both parents in one evening.
    """
    is_of_tier = Payment.tier_id == tier_id
    if is_gift:
        return is_of_tier & Payment.is_gift & Payment.transaction_key.is_null()
    return is_of_tier & ~Payment.is_gift


def _is_reference_taken(reference: str) -> bool:
    return bool(rows(Payment.select(Payment.payment_id).where(Payment.reference == reference)))


def state_unless_cancelled(state: PaymentState) -> ColumnBase:
    """Return an SQL expression that sets a payment to `state`, but leaves a cancelled payment cancelled."""
    return Case(None, [(Payment.state == PaymentState.CANCELLED, PaymentState.CANCELLED)], state)


@prepared.exists
def _is_any_due(current_time: int) -> ModelSelect[Payment]:
    """Check whether any payment is due to be polled. This is cheap enough for every maintenance run."""
    return Payment.select(Payment.payment_id).where(Payment.look_at <= current_time).limit(1)
