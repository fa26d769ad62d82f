"""Serve PaymentService: buying storage with mobile money."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.grpc.services import older_shells
from cloudgrpc.api.grpc.services import payment_serializers as views
from cloudgrpc.core.units import format_size, rfc3339
from cloudgrpc.meta.payments.plans import Source
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.payments.claims import Claims
    from cloudgrpc.actions.payments.gifts import Gifts
    from cloudgrpc.actions.payments.payments import Payments
    from cloudgrpc.actions.payments.shop import Shop
    from cloudgrpc.core.payments.offers import Offer
    from cloudgrpc.meta.accounts.accounts import Caller


class PaymentService:
    def __init__(self, payments: Payments, shop: Shop, claims: Claims, gifts: Gifts) -> None:
        self._gifts = gifts
        self._shop = shop
        self._claims = claims
        self._payments = payments

    async def GetStorageTiers(
        self, request: pb.GetStorageTiersRequest, caller: Caller | None
    ) -> pb.GetStorageTiersResponse:
        """Return the tiers for sale, plus a signed-in caller's quota, quota sources and plan to renew.

        `waiting_bytes` is the size of the files the caller wants to add, and `needed_bytes` is the extra quota needed
        to store them. `is_freeing_enough` means that enabling SetAutoFree would free enough space without a purchase.
        """
        settings = await self._payments.settings()
        older_shells.check_prices(request, settings.currency)
        reply = pb.GetStorageTiersResponse(success=True, country=settings.country, currency=settings.currency)
        reply.has_no_shop = not settings.sells
        modes = await self._payments.modes(settings)
        reply.mode = modes[0] if modes else ""
        reply.has_campay = self._payments.mode in modes
        if settings.is_campay_country:
            reply.mtn_prefixes.extend(self._payments.prefixes["mtn_momo"])
            reply.orange_prefixes.extend(self._payments.prefixes["orange_money"])
        if caller is None:
            reply.tiers.extend(map(_tier, await self._payments.offers()))
            return reply
        offering = await self._payments.shelf(caller, min(max(0, request.waiting_bytes), 1 << 60))
        reply.tiers.extend(
            _tier(offer, offering.bought.get(offer.tier_id, 0), offering.under_way.get(offer.tier_id, ""))
            for offer in offering.offers
        )
        if settings.sells:
            reply.places.extend(map(views.place, await self._claims.places()))
        else:
            reply.operator_name = settings.seller_name
            reply.operator_contact = settings.operator_contact
            reply.has_unused_vouchers = await self._shop.has_unused_vouchers()
        for tier in reply.tiers:
            tier.open_gift_payment_id = offering.open_gifts.get(tier.tier_id, "")
        reply.quota_bytes = offering.quota_bytes
        reply.used_bytes = offering.used_bytes
        reply.needed_bytes = offering.shortage.needed_bytes
        reply.is_freeing_enough = offering.shortage.is_freeing_enough
        reply.sources.extend(map(views.source, offering.sources))
        if offering.renewal:
            is_claimed = offering.is_renewal_claimed
            plan = views.plan(offering.plan, offering.renewal, offering.last_phone, is_renewal_claimed=is_claimed)
            reply.plan.CopyFrom(plan)
        return reply

    async def InitiatePayment(self, request: pb.InitiatePaymentRequest, caller: Caller) -> pb.InitiatePaymentResponse:
        payment, is_repeat = await self._payments.buy(
            caller,
            request.tier_id,
            request.provider,
            request.phone_number,
            request.request_id,
            agreed_xaf=request.expected_amount or request.expected_amount_xaf,
            currency=request.currency,
            place_id=request.place_id,
            is_gift=request.is_gift,
            quantity=request.quantity or 1,
        )
        return pb.InitiatePaymentResponse(
            success=True,
            message=views.words(payment),
            payment_id=payment.payment_id,
            transaction_ref=payment.reference or "",
            amount_xaf=payment.amount_xaf,
            charged_xaf=payment.amount_xaf,
            amount=payment.amount_xaf,
            currency=payment.currency,
            payment=views.record(payment),
            is_repeat=is_repeat,
        )

    async def CheckPaymentStatus(
        self, request: pb.CheckPaymentStatusRequest, caller: Caller
    ) -> pb.CheckPaymentStatusResponse:
        payment, quota = await self._payments.check(caller, views.payment_id(request.payment_id))
        older_shells.check_amounts(request, [payment.currency])
        return pb.CheckPaymentStatusResponse(
            success=True,
            payment_id=payment.payment_id,
            status=payment.state,
            message=views.words(payment),
            storage_added=views.added(payment),
            payment=views.record(payment),
            quota_bytes=quota,
        )

    async def GetPaymentHistory(
        self, request: pb.GetPaymentHistoryRequest, caller: Caller
    ) -> pb.GetPaymentHistoryResponse:
        found, token = await self._payments.history(caller, request.limit, request.page_token)
        older_shells.check_amounts(request, [payment.currency for payment in found])
        records = list(map(views.record, found))
        # A purchase request joins an open payment instead of starting a new one. Its ID is listed with that payment.
        joined = await self._payments.joined_requests(caller)
        for record in records:
            record.joined_request_ids.extend(joined.get(record.payment_id, ()))
        return pb.GetPaymentHistoryResponse(success=True, payments=records, next_page_token=token)

    async def IssueGiftVoucher(
        self, request: pb.IssueGiftVoucherRequest, caller: Caller
    ) -> pb.IssueGiftVoucherResponse:
        voucher = await self._gifts.voucher(caller, views.payment_id(request.payment_id))
        return pb.IssueGiftVoucherResponse(success=True, code=voucher.code, url=voucher.url)

    async def PreviewVoucher(self, request: pb.PreviewVoucherRequest, caller: Caller) -> pb.PreviewVoucherResponse:
        found = await self._shop.preview(caller, request.code)
        periods = [Source(one.storage_bytes, from_at=one.from_at, until_at=one.until_at) for one in found.periods]
        return pb.PreviewVoucherResponse(
            success=True,
            periods=map(views.source, periods),
            former_until=rfc3339(found.former_until_at),
            **{name: getattr(found.voucher, name) for name in ("tier_name", "storage_bytes", "days", "payment_id")},
        )

    async def RedeemVoucher(self, request: pb.RedeemVoucherRequest, caller: Caller) -> pb.RedeemVoucherResponse:
        if older_shells.is_older(request):
            # The shell prints the voucher's receipt, so reject the request before the voucher is used up.
            preview = await self._shop.preview(caller, request.code)
            older_shells.check_amounts(request, [preview.voucher.currency])
        payment = await self._shop.redeem(caller, request.code)
        return pb.RedeemVoucherResponse(success=True, message=views.words(payment), payment=views.record(payment))

    async def ClaimPayment(self, request: pb.ClaimPaymentRequest, caller: Caller) -> pb.ClaimPaymentResponse:
        payment = await self._claims.claim(caller, views.payment_id(request.payment_id), request.text, request.payer)
        return pb.ClaimPaymentResponse(success=True, message=views.words(payment), payment=views.record(payment))

    async def CancelPayment(self, request: pb.CancelPaymentRequest, caller: Caller) -> pb.CancelPaymentResponse:
        payment = await self._payments.cancel(caller, views.payment_id(request.payment_id))
        return pb.CancelPaymentResponse(success=True, message=views.words(payment), payment=views.record(payment))


def _tier(offer: Offer, bought: int = 0, open_payment_id: str = "") -> pb.StorageTier:
    return pb.StorageTier(
        tier_id=offer.tier_id,
        name=offer.tier_id,
        title=offer.name,
        display_name=f"{offer.name} ({format_size(offer.storage_bytes)})",
        storage_bytes=offer.storage_bytes,
        price_xaf=offer.price_xaf,
        description=offer.full_description,
        plain_description=offer.description,
        days=offer.days,
        amount_xaf=offer.amount_xaf,
        price=offer.price_xaf,
        amount=offer.amount_xaf,
        currency=offer.currency,
        bought=bought,
        open_payment_id=open_payment_id,
    )
