"""Serve AdminService's RPCs for vouchers and the shop report."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.voucher_codes import ID_LENGTH
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.payments.shop import Shop
    from cloudgrpc.gateway.meta.payments.models import Voucher
    from cloudgrpc.gateway.meta.payments.sales import SalesTotals


@dataclass(kw_only=True)
class AdminShop:
    shop: Shop

    async def CreateVouchers(
        self, request: pb.CreateVouchersRequest, admin: AdminIdentity
    ) -> pb.CreateVouchersResponse:
        created = await self.shop.create_vouchers(
            admin, request.tier_id, request.count, request.note, is_gift=request.is_gift
        )
        return pb.CreateVouchersResponse(
            success=True,
            vouchers=[_serialize_voucher_info(voucher, code) for voucher, code in created],
            shortfall_bytes=await self.shop.compute_voucher_shortfall_bytes(),
        )

    async def ListVouchers(self, request: pb.ListVouchersRequest, _admin: AdminIdentity) -> pb.ListVouchersResponse:
        vouchers, token = await self.shop.list_vouchers(request.page_token, request.search)
        unused = await self.shop.count_unused_by_batch(vouchers)
        infos = [_serialize_voucher_info(row, unused_in_batch=unused.get(row.batch_id, 0)) for row in vouchers]
        return pb.ListVouchersResponse(success=True, vouchers=infos, next_page_token=token)

    async def RevokeVoucher(self, request: pb.RevokeVoucherRequest, admin: AdminIdentity) -> pb.RevokeVoucherResponse:
        count = await self.shop.revoke_voucher(admin, request.voucher_id, whole_batch=request.whole_batch)
        return pb.RevokeVoucherResponse(success=True, count=count)

    async def GetShopReport(self, _request: pb.ShopReportRequest, _admin: AdminIdentity) -> pb.ShopReportResponse:
        report = await self.shop.report()
        return pb.ShopReportResponse(
            success=True,
            months=_serialize_months(report.months),
            test_months=_serialize_months(report.test_months),
            ending=[
                pb.EndingPlan(email=email, storage_bytes=size, until=format_rfc3339(at))
                for email, size, at in report.ending
            ],
            periods_ended=report.ended,
            periods_renewed=report.renewed,
            free=pb.AccountGroup(**asdict(report.free)),
            paying=pb.AccountGroup(**asdict(report.paying)),
        )


def _serialize_months(months: dict[tuple[str, str], SalesTotals]) -> list[pb.ShopMonth]:
    return [
        pb.ShopMonth(
            month=month,
            currency=currency,
            revenue=totals.sales,
            refunded=totals.refunded,
            fees=totals.fees_cents / 100,
            revenue_xaf=totals.sales,
            payments=totals.payments,
            refunded_xaf=totals.refunded,
            fees_xaf=totals.fees_cents / 100,
        )
        for (month, currency), totals in months.items()
    ]


def _serialize_voucher_info(voucher: Voucher, code: str = "", *, unused_in_batch: int = 0) -> pb.VoucherInfo:
    names = ("tier_id", "tier_name", "storage_bytes", "days", "amount_xaf", "currency", "note", "payment_id")
    return pb.VoucherInfo(
        voucher_id=voucher.digest[:ID_LENGTH],
        code=code,
        unused_in_batch=unused_in_batch,
        amount=voucher.amount_xaf,
        created_at=format_rfc3339(voucher.created_at),
        **{name: getattr(voucher, name) for name in names},
    )
