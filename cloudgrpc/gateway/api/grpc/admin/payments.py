"""Serve AdminService's RPCs for payments: lists, totals and manual admin actions."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.config import SITE_RULES
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.offers import REAL_MODES
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
from cloudgrpc.core.units import format_day, format_rfc3339, format_size
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.actions.payments.payment_admin import MAX_PAGE_SIZE, parse_filter, with_reference
from cloudgrpc.gateway.api.grpc.services import payment_serializers as views
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
    from cloudgrpc.gateway.actions.payments.claims import PaymentClaims
    from cloudgrpc.gateway.actions.payments.payment_admin import PaymentAdmin
    from cloudgrpc.gateway.meta.payments.payment_admin import RefundPreview
    from cloudgrpc.gateway.meta.payments.payment_lists import PaymentTotals
    from cloudgrpc.gateway.meta.payments.sales import SalesTotals

FINISHED_STATES = (PaymentState.COMPLETED, PaymentState.FAILED, PaymentState.CANCELLED)


@dataclass(kw_only=True)
class AdminPayments:
    payment_admin: PaymentAdmin
    site: SiteAdmin
    claims: PaymentClaims
    # The Campay account's mode, as in `config.Campay.mode`.
    mode: str

    async def ListPayments(self, request: pb.ListPaymentsRequest, _admin: AdminIdentity) -> pb.ListPaymentsResponse:
        payment_filter = parse_filter(
            request.status,
            request.user,
            request.since,
            request.until,
            only_attention=request.only_attention,
            id_begins=request.payment_id,
            by_date_paid=request.by_date_paid,
            search=request.search,
            only_owed=request.only_owed,
        )
        payment_filter = with_reference(payment_filter, request.reference)
        payments, token = await self.payment_admin.list(payment_filter, request.page_size, request.page_token)
        is_previewed = request.preview_refund and len(payments) == 1
        preview = await self.payment_admin.preview_refund(payments[0].payment_id) if is_previewed else None
        return pb.ListPaymentsResponse(
            success=True,
            payments=map(views.serialize_admin_record, payments),
            next_page_token=token,
            refund_preview=_serialize_refund_preview(preview) if preview else None,
        )

    async def GetPaymentTotals(
        self, request: pb.PaymentTotalsRequest, _admin: AdminIdentity
    ) -> pb.PaymentTotalsResponse:
        payment_filter = parse_filter("", request.user, request.since, request.until, by_date_paid=request.by_date_paid)
        settings, _ = await self.site.read()
        currency = _parse_currency(request.currency) or settings.currency
        # Campay only handles XAF, so its mode and balance don't apply to totals in other currencies.
        is_campay_currency = currency == DEFAULT_CURRENCY
        mode = self.mode if is_campay_currency else ""
        reply = _serialize_totals(await self.payment_admin.get_totals(payment_filter, currency, mode), mode)
        reply.has_places = bool(await self.claims.list_payment_numbers())
        balance = await self.payment_admin.get_balance() if is_campay_currency else None
        if balance is not None:
            reply.balance_xaf = balance
            reply.balance = balance
        return reply

    async def GetPaymentStats(self, _request: pb.PaymentStatsRequest, _admin: AdminIdentity) -> pb.PaymentStatsResponse:
        settings, _ = await self.site.read()
        totals = await self.payment_admin.get_totals(parse_filter("", "", "", ""), settings.currency)
        return pb.PaymentStatsResponse(
            success=True,
            total_payments=sum(totals.by_state.values()),
            completed_payments=totals.by_state.get(PaymentState.COMPLETED, 0),
            pending_payments=sum(totals.by_state.get(state, 0) for state in OPEN),
            failed_payments=sum(
                totals.by_state.get(state, 0) for state in (PaymentState.FAILED, PaymentState.CANCELLED)
            ),
            total_revenue_xaf=totals.money.revenue,
            total_revenue=totals.money.revenue,
            currency=totals.currency,
            total_storage_sold_bytes=totals.sold_bytes,
        )

    async def GetAllPayments(
        self, request: pb.GetAllPaymentsRequest, _admin: AdminIdentity
    ) -> pb.GetAllPaymentsResponse:
        payments, _ = await self.payment_admin.list(
            parse_filter(request.status, "", "", ""), min(request.limit, MAX_PAGE_SIZE), ""
        )
        return pb.GetAllPaymentsResponse(success=True, payments=map(views.serialize_admin_record, payments))

    async def ReconcilePayment(
        self, request: pb.ReconcilePaymentRequest, admin: AdminIdentity
    ) -> pb.ReconcilePaymentResponse:
        payment = await self.payment_admin.reconcile(admin, views.parse_payment_id(request.payment_id))
        return pb.ReconcilePaymentResponse(
            success=True, message=views.words(payment), payment=views.serialize_admin_record(payment)
        )

    async def SetPaymentReference(
        self, request: pb.SetPaymentReferenceRequest, admin: AdminIdentity
    ) -> pb.SetPaymentReferenceResponse:
        payment = await self.payment_admin.set_reference(
            admin, views.parse_payment_id(request.payment_id), request.transaction_ref
        )
        return pb.SetPaymentReferenceResponse(
            success=True, message=views.words(payment), payment=views.serialize_admin_record(payment)
        )

    async def RefundPayment(self, request: pb.RefundPaymentRequest, admin: AdminIdentity) -> pb.RefundPaymentResponse:
        payment, quota, used = await self.payment_admin.refund(
            admin, views.parse_payment_id(request.payment_id), request.reason
        )
        outcome = f"Payment marked as refunded. The quota is now {format_size(quota)}."
        return pb.RefundPaymentResponse(
            success=True,
            message=views.words(payment) if payment.is_gift else outcome,
            payment=views.serialize_admin_record(payment),
            quota_bytes=quota,
            used_bytes=used,
        )

    async def ClosePayment(self, request: pb.ClosePaymentRequest, admin: AdminIdentity) -> pb.ClosePaymentResponse:
        payment = await self.payment_admin.close(admin, views.parse_payment_id(request.payment_id), request.reason)
        return pb.ClosePaymentResponse(
            success=True, message=views.words(payment), payment=views.serialize_admin_record(payment)
        )

    async def MarkMoneyReturned(
        self, request: pb.MarkMoneyReturnedRequest, admin: AdminIdentity
    ) -> pb.MarkMoneyReturnedResponse:
        payment = await self.payment_admin.mark_money_returned(admin, views.parse_payment_id(request.payment_id))
        return pb.MarkMoneyReturnedResponse(success=True, payment=views.serialize_admin_record(payment))


def _serialize_refund_preview(preview: RefundPreview) -> pb.RefundPreview:
    return pb.RefundPreview(
        email=preview.email,
        quota_bytes=preview.quota_bytes,
        until=format_rfc3339(preview.until_at),
        former_until=format_rfc3339(preview.former_until_at),
        gift_purchase_id=preview.gift_purchase_id,
    )


def _parse_currency(code: str) -> str:
    """Return the currency code in upper case, or "" if none was given. Raises: InvalidField."""
    if not re.fullmatch("([A-Za-z]{3})?", code):
        raise InvalidField(field="currency", reason=SITE_RULES["currency"])
    return code.upper()


def _serialize_totals(totals: PaymentTotals, mode: str) -> pb.PaymentTotalsResponse:
    """Serialise the payment totals. `mode` is the mode of the current Campay account, such as "production".

    `collected_xaf` is the amount added to the Campay balance in this mode, after fees. `unclear` counts payments where
    we don't know whether the money was transferred, and `attention` counts those that need an admin.
    """
    finished = sum(totals.by_state.get(state, 0) for state in FINISHED_STATES)
    paid_xaf, fees_cents = totals.by_mode.get(mode, (0, 0))
    fees = sum(cents for paid_mode, (_, cents) in totals.by_mode.items() if paid_mode in {*REAL_MODES, mode}) / 100
    collected = (paid_xaf * 100 - fees_cents) / 100
    return pb.PaymentTotalsResponse(
        currency=totals.currency,
        other_currencies=totals.other_currencies,
        fees=fees,
        fees_xaf=fees,
        collected=collected,
        collected_xaf=collected,
        sales=totals.money.sales,
        revenue=totals.money.revenue,
        refunded=totals.money.refunded,
        success=True,
        payments=totals.by_state,
        unclear=totals.unclear,
        attention=totals.attention,
        revenue_xaf=totals.money.revenue,
        refunded_xaf=totals.money.refunded,
        bytes_sold=totals.sold_bytes,
        success_rate=totals.by_state.get(PaymentState.COMPLETED, 0) / finished if finished else 0.0,
        days=_serialize_days(totals.days),
        test_sales=sum(day.revenue for day in totals.test_days.values()),
        test_days=_serialize_days(totals.test_days),
        mode=mode,
    )


def _serialize_days(days: dict[int, SalesTotals]) -> list[pb.RevenueDay]:
    return [
        pb.RevenueDay(
            day=format_day(first), amount=day.revenue, amount_xaf=day.revenue, sales=day.sales, payments=day.payments
        )
        for first, day in days.items()
    ]
