"""`admin --payments`: print payments from all accounts, with totals and daily revenue."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.client import PaymentFilter
from cloudgrpc.client.payments import short
from cloudgrpc.client.terminal import dates, receipt, render
from cloudgrpc.client.terminal.money import TEST_MODE_LABELS
from cloudgrpc.client.terminal.stream_table import StreamTable, terminal_width
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterable, Mapping, Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

LABEL_WIDTH = 15
DEFAULT_LINES = 20
SALES_OFF_MESSAGE = "Customers can't buy storage: no payment number is set up, and the gateway has no Campay account"
TITLES = ["ID", "Date", "Plan", "Amount", "Status", "From", "Account"]
CHART_DAYS = 14
FULL = "█"
EIGHTHS = " ▏▎▍▌▋▊▉"

# Limits on the width of the longest bar.
MIN_BAR_WIDTH = 10
MAX_BAR_WIDTH = 60
GAP = "  "


@dataclass(frozen=True)
class PaymentsOptions:
    wanted: PaymentFilter
    # Maximum number of payments to print, or 0 for all.
    lines: int
    is_json: bool
    # The last day of the revenue chart, in UTC.
    last_day: date


def parse_options(args: argparse.Namespace, now: datetime | None = None) -> PaymentsOptions:
    """Parse this view's command-line options. `now` is the cluster's time, if known. Raises: UsageWrong."""
    now = now or datetime.now(UTC)
    if args.status is not None and args.status not in [*PaymentState]:
        raise UsageWrong(reason=f"--status must be one of {', '.join(PaymentState)}, not {args.status!r}")
    if args.lines is not None and args.lines < 0:
        raise UsageWrong(reason="-n must be a whole number (use 0 to show all)")
    since = dates.start(args.since, now) if args.since else ""
    until = dates.parse_period_end(args.until, now) if args.until else ""
    # `until` is exclusive, so the last included second is one second earlier.
    last = min(now, datetime.fromisoformat(until) - timedelta(seconds=1)) if until else now
    payment_filter = PaymentFilter(
        args.status or "",
        args.user or "",
        since,
        until,
        args.attention,
        reference=args.search or "",
        by_date_paid=args.paid,
    )
    lines = DEFAULT_LINES if args.lines is None else args.lines
    return PaymentsOptions(payment_filter, lines, args.json, last.astimezone(UTC).date())


def show(client: AdminClient, options: PaymentsOptions) -> None:
    if options.is_json:
        payments = [to_json(payment) for payment in client.payments(options.wanted, options.lines)]
        render.print_json({"payments": payments, "totals": totals_to_json(client.get_payment_totals(options.wanted))})
        return
    totals = client.get_payment_totals(options.wanted)
    if text := TEST_MODE_LABELS.get(totals.mode, "" if totals.mode or totals.has_places else SALES_OFF_MESSAGE):
        print(f"{text}.\n")
    _show_payments(client, options)
    if not options.wanted.only_attention and totals.attention:
        waiting = PaymentFilter(
            "", options.wanted.user, options.wanted.since, options.wanted.until, only_attention=True
        )
        print(f"\n{render.styled('Needs attention', render.BOLD)}")
        _show_needing_attention(client.payments(waiting))
    _show_totals(totals)
    if totals.days or not totals.test_days:
        _show_chart("Revenue", totals.days, options.last_day, totals.currency)
    if totals.test_days:
        _show_chart("Test sales", totals.test_days, options.last_day, totals.currency)


def _show_payments(client: AdminClient, options: PaymentsOptions) -> None:
    if options.wanted.only_attention:
        _show_needing_attention(client.payments(options.wanted, options.lines))
        return
    # Fetch one extra payment to find out whether there are more.
    payments = list(client.payments(options.wanted, options.lines + 1 if options.lines else 0))
    shown = payments[: options.lines] if options.lines else payments
    table = StreamTable(TITLES, right=["Amount"])
    table.add([_format_row(payment, by_date_paid=options.wanted.by_date_paid) for payment in shown])
    if not payments:
        print("No payments found.")
    elif options.lines and len(payments) > options.lines:
        print(f"Showing only the latest {options.lines}. Use -n 0 to show all.")


def _format_row(payment: pb.PaymentRecord, *, by_date_paid: bool = False) -> list[str]:
    return [
        short(payment),
        render.local_time(payment.completed_at if by_date_paid else payment.created_at),
        render.printable(payment.tier_name),
        format_money(payment.amount_xaf, payment.currency),
        receipt.format_status(payment) + (" !" if payment.attention else ""),
        render.printable(payment.phone_number or payment.place_name),
        render.printable(payment.email),
    ]


def _show_needing_attention(payments: Iterable[pb.PaymentRecord]) -> None:
    table = StreamTable(["ID", "Date", "Account", "Amount", "Status", "Reason"], right=["Amount"])
    rows = [
        [
            short(payment),
            render.local_time(payment.created_at),
            render.printable(payment.email or payment.phone_number),
            format_money(payment.amount_xaf, payment.currency),
            receipt.format_status(payment),
            render.printable(payment.attention),
        ]
        for payment in payments
    ]
    table.add(rows)
    if not rows:
        print("No payments need attention.")


def _show_totals(totals: pb.PaymentTotalsResponse) -> None:
    count = sum(totals.payments.values())
    states = [state for state in PaymentState if totals.payments.get(state)]
    by_status = ", ".join(f"{totals.payments[state]:,} {state}" for state in states)
    has_finished = any(state not in OPEN for state in states)
    lines = [
        ("Payments", f"{count:,}" + (f": {by_status}" if by_status else "")),
        ("Unclear", f"{totals.unclear:,}"),
        ("To review", f"{totals.attention:,}"),
        ("Success rate", f"{totals.success_rate:.1%} of finished payments" if has_finished else "no finished payments"),
        *([("Test sales", format_money(totals.test_sales, totals.currency))] if totals.test_sales else []),
        ("Sales", format_money(totals.revenue_xaf + totals.refunded_xaf, totals.currency)),
        ("Refunded", format_money(totals.refunded_xaf, totals.currency)),
        ("Revenue", format_money(totals.revenue_xaf, totals.currency)),
        ("Storage sold", format_size(totals.bytes_sold)),
    ]
    if totals.other_currencies:
        hint = f"see: {format_command('admin sales')}"
        lines.append(("Not included", f"amounts in {', '.join(totals.other_currencies)}; {hint}"))
    if totals.mode:
        balance = (
            format_money(totals.balance_xaf, totals.currency) if totals.HasField("balance_xaf") else "not available"
        )
        lines += [
            ("Fees", format_money(totals.fees_xaf, totals.currency)),
            ("Collected", f"{format_money(totals.collected_xaf, totals.currency)} after fees"),
            ("Campay balance", balance),
        ]
    print()
    for label, text in lines:
        print(f"{render.styled(label.ljust(LABEL_WIDTH), render.BOLD)}{text}")


def _show_chart(title: str, days: Sequence[pb.RevenueDay], last: date, currency: str) -> None:
    print(f"\n{render.styled(f'{title} by day (UTC), {CHART_DAYS} days up to {last}', render.BOLD)}")
    for line in draw_chart(fill_missing_days(days, last), terminal_width(), currency):
        print(line)


def to_json(payment: pb.PaymentRecord) -> dict[str, object]:
    """Return a payment as JSON data: the fields from `receipt.to_json`, plus some for admins.

    email, user_id: the customer's email address and account ID.
    attention: why the payment needs an admin's attention, or null.
    looks_again_at: when the gateway will next check the status with Campay, or null for never.
    """
    return {
        **receipt.to_json(payment),
        "email": payment.email,
        "user_id": payment.user_id,
        "operator_reference": payment.operator_reference or None,
        "fee_xaf": payment.fee_xaf if payment.HasField("fee_xaf") else None,
        "fee": payment.fee_xaf if payment.HasField("fee_xaf") else None,
        "attention": payment.attention or None,
        "looks_again_at": payment.looks_again_at or None,
    }


def totals_to_json(totals: pb.PaymentTotalsResponse) -> dict[str, object]:
    """Return the payment totals as JSON data.

    payments: the number of payments by status.
    success_rate: 0 to 1.
    days: revenue per UTC day, only for days with a sale or refund.
    balance: the Campay balance, or null if Campay didn't respond.
    currency: the currency of all amounts. Payments in other_currencies are counted, but their amounts aren't.
    """
    return {
        "mode": totals.mode or None,
        "payments": {state: totals.payments[state] for state in PaymentState if state in totals.payments},
        "unclear": totals.unclear,
        "attention": totals.attention,
        "success_rate": totals.success_rate,
        "currency": totals.currency,
        "other_currencies": list(totals.other_currencies),
        "revenue": totals.revenue_xaf,
        "refunded": totals.refunded_xaf,
        "fees": totals.fees_xaf,
        "collected": totals.collected_xaf,
        "balance": totals.balance_xaf if totals.HasField("balance_xaf") else None,
        "bytes_sold": totals.bytes_sold,
        "days": [_day_to_json(day) for day in totals.days],
        "test_sales": totals.test_sales,
        "test_days": [_day_to_json(day) for day in totals.test_days],
    }


def _day_to_json(day: pb.RevenueDay) -> dict[str, object]:
    return {"day": day.day, "amount": day.amount_xaf, "payments": day.payments}


def fill_missing_days(days: Sequence[pb.RevenueDay], last: date, count: int = CHART_DAYS) -> list[pb.RevenueDay]:
    """Return the last `count` days up to `last`, including days without revenue."""
    from cloudgrpc.pb import cloud_storage_pb2 as pb

    known: Mapping[str, pb.RevenueDay] = {day.day: day for day in days}
    wanted = [(last - timedelta(days=back)).isoformat() for back in range(count - 1, -1, -1)]
    return [known.get(day, pb.RevenueDay(day=day)) for day in wanted]


def draw_chart(days: Sequence[pb.RevenueDay], width: int, currency: str) -> list[str]:
    """Return a line for each day, with its date, bar, amount and number of payments.

    Bars are scaled to the day with the highest revenue.
    """
    sums = [format_money(day.amount_xaf, currency) if day.amount_xaf else "-" for day in days]
    counts = [f"({day.payments})" if day.payments else "" for day in days]
    amount_width = max(map(len, sums), default=0)
    free_cells = (
        width
        - sum(map(len, (*(day.day for day in days[:1]), GAP, GAP)))
        - amount_width
        - 1
        - max(map(len, counts), default=0)
    )
    cells = max(MIN_BAR_WIDTH, min(MAX_BAR_WIDTH, free_cells - 1))
    max_amount = max((day.amount_xaf for day in days), default=0)
    return [
        (
            f"{day.day}{GAP}{draw_bar(day.amount_xaf, max_amount, cells):<{cells}}{GAP}{amount:>{amount_width}} {count}"
        ).rstrip()
        for day, amount, count in zip(days, sums, counts, strict=True)
    ]


def draw_bar(amount: int, max_amount: int, cells: int) -> str:
    """Return a bar drawn to the nearest eighth of a cell. Any amount above 0 is visible."""
    if amount <= 0 or max_amount <= 0:
        return ""
    eighths = max(1, round(amount / max_amount * cells * 8))
    return FULL * (eighths // 8) + EIGHTHS[eighths % 8].strip()
