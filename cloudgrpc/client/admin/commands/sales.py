"""`admin sales`: report revenue, renewals and free versus paid storage, or print all receipts as CSV."""

from __future__ import annotations

import csv
import sys
from typing import TYPE_CHECKING, Any

from cloudgrpc.client.admin.client import PaymentFilter
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.views import payment_view
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin sales"
COLUMNS = (
    *("receipt_number", "completed_at", "email", "tier_name", "quantity", "storage_bytes", "valid_from", "valid_until"),
    *("amount_xaf", "provider", "transaction_ref", "status", "refunded_at", "refund_reason", "payment_id"),
    *("fee_xaf", "operator_reference", "amount", "currency", "place_name", "place_number", "is_gift"),
)

# Spreadsheets evaluate a cell as a formula if it starts with one of these characters.
FORMULA_PREFIXES = ("=", "+", "-", "@")


def build_parser(_subcommand: str) -> CommandParser:
    description = "Show monthly revenue, plans expiring soon, renewals, and free versus paid storage."
    parser = CommandParser(PROG, description, f"{PROG}\n{PROG} --csv > receipts.csv")
    parser.set_defaults(handler=_run)
    output = parser.add_mutually_exclusive_group()
    output.add_argument("--json", action="store_true", help="print as JSON")
    output.add_argument(
        "--csv", action="store_true", help="print all receipts instead, sorted by number, for accounting"
    )
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    if args.csv:
        _print_receipts(client)
    elif args.json:
        render.print_json(_report_to_json(client.get_shop_report()))
    else:
        _show(client.get_shop_report())


def _print_receipts(client: AdminClient) -> None:
    paid = [payment for payment in client.payments(PaymentFilter()) if payment.receipt_number]
    writer = csv.writer(sys.stdout, lineterminator="\n")
    writer.writerow(COLUMNS)
    for fields in map(payment_view.to_json, sorted(paid, key=lambda payment: payment.receipt_number)):
        cells = (render.printable(str(fields[name] or "")) for name in COLUMNS)
        writer.writerow(f"'{cell}" if cell.startswith(FORMULA_PREFIXES) else cell for cell in cells)


def _show_months(months: Sequence[pb.ShopMonth], sales_title: str, net_title: str) -> None:
    titles = ("Month (UTC)", "Payments", sales_title, "Refunded", net_title, "Fees")
    rows = [
        (
            month.month,
            f"{month.payments:,}",
            format_money(month.revenue_xaf, month.currency),
            format_money(month.refunded_xaf, month.currency),
            format_money(month.revenue_xaf - month.refunded_xaf, month.currency),
            format_money(month.fees_xaf, month.currency),
        )
        for month in months
    ]
    render.print_table(titles, rows, right=titles[1:])


def _show(report: pb.ShopReportResponse) -> None:
    if report.months:
        _show_months(report.months, "Sales", "Revenue")
    if report.test_months:
        _show_months(report.test_months, "Test sales", "After refunds")
        print("Test sales don't count as revenue.")
    elif not report.months:
        print("No sales yet.")
    print(f"\nRenewed: {report.periods_renewed:,} of {report.periods_ended:,} paid periods that ended in the last year")
    for name, group in (("Free", report.free), ("Other (paid, refunded or given storage)", report.paying)):
        sizes = f"{format_size(group.used_bytes)} of {format_size(group.quota_bytes)} used"
        print(f"{name}: {render.count(group.accounts, 'account')}, {sizes}")
    if report.ending:
        print("\nExpiring within 14 days:")
    for plan in report.ending:
        common.print_status(f"  {render.local_time(plan.until)}  {format_size(plan.storage_bytes):>9}  {plan.email}")


def _report_to_json(report: pb.ShopReportResponse) -> dict[str, object]:
    return {
        "months": [_month_to_json(month) for month in report.months],
        "test_months": [_month_to_json(month) for month in report.test_months],
        "ending": [_pick(plan, "email", "storage_bytes", "until") for plan in report.ending],
        **_pick(report, "periods_ended", "periods_renewed"),
        "free": _pick(report.free, "accounts", "quota_bytes", "used_bytes"),
        "paying": _pick(report.paying, "accounts", "quota_bytes", "used_bytes"),
    }


def _month_to_json(month: pb.ShopMonth) -> dict[str, object]:
    """Return one month's sales in one currency. The keys ending in _xaf are in that currency too."""
    return {
        **_pick(month, "month", "revenue_xaf", "payments", "refunded_xaf", "fees_xaf"),
        "currency": month.currency,
        "revenue": month.revenue_xaf,
        "refunded": month.refunded_xaf,
        "fees": month.fees_xaf,
    }


def _pick(message: Any, *names: str) -> dict[str, object]:
    return {name: getattr(message, name) for name in names}
